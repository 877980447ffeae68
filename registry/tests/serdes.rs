//! The Rust serdes against a registry on an embedded broker. `tests/system/registry` checks them with other projects' clients.

#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

use serde::{Deserialize, Serialize};
use tidemill_registry::{Registry, RegistryConfig};
use tidemill_registry_client::{SchemaDefinition, SchemaSerde, SchemaType, SerdeConfig, Side};
use tidemill_testkit::{TestBroker, properties};

const PROTO: &str = "syntax = \"proto3\"; message Order { int64 id = 1; string item = 2; }";

#[derive(Clone, PartialEq, prost::Message)]
struct Generated {
    #[prost(int64, tag = "1")]
    id: i64,
    #[prost(string, tag = "2")]
    item: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Order {
    id: i64,
    item: String,
}

fn with_registry(test: impl FnOnce(Registry, SerdeConfig)) {
    let broker = TestBroker::start();
    let registry =
        Registry::start(RegistryConfig::new(&broker.bootstrap_servers(), "127.0.0.1:0").unwrap()).unwrap();
    let config = properties(&[("schema.registry.url", registry.url()), ("max.retries", "0")]);
    test(registry, SerdeConfig::from_properties(&config).unwrap());
}

#[test]
fn prost_and_serde_types_read_each_other() {
    with_registry(|_registry, config| {
        let schema = SchemaDefinition::new(SchemaType::Protobuf, PROTO);
        let generated =
            SchemaSerde::<Generated>::for_prost(config.clone(), Side::Value, schema.clone()).unwrap();
        let derived = SchemaSerde::<Order>::new(config, Side::Value, schema).unwrap();
        let mut first = Vec::new();
        let mut second = Vec::new();
        generated.write("orders", &Generated { id: 7, item: "tea".to_owned() }, &mut first).unwrap();
        derived.write("orders", &derived.read(&first).unwrap(), &mut second).unwrap();
        assert_eq!(first, b"\0\0\0\0\x01\0\x08\x07\x12\x03tea");
        assert_eq!(first, second);
        assert_eq!(generated.read(&second).unwrap().item, "tea");
    });
}

#[test]
fn unsigned_integers_are_avro_longs() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Counts {
        total: u64,
        last: Option<u64>,
        small: u32,
    }
    let schema = r#"{"type":"record","name":"Counts","fields":[{"name":"total","type":"long"},
        {"name":"last","type":["null","long"]},{"name":"small","type":"long"}]}"#;
    with_registry(|_registry, config| {
        let serde =
            SchemaSerde::new(config, Side::Value, SchemaDefinition::new(SchemaType::Avro, schema)).unwrap();
        let counts = Counts { total: 1, last: Some(2), small: 3 };
        let mut bytes = Vec::new();
        serde.write("counts", &counts, &mut bytes).unwrap();
        assert_eq!(bytes[5..], [2, 2, 4, 6]);
        assert_eq!(serde.read(&bytes).unwrap(), counts);
        let error = serde.write("counts", &Counts { total: u64::MAX, ..counts }, &mut bytes).unwrap_err();
        assert!(error.to_string().contains("total"), "{error}");
    });
}

#[test]
fn an_outage_is_distinguished_from_a_bad_record() {
    with_registry(|registry, config| {
        let serde = SchemaSerde::<Order>::new(
            config,
            Side::Value,
            SchemaDefinition::new(SchemaType::Protobuf, PROTO),
        )
        .unwrap();
        let mut known = Vec::new();
        serde.write("orders", &Order { id: 7, item: "tea".to_owned() }, &mut known).unwrap();
        let bad: [&[u8]; 3] = [b"{}", b"\0\0\0\0\x09\0", &known[..known.len() - 1]];
        assert!(bad.iter().all(|bytes| !serde.read(bytes).unwrap_err().is_unavailable()));

        drop(registry);
        assert_eq!(serde.read(&known).unwrap().id, 7);
        assert!(serde.read(b"\0\0\0\0\x08\0").unwrap_err().is_unavailable());
    });
}

#[test]
fn nan_is_not_written_as_null_or_zero() {
    #[derive(Serialize, Deserialize)]
    struct Stats {
        ratio: f64,
    }
    with_registry(|_registry, config| {
        for (schema_type, text) in [
            (SchemaType::Json, "{}"),
            (SchemaType::Protobuf, "syntax = 'proto3'; message Stats { double ratio = 1; }"),
        ] {
            let serde =
                SchemaSerde::new(config.clone(), Side::Value, SchemaDefinition::new(schema_type, text))
                    .unwrap();
            let error =
                serde.write(schema_type.name(), &Stats { ratio: f64::NAN }, &mut Vec::new()).unwrap_err();
            assert!(error.to_string().contains("field ratio"), "{error}");
        }
    });
}
