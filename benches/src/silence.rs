//! Measures the longest gap in an application's output per partition while its tasks move.

use std::time::{Duration, Instant};

use tidemill_client::{
    BlockingConsumer, BlockingProducer, Consumer, ConsumerConfig, Producer, ProducerConfig, Properties,
    RunRecord, TopicPartition, murmur2_partition,
};

use crate::clock;

/// Interval between input records.
const STEP: Duration = Duration::from_millis(5);

/// Sends a record to each partition of `left` at every step, and records when committed output appears in
/// `out`.
pub(crate) struct Listener {
    producer: BlockingProducer,
    consumer: BlockingConsumer,
    sent: u64,
    /// Time of each partition's last output.
    heard: Vec<Option<Instant>>,
    longest: Duration,
}

impl Listener {
    pub(crate) fn new(address: &str, partitions: u32) -> anyhow::Result<Self> {
        let properties = |more: [(&str, &str); 2]| -> Properties {
            let pairs = more.into_iter().chain([("bootstrap.servers", address)]);
            pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
        };
        let producer = ProducerConfig::from_properties(&properties([("linger.ms", "0"), ("acks", "all")]))?;
        let consumer = [("isolation.level", "read_committed"), ("auto.offset.reset", "earliest")];
        let consumer = Consumer::connect(ConsumerConfig::from_properties(&properties(consumer))?)?.blocking();
        let partitions = i32::try_from(partitions)?;
        consumer.assign((0..partitions).map(|partition| TopicPartition::new("out", partition)).collect())?;
        Ok(Self {
            producer: Producer::connect(producer)?.blocking(),
            consumer,
            sent: 0,
            heard: (0..partitions).map(|_| None).collect(),
            longest: Duration::ZERO,
        })
    }

    /// Sends the next records and polls for the duration of one step.
    pub(crate) fn step(&mut self) -> anyhow::Result<()> {
        let partitions = i32::try_from(self.heard.len())?;
        for partition in 0..partitions {
            self.sent += 1;
            // Output is partitioned by key, so the key must hash to the input partition.
            while murmur2_partition(&self.sent.to_be_bytes(), partitions) != partition {
                self.sent += 1;
            }
            let key = self.sent.to_be_bytes();
            let value = [b'x'; 100];
            let record = RunRecord { key: Some(&key), value: Some(&value), ..RunRecord::default() };
            drop(self.producer.send_run(&TopicPartition::new("left", partition), &[record])?);
        }
        let until = clock::now() + STEP;
        while let Some(left) = until.checked_duration_since(clock::now()) {
            for batch in self.consumer.poll(left)?.batches() {
                let heard = &mut self.heard[usize::try_from(batch.partition())?];
                let now = clock::now();
                self.longest = self.longest.max(now - heard.unwrap_or(now));
                *heard = Some(now);
            }
        }
        Ok(())
    }

    /// Returns whether every partition has produced output.
    pub(crate) fn has_heard_all(&self) -> bool {
        self.heard.iter().all(Option::is_some)
    }

    /// Resets the longest gap.
    pub(crate) fn begin(&mut self) {
        self.longest = Duration::ZERO;
    }

    /// Returns the longest output gap of any partition, including an ongoing one.
    pub(crate) fn longest(&self) -> Duration {
        let now = clock::now();
        let lasting = self.heard.iter().flatten().map(|heard| now - *heard);
        lasting.fold(self.longest, Duration::max)
    }
}
