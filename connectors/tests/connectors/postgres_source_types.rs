//! Every column type has Debezium's schema and value, in both snapshot and streaming events.

use serde_json::{Value as Json, json};

use crate::postgres_source::Source;

/// SQL type, SQL literal, schema type, schema name, and JSON value.
const TYPES: &[(&str, &str, &str, &str, &str)] = &[
    ("smallint", "1", "int16", "", "1"),
    ("int", "123456", "int32", "", "123456"),
    ("bigint", "1234567890123", "int64", "", "1234567890123"),
    ("oid", "4000000000", "int64", "", "4000000000"),
    ("real", "3.3", "float", "", "3.3"),
    ("float8", "4.44", "double", "", "4.44"),
    ("bool", "true", "boolean", "", "true"),
    ("numeric(3,2)", "1.1", "bytes", "org.apache.kafka.connect.data.Decimal", r#""bg==""#),
    (
        "numeric",
        "10.1111",
        "struct",
        "io.debezium.data.VariableScaleDecimal",
        r#"{"scale":4,"value":"AYr3"}"#,
    ),
    ("money", "1234.11", "bytes", "org.apache.kafka.connect.data.Decimal", r#""AeIT""#),
    ("varchar(5)", "'žš'", "string", "", r#""žš""#),
    ("char(4)", "'abc'", "string", "", r#""abc ""#),
    ("text", "E'a\\tb\\\\c\\nd'", "string", "", r#""a\tb\\c\nd""#),
    ("json", r#"'{"bar": "baz"}'"#, "string", "io.debezium.data.Json", r#""{\"bar\": \"baz\"}""#),
    ("jsonb", r#"'{"bar": "baz"}'"#, "string", "io.debezium.data.Json", r#""{\"bar\": \"baz\"}""#),
    (
        "uuid",
        "'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'",
        "string",
        "io.debezium.data.Uuid",
        r#""a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11""#,
    ),
    ("xml", "'<a>b</a>'", "string", "io.debezium.data.Xml", r#""<a>b</a>""#),
    ("bytea", r"'\x010203'", "bytes", "", r#""AQID""#),
    ("bit(1)", "B'1'", "boolean", "", "true"),
    ("bit(2)", "B'11'", "bytes", "io.debezium.data.Bits", r#""Aw==""#),
    ("varbit", "B'101'", "bytes", "io.debezium.data.Bits", r#""BQ==""#),
    ("date", "'2016-11-04'", "int32", "io.debezium.time.Date", "17109"),
    ("time", "'13:51:30'", "int64", "io.debezium.time.MicroTime", "49890000000"),
    ("time(3)", "'13:51:30.123'", "int32", "io.debezium.time.Time", "49890123"),
    ("timetz", "'13:51:30.123789+02:00'", "string", "io.debezium.time.ZonedTime", r#""11:51:30.123789Z""#),
    (
        "timestamp",
        "'2016-11-04 13:51:30.123456'",
        "int64",
        "io.debezium.time.MicroTimestamp",
        "1478267490123456",
    ),
    ("timestamp(3)", "'2016-11-04 13:51:30.123456'", "int64", "io.debezium.time.Timestamp", "1478267490123"),
    ("timestamp", "'infinity'", "int64", "io.debezium.time.MicroTimestamp", "9223372036854775807"),
    (
        "timestamptz",
        "'2016-11-04 13:51:30+02'",
        "string",
        "io.debezium.time.ZonedTimestamp",
        r#""2016-11-04T11:51:30.000000Z""#,
    ),
    ("interval", "'P1Y2M3DT4H5M6.78S'", "int64", "io.debezium.time.MicroDuration", "37091106780000"),
    ("inet", "'192.168.2.0/12'", "string", "", r#""192.168.2.0/12""#),
    ("int4range", "'[1000,6000)'", "string", "", r#""[1000,6000)""#),
    ("tsvector", "'fat cat'", "string", "io.debezium.data.Tsvector", r#""'cat' 'fat'""#),
    ("mood", "'happy'", "string", "io.debezium.data.Enum", r#""happy""#),
    ("positive", "7", "int32", "", "7"),
    ("hstore", "'a=>1'", "string", "io.debezium.data.Json", r#""{\"a\":\"1\"}""#),
    ("citext", "'Abc'", "string", "", r#""Abc""#),
    ("ltree", "'Top.Science'", "string", "io.debezium.data.Ltree", r#""Top.Science""#),
    ("int[]", "'{1,NULL,3}'", "array", "", "[1,null,3]"),
    ("text[]", r#"'{"a,b",c}'"#, "array", "", r#"["a,b","c"]"#),
    ("mood[]", "'{sad}'", "array", "", r#"["sad"]"#),
    (
        "point",
        "'(1,1)'",
        "struct",
        "io.debezium.data.geometry.Point",
        r#"{"x":1.0,"y":1.0,"wkb":"AQEAAAAAAAAAAADwPwAAAAAAAPA/","srid":null}"#,
    ),
    (
        "circle",
        "'<(1,2),3>'",
        "struct",
        "io.debezium.data.geometry.Circle",
        r#"{"center":{"x":1.0,"y":2.0,"wkb":"AQEAAAAAAAAAAADwPwAAAAAAAABA","srid":null},"radius":3.0}"#,
    ),
];

#[test]
fn snapshot_and_streaming_values_match_for_every_type() {
    let columns: Vec<String> =
        TYPES.iter().enumerate().map(|(index, entry)| format!("c{index} {}", entry.0)).collect();
    let values: Vec<&str> = TYPES.iter().map(|entry| entry.1).collect();
    let source = Source::start(&format!(
        "CREATE EXTENSION hstore; CREATE EXTENSION citext; CREATE EXTENSION ltree;
         CREATE TYPE mood AS ENUM ('sad', 'happy'); CREATE DOMAIN positive AS int CHECK (value > 0);
         CREATE TABLE types (id int PRIMARY KEY, {}); INSERT INTO types VALUES (1, {})",
        columns.join(", "),
        values.join(", "),
    ));
    source.create(&json!({ "value.converter.schemas.enable": "true" }));
    source.wait_for_changes();
    source.server.query(&format!("INSERT INTO types VALUES (2, {})", values.join(", ")));
    source.server.query("INSERT INTO types VALUES (3)");
    let records = source.topic("db.public.types").next(3);
    let fields = records[1].value["schema"]["fields"][1]["fields"].as_array().unwrap().clone();
    for (index, (sql_type, _, kind, name, value)) in TYPES.iter().enumerate() {
        let expected: Json = serde_json::from_str(value).unwrap();
        let column = format!("c{index}");
        for record in &records[..2] {
            assert_eq!(record.value["payload"]["after"][&column], expected, "{sql_type}");
        }
        assert_eq!(records[2].value["payload"]["after"][&column], Json::Null, "{sql_type}");
        let schema = fields.iter().find(|field| field["field"] == column.as_str()).unwrap();
        assert_eq!(
            (&schema["type"], schema["name"].as_str().unwrap_or_default()),
            (&json!(kind), *name),
            "{sql_type}"
        );
    }
    assert_eq!(records[0].value["schema"], records[1].value["schema"]);
}

#[test]
fn the_schema_of_records_is_that_of_debezium_field_for_field() {
    let source =
        Source::start("CREATE TABLE people (id serial PRIMARY KEY, name varchar(20) NOT NULL DEFAULT 'x')");
    source
        .create(&json!({ "value.converter.schemas.enable": "true", "key.converter.schemas.enable": "true" }));
    source.wait_for_changes();
    source.server.query("INSERT INTO people (name) VALUES ('Ada')");
    let record = source.topic("db.public.people").next(1).remove(0);
    let id = json!({ "type": "int32", "optional": false, "default": 0, "field": "id" });
    let key = json!({ "type": "struct", "fields": [id], "optional": false, "name": "db.public.people.Key" });
    assert_eq!(record.key["schema"], key);
    let row = |field| {
        let name = json!({ "type": "string", "optional": false, "default": "x", "field": "name" });
        json!({ "type": "struct", "fields": [id, name], "optional": true, "name": "db.public.people.Value", "field": field })
    };
    let plain = |kind: &str, optional: bool, field: &str| json!({ "type": kind, "optional": optional, "field": field });
    let snapshot = json!({
        "type": "string", "optional": true, "name": "io.debezium.data.Enum", "version": 1, "default": "false", "field": "snapshot",
        "parameters": { "allowed": "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental" },
    });
    let origin = json!({
        "type": "struct", "optional": false, "name": "io.debezium.connector.postgresql.Source", "version": 1, "field": "source",
        "fields": [
            plain("string", false, "version"), plain("string", false, "connector"), plain("string", false, "name"),
            plain("int64", false, "ts_ms"), snapshot, plain("string", false, "db"), plain("string", true, "sequence"),
            plain("int64", true, "ts_us"), plain("int64", true, "ts_ns"), plain("string", false, "schema"),
            plain("string", false, "table"), plain("int64", true, "txId"), plain("int64", true, "lsn"),
            plain("int64", true, "xmin"), plain("string", true, "origin"), plain("int64", true, "origin_lsn"),
        ],
    });
    let transaction = json!({
        "type": "struct", "optional": true, "name": "event.block", "version": 1, "field": "transaction",
        "fields": [
            plain("string", false, "id"), plain("int64", false, "total_order"), plain("int64", false, "data_collection_order"),
        ],
    });
    let envelope = json!({
        "type": "struct", "optional": false, "name": "db.public.people.Envelope", "version": 2,
        "fields": [
            row("before"), row("after"), origin, transaction, plain("string", false, "op"), plain("int64", true, "ts_ms"),
            plain("int64", true, "ts_us"), plain("int64", true, "ts_ns"),
        ],
    });
    assert_eq!(record.value["schema"], envelope);
}
