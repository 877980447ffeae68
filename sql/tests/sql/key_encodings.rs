//! Tables whose producer changes how it writes `DEBEZIUM_JSON` keys, so that a key moves to another partition.

use serde_json::json;
use tidemill_client::ProducerRecord;

use crate::cluster::Cluster;

const TABLE: &str = "CREATE TABLE t (id INT PRIMARY KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON', PARTITIONS=2);";
const TOTALS: &str = "CREATE TABLE totals WITH (FORMAT='JSON') AS SELECT x, COUNT(*) AS n FROM t GROUP BY x;";
const PLAIN_KEY: &str = r#"{"id":ID}"#;
const QUOTED_KEY: &str = r#"{"id":"ID"}"#;
const WARNING: &str = "more than one schema or encoding";

/// Writes the rows 1 to 20, which all have the value `x`. The id replaces `ID` in `key`.
fn write_rows(cluster: &Cluster, key: &str, x: i32) {
    let row = |id: i32| {
        ProducerRecord::new("t").key(key.replace("ID", &id.to_string())).value(json!({ "x": x }).to_string())
    };
    cluster.write_all((1..=20).map(row));
}

#[test]
fn an_aggregate_warns_of_key_values_that_become_strings_during_a_restart() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!("{TABLE} {TOTALS}"));
    write_rows(&cluster, PLAIN_KEY, 1);
    server.expect("SELECT * FROM totals;", &json!([[1, 20]]));
    assert_eq!(server.warnings("SELECT * FROM totals;"), "");
    server.stop();
    write_rows(&cluster, QUOTED_KEY, 2);

    let server = cluster.plain_server("a");
    server.expect("SELECT n FROM totals WHERE x = 2;", &json!([[20]]));
    let warnings = server.warnings("SELECT * FROM totals;");
    assert!(warnings.contains(WARNING), "{warnings}");
}

#[test]
fn a_view_merges_keys_of_several_encodings_without_a_warning() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(&format!(
        "{TABLE} CREATE MATERIALIZED VIEW v AS SELECT x, COUNT(*) AS n FROM t GROUP BY x;"
    ));
    let wrapped_key = r#"{"schema":null,"payload":{"id":ID}}"#;
    for (x, key) in (1..).zip([PLAIN_KEY, wrapped_key, QUOTED_KEY]) {
        write_rows(&cluster, key, x);
        server.expect("SELECT * FROM v;", &json!([[x, 20]]));
    }
    assert_eq!(server.warnings("SELECT * FROM v;"), "");
}

#[test]
fn an_unreadable_first_key_is_not_a_change_of_encoding() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    server.execute(TABLE);
    let unreadable = |partition, key: &'static str| ProducerRecord::new("t").partition(partition).key(key);
    cluster.write_all([unreadable(0, "oops"), unreadable(1, r#"{"wrong":1}"#)]);
    write_rows(&cluster, PLAIN_KEY, 1);
    server.execute(&format!("SET 'ksql.fail.on.deserialization.error'='false'; {TOTALS}"));
    server.expect("SELECT * FROM totals;", &json!([[1, 20]]));
    let warnings = server.warnings("SELECT * FROM totals;");
    assert!(!warnings.contains("more than one schema"), "{warnings}");
}
