//! Tests of the mappings against the schemas that Confluent's converters document.

use std::sync::Arc;

use tidemill_connect_api::{DATE, DECIMAL, Datum, Schema, SchemaKind, TIMESTAMP, Value};
use tidemill_schemas::{Json, ParsedSchema, SchemaType};

use crate::{Decoder, Encoder, Options, export, scrubbed};

fn of(kind: SchemaKind) -> Schema {
    Schema::new(kind)
}

fn exported(schema: &Schema, schema_type: SchemaType) -> ParsedSchema {
    ParsedSchema::parse(schema_type, &export(schema, schema_type, Options::default()).unwrap().schema, &[])
        .unwrap()
}

/// Decodes the payload of a JSON value, and checks that encoding the result gives the same value.
fn imported(schema_type: SchemaType, text: &str, json: &str) -> Datum {
    let parsed = ParsedSchema::parse(schema_type, text, &[]).unwrap();
    let mut payload = Vec::new();
    parsed.json_to_payload(&Json::parse(json.as_bytes()).unwrap(), None, &mut payload).unwrap();
    let decoder = Decoder::new(&parsed, None, Options::default()).unwrap();
    let encoder = Encoder::new(Arc::clone(decoder.schema()), &parsed, None, Options::default()).unwrap();
    let mut again = encoder.prefix();
    let value = decoder.decode(&payload[again.len()..]).unwrap();
    encoder.encode(&value, &mut again).unwrap();
    assert_eq!(parsed.payload_to_json(&again), parsed.payload_to_json(&payload));
    Datum::new(Arc::clone(decoder.schema()), value)
}

#[test]
fn values_of_every_type_survive_each_format() {
    let text = Arc::new(of(SchemaKind::String));
    let fields = [
        (of(SchemaKind::Boolean), Value::Boolean(true)),
        (of(SchemaKind::Int8), Value::Int8(-8)),
        (of(SchemaKind::Int16), Value::Int16(16)),
        (of(SchemaKind::Int64), Value::Int64(i64::MIN)),
        (of(SchemaKind::Float32), Value::Float32(0.1)),
        (of(SchemaKind::Float64), Value::Float64(f64::INFINITY)),
        (of(SchemaKind::Bytes), Value::Bytes(vec![0, 255].into())),
        (of(SchemaKind::Bytes).named(DECIMAL).parameter("scale", 2), Value::Bytes(vec![0xFB, 0x2E].into())),
        (of(SchemaKind::Int32).named(DATE), Value::Int32(-1)),
        (of(SchemaKind::Int64).named(TIMESTAMP), Value::Int64(-1_500)),
        (of(SchemaKind::Array(Arc::clone(&text))), Value::Array(vec!["".into(), "é".into()])),
        (
            of(SchemaKind::Map(Arc::clone(&text), Arc::clone(&text))),
            Value::Map(vec![("k".into(), "v".into())]),
        ),
        (
            of(SchemaKind::Map(Arc::new(of(SchemaKind::Int32)), text)),
            Value::Map(vec![(Value::Int32(1), "v".into())]),
        ),
        (Schema::of_fields([("n", of(SchemaKind::Int32))]).optional(), Value::Null),
        (Schema::of_fields([("n", of(SchemaKind::Int32))]), Value::Struct(vec![Value::Int32(1)])),
    ];
    let named = fields
        .iter()
        .enumerate()
        .map(|(index, (schema, _))| tidemill_connect_api::Field::new(&format!("f{index}"), schema.clone()));
    let schema = Arc::new(of(SchemaKind::Struct(named.collect())).named("a.Row"));
    let value = Value::Struct(fields.into_iter().map(|(_, value)| value).collect());
    for schema_type in SchemaType::ALL {
        let parsed = exported(&schema, schema_type);
        let mut payload = Vec::new();
        Encoder::new(Arc::clone(&schema), &parsed, None, Options::default())
            .unwrap()
            .encode(&value, &mut payload)
            .unwrap();
        let decoder = Decoder::new(&parsed, None, Options::default()).unwrap();
        assert_eq!(decoder.decode(&payload).unwrap(), value, "{schema_type}");
        assert_eq!(value.check(decoder.schema()), Ok(()), "{schema_type}");
    }
}

