//! `JsonConverter`: writes an envelope of schema and payload if `schemas.enable` is true (the default), and
//! otherwise only the payload.
//!
//! ```text
//! {"schema":{"type":"struct","fields":[{"type":"int64","optional":false,"field":"id"}],"optional":false},"payload":{"id":1}}
//! ```
//!
//! The schema is usually longer than the payload, so each schema is serialized and parsed only once. `schema`
//! writes schemas, [`JsonWriter`] writes payloads, and `plain` reads schemaless JSON.

mod plain;
mod schema;

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use tidemill_connect_api::json::{JsonWriter, Payload, SerializationPlan, read_schema, shortened};
use tidemill_connect_api::{ConfigKey, ConfigType, Converter, DataError, Datum, Schema, Settings};

use super::kind::ConverterKind;
use plain::SchemalessValue;

const KEYS: &[ConfigKey] = &[
    ConfigKey::new("schemas.enable", ConfigType::Boolean, "Whether each value includes its schema.")
        .or("true"),
    ConfigKey::new("schemas.cache.size", ConfigType::Int, "The maximum number of cached schemas.")
        .or("1000")
        .at_least(1),
    ConfigKey::new(
        "decimal.format",
        ConfigType::String,
        "Whether decimals are written as JSON numbers (NUMERIC) or as base64 strings (BASE64).",
    )
    .or("BASE64")
    .one_of(&["BASE64", "NUMERIC"]),
    ConfigKey::new(
        "replace.null.with.default",
        ConfigType::Boolean,
        "Whether a null is replaced with the default value of its schema.",
    )
    .or("true"),
];

pub(super) const KIND: ConverterKind = ConverterKind {
    class: "org.apache.kafka.connect.json.JsonConverter",
    keys: KEYS,
    build: |settings, _| Ok(Box::new(JsonConverter::new(settings))),
};

struct JsonConverter {
    has_schemas: bool,
    payload: Payload,
    max_schemas: usize,
    /// Keyed by the schema's address, which stays valid because the entry holds the schema.
    written: HashMap<usize, (Arc<Schema>, CachedSchema)>,
    /// Parsed schemas, keyed by their JSON.
    read: HashMap<Box<str>, Arc<Schema>>,
    /// The initial buffer capacity for the next value, in bytes: slightly more than the size of the last one.
    room: usize,
}

/// The cached output for one schema.
struct CachedSchema {
    /// The start of the envelope, up to the payload.
    opening: Vec<u8>,
    plan: SerializationPlan,
}

/// The envelope, which must have exactly these two fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Envelope<'a> {
    #[serde(borrow, deserialize_with = "Option::deserialize")]
    schema: Option<&'a RawValue>,
    #[serde(borrow, deserialize_with = "Option::deserialize")]
    payload: Option<&'a RawValue>,
}

impl JsonConverter {
    fn new(settings: &Settings) -> Self {
        Self {
            has_schemas: settings.is_set("schemas.enable"),
            payload: Payload::new(
                settings.text("decimal.format").trim().eq_ignore_ascii_case("NUMERIC"),
                settings.is_set("replace.null.with.default"),
            ),
            max_schemas: settings.count("schemas.cache.size"),
            written: HashMap::new(),
            read: HashMap::new(),
            room: 0,
        }
    }

    fn written(&mut self, schema: &Arc<Schema>) -> Result<&mut CachedSchema, DataError> {
        let address = Arc::as_ptr(schema) as usize;
        if self.written.len() >= self.max_schemas && !self.written.contains_key(&address) {
            self.written.clear();
        }
        let (_, written) = match self.written.entry(address) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                let opening = if self.has_schemas { opening(schema, &self.payload)? } else { Vec::new() };
                let plan = SerializationPlan::new(schema, &self.payload);
                place.insert((Arc::clone(schema), CachedSchema { opening, plan }))
            }
        };
        Ok(written)
    }

    fn schema(&mut self, text: &str) -> Result<Arc<Schema>, DataError> {
        if let Some(schema) = self.read.get(text) {
            return Ok(Arc::clone(schema));
        }
        let schema = Arc::new(read_schema(&parsed(text)?, &self.payload)?);
        if self.read.len() >= self.max_schemas {
            self.read.clear();
        }
        self.read.insert(text.into(), Arc::clone(&schema));
        Ok(schema)
    }
}

