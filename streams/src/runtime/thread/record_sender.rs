//! Produces the output and changelog records of a thread and commits its input offsets.
//!
//! At least once: the producer's `flush` reports only batches that were still open when it began, so every
//! delivery is retained until the commit checks its outcome. Reaching [`MAX_UNCONFIRMED_RECORDS`] forces a
//! commit.
//!
//! Exactly once: the first record after a commit begins a transaction, which also includes the input offsets.

use std::collections::HashMap;
use std::sync::Arc;

use tidemill_client::{
    BlockingConsumer, BlockingProducer, BorrowedRecord, CommitError, ConfigError, Delivery, HeaderRef,
    Producer, ProducerConfig, ProducerRecord, RunRecord, SendError, TopicPartition, TransactionError,
    murmur2_partition,
};
use tidemill_recovery::{Recoverable, Recovery};

use crate::operator::failure_handlers::RecordFailureHandler;
use crate::operator::output::{OutgoingRecord, Placement};
use crate::runtime::epochs::{CommitCut, CutOutput};
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::errors::sent_records::SentRecords;
use crate::runtime::topics::offset_backup::{CommitBackup, Offsets};

/// Deliveries that are kept between two commits, 24 bytes each; records of one batch that were sent together share one.
const MAX_UNCONFIRMED_RECORDS: usize = 500_000;
/// Changes of a store that are handed to the producer together.
const RUN_RECORDS: usize = 1_000;
/// For fewer sink records, sending them one by one is cheaper than checking whether they can be sent
/// together.
const MIN_RUN_RECORDS: usize = 8;
/// How often a transaction operation is attempted after timeouts, for `max.block.ms` each.
const MAX_WAITS: u32 = 5;

/// The sending half of a stream thread.
pub(super) struct RecordSender {
    config: ProducerConfig,
    /// Whether the broker may create missing topics.
    creates_topics: bool,
    producer: BlockingProducer,
    unconfirmed: Vec<Delivery>,
    /// The sink records, if the exception handler may skip one. They are then not in `unconfirmed`.
    sent: SentRecords,
    transaction: TransactionPhase,
    /// Whether sink records were sent since [`RecordSender::end_linger`].
    has_output: bool,
    /// Present while a task runs in epochs.
    pub(super) cut_output: Option<CutOutput>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TransactionPhase {
    /// At-least-once processing, without transactions.
    Never,
    /// `init_transactions` has not been called yet.
    Unregistered,
    /// No transaction is open.
    Ready,
    Open,
}

impl RecordSender {
    /// Connects the thread's producer, which is transactional if it has a `transactional.id`. `handler` is
    /// the production exception handler.
    ///
    /// # Errors
    /// [`ConfigError`] if the producer configuration is invalid.
    pub(crate) fn connect(
        config: ProducerConfig,
        creates_topics: bool,
        handler: RecordFailureHandler,
    ) -> Result<Self, ConfigError> {
        let transaction = match config.transactional_id {
            Some(_) => TransactionPhase::Unregistered,
            None => TransactionPhase::Never,
        };
        let producer = connect(&config, creates_topics)?;
        let sent = SentRecords::new(handler);
        Ok(Self {
            config,
            creates_topics,
            producer,
            unconfirmed: Vec::new(),
            sent,
            transaction,
            has_output: false,
            cut_output: None,
        })
    }

    /// Initializes transactions, which fences the previous producer of this thread and ends its open
    /// transaction.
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

    /// Returns whether the producer uses transactions.
    pub(crate) fn is_transactional(&self) -> bool {
        self.transaction != TransactionPhase::Never
    }

