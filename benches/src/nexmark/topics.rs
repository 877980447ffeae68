//! The topics of the events: their records, and their declarations in both systems. Times are epoch milliseconds.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value as Json, json};
use tidemill_client::{BlockingProducer, Producer, ProducerConfig, RunRecord, TopicPartition};

use super::events::{END_ID, Event, Events};
use crate::outcome::{Digest, of_row};
use crate::peers::Peer;
use crate::topics::create_topic;
use crate::tuning::{FLINK_SOURCE, pairs};
use crate::workload::properties;

pub(crate) const BID: &str = "bid";
pub(crate) const BID_COLUMNS: &str =
    "auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING, ts TIMESTAMP, extra STRING";
const COLUMNS: [(&str, &str); 3] = [
    ("person", "id BIGINT, name STRING, city STRING, state STRING, ts TIMESTAMP, extra STRING"),
    (
        "auction",
        "id BIGINT, item STRING, description STRING, initial_bid BIGINT, reserve BIGINT, ts TIMESTAMP, expires TIMESTAMP, \
         seller BIGINT, category BIGINT, extra STRING",
    ),
    (BID, BID_COLUMNS),
];
const SIDE_INPUT: &str = "side_input";
const SIDE_ROWS: u64 = 10_000;
/// The time from the last event to those that end the partitions.
const END_AFTER_MS: i64 = 3_600_000;

/// Digests a result row. The rows of the ending events do not count, because only Flink closes their windows.
pub(crate) const ROWS: Digest = |_, value| {
    let row: BTreeMap<&str, Json> = serde_json::from_slice(value)?;
    Ok(row.values().all(|value| *value != END_ID).then(|| of_row(&row)))
};

/// Writes JSON records to the partitions of a topic in turn.
pub(crate) struct JsonTopicWriter {
    producer: BlockingProducer,
    partitions: Vec<TopicPartition>,
    sent: usize,
}

impl JsonTopicWriter {
    /// Creates the topic.
    pub(crate) fn create(broker: &Peer, topic: &str, partitions: u32) -> anyhow::Result<Self> {
        create_topic(broker, topic, partitions)?;
        let properties = properties(&[("bootstrap.servers", &broker.address()), ("batch.size", "65536")]);
        let producer = Producer::connect(ProducerConfig::from_properties(&properties)?)?.blocking();
        let partitions =
            (0..i32::try_from(partitions)?).map(|partition| TopicPartition::new(topic, partition)).collect();
        Ok(Self { producer, partitions, sent: 0 })
    }

    pub(crate) fn flush(&self) -> anyhow::Result<()> {
        Ok(self.producer.flush()?)
    }

    pub(crate) fn send(
        &mut self,
        key: Option<&[u8]>,
        value: &impl Serialize,
        time_ms: i64,
    ) -> anyhow::Result<()> {
        let value = serde_json::to_vec(value)?;
        let record = RunRecord { key, value: Some(&value), timestamp: Some(time_ms), ..RunRecord::default() };
        // The later flush reports any failure.
        drop(self.producer.send_run(&self.partitions[self.sent % self.partitions.len()], &[record])?);
        self.sent += 1;
        Ok(())
    }

    /// Writes events, and then one that ends each partition. Returns the number of events.
    fn write_all<E: Event>(
        mut self,
        mut events: impl Iterator<Item = E>,
        end_ms: i64,
    ) -> anyhow::Result<u64> {
        events.try_for_each(|event| self.send(None, &event, event.time_ms()))?;
        let count = self.sent as u64;
        (0..self.partitions.len()).try_for_each(|_| self.send(None, &E::end(end_ms), end_ms))?;
        self.flush().map(|()| count)
    }
}

/// Creates the topics, and writes the events to those that `is_read` selects. Returns their number.
pub(crate) fn produce(
    broker: &Peer,
    events: Events,
    partitions: u32,
    is_read: impl Fn(&str) -> bool,
) -> anyhow::Result<u64> {
    let end_ms = events.end_ms() + END_AFTER_MS;
    let mut count = 0;
    for (topic, _) in COLUMNS {
        let writer = JsonTopicWriter::create(broker, topic, partitions)?;
        count += match topic {
            _ if !is_read(topic) => 0,
            BID => writer.write_all(events.bids(), end_ms)?,
            "auction" => writer.write_all(events.auctions(), end_ms)?,
            _ => writer.write_all(events.persons(), end_ms)?,
        };
    }
    let mut side = JsonTopicWriter::create(broker, SIDE_INPUT, 1)?;
    for id in 0..SIDE_ROWS {
        side.send(Some(&id.to_be_bytes()), &json!({ "label": format!("label {id}") }), events.begin_ms - 1)?;
    }
    side.flush().map(|()| count)
}

/// Returns the statements that declare the topics in Tidemill.
pub(crate) fn streams() -> String {
    let stream = |(name, columns)| {
        format!(
            "CREATE STREAM {name} ({columns}) WITH (KAFKA_TOPIC='{name}', VALUE_FORMAT='JSON', TIMESTAMP='ts');"
        )
    };
    COLUMNS.map(stream).concat()
        + &format!(
            "CREATE TABLE {SIDE_INPUT} (id BIGINT PRIMARY KEY, label STRING) WITH (KAFKA_TOPIC='{SIDE_INPUT}', VALUE_FORMAT='JSON');"
        )
}

/// Returns the `WITH` clause of a Flink table.
pub(crate) fn with_options(address: &str, topic: &str, options: &[&[&str]]) -> String {
    let options: String =
        pairs(&options.concat()).map(|(key, value)| format!(", '{key}' = '{value}'")).collect();
    format!("WITH ('topic' = '{topic}', 'properties.bootstrap.servers' = '{address}'{options})")
}

/// Returns the statements that declare the topics in Flink. It reads the event time, `moment`, from the record's timestamp,
/// which is cheaper than converting `ts`.
pub(crate) fn flink_tables(address: &str, more: &[&str]) -> Vec<String> {
    const TIME: &str =
        "moment TIMESTAMP(3) METADATA FROM 'timestamp', WATERMARK FOR moment AS moment - INTERVAL '4' SECOND";
    let table = |(name, columns): (&str, &str)| {
        let options = ["connector=kafka", "format=json", "scan.startup.mode=earliest-offset"];
        let with = with_options(address, name, &[&options, FLINK_SOURCE, more]);
        format!("CREATE TABLE {name} ({}, {TIME}) {with}", columns.replace("TIMESTAMP", "BIGINT"))
    };
    let options =
        ["connector=upsert-kafka", "key.format=raw", "value.format=json", "value.fields-include=EXCEPT_KEY"];
    let with = with_options(address, SIDE_INPUT, &[&options, FLINK_SOURCE, more]);
    let side = format!(
        "CREATE TABLE {SIDE_INPUT} (id BIGINT, label STRING, {TIME}, PRIMARY KEY (id) NOT ENFORCED) {with}"
    );
    COLUMNS.map(table).into_iter().chain([side]).collect()
}
