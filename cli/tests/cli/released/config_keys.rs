//! Every released configuration key is still recognised. Defaults and effects are not checked here.

use std::collections::BTreeSet;

use tidemill_broker::BrokerConfig;
use tidemill_client::{
    AdminConfig, ConsumerConfig, CreateTopicsOptions, NewTopic, ProducerConfig, Properties, keys,
};
use tidemill_config::{Catalog, Status};
use tidemill_connect::WorkerConfig;
use tidemill_sql::SqlServerConfig;
use tidemill_streams::StreamsConfig;

use super::frozen::list;
use super::servers::{admin, json_client};
use crate::connect::Worker;
use crate::process::Broker;

const PROBE: &str = "probe";
const UNKNOWN_KEY: &str = "no.such.key";

/// The catalog covers keys that cause a warning when they are set alone, such as `ssl.*` without a TLS listener.
fn is_recognised(component: &str, key: &str, kafka: &str) -> bool {
    is_honoured(component, key) || is_consumed(component, key, kafka)
}

/// Returns whether the component's catalog declares that `key` takes effect.
fn is_honoured(component: &str, key: &str) -> bool {
    let catalog: &Catalog = match component {
        "broker" => &tidemill_broker::config::registry::BROKER,
        "producer" => &keys::PRODUCER,
        "consumer" => &keys::CONSUMER,
        "admin" => &keys::ADMIN,
        "worker" => &tidemill_connect::CONFIG_KEYS,
        "streams" => &tidemill_streams::CONFIG_KEYS,
        "sql" => &tidemill_sql::CONFIG_KEYS,
        "registry" => &tidemill_registry::KEYS,
        "console" => &tidemill_console::KEYS,
        "registry-client" => &tidemill_registry_client::CLIENT_KEYS,
        "serde" => &tidemill_registry_client::SERDE_KEYS,
        _ => return false,
    };
    catalog.find(key).is_some_and(|declared| declared.status == Status::Honoured)
}

/// Sets `key` to an arbitrary string. A recognised key is either rejected for that value or consumed silently;
/// an unknown key causes a warning or is passed through.
fn is_consumed(component: &str, key: &str, kafka: &str) -> bool {
    let mut properties = Properties::from([("bootstrap.servers".to_owned(), kafka.to_owned())]);
    properties.insert(key.to_owned(), PROBE.to_owned());
    match component {
        // Their configurations do not expose their warnings.
        "registry" | "console" | "registry-client" | "serde" => false,
        "broker" => BrokerConfig::from_properties([(key.to_owned(), PROBE.to_owned())].into())
            .map_or(true, |config| config.warnings.is_empty()),
        "producer" => ProducerConfig::from_properties(&properties).map_or(true, |c| c.warnings.is_empty()),
        "consumer" => ConsumerConfig::from_properties(&properties).map_or(true, |c| c.warnings.is_empty()),
        "admin" => AdminConfig::from_properties(&properties).map_or(true, |c| c.warnings.is_empty()),
        // A warning that quotes the value, such as an unknown converter class, shows that the key was read.
        "worker" => WorkerConfig::from_properties(&properties)
            .map_or(true, |c| c.warnings.iter().all(|warning| warning.contains(PROBE))),
        "streams" => {
            properties.entry("application.id".to_owned()).or_insert_with(|| "application".to_owned());
            StreamsConfig::from_properties(&properties)
                .map_or(true, |c| !c.client_properties.contains_key(key))
        }
        "sql" => SqlServerConfig::from_properties(&properties).map_or(true, |c| c.warnings().is_empty()),
        // The broker rejects an unknown topic key too, but with the same message for every value.
        "topic" => {
            let admin = admin(kafka);
            let response = |value: &str| {
                let topics = vec![NewTopic::new("topic", 1).config(key, value)];
                let results = admin.create_topics_with(topics, CreateTopicsOptions { validate_only: true });
                results.unwrap().remove(0).1.err().map(|error| error.to_string())
            };
            response(PROBE).is_none_or(|error| Some(error) != response("other"))
        }
        _ => panic!("unknown component {component}"),
    }
}

#[test]
fn every_released_key_is_recognised() {
    let broker = Broker::start();
    let mut unknown = list("config-keys.txt");
    let components: BTreeSet<&str> = unknown.iter().filter_map(|line| line.split(' ').next()).collect();
    for component in components {
        assert!(!is_recognised(component, UNKNOWN_KEY, broker.address()), "negative control of {component}");
    }
    unknown.retain(|line| {
        let (component, key) = line.split_once(' ').unwrap();
        !is_recognised(component, key, broker.address())
    });
    assert!(unknown.is_empty(), "no longer recognised: {unknown:#?}");
}

#[test]
fn every_released_plugin_defines_its_keys() {
    let broker = Broker::start();
    let files = tempfile::tempdir().unwrap();
    let worker = Worker::start(&broker, files.path());
    let connect = json_client(&worker.url);
    for line in list("plugins.txt") {
        let mut words = line.split(' ');
        let class = words.next().unwrap();
        let response = connect.get(&format!("/connector-plugins/{class}/config"));
        assert_eq!(response.status, 200, "{class}");
        let definitions = response.json();
        let is_defined = |key: &str| definitions.as_array().unwrap().iter().any(|found| found["name"] == key);
        assert_eq!(words.find(|key| !is_defined(key)), None, "{class}");
    }
}
