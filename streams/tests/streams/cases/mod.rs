//! Compares topologies with the output recorded from Kafka Streams in `tests/cases`.
//!
//! `case` parses the cases, `comparison` replays them, and `exceptions` lists those that may differ.
//! `functions` and `shorthand` are shared helpers; `tests/cases/README.md` shows their Java equivalents. Each
//! other file builds the topologies of one case file.

mod case;
mod comparison;
mod exceptions;
mod functions;
mod shorthand;

mod aggregations;
mod cogroup;
mod foreign_key_joins;
mod punctuation;
mod session_windows;
mod sliding_windows;
mod stateless;
mod stream_joins;
mod stream_table_joins;
mod suppress;
mod table_joins;
mod tables;
mod time_windows;
mod versioned_tables;

use self::comparison::assert_same_output;

#[test]
fn stateless_operators_match_kafka_streams() {
    assert_same_output("stateless", stateless::build);
}

#[test]
fn aggregations_match_kafka_streams() {
    assert_same_output("aggregations", aggregations::build);
}

#[test]
fn time_windows_match_kafka_streams() {
    assert_same_output("time_windows", time_windows::build);
}

#[test]
fn sliding_windows_match_kafka_streams() {
    assert_same_output("sliding_windows", sliding_windows::build);
}

#[test]
fn session_windows_match_kafka_streams() {
    assert_same_output("session_windows", session_windows::build);
}

#[test]
fn suppressed_tables_match_kafka_streams() {
    assert_same_output("suppress", suppress::build);
}

#[test]
fn cogrouped_streams_match_kafka_streams() {
    assert_same_output("cogroup", cogroup::build);
}

#[test]
fn stream_stream_joins_match_kafka_streams() {
    assert_same_output("stream_joins", stream_joins::build);
}

#[test]
fn joins_of_streams_with_tables_match_kafka_streams() {
    assert_same_output("stream_table_joins", stream_table_joins::build);
}

#[test]
fn joins_of_tables_match_kafka_streams() {
    assert_same_output("table_joins", table_joins::build);
}

#[test]
fn joins_by_foreign_keys_match_kafka_streams() {
    assert_same_output("foreign_key_joins", foreign_key_joins::build);
}

#[test]
fn tables_match_kafka_streams() {
    assert_same_output("tables", tables::build);
}

#[test]
fn versioned_tables_match_kafka_streams() {
    assert_same_output("versioned_tables", versioned_tables::build);
}

#[test]
fn processors_match_kafka_streams() {
    assert_same_output("punctuation", punctuation::build);
}

#[test]
fn every_file_of_cases_has_a_test() {
    let is_tested =
        |area: &String| include_str!("mod.rs").contains(&format!("assert_same_output(\"{area}\", "));
    let untested: Vec<String> = case::areas().into_iter().filter(|area| !is_tested(area)).collect();
    assert!(untested.is_empty(), "no test compares {untested:?}");
}
