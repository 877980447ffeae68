//! Sources, sinks and workers whose topics expire, are deleted, or have the wrong settings.

use serde_json::json;
use tidemill_client::ProducerRecord;
use tidemill_connect::{Plugins, Worker, WorkerConfig};
use tidemill_testkit::{TestBroker, eventually, properties};

use crate::postgres_copy::Pipeline;
use crate::postgres_source::Source;
use crate::whole_database::DatabaseCopy;
use crate::worker::Connect;

const TOPIC: &str = "db.public.t";
const TABLE: &str =
    "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT n, n FROM generate_series(1, 10) n";

fn copied_table() -> Pipeline {
    let pipeline = Pipeline::start("SELECT", TABLE, &json!({}));
    pipeline.check("SELECT");
    pipeline
}

#[test]
fn the_topic_of_a_table_keeps_its_rows() {
    let source =
        Source::start(&format!("{TABLE}; CREATE TABLE log (line text); INSERT INTO log VALUES ('a')"));
    source.create(&json!({}));
    source.wait_for_changes();
    let config = |topic, key| source.connect.broker.topic_config(topic, key);
    assert_eq!(config(TOPIC, "cleanup.policy"), "compact");
    assert_eq!(config(TOPIC, "min.compaction.lag.ms"), "604800000");
    assert_eq!(config(TOPIC, "delete.retention.ms"), "604800000");
    assert_eq!(config("db.public.log", "cleanup.policy"), "delete");
    assert_eq!(config("db.public.log", "retention.ms"), "-1");
    assert_eq!(source.status()["tasks"][0].get("warnings"), None);
}

#[test]
fn an_expiring_topic_is_reported_until_its_settings_are_fixed() {
    let source = Source::start(TABLE);
    source.connect.broker.create_topic(TOPIC, 1);
    source.create(&json!({}));
    let command = "tidemill topic alter db.public.t --config cleanup.policy=compact";
    source.connect.wait_for_status("db", "RUNNING", command);
    source.connect.broker.alter_topic(TOPIC, &[("cleanup.policy", "compact")]);
    eventually(|| {
        source.status()["tasks"][0].get("warnings").map_or(Ok(()), |warnings| Err(warnings.to_string()))
    });
}

#[test]
fn a_deleted_topic_comes_back_compacted_and_is_reported() {
    let source = Source::start(TABLE);
    source.create(&json!({}));
    source.wait_for_changes();
    source.connect.broker.delete_topic(TOPIC);
    source.server.query("UPDATE t SET v = 0 WHERE id = 1");
    source.connect.wait_for_status("db", "RUNNING", "because it was deleted");
    assert_eq!(source.connect.broker.topic_config(TOPIC, "cleanup.policy"), "compact");
}

#[test]
fn a_sink_stops_at_expired_records_until_told_to_skip() {
    let pipeline = copied_table();
    let Source { server, connect } = &pipeline.0;
    connect.while_stopped("copy", || {
        server.query("UPDATE t SET v = 0 WHERE id = 1; DELETE FROM t WHERE id = 2");
        pipeline.0.topic(TOPIC).next(13);
        connect.broker.expire_records(TOPIC);
        server.query("UPDATE t SET v = 0 WHERE id = 3");
    });
    connect.wait_for_status("copy", "FAILED", "offsets 10 to 12 of partition 0 expired");
    let changed = || server.psql_in("copy", "SELECT id FROM t WHERE v = 0").unwrap();
    assert_eq!(changed(), "");

    connect.update("copy", &json!({ "tidemill.lost.records.action": "skip" }));
    connect.wait_for_status("copy", "RUNNING", "db.public.t is incomplete");
    eventually(|| if changed() == "3\n" { Ok(()) } else { Err(changed()) });
}

#[test]
fn a_repair_leaves_a_stopped_appending_sink_to_its_offset_reset() {
    const RESET: &str = "consumer.override.auto.offset.reset";
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    let Source { server, connect } = &copy.0;
    let appending = json!({ "insert.mode": "insert", "primary.key.mode": "none", "delete.enabled": "false" });
    copy.create_java_sink("log", &appending);
    copy.wait_for_rows("SELECT count(*) FROM log", "10\n");
    connect.while_stopped("log", || {
        connect.update("log", &json!({ RESET: "none" }));
        server.query("INSERT INTO t VALUES (11, 11)");
        copy.0.topic(TOPIC).next(11);
        connect.broker.expire_records(TOPIC);
    });
    connect.wait_for_status("log", "FAILED", &format!("set {RESET}=earliest"));
    connect.verify("log", true);
    connect.wait_for_status("log", "FAILED", &format!("set {RESET}=earliest"));
    connect.update("log", &json!({ RESET: "earliest" }));
    copy.wait_for_rows("SELECT count(*) > 0 FROM log WHERE id = 11", "t\n");
}

