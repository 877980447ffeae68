//! Tables over Debezium's change events, without a database. `tests/system/cdc` and `examples/cdc` use the real source.

use serde_json::{Value as Json, json};
use tidemill_client::ProducerRecord;

use crate::cluster::{Cluster, Server};
use crate::expired_offsets::DYNAMIC_MEMBERSHIP;

/// Returns the change event of a row whose first `keys` fields are its key; it deletes the row unless `is_live`.
pub(crate) fn event(
    topic: &str,
    fields: &[(&str, Json, Json)],
    keys: usize,
    is_live: bool,
) -> ProducerRecord {
    let typed = |fields: &[(&str, Json, Json)]| {
        let schemas = fields.iter().map(|(name, schema, _)| {
            let mut schema = if schema.is_string() { json!({ "type": schema }) } else { schema.clone() };
            schema["field"] = (*name).into();
            schema
        });
        let row: Json = fields.iter().map(|(name, _, value)| (*name, value.clone())).collect();
        (json!({ "type": "struct", "field": "after", "fields": schemas.collect::<Json>() }), row)
    };
    let (key_schema, key) = typed(&fields[..keys]);
    let (row_schema, row) = typed(fields);
    let payload =
        if is_live { json!({ "op": "u", "after": row }) } else { json!({ "op": "d", "after": null }) };
    let value = json!({ "schema": { "type": "struct", "name": "t.Envelope", "fields": [row_schema] }, "payload": payload });
    ProducerRecord::new(topic)
        .key(json!({ "schema": key_schema, "payload": key }).to_string())
        .value(value.to_string())
}

fn create_topics(server: &Server, topics: &[&str]) {
    for topic in topics {
        server.execute(&format!("CREATE STREAM made (v INT) WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON', PARTITIONS=3); DROP STREAM made;"));
    }
}

fn order(id: i32, customer: i32, details: &str, is_live: bool) -> ProducerRecord {
    let fields = [
        ("id", json!("int32"), json!(id)),
        ("customer", json!("int32"), json!(customer)),
        ("details", json!({ "type": "string", "name": "io.debezium.data.Json" }), json!(details)),
    ];
    event("orders", &fields, 1, is_live)
}

#[test]
fn a_join_of_change_events_follows_deletes_and_keeps_unchanged_values_and_types() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    create_topics(&server, &["orders", "customers"]);
    let customer = |id: i32| {
        event(
            "customers",
            &[("id", json!("int32"), json!(id)), ("name", json!("string"), json!(format!("c{id}")))],
            1,
            true,
        )
    };
    cluster.write_all((0..6).flat_map(|id| [customer(id), order(id, id, "{}", true)]));
    server.execute(
        "CREATE SOURCE TABLE orders WITH (KAFKA_TOPIC='orders', FORMAT='DEBEZIUM_JSON');
         CREATE SOURCE TABLE customers WITH (KAFKA_TOPIC='customers', FORMAT='DEBEZIUM_JSON');
         CREATE TABLE joined AS SELECT o.id AS id, name, details AS info FROM orders o JOIN customers c ON o.customer = c.id;",
    );
    cluster.write_all((2..6).map(|id| order(id, id, "{}", false)).chain([order(
        1,
        4,
        "__debezium_unavailable_value",
        true,
    )]));
    let expected = json!([[0, "c0", "{}"], [1, "c4", "{}"]]);
    server.expect("SELECT * FROM joined;", &expected);
    server.expect("SELECT name FROM customers WHERE id = 5;", &json!([["c5"]]));
    server.execute("CREATE STREAM written (schema STRING) WITH (KAFKA_TOPIC='JOINED', VALUE_FORMAT='JSON', KEY_FORMAT='NONE');");
    let typed = "SELECT DISTINCT schema LIKE '%io.debezium.data.Json%' AS is_json FROM written;";
    server.expect(typed, &json!([[true]]));
    server.stop();
    cluster.plain_server("a").expect("SELECT * FROM orders;", &json!([[0, 0, "{}"], [1, 4, "{}"]]));
}

