//! Tests that `JSON_SR` reads a record's properties whatever the shape of its schema.

use serde_json::{Value as Json, json};
use tidemill_client::ProducerRecord;
use tidemill_registry_client::{SchemaDefinition, SchemaType, SerdeConfig, wire};

use crate::schemas::{Fixture, start};

/// Creates a stream with these `columns`, or with inferred ones, and writes one record.
fn write_record(fixture: &Fixture, topic: &str, schema: &Json, record: &Json, columns: &str) {
    let client = SerdeConfig::for_url(fixture.registry.url()).unwrap().client;
    let definition = SchemaDefinition::new(SchemaType::Json, schema.to_string());
    let id = client.register(&format!("{topic}-value"), &definition, false).unwrap();
    fixture.server.execute(&format!(
        "CREATE STREAM {topic} {columns} WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON_SR', PARTITIONS=1);"
    ));
    let value = [&wire::header(id), record.to_string().as_bytes()].concat();
    fixture.cluster.write_all([ProducerRecord::new(topic).value(value)]);
}

/// Returns the row that [`write_record`] gives.
fn row(fixture: &Fixture, topic: &str, schema: &Json, record: &Json, columns: &str) -> Json {
    write_record(fixture, topic, schema, record, columns);
    let query = format!("SELECT * FROM {topic};");
    fixture
        .server
        .rows(&query)
        .pop()
        .unwrap_or_else(|| panic!("{topic}: {}", fixture.server.warnings(&query)))
}

fn object(properties: Json) -> Json {
    json!({ "type": "object", "properties": properties })
}

fn typed(name: &str) -> Json {
    json!({ "type": name })
}

fn payment() -> Json {
    let choices =
        json!([{ "properties": { "card": typed("string") } }, { "properties": { "iban": typed("string") } }]);
    json!({ "type": "object", "properties": { "id": typed("integer") }, "oneOf": choices })
}

