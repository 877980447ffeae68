//! Sends what tasks produce and commits it.
//!
//! At least once: the producer's `flush` reports only batches that were still open when it began, so every delivery is kept
//! until the commit asks for its outcome. Their number is bounded: past [`MAX_UNCONFIRMED_RECORDS`] a commit is due.
//!
//! Exactly once: a transaction is opened with the first record after a commit, and takes the offsets in.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use tidemill_client::{
    BlockingConsumer, BlockingProducer, BorrowedRecord, CommitError, ConfigError, Delivery, HeaderRef,
    OffsetAndMetadata, Producer, ProducerConfig, RunRecord, TopicPartition, TransactionError,
    murmur2_partition,
};
use tidemill_recovery::{Recoverable, Recovery};

use crate::operator::failure_handlers::RecordFailureHandler;
use crate::operator::output::{OutgoingRecord, Placement};
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::errors::sent_records::SentRecords;

/// Deliveries that are kept between two commits, 24 bytes each; records of one batch that were sent together share one.
const MAX_UNCONFIRMED_RECORDS: usize = 500_000;
/// Changes of a store that are handed to the producer together.
const RUN_RECORDS: usize = 1_000;
/// Fewer records of a sink are sent one by one sooner than it is found out whether they belong together.
const MIN_RUN_RECORDS: usize = 8;
/// Times that an operation of a transaction is waited for, `max.block.ms` each.
const MAX_WAITS: u32 = 5;

/// Input offsets to commit.
pub(super) type Offsets = BTreeMap<TopicPartition, OffsetAndMetadata>;

/// The sending half of a stream thread.
pub(super) struct RecordSender {
    config: ProducerConfig,
    producer: BlockingProducer,
    unconfirmed: Vec<Delivery>,
    /// The records of sinks, if the application may go on without one: then they are not among the unconfirmed.
    sent: SentRecords,
    transaction: TransactionPhase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TransactionPhase {
    /// There are none: records count at least once.
    Never,
    /// The producer is new.
    Unregistered,
    /// None is open.
    Ready,
    Open,
}

impl RecordSender {
    /// Connects the thread's producer; it writes transactions if it has a `transactional.id`. `handler` decides about records that
    /// are refused.
    ///
    /// # Errors
    /// [`ConfigError`] if the producer refuses its configuration.
    pub(crate) fn connect(
        config: ProducerConfig,
        handler: RecordFailureHandler,
    ) -> Result<Self, ConfigError> {
        let transaction = match config.transactional_id {
            Some(_) => TransactionPhase::Unregistered,
            None => TransactionPhase::Never,
        };
        let producer = Producer::connect(config.clone())?.blocking();
        let sent = SentRecords::new(handler);
        Ok(Self { config, producer, unconfirmed: Vec::new(), sent, transaction })
    }

    /// Ends what an earlier producer of this thread left open.
    ///
    /// # Errors
    /// [`ThreadError::Transaction`].
    pub(crate) fn register(&mut self) -> Result<(), ThreadError> {
        if self.transaction == TransactionPhase::Unregistered {
            wait_for(|| self.producer.init_transactions())?;
            self.transaction = TransactionPhase::Ready;
        }
        Ok(())
    }

    /// Says whether records count exactly once.
    pub(crate) fn is_transactional(&self) -> bool {
        self.transaction != TransactionPhase::Never
    }

    /// Sends the records of sinks.
    ///
    /// # Errors
    /// [`ThreadError`] if the producer does not accept one.
    pub(super) fn send_all(&mut self, records: Vec<OutgoingRecord>) -> Result<(), ThreadError> {
        let is_chosen = |record: &OutgoingRecord| matches!(record.placement, Placement::Chosen(_));
        let mut records = records.into_iter();
        while let Some(first) = records.as_slice().first() {
            let (topic, chosen) = (Arc::clone(&first.topic), is_chosen(first));
            let is_alike = |next: &&OutgoingRecord| next.topic == topic && is_chosen(next) == chosen;
            let count = records.as_slice().iter().take_while(is_alike).count();
            let is_run = count >= MIN_RUN_RECORDS && !chosen && !self.sent.are_kept();
            if is_run && self.partitions_of(&topic)? == 1 {
                self.send_run(&TopicPartition::new(topic, 0), &records.as_slice()[..count])?;
                records.by_ref().take(count).for_each(drop);
            } else {
                records.by_ref().take(count).try_for_each(|record| self.send(record))?;
            }
        }
        Ok(())
    }

