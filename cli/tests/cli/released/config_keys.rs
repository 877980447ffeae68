//! Every released configuration key is still recognised. Defaults and effects are not checked here.

use tidemill_broker::BrokerConfig;
use tidemill_client::{
    AdminConfig, ConsumerConfig, CreateTopicsOptions, NewTopic, ProducerConfig, Properties,
};
use tidemill_connect::WorkerConfig;
use tidemill_sql::SqlServerConfig;
use tidemill_streams::StreamsConfig;

use super::frozen::lines;
use super::servers::{admin, http};
use crate::connect::Worker;
use crate::process::Broker;

const PROBE: &str = "probe";
const UNKNOWN_KEY: &str = "no.such.key";

/// Sets `key` to an arbitrary string. A recognised key is either rejected for that value or consumed silently;
/// an unknown key causes a warning or is passed through.
fn is_recognised(component: &str, key: &str, kafka: &str) -> bool {
    let mut properties = Properties::from([("bootstrap.servers".to_owned(), kafka.to_owned())]);
    properties.insert(key.to_owned(), PROBE.to_owned());
    match component {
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
    for component in ["broker", "topic", "producer", "consumer", "admin", "worker", "streams", "sql"] {
        assert!(!is_recognised(component, UNKNOWN_KEY, broker.address()), "negative control of {component}");
    }
    let mut unknown = lines("lists/config-keys.txt");
    unknown.retain(|line| {
        let (component, key) = line.split_once(' ').unwrap();
        !is_recognised(component, key, broker.address())
    });
    assert!(unknown.is_empty(), "no longer recognised: {unknown:#?}");
}

#[test]
fn every_released_plugin_defines_its_keys() {
    let (broker, files) = (Broker::start(), tempfile::tempdir().unwrap());
    let worker = Worker::start(&broker, files.path());
    let address = worker.url.strip_prefix("http://").unwrap();
    for line in lines("lists/plugins.txt") {
        let mut words = line.split(' ');
        let class = words.next().unwrap();
        let (status, definitions) = http("GET", address, &format!("/connector-plugins/{class}/config"), "");
        assert_eq!(status, 200, "{class}");
        let is_defined = |key: &str| definitions.as_array().unwrap().iter().any(|found| found["name"] == key);
        assert_eq!(words.find(|key| !is_defined(key)), None, "{class}");
    }
}
