//! Tests that exactly-once processing applies each record once to state, repartition topics and committed
//! output, across restarts, crashes, rebalances and fencing.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tidemill_client::{Producer, ProducerConfig};
use tidemill_streams::serde::{i64, nullable, parsed, string};
use tidemill_streams::{
    Application, ApplicationState, Consumed, DeserializationExceptionHandler, Grouped, Materialized,
    Produced, StreamsBuilder, StreamsConfig, Topology,
};
use tidemill_testkit::{TIMEOUT, wait_for};

use crate::cluster::Cluster;

const WORDS: usize = 10;

/// Counts words after a repartition topic. `meets` is called for each input word and may panic.
fn counting(meets: impl Fn(&str) + Send + Sync + 'static) -> Topology {
    let builder = StreamsBuilder::new();
    let words = builder.stream("words", Consumed::with(nullable(string()), string()));
    words
        .peek(move |_, word| meets(word))
        .group_by(|_, word| word.clone(), Grouped::with(string(), string()).named("by-word"))
        .count(Materialized::named("counts"))
        .to_stream()
        .to("word-counts", Produced::with(string(), nullable(i64())));
    builder.build().unwrap()
}

fn cluster() -> Cluster {
    let cluster = Cluster::start();
    cluster.create_topic("words", 2);
    cluster.create_topic("word-counts", 2);
    cluster
}

fn config(cluster: &Cluster) -> StreamsConfig {
    let config = cluster.config("counting", &cluster.state_dir("one"));
    StreamsConfig { commit_interval: config.commit_interval, ..config.exactly_once() }
}

fn produce(cluster: &Cluster, times: usize) {
    let words: Vec<String> = (0..times * WORDS).map(|number| format!("word-{}", number % WORDS)).collect();
    cluster.produce("words", words.iter().map(|word| (word.as_str(), 1)));
}

fn counts(application: &Application) -> BTreeMap<String, i64> {
    let store = application.key_value_store::<String, i64>("counts").unwrap();
    let entries = store.all(usize::MAX).unwrap_or_default();
    entries.into_iter().map(|entry| (entry.key, entry.value)).collect()
}

fn expected(times: usize) -> BTreeMap<String, i64> {
    (0..WORDS).map(|word| (format!("word-{word}"), i64::try_from(times).unwrap())).collect()
}

/// Waits until the total is reached, then checks that every word has exactly this count.
fn wait_for_counts(application: &Application, times: usize) {
    let total = |counts: &BTreeMap<String, i64>| counts.values().sum::<i64>();
    let counts = |application: &Application| {
        assert!(application.failure().is_none(), "{:?}", application.failure());
        counts(application)
    };
    let wanted = total(&expected(times));
    let reached = wait_for("all counts", || counts(application), |counts| total(counts) >= wanted);
    assert_eq!(reached, expected(times));
}

fn committed_records(cluster: &Cluster, topic: &str) -> usize {
    cluster.read_all(topic).len()
}

#[test]
fn records_count_once_through_restarts() {
    let cluster = cluster();
    // Deleting the state directory changes the process id, and a static member would then wait for the old
    // session.
    let config = StreamsConfig { static_membership: false, ..config(&cluster) };
    for round in 1..=3 {
        let application = cluster.start_application(&counting(|_| {}), &config);
        produce(&cluster, 4);
        wait_for_counts(&application, 4 * round);
        assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    }
    assert_eq!(committed_records(&cluster, "counting-by-word-repartition"), 12 * WORDS);
    std::fs::remove_dir_all(cluster.state_dir("one")).unwrap();
    let application = cluster.start_application(&counting(|_| {}), &config);
    assert_eq!(counts(&application), expected(12), "restored from what was committed");
}

