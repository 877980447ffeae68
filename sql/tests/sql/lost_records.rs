//! Queries and servers whose topics expire, are deleted, or have the wrong settings.

use serde_json::json;
use tidemill_client::retention::{CompleteMarks, LogInspector};
use tidemill_client::{Admin, AdminConfig, ConsumerConfig, ProducerRecord};
use tidemill_connect_api::TYPE_PARAMETER;
use tidemill_environment::{Clock, SystemClock};

use crate::change_events::event;
use crate::cluster::{Cluster, Server};

const COMMANDS: &str = "_tidemill-sql-default_-commands";
const COUNT: &str = "CREATE MATERIALIZED VIEW v AS SELECT COUNT(*) AS n FROM t;";

/// Starts a server with three rows in the table `t`.
fn with_table(cluster: &Cluster) -> Server {
    let server = cluster.plain_server("a");
    server.execute(
        "CREATE TABLE t (id INT PRIMARY KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=2);
         INSERT INTO t VALUES (1, 1), (2, 2), (3, 3);",
    );
    server
}

/// Writes the rows 4 to 9, which expire while no server runs, and then row 10.
fn lose_rows(cluster: &Cluster, server: Server) -> Server {
    server.execute("PAUSE ALL; INSERT INTO t VALUES (4, 4), (5, 5), (6, 6), (7, 7), (8, 8), (9, 9);");
    server.stop();
    cluster.broker.expire_records("t");
    let server = cluster.plain_server("a");
    server.execute("INSERT INTO t VALUES (10, 10); RESUME ALL;");
    server
}

#[test]
fn a_query_over_a_table_that_lost_rows_is_rejected() {
    let cluster = Cluster::start();
    let server = with_table(&cluster);
    cluster.broker.expire_records("t");
    for statement in [
        COUNT,
        "CREATE TABLE u AS SELECT * FROM t;",
        "CREATE SOURCE TABLE s (id INT PRIMARY KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON');",
    ] {
        let (_, error) = server.refused(statement);
        assert!(error["message"].as_str().unwrap().contains("topic t lacks rows"), "{error}");
    }
    assert!(server.warnings("SELECT * FROM t;").contains("topic t lacks rows"));
    let skipped = server.execute(&format!("SET 'tidemill.lost.records.action'='skip'; {COUNT}"));
    assert!(skipped[0]["warnings"].to_string().contains("topic t lacks rows"), "{skipped}");
}

#[test]
fn an_expiring_table_gets_a_warning_and_a_view_keeps_its_history() {
    let cluster = Cluster::start();
    let server = with_table(&cluster);
    cluster.broker.alter_topic("t", &[("cleanup.policy", "delete")]);
    let command = "tidemill topic alter t --config cleanup.policy=compact";
    assert!(server.execute(COUNT)[0]["warnings"].to_string().contains(command));
    server.wait_for_view("RUNNING", command);
    assert_eq!(cluster.broker.topic_config("V", "delete.retention.ms"), "604800000");
}

#[test]
fn view_stops_at_expired_records_until_resumed_with_skip() {
    let cluster = Cluster::start();
    let server = with_table(&cluster);
    let id = server.execute(COUNT)[0]["commandStatus"]["queryId"].take();
    server.expect("SELECT n FROM v;", &json!([[3]]));
    let server = lose_rows(&cluster, server);
    server.wait_for_view("ERROR", "expired before they were read");

    server.execute(&format!("SET 'tidemill.lost.records.action'='skip'; RESUME {};", id.as_str().unwrap()));
    server.wait_for_view("RUNNING", "topic t of T has lost records");
    server.expect("SELECT n FROM v;", &json!([[4]]));
}

#[test]
fn a_view_that_has_read_everything_survives_expiry() {
    let cluster = Cluster::start();
    let server = with_table(&cluster);
    server.execute(&format!("{COUNT} CREATE MATERIALIZED VIEW w AS SELECT n + 1 AS m FROM v;"));
    server.expect("SELECT m FROM w;", &json!([[4]]));
    server.stop();
    cluster.broker.expire_records("t");
    cluster.broker.expire_records("V");
    let server = cluster.plain_server("a");
    server.execute("INSERT INTO t VALUES (4, 4);");
    server.expect("SELECT m FROM w;", &json!([[5]]));
}

/// Acts as a source that repairs `t` after its records have expired, and so cannot delete the keys of removed rows.
fn repair_after_expiry(cluster: &Cluster, send_rows: impl FnOnce()) {
    cluster.broker.expire_records("t");
    repair(cluster, Some(SystemClock::new().now().wall_ms), send_rows);
}

fn repair(cluster: &Cluster, lost_deletes_ms: Option<i64>, send_rows: impl FnOnce()) {
    cluster.broker.alter_topic("t", &[("cleanup.policy", "compact")]);
    let servers = cluster.broker.bootstrap_servers();
    let admin = Admin::connect(AdminConfig::new(&servers)).unwrap();
    let inspector = LogInspector::new(admin, ConsumerConfig::new(&servers)).blocking();
    let log = inspector.describe_one("t").unwrap().unwrap();
    send_rows();
    let mut marks = CompleteMarks::default();
    marks.from = log.end_offsets();
    marks.lost_deletes_ms = lost_deletes_ms;
    inspector.mark_complete(&log, &marks).unwrap();
}

#[test]
fn a_view_warns_about_lost_deletes_until_it_is_refreshed() {
    let cluster = Cluster::start();
    let server = with_table(&cluster);
    server.execute(COUNT);
    server.expect("SELECT n FROM v;", &json!([[3]]));
    repair_after_expiry(&cluster, || drop(server.execute("INSERT INTO t VALUES (1, 1);")));
    server.wait_for_view("RUNNING", "may include deleted rows of T");
    server.execute("REFRESH MATERIALIZED VIEW v;");
    server.wait_for_views();
    server.expect("SELECT n FROM v;", &json!([[1]]));
}

