//! Fuzzes the SQL front end. Any input must yield a plan or an error within one second of CPU time, without a
//! panic or a stack overflow.
//!
//! `mutation` mutates the statements of `statements.sql`, and `grammar` generates new ones.
//! `TIDEMILL_STATEMENTS` sets the number of each (`make faults` raises it and limits memory), and
//! `TIDEMILL_SEED` the first seed. A stack overflow or an allocation failure aborts the process without
//! naming the input, so the current input is saved to `statement-*.sql` in `CARGO_TARGET_TMPDIR`.

mod grammar;
mod mutation;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tidemill_environment::SeededRandom;
use tidemill_sql::Session;
use tidemill_streams::THREAD_STACK_BYTES;

const STATEMENTS: &str = include_str!("../statements.sql");
const COUNT: u64 = 5_000;
const LIMIT: Duration = Duration::from_secs(1);
/// A slow statement is retried, because the machine may be busy.
const TRIES: usize = 3;
/// The number of characters of a statement that a failure message shows.
const SHOWN_CHARACTERS: usize = 2_000;

/// The parts of the corpus: source definitions, statements that a session executes, and statements that need
/// a server.
fn parts() -> [&'static str; 3] {
    let parts: Vec<&str> = STATEMENTS.split("\n---\n").collect();
    parts.try_into().expect("the file has three parts")
}

/// Executes statements, each on the same streams and tables.
struct Trial {
    session: Session,
    current: PathBuf,
}

impl Trial {
    fn new(name: &str) -> Self {
        let mut session = Session::new(&BTreeMap::new());
        session.execute(parts()[0]).unwrap();
        let current = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("statement-{name}.sql"));
        Self { session, current }
    }

    /// Executes `text` and returns its error. `what` identifies the input in failure messages.
    fn answer(&self, text: &str, what: &str) -> Result<(), String> {
        std::fs::write(&self.current, text).unwrap();
        let shown: String = text.chars().take(SHOWN_CHARACTERS).collect();
        for _ in 0..TRIES {
            let mut session = self.session.clone();
            let begun = thread_cpu_time();
            let executed = catch_unwind(AssertUnwindSafe(|| session.execute(text).map(drop)));
            let took = thread_cpu_time() - begun;
            let executed = executed.unwrap_or_else(|_| panic!("{what}: panicked on\n{shown}"));
            if took < LIMIT {
                return executed.map_err(|error| error.to_string());
            }
        }
        panic!("{what}: exceeded {LIMIT:?} in {TRIES} attempts on\n{shown}");
    }
}

/// Unlike elapsed time, this does not depend on the tests that run in parallel.
fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap()
}

/// Runs a test with the stack size of a server thread.
fn as_in_a_server(test: impl FnOnce() + Send + 'static) {
    let thread = std::thread::Builder::new().stack_size(THREAD_STACK_BYTES).spawn(test).unwrap();
    // The panic message has already been printed.
    assert!(thread.join().is_ok(), "the test thread panicked");
}

/// Executes the configured number of statements. Returns that number and how many were accepted.
fn tried(name: &str, statement: impl Fn(&mut SeededRandom) -> String) -> (u64, u64) {
    let first = tidemill_testkit::seed(1);
    let count = tidemill_testkit::setting("TIDEMILL_STATEMENTS", COUNT);
    let trial = Trial::new(name);
    let accepted = (first..first + count).filter(|seed| {
        let text = statement(&mut SeededRandom::new(*seed));
        trial.answer(&text, &format!("seed {seed}")).is_ok()
    });
    (count, accepted.count() as u64)
}

#[test]
fn every_statement_of_the_corpus_is_accepted() {
    let trial = Trial::new("corpus");
    let refused: Vec<String> = parts()[1]
        .lines()
        .filter_map(|text| Some(format!("{text}\n{}", trial.answer(text, "the corpus").err()?)))
        .collect();
    assert!(refused.is_empty(), "{}", refused.join("\n\n"));
}

#[test]
fn mutated_statements_yield_a_plan_or_an_error_within_a_second() {
    as_in_a_server(|| {
        let statements: Vec<&str> = parts().into_iter().flat_map(str::lines).collect();
        let (count, accepted) = tried("changed", |random| mutation::changed(&statements, random));
        println!(
            "statements: {count} changed ones, {accepted} of them accepted, no panic, none longer than {LIMIT:?}"
        );
        assert!(accepted > count / 100, "too few mutated statements are valid: {accepted} of {count}");
    });
}

