//! An application written against release 0.1. Every later release must compile and run it unedited.
//!
//! `client`, `topologies`, `application` and `connectors` run and assert results; `signatures` only has to compile.

pub mod application;
pub mod client;
pub mod connectors;
mod signatures;
pub mod topologies;

use std::fmt::Debug;
use std::time::{Duration, Instant};

use tidemill_client::{
    Admin, AdminConfig, BlockingAdmin, BlockingConsumer, Consumer, ConsumerConfig, NewTopic, Properties,
};

const TIMEOUT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(50);

/// Polls until `actual` returns `expected`.
fn eventually<T: PartialEq + Debug>(expected: T, mut actual: impl FnMut() -> T) {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let found = actual();
        if found == expected || Instant::now() > deadline {
            return assert_eq!(found, expected);
        }
        std::thread::sleep(POLL);
    }
}

fn properties(pairs: &[(&str, &str)]) -> Properties {
    pairs.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect()
}

fn create_topics(bootstrap: &str, names: &[&str], partitions: i32) -> BlockingAdmin {
    let admin = Admin::connect(AdminConfig::new(bootstrap)).unwrap().blocking();
    let topics = names.iter().map(|name| NewTopic::new(*name, partitions)).collect();
    for (_, created) in admin.create_topics(topics).unwrap() {
        assert_eq!(created.unwrap().partitions, partitions);
    }
    admin
}

/// Returns a `read_committed` consumer that starts at the earliest offset.
fn consumer(bootstrap: &str, group: &str) -> BlockingConsumer {
    let config = ConsumerConfig::from_properties(&properties(&[
        ("bootstrap.servers", bootstrap),
        ("group.id", group),
        ("auto.offset.reset", "earliest"),
        ("enable.auto.commit", "false"),
        ("isolation.level", "read_committed"),
    ]));
    Consumer::connect(config.unwrap()).unwrap().blocking()
}

/// Polls until at least `count` records have arrived and returns their values.
fn read_values(consumer: &BlockingConsumer, count: usize) -> Vec<String> {
    let mut values = Vec::new();
    eventually(true, || {
        for batch in consumer.poll(POLL).unwrap().batches() {
            for record in batch.records() {
                values.push(String::from_utf8(record.unwrap().value.unwrap().to_vec()).unwrap());
            }
        }
        values.len() >= count
    });
    values
}
