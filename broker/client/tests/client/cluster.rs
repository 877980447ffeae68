//! The cluster under test, and helpers that create clients and topics and read records.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tidemill_client::{
    AutoOffsetReset, BlockingAdmin, BlockingConsumer, BlockingProducer, Consumer, ConsumerConfig, Producer,
    ProducerConfig, ProducerRecord, TopicPartition,
};
use tidemill_environment::{Clock, SystemClock};
use tidemill_testkit::{TestBroker, wait_until};

/// How long one poll waits.
pub(crate) const POLL: Duration = Duration::from_millis(100);

static NAMES: AtomicU32 = AtomicU32::new(0);

pub(crate) fn bootstrap() -> String {
    TestBroker::shared().bootstrap_servers()
}

/// Returns a name no other test uses, in this run or another.
pub(crate) fn fresh(prefix: &str) -> String {
    let number = NAMES.fetch_add(1, Ordering::Relaxed);
    let wall_ms = SystemClock::new().now().wall_ms;
    format!("{prefix}-{wall_ms}-{}-{number}", std::process::id())
}

pub(crate) fn admin() -> BlockingAdmin {
    TestBroker::shared().admin()
}

/// Creates a topic of its own.
pub(crate) fn topic(prefix: &str, partitions: i32) -> String {
    let name = fresh(prefix);
    TestBroker::shared().create_topic(&name, partitions);
    name
}

pub(crate) fn producer(change: impl FnOnce(&mut ProducerConfig)) -> BlockingProducer {
    let mut config = ProducerConfig::new(&bootstrap());
    change(&mut config);
    Producer::connect(config).unwrap().blocking()
}

/// Returns a timestamp of an hour ago. The broker's retention could delete a record of 1970 in the middle of a test.
pub(crate) fn recent_timestamp() -> i64 {
    SystemClock::new().now().wall_ms - 3_600_000
}

/// Makes a consumer that begins at the start of the log.
pub(crate) fn consumer(change: impl FnOnce(&mut ConsumerConfig)) -> BlockingConsumer {
    let mut config = ConsumerConfig::new(&bootstrap());
    config.auto_offset_reset = AutoOffsetReset::Earliest;
    config.fetch_max_wait = Duration::from_millis(50);
    change(&mut config);
    Consumer::connect(config).unwrap().blocking()
}

pub(crate) fn partitions(topic: &str, count: i32) -> Vec<TopicPartition> {
    (0..count).map(|partition| TopicPartition::new(topic, partition)).collect()
}

/// Writes `0..count` as values, in order, to each partition.
pub(crate) fn fill(topic: &str, partition_count: i32, count: u32) {
    let producer = producer(|_| ());
    for partition in 0..partition_count {
        for number in 0..count {
            let record = ProducerRecord::new(topic).partition(partition).value(number.to_string());
            drop(producer.send(record).unwrap());
        }
    }
    producer.flush().unwrap();
}

/// Values by partition, in the order received.
pub(crate) type Received = BTreeMap<i32, Vec<String>>;

/// Polls once and adds what came.
pub(crate) fn poll_into(consumer: &BlockingConsumer, received: &mut Received) -> usize {
    let polled = consumer.poll(POLL).unwrap();
    for batch in polled.batches() {
        for record in batch.records() {
            let value = record.unwrap().value.map(|value| String::from_utf8(value.to_vec()).unwrap());
            received.entry(batch.partition()).or_default().push(value.unwrap_or_default());
        }
    }
    polled.record_count()
}

/// Polls until `count` records came.
pub(crate) fn read(consumer: &BlockingConsumer, count: usize) -> Received {
    let mut received = Received::new();
    wait_until(&format!("{count} records are read"), || {
        poll_into(consumer, &mut received);
        received.values().map(Vec::len).sum::<usize>() >= count
    });
    received
}

/// Returns `0..count` as texts.
pub(crate) fn numbers(count: u32) -> Vec<String> {
    (0..count).map(|number| number.to_string()).collect()
}