    /// Sends records to the only partition of a topic. The application ends if one is refused.
    fn send_run(
        &mut self,
        partition: &TopicPartition,
        records: &[OutgoingRecord],
    ) -> Result<(), ThreadError> {
        let headers: Vec<Vec<HeaderRef<'_>>> = records.iter().map(headers_of).collect();
        let run = records.iter().zip(&headers).map(|(record, headers)| RunRecord {
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers,
            timestamp: Some(record.timestamp),
        });
        let run: Vec<RunRecord<'_>> = run.collect();
        self.begin()?;
        let deliveries = self.producer.send_run(partition, &run).map_err(ThreadError::Send)?;
        deliveries.into_iter().for_each(|delivery| self.note(delivery));
        Ok(())
    }

    fn send(&mut self, mut record: OutgoingRecord) -> Result<(), ThreadError> {
        if let Some(error) = self.sent.refusal_of(&record) {
            return self.leave_out(record, error);
        }
        let partition = match std::mem::replace(&mut record.placement, Placement::Any) {
            Placement::Any => None,
            // The producer hashes the whole key.
            Placement::ByKey(part) if Some(&part) == record.key.as_ref() => None,
            Placement::ByKey(part) => Some(murmur2_partition(&part, self.partitions_of(&record.topic)?)),
            Placement::Chosen(choose) => Some(choose(self.partitions_of(&record.topic)?)),
        };
        let headers = headers_of(&record);
        self.begin()?;
        let sent = self.producer.send_borrowed(&BorrowedRecord {
            topic: &record.topic,
            partition,
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers: &headers,
            timestamp: Some(record.timestamp),
        });
        drop(headers);
        match sent {
            Ok(delivery) if self.sent.are_kept() => self.sent.keep(record, delivery),
            Ok(delivery) => self.note(delivery),
            Err(error) => return self.leave_out(record, ThreadError::Send(error)),
        }
        Ok(())
    }

    /// Notes a delivery whose outcome a commit waits for.
    fn note(&mut self, delivery: Delivery) {
        match self.unconfirmed.last_mut() {
            Some(last) if last.shares_batch(&delivery) => *last = delivery,
            _ => self.unconfirmed.push(delivery),
        }
    }

    /// Goes on without a record that is refused, if the application does.
    fn leave_out(&mut self, record: OutgoingRecord, error: ThreadError) -> Result<(), ThreadError> {
        self.sent.leave_out(record, error)?.map_or(Ok(()), |letter| self.send(letter))
    }

    /// Sends the changes of stores, one store after the other, and returns the delivery of the last one of each.
    ///
    /// # Errors
    /// [`ThreadError`] if the producer does not accept one.
    pub(super) fn send_changes<'a>(
        &mut self,
        topics: &[Arc<str>],
        partition: i32,
        changes: impl Iterator<Item = (usize, RunRecord<'a>)>,
    ) -> Result<HashMap<usize, Delivery>, ThreadError> {
        let (mut changes, mut run, mut last) = (changes.peekable(), Vec::new(), HashMap::new());
        while let Some((store, record)) = changes.next() {
            run.push(record);
            if run.len() < RUN_RECORDS && changes.peek().is_some_and(|(next, _)| *next == store) {
                continue;
            }
            self.begin()?;
            let partition = TopicPartition::new(Arc::clone(&topics[store]), partition);
            let deliveries = self.producer.send_run(&partition, &run).map_err(ThreadError::Send)?;
            last.extend(deliveries.last().map(|delivery| (store, delivery.clone())));
            self.unconfirmed.extend(deliveries);
            run.clear();
        }
        Ok(last)
    }

    fn begin(&mut self) -> Result<(), ThreadError> {
        self.register()?;
        if self.transaction == TransactionPhase::Ready {
            self.producer.begin_transaction().map_err(ThreadError::Transaction)?;
            self.transaction = TransactionPhase::Open;
        }
        Ok(())
    }

    /// Waits until everything sent so far is acknowledged, and commits `offsets`; returns false if those have to wait for
    /// the end of a rebalance.
    ///
    /// # Errors
    /// [`ThreadError`]; what was sent counts for nothing then if there are transactions.
    pub(crate) fn commit(
        &mut self,
        consumer: &BlockingConsumer,
        offsets: Offsets,
    ) -> Result<bool, ThreadError> {
        if self.is_transactional() {
            self.begin()?;
            if let Some(group) = consumer.group_metadata() {
                let sent = self.producer.send_offsets_to_transaction(offsets, &group);
                sent.map_err(ThreadError::Transaction)?;
            }
            wait_for(|| self.producer.commit_transaction())?;
            self.transaction = TransactionPhase::Ready;
            self.unconfirmed.clear();
            self.sent.note_commit();
            return Ok(true);
        }
        self.confirm()?;
        if offsets.is_empty() { Ok(true) } else { commit_offsets(consumer, offsets) }
    }

