//! Schemas in the three formats, an embedded registry, its client, serdes and converters.

use std::path::Path;

use tidemill_converters::{Decoder, Encoder, Options};
use tidemill_registry::{Registry, RegistryConfig};
use tidemill_registry_client::{RegistryClient, SchemaSerde, SerdeConfig, Side, Version, found, wire};
use tidemill_schemas::{CompatibilityLevel, Json, ParsedSchema, SchemaDefinition, SchemaType};
use tidemill_streams::serde::{Serde, registered};

use super::{ANY_PORT, start_broker};

const AVRO: &str = r#"{"type":"record","name":"Payment","fields":[
    {"name":"customer","type":"string"},{"name":"amount","type":"int"}]}"#;
const AVRO_WITH_REQUIRED_FIELD: &str = r#"{"type":"record","name":"Payment","fields":[
    {"name":"customer","type":"string"},{"name":"amount","type":"int"},{"name":"country","type":"string"}]}"#;
const PROTOBUF: &str = r#"syntax = "proto3"; message Payment { string customer = 1; int32 amount = 2; }"#;
const JSON_SCHEMA: &str =
    r#"{"type":"object","properties":{"customer":{"type":"string"},"amount":{"type":"integer"}}}"#;
const PAYMENT: &str = r#"{"customer":"ada","amount":4}"#;

#[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
struct Payment {
    customer: String,
    amount: i32,
}

/// A schema, and the payload of [`PAYMENT`].
struct Format {
    schema_type: SchemaType,
    schema: &'static str,
    payload: &'static [u8],
}

const FORMATS: [Format; 3] = [
    Format { schema_type: SchemaType::Avro, schema: AVRO, payload: b"\x06ada\x08" },
    Format { schema_type: SchemaType::Protobuf, schema: PROTOBUF, payload: b"\x00\x0a\x03ada\x10\x04" },
    Format { schema_type: SchemaType::Json, schema: JSON_SCHEMA, payload: PAYMENT.as_bytes() },
];

pub fn payloads_and_compatibility() {
    let payment = Json::parse(PAYMENT.as_bytes()).unwrap();
    for format in FORMATS {
        let schema = ParsedSchema::parse(format.schema_type, format.schema, &[]).unwrap();
        let mut payload = Vec::new();
        schema.json_to_payload(&payment, None, &mut payload).unwrap();
        assert_eq!(payload, format.payload);
        assert_eq!(schema.payload_to_json(&payload).unwrap(), payment);
    }
    let old = ParsedSchema::parse(SchemaType::Avro, AVRO, &[]).unwrap();
    let new = ParsedSchema::parse(SchemaType::Avro, AVRO_WITH_REQUIRED_FIELD, &[]).unwrap();
    assert_eq!(old.record_name().as_deref(), Some("Payment"));
    assert!(CompatibilityLevel::Forward.violations(&new, &old).is_empty());
    assert!(!CompatibilityLevel::Backward.violations(&new, &old).is_empty());
}

/// Converts the Avro payload to Protobuf through Connect's data model.
pub fn converters() {
    let avro = ParsedSchema::parse(SchemaType::Avro, AVRO, &[]).unwrap();
    let protobuf = ParsedSchema::parse(SchemaType::Protobuf, PROTOBUF, &[]).unwrap();
    let decoder = Decoder::new(&avro, None, Options::default()).unwrap();
    let value = decoder.decode(FORMATS[0].payload).unwrap();
    let encoder = Encoder::new(decoder.schema().clone(), &protobuf, None, Options::default()).unwrap();
    let mut payload = encoder.prefix();
    encoder.encode(&value, &mut payload).unwrap();
    assert_eq!(payload, FORMATS[1].payload);
    let exported =
        tidemill_converters::export(decoder.schema(), SchemaType::Avro, Options::default()).unwrap();
    assert!(
        ParsedSchema::parse(SchemaType::Avro, &exported.schema, &[])
            .unwrap()
            .incompatibilities(&avro)
            .is_empty()
    );
}

pub fn registry_and_serdes(folder: &Path) {
    let broker = start_broker(folder, &[]);
    let registry =
        Registry::start(RegistryConfig::new(&broker.bootstrap_servers(), ANY_PORT).unwrap()).unwrap();
    let config = SerdeConfig::for_url(registry.url()).unwrap();
    let client: RegistryClient = config.client.clone();
    let payment = Payment { customer: "ada".to_owned(), amount: 4 };
    for format in FORMATS {
        let topic = format.schema_type.name();
        let definition = SchemaDefinition::new(format.schema_type, format.schema);
        let serde = SchemaSerde::<Payment>::new(config.clone(), Side::Value, definition).unwrap();
        let mut record = Vec::new();
        serde.write(topic, &payment, &mut record).unwrap();
        let id = client.version(&Side::Value.subject(topic), Version::Latest, false).unwrap().id;
        assert_eq!(wire::split(&record).unwrap(), (id, format.payload));
        assert_eq!(registered(serde, topic).deserialize(Some(&record)).unwrap(), payment);
    }

    let subject = "AVRO-value";
    let incompatible = SchemaDefinition::new(SchemaType::Avro, AVRO_WITH_REQUIRED_FIELD);
    assert!(!client.check(subject, &incompatible).unwrap().is_empty());
    assert!(client.register(subject, &incompatible, false).is_err());
    client.set_compatibility(Some(subject), CompatibilityLevel::Forward).unwrap();
    let id = client.register(subject, &incompatible, false).unwrap();
    assert_eq!(client.lookup(subject, &incompatible, false).unwrap().id, id);
    assert_eq!(client.delete(subject, Some(Version::Number(1)), false).unwrap(), [1]);
    assert_eq!(client.versions(subject, false).unwrap(), [2]);
    assert_eq!(client.subjects(false).unwrap(), ["AVRO-value", "JSON-value", "PROTOBUF-value"]);
    assert!(found(client.versions("missing", false)).unwrap().is_none());
}
