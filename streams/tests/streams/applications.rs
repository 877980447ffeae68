//! Tests the application lifecycle on a broker: processing, restart, restore, pause, failure and rebalancing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tidemill_streams::serde::{nullable, string};
use tidemill_streams::{
    Application, ApplicationState, BufferConfig, Consumed, Grouped, Materialized, Produced, StateError,
    StreamsBuilder, ThreadError, TimeWindows, Topology,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

const MINUTE: Duration = Duration::from_secs(60);

/// Counts words per minute. The input has no keys, so there is a repartition topic.
fn counting() -> Topology {
    let builder = StreamsBuilder::new();
    builder
        .stream("words", Consumed::with(nullable(string()), string()))
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()).named("by-word"))
        .windowed_by(TimeWindows::of_size(MINUTE).grace(MINUTE * 60))
        .count(Materialized::named("counts"))
        .to_stream()
        .to("word-counts", Produced::inherited());
    builder.build().unwrap()
}

/// 40 words a round, each of 10 words four times, over two minutes.
fn words() -> Vec<(String, i64)> {
    (0..40).map(|number| (format!("word-{}", number % 10), (number % 2) * 60_000)).collect()
}

fn produce_words(cluster: &Cluster) {
    let words = words();
    cluster.produce("words", words.iter().map(|(word, timestamp)| (word.as_str(), *timestamp)));
}

fn counts(application: &Application) -> BTreeMap<String, i64> {
    let store = application.window_store::<String, i64>("counts").unwrap();
    let entries = store.all(usize::MAX).unwrap_or_default();
    entries.into_iter().map(|entry| (entry.key.to_string(), entry.value)).collect()
}

fn expected_counts(rounds: i64) -> BTreeMap<String, i64> {
    let mut counts = BTreeMap::new();
    for (word, timestamp) in words() {
        *counts.entry(format!("[{word}@{timestamp}/{}]", timestamp + 60_000)).or_insert(0) += rounds;
    }
    counts
}

fn wait_for_counts(application: &Application, rounds: i64) {
    let expected = expected_counts(rounds);
    wait_for("the counts of all words", || counts(application), |counts| *counts == expected);
}

#[test]
fn records_go_through_repartition_topic_store_and_output_topic() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 2);
    cluster.create_topic("word-counts", 2);
    let application =
        cluster.start_application(&counting(), &cluster.config("counting", &cluster.state_dir("one")));
    produce_words(&cluster);
    wait_for_counts(&application, 1);
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    let mut latest = BTreeMap::new();
    for (key, value, _) in cluster.read_all("word-counts") {
        latest.insert(key.unwrap(), i64::from_be_bytes(value.unwrap().try_into().unwrap()));
    }
    assert_eq!(latest.len(), 10);
    assert!(latest.values().all(|count| *count == 4), "{latest:?}");
    let repartitioned = cluster.read_all("counting-by-word-repartition");
    assert_eq!(repartitioned.len(), 40);
    let changelog = cluster.read_all("counting-counts-changelog");
    assert!(
        changelog.iter().all(|(key, ..)| key.as_ref().unwrap().ends_with(&[0; 4])),
        "window keys end in a sequence"
    );
}

#[test]
fn restart_resumes_from_the_last_commit() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 2);
    cluster.create_topic("word-counts", 2);
    let config = cluster.config("counting", &cluster.state_dir("one"));
    for round in 1..=3 {
        let application = cluster.start_application(&counting(), &config);
        produce_words(&cluster);
        wait_for_counts(&application, round);
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
        assert_eq!(application.metrics().dropped_records, 0);
    }
    assert_eq!(cluster.read_all("counting-by-word-repartition").len(), 120);
}

#[test]
fn missing_local_state_is_restored_from_the_changelog() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 2);
    cluster.create_topic("word-counts", 2);
    let config = |instance: &str| {
        let mut config = cluster.config("counting", &cluster.state_dir(instance));
        // Simulates another machine, which must not wait for the first one's session to expire.
        config.static_membership = false;
        config
    };
    let application = cluster.start_application(&counting(), &config("one"));
    produce_words(&cluster);
    wait_for_counts(&application, 1);
    application.close(TIMEOUT);
    let application = cluster.start_application(&counting(), &config("two"));
    assert_eq!(counts(&application), expected_counts(1), "restored before anything was processed");
    produce_words(&cluster);
    wait_for_counts(&application, 2);
}

