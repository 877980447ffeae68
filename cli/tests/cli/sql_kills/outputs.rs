//! Reads the output topics of the queries with a `read_committed` consumer.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;
use tidemill_client::{BlockingConsumer, Consumer, ConsumerConfig, IsolationLevel, TopicPartition};
use tidemill_environment::{Clock, SystemClock};

use super::PARTITIONS;
use super::batch::{Contents, row_text};

const STREAMS: [&str; 2] = ["LATE", "NAMED"];
const TABLES: [&str; 3] = ["CARRIERS", "TOTALS", "BUSY"];
/// Behind the keys of windows is their start.
const START_BYTES: usize = size_of::<i64>();

pub(super) struct Outputs {
    consumer: BlockingConsumer,
    contents: BTreeMap<&'static str, Contents>,
}

impl Outputs {
    /// Begins with the first records of all topics.
    pub(super) fn read(bootstrap: &str) -> Self {
        let mut config = ConsumerConfig::new(bootstrap);
        config.isolation_level = IsolationLevel::ReadCommitted;
        let consumer = Consumer::connect(config).unwrap().blocking();
        let topics = STREAMS.into_iter().chain(TABLES);
        let partitions: Vec<TopicPartition> = topics
            .clone()
            .flat_map(|topic| (0..PARTITIONS).map(move |partition| TopicPartition::new(topic, partition)))
            .collect();
        consumer.assign(partitions.clone()).unwrap();
        consumer.seek_to_beginning(&partitions).unwrap();
        Self { consumer, contents: topics.map(|topic| (topic, Contents::new())).collect() }
    }

    /// Reads for a while.
    pub(super) fn follow(&mut self, time: Duration) {
        let clock = SystemClock::new();
        let end = clock.now().monotonic + time;
        while clock.now().monotonic < end {
            for batch in self.consumer.poll(Duration::from_millis(50)).unwrap().batches() {
                let topic = &*batch.topic_partition().topic;
                let (name, contents) = self.contents.iter_mut().find(|(name, _)| **name == topic).unwrap();
                for record in batch.records().map(|record| record.unwrap()) {
                    let key = key_text(name, record.key.unwrap_or_default());
                    let row = record.value.map(|value| serde_json::from_slice::<Value>(value).unwrap());
                    if STREAMS.contains(name) {
                        let times =
                            contents.entry(row_text(&key, &row.unwrap())).or_insert_with(|| "0".to_owned());
                        *times = (times.parse::<u64>().unwrap() + 1).to_string();
                    } else if let Some(row) = row {
                        contents.insert(key, row.to_string());
                    } else {
                        contents.remove(&key);
                    }
                }
            }
        }
    }

    /// Says where the topics differ from what is expected, if they do.
    pub(super) fn difference(&self, expected: &BTreeMap<&'static str, Contents>) -> Option<String> {
        let (topic, expected) =
            expected.iter().find(|(topic, expected)| self.contents[*topic] != **expected)?;
        let found = &self.contents[topic];
        let missing = expected.iter().find(|(row, value)| found.get(*row) != Some(*value));
        let other = found.iter().find(|(row, _)| !expected.contains_key(*row));
        Some(format!(
            "{topic}: {missing:?} is not there, found {:?}; {other:?} should not be",
            missing.map(|(row, _)| found.get(row))
        ))
    }
}

fn key_text(topic: &str, key: &[u8]) -> String {
    let text = |key: &[u8]| std::str::from_utf8(key).unwrap().to_owned();
    match key.split_last_chunk::<START_BYTES>() {
        Some((key, start)) if topic == "BUSY" => format!("{} {}", text(key), i64::from_be_bytes(*start)),
        _ => text(key),
    }
}