#[test]
fn a_declared_column_gets_the_property_of_the_record() {
    let fixture = start();
    let with_id = |name: &str| object(json!({ "id": typed("integer"), name: typed("string") }));
    let price = json!({ "anyOf": [typed("number"), typed("string")] });
    let cases = [
        (payment(), json!({ "id": 1, "iban": "DE1" }), "(iban STRING)", json!(["DE1"])),
        (
            json!({ "oneOf": [with_id("a"), with_id("b")] }),
            json!({ "id": 1, "a": "x" }),
            "(id INT, a STRING)",
            json!([1, "x"]),
        ),
        (object(json!({ "v": {} })), json!({ "v": "x" }), "(v STRING)", json!(["x"])),
        (object(json!({ "v": {} })), json!({ "v": ["x", 1] }), "(v STRING)", json!([r#"["x",1]"#])),
        (object(json!({ "p": price })), json!({ "p": "1.5" }), "(p DECIMAL(3, 1))", json!([1.5])),
        (
            object(json!({ "m": typed("object") })),
            json!({ "m": { "a": 1 } }),
            "(m STRUCT<a INT>)",
            json!([{ "A": 1 }]),
        ),
        (typed("object"), json!({ "a": 1 }), "(a INT)", json!([1])),
        (with_id("a"), json!({ "z": true }), "(z BOOLEAN, id INT)", json!([true, null])),
        (object(json!({ "a": { "type": "integer", "default": 7 } })), json!({}), "(a INT)", json!([7])),
    ];
    for (number, (schema, record, columns, expected)) in cases.iter().enumerate() {
        assert_eq!(row(&fixture, &format!("t{number}"), schema, record, columns), *expected, "{schema}");
    }
}

#[test]
fn inference_covers_every_declared_property() {
    let fixture = start();
    let data = |name: &str| object(json!({ "data": object(json!({ name: typed("integer") })) }));
    let kind = |name: &str| object(json!({ "kind": { "const": name } }));
    let extended = json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "$defs": { "base": object(json!({ "id": typed("integer") })) },
        "$ref": "#/$defs/base",
        "properties": { "extra": typed("string") },
    });
    let conditional = json!({
        "properties": { "id": typed("integer") },
        "if": { "required": ["id"] },
        "then": { "properties": { "v": typed("string") } },
        "else": { "properties": { "v": typed("integer") } },
    });
    let untyped = object(json!({ "w": { "properties": { "a": typed("integer") } } }));
    let patterned = json!({ "properties": { "id": typed("integer") }, "patternProperties": { "^x-": {} } });
    let branch = |number: usize| format!("IO.CONFLUENT.CONNECT.JSON.ONEOF.FIELD.{number}");
    let cases = [
        (payment(), json!({ "id": 1, "iban": "DE1" }), json!([1, null, "DE1"])),
        (
            json!({ "allOf": [data("x"), data("y")] }),
            json!({ "data": { "x": 1, "y": 2 } }),
            json!([{ "X": 1, "Y": 2 }]),
        ),
        (extended, json!({ "id": 1, "extra": "x" }), json!([1, "x"])),
        (
            object(json!({ "e": { "oneOf": [kind("credit"), kind("debit")] } })),
            json!({ "e": { "kind": "debit" } }),
            json!([{ branch(0): null, branch(1): { "KIND": "debit" } }]),
        ),
        (
            json!({ "type": "object", "properties": { "id": typed("integer") }, "dependencies": { "x": object(json!({ "v": typed("integer") })) } }),
            json!({ "id": 1, "v": "text" }),
            json!([1, null]),
        ),
        (
            json!({ "definitions": { "base": data("x") }, "$ref": "#/definitions/base", "allOf": [data("y")] }),
            json!({ "data": { "x": 1, "y": 2 } }),
            json!([{ "X": 1, "Y": 2 }]),
        ),
        (
            object(
                json!({ "e": { "oneOf": [{ "oneOf": [kind("credit"), kind("debit")] }, typed("string")] } }),
            ),
            json!({ "e": { "kind": "debit" } }),
            json!([{ branch(0): { branch(0): null, branch(1): { "KIND": "debit" } }, branch(1): null }]),
        ),
        (
            object(
                json!({ "m": { "type": "object", "additionalProperties": typed("string"), "patternProperties": { "^n": typed("integer") } } }),
            ),
            json!({ "m": { "a": "x", "n": 1 } }),
            json!([{ "a": "x", "n": "1" }]),
        ),
        (conditional, json!({ "v": 5 }), json!([null, "5"])),
        (untyped.clone(), json!({ "w": "text" }), json!([{ "A": null, "_ADDITIONAL_PROPERTIES": "text" }])),
        (untyped, json!({ "w": { "a": 1 } }), json!([{ "A": 1, "_ADDITIONAL_PROPERTIES": null }])),
        (patterned, json!({ "id": 1, "x-a": 2 }), json!([1, r#"{"x-a":2}"#])),
    ];
    for (number, (schema, record, expected)) in cases.iter().enumerate() {
        assert_eq!(row(&fixture, &format!("t{number}"), schema, record, ""), *expected, "{schema}");
    }
}

#[test]
fn other_properties_survive_an_insert_and_a_copy() {
    let fixture = start();
    let schema = json!({ "properties": { "v": {} }, "additionalProperties": typed("integer") });
    row(&fixture, "source", &schema, &json!({ "v": "x", "a": 1 }), "");
    fixture.server.execute(
        r#"INSERT INTO source VALUES ('y', '{"b":2}'); CREATE STREAM copied AS SELECT * FROM source;"#,
    );
    fixture.server.execute("CREATE STREAM again WITH (KAFKA_TOPIC='COPIED', VALUE_FORMAT='JSON_SR');");
    for stream in ["source", "copied", "again"] {
        fixture
            .server
            .expect(&format!("SELECT * FROM {stream};"), &json!([["x", r#"{"a":1}"#], ["y", r#"{"b":2}"#]]));
    }
    fixture
        .server
        .execute("CREATE STREAM plain (b INT) WITH (KAFKA_TOPIC='source', VALUE_FORMAT='JSON_SR');");
    assert_eq!(fixture.server.rows("SELECT * FROM plain;"), [json!([null]), json!([2])]);
}

#[test]
fn an_undeclared_property_has_a_warning_or_a_column() {
    let fixture = start();
    let schema = object(json!({ "m": object(json!({ "a": typed("integer"), "b": typed("integer") })) }));
    row(&fixture, "open", &schema, &json!({ "m": { "a": 1, "extra": 2 } }), "");
    assert!(fixture.server.warnings("SELECT * FROM open;").contains("ADDITIONAL_PROPERTIES=true"));
    fixture.server.execute(
        "CREATE STREAM part (m STRUCT<a INT>) WITH (KAFKA_TOPIC='open', VALUE_FORMAT='JSON_SR');
         CREATE STREAM whole WITH (KAFKA_TOPIC='open', VALUE_FORMAT='JSON_SR', ADDITIONAL_PROPERTIES=true);
         INSERT INTO whole VALUES (STRUCT(a := 3));",
    );
    let avro =
        "CREATE STREAM a (v INT) WITH (KAFKA_TOPIC='open', VALUE_FORMAT='AVRO', ADDITIONAL_PROPERTIES=true);";
    assert!(fixture.server.refused(avro).1.to_string().contains("needs the value format JSON_SR"));
    let declared = avro.replace("AVRO", "JSON_SR");
    assert!(fixture.server.refused(&declared).1.to_string().contains("applies only to inferred columns"));
    fixture.server.execute(
        "CREATE STREAM nested (m ARRAY<MAP<STRING, STRUCT<_additional_properties STRING>>>)
         WITH (KAFKA_TOPIC='open', VALUE_FORMAT='JSON_SR', ADDITIONAL_PROPERTIES=true);",
    );
    assert!(!fixture.server.warnings("SELECT * FROM part;").contains("ADDITIONAL_PROPERTIES"));
    let rows = fixture.server.rows("SELECT m->a, m->_additional_properties FROM whole;");
    assert_eq!(rows, [json!([1, r#"{"extra":2}"#]), json!([3, null])]);
}

#[test]
fn an_undeclared_property_of_a_key_has_a_warning_or_a_field() {
    let fixture = start();
    let schema = object(json!({ "a": typed("integer") })).to_string();
    let client = SerdeConfig::for_url(fixture.registry.url()).unwrap().client;
    let id = client.register("keyed-key", &SchemaDefinition::new(SchemaType::Json, schema), false).unwrap();
    fixture.cluster.broker.create_topic("keyed", 1);
    let options = "KAFKA_TOPIC='keyed', KEY_FORMAT='JSON_SR', VALUE_FORMAT='JSON'";
    fixture.server.execute(&format!(
        "CREATE SOURCE STREAM part (k STRUCT<a INT> KEY, v INT) WITH ({options});
         CREATE SOURCE STREAM whole (k STRUCT<a INT, _additional_properties STRING> KEY, v INT) WITH ({options});"
    ));
    let key = [&wire::header(id)[..], br#"{"a":1,"b":2}"#].concat();
    fixture.cluster.write_all([ProducerRecord::new("keyed").key(key).value("{}")]);
    assert!(fixture.server.warnings("SELECT * FROM part;").contains("record key: the property b is ignored"));
    assert_eq!(fixture.server.rows("SELECT k->_additional_properties FROM whole;"), [json!([r#"{"b":2}"#])]);
}

#[test]
fn a_copy_of_a_union_equals_its_source() {
    let fixture = start();
    let choices = json!({ "oneOf": [typed("string"), typed("integer")] });
    let source = row(&fixture, "source", &object(json!({ "u": choices })), &json!({ "u": 5 }), "");
    fixture.server.execute("CREATE STREAM copied AS SELECT * FROM source;");
    fixture.server.expect("SELECT * FROM copied;", &json!([source]));
}

#[test]
fn text_that_is_written_as_another_json_type_has_a_warning() {
    const WARNING: &str = "is valid JSON, so it is written as that JSON value";
    let fixture = start();
    let server = &fixture.server;
    let schema = object(json!({ "w": {} }));
    assert_eq!(row(&fixture, "source", &schema, &json!({ "w": "123" }), ""), json!(["123"]));
    row(&fixture, "target", &schema, &json!({ "w": "first" }), "");

    // The response to an `INSERT` has no entity, so the request's first entity lists its warnings.
    let inserted =
        |text| server.execute(&format!("INSERT INTO target VALUES ('{text}'); SHOW TYPES;")).to_string();
    assert!(!inserted("plain").contains(WARNING));
    assert!(inserted("true").contains(WARNING));
    let acknowledged = server.post_text("/inserts-stream", "{\"target\":\"TARGET\"}\n{\"W\":\"1.5\"}\n");
    assert!(acknowledged.contains(WARNING) && acknowledged.contains(r#""status":"ok""#), "{acknowledged}");
    server.execute("INSERT INTO target SELECT * FROM source;");
    let queries = server.execute("SHOW QUERIES;");
    let explain = format!("EXPLAIN {};", queries[0]["queries"][0]["id"].as_str().unwrap());
    server.wait_for(&explain, |entities| entities[0]["warnings"].to_string().contains(WARNING));
}

#[test]
fn a_string_in_place_of_an_object_keeps_its_type_in_a_copy() {
    let fixture = start();
    let schema = object(json!({ "w": { "properties": { "a": typed("integer") } } }));
    let read = row(&fixture, "source", &schema, &json!({ "w": "123" }), "");
    assert_eq!(read, json!([{ "A": null, "_ADDITIONAL_PROPERTIES": "\"123\"" }]));
    row(&fixture, "target", &schema, &json!({ "w": 123 }), "");
    fixture.server.execute("INSERT INTO target SELECT * FROM source;");
    fixture.server.expect("SELECT w->_additional_properties FROM target;", &json!([["123"], ["\"123\""]]));
}

#[test]
fn text_for_a_recursive_property_that_may_be_a_string_has_a_warning() {
    let fixture = start();
    let mut list = object(json!({ "next": { "$ref": "#/$defs/link" } }));
    let link = object(json!({ "next": { "$ref": "#/$defs/link" } }));
    list["$defs"] = json!({ "link": { "anyOf": [typed("string"), link] } });
    row(&fixture, "chain", &list, &json!({ "next": "end" }), "");
    let link = "STRUCT(`IO.CONFLUENT.CONNECT.JSON.ONEOF.FIELD.1` := STRUCT(next := '{}'))";
    let entities = fixture.server.execute(&format!("INSERT INTO chain VALUES ({link}); SHOW TYPES;"));
    assert!(entities[0]["warnings"].to_string().contains("is valid JSON"), "{entities}");
}

#[test]
fn an_absent_property_gets_its_default_whatever_the_shape_of_its_schema() {
    let fixture = start();
    let nullable = json!({ "anyOf": [typed("integer"), typed("null")], "default": 7 });
    let point = json!({ "type": "object", "properties": { "x": nullable }, "default": {} });
    let cases = [
        (nullable.clone(), "INT", json!(7)),
        (json!({ "oneOf": [typed("integer"), typed("string")], "default": "auto" }), "STRING", json!("auto")),
        (json!({ "$ref": "#/definitions/color", "default": "red" }), "STRING", json!("red")),
        (json!({ "$ref": "#/definitions/color" }), "STRING", json!("blue")),
        (json!({ "allOf": [{ "default": 3 }, typed("integer")] }), "INT", json!(3)),
        (json!({ "default": ["x"] }), "ARRAY<STRING>", json!(["x"])),
        (point, "STRUCT<x INT>", json!({ "X": 7 })),
        (json!({ "type": "integer", "default": "many" }), "INT", json!(null)),
        (json!({ "enum": ["x", "y"], "default": "z" }), "STRING", json!(null)),
        (
            json!({ "oneOf": [{ "enum": ["x", "y"] }, typed("integer")], "default": "z" }),
            "STRING",
            json!(null),
        ),
        (
            json!({ "type": "integer", "connect.parameters": { "tidemill.json.default": "x" } }),
            "INT",
            json!(null),
        ),
    ];
    for (number, (property, kind, expected)) in cases.iter().enumerate() {
        let mut schema = object(json!({ "id": typed("integer"), "a": property }));
        schema["definitions"] = json!({ "color": { "enum": ["red", "blue"], "default": "blue" } });
        let columns = format!("(id INT, a {kind})");
        let found = row(&fixture, &format!("t{number}"), &schema, &json!({ "id": 1 }), &columns);
        assert_eq!(found, json!([1, expected]), "{property}");
    }
    let schema = object(json!({ "a": nullable, "b": { "default": 3 } }));
    let nulls = row(&fixture, "nulls", &schema, &json!({ "a": null, "b": null }), "(a INT, b INT)");
    assert_eq!(nulls, json!([null, null]));
}

#[test]
fn the_default_of_a_merged_property_comes_from_the_subschemas_that_always_apply() {
    let fixture = start();
    let with = |name: &str, default: i32| json!({ "properties": { name: { "type": "integer", "default": default } } });
    let schema = json!({
        "allOf": [with("a", 1), with("b", 1)],
        "properties": { "a": { "default": 2 }, "b": { "default": "many" } },
        "anyOf": [with("a", 3), with("c", 4)],
    });
    assert_eq!(row(&fixture, "merged", &schema, &json!({}), "(a INT, b INT, c INT)"), json!([2, 1, null]));
    let schema = json!({
        "allOf": [object(json!({ "a": { "enum": ["x", "y"], "default": "z" } }))],
        "properties": { "a": { "type": "string", "default": "z" } },
    });
    assert_eq!(row(&fixture, "outside_enum", &schema, &json!({}), "(a STRING)"), json!([null]));
}

#[test]
fn a_default_that_does_not_fit_its_column_is_null_with_a_warning() {
    let fixture = start();
    let width = json!({ "oneOf": [typed("integer"), typed("string")], "default": "auto" });
    let schema = object(json!({ "id": typed("integer"), "width": width }));
    let record = json!({ "id": 1, "extra": 5 });
    assert_eq!(row(&fixture, "unfit", &schema, &record, "(id INT, width INT)"), json!([1, null]));
    let warnings = fixture.server.warnings("SELECT * FROM unfit;");
    assert!(
        warnings.contains(r#"WIDTH has NULL for an absent property, because the default "auto""#),
        "{warnings}"
    );
    assert!(warnings.contains("the property extra is ignored"), "{warnings}");
}

#[test]
fn a_union_column_prefers_the_field_that_holds_the_defaults() {
    let fixture = start();
    let size = object(json!({ "a": typed("integer"), "w": { "type": "string", "default": "auto" } }));
    let field = |position: usize| format!("IO.CONFLUENT.CONNECT.JSON.ONEOF.FIELD.{position}");
    let columns =
        format!("(s STRUCT<`{}` STRUCT<a INT, w INT>, `{}` STRUCT<a INT, w STRING>>)", field(0), field(1));
    let found = row(&fixture, "sizes", &object(json!({ "s": size })), &json!({ "s": { "a": 1 } }), &columns);
    assert_eq!(found, json!([{ field(0): null, field(1): { "A": 1, "W": "auto" } }]));
}

#[test]
fn an_unfit_default_does_not_move_a_value_to_a_union_field_without_that_default() {
    let fixture = start();
    let size = object(json!({ "a": typed("integer"), "w": { "type": "string", "default": "auto" } }));
    let schema = object(json!({ "s": { "oneOf": [size, typed("string")] } }));
    let field = |position: usize| format!("IO.CONFLUENT.CONNECT.JSON.ONEOF.FIELD.{position}");
    for (number, other) in ["STRING", "STRUCT<a INT>", "STRUCT<a STRING>"].iter().enumerate() {
        let columns = format!("(s STRUCT<`{}` STRUCT<a INT, w INT>, `{}` {other}>)", field(0), field(1));
        let found = row(&fixture, &format!("t{number}"), &schema, &json!({ "s": { "a": 1 } }), &columns);
        assert_eq!(found, json!([{ field(0): { "A": 1, "W": null }, field(1): null }]), "{other}");
        let warnings = fixture.server.warnings(&format!("SELECT * FROM t{number};"));
        assert!(warnings.contains("W has NULL for an absent property"), "{warnings}");
    }
}

#[test]
fn a_default_does_not_change_the_type_of_a_merged_property() {
    let fixture = start();
    let decimal = json!({
        "type": "string",
        "title": "org.apache.kafka.connect.data.Decimal",
        "connect.type": "bytes",
        "connect.parameters": { "scale": "2" },
    });
    let flags = |flag| object(json!({ "flag": flag }));
    let branches = json!([decimal, typed("boolean"), flags(typed("boolean"))]);
    let set = json!({ "type": "boolean", "default": true });
    let with_defaults = [
        json!({ "oneOf": branches, "default": true }),
        json!({ "oneOf": [decimal, set, flags(typed("boolean"))] }),
        json!({ "oneOf": [decimal, typed("boolean"), flags(set.clone())] }),
    ];
    for (number, property) in with_defaults.iter().enumerate() {
        let schema = json!({
            "allOf": [object(json!({ "a": { "oneOf": branches } }))],
            "properties": { "a": property },
        });
        let found =
            row(&fixture, &format!("t{number}"), &schema, &json!({ "a": "MDk=" }), "(a DECIMAL(5, 2))");
        assert_eq!(found, json!([123.45]), "{property}");
    }
}

#[test]
fn a_record_that_defaults_expand_too_far_is_skipped_with_a_warning() {
    let fixture = start();
    let numbers = json!({ "type": "array", "items": typed("integer"), "default": vec![0; 2_000] });
    let schema = object(json!({ "a": { "type": "array", "items": object(json!({ "n": numbers })) } }));
    let record = json!({ "a": vec![json!({}); 1_000] });
    write_record(&fixture, "expanding", &schema, &record, "");
    let warnings = fixture.server.warnings("SELECT ARRAY_LENGTH(a) FROM expanding;");
    assert!(warnings.contains("the record decodes to more than 1000000 values"), "{warnings}");
}

#[test]
fn a_record_whose_schema_is_too_large_is_read_with_a_warning() {
    let fixture = start();
    let level = |inner, _| json!({ "type": "array", "items": object(json!({ "a": inner })), "default": vec![json!({}); 10] });
    let schema = object(json!({ "id": typed("integer"), "a": (0..10).fold(typed("integer"), level) }));
    assert_eq!(row(&fixture, "large", &schema, &json!({ "id": 1 }), "(id INT)"), json!([1]));
    let warnings = fixture.server.warnings("SELECT * FROM large;");
    assert!(warnings.contains("without the defaults and logical types of its schema"), "{warnings}");
}
