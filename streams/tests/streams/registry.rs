//! Topologies over topics with registered schemas.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tidemill_client::{Producer, ProducerConfig, ProducerRecord, Serializer};
use tidemill_registry::{Registry, RegistryConfig};
use tidemill_registry_client::{SchemaDefinition, SchemaSerde, SchemaType, SerdeConfig, Side};
use tidemill_streams::serde::{
    Presence, Serde, SerdeError, bytes, from_registry, nullable, registered, string,
};
use tidemill_streams::{
    ApplicationState, Consumed, Headers, Materialized, Produced, Record, StreamsBuilder, TopologyTestDriver,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Order {
    item: String,
    #[serde(default)]
    note: String,
}

fn serde(url: &str, more_fields: &str) -> SchemaSerde<Order> {
    let schema = format!(
        r#"{{"type":"record","name":"Order","fields":[{{"name":"item","type":"string"}}{more_fields}]}}"#
    );
    let properties = [("schema.registry.url", url), ("max.retries", "0")];
    let config =
        SerdeConfig::from_properties(&properties.map(|(key, value)| (key.into(), value.into())).into());
    SchemaSerde::new(config.unwrap(), Side::Value, SchemaDefinition::new(SchemaType::Avro, schema)).unwrap()
}

#[test]
fn a_record_with_a_new_schema_waits_for_the_end_of_a_registry_outage() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 2);
    cluster.create_topic("items", 1);
    let start = |listen: &str| {
        Registry::start(RegistryConfig::new(&cluster.bootstrap_servers(), listen).unwrap()).unwrap()
    };
    let registry = start("127.0.0.1:0");
    let url = registry.url().to_owned();
    let address = registry.address().to_string();
    let builder = StreamsBuilder::new();
    builder
        .stream("orders", Consumed::with(string(), registered(serde(&url, ""), "orders")))
        .map_values(|order| order.item)
        .to("items", Produced::with(string(), string()));
    let config = cluster.config("items", &cluster.state_dir("a")).exactly_once();
    let application = cluster.start_application(&builder.build().unwrap(), &config);

    let record = |more_fields: &str, item: &str| {
        let order = Order { item: item.to_owned(), note: String::new() };
        let mut bytes = Vec::new();
        serde(&url, more_fields).write("orders", &order, &mut bytes).unwrap();
        ProducerRecord::new("orders").key("k").value(bytes)
    };
    let old = record("", "tea");
    let new = record(r#",{"name":"note","type":"string","default":""}"#, "rice");
    let producer = Producer::connect(ProducerConfig::new(&cluster.bootstrap_servers())).unwrap().blocking();
    let items = || Vec::from_iter(cluster.read_all("items").into_iter().filter_map(|row| row.1));
    producer.send(old).unwrap().wait().unwrap();
    wait_for("the first record is copied", items, |items| *items == [b"tea"]);

    drop(registry);
    producer.send(new).unwrap().wait().unwrap();
    let state = application.wait_until_stopped(std::time::Duration::from_secs(2));
    assert!(matches!(state, ApplicationState::Starting | ApplicationState::Running), "{state:?}");
    let _registry = start(&address);
    wait_for("both records are copied once", items, |items| *items == [&b"tea"[..], b"rice"]);
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
}

