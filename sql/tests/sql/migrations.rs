//! Tables over change events whose columns change, that are truncated, or that have no key.

use serde_json::{Value as Json, json};
use tidemill_client::ProducerRecord;

use crate::change_events::event;
use crate::cluster::{Cluster, Server};

const TABLE: &str = "CREATE SOURCE TABLE t WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON');";

fn row(id: i32, name: &'static str, kind: &str, value: Json) -> ProducerRecord {
    event("t", &[("id", json!("int32"), json!(id)), (name, json!(kind), value)], 1, true)
}

/// Returns an event without a key.
fn keyless(operation: &str, before: Option<i32>, after: Option<i32>) -> ProducerRecord {
    let schema = |field: &str| json!({ "type": "struct", "field": field, "fields": [{ "type": "int32", "field": "v" }] });
    let [before, after] = [before, after].map(|value| value.map(|value| json!({ "v": value })));
    let value = json!({
        "schema": { "type": "struct", "name": "t.Envelope", "fields": [schema("before"), schema("after")] },
        "payload": { "op": operation, "before": before, "after": after },
    });
    ProducerRecord::new("t").value(value.to_string())
}

fn start(cluster: &Cluster, records: impl IntoIterator<Item = ProducerRecord>, statements: &str) -> Server {
    cluster.broker.create_topic("t", 1);
    cluster.broker.alter_topic("t", &[("retention.ms", "-1")]);
    cluster.write_all(records);
    let server = cluster.plain_server("a");
    server.execute(statements);
    server
}

#[test]
fn inferred_types_follow_the_topic() {
    let cluster = Cluster::start();
    let view = "CREATE MATERIALIZED VIEW v AS SELECT MAX(x) AS x FROM t;";
    let server = start(&cluster, [row(1, "x", "string", json!("one"))], &format!("{TABLE} {view}"));
    server.expect("SELECT x FROM v;", &json!([["one"]]));
    cluster.write_all([row(1, "x", "int32", json!(9)), row(2, "x", "int32", json!(10))]);
    server.wait_for("DESCRIBE v;", |described| described.to_string().contains("INTEGER"));
    server.wait_for_views();
    server.expect("SELECT x FROM v;", &json!([[10]]));
    server.expect("SELECT * FROM t;", &json!([[1, 9], [2, 10]]));
}

#[test]
fn a_view_over_an_expired_stream_is_refreshed_only_by_the_user() {
    let cluster = Cluster::start();
    let statements = format!(
        "{TABLE} CREATE STREAM clicks (id INT) WITH (KAFKA_TOPIC='clicks', VALUE_FORMAT='JSON', PARTITIONS=1);
         INSERT INTO clicks VALUES (1), (1), (1);
         CREATE MATERIALIZED VIEW v AS SELECT t.x, COUNT(*) AS n FROM clicks c JOIN t ON c.id = t.id GROUP BY t.x;"
    );
    let server = start(&cluster, [row(1, "x", "int32", json!(5))], &statements);
    server.expect("SELECT * FROM v;", &json!([[5, 3]]));
    server.wait_for_views();
    cluster.broker.expire_records("clicks");
    server.execute("INSERT INTO clicks VALUES (1);");
    cluster.write_all([row(1, "x", "int64", json!(5))]);
    server.wait_for_view("RUNNING", "would lose the records of CLICKS");
    server.expect("SELECT * FROM v;", &json!([[5, 4]]));

    let refreshed = server.execute("REFRESH MATERIALIZED VIEW v;");
    assert!(refreshed[0]["warnings"].to_string().contains("records of CLICKS"), "{refreshed}");
    server.expect("SELECT * FROM v;", &json!([[5, 1]]));
}

