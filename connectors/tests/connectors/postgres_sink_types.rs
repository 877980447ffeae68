//! The Postgres sink maps Connect schemas to column types when it creates a table.

use serde_json::{Value as Json, json};

use crate::postgres_server::PostgresServer;
use crate::postgres_sink::{confluent, wait_for_rows};
use crate::worker::Connect;

/// Schema type, schema name, JSON value, expected column type, and expected `psql` output.
const TYPES: &[(&str, &str, &str, &str, &str)] = &[
    ("boolean", "", "true", "boolean", "t"),
    ("int8", "", "-1", "smallint", "-1"),
    ("int16", "", "2", "smallint", "2"),
    ("int32", "", "3", "integer", "3"),
    ("int64", "", "9007199254740993", "bigint", "9007199254740993"),
    ("float", "", "0.1", "real", "0.1"),
    ("double", "", "1e300", "double precision", "1e+300"),
    ("string", "", r#""ä\n\t\\""#, "text", "ä\n\t\\"),
    ("bytes", "", r#""AP8=""#, "bytea", r"\x00ff"),
    ("bytes", "org.apache.kafka.connect.data.Decimal", r#""MDk=""#, "numeric", "123.45"),
    ("int32", "org.apache.kafka.connect.data.Date", "19782", "date", "2024-02-29"),
    ("int32", "org.apache.kafka.connect.data.Time", "1", "time without time zone", "00:00:00.001"),
    (
        "int64",
        "org.apache.kafka.connect.data.Timestamp",
        "1",
        "timestamp without time zone",
        "1970-01-01 00:00:00.001",
    ),
    (
        "int64",
        "io.debezium.time.MicroTimestamp",
        "-1",
        "timestamp without time zone",
        "1969-12-31 23:59:59.999999",
    ),
    (
        "string",
        "io.debezium.time.ZonedTimestamp",
        r#""2024-02-29T12:00:00.5Z""#,
        "timestamp with time zone",
        "2024-02-29 12:00:00.5+00",
    ),
    ("string", "io.debezium.time.ZonedTime", r#""12:00:00Z""#, "time with time zone", "12:00:00+00"),
    ("int64", "io.debezium.time.MicroDuration", "1500000", "interval", "00:00:01.5"),
    ("string", "io.debezium.data.Json", r#""{\"a\":1}""#, "jsonb", r#"{"a": 1}"#),
    (
        "string",
        "io.debezium.data.Uuid",
        r#""8f14e45f-ceea-467f-a0e6-1d4a3f1b2c3d""#,
        "uuid",
        "8f14e45f-ceea-467f-a0e6-1d4a3f1b2c3d",
    ),
    ("string", "io.debezium.data.Xml", r#""<a/>""#, "xml", "<a/>"),
];

#[test]
fn auto_create_maps_schemas_to_column_types() {
    let connect = Connect::start();
    let server = PostgresServer::start();
    let name = |index: usize| format!("c{index:02}");
    let mut fields = Vec::new();
    let mut payload = serde_json::Map::new();
    for (index, (kind, meaning, value, ..)) in TYPES.iter().enumerate() {
        let mut field =
            json!({ "field": name(index), "type": kind, "optional": true, "parameters": { "scale": "2" } });
        if !meaning.is_empty() {
            field["name"] = (*meaning).into();
        }
        fields.push(field);
        payload.insert(name(index), serde_json::from_str(value).unwrap());
    }
    fields.push(json!({ "field": "list", "type": "array", "items": { "type": "int64" } }));
    payload.insert("list".to_owned(), json!([1, 2]));
    let point = json!([{ "field": "x", "type": "int32" }]);
    fields.push(json!({ "field": "part", "type": "struct", "fields": point, "optional": true, "default": { "x": 7 } }));
    payload.insert("part".to_owned(), Json::Null);
    let value = json!({ "schema": { "type": "struct", "fields": fields }, "payload": payload }).to_string();
    connect.send("types", &[("", &value)]);
    let config = json!({ "topics": "types", "auto.create": "true", "pk.mode": "kafka" });
    connect.create("types", &confluent(&server, &config));
    let columns = "SELECT string_agg(format_type(atttypid, atttypmod), '|' ORDER BY attnum) FROM pg_attribute
        WHERE attrelid = to_regclass('types') AND attnum > 0";
    let types: Vec<&str> = TYPES.iter().map(|(_, _, _, column, _)| *column).collect();
    wait_for_rows(
        &connect,
        &server,
        columns,
        &format!("text|integer|bigint|{}|bigint[]|jsonb", types.join("|")),
    );
    let shown: Vec<&str> = TYPES.iter().map(|(.., shown)| *shown).collect();
    server.query("ALTER ROLE postgres SET timezone = 'UTC'");
    wait_for_rows(
        &connect,
        &server,
        "SELECT * FROM types",
        &format!("types|0|0|{}|{{1,2}}|{{\"x\": 7}}", shown.join("|")),
    );
}
