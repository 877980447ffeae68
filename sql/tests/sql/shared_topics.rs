//! Queries that read two streams or tables of one topic.

use serde_json::json;
use tidemill_client::ProducerRecord;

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