#[test]
fn a_keyed_sink_skips_nothing_after_its_offsets_have_expired() {
    let mut copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    let keys = json!({ "tidemill.exactly.once": "false" });
    copy.create_java_sink("keyed", &keys);
    copy.wait_for_rows("SELECT count(*) FROM keyed", "10\n");
    let connect = &mut copy.0.connect;
    assert_eq!(connect.ask("PUT", "/connectors/keyed/stop", None).0, 204);
    connect.update("keyed", &json!({ "consumer.override.auto.offset.reset": "latest" }));
    copy.0.server.query("INSERT INTO t VALUES (11, 11)");
    copy.0.topic(TOPIC).next(11);
    copy.0.connect.expire_groups();
    assert_eq!(copy.0.connect.ask("PUT", "/connectors/keyed/resume", None).0, 202);
    copy.wait_for_rows("SELECT count(*) FROM keyed", "11\n");
}

#[test]
fn an_appending_sink_warns_after_its_offsets_have_expired() {
    let mut copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    let appending = json!({
        "insert.mode": "insert", "primary.key.mode": "none", "delete.enabled": "false", "tidemill.exactly.once": "false",
    });
    copy.create_java_sink("log", &appending);
    copy.wait_for_rows("SELECT count(*) FROM log", "10\n");
    copy.0.connect.expire_groups();
    copy.0.connect.wait_for_status("log", "RUNNING", "the target may have duplicates");
}

#[test]
fn a_sink_that_has_read_everything_survives_expiry() {
    let mut pipeline = copied_table();
    pipeline.0.connect.stop();
    pipeline.0.connect.broker.expire_records(TOPIC);
    pipeline.0.connect.restart();
    pipeline.check("DELETE FROM t WHERE id = 2");
    assert_eq!(pipeline.0.connect.get("/connectors/copy/status")["tasks"][0].get("warnings"), None);
}

/// Truncates the table after its records have expired, so that the topic has no key for the source to delete.
fn truncate_expired_rows(source: &Source) {
    source.connect.while_stopped("db", || {
        source.connect.broker.expire_records(TOPIC);
        source.connect.broker.alter_topic(TOPIC, &[("cleanup.policy", "compact")]);
        source.server.query("TRUNCATE t; INSERT INTO t VALUES (3, 0)");
    });
}

#[test]
fn the_presets_delete_rows_whose_records_had_expired() {
    let copy = DatabaseCopy::start(TABLE, "SELECT", &json!({}));
    copy.wait_until_equal(&["t"]);
    copy.assert_verified();
    truncate_expired_rows(&copy.0);
    copy.wait_until_equal(&["t"]);
}

#[test]
fn a_sink_warns_about_deleted_rows_whose_records_had_expired() {
    let pipeline = copied_table();
    let connect = &pipeline.0.connect;
    connect.verify("copy", false);
    connect.broker.expire_records(TOPIC);
    connect.verify("db", true);
    // The table has not drifted, so this repair has missed no delete.
    connect.while_stopped("copy", || ());
    pipeline.check("UPDATE t SET v = 0 WHERE id = 1");
    connect.verify("copy", false);
    assert_eq!(connect.warnings("copy"), [""; 0]);

    truncate_expired_rows(&pipeline.0);
    connect.wait_for_status("db", "RUNNING", "it was truncated");
    connect.verify("db", true);
    connect.wait_for_status("copy", "RUNNING", "may have rows that the topic does not have");
    connect.verify("copy", true);
    pipeline.check("SELECT");
    assert_eq!(connect.warnings("copy"), [""; 0]);
}

#[test]
fn a_new_sink_refuses_a_topic_that_has_lost_rows() {
    let pipeline = copied_table();
    let connect = &pipeline.0.connect;
    connect.broker.expire_records(TOPIC);
    let mut config = connect.get("/connectors/copy/config");
    config["name"] = "late".into();
    config["collection.name.format"] = "late".into();
    connect.create("late", &config);
    connect.wait_for_status("late", "FAILED", "its oldest records have expired");
    connect.wait_for_status("db", "RUNNING", "db.public.t differs from its table");
}