#[test]
fn readers_keep_the_producers_key_ids_and_subjects() {
    const ROWS: usize = 30;
    let cluster = Cluster::start();
    ["orders", "items", "joined"].iter().for_each(|topic| cluster.create_topic(topic, 3));
    let registry =
        Registry::start(RegistryConfig::new(&cluster.bootstrap_servers(), "127.0.0.1:0").unwrap()).unwrap();
    let config = SerdeConfig::for_url(registry.url()).unwrap();
    let keys = |attributes: &str| {
        let schema = format!(
            r#"{{"type":"record","name":"Key","fields":[{{"name":"item","type":"string"}}]{attributes}}}"#
        );
        SchemaSerde::<Order>::new(config.clone(), Side::Key, SchemaDefinition::new(SchemaType::Avro, schema))
            .unwrap()
    };
    let order = |item: &str| Order { item: item.to_owned(), note: String::new() };
    let producer_serdes = [
        keys(r#","connect.name":"Key""#),
        serde(registry.url(), r#",{"name":"note","type":"string","default":""}"#),
    ];
    let names: Vec<String> = (0..ROWS).map(|number| number.to_string()).collect();
    cluster.produce_all(names.iter().map(|name| {
        let [key, value] =
            producer_serdes.each_ref().map(|serde| serde.serialize("items", &order(name)).unwrap().unwrap());
        ProducerRecord::new("items").key(key).value(value)
    }));
    cluster.produce_keyed("orders", names.iter().map(|name| (Some(name.as_str()), name.as_str(), 1)));
    producer_serdes[1].serialize("joined", &order("earlier")).unwrap();

    let builder = StreamsBuilder::new();
    let values = |topic| registered(serde(registry.url(), ""), topic);
    let items = builder.table(
        "items",
        Consumed::with(registered(keys(""), "items"), values("items")),
        Materialized::named("items"),
    );
    builder
        .table("orders", Consumed::with(string(), string()), Materialized::named("orders"))
        .join_by_foreign_key(
            &items,
            move |_, item| Some(order(item)),
            |_, item| item.clone(),
            Materialized::with(values("items")),
        )
        .to_stream()
        .to("joined", Produced::with(string(), nullable(values("joined"))));
    let _application = cluster
        .start_application(&builder.build().unwrap(), &cluster.config("shop", &cluster.state_dir("a")));
    let joined = || BTreeSet::from_iter(cluster.read_all("joined").into_iter().map(|row| row.0)).len();
    wait_for("every order is joined", joined, |count| *count == ROWS);
    let versions = |subject| config.client.versions(subject, false).unwrap().len();
    assert_eq!(["items-key", "items-value", "joined-value"].map(versions), [1, 1, 2]);
}

#[test]
fn an_avro_topology_runs_on_the_driver_with_a_mock_registry() {
    let config = SerdeConfig::for_url("mock://orders").unwrap();
    assert!(from_registry::<Order>(&config, Side::Value, "orders").unwrap_err().is_not_found());
    let producer = serde("mock://orders", r#",{"name":"note","type":"string","default":""}"#);
    let order = Order { item: "tea".to_owned(), note: "green".to_owned() };
    let written = producer.serialize("orders", &order).unwrap().unwrap();

    let builder = StreamsBuilder::new();
    let orders = from_registry::<Order>(&config, Side::Value, "orders").unwrap();
    drop(builder.table("orders", Consumed::with(string(), orders), Materialized::named("latest")));
    let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
    driver.input_topic("orders", string(), bytes()).pipe("k".to_owned(), written, 1).unwrap();
    let stored = driver.key_value_store::<String, Order>("latest").unwrap().get(&"k".to_owned()).unwrap();
    assert_eq!(stored.unwrap().value.note, "green");
    assert_eq!(config.client.subjects(false).unwrap(), ["orders-value"]);
    assert_eq!(config.client.versions("orders-value", false).unwrap(), [1]);
    assert!(SerdeConfig::for_url("mock://other").unwrap().client.subjects(false).unwrap().is_empty());
}

#[test]
fn a_sink_adds_a_version_through_a_serde_that_wraps_another() {
    struct Wrapper<S>(S);
    impl<S: Serde<Order>> Serde<Order> for Wrapper<S> {
        fn serialize(&self, value: &Order, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
            self.0.serialize(value, output)
        }

        fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Order, SerdeError> {
            self.0.deserialize(bytes)
        }
    }
    const URL: &str = "mock://wrapped";
    let order = |item: String| Order { item, note: String::new() };
    let evolved =
        |topic| Wrapper(registered(serde(URL, r#",{"name":"note","type":"string","default":""}"#), topic));
    let builder = StreamsBuilder::new();
    let orders = builder.stream("items", Consumed::with(string(), string())).map_values(order);
    orders.to("fixed", Produced::with(string(), evolved("fixed")));
    orders.to_chosen(|_, _| "chosen".to_owned(), Produced::with(string(), evolved("chosen")));
    let _stored = orders
        .group_by_key(tidemill_streams::Grouped::with(string(), evolved("stored")))
        .reduce(|_, new| new.clone(), Materialized::named("orders"));
    let topics = ["fixed", "chosen", "stored"];
    for topic in topics {
        serde(URL, "").serialize(topic, &order("earlier".to_owned())).unwrap();
    }
    let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();
    driver.input_topic("items", string(), string()).pipe("a".to_owned(), "tea".to_owned(), 1).unwrap();
    let client = SerdeConfig::for_url(URL).unwrap().client;
    assert_eq!(
        topics.map(|topic| client.versions(&format!("{topic}-value"), false).unwrap().len()),
        [2, 2, 1]
    );
}

#[test]
fn a_schema_header_is_read_and_is_kept_only_with_unchanged_bytes() {
    let orders = || nullable(registered(serde("mock://headers", ""), "orders"));
    let builder = StreamsBuilder::new();
    builder
        .stream("orders", Consumed::with(string(), orders()))
        .map_values(|order| order.map_or_else(String::new, |order| order.item))
        .to("items", Produced::with(string(), string()));
    let raw = builder.stream("raw", Consumed::with(string(), bytes()));
    raw.to("copied", Produced::with(string(), bytes()));
    raw.map_values(|_| Some(Order { item: "rice".to_owned(), note: String::new() }))
        .to("rewritten", Produced::with(string(), orders()));
    let driver = TopologyTestDriver::new(&builder.build().unwrap()).unwrap();

    let order = Order { item: "tea".to_owned(), note: String::new() };
    let mut payload = serde("mock://headers", "").serialize("orders", &order).unwrap().unwrap();
    let headers = Headers::default().with("__value_schema_id", payload.split_to(5)).with("trace", "1");
    for topic in ["orders", "raw"] {
        let record = Record::new("k".to_owned(), payload.clone(), 0).with_headers(headers.clone());
        driver.input_topic(topic, string(), bytes()).pipe_queued(vec![record]).unwrap();
    }
    let result =
        |topic: &str| driver.output_topic(topic, string(), bytes()).read_records().unwrap().remove(0);
    let item = result("items");
    let trace = Headers::default().with("trace", "1");
    assert_eq!(item.value, "tea");
    assert_eq!(
        [item.headers, result("rewritten").headers, result("copied").headers],
        [trace.clone(), trace, headers]
    );
}
