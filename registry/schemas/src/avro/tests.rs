//! Tests of Avro schemas. `apache-avro` is the oracle for the binary encoding.

use proptest::prelude::{Strategy, any, proptest};

use crate::{CompatibilityLevel, Dependency, Json, ParsedSchema, SchemaType};

fn parse(text: &str) -> ParsedSchema {
    ParsedSchema::parse(SchemaType::Avro, text, &[]).unwrap()
}

fn record(fields: &str) -> ParsedSchema {
    parse(&format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#))
}

fn payload(schema: &ParsedSchema, json: &str) -> Result<Vec<u8>, String> {
    let mut output = Vec::new();
    let written = schema.json_to_payload(&Json::parse(json.as_bytes()).unwrap(), None, &mut output);
    written.map(|()| output).map_err(|error| error.to_string())
}

const EVERY_TYPE: &str = r#"{"name":"b","type":"boolean"},{"name":"i","type":"int"},{"name":"l","type":"long"},
    {"name":"f","type":"float"},{"name":"d","type":"double"},{"name":"y","type":"bytes"},{"name":"s","type":["null","string"]},
    {"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},{"name":"x","type":{"type":"fixed","name":"X","size":2}},
    {"name":"a","type":{"type":"array","items":"R"}},{"name":"m","type":{"type":"map","values":"long"}}"#;

#[test]
fn nested_defaults_are_expanded_only_within_the_limit_of_a_record() {
    let level = |inner: String, depth| {
        let objects = ["{}"; 10].join(",");
        let field =
            format!(r#"{{"name":"a","type":{{"type":"array","items":{inner}}},"default":[{objects}]}}"#);
        format!(r#"{{"type":"record","name":"R{depth}","fields":[{field}]}}"#)
    };
    let schema = parse(&(1..=10).fold(r#"{"type":"record","name":"R0","fields":[]}"#.to_owned(), level));
    let error = payload(&schema, "{}").unwrap_err();
    assert!(error.contains("the record decodes to more than 1000000 values"), "{error}");
}

#[test]
fn comments_are_ignored_outside_strings() {
    let schema = parse("// A link.\n{\"type\": \"string\", /* see */ \"see\": \"http://a/*\"} // end");
    assert_eq!(schema.canonical_text(false), r#"{"type":"string","see":"http://a/*"}"#);
}

#[test]
fn canonical_text_ignores_formatting_and_normalization_also_ignores_order() {
    let schema = parse(
        r#"{ "z": 1, "name": "a.b.R", "a": 2, "fields": [{"default": 1, "type": {"type": "int"}, "name": "f"}], "type": "record" }"#,
    );
    let head =
        r#"{"type":"record","name":"R","namespace":"a.b","fields":[{"name":"f","type":"int","default":1}]"#;
    assert_eq!(schema.canonical_text(false), format!(r#"{head},"z":1,"a":2}}"#));
    assert_eq!(schema.canonical_text(true), format!(r#"{head},"a":2,"z":1}}"#));
}

#[test]
fn referenced_types_are_used_by_name() {
    let schema = r#"{"type":"enum","name":"Colour","namespace":"x","symbols":["RED"]}"#.to_owned();
    let text = r#"{"type":"record","name":"R","fields":[{"name":"c","type":"x.Colour"}]}"#;
    let parsed =
        ParsedSchema::parse(SchemaType::Avro, text, &[Dependency { name: "x.Colour".to_owned(), schema }])
            .unwrap();
    assert_eq!(
        (parsed.canonical_text(false).as_str(), payload(&parsed, r#"{"c":"RED"}"#)),
        (text, Ok(vec![0]))
    );
    let error = ParsedSchema::parse(SchemaType::Avro, text, &[]).unwrap_err().to_string();
    assert!(error.starts_with("field c: unknown type x.Colour"), "{error}");
}

#[test]
fn invalid_schemas_are_rejected_but_an_invalid_default_is_not() {
    for text in [
        r#"["int","int"]"#,
        r#"{"type":"enum","name":"a-b","symbols":[]}"#,
        r#"{"type":"record","name":"R"}"#,
        "{",
    ] {
        assert!(ParsedSchema::parse(SchemaType::Avro, text, &[]).is_err(), "{text}");
    }
    assert_eq!(
        payload(&record(r#"{"name":"s","type":"string","default":null}"#), r#"{"s":""}"#),
        Ok(vec![0])
    );
}

#[test]
fn invalid_names_are_rejected_in_new_schemas_and_read_in_stored_ones() {
    for (text, name, json) in [
        (
            r#"{"type":"record","name":"my-shop.R","fields":[{"name":"a","type":["null","R"]}]}"#,
            "my-shop",
            r#"{"a":null}"#,
        ),
        (
            r#"{"type":"record","name":"R","fields":[{"name":"größe","type":"int","default":1}]}"#,
            "größe",
            r#"{"größe":7}"#,
        ),
        (r#"{"type":"enum","name":"E","symbols":["a b","1"],"default":"1"}"#, "a b", r#""1""#),
        (r#"{"type":"record","name":"v.1.R","fields":[]}"#, "1", "{}"),
    ] {
        let error = ParsedSchema::parse(SchemaType::Avro, text, &[]).unwrap_err().to_string();
        assert!(error.starts_with(&format!("invalid name `{name}`")), "{error}");
        let stored = ParsedSchema::parse_stored(SchemaType::Avro, text, &[]).unwrap();
        assert_eq!(stored.payload_to_json(&payload(&stored, json).unwrap()).unwrap().to_string(), json);
    }
}

#[test]
fn an_alias_may_be_any_string() {
    let text = r#"{"type":"record","name":"old-name","fields":[{"name":"a-b","type":"int"}]}"#;
    let old = ParsedSchema::parse_stored(SchemaType::Avro, text, &[]).unwrap();
    let new = parse(
        r#"{"type":"record","name":"R","aliases":["old-name"],"fields":[{"name":"a_b","aliases":["a-b"],"type":"int"}]}"#,
    );
    assert!(new.incompatibilities(&old).is_empty());
}

#[test]
fn violations_name_the_nested_field_and_the_direction() {
    let nested = |inner: &str| {
        record(&format!(
            r#"{{"name":"home","type":["null",{{"type":"record","name":"A","fields":[{inner}]}}]}}"#
        ))
    };
    let old = nested("");
    let new = nested(r#"{"name":"zip","type":"int"}"#);
    assert_eq!(
        CompatibilityLevel::Full.violations(&new, &old),
        [
            "field home.zip: it is missing from the old schema and has no default in the new schema (READER_FIELD_MISSING_DEFAULT_VALUE)"
        ]
    );
    assert!(CompatibilityLevel::Forward.violations(&new, &old).is_empty());
}

#[test]
fn a_reader_schema_applies_aliases_defaults_and_promotions() {
    let old = record(
        r#"{"name":"gone","type":"string"},{"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},
        {"name":"n","type":{"type":"map","values":"int"}},{"name":"old","type":["null","float"]}"#,
    );
    let new = record(
        r#"{"name":"new","aliases":["old"],"type":"double"},{"name":"added","type":"string","default":"x"},
        {"name":"n","type":{"type":"map","values":["null","double"]}},
        {"name":"e","type":{"type":"enum","name":"E","symbols":["Z","A"],"default":"Z"}}"#,
    );
    let (ParsedSchema::Avro(writer), ParsedSchema::Avro(reader)) = (&old, &new) else { unreachable!() };
    let resolve = |json: &str| reader.resolve_payload(writer, &payload(&old, json).unwrap());
    let resolved = resolve(r#"{"gone":"g","e":"B","n":{"k":1},"old":0.5}"#).unwrap();
    assert_eq!(
        new.payload_to_json(&resolved).unwrap().to_string(),
        r#"{"new":0.5,"added":"x","n":{"k":1.0},"e":"Z"}"#
    );
    let error = resolve(r#"{"gone":"","e":"A","n":{},"old":null}"#).unwrap_err();
    assert_eq!(error.to_string(), "field old: type null cannot be read as type double");
}

#[test]
fn json_input_is_validated() {
    let schema = record(
        r#"{"name":"n","type":["null","int"]},{"name":"p","type":{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}}"#,
    );
    let bytes = payload(&schema, r#"{"n":{"int":1},"p":-1.5}"#).unwrap();
    assert_eq!(schema.payload_to_json(&bytes).unwrap().to_string(), r#"{"n":1,"p":-1.50}"#);
    for (json, error) in [
        (r#"{"n":3000000000,"p":1}"#, "field n: 3000000000 is not a valid int"),
        (r#"{"p":1.001}"#, "field p: 1.001 is not a valid decimal"),
        (r#"{"p":1,"q":1}"#, "field q: the schema has no such field"),
        ("{}", "field p: it is missing and has no default"),
    ] {
        assert_eq!(payload(&schema, json).unwrap_err(), error);
    }
}

#[test]
fn zero_with_a_negative_scale_is_a_valid_json_number() {
    let schema = parse(r#"{"type":"bytes","logicalType":"decimal","precision":4,"scale":-2}"#);
    assert_eq!(schema.payload_to_json(&[0]).unwrap().to_string(), "0");
    assert_eq!(schema.payload_to_json(&[7]).unwrap().to_string(), "700");
}

#[test]
fn a_short_payload_cannot_expand_without_bound() {
    let nulls = parse(r#"{"type":"array","items":"null"}"#);
    assert!(
        nulls
            .payload_to_json(&[0xFE, 0xFF, 0xFF, 0xFF, 0x0F, 0])
            .unwrap_err()
            .to_string()
            .contains("1000000 values")
    );
    let list = record(r#"{"name":"next","type":["null","R"]}"#);
    assert!(list.payload_to_json(&[2; 10_000]).unwrap_err().to_string().contains("128 levels"));
}

proptest! {
    #[test]
    fn payloads_agree_with_apache_avro(i: i32, l: i64, d in -1e30..1e30, s: String, cut: usize) {
        let schema = record(EVERY_TYPE);
        let ParsedSchema::Avro(avro) = &schema else { unreachable!() };
        let d = Json::float(d);
        let s = Json::String(s);
        let json = format!(r#"{{"b":true,"i":{i},"l":{l},"f":1.5,"d":{d},"y":"ÿ","s":{s},"e":"B","x":"ab","a":[],"m":{{"k":{l}}}}}"#);
        let bytes = payload(&schema, &json).unwrap();
        let reader = apache_avro::reader::datum::GenericDatumReader::builder(avro.native()).build().unwrap();
        let value = reader.read_value(&mut &bytes[..]).unwrap();
        let writer = apache_avro::writer::datum::GenericDatumWriter::builder(avro.native()).build().unwrap();
        assert_eq!(&writer.write_value_to_vec(value.clone()).unwrap(), &bytes);
        let oracle = serde_json::Value::try_from(value).unwrap();
        assert_eq!((oracle["i"].as_i64(), oracle["m"]["k"].as_i64(), oracle["s"].as_str()), (Some(i.into()), Some(l), s.as_str()));
        assert_eq!(schema.payload_to_json(&bytes).unwrap().to_string(), json);
        assert!(schema.payload_to_json(&bytes[..cut % bytes.len()]).is_err());
    }

    #[test]
    fn decoding_and_skipping_agree_on_arbitrary_bytes(bytes in proptest::collection::vec(any::<u8>().prop_map(|byte| byte % 5), 0..40)) {
        let schema = record(EVERY_TYPE);
        let ParsedSchema::Avro(avro) = &schema else { unreachable!() };
        let mut reader = super::Reader::new(&bytes);
        let skipped = reader.skip(avro, avro.root()).and_then(|()| reader.finish());
        assert_eq!(schema.payload_to_json(&bytes).map(drop), skipped);
    }
}
