//! The copier, which runs as a child process so that it can be killed.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value as Json;
use tidemill_client::{
    AutoOffsetReset, BlockingConsumer, BlockingProducer, Consumer, ConsumerConfig, ConsumerGroupMetadata,
    IsolationLevel, OffsetAndMetadata, Producer, ProducerConfig, ProducerRecord, TopicPartition,
    TransactionError,
};

use super::{GROUP, INPUT, OUTPUT};

const RECORDS_A_TRANSACTION: usize = 750;
/// Three polls fill a transaction.
const MAX_POLL_RECORDS: u32 = 250;
const POLL_TIMEOUT: Duration = Duration::from_millis(50);
/// Polls without a record after which a transaction is closed with what it has.
const PATIENCE: u32 = 4;

/// Copies `records` records of one `partition` of the broker at `bootstrap`.
pub(super) fn run_copier(arguments: &Json) {
    let bootstrap = arguments["bootstrap"].as_str().unwrap();
    let partition = i32::try_from(arguments["partition"].as_i64().unwrap()).unwrap();
    let records = arguments["records"].as_u64().unwrap();
    // After a fatal error, a new producer resumes from the group's offsets.
    while let Err(error) = Copier::new(bootstrap, partition).and_then(|mut copier| copier.run(records)) {
        eprintln!("copier {partition} begins again: {error}");
    }
}

struct Copier {
    partition: i32,
    input: TopicPartition,
    producer: BlockingProducer,
    consumer: BlockingConsumer,
    position: i64,
}

impl Copier {
    fn new(bootstrap: &str, partition: i32) -> Result<Self, TransactionError> {
        let mut config = ProducerConfig::new(bootstrap);
        config.transactional_id = Some(format!("copier-{partition}"));
        let producer = Producer::connect(config).unwrap().blocking();
        settle(|| producer.init_transactions())?;
        let mut config = ConsumerConfig::new(bootstrap);
        config.group_id = Some(GROUP.to_owned());
        config.enable_auto_commit = false;
        config.auto_offset_reset = AutoOffsetReset::Earliest;
        config.isolation_level = IsolationLevel::ReadCommitted;
        config.max_poll_records = MAX_POLL_RECORDS;
        let consumer = Consumer::connect(config).unwrap().blocking();
        let input = TopicPartition::new(INPUT, partition);
        consumer.assign(vec![input.clone()]).unwrap();
        let mut copier = Self { partition, input, producer, consumer, position: 0 };
        copier.go_back();
        Ok(copier)
    }

    /// To the group's offset.
    fn go_back(&mut self) {
        let committed = self.consumer.committed(std::slice::from_ref(&self.input)).unwrap();
        self.position = committed.get(&self.input).map_or(0, |committed| committed.offset);
        self.consumer.seek(&self.input, self.position).unwrap();
    }

    fn run(&mut self, each: u64) -> Result<(), TransactionError> {
        while self.position < i64::try_from(each).unwrap() {
            match self.copy() {
                Ok(()) => {}
                Err(TransactionError::Abortable { .. }) => {
                    settle(|| self.producer.abort_transaction())?;
                    self.go_back();
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// One transaction.
    fn copy(&mut self) -> Result<(), TransactionError> {
        self.producer.begin_transaction()?;
        let mut copied = 0;
        let mut silent = 0;
        let mut position = self.position;
        while copied < RECORDS_A_TRANSACTION && silent < PATIENCE {
            let polled = self.consumer.poll(POLL_TIMEOUT).unwrap();
            silent = if polled.is_empty() { silent + 1 } else { 0 };
            for batch in polled.batches() {
                for record in batch.records().map(|record| record.unwrap()) {
                    let value = record.value.unwrap().to_vec();
                    let copy = ProducerRecord::new(OUTPUT).partition(self.partition).value(value);
                    if let Err(error) = self.producer.send(copy) {
                        eprintln!("copier {} aborts: {error}", self.partition);
                        settle(|| self.producer.abort_transaction())?;
                        self.go_back();
                        return Ok(());
                    }
                    copied += 1;
                    position = record.offset + 1;
                }
            }
        }
        let offsets = BTreeMap::from([(self.input.clone(), OffsetAndMetadata::new(position))]);
        let group = ConsumerGroupMetadata {
            group_id: GROUP.into(),
            generation_id: -1,
            member_id: String::new(),
            group_instance_id: None,
        };
        settle(|| self.producer.send_offsets_to_transaction(offsets.clone(), &group))?;
        settle(|| self.producer.commit_transaction())?;
        self.position = position;
        Ok(())
    }
}

/// Retries an operation after a timeout, which is the only way to learn its outcome.
fn settle(mut operation: impl FnMut() -> Result<(), TransactionError>) -> Result<(), TransactionError> {
    loop {
        match operation() {
            Err(TransactionError::Timeout { .. }) => {}
            result => return result,
        }
    }
}