#[test]
fn a_change_event_has_confluents_avro_schema_and_is_restored_from_it() {
    let id = Schema { default: Some(Value::Int32(0)), ..of(SchemaKind::Int32) };
    let at = of(SchemaKind::Int64).named("io.debezium.time.MicroTimestamp").versioned(1).optional();
    let row = Schema::of_fields([("id", id), ("at", at)]).named("db.t.Value").optional();
    let schema = Schema::of_fields([("before", row.clone()), ("after", row)]).named("db.t.Envelope");
    let expected = r#"{"type":"record","name":"Envelope","namespace":"db.t","fields":[{"name":"before","type":["null",
        {"type":"record","name":"Value","fields":[{"name":"id","type":{"type":"int","connect.default":0},"default":0},
        {"name":"at","type":["null",{"type":"long","connect.version":1,"connect.name":"io.debezium.time.MicroTimestamp"}],"default":null}],
        "connect.name":"db.t.Value"}],"default":null},{"name":"after","type":["null","Value"],"default":null}],"connect.name":"db.t.Envelope"}"#;
    let parsed = exported(&schema, SchemaType::Avro);
    assert_eq!(parsed.canonical_text(false), expected.replace([' ', '\n'], ""));
    assert_eq!(**Decoder::new(&parsed, None, Options::default()).unwrap().schema(), schema);
}

