//! Tests applications whose consumer group has lost its offsets.

use std::time::Duration;

use tidemill_client::{Producer, ProducerConfig, ProducerRecord};
use tidemill_streams::serde::string;
use tidemill_streams::{
    Application, Consumed, Grouped, Materialized, StreamsBuilder, StreamsConfig, Topology,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

const BACKUP_TOPIC: &str = "counting-tidemill-offsets-changelog";

fn counting() -> Topology {
    let builder = StreamsBuilder::new();
    builder
        .stream("words", Consumed::with(string(), string()))
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()).named("by-word"))
        .count(Materialized::named("counts"));
    builder.build().unwrap()
}

fn config(cluster: &Cluster, instance: &str) -> StreamsConfig {
    let mut config = cluster.config("counting", &cluster.state_dir(instance));
    config.client_properties.insert("tidemill.offsets.backup".to_owned(), "true".to_owned());
    config
}

fn produce_words(cluster: &Cluster) {
    cluster.produce_keyed("words", ["a", "b", "c", "d"].map(|key| (Some(key), "tide", 1)));
}

fn wait_for_count(application: &Application, expected: i64) {
    let store = application.key_value_store::<String, i64>("counts").unwrap();
    let count = || store.get(&"tide".to_owned()).ok().flatten().map(|entry| entry.value);
    wait_for("the count", count, |count| *count == Some(expected));
}

/// Counts four records, and then has four more while the group is gone.
fn lose_offsets(cluster: &Cluster, config: &StreamsConfig) {
    cluster.create_topic("words", 2);
    produce_words(cluster);
    let application = cluster.start_application(&counting(), config);
    wait_for_count(&application, 4);
    application.close(TIMEOUT);
    cluster.expire_groups();
    produce_words(cluster);
}

fn assert_continues(application: &Application) {
    wait_for_count(application, 8);
    application.close(TIMEOUT);
    // Each new record passes through the source and the repartition topic.
    assert_eq!(application.metrics().processed_records, 2 * 4);
}

#[test]
fn an_application_continues_at_the_offsets_of_its_backup() {
    let cluster = Cluster::start();
    lose_offsets(&cluster, &config(&cluster, "one"));
    let config = StreamsConfig { threads: 2, ..config(&cluster, "two") };
    assert_continues(&cluster.start_application(&counting(), &config));
}

#[test]
fn the_backup_of_an_aborted_transaction_is_ignored() {
    let cluster = Cluster::start();
    lose_offsets(&cluster, &config(&cluster, "one").exactly_once());
    let mut producer = ProducerConfig::new(&cluster.bootstrap_servers());
    producer.transactional_id = Some("aborting".to_owned());
    producer.linger = Duration::ZERO;
    let producer = Producer::connect(producer).unwrap().blocking();
    producer.init_transactions().unwrap();
    producer.begin_transaction().unwrap();
    for key in ["words-0", "words-1"] {
        let record =
            ProducerRecord::new(BACKUP_TOPIC).key(key).value(r#"{"version":1,"offset":0,"metadata":""}"#);
        producer.send(record).unwrap().wait().unwrap();
    }
    producer.abort_transaction().unwrap();
    assert_continues(&cluster.start_application(&counting(), &config(&cluster, "one").exactly_once()));
}

#[test]
fn a_backup_of_version_1_is_restored() {
    const VERSION_1: &str = r#"{"version":1,"topic_id":"TOPIC_ID","offset":3,"metadata":"AgAAAAAAAAAB"}"#;
    let cluster = Cluster::start();
    cluster.create_topic("words", 1);
    produce_words(&cluster);
    cluster.create_topic(BACKUP_TOPIC, 1);
    cluster.alter_topic(BACKUP_TOPIC, &[("cleanup.policy", "compact")]);
    let topic_id = cluster.admin().describe_topics(&["words"]).unwrap().remove(0).1.unwrap().id;
    let value = VERSION_1.replace("TOPIC_ID", &topic_id.to_string());
    cluster.produce_keyed(BACKUP_TOPIC, [(Some("words-0"), value.as_str(), 1)]);
    let application = cluster.start_application(&counting(), &config(&cluster, "one"));
    wait_for_count(&application, 1);
    application.close(TIMEOUT);
    assert_eq!(application.metrics().processed_records, 2);
}

#[test]
fn an_unreadable_backup_stops_the_application() {
    let cluster = Cluster::start();
    lose_offsets(&cluster, &config(&cluster, "one"));
    cluster.produce_keyed(BACKUP_TOPIC, [(Some("words-0"), r#"{"version":2}"#, 1)]);
    let application = Application::start(&counting(), &config(&cluster, "one")).unwrap();
    let failure = wait_for("the failure", || application.failure(), Option::is_some).unwrap().to_string();
    assert!(failure.contains(BACKUP_TOPIC) && failure.contains("words-0"), "{failure}");
}
