//! Tables over change events in each format of a converter.

use std::sync::Arc;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tidemill_connect_api::json::{Payload, read_schema};
use tidemill_converters::{Encoder, Options, export};
use tidemill_registry_client::{SchemaType, SerdeConfig, wire};
use tidemill_streams::prelude::{CdcFormat, KTable, Record, StreamsBuilder, TopologyTestDriver, nullable};
use tidemill_streams::{Data, Headers, TestDriverError, serde::bytes};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Paid,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Order {
    price: String,
    weight: f64,
    placed: String,
    due: String,
    status: Status,
    details: Json,
    photo: Vec<u8>,
    note: Option<String>,
}

fn column(name: &str, kind: &str, logical: Option<&str>) -> Json {
    json!({ "field": name, "type": kind, "name": logical, "optional": true })
}

fn structure(name: &str, fields: &[Json]) -> Json {
    json!({ "field": name, "type": "struct", "name": name, "fields": fields, "optional": true })
}

fn envelope_schema() -> Json {
    let mut price = column("price", "bytes", Some("org.apache.kafka.connect.data.Decimal"));
    price["parameters"] = json!({ "scale": "2", "connect.decimal.precision": "10" });
    let parts = [json!({ "field": "scale", "type": "int32" }), json!({ "field": "value", "type": "bytes" })];
    let mut weight = structure("weight", &parts);
    weight["name"] = "io.debezium.data.VariableScaleDecimal".into();
    let columns = [
        price,
        weight,
        column("placed", "int64", Some("io.debezium.time.MicroTimestamp")),
        column("due", "int32", Some("io.debezium.time.Date")),
        column("status", "string", Some("io.debezium.data.Enum")),
        column("details", "string", Some("io.debezium.data.Json")),
        column("photo", "bytes", None),
        column("note", "string", None),
        column("unread", "string", None),
    ];
    structure("Envelope", &[structure("after", &columns), column("op", "string", None)])
}

fn row() -> Json {
    json!({
        "price": "BNI=", "weight": { "scale": 1, "value": "GQ==" }, "placed": 1_700_000_000_000_001_i64, "due": 19_676,
        "status": "paid", "details": r#"{"gift":true}"#, "photo": "AQI=", "note": null,
        "unread": "__debezium_unavailable_value",
    })
}

/// A topic as a connector writes it, and a table over it.
struct Captured {
    driver: TopologyTestDriver,
    /// `None` for `JsonConverter`.
    schema_type: Option<SchemaType>,
    registry: SerdeConfig,
}

impl Captured {
    fn start<K, V>(schema_type: Option<SchemaType>) -> Self
    where
        K: Data + Serialize + DeserializeOwned,
        V: Data + Serialize + DeserializeOwned,
    {
        let registry = SerdeConfig::for_url("mock://cdc").unwrap();
        let format =
            schema_type.map_or_else(CdcFormat::json, |_| CdcFormat::registered(registry.client.clone()));
        let builder = StreamsBuilder::new();
        let _orders: KTable<K, V> = builder.cdc_table("shop.orders", &format, "orders");
        Self { driver: TopologyTestDriver::new(&builder.build().unwrap()).unwrap(), schema_type, registry }
    }

    fn encode(&self, schema: &Json, payload: &Json) -> Bytes {
        let Some(schema_type) = self.schema_type else {
            return json!({ "schema": schema, "payload": payload }).to_string().into();
        };
        let mut schema = read_schema(schema, &Payload::default()).unwrap();
        schema.is_optional = false;
        let value = Payload::default().read(payload, &schema).unwrap();
        let mut options = Options::default();
        options.optional_for_nullables = true;
        let definition = export(&schema, schema_type, options).unwrap();
        let writer = self.registry.writer_schema("shop.orders", &definition).unwrap();
        let encoder = Encoder::new(Arc::new(schema), &writer.schema, None, options).unwrap();
        let mut output = [wire::header(writer.id).to_vec(), encoder.prefix()].concat();
        encoder.encode(&value, &mut output).unwrap();
        output.into()
    }

