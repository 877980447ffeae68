//! The SQL of the released guides returns the released results, apart from those in `corrections.txt`.

use super::frozen::V0_2;
use super::script::{self, Interface, Step};
use super::servers::start_dev;

const FUNCTIONS_OVER_POSTGRES: &str = "sql-functions.txt postgres";

/// A paragraph of `corrections.txt`, without its reason.
struct Correction<'a> {
    /// The guide's file name and the interface.
    target: &'a str,
    released: &'a str,
    corrected: &'a str,
}

fn parse_corrections(text: &str) -> Vec<Correction<'_>> {
    let lines: Vec<&str> = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    let parse =
        |paragraph| parse_correction(paragraph).unwrap_or_else(|| panic!("invalid correction {paragraph:?}"));
    lines.chunks(4).map(parse).collect()
}

fn parse_correction<'a>(paragraph: &[&'a str]) -> Option<Correction<'a>> {
    let [_reason, target, released, corrected] = paragraph else { return None };
    Some(Correction {
        target,
        released: released.strip_prefix("- ")?,
        corrected: corrected.strip_prefix("+ ")?,
    })
}

impl Correction<'_> {
    fn apply(&self, steps: &mut [Step]) {
        let mut is_used = false;
        for step in steps {
            if let Step::Query { result, .. } = step {
                is_used |= result.contains(self.released);
                *result = result.replace(self.released, self.corrected);
            }
        }
        assert!(is_used, "no result of {} contains {:?}", self.target, self.released);
    }
}

/// Runs each guide on a server of its own, because the guides use the same names.
fn check_guides(interface: Interface) {
    let mut corrections = parse_corrections(include_str!("corrections.txt"));
    corrections.retain(|_| interface != Interface::PostgresInKsqldb);
    for entry in V0_2.path("guides").read_dir().unwrap() {
        let guide = entry.unwrap().file_name().into_string().unwrap();
        let target = format!("{guide} {}", interface.name());
        // A failed test shows this line.
        println!("checking {target}");
        let mut steps = script::parse(&V0_2.read(&format!("guides/{guide}")), interface);
        for correction in corrections.extract_if(.., |correction| correction.target == target) {
            correction.apply(&mut steps);
        }
        // This guide calls every function, and those that Postgres has are compared with Postgres elsewhere.
        for step in
            steps.iter_mut().filter(|_| target == FUNCTIONS_OVER_POSTGRES && interface == Interface::Postgres)
        {
            if let Step::Query { sql, .. } = step {
                *step = Step::AnyResult { sql: std::mem::take(sql) };
            }
        }
        let folder = tempfile::tempdir().unwrap();
        script::run_steps(&steps, &start_dev(folder.path()), interface);
    }
    let unused = corrections.iter().find(|correction| correction.target.ends_with(interface.name()));
    assert_eq!(unused.map(|correction| correction.target), None, "a correction names no guide");
}

#[test]
fn guides_return_their_results_over_rest() {
    check_guides(Interface::Rest);
}

#[test]
fn guides_return_their_results_over_the_postgres_port() {
    check_guides(Interface::Postgres);
}

#[test]
fn guides_return_uncorrected_results_over_the_postgres_port_in_the_ksqldb_dialect() {
    check_guides(Interface::PostgresInKsqldb);
}

#[test]
fn a_correction_replaces_only_the_expected_result() {
    let frozen = "query\nSELECT 5.55::INT AS n;\n---- rest\n{\"N\":5}\n---- postgres\nn\n5\n";
    let mut steps = script::parse(frozen, Interface::Postgres);
    let corrections = parse_corrections("# A comment.\n\nPostgres rounds.\nguide.txt postgres\n- 5\n+ 6\n");
    corrections[0].apply(&mut steps);
    let [Step::Query { sql, result }] = &steps[..] else { panic!("{steps:?}") };
    assert_eq!(sql, "SELECT 5.55::INT AS n;\n");
    assert_eq!(result, "n\n6");
}
