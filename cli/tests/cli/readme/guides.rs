//! The examples of the guides run and print the documented results.
//!
//! Each test asserts how many outputs were compared, so that an edit to a page cannot silently turn a check off.

use super::session::Session;

#[test]
fn the_getting_started_tutorial_works_across_a_restart() {
    assert_eq!(Session::new().follow("docs/getting-started.md"), 4);
}

#[test]
fn the_sql_guide_prints_its_documented_results() {
    assert_eq!(Session::new().follow("docs/sql-guide.md"), 8);
}

#[test]
fn the_guide_to_views_prints_its_documented_results() {
    assert_eq!(Session::new().follow("docs/materialized-views.md"), 3);
}

#[test]
fn the_schema_guide_accepts_one_change_and_rejects_another() {
    assert_eq!(Session::new().follow("docs/schemas.md"), 6);
}

#[test]
fn the_operations_page_restores_records_and_offsets_from_a_backup() {
    assert_eq!(Session::new().follow("docs/operations.md"), 4);
}

#[test]
fn connect_and_sql_run_on_a_separate_broker() {
    let mut session = Session::new();
    // The page states that topic auto-creation may be off.
    session.start_server(
        "tidemill broker --data-dir cluster --listen 127.0.0.1:9092 \
         -X auto.create.topics.enable=false -X group.initial.rebalance.delay.ms=0",
    );
    assert_eq!(session.follow("docs/running-on-kafka.md"), 1);
}