#[test]
fn an_unreadable_row_is_an_error_until_it_is_replaced_or_the_table_is_refreshed() {
    let cluster = Cluster::start();
    let server = start(
        &cluster,
        [row(1, "x", "int64", json!(1_i64 << 40))],
        "CREATE SOURCE TABLE t (id INT PRIMARY KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON');
         CREATE MATERIALIZED VIEW v AS SELECT id, x FROM t;",
    );
    server.wait_for_view("ERROR", "ALTER TABLE `T` REFRESH");
    server.stop();
    let server = cluster.plain_server("a");
    server.wait_for_view("ERROR", "cannot deserialize record 0 of t-0");
    assert!(server.query_error("SELECT * FROM v;").contains("is failing"));
    cluster.write_all([row(1, "x", "int64", json!(1))]);
    server.wait_for_views();

    cluster.write_all([row(2, "x", "int64", json!(1_i64 << 40))]);
    server.wait_for_view("ERROR", "record 2");
    server.execute("ALTER TABLE t REFRESH;");
    server.wait_for_views();
    server.expect("SELECT * FROM v;", &json!([[1, 1], [2, 1_i64 << 40]]));
}

#[test]
fn a_renamed_column_is_reported_until_the_view_is_replaced() {
    let cluster = Cluster::start();
    let server = start(
        &cluster,
        [row(1, "city", "string", json!("Bern"))],
        &format!("{TABLE} CREATE MATERIALIZED VIEW v AS SELECT id, city FROM t;"),
    );
    cluster.write_all([row(1, "town", "string", json!("Bern"))]);
    server.wait_for_view("RUNNING", "column CITY of T is NULL");
    assert!(server.warnings("SELECT * FROM v;").contains("column CITY"));
    assert!(
        server.execute("ALTER TABLE t REFRESH;")[0]["warnings"].to_string().contains("view V cannot follow")
    );
    server.wait_for_view("RUNNING", "T no longer has the column CITY");
    server.execute("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT id, town AS city FROM t;");
    server.wait_for_views();
    server.expect("SELECT * FROM v;", &json!([[1, "Bern"]]));
}

#[test]
fn a_dropped_table_is_reported_until_it_has_a_row_again() {
    let cluster = Cluster::start();
    let first = || row(1, "x", "int32", json!(1));
    let server =
        start(&cluster, [first()], &format!("{TABLE} CREATE MATERIALIZED VIEW v AS SELECT id FROM t;"));
    cluster.write_all([ProducerRecord { value: None, ..first() }.header("tidemill.dropped", "")]);
    let warning = "the table of topic t was dropped or renamed";
    server.wait_for_view("RUNNING", warning);
    assert!(server.warnings("SELECT * FROM v;").contains(warning));
    cluster.write_all([first()]);
    server.wait_for("SHOW MATERIALIZED VIEWS;", |shown| !shown.to_string().contains(warning));
    server.expect("SELECT * FROM v;", &json!([[1]]));
}

#[test]
fn truncate_empties_a_table_with_one_partition() {
    let cluster = Cluster::start();
    let rows = (0..2_500).map(|id| row(id, "x", "int32", json!(1)));
    let server =
        start(&cluster, rows, &format!("{TABLE} CREATE MATERIALIZED VIEW v AS SELECT COUNT(*) AS n FROM t;"));
    server.expect("SELECT n FROM v;", &json!([[2_500]]));
    cluster.write_all([keyless("t", None, None), row(7, "x", "int32", json!(2))]);
    server.expect("SELECT n FROM v;", &json!([[1]]));
    server.expect("SELECT * FROM t;", &json!([[7, 2]]));
}

#[test]
fn truncate_empties_a_view_of_a_windowed_table() {
    let cluster = Cluster::start();
    let server = start(
        &cluster,
        [],
        "CREATE TABLE t (id INT PRIMARY KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON', WINDOW_TYPE='TUMBLING', WINDOW_SIZE='1 SECOND');
         CREATE MATERIALIZED VIEW v AS SELECT COUNT(*) AS n FROM t;",
    );
    let bound = |name, time: i64| {
        (name, json!({ "type": "int64", "name": "org.apache.kafka.connect.data.Timestamp" }), json!(time))
    };
    let windowed = |id: i32| {
        event(
            "t",
            &[("id", json!("int32"), json!(id)), bound("windowstart", 0), bound("windowend", 1_000)],
            3,
            true,
        )
    };
    cluster.write_all([windowed(1), windowed(2)]);
    server.expect("SELECT n FROM v;", &json!([[2]]));
    cluster.write_all([keyless("t", None, None), windowed(3)]);
    server.expect("SELECT n FROM v;", &json!([[1]]));
}