#[test]
fn a_view_restores_unchanged_values_from_its_only_changelog() {
    let cluster = Cluster::start();
    let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
    create_topics(&server, &["orders"]);
    cluster.write_all((0..3).map(|id| order(id, 0, &format!("[{id}]"), true)));
    server.execute(
        "CREATE SOURCE TABLE orders WITH (KAFKA_TOPIC='orders', FORMAT='DEBEZIUM_JSON');
         CREATE MATERIALIZED VIEW v AS SELECT a.id, MAX(b.details) AS details FROM orders a JOIN orders b ON a.customer = b.id GROUP BY a.id;",
    );
    server.expect("SELECT * FROM v;", &json!([[0, "[0]"], [1, "[0]"], [2, "[0]"]]));
    let topics = cluster.broker.admin().list_topics().unwrap().into_iter().map(|topic| topic.name);
    let of_state = topics.filter(|name| name.contains("-VIEW_V_") && !name.contains("-tidemill-"));
    assert_eq!(Vec::from_iter(of_state.map(|name| name.ends_with("-rows-changelog"))), [true]);
    server.stop();

    let server = cluster.server_with("b", &[DYNAMIC_MEMBERSHIP]);
    let unchanged = "__debezium_unavailable_value";
    cluster.write_all([
        order(1, 2, unchanged, true),
        order(2, 1, unchanged, true),
        order(3, 3, unchanged, true),
    ]);
    server.expect("SELECT * FROM v;", &json!([[0, "[0]"], [1, "[2]"], [2, "[1]"], [3, null]]));
    server.stop();

    let server = cluster.server_with("a", &[DYNAMIC_MEMBERSHIP]);
    server.wait_for_view("RUNNING", "omits an unchanged TOASTed value");
    cluster.write_all([order(3, 3, "[3]", true)]);
    server.wait_for("SHOW MATERIALIZED VIEWS;", |shown| !shown.to_string().contains("TOASTed"));
}

#[test]
fn link_tables_and_keys_with_microseconds_keep_their_rows() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    create_topics(&server, &["links"]);
    let micros = json!({ "type": "int64", "name": "io.debezium.time.MicroTimestamp" });
    let link = |at: i64, is_live| {
        event("links", &[("a", json!("int32"), json!(1)), ("at", micros.clone(), json!(at))], 2, is_live)
    };
    cluster.write_all([link(1, true), link(2, true), link(3, true), link(3, false)]);
    server.execute("CREATE SOURCE TABLE links WITH (KAFKA_TOPIC='links', FORMAT='DEBEZIUM_JSON');");
    server.expect("SELECT COUNT(*) AS n FROM links;", &json!([[2]]));
}

#[test]
fn a_windowed_key_has_its_bounds_as_fields() {
    let cluster = Cluster::start();
    let server = cluster.server("a");
    create_topics(&server, &["orders"]);
    cluster.write_all([order(1, 7, "{}", true).timestamp(1_500)]);
    server.execute(
        "CREATE SOURCE STREAM orders WITH (KAFKA_TOPIC='orders', FORMAT='DEBEZIUM_JSON');
         CREATE TABLE w AS SELECT customer, COUNT(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY customer;
         CREATE STREAM keys (customer INT KEY, `windowstart` TIMESTAMP KEY, `windowend` TIMESTAMP KEY, n INT) WITH (KAFKA_TOPIC='W', FORMAT='DEBEZIUM_JSON');",
    );
    server.expect(
        "SELECT * FROM keys;",
        &json!([[7, "1970-01-01T00:00:01.000", "1970-01-01T00:00:02.000", 1]]),
    );
    server.expect("SELECT * FROM w WHERE customer = 7;", &json!([[7, 1_000, 2_000, 1]]));
}

#[test]
fn deletes_apply_to_a_table_with_a_timestamp_column() {
    let cluster = Cluster::start();
    let server = cluster.plain_server("a");
    create_topics(&server, &["orders"]);
    cluster.write_all((1..=9).map(|id| order(id, id, "{}", true)));
    let with = "WITH (KAFKA_TOPIC='orders', FORMAT='DEBEZIUM_JSON', TIMESTAMP='customer')";
    server.execute(&format!(
        "CREATE TABLE scanned (id INT PRIMARY KEY, customer BIGINT) {with};
         CREATE SOURCE TABLE stored (id INT PRIMARY KEY, customer BIGINT) {with};
         CREATE TABLE copied AS SELECT * FROM scanned;
         CREATE MATERIALIZED VIEW viewed AS SELECT id, customer FROM scanned;"
    ));
    cluster.write_all((3..=9).map(|id| order(id, id, "{}", false)));
    for name in ["scanned", "stored", "copied", "viewed"] {
        let query = format!("SELECT id, customer FROM {name} ORDER BY id;");
        server.expect(&query, &json!([[1, 1], [2, 2]]));
        assert!(!server.warnings(&query).contains("skipped"), "{name}");
    }
}
