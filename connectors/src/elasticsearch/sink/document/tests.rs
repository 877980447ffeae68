//! Tests of the conversion from records to bulk operations.

use std::sync::Arc;

use tidemill_connect_api::{DATE, DECIMAL, Header, TopicPartition};

use super::*;
use crate::elasticsearch::sink::config::TopicSelection;

fn config() -> DocumentConfig {
    DocumentConfig {
        method: WriteMethod::Insert,
        key_ignored: TopicSelection::default(),
        id_without_key: IdWithoutKey::Position,
        on_null: OnNull::Delete,
        version_header: None,
        has_copy_ids: false,
        has_compact_maps: true,
        time_fields: None,
        placeholder: tidemill_connect_api::Placeholder::default(),
    }
}

fn text(text: &str) -> Datum {
    Datum::schemaless(Value::from(text))
}

fn object(fields: &[(&str, Value)]) -> Datum {
    let entry = |(name, value): &(&str, Value)| (Value::from(*name), value.clone());
    Datum::schemaless(Value::Map(fields.iter().map(entry).collect()))
}

fn record(key: Datum, value: Datum) -> Record {
    let partition = TopicPartition { topic: "T".into(), partition: 2 };
    Record {
        key,
        timestamp: Some(5),
        origin: Some(Origin { partition, offset: 40 }),
        ..Record::new("T".into(), value)
    }
}

fn lines(config: &DocumentConfig, record: &Record) -> Result<String, DocumentError> {
    let operation = config.operation(
        record,
        record.origin.as_ref().unwrap(),
        DocumentDestination {
            index: "t",
            raw_fields: &[],
            current: &RawFields::new(),
            version: ExternalVersion::OfOffset { base: 0 },
        },
    )?;
    Ok(operation.map_or_else(String::new, |operation| String::from_utf8(operation.lines).unwrap()))
}

#[test]
fn a_record_replaces_the_document_of_its_key_and_a_null_deletes_it() {
    let value = object(&[("a", Value::Int32(1))]);
    assert_eq!(
        lines(&config(), &record(text("k\""), value.clone())).unwrap(),
        "{\"index\":{\"_index\":\"t\",\"_id\":\"k\\\"\",\"version\":40,\"version_type\":\"external_gte\"}}\n{\"a\":1}\n"
    );
    let number = Datum::schemaless(Value::Int64(7));
    assert_eq!(
        lines(&config(), &record(number, Datum::NULL)).unwrap(),
        "{\"delete\":{\"_index\":\"t\",\"_id\":\"7\",\"version\":40,\"version_type\":\"external_gte\"}}\n"
    );
    assert_eq!(lines(&config(), &record(Datum::NULL, Datum::NULL)).unwrap(), "");
    let upsert = DocumentConfig { method: WriteMethod::Upsert, ..config() };
    assert_eq!(
        lines(&upsert, &record(text("k"), value)).unwrap(),
        "{\"update\":{\"_index\":\"t\",\"_id\":\"k\",\"retry_on_conflict\":5}}\n{\"doc_as_upsert\":true,\"doc\":{\"a\":1}}\n"
    );
    // An external version would be compared with the internal one, which counts updates.
    assert_eq!(
        lines(&upsert, &record(text("k"), Datum::NULL)).unwrap(),
        "{\"delete\":{\"_index\":\"t\",\"_id\":\"k\"}}\n"
    );
}

#[test]
fn ignored_keys_use_topic_partition_offset_as_id() {
    let mut config = DocumentConfig {
        key_ignored: TopicSelection { all: false, names: vec!["T".to_owned()] },
        ..config()
    };
    let record = record(Datum::NULL, object(&[]));
    assert_eq!(lines(&config, &record).unwrap(), "{\"index\":{\"_index\":\"t\",\"_id\":\"T+2+40\"}}\n{}\n");
    config.id_without_key = IdWithoutKey::Generated;
    assert_eq!(lines(&config, &record).unwrap(), "{\"index\":{\"_index\":\"t\"}}\n{}\n");
}

