//! Streams and tables whose schemas are in a Schema Registry. ksqlDB's cases cover the type mappings.

use serde_json::{Value as Json, json};
use tidemill_client::ProducerRecord;
use tidemill_registry::Registry;
use tidemill_registry_client::{SchemaDefinition, SchemaSerde, SchemaType, SerdeConfig, Side};
use tidemill_testkit::wait_until;

use crate::cluster::{Cluster, Server};

const URL: &str = "ksql.schema.registry.url";

/// Bind the fields in reverse order, so that the broker outlives its clients.
pub(crate) struct Fixture {
    pub(crate) server: Server,
    pub(crate) registry: Registry,
    pub(crate) cluster: Cluster,
}

/// Starts the servers, with the empty topics `orders` and `customers`.
pub(crate) fn start() -> Fixture {
    let cluster = Cluster::start();
    let registry = cluster.registry("127.0.0.1:0");
    let server = cluster.server_with("a", &[(URL, registry.url())]);
    for topic in ["orders", "customers"] {
        server.execute(&format!(
            "CREATE STREAM made (v INT) WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON', PARTITIONS=3); DROP STREAM made;"
        ));
    }
    Fixture { server, registry, cluster }
}

/// Serializes a value as a producer does, which registers its schema.
fn avro(registry: &Registry, topic: &str, side: Side, schema: &Json, value: &Json) -> Vec<u8> {
    let definition = SchemaDefinition::new(SchemaType::Avro, schema.to_string());
    let serde = SchemaSerde::new(SerdeConfig::for_url(registry.url()).unwrap(), side, definition).unwrap();
    let mut bytes = Vec::new();
    serde.write(topic, value, &mut bytes).unwrap();
    bytes
}

fn record(fields: &Json) -> Json {
    json!({ "type": "record", "name": "Order", "fields": fields })
}

fn order(registry: &Registry, fields: &Json, value: &Json) -> ProducerRecord {
    ProducerRecord::new("orders").value(avro(registry, "orders", Side::Value, &record(fields), value))
}

fn first_fields() -> Json {
    json!([{ "name": "id", "type": "long" }, { "name": "item", "type": "string" }])
}

/// Adds a field before the others, and drops `item`.
fn second_fields() -> Json {
    json!([{ "name": "note", "type": "string", "default": "" }, { "name": "id", "type": "long" }])
}

const COPY: &str = "CREATE STREAM orders WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='AVRO');
                    CREATE STREAM copied WITH (VALUE_FORMAT='PROTOBUF') AS SELECT id, IFNULL(item, '-') AS item FROM orders;";

#[test]
fn a_query_follows_an_evolution_and_keeps_its_columns_over_a_restart() {
    let Fixture { cluster, registry, server } = start();
    cluster.write_all([order(&registry, &first_fields(), &json!({ "id": 1, "item": "tea" }))]);
    server.execute(COPY);
    cluster.write_all([order(&registry, &second_fields(), &json!({ "id": 2, "note": "gift" }))]);
    server.expect("SELECT * FROM copied;", &json!([[1, "tea"], [2, "-"]]));

    server.stop();
    let server = cluster.server_with("a", &[(URL, registry.url())]);
    server.expect("SELECT * FROM orders;", &json!([[1, "tea"], [2, null]]));
    server.execute("CREATE STREAM newer WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='AVRO');");
    server.expect("SELECT * FROM newer;", &json!([[null, 1], ["gift", 2]]));
}

#[test]
fn a_registry_outage_delays_records_and_skips_none() {
    let Fixture { cluster, registry, server } = start();
    cluster.write_all([order(&registry, &first_fields(), &json!({ "id": 1, "item": "tea" }))]);
    server.execute(COPY);
    server.expect("SELECT * FROM copied;", &json!([[1, "tea"]]));
    // The outage restarts the query, which would repeat a record that it has not committed.
    wait_until("the query commits the record", || {
        let offsets =
            cluster.broker.admin().list_group_offsets("_tidemill-sql-default_-query-CSAS_COPIED_5", None);
        offsets.unwrap().values().any(|next| next.offset == 1)
    });
    let unseen = order(&registry, &second_fields(), &json!({ "id": 2, "note": "gift" }));
    let address = registry.address().to_string();
    drop(registry);

    cluster.write_all([unseen]);
    let (_, refusal) =
        server.refused("CREATE STREAM other WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='AVRO');");
    assert!(refusal["message"].as_str().unwrap().contains(&address), "{refusal}");
    server.wait_for("EXPLAIN CSAS_COPIED_5;", |answer| answer.to_string().contains(&address));
    let _registry = cluster.registry(&address);
    server.expect("SELECT * FROM copied;", &json!([[1, "tea"], [2, "-"]]));
}

