//! Produce and consume workloads for the native client, and the input generator for Streams applications.

use std::time::Duration;

use anyhow::ensure;
use tidemill_client::{
    Consumer, ConsumerConfig, Producer, ProducerConfig, Properties, RunRecord, TopicPartition,
    murmur2_partition,
};

use crate::clients::Ran;
use crate::clock;
use crate::process::Cpu;

/// Records per send call, similar to one poll of a consumer or a database.
const RUN_RECORDS: usize = 100;

/// One workload.
pub(crate) struct Workload {
    pub(crate) bootstrap: String,
    pub(crate) topic: String,
    pub(crate) records: u64,
    pub(crate) size_bytes: usize,
    pub(crate) acks: String,
}

/// Runs `work`, which returns its record count, and measures elapsed time and this process's CPU time.
pub(crate) fn timed(work: impl FnOnce() -> anyhow::Result<u64>) -> anyhow::Result<Ran> {
    timed_on("self", work)
}

/// Like [`timed`], with the CPU of the calling thread alone.
pub(crate) fn timed_thread(work: impl FnOnce() -> anyhow::Result<u64>) -> anyhow::Result<Ran> {
    timed_on("thread-self", work)
}

fn timed_on(whose: &str, work: impl FnOnce() -> anyhow::Result<u64>) -> anyhow::Result<Ran> {
    let started = clock::now();
    let before = Cpu::of(whose)?;
    let records = work()?;
    let seconds = started.elapsed().as_secs_f64();
    let after = Cpu::of(whose)?;
    Ok(Ran {
        records,
        seconds,
        user_seconds: after.user - before.user,
        system_seconds: after.system - before.system,
        ..Ran::default()
    })
}

pub(crate) fn properties(pairs: &[(&str, &str)]) -> Properties {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

/// Produces to partition 0 at full speed.
pub(crate) fn produce(workload: &Workload) -> anyhow::Result<Ran> {
    let config = ProducerConfig::from_properties(&properties(&[
        ("bootstrap.servers", &workload.bootstrap),
        ("acks", &workload.acks),
        ("enable.idempotence", "false"),
        ("linger.ms", "5"),
        // librdkafka's default.
        ("batch.size", "1000000"),
        ("buffer.memory", "134217728"),
    ]))?;
    let producer = Producer::connect(config)?.blocking();
    let partition = TopicPartition::new(workload.topic.as_str(), 0);
    let value = vec![b'x'; workload.size_bytes];
    let run = [RunRecord { value: Some(&value), ..RunRecord::default() }; RUN_RECORDS];
    timed(|| {
        let mut left = usize::try_from(workload.records)?;
        while left > 0 {
            let records = &run[..left.min(RUN_RECORDS)];
            // The flush below reports any failure.
            drop(producer.send_run(&partition, records)?);
            left -= records.len();
        }
        producer.flush()?;
        Ok(workload.records)
    })
}

/// Age of the first generated record. Records are a millisecond apart and within every topic's retention.
const EVENTS_BEGIN_BEFORE: Duration = Duration::from_secs(6 * 3600);

/// Scrambles a number. Multiplication by an odd constant is a bijection.
pub(crate) fn spread(number: u64) -> u64 {
    number.wrapping_mul(0x9E37_79B9_7F4A_7C15)
}

/// The generated input of a Streams application.
#[derive(Clone, Copy)]
pub(crate) struct GeneratedInput {
    pub(crate) records: u64,
    /// The size of a value.
    pub(crate) size_bytes: u64,
    /// The number of distinct keys; 0 gives each record its own.
    pub(crate) keys: u64,
    pub(crate) partitions: u64,
}

/// Produces records to the partitions of their keys, which are numeric and in scrambled order. Each value
/// starts with a key, for foreign-key joins.
pub(crate) fn generate(bootstrap: &str, topic: &str, input: GeneratedInput) -> anyhow::Result<Ran> {
    let GeneratedInput { records, size_bytes, keys, partitions } = input;
    let properties = properties(&[("bootstrap.servers", bootstrap), ("linger.ms", "5")]);
    let producer = Producer::connect(ProducerConfig::from_properties(&properties)?)?.blocking();
    let partitions: Vec<TopicPartition> =
        (0..i32::try_from(partitions)?).map(|partition| TopicPartition::new(topic, partition)).collect();
    let first_ms = i64::try_from((clock::since_epoch() - EVENTS_BEGIN_BEFORE).as_millis())?;
    let mut value = vec![b'x'; usize::try_from(size_bytes)?.max(size_of::<u64>())];
    let key_of = |number: u64| if keys == 0 { spread(number) } else { (spread(number) >> 32) % keys };
    timed(|| {
        for number in 0..records {
            let key = key_of(number).to_be_bytes();
            let partition =
                &partitions[usize::try_from(murmur2_partition(&key, partitions.len().try_into()?))?];
            value[..size_of::<u64>()].copy_from_slice(&key_of(number + 1).to_be_bytes());
            let record = RunRecord {
                key: Some(&key),
                value: Some(&value),
                timestamp: Some(first_ms + i64::try_from(number)?),
                ..RunRecord::default()
            };
            drop(producer.send_run(partition, &[record])?);
        }
        producer.flush()?;
        Ok(records)
    })
}

/// Reads partition 0 from its beginning and touches every value.
pub(crate) fn consume(workload: &Workload) -> anyhow::Result<Ran> {
    let config = ConsumerConfig::from_properties(&properties(&[
        ("bootstrap.servers", &workload.bootstrap),
        ("enable.auto.commit", "false"),
        ("max.partition.fetch.bytes", "1048576"),
    ]))?;
    let consumer = Consumer::connect(config)?.blocking();
    let partition = TopicPartition::new(workload.topic.as_str(), 0);
    timed(|| {
        consumer.assign(vec![partition.clone()])?;
        consumer.seek(&partition, 0)?;
        let mut seen = 0_u64;
        let mut bytes = 0_usize;
        while seen < workload.records {
            let polled = consumer.poll(Duration::from_secs(30))?;
            ensure!(!polled.is_empty(), "nothing for 30 s after {seen} of {} records", workload.records);
            for batch in polled.batches() {
                for record in batch.records() {
                    bytes += record?.value.unwrap_or_default().len();
                    seen += 1;
                }
            }
        }
        ensure!(bytes >= workload.size_bytes, "values were empty");
        Ok(seen)
    })
}