#[test]
fn random_queries_have_a_plan_or_an_error_within_a_second() {
    as_in_a_server(|| {
        let (count, accepted) = tried("random", grammar::statement);
        println!(
            "statements: {count} random ones, {accepted} of them accepted, no panic, none longer than {LIMIT:?}"
        );
        assert!(accepted > count / 2, "most of them should have a plan: {accepted} of {count}");
    });
}

#[test]
fn deep_nesting_yields_a_plan_or_an_error() {
    as_in_a_server(|| {
        let trial = Trial::new("nested");
        for (begin, [column, constant], end) in mutation::NESTINGS {
            // The parser rejects the deepest; the others show that the analyzer has enough stack for anything
            // that the parser accepts.
            for depth in [10_000, 390, 195, 90, 30] {
                let nested = |inside: &str| format!("{}{inside}{}", begin.repeat(depth), end.repeat(depth));
                let query = format!("CREATE STREAM o AS SELECT id, {} AS x FROM parcels;", nested(column));
                let insert = format!("INSERT INTO parcels (id, note) VALUES ('a', ({}));", nested(constant));
                let what = format!("{depth} times {begin}..{end}");
                let planned = trial.answer(&query, &what);
                assert!(depth > 30 || planned.is_ok(), "{what}: {planned:?}");
                let inserted = trial.answer(&insert, &what);
                let is_too_large =
                    |answer: Result<(), String>| answer.is_err_and(|error| error.contains("too large"));
                assert!(depth < 10_000 || is_too_large(planned) && is_too_large(inserted), "{what}");
            }
        }
        let lambdas: String = (0..30).map(|depth| format!("TRANSFORM(ARRAY[1], x{depth} => ")).collect();
        let nested = format!("CREATE STREAM o AS SELECT id, {lambdas}1{} AS x FROM parcels;", ")".repeat(30));
        trial.answer(&nested, "lambdas").unwrap();
    });
}

#[test]
fn long_statements_yield_a_plan_or_an_error() {
    as_in_a_server(|| {
        let mut trial = Trial::new("long");
        let list = |text: &dyn Fn(usize) -> String| (0..10_000).map(text).collect::<Vec<_>>().join(", ");
        let columns = list(&|index| format!("c{index} INT"));
        let create = format!(
            "CREATE STREAM wide (id STRING KEY, {columns}) WITH (kafka_topic='wide', value_format='JSON');"
        );
        trial.answer(&create, "10,000 columns").unwrap();
        trial.session.execute(&create).unwrap();
        let select =
            |what: String| format!("CREATE STREAM o AS SELECT id, {what} FROM wide WHERE c9999 > 0;");
        let letters = "x".repeat(1_000_000);
        let accepted = [
            ("all of 10,000 columns", "CREATE STREAM o AS SELECT * FROM wide;".to_owned()),
            ("10,000 columns by name", select(list(&|index| format!("c{index}")))),
            ("10,000 expressions without a name", select(list(&|index| format!("c{index} + 1")))),
            (
                "an array of 10,000 elements",
                select(format!("ARRAY[{}] AS x", list(&|index| index.to_string()))),
            ),
            ("10,000 alternatives", select(format!("c0 IN ({}) AS x", list(&|index| index.to_string())))),
            ("a string of a megabyte", format!("INSERT INTO parcels (id, note) VALUES ('a', '{letters}');")),
            ("a literal of a megabyte", select(format!("'{letters}' AS x"))),
            ("50,000 statements", "DEFINE a = 'b';".repeat(50_000)),
        ];
        for (what, text) in accepted {
            trial.answer(&text, what).unwrap();
        }
        let refused = [
            ("unterminated comments", "/* ".repeat(300_000)),
            ("quotes of all kinds", "'\"`".repeat(300_000)),
            ("a number of a megabyte", select("9".repeat(1_000_000))),
            ("too many operators", select(format!("c0{}", " + c1".repeat(100_000)))),
            ("unclosed parentheses", select("(".repeat(1_000_000))),
            ("a request above the size limit", " ".repeat(2_000_000)),
        ];
        for (what, text) in refused {
            assert!(trial.answer(&text, what).is_err(), "{what}");
        }
    });
}