/// Returns an event as `tidemill.PostgresSource` writes it.
fn preset_row(id: i32) -> ProducerRecord {
    let schema = json!({ "type": "int32", "parameters": { TYPE_PARAMETER: "int4" } });
    event("t", &[("id", schema, json!(id))], 1, true)
}

/// Starts a server with three rows in the captured table `t`, and a view that counts them.
fn with_preset_table(cluster: &Cluster) -> Server {
    cluster.broker.create_topic("t", 2);
    cluster.write_all([1, 2, 3].map(preset_row));
    let server = cluster.plain_server("a");
    server.execute(&format!("CREATE SOURCE TABLE t WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON'); {COUNT}"));
    server.expect("SELECT n FROM v;", &json!([[3]]));
    server.expect("SELECT * FROM t;", &json!([[1], [2], [3]]));
    server
}

#[test]
fn the_readers_of_a_preset_refresh_themselves_after_a_gap_of_one_offset() {
    let cluster = Cluster::start();
    with_preset_table(&cluster).stop();
    cluster.write_all([preset_row(4)]);
    cluster.broker.expire_records("t");
    let server = cluster.plain_server("a");
    server.wait_for_view("RUNNING", "expired before they were read");
    repair(&cluster, None, || cluster.write_all([1, 2, 3, 4].map(preset_row)));
    server.wait_for_views();
    server.expect("SELECT n FROM v;", &json!([[4]]));
}

#[test]
fn the_readers_of_a_preset_refresh_themselves_after_lost_deletes() {
    let cluster = Cluster::start();
    let server = with_preset_table(&cluster);
    repair_after_expiry(&cluster, || cluster.write_all([preset_row(1)]));
    server.expect("SELECT n FROM v;", &json!([[1]]));
    server.expect("SELECT * FROM t;", &json!([[1]]));
    server.wait_for_views();
}

#[test]
fn a_reader_of_a_stream_continues_with_a_warning() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!(
        "CREATE STREAM t (id INT KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=1);
         INSERT INTO t VALUES (1, 1); {COUNT}"
    ));
    server.expect("SELECT n FROM v;", &json!([[1]]));
    let server = lose_rows(&cluster, server);
    server.expect("SELECT n FROM v;", &json!([[2]]));
    server.wait_for_view("RUNNING", "offsets 1 to 6 of partition 0 expired");
}

#[test]
fn a_view_fails_when_one_of_its_topics_is_deleted() {
    for topic in ["V", "t"] {
        let cluster = Cluster::start();
        let server = with_table(&cluster);
        server.execute(COUNT);
        server.expect("SELECT n FROM v;", &json!([[3]]));
        cluster.broker.delete_topic(topic);
        server.wait_for_view("ERROR", "was deleted");
        assert!(cluster.broker.admin().list_topics().unwrap().iter().all(|found| *found.name != *topic));

        server.stop();
        cluster.broker.create_topic(topic, 2);
        cluster.plain_server("a").wait_for_view("ERROR", "was deleted and created again");
    }
}

#[test]
fn an_automatic_refresh_waits_for_a_deleted_topic() {
    let cluster = Cluster::start();
    let server = with_table(&cluster);
    server.execute(
        "CREATE TABLE u (id INT PRIMARY KEY, y INT) WITH (KAFKA_TOPIC='u', FORMAT='JSON', PARTITIONS=2);
         CREATE MATERIALIZED VIEW w AS SELECT id, x FROM t;
         CREATE MATERIALIZED VIEW v AS SELECT MAX(x) AS m FROM w LEFT JOIN u ON u.id = w.id;",
    );
    server.expect("SELECT m FROM v;", &json!([[3]]));
    cluster.broker.delete_topic("u");
    server.execute("CREATE OR REPLACE MATERIALIZED VIEW w AS SELECT id, CAST(x AS TEXT) AS x FROM t;");
    server.wait_for_view("ERROR", "The refresh waits for topic u");
    cluster.broker.create_topic("u", 2);
    server.wait_for("SHOW MATERIALIZED VIEWS;", |shown| shown[0]["views"][0]["state"] == "RUNNING");
    server.expect("SELECT m FROM v;", &json!([["3"]]));
}

#[test]
fn server_rejects_a_misconfigured_or_truncated_command_topic() {
    for (partitions, expected) in [(1, "retention.ms=-1"), (6, "6 partitions")] {
        let cluster = Cluster::start();
        cluster.broker.create_topic(COMMANDS, partitions);
        let error = cluster.refusal(&[]);
        assert!(error.contains(COMMANDS) && error.contains(expected), "{error}");
    }
    let cluster = Cluster::start();
    with_table(&cluster).stop();
    cluster.broker.expire_records(COMMANDS);
    assert!(cluster.refusal(&[]).contains("statements were deleted"));
}

#[test]
fn a_restarted_query_reads_a_recreated_stream_from_its_start() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(
        "CREATE STREAM s (x INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
         CREATE STREAM c AS SELECT x FROM s; INSERT INTO s VALUES (1);",
    );
    server.expect("SELECT x FROM c;", &json!([[1]]));
    server.stop();
    cluster.broker.delete_topic("s");
    cluster.broker.create_topic("s", 2);
    cluster.write_all([ProducerRecord::new("s").value(r#"{"X": 2}"#)]);
    let server = cluster.plain_server("a");
    server.expect("SELECT x FROM c ORDER BY x;", &json!([[1], [2]]));
}