#[test]
fn the_external_version_can_come_from_a_header() {
    let config = DocumentConfig { version_header: Some("v".to_owned()), ..config() };
    let mut record = record(text("k"), object(&[]));
    assert!(lines(&config, &record).unwrap_err().to_string().contains("external.version.header"));
    record.headers = vec![Header { key: "v".to_owned(), datum: text("17") }];
    assert!(lines(&config, &record).unwrap().contains("\"version\":17,"));
}

#[test]
fn data_stream_documents_have_one_timestamp() {
    let all = TopicSelection { all: true, names: Vec::new() };
    let mut config = DocumentConfig { time_fields: Some(Vec::new()), key_ignored: all, ..config() };
    let record = record(text("k"), object(&[("@timestamp", Value::Int64(1)), ("at", Value::Int64(2))]));
    let document =
        |config: &DocumentConfig| lines(config, &record).unwrap().lines().nth(1).unwrap().to_owned();
    assert_eq!(document(&config), "{\"at\":2,\"@timestamp\":5}");
    config.time_fields = Some(vec!["none".to_owned(), "at".to_owned()]);
    assert_eq!(document(&config), "{\"at\":2,\"@timestamp\":2}");
    assert!(
        lines(&config, &record).unwrap().starts_with("{\"create\":{\"_index\":\"t\",\"_id\":\"T+2+40\"}}")
    );
}

#[test]
fn invalid_records_are_rejected_with_a_fix() {
    let refused = |record: &Record| lines(&config(), record).unwrap_err().to_string();
    let structure = Datum::new(Arc::new(Schema::of_fields([])), Value::Struct(Vec::new()));
    assert!(refused(&record(structure, object(&[]))).contains("ExtractField$Key"));
    assert!(refused(&record(text(""), object(&[]))).contains("key.ignore=true"));
    assert!(refused(&record(text("k"), text("v"))).contains("JsonConverter"));
    let fail = DocumentConfig { on_null: OnNull::Fail, ..config() };
    assert_eq!(lines(&fail, &record(text("k"), Datum::NULL)), Err(DocumentError::Null));
}

#[test]
fn values_are_serialized_according_to_their_schemas() {
    let string = || Arc::new(Schema::new(SchemaKind::String));
    let bytes = || Schema::new(SchemaKind::Bytes);
    let counts = SchemaKind::Map(string(), Arc::new(Schema::new(SchemaKind::Int32)));
    let schema = Schema::of_fields([
        ("price", bytes().named(DECIMAL).parameter("scale", 2)),
        ("debt", bytes().named(DECIMAL).parameter("scale", 3)),
        ("day", Schema::new(SchemaKind::Int32).named(DATE)),
        ("raw", bytes()),
        ("ratio", Schema::new(SchemaKind::Float32)),
        ("odd", Schema::new(SchemaKind::Float64)),
        ("counts", Schema::new(counts)),
        ("level", Schema { default: Some(Value::Int8(3)), ..Schema::new(SchemaKind::Int8).optional() }),
    ]);
    let value = Value::Struct(vec![
        Value::Bytes(vec![0x30, 0x39].into()),
        Value::Bytes(vec![0xFF].into()),
        Value::Int32(2),
        Value::Bytes(vec![1, 2].into()),
        Value::Float32(0.1),
        Value::Float64(f64::NAN),
        Value::Map(vec![(Value::from("a"), Value::Int32(1))]),
        Value::Null,
    ]);
    let record = record(text("k"), Datum::new(Arc::new(schema), value));
    let document =
        |config: &DocumentConfig| lines(config, &record).unwrap().lines().nth(1).unwrap().to_owned();
    let start =
        "{\"price\":123.45,\"debt\":-0.001,\"day\":172800000,\"raw\":\"AQI=\",\"ratio\":0.1,\"odd\":\"NaN\",";
    assert_eq!(document(&config()), format!("{start}\"counts\":{{\"a\":1}},\"level\":null}}"));
    let wide = DocumentConfig { has_compact_maps: false, ..config() };
    assert_eq!(
        document(&wide),
        format!("{start}\"counts\":[{{\"key\":\"a\",\"value\":1}}],\"level\":null}}")
    );
}
