//! The Postgres sink: insert modes, deletes, table creation and evolution, and Debezium change events.

use serde_json::{Value as Json, json};
use tidemill_testkit::eventually;

use crate::postgres_server::PostgresServer;
use crate::worker::Connect;

/// Returns a typical configuration of Confluent's JDBC sink, merged with `more`.
pub(crate) fn confluent(server: &PostgresServer, more: &Json) -> Json {
    let mut config = json!({
        "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
        "connection.url": format!("jdbc:postgresql://127.0.0.1:{}/postgres", server.port()),
        "connection.user": "postgres",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    });
    let keys = config.as_object_mut().unwrap();
    keys.extend(more.as_object().unwrap().clone());
    config
}

/// Waits until a query returns `expected`.
pub(crate) fn wait_for_rows(connect: &Connect, server: &PostgresServer, sql: &str, expected: &str) {
    eventually(|| {
        let rows = server.psql(sql);
        match rows {
            Ok(rows) if rows.trim_end() == expected => Ok(()),
            rows => Err(format!("{rows:?}; {}", connect.get("/connectors?expand=status"))),
        }
    });
}

/// Wraps `payload` in `JsonConverter`'s envelope, with a struct schema of the given field names and types.
pub(crate) fn with_schema(fields: &[(&str, &str)], payload: &Json) -> String {
    let field = |(name, kind): &(&str, &str)| json!({ "field": name, "type": kind, "optional": true });
    let fields: Vec<Json> = fields.iter().map(field).collect();
    json!({ "schema": { "type": "struct", "fields": fields }, "payload": payload }).to_string()
}

#[test]
fn upserts_and_deletes_by_key_with_auto_create_and_auto_evolve() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    let fields = [("total", "int64"), ("note", "string")];
    let order = |total: i64, note: &str| with_schema(&fields, &json!({ "total": total, "note": note }));
    // Within one batch the last record of a key wins, even if it is a delete or follows one.
    connect
        .send("Orders", &[("a", &order(1, "old")), ("b", &order(2, "")), ("a", &order(3, "new")), ("b", "")]);
    connect.send("Orders", &[("c", ""), ("c", &order(4, "it's \"C\"\t\\"))]);
    connect.create(
        "orders",
        &confluent(
            &server,
            &json!({
                "topics": "Orders", "insert.mode": "upsert", "pk.mode": "record_key", "pk.fields": "Id", "delete.enabled": "true",
                "auto.create": "true", "auto.evolve": "true", "table.name.format": "copy_of_${topic}",
            }),
        ),
    );
    let rows = r#"SELECT "Id", total, note FROM "copy_of_Orders" ORDER BY 1"#;
    wait_for_rows(&connect, &server, rows, "a|3|new\nc|4|it's \"C\"\t\\");
    let evolved =
        with_schema(&[("total", "int64"), ("price", "double")], &json!({ "total": 5, "price": 1.5 }));
    connect.send("Orders", &[("a", &evolved), ("c", "")]);
    let rows = r#"SELECT "Id", total, note, price FROM "copy_of_Orders" ORDER BY 1"#;
    wait_for_rows(&connect, &server, rows, "a|5|new|1.5");
}

#[test]
fn json_without_a_schema_is_written_by_the_types_of_the_columns() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query(
        "CREATE TABLE events (id uuid PRIMARY KEY, at timestamptz, data jsonb, tags text[], numbers int[], raw bytea, price numeric(5, 2),
            kind varchar(3), made text DEFAULT 'here', twice numeric GENERATED ALWAYS AS (price * 2) STORED)",
    );
    let id = "8f14e45f-ceea-467f-a0e6-1d4a3f1b2c3d";
    let event = json!({
        "ID": id, "at": "2024-02-29T12:00:00+01:00", "data": { "a": [1, null, { "b": "c" }] }, "tags": ["x", "y,\"z\"", null],
        "numbers": [1, 2], "raw": "YWI=", "price": 1.25, "kind": "new", "twice": 9,
    });
    connect.send("events", &[("", &event.to_string())]);
    let config = json!({
        "topics": "events", "value.converter.schemas.enable": "false", "insert.mode": "insert", "errors.tolerance": "all",
        "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.topic.replication.factor": "1",
    });
    connect.create("events", &confluent(&server, &config));
    let rows = "SELECT *, id = '8f14e45f-ceea-467f-a0e6-1d4a3f1b2c3d' FROM events";
    let row = format!(
        r#"{id}|2024-02-29 11:00:00+00|{{"a": [1, null, {{"b": "c"}}]}}|{{x,"y,\"z\"",NULL}}|{{1,2}}|\x6162|1.25|new|here|2.50|t"#
    );
    server.query("ALTER ROLE postgres SET timezone = 'UTC'");
    wait_for_rows(&connect, &server, rows, &row);
}

