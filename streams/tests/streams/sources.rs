//! Tests source topics: timestamp ordering across topics, undecodable records, and purging of repartition
//! topics.

use std::time::Duration;

use tidemill_client::{OffsetSpec, TopicPartition, murmur2_partition};
use tidemill_streams::serde::{i64, string};
use tidemill_streams::{
    Consumed, DeserializationExceptionHandler, Grouped, Joined, Materialized, Produced, StreamsBuilder,
    StreamsConfig,
};
use tidemill_testkit::wait_for;

use crate::cluster::Cluster;

#[test]
fn a_stream_waits_for_older_rows_of_the_table_it_is_joined_with() {
    const ROWS: i64 = 3_000;
    let cluster = Cluster::start();
    for topic in ["orders", "customers", "addressed"] {
        cluster.create_topic(topic, 1);
    }
    let names: Vec<String> = (0..ROWS).map(|number| format!("customer-{number}")).collect();
    let rows = names.iter().zip(0..).map(|(name, timestamp)| (Some(name.as_str()), "here", timestamp));
    cluster.produce_keyed("customers", rows);
    cluster.produce_keyed("orders", names.iter().map(|name| (Some(name.as_str()), "order", ROWS)));

    let builder = StreamsBuilder::new();
    let orders = builder.stream("orders", Consumed::with(string(), string()));
    let customers = builder.table("customers", Consumed::with(string(), string()), Materialized::default());
    orders
        .join_table(&customers, |_, place| place.clone(), Joined::inherited())
        .to("addressed", Produced::with(string(), string()));
    let mut config = cluster.config("addressing", &cluster.state_dir("one"));
    // Small fetches, so that the orders arrive long before the last customer.
    for (key, value) in [("consumer.max.partition.fetch.bytes", "2000"), ("consumer.max.poll.records", "50")]
    {
        config.client_properties.insert(key.to_owned(), value.to_owned());
    }
    let application = cluster.start_application(&builder.build().unwrap(), &config);
    let processed = || application.metrics().processed_records;
    wait_for("all records", processed, |processed| *processed == 2 * ROWS.unsigned_abs());
    drop(application);
    assert_eq!(cluster.read_all("addressed").len(), names.len());
}

#[test]
fn topics_with_different_partition_counts_can_be_merged() {
    let cluster = Cluster::start();
    for (topic, partitions) in [("narrow", 1), ("wide", 3), ("merged", 1)] {
        cluster.create_topic(topic, partitions);
    }
    let builder = StreamsBuilder::new();
    let [narrow, wide] =
        ["narrow", "wide"].map(|topic| builder.stream(topic, Consumed::with(string(), string())));
    narrow.merge(&wide).to("merged", Produced::with(string(), string()));
    let topology = builder.build().unwrap();
    for config in [
        cluster.config("once", &cluster.state_dir("one")).exactly_once(),
        cluster.config("at-least-once", &cluster.state_dir("two")),
    ] {
        let application = cluster.start_application(&topology, &config);
        for topic in ["narrow", "wide"] {
            cluster.produce_keyed(topic, ["a", "b", "c", "d", "e"].map(|key| (Some(key), "value", 1)));
        }
        let processed = || application.metrics().processed_records;
        wait_for("all records", processed, |processed| *processed >= 10);
    }
}

#[test]
fn task_does_not_idle_for_a_nonexistent_partition() {
    let cluster = Cluster::start();
    for (topic, partitions) in [("narrow", 1), ("wide", 2), ("merged", 1)] {
        cluster.create_topic(topic, partitions);
    }
    let builder = StreamsBuilder::new();
    let [narrow, wide] =
        ["narrow", "wide"].map(|topic| builder.stream(topic, Consumed::with(string(), string())));
    narrow.merge(&wide).to("merged", Produced::with(string(), string()));
    let config = cluster.config("merging", &cluster.state_dir("one"));
    let config = StreamsConfig { max_task_idle: Some(Duration::from_secs(3_600)), ..config };
    let application = cluster.start_application(&builder.build().unwrap(), &config);
    let mut keys = (0..).map(|number: u32| number.to_string());
    let key = keys.find(|key| murmur2_partition(key.as_bytes(), 2) == 1).unwrap();
    cluster.produce_keyed("wide", [(Some(key.as_str()), "value", 1)]);
    wait_for("the record", || application.metrics().processed_records, |processed| *processed == 1);
}

#[test]
fn undecodable_records_are_skipped_and_dead_lettered_if_configured() {
    let cluster = Cluster::start();
    for topic in ["numbers", "halved", "dead-letters"] {
        cluster.create_topic(topic, 1);
    }
    let builder = StreamsBuilder::new();
    builder
        .stream("numbers", Consumed::with(string(), i64()))
        .map_values(|number| number >> 1)
        .to("halved", Produced::with(string(), i64()));
    let handler = DeserializationExceptionHandler::LogAndContinue {
        dead_letter_topic: Some("dead-letters".to_owned()),
    };
    let config = StreamsConfig {
        deserialization_exceptions: handler,
        ..cluster.config("halving", &cluster.state_dir("one"))
    };
    let application = cluster.start_application(&builder.build().unwrap(), &config);
    // Any eight bytes decode as an `i64`.
    let values = ["eight---", "four", "letters-", "", "anything"];
    cluster.produce_keyed("numbers", values.iter().map(|value| (Some("a"), *value, 7)));
    wait_for("the last one", || application.metrics(), |metrics| metrics.processed_records == 3);
    assert_eq!(application.metrics().dropped_records, 2);
    drop(application);
    assert_eq!(cluster.read_all("halved").len(), 3);
    let letter = |value: &[u8]| (Some(b"a".to_vec()), Some(value.to_vec()), 7);
    assert_eq!(cluster.read_all("dead-letters"), [letter(b"four"), letter(b"")]);
}

#[test]
fn committed_records_of_repartition_topics_are_deleted() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 1);
    let builder = StreamsBuilder::new();
    builder
        .stream("words", Consumed::with(tidemill_streams::serde::nullable(string()), string()))
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()).named("by-word"))
        .count(Materialized::named("counts"));
    let config = StreamsConfig {
        purge_interval: Duration::from_millis(10),
        ..cluster.config("counting", &cluster.state_dir("one"))
    };
    let _application = cluster.start_application(&builder.build().unwrap(), &config);
    let admin = cluster.admin();
    let beginning = || {
        // Commits, and so purges, only happen after new input.
        cluster.produce("words", [("tide", 1), ("mill", 2)]);
        let partition = TopicPartition::new("counting-by-word-repartition", 0);
        let wanted = [(partition, OffsetSpec::Earliest)].into();
        let found = admin.list_offsets(&wanted).unwrap().remove(0).1.unwrap();
        found.map_or(0, |found| found.offset)
    };
    wait_for("a later beginning", beginning, |offset| *offset > 10);
}