#[test]
fn records_count_once_across_crashes() {
    let cluster = cluster();
    let met = Arc::new(AtomicUsize::new(0));
    for crash in 1..=4 {
        let counter = Arc::clone(&met);
        let topology = counting(move |_| {
            // Crash mid-stream, after most records have already been forwarded.
            assert!(counter.fetch_add(1, Ordering::Relaxed) != crash * 37, "crash");
        });
        // Records left from the previous round may crash the application before it is seen running.
        let application = Application::start(&topology, &config(&cluster)).unwrap();
        produce(&cluster, 10);
        assert_eq!(application.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
        met.store(0, Ordering::Relaxed);
    }
    let application = cluster.start_application(&counting(|_| {}), &config(&cluster));
    wait_for_counts(&application, 40);
    application.close(TIMEOUT);
    assert_eq!(committed_records(&cluster, "counting-by-word-repartition"), 40 * WORDS);
}

#[test]
fn records_count_once_while_instances_come_and_go() {
    const ROUNDS: usize = 12;
    let cluster = cluster();
    let config = |instance: &str| {
        let config = config(&cluster);
        StreamsConfig { static_membership: false, state_dir: cluster.state_dir(instance), ..config }
    };
    let mut running = vec![cluster.start_application(&counting(|_| {}), &config("0"))];
    for round in 1..=ROUNDS {
        // Do not wait, so that tasks move while records are in flight.
        produce(&cluster, 20);
        if round % 4 == 0 {
            running.remove(0).close(TIMEOUT);
        } else if round % 2 == 0 {
            let next = Application::start(&counting(|_| {}), &config(&round.to_string()));
            running.push(next.unwrap());
        }
        let in_all = || {
            for application in &running {
                assert!(application.failure().is_none(), "{:?}", application.failure());
            }
            running.iter().flat_map(counts).collect::<BTreeMap<String, i64>>().values().sum::<i64>()
        };
        let enough = i64::try_from((round - 1) * 20 * WORDS).unwrap();
        wait_for("the round before", in_all, |total| *total >= enough);
    }
    assert_eq!(running.len(), 1);
    wait_for_counts(&running[0], ROUNDS * 20);
    drop(running);
    assert_eq!(committed_records(&cluster, "counting-by-word-repartition"), ROUNDS * 20 * WORDS);
}

#[test]
fn fenced_producer_is_replaced_and_records_are_reprocessed() {
    let cluster = cluster();
    let application = cluster.start_application(&counting(|_| {}), &config(&cluster));
    for round in 1..=3 {
        produce(&cluster, 50);
        fence(&cluster, &cluster.state_dir("one"));
        produce(&cluster, 50);
        wait_for_counts(&application, 100 * round);
    }
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    assert_eq!(committed_records(&cluster, "counting-by-word-repartition"), 300 * WORDS);
}

#[test]
fn zombie_thread_is_fenced() {
    let cluster = cluster();
    let config = |instance: &str| {
        let config = config(&cluster);
        let state_dir = cluster.state_dir(instance);
        let mut config = StreamsConfig { static_membership: false, state_dir, ..config };
        let key = "consumer.max.poll.interval.ms".to_owned();
        config.client_properties.insert(key, "1500".to_owned());
        config
    };
    let (signal, waits) = sync_channel::<()>(0);
    let waits = Mutex::new(Some(waits));
    let asleep = counting(move |_| {
        if let Some(signal) = waits.lock().unwrap().take() {
            // The first signal confirms that the thread is blocked; the second releases it.
            signal.recv().and_then(|()| signal.recv()).unwrap();
        }
    });
    let first = cluster.start_application(&asleep, &config("one"));
    produce(&cluster, 4);
    signal.send(()).unwrap();
    let second = Application::start(&counting(|_| {}), &config("two")).unwrap();
    wait_for_counts(&second, 4);
    signal.send(()).unwrap();
    produce(&cluster, 4);
    let in_both = || {
        assert!(first.failure().is_none() && second.failure().is_none(), "{:?}", first.failure());
        [&first, &second].into_iter().flat_map(counts).collect::<BTreeMap<String, i64>>()
    };
    wait_for("all counts", in_both, |counts| *counts == expected(8));
    let words = || [&first, &second].map(|application| counts(application).len());
    wait_for("half of the tasks", words, |word_counts| {
        let [first, second] = word_counts;
        *first > 0 && *second > 0 && first + second == WORDS
    });
    produce(&cluster, 4);
    wait_for("all counts", in_both, |counts| *counts == expected(12));
    drop((first, second));
    assert_eq!(committed_records(&cluster, "counting-by-word-repartition"), 12 * WORDS);
}

#[test]
fn slow_records_cause_no_transaction_or_poll_timeout() {
    let cluster = cluster();
    // A static member would be evicted only after its session timeout.
    let mut config = StreamsConfig { static_membership: false, ..config(&cluster) };
    let timeouts = [("producer.transaction.timeout.ms", "1500"), ("consumer.max.poll.interval.ms", "3000")];
    let timeouts = timeouts.map(|(key, value)| (key.to_owned(), value.to_owned()));
    config.client_properties.extend(timeouts);
    // The tasks after the repartition topic are fast.
    let slow = counting(|_| std::thread::sleep(Duration::from_millis(4)));
    let application = cluster.start_application(&slow, &config);
    // Each of the two tasks needs as long as `max.poll.interval.ms`.
    produce(&cluster, 150);
    wait_for_counts(&application, 150);
    assert_eq!(application.metrics().processed_records, 2 * 150 * WORDS as u64, "nothing was undone");
}

#[test]
fn a_record_that_cannot_be_read_has_one_dead_letter() {
    let cluster = cluster();
    cluster.create_topic("dead-letters", 1);
    let dead_letter_topic = Some("dead-letters".to_owned());
    let config = StreamsConfig {
        commit_interval: Duration::ZERO,
        deserialization_exceptions: DeserializationExceptionHandler::LogAndContinue { dead_letter_topic },
        ..config(&cluster)
    };
    let topology = |poison: i64| {
        let builder = StreamsBuilder::new();
        builder
            .stream("words", Consumed::with(nullable(string()), parsed::<i64>()))
            .filter(move |_, number| *number != poison || panic!("{poison} is poison"))
            .to("word-counts", Produced::inherited());
        builder.build().unwrap()
    };
    let values: Vec<String> = (0..300).map(|number| number.to_string()).chain(["none".to_owned()]).collect();
    cluster.produce_keyed("words", values.iter().map(|value| (Some("a"), value.as_str(), 1)));
    // By the crash, some records are committed and the undecodable one is already fetched.
    let application = Application::start(&topology(150), &config).unwrap();
    assert_eq!(application.wait_until_stopped(TIMEOUT), ApplicationState::Failed);
    drop(application);
    assert_ne!(committed_records(&cluster, "word-counts"), 0);
    let application = cluster.start_application(&topology(-1), &config);
    wait_for("the rest", || committed_records(&cluster, "word-counts"), |count| *count == 300);
    wait_for("the letter", || committed_records(&cluster, "dead-letters"), |count| *count > 0);
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
    assert_eq!(committed_records(&cluster, "dead-letters"), 1);
}

/// Takes the transactional id of the application's only thread, as its successor would.
fn fence(cluster: &Cluster, state_dir: &Path) {
    let process_id = std::fs::read_to_string(state_dir.join("counting/process-id")).unwrap();
    let mut config = ProducerConfig::new(&cluster.bootstrap_servers());
    config.transactional_id = Some(format!("counting-{process_id}-1"));
    Producer::connect(config).unwrap().blocking().init_transactions().unwrap();
}