#[test]
fn a_bad_record_is_skipped_with_its_position_and_reason() {
    let Fixture { cluster, registry, server } = start();
    let good = order(&registry, &first_fields(), &json!({ "id": 1, "item": "tea" }));
    let bytes = good.value.clone().unwrap();
    let bad = [&b"{}"[..], b"\0\0\0\0\x63", &bytes[..bytes.len() - 1]];
    let bad = bad.map(|value| ProducerRecord::new("orders").value(value.to_vec()));
    cluster.write_all(bad.into_iter().chain([good]).map(|record| record.key("k")));
    server.execute(COPY);
    server.expect("SELECT * FROM copied;", &json!([[1, "tea"]]));
    let log = "SELECT message->deserializationError->`topic`, message->deserializationError->`offset` FROM ksql_processing_log;";
    server.expect(log, &json!([["orders", 0], ["orders", 1], ["orders", 2]]));

    server.execute("CREATE STREAM as_json (id BIGINT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');");
    let warnings = server.warnings("SELECT * FROM as_json WHERE ROWOFFSET = 3;");
    assert!(warnings.contains("AVRO"), "{warnings}");
}

#[test]
fn equal_keys_with_different_schema_ids_join_and_are_looked_up() {
    let Fixture { cluster, registry, server } = start();
    let keyed = |topic: &str, key_schema: Json, id: i64, item: &str| {
        let value =
            avro(&registry, topic, Side::Value, &record(&first_fields()), &json!({ "id": id, "item": item }));
        ProducerRecord::new(topic)
            .key(avro(&registry, topic, Side::Key, &key_schema, &json!(id)))
            .value(value)
    };
    cluster.write_all((0..9).flat_map(|id| {
        [keyed("orders", json!("long"), id, "tea"), keyed("customers", json!(["null", "long"]), id, "Ada")]
    }));
    server.execute(
        "CREATE TABLE orders WITH (KAFKA_TOPIC='orders', FORMAT='AVRO');
         CREATE SOURCE TABLE customers WITH (KAFKA_TOPIC='customers', FORMAT='AVRO');
         CREATE TABLE joined AS SELECT o.rowkey AS id, c.item AS name FROM orders o JOIN customers c ON o.rowkey = c.rowkey;
         CREATE TABLE kept AS SELECT rowkey, item FROM customers;",
    );
    for id in 0..9 {
        server.expect(&format!("SELECT name FROM joined WHERE id = {id};"), &json!([["Ada"]]));
        server.expect(&format!("SELECT item FROM customers WHERE rowkey = {id};"), &json!([["Ada"]]));
        server.expect(&format!("SELECT item FROM kept WHERE rowkey = {id};"), &json!([["Ada"]]));
    }
}

/// Returns a record of `orders` whose key has this Avro type.
fn keyed_order(registry: &Registry, key_type: &str, id: i32) -> ProducerRecord {
    let key = avro(registry, "orders", Side::Key, &json!(key_type), &json!(id));
    order(registry, &first_fields(), &json!({ "id": 1, "item": "tea" })).key(key)
}

#[test]
fn a_table_warns_when_its_key_schema_changes() {
    let Fixture { cluster, registry, server } = start();
    cluster.write_all((0..9).map(|id| keyed_order(&registry, "int", id)));
    server.execute("CREATE SOURCE TABLE orders WITH (KAFKA_TOPIC='orders', FORMAT='AVRO');");
    let scan = "SELECT * FROM orders ORDER BY rowkey;";
    assert_eq!(server.warnings(scan), "");
    cluster.write_all((0..9).map(|id| keyed_order(&registry, "long", id)));
    wait_until("the processing log has the warning", || {
        json!(server.rows("SELECT * FROM ksql_processing_log;")).to_string().contains("more than one schema")
    });
}

#[test]
fn an_aggregate_warns_of_keys_with_a_schema_that_move_after_a_restart() {
    for (key_type, warning) in [("long", "more than one schema"), ("int", "may be in several partitions")] {
        let Fixture { cluster, registry, server } = start();
        cluster.write_all((0..9).map(|id| keyed_order(&registry, "int", id)));
        server.execute(
            "CREATE TABLE orders WITH (KAFKA_TOPIC='orders', FORMAT='AVRO');
             CREATE TABLE totals WITH (KEY_FORMAT='JSON') AS SELECT item, COUNT(*) AS n FROM orders GROUP BY item;",
        );
        server.expect("SELECT n FROM totals;", &json!([[9]]));
        assert_eq!(server.warnings("SELECT n FROM totals;"), "");
        server.stop();
        let moved = |id| keyed_order(&registry, key_type, id);
        cluster
            .write_all((0..9).map(|id| if key_type == "int" { moved(id).partition(0) } else { moved(id) }));

        let server = cluster.server_with("a", &[(URL, registry.url())]);
        wait_until(warning, || server.warnings("SELECT n FROM totals;").contains(warning));
    }
}