#[test]
fn state_ahead_of_a_recreated_changelog_is_discarded() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 2);
    cluster.create_topic("word-counts", 2);
    let config = cluster.config("counting", &cluster.state_dir("one"));
    let application = cluster.start_application(&counting(), &config);
    produce_words(&cluster);
    wait_for_counts(&application, 1);
    application.close(TIMEOUT);
    for (_, deleted) in cluster.admin().delete_topics(&["counting-counts-changelog"]).unwrap() {
        deleted.unwrap();
    }
    let application = cluster.start_application(&counting(), &config);
    assert_eq!(counts(&application), BTreeMap::new());
    produce_words(&cluster);
    wait_for_counts(&application, 1);
}

#[test]
fn paused_application_processes_nothing_until_resumed() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 2);
    cluster.create_topic("word-counts", 2);
    let config = cluster.config("counting", &cluster.state_dir("one"));
    let application = cluster.start_application(&counting(), &config);
    application.pause();
    produce_words(&cluster);
    produce_words(&cluster);
    // Another application has read everything by now.
    let other = cluster.start_application(&counting(), &cluster.config("other", &cluster.state_dir("two")));
    wait_for_counts(&other, 2);
    assert!(application.is_paused() && counts(&application).is_empty());
    assert_eq!(application.state(), ApplicationState::Running);
    application.resume();
    wait_for_counts(&application, 2);
}

#[test]
fn local_state_can_be_deleted_while_the_application_does_not_run() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 2);
    cluster.create_topic("word-counts", 2);
    let config = cluster.config("counting", &cluster.state_dir("one"));
    let application = cluster.start_application(&counting(), &config);
    produce_words(&cluster);
    wait_for_counts(&application, 1);
    let refused = Application::clean_up(&config).unwrap_err();
    assert!(matches!(refused, StateError::Locked { .. }), "{refused}");
    drop(application);
    Application::clean_up(&config).unwrap();
    assert!(!cluster.state_dir("one").join("counting/1_0").exists());
    let application = cluster.start_application(&counting(), &config);
    assert_eq!(counts(&application), expected_counts(1), "restored");
}

#[test]
fn two_threads_share_the_tasks() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 4);
    cluster.create_topic("word-counts", 2);
    let mut config = cluster.config("counting", &cluster.state_dir("one"));
    config.threads = 2;
    let application = cluster.start_application(&counting(), &config);
    produce_words(&cluster);
    wait_for_counts(&application, 1);
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
}

#[test]
fn panic_fails_only_the_application_and_restart_reprocesses() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 2);
    cluster.create_topic("word-counts", 2);
    let config = cluster.config("counting", &cluster.state_dir("one"));
    let poisoned = Arc::new(AtomicBool::new(true));
    let topology = {
        let builder = StreamsBuilder::new();
        let poisoned = Arc::clone(&poisoned);
        builder
            .stream("words", Consumed::with(nullable(string()), string()))
            .named("poison")
            .filter(move |_, word| {
                !(word == "word-7" && poisoned.load(Ordering::Relaxed)) || panic!("word-7 is poison")
            })
            .group_by(|_, word| word.clone(), Grouped::with(string(), string()).named("by-word"))
            .windowed_by(TimeWindows::of_size(MINUTE).grace(MINUTE * 60))
            .count(Materialized::named("counts"));
        builder.build().unwrap()
    };
    let application = cluster.start_application(&topology, &config);
    produce_words(&cluster);
    assert_eq!(application.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    let failure = application.failure().unwrap();
    assert!(matches!(*failure, ThreadError::Task(_)));
    assert!(failure.to_string().ends_with("node poison: user code panicked: word-7 is poison"), "{failure}");
    drop(application);
    poisoned.store(false, Ordering::Relaxed);
    let application = cluster.start_application(&topology, &config);
    wait_for(
        "every word counted, at least once each time",
        || counts(&application),
        |counts| counts.len() == 10 && counts.values().all(|count| *count >= 4),
    );
}

#[test]
fn errors_name_missing_source_and_mismatched_internal_topics() {
    let cluster = Cluster::start();
    let config = cluster.config("counting", &cluster.state_dir("one"));
    let error = Application::start(&counting(), &config).err().unwrap();
    assert_eq!(error.to_string(), "source topics do not exist: words; create them first");
    cluster.create_topic("words", 2);
    let nameless = StreamsBuilder::new();
    let words = nameless.stream("words", Consumed::with(string(), string()));
    words.group_by_key(Grouped::inherited()).count(Materialized::default());
    let mut strict = cluster.config("counting", &cluster.state_dir("one"));
    strict.explicit_names = true;
    let error = Application::start(&nameless.build().unwrap(), &strict).err().unwrap().to_string();
    assert!(error.contains("KSTREAM-AGGREGATE-STATE-STORE-0000000001; name them"), "{error}");
    cluster.create_topic("counting-counts-changelog", 1);
    let error = Application::start(&counting(), &config).err().unwrap().to_string();
    assert!(
        error.contains("counting-counts-changelog") && error.contains("1 partitions, expected 2"),
        "{error}"
    );
}