    fn key(&self, id: i64, kind: &str) -> Option<Bytes> {
        Some(self.encode(&structure("Key", &[column("id", kind, None)]), &json!({ "id": id })))
    }

    fn event(&self, operation: &str, after: &Json) -> Option<Bytes> {
        Some(self.encode(&envelope_schema(), &json!({ "op": operation, "after": after })))
    }

    fn pipe(&self, record: Record<Option<Bytes>, Option<Bytes>>) -> Result<(), TestDriverError> {
        self.driver.input_topic("shop.orders", nullable(bytes()), nullable(bytes())).pipe_queued(vec![record])
    }

    fn rows<K: Data, V: Data>(&self) -> Vec<(K, V)> {
        let entries = self.driver.key_value_store("orders").unwrap().all(9).unwrap();
        entries.into_iter().map(|entry| (entry.key, entry.value)).collect()
    }
}

#[test]
fn every_format_gives_the_rows_of_the_table() {
    for schema_type in [None, Some(SchemaType::Avro), Some(SchemaType::Json)] {
        let topic = Captured::start::<i64, Order>(schema_type);
        for id in 1..=3 {
            topic.pipe(Record::new(topic.key(id, "int32"), topic.event("r", &row()), 1)).unwrap();
        }
        // The key's column is widened, so its bytes change.
        topic.pipe(Record::new(topic.key(1, "int64"), topic.event("d", &Json::Null), 2)).unwrap();
        topic.pipe(Record::new(topic.key(2, "int64"), None, 2)).unwrap();
        let order = Order {
            price: "12.34".to_owned(),
            weight: 2.5,
            placed: "2023-11-14T22:13:20.000001".to_owned(),
            due: "2023-11-15".to_owned(),
            status: Status::Paid,
            details: json!({ "gift": true }),
            photo: vec![1, 2],
            note: None,
        };
        assert_eq!(topic.rows::<i64, Order>(), [(3, order)], "{schema_type:?}");
    }
}

#[test]
fn protobuf_has_exact_decimals_and_times_as_integers() {
    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Row {
        price: String,
        weight: String,
        placed: i64,
        note: Option<String>,
    }
    let topic = Captured::start::<i64, Row>(Some(SchemaType::Protobuf));
    topic.pipe(Record::new(topic.key(1, "int32"), topic.event("c", &row()), 1)).unwrap();
    let expected = Row {
        price: "12.34".to_owned(),
        weight: "2.5".to_owned(),
        placed: 1_700_000_000_000_001,
        note: None,
    };
    assert_eq!(topic.rows::<i64, Row>(), [(1, expected)]);
}

#[test]
fn a_key_can_be_a_struct_or_a_tuple() {
    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Key {
        id: i32,
    }
    let named = Captured::start::<Key, Order>(None);
    named.pipe(Record::new(named.key(7, "int32"), named.event("c", &row()), 1)).unwrap();
    assert_eq!(named.rows::<Key, Order>()[0].0, Key { id: 7 });

    let composite = Captured::start::<(String, i32), Order>(None);
    let schema = structure("Key", &[column("shop", "string", None), column("id", "int32", None)]);
    let key = composite.encode(&schema, &json!({ "id": 7, "shop": "north" }));
    let wider = || Record::new(Some(key.clone()), named.event("c", &row()), 1);
    assert!(named.pipe(wider()).unwrap_err().to_string().contains("has the column shop"));
    assert!(Captured::start::<i32, Order>(None).pipe(wider()).is_err());
    composite.pipe(Record::new(Some(key), composite.event("c", &row()), 1)).unwrap();
    assert_eq!(composite.rows::<(String, i32), Order>()[0].0, ("north".to_owned(), 7));
}