impl Converter for JsonConverter {
    fn write(&mut self, _topic: &str, datum: &Datum) -> Result<Option<Bytes>, DataError> {
        if datum.schema.is_none() && datum.value.is_null() {
            return Ok(None);
        }
        let writer = JsonWriter::of_converter(&self.payload);
        let mut json = Vec::with_capacity(self.room);
        match &datum.schema {
            Some(schema) => {
                datum.value.check(schema)?;
                let CachedSchema { opening, plan } = self.written(schema)?;
                json.extend_from_slice(opening);
                writer.write_planned(&mut json, &datum.value, schema, plan);
            }
            None => {
                if self.has_schemas {
                    json.extend_from_slice(b"{\"schema\":null,\"payload\":");
                }
                writer.write(&mut json, &datum.value, None);
            }
        }
        if self.has_schemas {
            json.push(b'}');
        }
        self.room = json.len() + json.len() / 8;
        Ok(Some(json.into()))
    }

    fn read(&mut self, _topic: &str, bytes: Option<&[u8]>) -> Result<Datum, DataError> {
        let Some(bytes) = bytes else { return Ok(Datum::NULL) };
        if let Some(id) = tidemill_registry_client::wire::apparent_id(bytes) {
            let value = format!("the record, which starts with the schema id {id},");
            let expected =
                "plain JSON; use AvroConverter, ProtobufConverter or JsonSchemaConverter".to_owned();
            return Err(DataError::Unreadable { value, expected });
        }
        let text = std::str::from_utf8(bytes)
            .map_err(|error| invalid_json(&String::from_utf8_lossy(bytes), &error))?;
        if !self.has_schemas {
            return Ok(Datum::schemaless(parsed::<SchemalessValue>(text)?.0));
        }
        let envelope: Envelope<'_> = serde_json::from_str(text).map_err(|_| DataError::Unreadable {
            value: shortened(text),
            expected:
                "an object with only \"schema\" and \"payload\"; for plain JSON set schemas.enable=false"
                    .to_owned(),
        })?;
        let payload = envelope.payload.map_or("null", RawValue::get);
        let Some(schema) = envelope.schema else {
            return Ok(Datum::schemaless(parsed::<SchemalessValue>(payload)?.0));
        };
        let payload: serde_json::Value = parsed(payload)?;
        let schema = self.schema(schema.get())?;
        let value = self.payload.read(&payload, &schema)?;
        Ok(Datum::new(schema, value))
    }
}

/// Returns the start of the envelope for a schema, up to the payload.
fn opening(schema: &Schema, payload: &Payload) -> Result<Vec<u8>, DataError> {
    let mut json = b"{\"schema\":".to_vec();
    schema::write(&mut json, schema, payload)?;
    json.extend_from_slice(b",\"payload\":");
    Ok(json)
}

fn parsed<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, DataError> {
    serde_json::from_str(text).map_err(|error| invalid_json(text, &error))
}

