//! Topologies over topics with registered schemas.

use serde::{Deserialize, Serialize};
use tidemill_client::{Producer, ProducerConfig, ProducerRecord};
use tidemill_registry::{Registry, RegistryConfig};
use tidemill_registry_client::{SchemaDefinition, SchemaSerde, SchemaType, SerdeConfig, Side};
use tidemill_streams::serde::{registered, string};
use tidemill_streams::{ApplicationState, Consumed, Produced, StreamsBuilder};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Order {
    item: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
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
    let (url, address) = (registry.url().to_owned(), registry.address().to_string());
    let builder = StreamsBuilder::new();
    builder
        .stream("orders", Consumed::with(string(), registered(serde(&url, ""), "orders")))
        .map_values(|order| order.item)
        .to("items", Produced::with(string(), string()));
    let config = cluster.config("items", &cluster.state_dir("a")).exactly_once();
    let application = cluster.start_application(&builder.build().unwrap(), &config);

    let record = |more_fields: &str, item: &str| {
        let (order, mut bytes) = (Order { item: item.to_owned(), note: String::new() }, Vec::new());
        serde(&url, more_fields).write("orders", &order, &mut bytes).unwrap();
        ProducerRecord::new("orders").key("k").value(bytes)
    };
    let (old, new) = (record("", "tea"), record(r#",{"name":"note","type":"string","default":""}"#, "rice"));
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
