//! Tests tables that are restored from their source topics instead of a changelog
//! (`reuse.ktable.source.topics`).

use std::collections::BTreeMap;
use std::path::Path;

use tidemill_client::NewTopic;
use tidemill_streams::serde::{parsed, string};
use tidemill_streams::{
    Application, Consumed, DeserializationExceptionHandler, Materialized, StartError, StateError,
    StreamsBuilder, StreamsConfig, Topology, TopologyTestDriver,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;
use crate::expired_changelogs::age_state;

fn levels() -> Topology {
    levels_of("reuse.ktable.source.topics")
}

/// Keeps the latest level of each place.
fn levels_of(optimization: &str) -> Topology {
    let builder = StreamsBuilder::optimized_by(optimization.parse().unwrap());
    builder.table("levels", Consumed::with(string(), parsed::<i64>()), Materialized::named("kept"));
    builder.build().unwrap()
}

fn cluster() -> Cluster {
    let cluster = Cluster::start();
    let levels = NewTopic::new("levels", 1).config("cleanup.policy", "compact");
    for (_, created) in cluster.admin().create_topics(vec![levels]).unwrap() {
        created.unwrap();
    }
    cluster
}

/// The configuration of a dynamic group member.
fn config(cluster: &Cluster, state_dir: &Path) -> StreamsConfig {
    StreamsConfig { static_membership: false, ..cluster.config("harbour", state_dir) }
}

fn kept(application: &Application) -> BTreeMap<String, i64> {
    let store = application.key_value_store::<String, i64>("kept").unwrap().with_stale_stores();
    let entries = store.all(usize::MAX).unwrap_or_default();
    entries.into_iter().map(|entry| (entry.key, entry.value)).collect()
}

fn rows(rows: &[(&str, i64)]) -> BTreeMap<String, i64> {
    rows.iter().map(|(place, level)| ((*place).to_owned(), *level)).collect()
}

#[test]
fn source_table_is_restored_up_to_the_committed_offset() {
    let cluster = cluster();
    let application = cluster.start_application(&levels(), &config(&cluster, &cluster.state_dir("one")));
    cluster.produce_keyed("levels", [(Some("pier"), "4", 1), (Some("quay"), "7", 2)]);
    let both = rows(&[("pier", 4), ("quay", 7)]);
    wait_for("both levels", || kept(&application), |kept| *kept == both);
    application.close(TIMEOUT);
    cluster.produce_keyed("levels", [(Some("pier"), "5", 3)]);

    // This instance starts with an empty state directory.
    let application = cluster.start_application(&levels(), &config(&cluster, &cluster.state_dir("two")));
    let latest = rows(&[("pier", 5), ("quay", 7)]);
    wait_for("the level that came meanwhile", || kept(&application), |kept| *kept == latest);
    assert_eq!(application.metrics().processed_records, 1, "the others were restored");
    let topics = cluster.admin().list_topics().unwrap();
    assert!(
        topics.iter().all(|topic| !topic.name.ends_with("-changelog") || topic.name.contains("-topology-")),
        "{topics:?}"
    );
}

#[test]
fn skipped_record_is_also_skipped_by_restore() {
    let cluster = cluster();
    let config = |instance: &str| StreamsConfig {
        deserialization_exceptions: DeserializationExceptionHandler::LogAndContinue {
            dead_letter_topic: None,
        },
        ..config(&cluster, &cluster.state_dir(instance))
    };
    let application = cluster.start_application(&levels(), &config("one"));
    cluster.produce_keyed("levels", [(Some("pier"), "4", 1), (Some("pier"), "high", 2)]);
    wait_for("the record", || application.metrics().dropped_records, |dropped| *dropped == 1);
    application.close(TIMEOUT);
    let application = cluster.start_application(&levels(), &config("two"));
    assert_eq!(kept(&application), rows(&[("pier", 4)]));
    assert_eq!(application.metrics().processed_records, 0);
}

#[test]
fn standby_of_a_source_table_follows_the_active_task() {
    let cluster = cluster();
    let config = |instance: &str| StreamsConfig {
        standby_replicas: 1,
        ..config(&cluster, &cluster.state_dir(instance))
    };
    let applications = ["one", "two"].map(|instance| cluster.start_application(&levels(), &config(instance)));
    for level in [4, 5] {
        cluster.produce_keyed("levels", [(Some("pier"), level.to_string().as_str(), 1)]);
        let both = [rows(&[("pier", level)]), rows(&[("pier", level)])];
        wait_for("the level in both", || applications.each_ref().map(kept), |kept| *kept == both);
    }
    let lags = || applications.each_ref().map(|application| application.standby_lags("kept"));
    let is_one_without_lag = |lags: &[BTreeMap<i32, i64>; 2]| {
        lags.iter().flatten().map(|(partition, lag)| (*partition, *lag)).collect::<Vec<_>>() == [(0, 0)]
    };
    wait_for("one copy without lag", lags, is_one_without_lag);
}

#[test]
fn changelog_state_is_not_reused_for_a_source_table() {
    let cluster = cluster();
    let config = config(&cluster, &cluster.state_dir("one"));
    cluster.start_application(&levels_of("none"), &config).close(TIMEOUT);
    let refused = Application::start(&levels(), &config).err().unwrap();
    assert!(matches!(refused, StartError::State(StateError::ChangedStore { .. })), "{refused}");
}

#[test]
fn source_table_writes_no_changelog() {
    let driver = TopologyTestDriver::new(&levels()).unwrap();
    driver.input_topic("levels", string(), parsed::<i64>()).pipe("pier".to_owned(), 4, 0).unwrap();
    let kept = driver.key_value_store::<String, i64>("kept").unwrap();
    assert_eq!(kept.get(&"pier".to_owned()).unwrap().map(|entry| entry.value), Some(4));
    for topic in ["levels", "test-driver-kept-changelog"] {
        let written = driver.output_topic(topic, string(), string()).read_values().unwrap();
        assert_eq!(written, [] as [String; 0], "{topic}");
    }
}

#[test]
fn old_state_is_not_reused_if_the_source_topic_has_unprocessed_records() {
    let cluster = cluster();
    let config = config(&cluster, &cluster.state_dir("one"));
    let application = cluster.start_application(&levels(), &config);
    cluster.produce_keyed("levels", [(Some("pier"), "4", 1)]);
    wait_for("the level", || kept(&application), |kept| *kept == rows(&[("pier", 4)]));
    application.close(TIMEOUT);
    age_state(&config);
    // The row is gone from the topic, as it is after compaction has removed its tombstone.
    cluster.expire_records("levels");
    cluster.produce_keyed("levels", [(Some("quay"), "7", 2)]);
    let application = cluster.start_application(&levels(), &config);
    wait_for("only the later level", || kept(&application), |kept| *kept == rows(&[("quay", 7)]));
}