    /// Waits until everything sent so far is acknowledged, the dead letters of what is refused included.
    fn confirm(&mut self) -> Result<(), ThreadError> {
        loop {
            let flushed = self.producer.flush();
            if !self.sent.are_kept() {
                flushed.map_err(ThreadError::Delivery)?;
            }
            for delivery in self.unconfirmed.drain(..) {
                delivery.wait_for_batch().map_err(ThreadError::Delivery)?;
            }
            let letters = self.sent.settle()?;
            if letters.is_empty() {
                return Ok(());
            }
            self.send_all(letters)?;
        }
    }

    /// Takes back what was sent since the last commit. A producer that can write no more transactions is replaced; the new one
    /// settles what became of the last. Returns true if the transaction failed for a record that is left out from now on.
    ///
    /// # Errors
    /// [`ThreadError`] if no further transaction is possible.
    pub(super) fn abort(&mut self) -> Result<bool, ThreadError> {
        self.unconfirmed.clear();
        if self.transaction != TransactionPhase::Open {
            return Ok(false);
        }
        match wait_for(|| self.producer.abort_transaction()) {
            Ok(()) => {
                self.transaction = TransactionPhase::Ready;
                Ok(self.sent.note_abort())
            }
            Err(error) if matches!(error.recovery(), Recovery::Fenced | Recovery::Fatal) => {
                let producer = Producer::connect(self.config.clone()).map_err(ThreadError::Producer)?;
                self.producer = producer.blocking();
                self.transaction = TransactionPhase::Unregistered;
                self.sent.forget();
                self.register()?;
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// Aborts an open transaction so that nobody has to wait for its timeout; this sender is of no more use.
    pub(super) fn abandon(&mut self) {
        self.unconfirmed.clear();
        if self.transaction == TransactionPhase::Open
            && let Err(error) = self.producer.abort_transaction()
        {
            tracing::warn!(%error, "an open transaction is left to its timeout");
        }
    }

    /// Says whether a commit is due because too many deliveries are kept.
    pub(super) fn is_full(&self) -> bool {
        self.unconfirmed.len() >= MAX_UNCONFIRMED_RECORDS || self.sent.are_full()
    }

    /// Returns how many records of sinks were refused and left out.
    pub(crate) fn dropped_records(&self) -> u64 {
        self.sent.dropped_records()
    }

    fn partitions_of(&self, topic: &Arc<str>) -> Result<i32, ThreadError> {
        let count = self.producer.partition_count(topic).map_err(ThreadError::Send)?;
        Ok(i32::try_from(count).unwrap_or(i32::MAX))
    }
}

fn headers_of(record: &OutgoingRecord) -> Vec<HeaderRef<'_>> {
    let headers = record.headers.as_slice().iter();
    headers.map(|header| HeaderRef { key: header.key.as_bytes(), value: header.value.as_deref() }).collect()
}

/// Calls an operation again while it only takes long.
fn wait_for(operation: impl Fn() -> Result<(), TransactionError>) -> Result<(), ThreadError> {
    let mut waits = 1;
    loop {
        match operation() {
            Err(error @ TransactionError::Timeout { .. }) if waits < MAX_WAITS => {
                tracing::warn!(%error, "waiting on");
                waits += 1;
            }
            ended => return ended.map_err(ThreadError::Transaction),
        }
    }
}

/// Commits input offsets; returns false if a rebalance has to be over first.
///
/// The state of the tasks may be written all the same: it equals what their changelogs acknowledged. What was not committed
/// is processed again if the partitions move meanwhile.
fn commit_offsets(consumer: &BlockingConsumer, offsets: Offsets) -> Result<bool, ThreadError> {
    match consumer.commit_sync(Some(offsets)) {
        Ok(()) => Ok(true),
        Err(error @ (CommitError::Rebalancing { .. } | CommitError::Fenced { .. })) => {
            tracing::debug!(%error, "offsets wait for the end of a rebalance");
            Ok(false)
        }
        Err(error) => Err(ThreadError::Commit(error)),
    }
}
