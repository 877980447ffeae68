//! Tests that `JSON_SR` reads a record's properties whatever the shape of its schema.

use serde_json::{Value as Json, json};
use tidemill_client::ProducerRecord;
use tidemill_registry_client::{SchemaDefinition, SchemaType, SerdeConfig, wire};

use crate::schemas::{Fixture, start};

/// Creates a stream with these `columns`, or with inferred ones, and writes one record.
pub(crate) fn write_record(fixture: &Fixture, topic: &str, schema: &Json, record: &Json, columns: &str) {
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
pub(crate) fn row(fixture: &Fixture, topic: &str, schema: &Json, record: &Json, columns: &str) -> Json {
    write_record(fixture, topic, schema, record, columns);
    let query = format!("SELECT * FROM {topic};");
    fixture
        .server
        .rows(&query)
        .pop()
        .unwrap_or_else(|| panic!("{topic}: {}", fixture.server.warnings(&query)))
}

pub(crate) fn object(properties: Json) -> Json {
    json!({ "type": "object", "properties": properties })
}

pub(crate) fn typed(name: &str) -> Json {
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
fn a_merged_union_keeps_the_enum_that_chooses_its_field() {
    let fixture = start();
    let union = |symbols| json!({ "oneOf": [symbols, typed("integer"), typed("string")] });
    let values = json!({
        "type": "object",
        "additionalProperties": union(json!({ "enum": ["x"], "description": "A symbol." })),
        "patternProperties": { "^p": union(json!({ "enum": ["x"] })) },
    });
    let field = |position: usize| format!("IO.CONFLUENT.CONNECT.JSON.ONEOF.FIELD.{position}");
    let columns =
        format!("(m MAP<STRING, STRUCT<`{}` STRING, `{}` INT, `{}` STRING>>)", field(0), field(1), field(2));
    let found =
        row(&fixture, "maps", &object(json!({ "m": values })), &json!({ "m": { "k": "z" } }), &columns);
    assert_eq!(found, json!([{ "k": { field(0): null, field(1): null, field(2): "z" } }]));
}

#[test]
fn a_record_whose_schema_is_too_large_is_read_with_a_warning() {
    let fixture = start();
    let level = |inner, _| json!({ "type": "array", "items": object(json!({ "a": inner })), "default": vec![json!({}); 10] });
    let schema = object(json!({ "id": typed("integer"), "a": (0..10).fold(typed("integer"), level) }));
    assert_eq!(row(&fixture, "large", &schema, &json!({ "id": 1 }), "(id INT)"), json!([1]));
    let warnings = fixture.server.warnings("SELECT * FROM large;");
    assert!(warnings.contains("without the logical types of its schema"), "{warnings}");
}

#[test]
fn a_bad_value_in_a_column_of_another_query_does_not_skip_the_record() {
    let fixture = start();
    let schema = object(json!({ "a": typed("integer"), "b": typed("string") }));
    write_record(&fixture, "source", &schema, &json!({ "a": 1, "b": "x" }), "(a INT, b INT)");
    fixture.server.execute("CREATE STREAM wide AS SELECT * FROM source;");
    fixture.server.execute("CREATE STREAM narrow AS SELECT a FROM source;");
    fixture.server.expect("SELECT * FROM narrow;", &json!([[1]]));
}

#[test]
fn a_property_of_one_alternative_does_not_constrain_the_other() {
    let fixture = start();
    let values = json!({
        "type": "object",
        "additionalProperties": object(json!({ "a": typed("integer") })),
        "patternProperties": { "^x": object(json!({ "b": typed("integer") })) },
    });
    let record = json!({ "m": { "x": { "a": "text", "b": 2 } } });
    let columns = "(m MAP<STRING, STRUCT<a INT, b INT>>)";
    let only_b = json!({ "A": null, "B": 2 });
    assert_eq!(
        row(&fixture, "map", &object(json!({ "m": values })), &record, columns),
        json!([{ "x": only_b }])
    );
    // The writer validates each record, so it must omit a NULL that the property's type rejects.
    let fields = "a := CAST(NULL AS INT), b := CAST(NULL AS INT)";
    fixture
        .server
        .execute(&format!("INSERT INTO map VALUES (MAP('k' := STRUCT({fields}), 'x' := STRUCT({fields})));"));
    let empty = json!({ "A": null, "B": null });
    fixture.server.expect("SELECT * FROM map;", &json!([[{ "k": empty, "x": empty }], [{ "x": only_b }]]));
}

#[test]
fn the_null_of_a_conditional_property_is_written_in_a_form_that_the_schema_accepts() {
    let fixture = start();
    let with = |property: Json| json!({ "properties": { "a": property } });
    let nullable = json!({ "type": ["integer", "null"] });
    let schemas = [
        json!({ "anyOf": [with(typed("integer")), with(typed("string"))] }),
        json!({ "anyOf": [with(typed("integer")), with(nullable)], "required": ["a"] }),
        json!({ "if": { "properties": { "id": { "const": 1 } } }, "then": with(typed("integer")), "required": ["a"] }),
    ];
    for (number, mut schema) in schemas.into_iter().enumerate() {
        schema["properties"] = json!({ "id": typed("integer") });
        let topic = format!("t{number}");
        write_record(&fixture, &topic, &schema, &json!({ "id": 1, "a": 5 }), "(id INT, a INT)");
        fixture.server.execute(&format!("INSERT INTO {topic} VALUES (2, NULL);"));
        fixture.server.expect(&format!("SELECT * FROM {topic};"), &json!([[1, 5], [2, null]]));
    }
}

#[test]
fn the_values_of_a_map_with_patterns_keep_their_nullability_and_their_unions() {
    let fixture = start();
    let with_union = object(json!({ "u": { "type": ["integer", "string"] } }));
    let mut values = with_union.clone();
    values["properties"]["a"] = typed("integer");
    values["properties"]["c"] = json!({ "type": ["integer", "null"] });
    values["required"] = json!(["c"]);
    let patterns = json!({ "^x": object(json!({})), "^y": with_union });
    let map = json!({ "type": "object", "additionalProperties": values, "patternProperties": patterns });
    let schema = object(json!({ "m": map }));
    let record = json!({ "m": { "y": { "u": 1 } } });
    write_record(&fixture, "declared", &schema, &record, "(m MAP<STRING, STRUCT<a INT, c INT>>)");
    // The schema accepts only a record that omits `a` and has `c`.
    let nulls = "STRUCT(a := CAST(NULL AS INT), c := CAST(NULL AS INT))";
    fixture.server.execute(&format!("INSERT INTO declared VALUES (MAP('k' := {nulls}));"));
    let inferred = row(&fixture, "inferred", &schema, &record, "");
    assert_eq!(inferred[0]["y"]["U"]["IO.CONFLUENT.CONNECT.JSON.ONEOF.FIELD.0"], 1, "{inferred}");
}

#[test]
fn only_the_conditional_nulls_that_the_schema_rejects_are_omitted() {
    let fixture = start();
    let properties = json!({ "a": typed("integer"), "c": { "type": ["integer", "null"] } });
    let part = json!({ "properties": properties, "required": ["c"] });
    let closed = json!({ "properties": { "id": true, "c": properties["c"] }, "required": ["c"], "additionalProperties": false });
    let other = json!({ "properties": properties, "required": ["a", "other"] });
    let schemas = [
        json!({ "if": { "required": ["id"] }, "then": part }),
        json!({ "anyOf": [part, other] }),
        json!({ "oneOf": [closed, other] }),
    ];
    for (number, mut schema) in schemas.into_iter().enumerate() {
        schema["properties"] = json!({ "id": typed("integer") });
        let topic = format!("t{number}");
        write_record(&fixture, &topic, &schema, &json!({ "id": 1, "c": 5 }), "(id INT, a INT, c INT)");
        fixture.server.execute(&format!("INSERT INTO {topic} VALUES (2, NULL, NULL);"));
        fixture.server.expect(&format!("SELECT * FROM {topic};"), &json!([[1, null, 5], [2, null, null]]));
    }
}
