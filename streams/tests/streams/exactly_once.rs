//! With transactions, every record counts once: in state, in repartition topics and in what consumers of committed data see,
//! whatever happens to the application.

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

use crate::cluster::{Cluster, PATIENCE, eventually};

const WORDS: usize = 10;

/// Counts words behind a repartition topic; `meets` is told of each word before and may panic.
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

/// Waits until every word was counted so many times; more would never become less.
fn wait_for_counts(application: &Application, times: usize) {
    let total = |counts: &BTreeMap<String, i64>| counts.values().sum::<i64>();
    let counts = |application: &Application| {
        assert!(application.failure().is_none(), "{:?}", application.failure());
        counts(application)
    };
    let wanted = total(&expected(times));
    let reached = eventually("all counts", || counts(application), |counts| total(counts) >= wanted);
    assert_eq!(reached, expected(times));
}

fn committed_records(cluster: &Cluster, topic: &str) -> usize {
    cluster.read_all(topic).len()
}

#[test]
fn records_count_once_through_restarts() {
    let cluster = cluster();
    // Without its folder a process is another one, which would wait for the session of the first.
    let config = StreamsConfig { static_membership: false, ..config(&cluster) };
    for round in 1..=3 {
        let application = cluster.start_application(&counting(|_| {}), &config);
        produce(&cluster, 4);
        wait_for_counts(&application, 4 * round);
        assert_eq!(application.close(PATIENCE), ApplicationState::Stopped);
    }
    assert_eq!(committed_records(&cluster, "counting-by-word-repartition"), 12 * WORDS);
    std::fs::remove_dir_all(cluster.state_dir("one")).unwrap();
    let application = cluster.start_application(&counting(|_| {}), &config);
    assert_eq!(counts(&application), expected(12), "restored from what was committed");
}

#[test]
fn what_a_crash_interrupts_counts_once() {
    let cluster = cluster();
    let met = Arc::new(AtomicUsize::new(0));
    for crash in 1..=4 {
        let counter = Arc::clone(&met);
        let topology = counting(move |_| {
            // Somewhere among the records, most of which were sent on already.
            assert!(counter.fetch_add(1, Ordering::Relaxed) != crash * 37, "crash");
        });
        // Records left from the previous round may crash the application before it is seen running.
        let application = Application::start(&topology, &config(&cluster)).unwrap();
        produce(&cluster, 10);
        assert_eq!(application.wait_until_stopped(PATIENCE), ApplicationState::Failed);
        met.store(0, Ordering::Relaxed);
    }
    let application = cluster.start_application(&counting(|_| {}), &config(&cluster));
    wait_for_counts(&application, 40);
    application.close(PATIENCE);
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
        // Not waited for: tasks move while there is work.
        produce(&cluster, 20);
        if round % 4 == 0 {
            running.remove(0).close(PATIENCE);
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
        eventually("the round before", in_all, |total| *total >= enough);
    }
    assert_eq!(running.len(), 1);
    wait_for_counts(&running[0], ROUNDS * 20);
    drop(running);
    assert_eq!(committed_records(&cluster, "counting-by-word-repartition"), ROUNDS * 20 * WORDS);
}

#[test]
fn a_fenced_producer_is_replaced_and_its_work_done_again() {
    let cluster = cluster();
    let application = cluster.start_application(&counting(|_| {}), &config(&cluster));
    for round in 1..=3 {
        produce(&cluster, 50);
        fence(&cluster, &cluster.state_dir("one"));
        produce(&cluster, 50);
        wait_for_counts(&application, 100 * round);
    }
    assert_eq!(application.close(PATIENCE), ApplicationState::Stopped);
    assert_eq!(committed_records(&cluster, "counting-by-word-repartition"), 300 * WORDS);
}

#[test]
fn a_thread_that_was_taken_for_gone_writes_nothing_beside_its_successor() {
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
            // That it sleeps, and that it is to go on.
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
    eventually("all counts", in_both, |counts| *counts == expected(8));
    let words = || [&first, &second].map(|application| counts(application).len());
    eventually("half of the tasks", words, |[first, second]| {
        *first > 0 && *second > 0 && first + second == WORDS
    });
    produce(&cluster, 4);
    eventually("all counts", in_both, |counts| *counts == expected(12));
    drop((first, second));
    assert_eq!(committed_records(&cluster, "counting-by-word-repartition"), 12 * WORDS);
}

#[test]
fn slow_records_cost_a_thread_neither_its_transaction_nor_its_place_in_the_group() {
    let cluster = cluster();
    // A static member would be taken for gone only after its session.
    let mut config = StreamsConfig { static_membership: false, ..config(&cluster) };
    let patience = [("producer.transaction.timeout.ms", "1500"), ("consumer.max.poll.interval.ms", "3000")];
    let patience = patience.map(|(key, value)| (key.to_owned(), value.to_owned()));
    config.client_properties.extend(patience);
    // Those behind the repartition topic take hardly any time.
    let slow = counting(|_| std::thread::sleep(Duration::from_millis(4)));
    let application = cluster.start_application(&slow, &config);
    // Each of two tasks takes as long as the group waits for a poll.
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
    // Some is committed by then, and what cannot be read is fetched already.
    let application = Application::start(&topology(150), &config).unwrap();
    assert_eq!(application.wait_until_stopped(PATIENCE), ApplicationState::Failed);
    drop(application);
    assert_ne!(committed_records(&cluster, "word-counts"), 0);
    let application = cluster.start_application(&topology(-1), &config);
    eventually("the rest", || committed_records(&cluster, "word-counts"), |count| *count == 300);
    eventually("the letter", || committed_records(&cluster, "dead-letters"), |count| *count > 0);
    assert_eq!(application.close(PATIENCE), ApplicationState::Stopped);
    assert_eq!(committed_records(&cluster, "dead-letters"), 1);
}

/// Takes the transactional id of the application's only thread, as its successor would.
fn fence(cluster: &Cluster, state_dir: &Path) {
    let process_id = std::fs::read_to_string(state_dir.join("counting/process-id")).unwrap();
    let mut config = ProducerConfig::new(&cluster.bootstrap_servers());
    config.transactional_id = Some(format!("counting-{process_id}-1"));
    Producer::connect(config).unwrap().blocking().init_transactions().unwrap();
}