#[test]
fn locked_state_directory_rejects_a_second_application() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 1);
    let config = cluster.config("counting", &cluster.state_dir("one"));
    let _application = cluster.start_application(&counting(), &config);
    let error = Application::start(&counting(), &config).err().unwrap().to_string();
    assert!(error.contains("is used by another process"), "{error}");
}

#[test]
fn a_second_instance_takes_over_half_of_the_tasks_and_all_when_the_first_leaves() {
    let cluster = Cluster::start();
    cluster.create_topic("words", 2);
    cluster.create_topic("word-counts", 2);
    let config = |instance: &str| {
        let mut config = cluster.config("counting", &cluster.state_dir(instance));
        config.static_membership = false;
        config
    };
    let first = cluster.start_application(&counting(), &config("one"));
    produce_words(&cluster);
    wait_for_counts(&first, 1);
    let second = cluster.start_application(&counting(), &config("two"));
    let together = || {
        let mut together = counts(&first);
        together.extend(counts(&second));
        together
    };
    wait_for(
        "two owners of a part each",
        || (counts(&first), counts(&second)),
        |(first, second)| {
            !first.is_empty() && !second.is_empty() && first.keys().all(|key| !second.contains_key(key))
        },
    );
    produce_words(&cluster);
    wait_for("the counts of both", together, |counts| *counts == expected_counts(2));
    assert_eq!(first.close(TIMEOUT), ApplicationState::Stopped);
    wait_for_counts(&second, 2);
    produce_words(&cluster);
    wait_for_counts(&second, 3);
    assert_eq!(second.close(TIMEOUT), ApplicationState::Stopped);
}

#[test]
fn partition_time_survives_a_restart() {
    let builder = StreamsBuilder::new();
    let timeless = |word: &str| word == "timeless";
    let consumed =
        Consumed::with(nullable(string()), string()).timestamp_extractor(move |record, partition_time| {
            if timeless(&record.value) { partition_time } else { record.timestamp }
        });
    builder.stream("words", consumed).to("word-counts", Produced::inherited());
    let topology = builder.build().unwrap();
    let cluster = Cluster::start();
    cluster.create_topic("words", 1);
    cluster.create_topic("word-counts", 1);
    let config = cluster.config("timeless", &cluster.state_dir("one"));
    let times = || cluster.read_all("word-counts").into_iter().map(|row| row.2).collect::<Vec<i64>>();
    for (word, expected) in [("noon", vec![7]), ("timeless", vec![7, 7])] {
        let application = cluster.start_application(&topology, &config);
        cluster.produce("words", [(word, 7)]);
        wait_for("the word", || application.metrics().processed_records, |count| *count == 1);
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
        assert_eq!(times(), expected);
    }
}

#[test]
fn suppressed_results_survive_restarts_and_are_emitted_once() {
    let builder = StreamsBuilder::new();
    builder
        .stream("words", Consumed::with(string(), string()))
        .group_by_key(Grouped::inherited())
        .windowed_by(TimeWindows::of_size(MINUTE))
        .count(Materialized::default())
        .named("final")
        .suppress_until_window_closes(BufferConfig::unbounded())
        .to_stream()
        .to("word-counts", Produced::inherited());
    let topology = builder.build().unwrap();
    let cluster = Cluster::start();
    cluster.create_topic("words", 1);
    cluster.create_topic("word-counts", 1);
    let final_counts = || {
        let rows = cluster.read_all("word-counts").into_iter();
        rows.map(|(_, value, _)| i64::from_be_bytes(value.unwrap().try_into().unwrap())).collect::<Vec<_>>()
    };
    // Each instance starts with an empty state directory and restores the previous one's changelog.
    let rounds = [
        ("one", vec![("low", 0), ("high", 0), ("low", 1)], vec![]),
        ("two", vec![("low", 120_000)], vec![1, 2]),
        ("three", vec![("low", 240_000)], vec![1, 2, 1]),
    ];
    for (instance, words, expected) in rounds {
        let mut config = cluster.config("final", &cluster.state_dir(instance));
        config.static_membership = false;
        let application = cluster.start_application(&topology, &config);
        cluster.produce_keyed("words", words.iter().map(|(word, time)| (Some(*word), *word, *time)));
        let processed = u64::try_from(words.len()).unwrap();
        wait_for("all words", || application.metrics().processed_records, |count| *count == processed);
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped, "{:?}", application.failure());
        assert_eq!(final_counts(), expected);
    }
}
