//! Avro, Protobuf and JSON schemas, and the payloads of records.
//!
//! An input is a byte that selects the type, the schema, a zero byte and a payload.

use std::sync::Arc;

use tidemill_converters::{Decoder, Encoder, Options};
use tidemill_schemas::{Json, ParsedSchema, SchemaType};

const TYPES: [SchemaType; 3] = [SchemaType::Avro, SchemaType::Protobuf, SchemaType::Json];
/// A schema of each type, with a value.
const SAMPLES: [(&str, &str); 3] = [
    (
        r#"{"type":"record","name":"a.Order","fields":[{"name":"id","type":"long","default":1},
        {"name":"tags","type":{"type":"map","values":{"type":"array","items":["null","string"]}}},
        {"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","OLD"]}},
        {"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}},
        {"name":"next","type":["null","Order"],"default":null}]}"#,
        r#"{"id":7,"tags":{"a":[null,"b"]},"state":"OLD","price":1.25,"next":null}"#,
    ),
    (
        r#"syntax = "proto3"; package a; import "google/protobuf/timestamp.proto";
        message Order { int64 id = 1; map<string, Line> lines = 2; oneof kind { string name = 3; State state = 4; }
        google.protobuf.Timestamp at = 5; message Line { repeated sint32 counts = 1; Order next = 2; } }
        enum State { NEW = 0; OLD = 1; }"#,
        r#"{"id":7,"lines":{"a":{"counts":[1,-2]}},"state":"OLD","at":"2020-01-01T00:00:00Z"}"#,
    ),
    (
        r##"{"type":"object","required":["id"],"properties":{"id":{"type":"integer","minimum":0},
        "tags":{"type":"array","items":{"oneOf":[{"type":"null"},{"enum":["a"]}]}},"next":{"$ref":"#"}}}"##,
        r#"{"id":7,"tags":[null,"a"],"next":{"id":8}}"#,
    ),
];

/// Parses the schema, prints it, and decodes the payload as the command line and the converters do.
pub fn check(input: &[u8]) {
    let Some((selector, input)) = input.split_first() else { return };
    let schema_type = TYPES[usize::from(*selector) % TYPES.len()];
    let mut parts = input.splitn(2, |byte| *byte == 0);
    let Some(Ok(text)) = parts.next().map(str::from_utf8) else { return };
    let Ok(schema) = ParsedSchema::parse(schema_type, text, &[]) else { return };
    // The registry stores this text, and must be able to read it again.
    let stored = ParsedSchema::parse(schema_type, &schema.canonical_text(false), &[]);
    drop(stored.expect("the canonical text is valid").incompatibilities(&schema));

    let payload = parts.next().unwrap_or_default();
    drop(schema.payload_to_json(payload));
    let Ok(decoder) = Decoder::new(&schema, None, Options::default()) else { return };
    let skipped = usize::from(schema_type == SchemaType::Protobuf);
    let Ok(value) = decoder.decode(payload.get(skipped..).unwrap_or_default()) else { return };
    if let Ok(encoder) = Encoder::new(Arc::clone(decoder.schema()), &schema, None, Options::default()) {
        drop(encoder.encode(&value, &mut Vec::new()));
    }
}

/// Generates a schema of each type with a payload.
pub fn seeds() -> Vec<Vec<u8>> {
    let seed = |(selector, (text, value)): (u8, (&str, &str))| {
        let schema =
            ParsedSchema::parse(TYPES[usize::from(selector)], text, &[]).expect("the schema is valid");
        let mut seed = [&[selector], text.as_bytes(), &[0]].concat();
        let value = Json::parse(value.as_bytes()).expect("the value is JSON");
        schema.json_to_payload(&value, None, &mut seed).expect("the value matches");
        seed
    };
    (0..).zip(SAMPLES).map(seed).collect()
}