    /// Sends the records of sinks.
    ///
    /// # Errors
    /// [`ThreadError`] if the producer does not accept one.
    pub(super) fn send_all(&mut self, records: Vec<OutgoingRecord>) -> Result<(), ThreadError> {
        let is_chosen = |record: &OutgoingRecord| matches!(record.placement, Placement::Chosen(_));
        self.has_output |= !records.is_empty();
        let mut records = records.into_iter();
        while let Some(first) = records.as_slice().first() {
            let topic = Arc::clone(&first.topic);
            let chosen = is_chosen(first);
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

    /// Sends the output that waits for `linger.ms`, if `is_drained` says that no more input follows.
    pub(super) fn end_linger(&mut self, is_drained: impl FnOnce() -> bool) {
        if self.has_output && is_drained() {
            self.has_output = false;
            self.producer.end_linger();
        }
    }

    /// Sends records to a single-partition topic. They cannot be skipped if they are rejected.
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
        deliveries.into_iter().for_each(|delivery| self.note_output(delivery));
        Ok(())
    }

    fn send(&mut self, mut record: OutgoingRecord) -> Result<(), ThreadError> {
        if let Some(error) = self.sent.rejection_of(&record) {
            return self.skip(record, error);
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
            Ok(delivery) if self.sent.are_kept() => {
                self.cut_output.iter_mut().for_each(|output| output.note(&delivery));
                self.sent.keep(record, delivery);
            }
            Ok(delivery) => self.note_output(delivery),
            Err(error) => return self.skip(record, ThreadError::Send(error)),
        }
        Ok(())
    }

    fn note_output(&mut self, delivery: Delivery) {
        self.cut_output.iter_mut().for_each(|output| output.note(&delivery));
        self.note(delivery);
    }

    /// Notes a delivery whose outcome a commit waits for.
    fn note(&mut self, delivery: Delivery) {
        match self.unconfirmed.last_mut() {
            Some(last) if last.shares_batch(&delivery) => *last = delivery,
            _ => self.unconfirmed.push(delivery),
        }
    }

    /// Skips a rejected record if the exception handler allows it.
    fn skip(&mut self, record: OutgoingRecord, error: ThreadError) -> Result<(), ThreadError> {
        self.sent.skip(record, error)?.map_or(Ok(()), |letter| self.send(letter))
    }

    /// Sends changelog records, grouped by store, and returns the delivery of each store's last record.
    ///
    /// # Errors
    /// [`ThreadError`] if the producer does not accept one.
    pub(super) fn send_changes<'a>(
        &mut self,
        topics: &[Arc<str>],
        partition: i32,
        changes: impl Iterator<Item = (usize, RunRecord<'a>)>,
    ) -> Result<HashMap<usize, Delivery>, ThreadError> {
        let mut changes = changes.peekable();
        let mut run = Vec::new();
        let mut last = HashMap::new();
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

    /// Waits until all sent records are acknowledged, and commits `offsets`. Returns false if a rebalance
    /// defers the offset commit.
    ///
    /// The `backup` and the `cut` are part of the transaction. Without one they are written last, so that they
    /// never cover output that was not acknowledged.
    ///
    /// # Errors
    /// [`ThreadError`] if a send or the commit fails. With transactions, the caller must then abort.
    pub(crate) fn commit(
        &mut self,
        consumer: &BlockingConsumer,
        offsets: Offsets,
        mut backup: Option<CommitBackup>,
        cut: Option<&CommitCut>,
    ) -> Result<bool, ThreadError> {
        if self.is_transactional() {
            self.begin()?;
            if let Some(backup) = &mut backup {
                self.send_internal(std::mem::take(&mut backup.records))?;
                // The changes are acknowledged while the offsets are added to the transaction.
                self.producer.end_linger();
            }
            if let Some(group) = consumer.group_metadata().filter(|_| !offsets.is_empty() || cut.is_none()) {
                let sent = self.producer.send_offsets_to_transaction(offsets, &group);
                sent.map_err(ThreadError::Transaction)?;
            }
            if let Some(backup) = backup {
                self.send_internal(backup.wait_for_changelog_records())?;
            }
            self.send_cut(cut)?;
            wait_for(|| self.producer.commit_transaction())?;
            self.transaction = TransactionPhase::Ready;
            self.unconfirmed.clear();
            self.sent.note_commit();
            return Ok(true);
        }
        self.confirm()?;
        let is_committed = offsets.is_empty() || commit_offsets(consumer, offsets)?;
        if let Some(mut backup) = backup {
            if is_committed {
                self.send_internal(std::mem::take(&mut backup.records))?;
            }
            // The commit that repeats deferred offsets does not repeat the changes.
            self.send_internal(backup.wait_for_changelog_records())?;
            self.confirm()?;
        }
        if cut.is_some() {
            self.send_cut(cut)?;
            self.confirm()?;
        }
        Ok(is_committed)
    }

    fn send_cut(&mut self, cut: Option<&CommitCut>) -> Result<(), ThreadError> {
        let Some((cut, output)) = cut.zip(self.cut_output.as_mut()) else { return Ok(()) };
        self.producer.end_linger();
        let record = output.record(cut);
        self.send_internal(vec![record])
    }

    fn send_internal(&mut self, records: Vec<ProducerRecord>) -> Result<(), ThreadError> {
        for record in records {
            let delivery = self.producer.send(record).map_err(|error| match error {
                SendError::Transaction { source } => ThreadError::Transaction(source),
                error => ThreadError::Send(error),
            })?;
            self.note(delivery);
        }
        Ok(())
    }

    /// Waits until all sent records are acknowledged, including the dead-letter records of rejected ones.
    ///
    /// # Errors
    /// [`ThreadError`] if a record is rejected and may not be skipped.
    pub(super) fn confirm(&mut self) -> Result<(), ThreadError> {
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

    /// Aborts the open transaction. A fenced or failed producer is replaced, and initializing the new one
    /// resolves the last transaction. Returns true if the transaction failed on a record that is skipped from
    /// now on.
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
                self.producer = connect(&self.config, self.creates_topics).map_err(ThreadError::Producer)?;
                self.transaction = TransactionPhase::Unregistered;
                self.sent.forget();
                self.register()?;
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// Aborts an open transaction so that consumers need not wait for its timeout. The sender is unusable
    /// afterwards.
    pub(super) fn abandon(&mut self) {
        self.unconfirmed.clear();
        if self.transaction == TransactionPhase::Open
            && let Err(error) = self.producer.abort_transaction()
        {
            tracing::warn!(%error, "cannot abort the open transaction; it will time out");
        }
    }

    /// Returns whether a commit is due because too many deliveries are kept.
    pub(super) fn is_full(&self) -> bool {
        self.unconfirmed.len() >= MAX_UNCONFIRMED_RECORDS || self.sent.are_full()
    }

    /// Returns how many rejected sink records were skipped.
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

/// Retries a transaction operation that times out, up to [`MAX_WAITS`] attempts.
fn wait_for(operation: impl Fn() -> Result<(), TransactionError>) -> Result<(), ThreadError> {
    let mut waits = 1;
    loop {
        match operation() {
            Err(error @ TransactionError::Timeout { .. }) if waits < MAX_WAITS => {
                tracing::warn!(%error, "transaction operation timed out; retrying");
                waits += 1;
            }
            ended => return ended.map_err(ThreadError::Transaction),
        }
    }
}

/// Commits input offsets; returns false if a rebalance is in progress.
///
/// Task state may still be written then, because it equals the acknowledged changelogs. If the partitions
/// move in the meantime, the uncommitted input is reprocessed.
fn commit_offsets(consumer: &BlockingConsumer, offsets: Offsets) -> Result<bool, ThreadError> {
    match consumer.commit_sync(Some(offsets)) {
        Ok(()) => Ok(true),
        Err(error @ (CommitError::Rebalancing { .. } | CommitError::Fenced { .. })) => {
            tracing::debug!(%error, "offset commit deferred until the rebalance completes");
            Ok(false)
        }
        Err(error) => Err(ThreadError::Commit(error)),
    }
}

fn connect(config: &ProducerConfig, creates_topics: bool) -> Result<BlockingProducer, ConfigError> {
    let connect = if creates_topics { Producer::connect } else { Producer::connect_without_topic_creation };
    Ok(connect(config.clone())?.blocking())
}