#[test]
fn unions_enums_and_recursive_types_are_imported() {
    let avro = r#"{"type":"record","name":"N","fields":[{"name":"u","type":["null","int","string"]},
        {"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},{"name":"next","type":["null","N"]}]}"#;
    let datum = imported(SchemaType::Avro, avro, r#"{"u":"x","e":"B","next":{"u":1,"e":"A","next":null}}"#);
    assert_eq!(datum.to_string(), r#"Struct{u=Struct{string=x},e=B,next={"u":1,"e":"A","next":null}}"#);

    let proto = "syntax='proto3'; message N { uint32 n = 2; oneof u { int32 i = 3; string s = 1; } N next = 4; E e = 5;
        map<string, sint64> m = 6; } enum E { A = 0; B = 1; }";
    let datum = imported(
        SchemaType::Protobuf,
        proto,
        r#"{"n":4000000000,"i":0,"next":{"n":1},"e":"B","m":{"k":-1}}"#,
    );
    assert_eq!(
        datum.to_string(),
        r#"Struct{u_0=Struct{i=0},n=4000000000,next={"n":1,"e":"A","m":{}},e=B,m={k=-1}}"#
    );

    let json = r##"{"properties":{"u":{"type":["integer","string"]},"e":{"enum":["A"]},"next":{"$ref":"#"},"any":{}}}"##;
    let datum = imported(SchemaType::Json, json, r#"{"u":"x","e":"A","next":{"u":1},"any":[1]}"#);
    assert_eq!(
        datum.to_string(),
        r#"Struct{u=Struct{io.confluent.connect.json.OneOf.field.1=x},e=A,next={"u":1},any=[1]}"#
    );
}

#[test]
fn a_field_that_the_registered_schema_lacks_is_an_error() {
    let narrow = Schema::of_fields([("a", of(SchemaKind::Int32))]);
    let wide = Arc::new(Schema::of_fields([("a", of(SchemaKind::Int32)), ("b", of(SchemaKind::Int32))]));
    for schema_type in [SchemaType::Avro, SchemaType::Protobuf] {
        let encoder =
            Encoder::new(Arc::clone(&wide), &exported(&narrow, schema_type), None, Options::default())
                .unwrap();
        let error = encoder.encode(&Value::Struct(vec![Value::Int32(1); 2]), &mut Vec::new()).unwrap_err();
        assert_eq!(error.to_string(), "field b: the registered schema has no such field");
    }
}

#[test]
fn a_schema_that_expands_exponentially_is_rejected() {
    let level = |inner: String, depth| {
        format!(
            r#"{{"type":"record","name":"R{depth}","fields":[{{"name":"a","type":{inner}}},{{"name":"b","type":"R{}"}}]}}"#,
            depth - 1
        )
    };
    let text = (1..30).fold(r#"{"type":"record","name":"R0","fields":[]}"#.to_owned(), level);
    let error =
        Decoder::new(&ParsedSchema::parse(SchemaType::Avro, &text, &[]).unwrap(), None, Options::default())
            .unwrap_err();
    assert_eq!(error.to_string(), "the schema expands to more than 100000 types");
}

fn decoder(schema_type: SchemaType, text: &str) -> Result<Decoder, String> {
    let parsed = ParsedSchema::parse(schema_type, text, &[]).unwrap();
    Decoder::new(&parsed, None, Options::default()).map_err(|error| error.to_string())
}

/// Returns the schema of a JSON array whose default has ten objects, each of which omits the property `inner`.
fn array_of_defaults(inner: &str) -> String {
    let objects = ["{}"; 10].join(",");
    format!(r#"{{"type":"array","default":[{objects}],"items":{{"properties":{{"a":{inner}}}}}}}"#)
}

#[test]
fn a_schema_whose_defaults_expand_exponentially_is_rejected() {
    let expected = Some(
        "the defaults of the schema expand to more than 1000000 values, or meet too many alternatives"
            .to_owned(),
    );
    let json = (0..6).fold(r#"{"type":"integer"}"#.to_owned(), |inner, _| array_of_defaults(&inner));
    assert_eq!(decoder(SchemaType::Json, &json).err(), expected);

    let level = |inner: String, depth| {
        let objects = ["{}"; 10].join(",");
        let field =
            format!(r#"{{"name":"a","type":{{"type":"array","items":{inner}}},"default":[{objects}]}}"#);
        format!(r#"{{"type":"record","name":"R{depth}","fields":[{field}]}}"#)
    };
    let avro = (1..7).fold(r#"{"type":"record","name":"R0","fields":[]}"#.to_owned(), level);
    assert_eq!(decoder(SchemaType::Avro, &avro).err(), expected);
}

#[test]
fn a_json_record_that_defaults_expand_too_far_is_invalid() {
    let inner = (0..3).fold(r#"{"type":"integer"}"#.to_owned(), |inner, _| array_of_defaults(&inner));
    let union = format!(r#"{{"oneOf":[{},{{}}]}}"#, array_of_defaults(&inner));
    let decoder = decoder(SchemaType::Json, &union).unwrap();
    let record = |objects: usize| format!("[{}]", vec!["{}"; objects].join(","));
    assert!(decoder.decode(record(100).as_bytes()).is_ok());
    let error = decoder.decode(record(1_000).as_bytes()).err().map(|error| error.to_string());
    assert_eq!(error.as_deref(), Some("the record decodes to more than 1000000 values beyond its length"));
}

#[test]
fn a_schema_that_merges_a_large_property_too_often_is_rejected() {
    let list = |item: fn(usize) -> String| (0..4_000).map(item).collect::<Vec<_>>().join(",");
    let symbols = format!(r#"{{"enum":[{}]}}"#, list(|number| format!(r#""s{number}""#)));
    let fields = format!(r#"{{"properties":{{{}}}}}"#, list(|number| format!(r#""p{number}":{{}}"#)));
    let long_name = format!(r#"{{"properties":{{"{}":{{}}}}}}"#, "n".repeat(100_000));
    let objects = list(|_| r#"{"properties":{"a":{"properties":{"b":{}}}}}"#.to_owned());
    let untyped = list(|_| r#"{"properties":{"a":{}}}"#.to_owned());
    for [large, others] in
        [[&symbols, &objects], [&fields, &objects], [&fields, &untyped], [&long_name, &objects]]
    {
        let schema = format!(r#"{{"allOf":[{{"properties":{{"a":{large}}}}},{others}]}}"#);
        let error = decoder(SchemaType::Json, &schema).err();
        assert_eq!(error.as_deref(), Some("the schema expands to more than 128 MiB of text"));
    }
}

#[test]
fn a_schema_that_repeats_a_long_text_too_often_is_rejected() {
    let text = "x".repeat(200_000);
    let uses = |format: fn(usize) -> String| (1..=700).map(format).collect::<Vec<_>>();
    let properties = uses(|number| format!(r##""p{number}":{{"$ref":"#/definitions/long"}}"##)).join(",");
    let json = format!(
        r#"{{"definitions":{{"long":{{"type":"string","description":"{text}"}}}},"properties":{{{properties}}}}}"#
    );
    let fields = uses(|number| format!(r#"{{"name":"f{number}","type":"E"}}"#)).join(",");
    let first = format!(r#"{{"name":"f0","type":{{"type":"enum","name":"E","symbols":["{text}"]}}}}"#);
    let avro = format!(r#"{{"type":"record","name":"R","fields":[{first},{fields}]}}"#);
    let fields = uses(|number| format!("E f{number} = {number};")).concat();
    let protobuf = format!(r#"syntax = "proto3"; message M {{ {fields} }} enum E {{ {text} = 0; }}"#);
    for (schema_type, schema) in
        [(SchemaType::Json, json), (SchemaType::Avro, avro), (SchemaType::Protobuf, protobuf)]
    {
        let error = decoder(schema_type, &schema).err();
        assert_eq!(
            error.as_deref(),
            Some("the schema expands to more than 128 MiB of text"),
            "{schema_type:?}"
        );
    }
}

#[test]
fn invalid_names_can_be_scrubbed() {
    let schema = scrubbed(&Schema::of_fields([("1 a$", of(SchemaKind::Int32))]).named("my-db.T"));
    assert_eq!((schema.name.as_deref(), &*schema.fields()[0].name), (Some("my_db.T"), "x1_a_24"));
}
