//! Helpers that produce and consume test records.

use std::time::Duration;

use serde_json::Value as Json;
use tidemill_client::{Consumer, ConsumerConfig, Properties, TopicPartition};
use tidemill_testkit::eventually;

use crate::worker::Connect;

/// A consumed record, decoded as UTF-8.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Read {
    pub(crate) key: String,
    pub(crate) value: String,
    pub(crate) headers: Vec<(String, String)>,
}

fn client(connect: &Connect) -> Properties {
    [("bootstrap.servers".to_owned(), connect.bootstrap())].into()
}

/// Writes records with these keys and values to the first partition, in order.
pub(crate) fn produce(connect: &Connect, topic: &str, records: &[(&str, Json)]) {
    let text = |value: &Json| if value.is_null() { String::new() } else { value.to_string() };
    let records: Vec<(&str, String)> = records.iter().map(|(key, value)| (*key, text(value))).collect();
    let records: Vec<(&str, &str)> = records.iter().map(|(key, value)| (*key, value.as_str())).collect();
    connect.send(topic, &records);
}

/// Returns the first `count` records of the first partition, as soon as it has them.
pub(crate) fn consume(connect: &Connect, topic: &str, count: usize) -> Vec<Read> {
    consume_until(connect, topic, |read| read.len() >= count)
}

/// Reads the first partition from the beginning until `is_enough` returns true.
pub(crate) fn consume_until(
    connect: &Connect,
    topic: &str,
    is_enough: impl Fn(&[Read]) -> bool,
) -> Vec<Read> {
    let config = ConsumerConfig::from_properties(&client(connect)).unwrap();
    let consumer = Consumer::connect(config).unwrap().blocking();
    let partition = TopicPartition { topic: topic.into(), partition: 0 };
    let mut read = Vec::new();
    let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned();
    consumer.assign(vec![partition.clone()]).unwrap();
    consumer.seek(&partition, 0).unwrap();
    eventually(|| {
        let polled = consumer.poll(Duration::from_millis(100)).map_err(|error| error.to_string())?;
        for record in polled.batches().flat_map(|batch| batch.records()) {
            let record = record.unwrap();
            let headers = record.headers.map(|header| (header.key_text().into_owned(), text(header.value)));
            read.push(Read { key: text(record.key), value: text(record.value), headers: headers.collect() });
        }
        if is_enough(&read) {
            Ok(())
        } else {
            Err(format!("{} records, the last of them {:?}", read.len(), read.last()))
        }
    });
    read
}
