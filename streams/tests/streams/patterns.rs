//! Tests pattern subscriptions with existing, newly created and deleted topics.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::mpsc::sync_channel;

use tidemill_client::TopicPartition;
use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{
    Application, ApplicationState, Consumed, Grouped, Materialized, Produced, StartError, StreamsBuilder,
    StreamsConfig, Topology, TopologyError,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::{Cluster, Row};

const KEYS: [&str; 5] = ["a", "b", "c", "d", "e"];

/// Counts by key the records of all topics whose names start with `visits-`.
fn counting() -> Topology {
    let builder = StreamsBuilder::new();
    builder
        .stream_pattern("visits-.*", Consumed::with(string(), string()))
        .group_by_key(Grouped::inherited())
        .count(Materialized::named("counts"))
        .to_stream()
        .to("counted", Produced::with(string(), nullable(i64())));
    builder.build().unwrap()
}

fn config(cluster: &Cluster) -> StreamsConfig {
    let mut config = cluster.config("counting", &cluster.state_dir("one"));
    config.client_properties.insert("consumer.metadata.max.age.ms".to_owned(), "100".to_owned());
    config
}

fn produce(cluster: &Cluster, topic: &str) {
    cluster.produce_keyed(topic, KEYS.map(|key| (Some(key), "x", 1)));
}

fn wait_for_counts(application: &Application, expected: i64) {
    let counts = || {
        assert!(application.failure().is_none(), "{:?}", application.failure());
        let store = application.key_value_store::<String, i64>("counts").unwrap();
        let entries = store.all(usize::MAX).unwrap_or_default();
        entries.into_iter().map(|entry| (entry.key, entry.value)).collect::<BTreeMap<_, _>>()
    };
    let expected = BTreeMap::from(KEYS.map(|key| (key.to_owned(), expected)));
    wait_for("the counts of all keys", counts, |counts| *counts == expected);
}

/// The topics that the group reads, with their committed offsets.
fn committed(cluster: &Cluster) -> BTreeMap<String, i64> {
    let group = cluster.admin().describe_groups(&["counting"]).unwrap().remove(0).1.unwrap();
    let assigned: Vec<TopicPartition> =
        group.members.into_iter().flat_map(|member| member.assignment).collect();
    let offsets = cluster.admin().list_group_offsets("counting", None).unwrap();
    let mut topics = BTreeMap::new();
    for partition in assigned {
        let offset = offsets.get(&partition).map_or(0, |committed| committed.offset);
        *topics.entry(partition.topic.to_string()).or_insert(0) += offset;
    }
    topics
}

#[test]
fn a_topic_that_is_created_while_the_application_runs_is_read_and_counted_once() {
    for is_exactly_once in [false, true] {
        let cluster = Cluster::start();
        for topic in ["visits-pier", "unvisited", "counted"] {
            cluster.create_topic(topic, 2);
        }
        let config = config(&cluster);
        let config = if is_exactly_once { config.exactly_once() } else { config };
        let application = cluster.start_application(&counting(), &config);
        produce(&cluster, "visits-pier");
        wait_for_counts(&application, 1);

        cluster.create_topic("visits-quay", 2);
        produce(&cluster, "visits-quay");
        produce(&cluster, "unvisited");
        wait_for_counts(&application, 2);
        for topic in ["visits-pier", "visits-quay"] {
            produce(&cluster, topic);
        }
        wait_for_counts(&application, 4);
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped, "{:?}", application.failure());
        drop(application);

        // A restart resumes from the committed offsets of both topics.
        let application = cluster.start_application(&counting(), &config);
        produce(&cluster, "visits-quay");
        wait_for_counts(&application, 5);
    }
}

#[test]
fn deleted_topic_is_unassigned_and_others_continue() {
    for is_exactly_once in [false, true] {
        let cluster = Cluster::start();
        for topic in ["visits-pier", "visits-quay", "counted"] {
            cluster.create_topic(topic, 1);
        }
        let config = config(&cluster);
        let config = if is_exactly_once { config.exactly_once() } else { config };
        let application = cluster.start_application(&counting(), &config);
        produce(&cluster, "visits-pier");
        produce(&cluster, "visits-quay");
        wait_for_counts(&application, 2);
        let read = || committed(&cluster);
        let both = BTreeMap::from([("visits-pier".to_owned(), 5), ("visits-quay".to_owned(), 5)]);
        wait_for("a commit in both topics", read, |topics| *topics == both);

        for (_, deleted) in cluster.admin().delete_topics(&["visits-quay"]).unwrap() {
            deleted.unwrap();
        }
        produce(&cluster, "visits-pier");
        wait_for_counts(&application, 3);
        wait_for("one topic", read, |topics| *topics == BTreeMap::from([("visits-pier".to_owned(), 10)]));
        produce(&cluster, "visits-pier");
        wait_for_counts(&application, 4);
    }
}

