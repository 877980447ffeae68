//! Queries that read two streams or tables of one topic.

use serde_json::json;
use tidemill_client::ProducerRecord;
use tidemill_testkit::wait_until;

use crate::cluster::Cluster;

const SOURCES: &str = "
    CREATE TABLE latest (id STRING PRIMARY KEY, a INT, b BIGINT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON', PARTITIONS=2);
    CREATE STREAM events (k STRING KEY, a INT, b BIGINT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON');
    CREATE STREAM only_b (k STRING KEY, b BIGINT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON');
    CREATE STREAM csv (k STRING KEY, a INT, b BIGINT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='DELIMITED');
    CREATE STREAM timed (k STRING KEY, a INT, b BIGINT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON', TIMESTAMP='b');
    CREATE TABLE timed_latest (id STRING PRIMARY KEY, a INT, b BIGINT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON', TIMESTAMP='b');";

#[test]
fn a_view_reads_other_columns_from_each_source_of_a_topic() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(SOURCES);
    let record = |key: &'static str, a: i32, b: i32| {
        ProducerRecord::new("t").key(key).value(json!({ "a": a, "b": b }).to_string())
    };
    cluster.write_all([record("x", 1, 10), record("y", 2, 20), record("x", 3, 30)]);
    server.execute(
        "CREATE MATERIALIZED VIEW v AS SELECT e.k, e.a, l.b FROM events e JOIN latest l ON e.k = l.id;",
    );
    server.expect("SELECT * FROM v;", &json!([["x", 1, 30], ["x", 3, 30], ["y", 2, 20]]));
    assert_eq!(server.warnings("SELECT * FROM v;"), "");
}

#[test]
fn sources_that_decode_a_topic_differently_are_rejected() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(SOURCES);
    for (other, difference) in [("only_b", "columns"), ("csv", "formats"), ("timed", "event times")] {
        let expected = format!("both read the topic t, but with different {difference}");
        let view = format!("SELECT e.a, o.b FROM events e JOIN {other} o ON e.k = o.k");
        let join = format!(
            "SELECT e.k, e.a, o.b FROM events e JOIN {other} o WITHIN 1 HOUR ON e.k = o.k EMIT CHANGES"
        );
        for message in [
            server.refused(&format!("CREATE MATERIALIZED VIEW v AS {view};")).1.to_string(),
            server.refused(&format!("CREATE STREAM s AS {join};")).1.to_string(),
            server.query_error(&format!("{join};")),
        ] {
            assert!(message.contains(&expected), "{message}");
        }
    }
    // A view orders a stream by its TIMESTAMP column, and a table by the timestamps of the records.
    let view =
        "CREATE MATERIALIZED VIEW v AS SELECT e.a, l.b FROM timed e JOIN timed_latest l ON e.k = l.id;";
    let message = server.refused(view).1.to_string();
    assert!(message.contains("different event times"), "{message}");
}

#[test]
fn a_join_accepts_definitions_that_decode_alike() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(
        "CREATE STREAM wide (k BIGINT KEY, a INT, b INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=2, TIMESTAMP='k');
         CREATE STREAM narrow (id BIGINT KEY, a INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', WRAP_SINGLE_VALUE=true, TIMESTAMP='id');
         CREATE STREAM pairs AS SELECT w.k, w.b, n.a, n.ROWTIME AS t FROM wide w JOIN narrow n WITHIN 1 HOUR ON w.k = n.id;",
    );
    cluster.write_all([ProducerRecord::new("t").key("7").value(r#"{"a":1,"b":2}"#)]);
    server.expect("SELECT * FROM pairs;", &json!([[7, 2, 1, 7]]));
    let view = "CREATE MATERIALIZED VIEW v AS SELECT w.b FROM wide w JOIN narrow n ON w.k = n.id;";
    assert!(server.refused(view).1.to_string().contains("different columns"));
}

#[test]
fn a_headless_server_runs_a_conflicting_join_with_a_warning() {
    let cluster = Cluster::start();
    let file = tempfile::NamedTempFile::new().unwrap();
    let query = "CREATE TABLE n AS SELECT e.k, COUNT(*) AS n FROM events e JOIN only_b o WITHIN 1 HOUR ON e.k = o.k GROUP BY e.k;";
    std::fs::write(file.path(), format!("{SOURCES} {query}")).unwrap();
    let logging = "ksql.logging.processing.topic";
    let path = file.path().display().to_string();
    let log_name = format!("{logging}.name");
    let creates_log = format!("{logging}.auto.create");
    let _headless =
        cluster.server_with("a", &[("ksql.queries.file", &path), (&log_name, "log"), (&creates_log, "true")]);
    let watching = cluster.server_with("watching", &[("ksql.service.id", "watching")]);
    watching.execute("CREATE STREAM log (line STRING) WITH (KAFKA_TOPIC='log', VALUE_FORMAT='KAFKA');");
    wait_until("the warning is in the processing log", || {
        json!(watching.rows("SELECT * FROM log;")).to_string().contains("with different columns")
    });
}

#[test]
fn a_join_of_a_stream_and_a_table_of_one_topic_warns_of_changed_keys() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(
        "CREATE TABLE t (id INT PRIMARY KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON', PARTITIONS=2);
         CREATE STREAM s (id INT KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON');
         CREATE TABLE totals WITH (FORMAT='JSON') AS SELECT s.x, COUNT(*) AS n FROM s LEFT JOIN t ON s.id = t.id GROUP BY s.x;",
    );
    let mut expected = Vec::new();
    for (x, key) in (1..).zip([r#"{"id":ID}"#, r#"{"id":"ID"}"#]) {
        let row = |id: i32| {
            ProducerRecord::new("t")
                .key(key.replace("ID", &id.to_string()))
                .value(json!({ "x": x }).to_string())
        };
        cluster.write_all((1..=20).map(row));
        expected.push(json!([x, 20]));
        server.expect("SELECT * FROM totals;", &json!(expected));
    }
    let warnings = server.warnings("SELECT * FROM totals;");
    assert!(warnings.contains("more than one schema or encoding"), "{warnings}");
}