#[test]
fn an_event_that_cannot_be_applied_fails_the_task() {
    let topic = Captured::start::<i64, Order>(None);
    let key = topic.key(1, "int32");
    let mut toasted = row();
    toasted["note"] = "__debezium_unavailable_value".into();
    let mut without_price = row();
    without_price["price"] = Json::Null;
    let unwrapped = topic.encode(&envelope_schema()["fields"][0], &row());
    for (key, value, expected) in [
        (key.clone(), topic.event("u", &toasted), "note: the event omits this unchanged value"),
        (key.clone(), topic.event("u", &without_price), "price: invalid type"),
        (key.clone(), Some(unwrapped), "not a change event"),
        (
            key.clone(),
            Some(json!({ "op": "c", "after": row() }).to_string().into()),
            "CdcFormat::schemaless_json",
        ),
        (key, Some(Bytes::from_static(&[0, 0, 0, 0, 1, 2])), "CdcFormat::registered"),
        (None, topic.event("c", &row()), "needs a primary key"),
        (None, topic.event("t", &Json::Null), "a truncate event cannot be applied"),
    ] {
        let error =
            Captured::start::<i64, Order>(None).pipe(Record::new(key, value, 1)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    let truncate = Record::new(None, topic.event("t", &Json::Null), 1);
    topic.pipe(truncate.with_headers(Headers::default().with("tidemill.deletes.follow", ""))).unwrap();
}

#[test]
fn schemaless_events_keep_their_json_form() {
    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Price {
        price: f64,
        due: i32,
    }
    let builder = StreamsBuilder::new();
    let _prices: KTable<i32, Price> =
        builder.cdc_table("shop.orders", &CdcFormat::schemaless_json(), "orders");
    let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
    let event = r#"{"op": "c", "before": null, "after": {"id": 4, "price": "12.34", "due": 19676}}"#;
    driver.input_topic("shop.orders", bytes(), bytes()).pipe(r#"{"id": 4}"#.into(), event.into(), 1).unwrap();
    let stored = driver.key_value_store::<i32, Price>("orders").unwrap().get(&4).unwrap().unwrap();
    assert_eq!(stored.value, Price { price: 12.34, due: 19_676 });

    let key = r#"{"schema": {"type": "struct", "fields": []}, "payload": {"id": 4}}"#;
    let error =
        driver.input_topic("shop.orders", bytes(), bytes()).pipe(key.into(), event.into(), 1).unwrap_err();
    assert!(error.to_string().contains("read it with CdcFormat::json"), "{error}");
}

#[test]
fn a_tuple_key_needs_a_schema() {
    let builder = StreamsBuilder::new();
    let _rows: KTable<(i32, i32), Json> =
        builder.cdc_table("shop.orders", &CdcFormat::schemaless_json(), "orders");
    let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
    let input = driver.input_topic("shop.orders", bytes(), bytes());
    let error =
        input.pipe(r#"{"b": 1, "a": 2}"#.into(), r#"{"op": "c", "after": {}}"#.into(), 1).unwrap_err();
    assert!(error.to_string().contains("read them as a struct"), "{error}");
}

#[test]
fn a_null_document_is_none() {
    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Row {
        details: Option<Json>,
    }
    let topic = Captured::start::<i64, Row>(None);
    let mut row = row();
    row["details"] = "null".into();
    topic.pipe(Record::new(topic.key(1, "int32"), topic.event("c", &row), 1)).unwrap();
    assert_eq!(topic.rows::<i64, Row>(), [(1, Row { details: None })]);
}

#[test]
fn nan_column_is_read_as_a_string() {
    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Row {
        ratio: String,
    }
    let after = structure("after", &[column("ratio", "double", None)]);
    let schema = structure("Envelope", &[after, column("op", "string", None)]);
    let topic = Captured::start::<i64, Row>(None);
    let event = topic.encode(&schema, &json!({ "op": "c", "after": { "ratio": "NaN" } }));
    topic.pipe(Record::new(topic.key(1, "int32"), Some(event), 1)).unwrap();
    assert_eq!(topic.rows::<i64, Row>(), [(1, Row { ratio: "NaN".to_owned() })]);
}

#[test]
fn a_json_value_reads_every_column() {
    let topic = Captured::start::<i64, Json>(None);
    let mut row = row();
    row["unread"] = Json::Null;
    topic.pipe(Record::new(topic.key(1, "int32"), topic.event("c", &row), 1)).unwrap();
    let (_, stored) = topic.rows::<i64, Json>().remove(0);
    assert_eq!([&stored["photo"], &stored["price"]], [&json!([1, 2]), &json!("12.34")]);
}