#[test]
fn an_aggregate_warns_of_json_keys_whose_fields_change_their_order_under_one_schema() {
    let Fixture { cluster, registry: _registry, server } = start();
    server.execute(
        "CREATE TABLE t (a INT PRIMARY KEY, b TIMESTAMP PRIMARY KEY, x INT)
             WITH (KAFKA_TOPIC='orders', KEY_FORMAT='JSON_SR', VALUE_FORMAT='JSON');
         CREATE TABLE totals WITH (KEY_FORMAT='JSON') AS SELECT x, COUNT(*) AS n FROM t GROUP BY x;
         INSERT INTO t VALUES (1, '2024-01-01T00:00:00', 1);
         INSERT INTO t VALUES (2, '9999-12-31T00:00:00', 1);",
    );
    server.expect("SELECT * FROM totals;", &json!([[1, 2]]));
    assert_eq!(server.warnings("SELECT * FROM totals;"), "");
    // The schema of the key is the first that was registered.
    let reordered_key = [&b"\0\0\0\0\x01"[..], br#"{"B":1704067200000,"A":1}"#].concat();
    cluster.write_all([ProducerRecord::new("orders").key(reordered_key).value(r#"{"X":2}"#)]);
    server.expect("SELECT n FROM totals WHERE x = 2;", &json!([[1]]));
    let warnings = server.warnings("SELECT * FROM totals;");
    assert!(warnings.contains("more than one schema or encoding"), "{warnings}");
}

#[test]
fn a_password_in_the_registry_url_is_hidden() {
    let cluster = Cluster::start();
    let registry = cluster.registry("127.0.0.1:0");
    let server = cluster.server_with("a", &[(URL, &format!("http://app:canary@{}", registry.address()))]);
    let shown = server.execute("SHOW PROPERTIES;").to_string();
    assert!(shown.contains(URL) && !shown.contains("canary"), "{shown}");
}

#[test]
fn a_large_unsigned_integer_never_becomes_negative() {
    let Fixture { cluster, registry, server } = start();
    let schema =
        SchemaDefinition::new(SchemaType::Protobuf, "syntax = 'proto3'; message M { uint64 hash = 1; }");
    let serde = SchemaSerde::new(SerdeConfig::for_url(registry.url()).unwrap(), Side::Value, schema).unwrap();
    let mut bytes = Vec::new();
    serde.write("orders", &json!({ "hash": u64::MAX }), &mut bytes).unwrap();
    cluster.write_all([ProducerRecord::new("orders").value(bytes)]);
    server.execute(
        "CREATE STREAM inferred WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='PROTOBUF');
         CREATE STREAM declared (hash STRING) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='PROTOBUF');
         CREATE STREAM dotted AS SELECT hash AS `a.b` FROM declared;",
    );
    assert!(server.warnings("SELECT * FROM inferred;").contains("HASH"));
    server.expect("SELECT * FROM dotted;", &json!([[u64::MAX.to_string()]]));
    let (_, refusal) = server.refused("CREATE STREAM spaced AS SELECT hash AS `a b` FROM declared;");
    assert!(refusal["message"].as_str().unwrap().contains("`string a b = 1;`"), "{refusal}");
}

#[test]
fn an_incompatible_sink_schema_rejects_the_statement_and_names_the_field() {
    let Fixture { cluster, registry, server } = start();
    cluster.write_all([order(&registry, &first_fields(), &json!({ "id": 1, "item": "tea" }))]);
    server.execute(
        "CREATE STREAM orders WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='AVRO');
         CREATE STREAM first WITH (KAFKA_TOPIC='out') AS SELECT id FROM orders;",
    );
    let (_, refusal) =
        server.refused("CREATE STREAM second WITH (KAFKA_TOPIC='out') AS SELECT item AS id FROM orders;");
    let message = refusal["message"].as_str().unwrap();
    assert!(message.contains("incompatible") && message.contains("ID"), "{message}");
    assert!(!server.execute("SHOW STREAMS;").to_string().contains("SECOND"));
}
