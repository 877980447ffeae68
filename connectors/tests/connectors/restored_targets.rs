//! The target of a preset sink is replaced by a backup.

use serde_json::{Value as Json, json};
use tidemill_testkit::{eventually, wait_until};

use crate::merged_tables::merged;
use crate::postgres_source::Source;
use crate::topics::consume_until;
use crate::whole_database::DatabaseCopy;

#[test]
fn a_restored_target_loses_the_rows_whose_deletes_have_expired() {
    let sql = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)";
    let copy = DatabaseCopy::start(sql, "SELECT", &json!({}));
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    server.psql_in("copy", "CREATE TABLE backup (LIKE t INCLUDING ALL); INSERT INTO backup TABLE t").unwrap();
    server.query("DELETE FROM t WHERE id = 1");
    copy.wait_until_equal(&["t"]);
    connect.broker.expire_records("db.public.t");
    connect.broker.alter_topic("db.public.t", &[("cleanup.policy", "compact")]);
    server.query("INSERT INTO t VALUES (3)");
    connect.verify("db", true);
    copy.wait_until_equal(&["t"]);
    server.psql_in("copy", "DROP TABLE t; ALTER TABLE backup RENAME TO t").unwrap();
    copy.wait_until_equal(&["t"]);
}

const TWO_TABLES: &str = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1);
    CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (2)";

#[test]
fn a_shared_target_keeps_the_rows_of_another_connector_after_a_gap_or_a_deleted_topic() {
    let copy = merged(TWO_TABLES, "public.merged");
    let Source { server, connect } = &copy.0;
    connect.while_stopped("t", || {
        server.query("INSERT INTO t VALUES (3), (4)");
        copy.0.topic("db.public.t").next(3);
        connect.broker.expire_records("db.public.t");
    });
    connect.broker.delete_topic("db.public.u");
    connect.wait_for_status("t", "RUNNING", "may have rows that the topic does not have");
    connect.wait_for_status("u", "RUNNING", "may have rows that the topic does not have");
    eventually(|| match server.psql_in("copy", "SELECT id FROM merged ORDER BY 1")? {
        ids if ids == "1\n2\n3\n4\n" => Ok(()),
        ids => Err(ids),
    });
}

#[test]
fn a_truncate_event_does_not_delete_the_rows_of_another_connector() {
    let copy = merged(TWO_TABLES, "public.merged");
    let Source { server, connect } = &copy.0;
    connect.while_stopped("db", || connect.update("db", &json!({ "skipped.operations": "none" })));
    server.query("TRUNCATE t");
    connect.wait_for_status("t", "RUNNING", "also has rows of topic db.public.u");
    copy.wait_for_rows("SELECT id FROM merged ORDER BY 1", "1\n2\n");

    connect.update("t", &json!({ "truncate.enabled": "false" }));
    server.query("INSERT INTO t VALUES (3)");
    copy.wait_for_rows("SELECT id FROM merged WHERE id > 1 ORDER BY 1", "2\n3\n");
}

#[test]
fn a_sink_that_has_written_nothing_deletes_no_row_of_another_connector() {
    let copy = merged(TWO_TABLES, "public.merged");
    let Source { server, connect } = &copy.0;
    connect.broker.create_topic("idle", 1);
    let mut sink = connect.get("/connectors/t/config");
    sink["name"] = "idle".into();
    sink["topics"] = "idle".into();
    sink["transforms"] = "drop".into();
    sink["transforms.drop.type"] = "Filter".into();
    connect.create("idle", &sink);
    connect.wait_for_status("idle", "RUNNING", "");
    connect.send("idle", &[("", "")]);
    // A verification waits until the sink has stored its checkpoint.
    connect.verify("idle", false);
    connect.broker.delete_topic("idle");
    connect.wait_for_status("idle", "RUNNING", "topic idle");
    connect.broker.create_topic("idle", 1);
    connect.wait_for_status("idle", "RUNNING", "may have rows that the topic does not have");
    assert_eq!(server.psql_in("copy", "SELECT id FROM merged ORDER BY 1").unwrap(), "1\n2\n");
}

#[test]
fn a_restored_target_keeps_the_rows_of_another_connector() {
    let copy = merged(TWO_TABLES, "public.merged");
    let Source { server, connect } = &copy.0;
    let restore = "CREATE TABLE backup (LIKE merged INCLUDING ALL); INSERT INTO backup TABLE merged;
        DROP TABLE merged; ALTER TABLE backup RENAME TO merged";
    server.psql_in("copy", restore).unwrap();
    connect.wait_for_status("t", "RUNNING", "may have rows that the topic does not have");
    connect.wait_for_status("u", "RUNNING", "may have rows that the topic does not have");
    assert_eq!(server.psql_in("copy", "SELECT id FROM merged ORDER BY 1").unwrap(), "1\n2\n");
}