#[test]
fn changes_in_debeziums_envelope_are_applied() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query(
        "CREATE SCHEMA sales; CREATE TABLE sales.orders (id int PRIMARY KEY, note text NOT NULL, total int)",
    );
    let change = |op: &str, after: &Json| {
        json!({ "before": null, "after": after, "source": { "schema": "sales", "table": "orders" }, "op": op }).to_string()
    };
    let key = json!({ "id": 1 }).to_string();
    let other = json!({ "id": 2 }).to_string();
    let topic = "server1.sales.orders";
    let unchanged = "__debezium_unavailable_value";
    connect.send(
        topic,
        &[
            (&key, &change("r", &json!({ "id": 1, "note": "long", "total": 1 }))),
            (&key, &change("u", &json!({ "id": 1, "note": unchanged, "total": 2 }))),
            (&other, &change("c", &json!({ "id": 2, "note": "gone", "total": 3 }))),
            (&other, &change("d", &Json::Null)),
            (&other, ""),
        ],
    );
    let config = json!({
        "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
        "connection.url": format!("jdbc:postgresql://127.0.0.1:{}/postgres", server.port()),
        "connection.username": "postgres", "connection.password": "none", "topics": topic,
        "collection.name.format": "${source.schema}.${source.table}", "insert.mode": "upsert", "delete.enabled": "true",
        "truncate.enabled": "true", "primary.key.mode": "record_key",
        "key.converter": "JsonConverter", "key.converter.schemas.enable": "false",
        "value.converter": "JsonConverter", "value.converter.schemas.enable": "false",
    });
    connect.create("orders", &config);
    wait_for_rows(&connect, &server, "SELECT * FROM sales.orders", "1|long|2");
    let new = change("c", &json!({ "id": 3, "note": "new", "total": 4 }));
    connect.send(topic, &[("", &change("t", &Json::Null)), (r#"{"id":3}"#, &new)]);
    wait_for_rows(&connect, &server, "SELECT * FROM sales.orders", "3|new|4");
}

#[test]
fn update_mode_changes_existing_rows_and_inserts_none() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server.query("CREATE TABLE items (id int PRIMARY KEY, price int, note text); INSERT INTO items VALUES (1, 1, 'a'), (2, 2, 'b')");
    let price = |id: i32, price: i32| json!({ "id": id, "price": price }).to_string();
    connect.send("prices", &[("", &price(1, 10)), ("", &price(3, 30)), ("", &price(1, 11))]);
    let config = json!({
        "connector.class": "io.aiven.connect.jdbc.JdbcSinkConnector", "topics": "prices", "insert.mode": "update",
        "topics.to.tables.mapping": "prices:public.items", "pk.mode": "record_value", "pk.fields": "id",
        "value.converter.schemas.enable": "false",
    });
    connect.create("prices", &confluent(&server, &config));
    wait_for_rows(&connect, &server, "SELECT * FROM items ORDER BY id", "1|11|a\n2|2|b");
}

#[test]
fn a_string_value_is_written_to_a_single_column_view() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    server
        .query("CREATE TABLE lines (line text); CREATE VIEW texts AS SELECT line AS record_value FROM lines");
    connect.send("texts", &[("", "one"), ("", "two")]);
    connect.create(
        "texts",
        &confluent(&server, &json!({ "topics": "texts", "value.converter": "StringConverter" })),
    );
    wait_for_rows(&connect, &server, "SELECT line FROM lines", "one\ntwo");
}
