//! Runs an exactly-once Streams application on three processes while instances are killed or paused and the
//! broker is killed. Every count of every key must appear once and in order, and the state stores must match
//! the input.
//!
//! `ROUNDS` sets the number of faults; `make faults` runs 200.

mod process;

use std::collections::HashMap;
use std::path::Path;
use std::time::Duration;

use serde_json::json;
use tidemill_client::{
    BlockingConsumer, Consumer, ConsumerConfig, IsolationLevel, Producer, ProducerConfig, ProducerRecord,
    TopicPartition,
};
use tidemill_environment::{Clock, Random, SeededRandom, SystemClock};
use tidemill_streams::ApplicationState;
use tidemill_testkit::{ChildProgram, Process, Signal, TIMEOUT, eventually, free_address, rounds, seed};

use super::process::Broker;

const INPUT: &str = "visits";
const OUTPUT: &str = "visit-counts";
const PARTITIONS: i32 = 6;
const INSTANCES: usize = 3;
const RECORDS_A_ROUND: u64 = 1_000;
const MAX_KEYS: u64 = 20_000;
/// How long an instance is paused: others have its tasks by then.
const PAUSE: Duration = Duration::from_secs(3);
/// A session may be as short as the tests want it.
const SHORT_SESSIONS: [&str; 2] = ["-X", "group.min.session.timeout.ms=500"];

#[test]
fn records_are_counted_once_after_instance_and_broker_kills() {
    let program = ChildProgram::new(process::run_instance);
    let rounds: u64 = rounds(6, 200);
    let seed = seed(97);
    let mut random = SeededRandom::new(seed);
    let dir = tempfile::tempdir().unwrap();
    let listen = free_address().to_string();
    let start_broker = || Broker::start_with(dir.path(), &listen, &SHORT_SESSIONS);
    let mut broker = start_broker();
    let partitions = PARTITIONS.to_string();
    broker.run(&["topic", "create", INPUT, OUTPUT, "-p", &partitions]).succeeded();
    let folder = |number: usize| dir.path().join(format!("instance-{number}"));
    let start_instance = |number: usize| {
        let arguments = json!({ "bootstrap": listen, "state_dir": folder(number) });
        Process::spawn(&mut program.command(&arguments), &dir.path().join("instances.log"))
    };
    let mut instances: Vec<Process> = (0..INSTANCES).map(start_instance).collect();
    let mut counted = Counted::read(&listen);
    let mut sent = HashMap::new();
    let keys = (rounds * RECORDS_A_ROUND / 10).min(MAX_KEYS);
    let mut kills = 0;
    let mut pauses = 0;
    let mut broker_kills = 0;
    for round in 0..rounds {
        produce(&listen, keys, &mut random, &mut sent);
        let number = usize::try_from(random.below(INSTANCES as u64)).unwrap();
        match round % 6 {
            4 => {
                broker.kill();
                broker = start_broker();
                broker_kills += 1;
            }
            5 => {
                // A zombie: it wakes up when others have had its tasks for a while.
                instances[number].signal(Signal::STOP);
                counted.follow(PAUSE, seed);
                instances[number].signal(Signal::CONT);
                pauses += 1;
            }
            _ => {
                instances[number].kill();
                instances[number] = start_instance(number);
                kills += 1;
            }
        }
        // Not waited for: the next fault meets those who still recover from this one.
        counted.follow(Duration::from_millis(random.below(1_500)), seed);
    }
    let total: u64 = sent.values().sum();
    eventually(|| {
        counted.follow(Duration::from_millis(200), seed);
        match total.saturating_sub(counted.total) {
            0 => Ok(()),
            missing => Err(format!("seed {seed}: {missing} of {total} are missing\n{}", broker.log())),
        }
    });
    counted.follow(Duration::from_millis(500), seed);
    assert!(counted.last == sent, "seed {seed}: the counts are not those of the input");
    instances.iter_mut().for_each(Process::kill);
    check_stores(&listen, &folder(0), &sent, seed);
    println!(
        "instances: {total} records of {} keys, {kills} processes and {broker_kills} brokers killed, {pauses} paused: every count \
         once and in order, stores equal to the input",
        sent.len()
    );
}

/// Sends the records of a round, and counts them by key.
fn produce(bootstrap: &str, keys: u64, random: &mut SeededRandom, sent: &mut HashMap<String, u64>) {
    let producer = Producer::connect(ProducerConfig::new(bootstrap)).unwrap().blocking();
    for _ in 0..RECORDS_A_ROUND {
        let key = format!("key-{}", random.below(keys));
        *sent.entry(key.clone()).or_default() += 1;
        let record = ProducerRecord::new(INPUT).key(key).value("x");
        producer.send_with(record, |result| assert!(result.is_ok(), "{result:?}")).unwrap();
    }
    producer.flush().unwrap();
}

/// What consumers of committed records see.
struct Counted {
    consumer: BlockingConsumer,
    last: HashMap<String, u64>,
    total: u64,
}

impl Counted {
    fn read(bootstrap: &str) -> Self {
        let mut config = ConsumerConfig::new(bootstrap);
        config.isolation_level = IsolationLevel::ReadCommitted;
        let consumer = Consumer::connect(config).unwrap().blocking();
        let partitions: Vec<_> = (0..PARTITIONS).map(|number| TopicPartition::new(OUTPUT, number)).collect();
        consumer.assign(partitions.clone()).unwrap();
        consumer.seek_to_beginning(&partitions).unwrap();
        Self { consumer, last: HashMap::new(), total: 0 }
    }

    /// Reads for a while; fails at the first count that is not the next one of its key.
    fn follow(&mut self, time: Duration, seed: u64) {
        let clock = SystemClock::new();
        let end = clock.now().monotonic + time;
        while clock.now().monotonic < end {
            // While the broker is away there is nothing to read.
            let Ok(polled) = self.consumer.poll(Duration::from_millis(50)) else { continue };
            for batch in polled.batches() {
                for record in batch.records().map(|record| record.unwrap()) {
                    let key = String::from_utf8(record.key.unwrap().to_vec()).unwrap();
                    let count = u64::from_be_bytes(record.value.unwrap().try_into().unwrap());
                    let last = self.last.entry(key.clone()).or_default();
                    let place = format!("{} offset {}", batch.topic_partition(), record.offset);
                    assert_eq!(count, *last + 1, "seed {seed}: {key} at {place}");
                    *last = count;
                    self.total += 1;
                }
            }
        }
    }
}

/// Starts the application here, on the folder of one that was killed, and compares its store.
fn check_stores(bootstrap: &str, folder: &Path, sent: &HashMap<String, u64>, seed: u64) {
    let application = process::application(bootstrap, folder);
    eventually(|| {
        // The killed ones keep their tasks until their sessions end.
        let store = application.key_value_store::<String, i64>("counts").unwrap();
        let rows = store.all(usize::MAX).unwrap_or_default().into_iter();
        let found: HashMap<String, u64> = rows.map(|row| (row.key, row.value.try_into().unwrap())).collect();
        if found == *sent {
            Ok(())
        } else {
            Err(format!("seed {seed}: {} of {} keys", found.len(), sent.len()))
        }
    });
    assert_eq!(application.close(TIMEOUT), ApplicationState::Stopped);
}
