//! Tests that settings take effect as `SHOW PROPERTIES` lists them, or cause a warning.

use serde_json::{Value as Json, json};

use crate::cluster::Cluster;

const SOURCE: &str = "CREATE STREAM a (x INT) WITH (kafka_topic='t', value_format='JSON', partitions=1);";

#[test]
fn exactly_once_without_the_streams_prefix_keeps_aborted_records_out_of_every_kind_of_query() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[("processing.guarantee", "exactly_once_v2")]);
    server.execute(SOURCE);
    cluster.write("t", r#"{"x":1}"#);
    server.execute("CREATE STREAM b AS SELECT * FROM a;");
    cluster.write_aborted("t", r#"{"x":666}"#);
    cluster.write("t", r#"{"x":2}"#);
    for query in ["SELECT x FROM b;", "SELECT x FROM a;", "SELECT x FROM a EMIT CHANGES LIMIT 2;"] {
        server.expect(query, &json!([[1], [2]]));
    }
    server.expect("SELECT SUM(x) FROM a;", &json!([[3]]));
    let shown = server.execute("SHOW PROPERTIES;");
    let mut properties = shown[0]["properties"].as_array().unwrap().iter();
    let guarantee = properties.find(|property| property["name"] == "ksql.streams.processing.guarantee");
    assert_eq!(guarantee.unwrap()["value"], "exactly_once_v2");
}

#[test]
fn column_inference_follows_set_and_unset_in_a_script() {
    const FORMAT: &str = "ksql.persistence.default.format.value";
    let cluster = Cluster::start();
    let registry = cluster.registry("127.0.0.1:0");
    let server = cluster.server_with("a", &[(FORMAT, "AVRO"), ("ksql.schema.registry.url", registry.url())]);
    server.execute("CREATE STREAM first (x INT) WITH (kafka_topic='t', partitions=1);");
    server.execute(&format!(
        "SET '{FORMAT}'='JSON'; UNSET '{FORMAT}'; CREATE STREAM second WITH (kafka_topic='t');"
    ));
    server.execute("INSERT INTO first VALUES (1);");
    server.expect("SELECT x FROM second;", &json!([[1]]));
}

#[test]
fn a_property_without_effect_is_named_in_the_response_and_not_shown() {
    let cluster = Cluster::start();
    let properties = json!({ "ksql.query.pull.table.scan.enable": false });
    let request = json!({ "ksql": "SET 'topology.optimization'='all'; SHOW PROPERTIES;", "streamsProperties": properties });
    let shown: Json = serde_json::from_str(&cluster.server("a").post("/ksql", &request).1).unwrap();
    let warnings = shown[0]["warnings"].to_string();
    assert!(warnings.contains("did you mean ksql.query.pull.table.scan.enabled?"), "{warnings}");
    assert!(warnings.contains("topology.optimization has no effect"), "{warnings}");
    assert_eq!(shown[0]["overwrittenProperties"], json!([]));
}

#[test]
fn a_query_fails_at_an_unreadable_record_if_it_is_configured_to() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    server.execute(SOURCE);
    ["{oops", r#"{"x":1}"#].iter().for_each(|value| cluster.write("t", value));
    server.execute("CREATE STREAM skips AS SELECT * FROM a;");
    server.expect("SELECT x FROM skips;", &json!([[1]]));
    for (name, setting) in [
        ("by_flag", "'ksql.fail.on.deserialization.error'='true'"),
        (
            "by_class",
            "'default.deserialization.exception.handler'='org.apache.kafka.streams.errors.LogAndFailExceptionHandler'",
        ),
    ] {
        let created = server.execute(&format!("SET {setting}; CREATE STREAM {name} AS SELECT * FROM a;"));
        let explain = format!("EXPLAIN {};", created[0]["commandStatus"]["queryId"].as_str().unwrap());
        server.wait_for(&explain, |answer| answer.to_string().contains("cannot deserialize record 0 of t-0"));
        assert!(server.rows(&format!("SELECT x FROM {name};")).is_empty());
    }
}

#[test]
fn a_statement_warns_if_a_setting_keeps_its_query_from_starting() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[("replication.factor", "3")]);
    server.execute(SOURCE);
    let created = server.execute("CREATE TABLE counts AS SELECT x, COUNT(*) FROM a GROUP BY x;");
    assert!(created[0]["warnings"].to_string().contains("INVALID_REPLICATION_FACTOR"), "{created}");
}
