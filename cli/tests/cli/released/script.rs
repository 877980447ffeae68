//! Parses and runs the frozen scripts. compatibility/README.md describes their format.

use std::process::Command;

use tidemill_testkit::Process;

use super::servers::eventually_with_pauses;
use crate::process::{Outcome, run, tidemill};

/// The way in which a script's SQL reaches the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Interface {
    /// The SQL shell, which prints JSON lines.
    Rest,
    /// psql, which prints CSV.
    Postgres,
    /// The Postgres port, with the dialect that it had in the release.
    PostgresInKsqldb,
}

impl Interface {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Rest => "rest",
            Self::Postgres | Self::PostgresInKsqldb => "postgres",
        }
    }
}

/// A paragraph of a script.
#[derive(Debug)]
pub(super) enum Step {
    /// A query that must run, whatever its result.
    AnyResult { sql: String },
    /// A `tidemill` command, which must succeed.
    Run { arguments: Vec<String>, stdin: String },
    /// SQL that must succeed.
    Statement { sql: String },
    /// SQL that is repeated until it prints `result`.
    Query { sql: String, result: String },
}

/// Returns the steps of a script that apply to `interface`.
pub(super) fn parse(script: &str, interface: Interface) -> Vec<Step> {
    script.trim_end().split("\n\n").filter_map(|paragraph| parse_step(paragraph, interface)).collect()
}

fn parse_step(paragraph: &str, interface: Interface) -> Option<Step> {
    let mut sections = paragraph.split("\n---- ");
    let mut lines = sections.next().unwrap().lines().skip_while(|line| line.starts_with('#'));
    let mut words = lines.next().unwrap().split(' ');
    let kind = words.next().unwrap();
    let arguments: Vec<String> = words.map(str::to_owned).collect();
    let body: String = lines.flat_map(|line| [line, "\n"]).collect();
    match kind {
        "run" => Some(Step::Run { arguments, stdin: body }),
        _ if arguments.iter().any(|only| only != interface.name()) => None,
        "statement" => Some(Step::Statement { sql: body }),
        "query" => {
            let result = sections.find_map(|section| section.strip_prefix(interface.name())).unwrap();
            Some(Step::Query { sql: body, result: result.trim_start_matches('\n').to_owned() })
        }
        _ => panic!("unknown kind of step: {paragraph}"),
    }
}

/// Runs steps against `tidemill dev`.
pub(super) fn run_steps(steps: &[Step], dev: &Process, interface: Interface) {
    for step in steps {
        match step {
            Step::Run { arguments, stdin } => {
                let mut command = tidemill(&[]);
                command.args(arguments).env("TIDEMILL_BOOTSTRAP_SERVER", dev.address("kafka"));
                command.env("TIDEMILL_REGISTRY_URL", format!("http://{}", dev.address("registry")));
                let outcome = run(&mut command, stdin.as_bytes());
                assert_eq!(outcome.code, Some(0), "{arguments:?}: {outcome:?}");
            }
            Step::Statement { sql } => {
                let outcome = execute(&with_query_id(sql, dev), dev, interface);
                assert_eq!(outcome.code, Some(0), "{sql}{outcome:?}");
            }
            Step::AnyResult { sql } => {
                let outcome = execute(sql, dev, interface);
                // Postgres fails for such an argument too.
                assert!(
                    outcome.code == Some(0) || outcome.stderr.contains("acos is undefined"),
                    "{sql}{outcome:?}"
                );
            }
            Step::Query { sql, result } => eventually_with_pauses(|| {
                let Outcome { code, stdout, stderr } = execute(sql, dev, interface);
                if code == Some(0) && comparable(&stdout, sql) == comparable(result, sql) {
                    return Ok(());
                }
                Err(format!("\n{sql}printed:\n{stdout}{stderr}expected:\n{result}"))
            }),
        }
    }
}

/// Returns the lines of a result, sorted unless the query defines their order.
fn comparable<'a>(result: &'a str, sql: &str) -> Vec<&'a str> {
    let mut lines: Vec<&str> = result.lines().collect();
    if !sql.contains("ORDER BY") {
        lines.sort_unstable();
    }
    lines
}

/// Completes a query id such as `CSAS_LARGE_ORDERS_{number}`.
fn with_query_id(sql: &str, dev: &Process) -> String {
    let Some((before, _)) = sql.split_once("{number}") else { return sql.to_owned() };
    let prefix = before.rsplit(' ').next().unwrap();
    let queries = execute("SHOW QUERIES;", dev, Interface::Rest).succeeded();
    let (_, after) = queries.split_once(prefix).unwrap_or_else(|| panic!("no query {prefix} in {queries}"));
    let number: String = after.chars().take_while(char::is_ascii_digit).collect();
    sql.replace("{number}", &number)
}

/// Executes statements in one session.
fn execute(sql: &str, dev: &Process, interface: Interface) -> Outcome {
    let mut command = match interface {
        Interface::Rest => tidemill(&["sql", "--server", dev.address("sql"), "-o", "jsonl"]),
        Interface::Postgres | Interface::PostgresInKsqldb => psql(dev.address("pg")),
    };
    let setting =
        if interface == Interface::PostgresInKsqldb { "SET tidemill.dialect = ksqldb; " } else { "" };
    run(&mut command, format!("{setting}{sql}").as_bytes())
}

fn psql(address: &str) -> Command {
    // A push query that lacks rows would never end.
    let mut command = Command::new("timeout");
    command.args([
        "180",
        "psql",
        "--no-psqlrc",
        "--quiet",
        "--csv",
        "--pset=null=NULL",
        "--set=ON_ERROR_STOP=1",
    ]);
    command.arg(format!("postgresql://tidemill@{address}/tidemill?sslmode=disable"));
    command
}