#[test]
fn a_restored_target_keeps_its_rows_while_the_topic_has_lost_them() {
    let copy = DatabaseCopy::start(
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
        "SELECT",
        &json!({}),
    );
    copy.wait_until_equal(&["t"]);
    let Source { server, connect } = &copy.0;
    connect.verify("copy", false);
    connect.while_stopped("db", || {
        connect.broker.expire_records("db.public.t");
        let restore = "CREATE TABLE backup (LIKE t INCLUDING ALL); INSERT INTO backup TABLE t; DROP TABLE t; ALTER TABLE backup RENAME TO t";
        server.psql_in("copy", restore).unwrap();
        connect.wait_for_status("copy", "RUNNING", "the last attempt failed");
        assert_eq!(server.psql_in("copy", "TABLE t").unwrap(), "1\n");
    });
}

/// Runs `changes`, and then gives the table `t` and the sink's own tables their earlier rows, as a restore of the
/// server's files does.
fn restore_in_place(copy: &DatabaseCopy, changes: impl FnOnce()) {
    let Source { server, connect } = &copy.0;
    copy.wait_until_equal(&["t"]);
    let backup = "CREATE TABLE old_rows AS TABLE t; CREATE TABLE old_offsets AS TABLE __connect_offsets;
        CREATE TABLE old_tables AS TABLE __connect_tables";
    server.psql_in("copy", backup).unwrap();
    changes();
    copy.wait_until_equal(&["t"]);
    // A verification waits until the sink has stored its checkpoint.
    connect.verify("copy", false);
    connect.while_stopped("copy", || {
        let restore = "TRUNCATE t, __connect_offsets, __connect_tables; INSERT INTO t TABLE old_rows;
            INSERT INTO __connect_offsets TABLE old_offsets; INSERT INTO __connect_tables TABLE old_tables";
        server.psql_in("copy", restore).unwrap();
    });
}

#[test]
fn a_server_restored_to_before_a_repair_is_repaired_again() {
    for key in ["PRIMARY KEY", ""] {
        let sql = format!("CREATE TABLE t (id int {key}); INSERT INTO t VALUES (1), (2)");
        let copy = DatabaseCopy::start(&sql, "SELECT", &json!({}));
        let Source { server, connect } = &copy.0;
        copy.wait_until_equal(&["t"]);
        restore_in_place(&copy, || {
            server.psql_in("copy", "INSERT INTO t VALUES (9); INSERT INTO old_rows VALUES (9)").unwrap();
            connect.verify("copy", true);
        });
        server.query("INSERT INTO t VALUES (3)");
        copy.wait_until_equal(&["t"]);
    }
}

/// Returns the copy of a table `t` without a key, whose topic the sink `copy` has read twice.
fn repaired_keyless_table(sink: &Json) -> DatabaseCopy {
    let source = "CREATE TABLE t (n int); INSERT INTO t VALUES (1), (2)";
    let copy = DatabaseCopy::start(source, "CREATE TABLE t (n int)", sink);
    let Source { server, connect } = &copy.0;
    copy.wait_until_equal(&["t"]);
    connect.while_stopped("copy", || {
        server.psql_in("copy", "DROP TABLE t; CREATE TABLE t (n int)").unwrap();
    });
    copy.wait_until_equal(&["t"]);
    copy
}