#[test]
fn a_table_without_a_key_counts_its_rows() {
    let cluster = Cluster::start();
    let inserts = [1, 1, 1, 2].map(|value| keyless("c", None, Some(value)));
    let server = start(
        &cluster,
        inserts,
        &format!("{TABLE} CREATE MATERIALIZED VIEW v AS SELECT v, COUNT(*) AS n FROM t GROUP BY v;"),
    );
    cluster.write_all([keyless("d", Some(1), None), keyless("u", Some(1), Some(2))]);
    server.expect("SELECT * FROM t;", &json!([[1], [2], [2]]));
    server.expect("SELECT * FROM v;", &json!([[1, 1], [2, 2]]));

    cluster.write_all([keyless("u", None, Some(3))]);
    server.wait_for_view("ERROR", "set REPLICA IDENTITY FULL");
    cluster.write_all([keyless("t", None, None), keyless("r", None, Some(3))]);
    server.wait_for_views();
    server.expect("SELECT * FROM v;", &json!([[3, 1]]));
}

#[test]
fn equal_changes_within_one_millisecond_all_reach_a_view() {
    let cluster = Cluster::start();
    cluster.broker.create_topic("t", 3);
    cluster.broker.alter_topic("t", &[("retention.ms", "-1")]);
    let earlier = [keyless("c", None, Some(1)), keyless("c", None, Some(2))];
    cluster.write_all(earlier.map(|change| change.partition(0).timestamp(500)));
    let changes = [
        keyless("t", None, None),
        keyless("c", None, Some(1)),
        keyless("d", Some(1), None),
        keyless("c", None, Some(3)),
        keyless("d", Some(3), None),
        keyless("c", None, Some(3)),
    ];
    cluster.write_all(changes.map(|change| change.partition(0).timestamp(1_000)));
    let server = cluster.plain_server("a");
    server.execute(&format!(
        "{TABLE} CREATE MATERIALIZED VIEW v AS SELECT v, COUNT(*) AS n FROM t GROUP BY v;"
    ));
    server.expect("SELECT * FROM v;", &json!([[3, 1]]));
}

#[test]
fn a_table_without_a_key_is_rejected_for_records_with_one() {
    let cluster = Cluster::start();
    let server = start(&cluster, [row(1, "x", "int32", json!(1))], "SHOW TABLES;");
    let (_, error) = server
        .refused("CREATE SOURCE TABLE t (id INT, x INT) WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON');");
    assert!(error["message"].as_str().unwrap().contains("Tables require a PRIMARY KEY"), "{error}");
}

#[test]
fn every_server_reports_a_row_that_one_cannot_read() {
    let cluster = Cluster::start();
    let servers = ["a", "b"].map(|name| cluster.plain_server(name));
    servers[0].execute(
        "CREATE SOURCE TABLE t (id INT PRIMARY KEY, x INT) WITH (KAFKA_TOPIC='t', FORMAT='DEBEZIUM_JSON', PARTITIONS=2);
         CREATE MATERIALIZED VIEW v AS SELECT id, x FROM t;",
    );
    cluster.write_all([row(1, "x", "int64", json!(1_i64 << 40))]);
    servers.iter().for_each(|server| {
        server.wait_for("SHOW QUERIES;", |shown| shown.to_string().matches(r#""state":"ERROR""#).count() == 2)
    });
    cluster.write_all([row(1, "x", "int64", json!(1))]);
    servers.iter().for_each(Server::wait_for_views);
}