#[test]
fn deleting_a_topic_during_processing_fails_no_thread() {
    for is_exactly_once in [false, true] {
        let cluster = Cluster::start();
        for topic in ["visits-pier", "visits-quay", "copied"] {
            cluster.create_topic(topic, 1);
        }
        let (reached, is_reached) = sync_channel(1);
        let (deletion, is_deleted) = sync_channel::<String>(0);
        let is_deleted = Mutex::new(is_deleted);
        let builder = StreamsBuilder::new();
        let visits = builder.stream_pattern("visits-.*", Consumed::with(string(), string()));
        let waits = move |_: &String, value: &String| {
            if value == "last" {
                drop(reached.try_send(value.clone()));
                // Blocks until the sender is dropped.
                drop(is_deleted.lock().unwrap().recv());
            }
        };
        visits.peek(waits).to("copied", Produced::with(string(), string()));
        let config = cluster.config("copying", &cluster.state_dir("one"));
        let config = if is_exactly_once { config.exactly_once() } else { config };
        let application = cluster.start_application(&builder.build().unwrap(), &config);
        cluster.produce_keyed("visits-quay", [(Some("a"), "last", 1)]);
        is_reached.recv_timeout(TIMEOUT).unwrap();
        cluster.admin().delete_topics(&["visits-quay"]).unwrap().remove(0).1.unwrap();
        drop(deletion);
        cluster.produce_keyed("visits-pier", [(Some("a"), "next", 2)]);
        let copied = || {
            assert!(application.failure().is_none(), "{:?}", application.failure());
            cluster.read_all("copied")
        };
        let is_next = |(_, value, _): &Row| value.as_deref() == Some(b"next".as_slice());
        wait_for("the record of the other topic", copied, |rows| rows.iter().any(is_next));
    }
}

#[test]
fn overlapping_patterns_fail_at_run_time_and_at_startup() {
    let cluster = Cluster::start();
    for topic in ["visits-pier", "all"] {
        cluster.create_topic(topic, 1);
    }
    let builder = StreamsBuilder::new();
    for pattern in ["visits-.*", ".*-quay"] {
        let visits = builder.stream_pattern(pattern, Consumed::with(string(), string()));
        visits.to("all", Produced::with(string(), string()));
    }
    let topology = builder.build().unwrap();
    let application = cluster.start_application(&topology, &config(&cluster));
    cluster.create_topic("visits-quay", 1);
    assert_eq!(application.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    let failure = application.failure().unwrap().to_string();
    assert!(failure.starts_with("topic visits-quay is read by two sources"), "{failure}");
    drop(application);

    let refused = Application::start(&topology, &config(&cluster)).err().unwrap();
    let twice = TopologyError::TopicReadTwice { topic: "visits-quay".to_owned() };
    assert!(matches!(&refused, StartError::Topology(error) if *error == twice), "{refused}");
}

#[test]
fn stateful_pattern_source_requires_a_fixed_partition_count() {
    let cluster = Cluster::start();
    let refused = Application::start(&counting(), &config(&cluster)).err().unwrap();
    assert_eq!(refused.to_string(), "source topics do not exist: visits-.*; create them first");
    cluster.create_topic("visits-pier", 1);
    cluster.create_topic("counted", 1);
    let application = cluster.start_application(&counting(), &config(&cluster));
    cluster.create_topic("visits-quay", 2);
    assert_eq!(application.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    let failure = application.failure().unwrap().to_string();
    assert!(
        failure.starts_with("partition visits-quay-1 was added after startup: restart the application"),
        "{failure}"
    );
}

#[test]
fn aligned_tasks_do_not_wait_for_a_deleted_topic() {
    let cluster = Cluster::start();
    cluster.create_topic("visits-few", 2);
    cluster.create_topic("visits-many", 4);
    let builder = StreamsBuilder::new();
    builder.stream_pattern("visits-.*", Consumed::with(string(), string())).for_each(|_, _| {});
    let mut config = config(&cluster);
    config.client_properties.insert("tidemill.task.alignment".to_owned(), "true".to_owned());
    let application = cluster.start_application(&builder.build().unwrap(), &config);
    cluster.admin().delete_topics(&["visits-many"]).unwrap();
    wait_for("the rebalance", || committed(&cluster), |topics| topics.keys().eq(["visits-few"]));
    produce(&cluster, "visits-few");
    wait_for("the records", || application.metrics().processed_records, |count| *count == 5);
}
