//! When the replication slot is dropped or invalidated, the task fails with recovery steps, and those steps
//! work.

use serde_json::json;
use tidemill_testkit::eventually;

use crate::postgres_source::Source;

/// Follows the recovery steps in a task's error and checks that a new snapshot runs.
fn do_as_told(source: &Source, failure: &str) {
    let advice = "To only take a snapshot, stop the connector, delete its offsets, run SELECT \
                  pg_drop_replication_slot('debezium') if the slot exists, and resume the connector";
    assert!(failure.contains(advice), "{failure}");
    assert_eq!(source.connect.ask("PUT", "/connectors/db/stop", None).0, 204);
    assert_eq!(source.connect.ask("DELETE", "/connectors/db/offsets", None).0, 200);
    source.server.query("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots");
    let row = source.server.query("INSERT INTO items DEFAULT VALUES RETURNING id");
    let row: u64 = row.trim().parse().unwrap();
    assert_eq!(source.connect.ask("PUT", "/connectors/db/resume", None).0, 202);
    let records = source.topic("db.public.items").until(|entry| entry.key["id"] == row);
    assert_eq!(records[records.len() - 1].value["op"], "r");
    source.wait_for_changes();
}

#[test]
fn a_lost_slot_fails_the_task_with_recovery_steps_that_work() {
    let source = Source::start("CREATE TABLE items (id serial PRIMARY KEY)");
    source.create(&json!({}));
    source.wait_for_changes();
    eventually(|| {
        // The session ends shortly afterwards, before the task's backoff lets it reconnect.
        drop(source.server.query("SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots"));
        source.server.psql("SELECT pg_drop_replication_slot('debezium')")
    });
    let dropped = source.failure();
    assert!(dropped.starts_with("the replication slot no longer exists"), "{dropped}");
    do_as_told(&source, &dropped);

    source.server.query("ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'");
    source.server.query("SELECT pg_reload_conf()");
    assert_eq!(source.connect.ask("PUT", "/connectors/db/stop", None).0, 204);
    eventually(|| {
        for sql in ["INSERT INTO items DEFAULT VALUES", "SELECT pg_switch_wal()", "CHECKPOINT"] {
            source.server.query(sql);
        }
        let status = source.server.query("SELECT wal_status FROM pg_replication_slots");
        if status.trim() == "lost" { Ok(()) } else { Err(status) }
    });
    assert_eq!(source.connect.ask("PUT", "/connectors/db/resume", None).0, 202);
    let removed = source.failure();
    assert!(
        removed.starts_with("the replication slot was invalidated because the server removed WAL"),
        "{removed}"
    );
    do_as_told(&source, &removed);
    println!("connect: slot dropped, log removed; FAILED with what to do, which helped both times");
}