#[test]
fn a_dropped_target_is_written_again() {
    let pipeline = copied_table();
    let Source { server, connect } = &pipeline.0;
    let config = connect.get("/connectors/copy/config");
    assert_eq!(connect.ask("DELETE", "/connectors/copy", None).0, 204);
    server.psql_in("copy", "DROP TABLE t").unwrap();
    connect.create("copy", &config);
    pipeline.check("UPDATE t SET v = 0 WHERE id = 1");

    server.psql_in("copy", "DROP TABLE t").unwrap();
    pipeline.check("SELECT");
}

#[test]
fn a_restored_target_is_reported_once_deletes_can_have_expired() {
    let pipeline = copied_table();
    let Source { server, connect } = &pipeline.0;
    // A verification waits until the sink has stored the identity of its target.
    connect.verify("copy", false);
    let restore = "CREATE TABLE backup (LIKE t INCLUDING ALL); INSERT INTO backup SELECT id, 0 FROM t;
        DROP TABLE t; ALTER TABLE backup RENAME TO t";
    server.psql_in("copy", restore).unwrap();
    pipeline.check("SELECT");
    assert_eq!(connect.warnings("copy"), [""; 0]);

    connect.broker.alter_topic(TOPIC, &[("delete.retention.ms", "1")]);
    // A check that is under way has read the topic's earlier configuration.
    connect.verify("copy", false);
    server.psql_in("copy", restore).unwrap();
    connect.wait_for_status("copy", "RUNNING", "does not have, because its target was replaced");
}

#[test]
fn a_target_that_is_dropped_after_a_failed_first_run_is_written_again() {
    let pipeline = copied_table();
    let Source { server, connect } = &pipeline.0;
    let mut config = connect.get("/connectors/copy/config");
    assert_eq!(connect.ask("DELETE", "/connectors/copy", None).0, 204);
    server.psql_in("copy", "DROP TABLE t").unwrap();
    // The new sink receives the rows and this record in one poll, so it fails before its first periodic check.
    connect.broker.produce_all([ProducerRecord::new(TOPIC).key("{").value("{")]);
    config["name"] = "second".into();
    connect.create("second", &config);
    connect.wait_for_status("second", "FAILED", "offset 10");
    pipeline.check("SELECT");

    server.psql_in("copy", "DROP TABLE t").unwrap();
    connect.update("second", &json!({ "errors.tolerance": "all" }));
    pipeline.check("UPDATE t SET v = 0 WHERE id = 1");
}

#[test]
fn a_recreated_topic_is_read_from_its_beginning() {
    let pipeline = copied_table();
    let Source { server, connect } = &pipeline.0;
    connect.while_stopped("copy", || {
        connect.broker.delete_topic(TOPIC);
        server.query("UPDATE t SET v = 0; INSERT INTO t VALUES (11, 0), (12, 0)");
        connect.wait_for_status("db", "RUNNING", "because it was deleted");
    });
    pipeline.check("SELECT");
    connect.wait_for_status("copy", "RUNNING", "may have rows that the topic does not have");
}

fn refusal(broker: &TestBroker) -> String {
    let config = properties(&[
        ("bootstrap.servers", &broker.bootstrap_servers()),
        ("listeners", "http://127.0.0.1:0"),
    ]);
    let started = Worker::start(WorkerConfig::from_properties(&config).unwrap(), Plugins::new(Vec::new()));
    let error = started.err().unwrap();
    let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |error| error.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

#[test]
fn a_second_standalone_worker_is_rejected() {
    let connect = Connect::start();
    let error = refusal(&connect.broker);
    assert!(error.contains("would run every connector a second time"), "{error}");
}

#[test]
fn a_worker_rejects_an_uncompacted_offset_topic_and_a_partitioned_config_topic() {
    for (topic, partitions, expected) in
        [("connect-offsets", 1, "cleanup.policy=compact"), ("connect-configs", 3, "3 partitions")]
    {
        let broker = TestBroker::start();
        broker.create_topic(topic, partitions);
        let error = refusal(&broker);
        assert!(error.contains(topic) && error.contains(expected), "{error}");
    }
}