#[test]
fn a_keyless_table_keeps_its_rows_if_its_registry_entry_is_deleted() {
    let copy = repaired_keyless_table(&json!({ "errors.tolerance": "all" }));
    let Source { server, connect } = &copy.0;
    // A verification waits until the sink has stored its checkpoint.
    connect.verify("copy", false);
    connect.while_stopped("copy", || drop(server.psql_in("copy", "DELETE FROM __connect_tables").unwrap()));
    server.query("INSERT INTO t VALUES (3)");
    eventually(|| {
        let rows = server.psql_in("copy", "SELECT n FROM t ORDER BY 1")?;
        assert_eq!(rows, "1\n2\n");
        let status = connect.get("/connectors/copy/status").to_string();
        if status.contains("has no row in __connect_tables") { Ok(()) } else { Err(status) }
    });
    connect.wait_for_status("copy", "RUNNING", "stopped reading topic db.public.t");

    server.psql_in("copy", "DROP TABLE t").unwrap();
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_keyless_table_is_replaced_after_a_failed_first_write() {
    let source = "CREATE TABLE t (n int); INSERT INTO t VALUES (1), (2)";
    let target = "CREATE TABLE t (n int); INSERT INTO t VALUES (9);
        CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''not yet''; END';
        CREATE TRIGGER refuse BEFORE DELETE ON t EXECUTE FUNCTION refuse(); ALTER TABLE t ENABLE ALWAYS TRIGGER refuse";
    let copy = DatabaseCopy::start(source, target, &json!({ "collection.name.format": "first" }));
    let Source { server, connect } = &copy.0;
    copy.wait_for_rows("SELECT n FROM first ORDER BY 1", "1\n2\n");
    connect.update("copy", &json!({ "collection.name.format": "t" }));
    connect.wait_for_status("copy", "RUNNING", "not yet");
    connect.while_stopped("copy", || drop(server.psql_in("copy", "DROP TRIGGER refuse ON t").unwrap()));
    copy.wait_for_rows("SELECT n FROM t ORDER BY 1", "1\n2\n");
}

#[test]
fn a_keyless_table_is_replaced_after_a_restore_to_before_the_first_write() {
    let copy = repaired_keyless_table(&json!({}));
    let Source { server, connect } = &copy.0;
    // A verification waits until the sink has stored its checkpoint.
    connect.verify("copy", false);
    connect.while_stopped("copy", || {
        let restore = "DROP TABLE __connect_offsets, __connect_tables; UPDATE t SET n = 9";
        server.psql_in("copy", restore).unwrap();
    });
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_keyless_table_keeps_its_rows_if_an_appending_sink_changes_its_key_mode() {
    let sink = json!({ "insert.mode": "insert", "primary.key.mode": "none", "delete.enabled": "false" });
    let copy = repaired_keyless_table(&sink);
    let Source { server, connect } = &copy.0;
    connect.while_stopped("copy", || connect.update("copy", &json!({ "primary.key.mode": "record_key" })));
    server.query("INSERT INTO t VALUES (3)");
    let rows = eventually(|| match server.psql_in("copy", "SELECT n FROM t ORDER BY 1")? {
        rows if rows.ends_with("3\n") => Ok(rows),
        rows => Err(rows),
    });
    assert_eq!(rows, "1\n2\n3\n");
}

/// Creates the topic `events` with these records.
fn create_events(copy: &DatabaseCopy, values: &[&str]) {
    copy.0.connect.broker.create_topic("events", 1);
    copy.0.connect.send("events", &values.iter().map(|value| ("", *value)).collect::<Vec<_>>());
}

/// Has the sink `append` write the topic `events`, which has one record, to the table of that name.
fn appended_events() -> DatabaseCopy {
    let copy = DatabaseCopy::start("SELECT", "CREATE TABLE events (n int)", &json!({}));
    create_events(&copy, &[r#"{"n":1}"#]);
    let sink = json!({
        "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
        "connection.url": copy.0.connect.get("/connectors/copy/config")["url"],
        "topics": "events",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
        "value.converter.schemas.enable": "false",
    });
    copy.0.connect.create("append", &sink);
    copy.wait_for_rows("TABLE events", "1\n");
    copy
}

#[test]
fn an_appending_sink_reports_a_target_without_offsets_and_stores_them_again() {
    let copy = appended_events();
    let Source { server, connect } = &copy.0;
    let wait_for = |expected: &str| copy.wait_for_rows("SELECT n FROM events ORDER BY 1", expected);
    connect.while_stopped("append", || {
        connect.broker.delete_topic("events");
        create_events(&copy, &[r#"{"n":2}"#]);
    });
    wait_for("1\n2\n");
    connect.while_stopped("append", || {
        server.psql_in("copy", "DELETE FROM __connect_offsets").unwrap();
        connect.send("events", &[("", r#"{"n":3}"#)]);
    });
    wait_for("1\n2\n3\n");
    connect.wait_for_status("append", "RUNNING", "has lost the offset of topic events");

    let backup = "CREATE TABLE old_offsets AS TABLE __connect_offsets;
        ALTER TABLE events RENAME TO old_events; CREATE TABLE events (n int)";
    connect.while_stopped("append", || drop(server.psql_in("copy", backup).unwrap()));
    wait_for("2\n3\n");
    let restore = "DROP TABLE events; ALTER TABLE old_events RENAME TO events; DELETE FROM __connect_offsets;
        INSERT INTO __connect_offsets TABLE old_offsets";
    connect.while_stopped("append", || {
        server.psql_in("copy", restore).unwrap();
        connect.send("events", &[("", r#"{"n":4}"#)]);
    });
    wait_for("1\n2\n3\n4\n");
}

#[test]
fn a_restored_server_appends_each_record_once_after_a_new_topic_or_a_dropped_table() {
    let copy = appended_events();
    let Source { server, connect } = &copy.0;
    let send = |values: &[&str]| create_events(&copy, values);
    let wait_for = |expected: &str| copy.wait_for_rows("SELECT n FROM events ORDER BY 1", expected);
    server.psql_in("copy", "CREATE TABLE old_offsets AS TABLE __connect_offsets").unwrap();
    connect.while_stopped("append", || {
        connect.broker.delete_topic("events");
        send(&[r#"{"n":2}"#, r#"{"n":3}"#]);
    });
    wait_for("1\n2\n3\n");
    connect.while_stopped("append", || {
        let restore = "DELETE FROM events WHERE n > 1; DELETE FROM __connect_offsets;
            INSERT INTO __connect_offsets TABLE old_offsets";
        server.psql_in("copy", restore).unwrap();
    });
    wait_for("1\n2\n3\n");
    connect.while_stopped("append", || connect.send("events", &[("", r#"{"n":4}"#)]));
    wait_for("1\n2\n3\n4\n");

    let backup = "DROP TABLE old_offsets; CREATE TABLE old_offsets AS TABLE __connect_offsets;
        ALTER TABLE events RENAME TO old_events; CREATE TABLE events (n int)";
    connect.while_stopped("append", || drop(server.psql_in("copy", backup).unwrap()));
    wait_for("2\n3\n4\n");
    let restore = "DROP TABLE events; ALTER TABLE old_events RENAME TO events; DELETE FROM __connect_offsets;
        INSERT INTO __connect_offsets TABLE old_offsets";
    connect.while_stopped("append", || {
        server.psql_in("copy", restore).unwrap();
        connect.send("events", &[("", r#"{"n":5}"#)]);
    });
    wait_for("1\n2\n3\n4\n5\n");

    // This backup precedes both a new topic and a dropped table.
    connect.while_stopped("append", || {
        server.psql_in("copy", backup).unwrap();
        connect.broker.delete_topic("events");
        send(&[r#"{"n":6}"#; 5]);
    });
    wait_for(&"6\n".repeat(5));
    connect.while_stopped("append", || {
        server.psql_in("copy", "DROP TABLE events; CREATE TABLE events (n int)").unwrap();
    });
    wait_for(&"6\n".repeat(5));
    connect.while_stopped("append", || drop(server.psql_in("copy", restore).unwrap()));
    wait_for(&format!("1\n2\n3\n4\n5\n{}", "6\n".repeat(5)));
}

#[test]
fn a_restored_server_gets_the_partitions_that_were_empty_at_its_backup() {
    let partitions =
        json!({ "topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "1" });
    let copy = DatabaseCopy::start(
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
        "SELECT",
        &partitions,
    );
    restore_in_place(&copy, || drop(copy.0.server.query("INSERT INTO t SELECT generate_series(2, 20)")));
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_restored_server_loses_the_rows_whose_deletes_were_compacted() {
    const TOPIC: &str = "db.public.t";
    let copy = DatabaseCopy::start(
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)",
        "SELECT",
        &json!({}),
    );
    let Source { server, connect } = &copy.0;
    restore_in_place(&copy, || {
        server.query("DELETE FROM t WHERE id = 1");
        copy.wait_until_equal(&["t"]);
        let eager = [
            ("min.compaction.lag.ms", "0"),
            ("delete.retention.ms", "0"),
            ("segment.ms", "1"),
            ("min.cleanable.dirty.ratio", "0"),
        ];
        connect.broker.alter_topic(TOPIC, &eager);
        wait_until("compaction has removed the tombstone", || {
            server.query("UPDATE t SET id = 2; SELECT pg_sleep(0.5)");
            let records = consume_until(connect, TOPIC, |records| records.len() > 1);
            records.iter().all(|record| record.key == records[0].key && !record.value.is_empty())
        });
        // The backup is older than this, and the time at which the sink was last caught up is not.
        connect.broker.alter_topic(TOPIC, &[("delete.retention.ms", "15000")]);
        server.query("SELECT pg_sleep(15); INSERT INTO t VALUES (3)");
    });
    copy.wait_until_equal(&["t"]);
}