fn invalid_json(text: &str, error: &dyn std::error::Error) -> DataError {
    DataError::Unreadable { value: shortened(text), expected: format!("valid JSON ({error})") }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::{Config, SchemaKind, Value};

    use super::super::build;
    use super::*;

    fn converter(schemas: &str) -> Box<dyn Converter> {
        build("JsonConverter", &Config::from([("schemas.enable".to_owned(), schemas.to_owned())])).unwrap()
    }

    fn order() -> Datum {
        let schema = Schema::of_fields([
            ("id", Schema::new(SchemaKind::Int64)),
            ("note", Schema::new(SchemaKind::String).optional()),
            ("data", Schema::new(SchemaKind::Bytes).named("picture")),
        ]);
        let value =
            Value::Struct(vec![Value::Int64(7), Value::Null, Value::Bytes(Bytes::from_static(b"ab"))]);
        Datum::new(schema.into(), value)
    }

    #[test]
    fn a_struct_is_written_byte_for_byte_as_java_writes_it_and_reads_back() {
        let mut converter = converter("true");
        let order = order();
        let expected = concat!(
            r#"{"schema":{"type":"struct","fields":[{"type":"int64","optional":false,"field":"id"},"#,
            r#"{"type":"string","optional":true,"field":"note"},"#,
            r#"{"type":"bytes","optional":false,"name":"picture","field":"data"}],"optional":false},"#,
            r#""payload":{"id":7,"note":null,"data":"YWI="}}"#
        );
        for _ in 0..2 {
            let bytes = converter.write("t", &order).unwrap().unwrap();
            assert_eq!(std::str::from_utf8(&bytes).unwrap(), expected);
            assert_eq!(converter.read("t", Some(&bytes)).unwrap(), order);
        }
        let schema = |converter: &mut Box<dyn Converter>| {
            converter.read("t", Some(expected.as_bytes())).unwrap().schema.unwrap()
        };
        assert!(
            Arc::ptr_eq(&schema(&mut converter), &schema(&mut converter)),
            "records with the same schema share one Arc"
        );
    }

    #[test]
    fn without_schemas_only_the_payload_is_written() {
        let bytes = converter("false").write("t", &order()).unwrap().unwrap();
        assert_eq!(&*bytes, br#"{"id":7,"note":null,"data":"YWI="}"#);
        let read = converter("false").read("t", Some(&bytes)).unwrap();
        assert_eq!((read.field("id"), read.field("note")), (Some(&Value::Int64(7)), Some(&Value::Null)));
    }

    #[test]
    fn null_stays_null_and_a_missing_envelope_suggests_schemas_enable() {
        assert_eq!(converter("true").write("t", &Datum::NULL).unwrap(), None);
        assert_eq!(converter("true").read("t", None).unwrap(), Datum::NULL);
        for text in ["{}", "{\"payload\":1}", "{\"id\":7}", "{\"schema\":null,\"payload\":1,\"id\":7}", "7"] {
            let error = converter("true").read("t", Some(text.as_bytes())).unwrap_err().to_string();
            assert!(error.contains("schemas.enable=false"), "{error}");
        }
        assert!(converter("false").read("t", Some(b"{")).is_err());
    }

    #[test]
    fn the_struct_cache_follows_repeated_and_changed_values() {
        let source = [("name", Schema::new(SchemaKind::String)), ("at", Schema::new(SchemaKind::Int64))];
        let schema = Arc::new(Schema::of_fields([("source", Schema::of_fields(source))]));
        let name = Value::from("a");
        let mut converter = converter("false");
        for at in [1, 1, 1, 2, 1].into_iter().chain(3..40).chain([39, 39]) {
            let source = Value::Struct(vec![name.clone(), Value::Int64(at)]);
            let datum = Datum::new(Arc::clone(&schema), Value::Struct(vec![source]));
            let bytes = converter.write("t", &datum).unwrap().unwrap();
            let expected = format!(r#"{{"source":{{"name":"a","at":{at}}}}}"#);
            assert_eq!(std::str::from_utf8(&bytes).unwrap(), expected);
        }
    }

    #[test]
    fn replace_null_with_default_controls_how_null_is_written() {
        let note =
            Schema { default: Some(Value::from("a\nb")), ..Schema::new(SchemaKind::String).optional() };
        let schema = Schema::of_fields([("\"note\"", note)]);
        let datum = Datum::new(schema.into(), Value::Struct(vec![Value::Null]));
        for (replaces, expected) in [("true", r#"{"\"note\"":"a\nb"}"#), ("false", r#"{"\"note\"":null}"#)] {
            let config = [("schemas.enable", "false"), ("replace.null.with.default", replaces)];
            let config = config.map(|(key, value)| (key.to_owned(), value.to_owned()));
            let mut converter = build("JsonConverter", &Config::from(config)).unwrap();
            let bytes = converter.write("t", &datum).unwrap().unwrap();
            assert_eq!(std::str::from_utf8(&bytes).unwrap(), expected);
        }
    }

    #[test]
    fn the_numeric_decimal_format_writes_numbers() {
        let config = [("schemas.enable", "false"), ("decimal.format", "NUMERIC")];
        let config = config.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let mut converter = build("JsonConverter", &Config::from(config)).unwrap();
        let decimal =
            Schema::new(SchemaKind::Bytes).named(tidemill_connect_api::DECIMAL).parameter("scale", 2);
        let price = Datum::new(decimal.into(), Value::Bytes(Bytes::from_static(&[0x30, 0x39])));
        assert_eq!(converter.write("t", &price).unwrap().as_deref(), Some(&b"123.45"[..]));
    }
}
