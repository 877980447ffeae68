//! Seeds for the SQL parser.

use tidemill_environment::SeededRandom;

/// The statements of the SQL robustness tests, one per line.
const STATEMENTS: &str = include_str!("../../../sql/tests/statements.sql");
const QUERY_COUNT: u64 = 200;

/// Generates random queries from the grammar of the robustness tests, and adds statements of the other kinds.
pub fn seeds() -> Vec<Vec<u8>> {
    let queries = (0..QUERY_COUNT).map(|seed| crate::grammar::statement(&mut SeededRandom::new(seed)));
    let variables = ["'x''y'", "'-1.5'", "'`a`'"]
        .map(|value| format!("DEFINE a = {value}; DEFINE b = '${{a}}'; SELECT ${{b}}, '${{a}}' FROM s;"));
    queries.chain(variables).chain(STATEMENTS.lines().map(str::to_owned)).map(String::into_bytes).collect()
}
