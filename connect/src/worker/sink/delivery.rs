//! Passes records to the connector's task, and commits their offsets once it has written them durably.
//!
//! A flush precedes each commit of consumed offsets, and the commit covers only the records that the task
//! reports as durable. A crash can therefore redeliver records, but cannot skip them.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::{BlockingConsumer, OffsetAndMetadata, TopicPartition};
use tidemill_connect_api::{Record, SafeOffsets, SinkTask, TargetKind, TopicPartition as SinkPartition};
use tidemill_cuts::CUT_METADATA;

use super::held_batches::BatchPart;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;

/// The connector's task and its uncommitted offsets.
pub(super) struct SinkDelivery {
    job: TaskJob,
    pub(super) task: Box<dyn SinkTask>,
    pub(super) calls: Arc<ConnectorCalls>,
    /// For each partition with records put since the last flush, the offset after the last of them.
    next: BTreeMap<TopicPartition, i64>,
    /// Whether the task has a group of records that must not be flushed yet.
    has_open_group: bool,
    /// Whether the next flush is at a cut.
    is_at_cut: bool,
}

impl SinkDelivery {
    pub(super) fn new(job: &TaskJob, task: Box<dyn SinkTask>, calls: &Arc<ConnectorCalls>) -> Self {
        Self {
            job: job.clone(),
            task,
            calls: Arc::clone(calls),
            next: BTreeMap::new(),
            has_open_group: false,
            is_at_cut: false,
        }
    }

    /// Returns how the task writes the records of a topic.
    pub(super) fn kind(&mut self, topic: &str) -> TargetKind {
        self.task.target().map_or(TargetKind::Stream, |target| target.kind(topic))
    }

    /// Makes the next records one transaction, until [`end_group`](Self::end_group).
    pub(super) fn begin_group(&mut self) -> Result<(), TaskError> {
        if !self.has_open_group
            && let Some(target) = self.task.target()
        {
            self.has_open_group = true;
            self.calls.call("begin_group", target.begin_group())?;
        }
        Ok(())
    }

    /// Allows flushes again, and flushes a group. If the task has reached its first cut or left its last one, that is stored
    /// with the offsets of all its partitions.
    pub(super) fn end_group(
        &mut self,
        is_at_cut: bool,
        consumer: &BlockingConsumer,
    ) -> Result<(), TaskError> {
        let had_group = std::mem::take(&mut self.has_open_group);
        let has_changed = std::mem::replace(&mut self.is_at_cut, is_at_cut) != is_at_cut;
        if had_group || has_changed {
            self.flush(consumer)?;
        }
        if !has_changed {
            return Ok(());
        }
        let mut committed = consumer.committed(&consumer.assignment()).map_err(TaskError::Seek)?;
        committed.retain(|_, next| next.metadata != self.metadata());
        if committed.is_empty() {
            return Ok(());
        }
        let offsets = committed.into_iter().map(|(partition, next)| (partition, next.offset)).collect();
        self.commit(consumer, offsets, self.metadata())
    }

    fn metadata(&self) -> &'static str {
        if self.is_at_cut { CUT_METADATA } else { "" }
    }

    pub(super) fn has_open_group(&self) -> bool {
        self.has_open_group
    }

    pub(super) fn put(&mut self, part: &BatchPart, records: Vec<Record>) -> Result<(), TaskError> {
        let clock = &self.job.shared.clock;
        let written = records.len() as u64;
        let began = clock.now().monotonic;
        if !records.is_empty() {
            self.calls.call("put", self.task.put(records))?;
        }
        let time = clock.now().monotonic.saturating_sub(began);
        let read = part.record_count();
        self.job.metrics.count(|counts| {
            counts.read += read as u64;
            counts.written += written;
            counts.active += written;
            counts.batch_size.add(read as f64);
            counts.batch_time_ms.add_time(time);
        });
        self.next.insert(part.batch.topic_partition().clone(), part.offsets.end);
        Ok(())
    }

    /// Flushes the sink and commits the offsets that it reports as durable.
    pub(super) fn flush(&mut self, consumer: &BlockingConsumer) -> Result<(), TaskError> {
        if self.next.is_empty() || self.has_open_group || self.calls.is_abandoned() {
            return Ok(());
        }
        let offsets = match self.calls.call("flush", self.task.flush())? {
            SafeOffsets::All => self.take_written_offsets(),
            SafeOffsets::Before(offsets) => {
                offsets.into_iter().map(|(partition, offset)| (of_client(partition), offset)).collect()
            }
        };
        let committed = self.commit(consumer, offsets, self.metadata());
        self.job.metrics.count(|counts| counts.active = 0);
        committed
    }

    /// Returns the offsets to commit after a complete flush. A partition with an unwritten record stays unflushed.
    fn take_written_offsets(&mut self) -> BTreeMap<TopicPartition, i64> {
        let mut offsets = std::mem::take(&mut self.next);
        for (partition, unwritten) in
            self.task.target().map(|target| target.unwritten_offsets()).unwrap_or_default()
        {
            let partition = of_client(partition);
            if let Some(offset) = offsets.get_mut(&partition) {
                self.next.insert(partition, std::mem::replace(offset, unwritten));
            }
        }
        offsets
    }

    /// Returns whether a partition has records that the task has not reported as durable.
    pub(super) fn has_unflushed(&self, partition: &TopicPartition) -> bool {
        self.next.contains_key(partition)
    }

    fn commit(
        &self,
        consumer: &BlockingConsumer,
        offsets: BTreeMap<TopicPartition, i64>,
        metadata: &str,
    ) -> Result<(), TaskError> {
        // The task may have been abandoned during the call that produced the offsets.
        if self.calls.is_abandoned() {
            return Ok(());
        }
        let entry =
            |offset| OffsetAndMetadata { metadata: metadata.to_owned(), ..OffsetAndMetadata::new(offset) };
        let offsets = offsets.into_iter().map(|(partition, offset)| (partition, entry(offset)));
        let began = self.job.shared.clock.now().monotonic;
        let committed = consumer.commit_sync(Some(offsets.collect())).map_err(TaskError::Commit);
        let time = self.job.shared.clock.now().monotonic.saturating_sub(began);
        self.job.metrics.count(|counts| {
            counts.commit_time_ms.add_time(time);
            counts.failed_commits += u64::from(committed.is_err());
        });
        committed
    }

    /// Makes `offset` the durable position of a partition, in the target system and in the group.
    pub(super) fn move_to(
        &mut self,
        consumer: &BlockingConsumer,
        partition: &TopicPartition,
        offset: i64,
    ) -> Result<(), TaskError> {
        self.next.remove(partition);
        if let Some(target) = self.task.target() {
            self.calls.call("store_offset", target.store_offset(&of_sink(partition), offset))?;
        }
        self.commit(consumer, BTreeMap::from([(partition.clone(), offset)]), "")
    }

    /// Tells the task how far it has read a partition. Returns why its target lacks a record, if it does.
    pub(super) fn note_progress(
        &mut self,
        partition: &TopicPartition,
        position: i64,
        end: i64,
    ) -> Option<String> {
        self.task.target()?.note_progress(&of_sink(partition), position, end)
    }

    pub(super) fn stores_offsets(&mut self) -> bool {
        self.task.target().is_some_and(|target| target.stores_offsets())
    }

    /// Returns whether the task's target system has the offset of a partition from before the epoch of `epoch_ms`.
    pub(super) fn has_earlier_epoch(
        &mut self,
        partition: &TopicPartition,
        epoch_ms: i64,
    ) -> Result<bool, TaskError> {
        let Some(target) = self.task.target() else { return Ok(false) };
        Ok(self.calls.call("has_earlier_epoch", target.has_earlier_epoch(&of_sink(partition), epoch_ms))?)
    }

    /// Assigns partitions to the task, and returns the offsets that it has stored for them.
    pub(super) fn open(
        &mut self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, TaskError> {
        self.job.metrics.count(|counts| counts.partitions += partitions.len() as u64);
        let partitions: Vec<SinkPartition> = partitions.iter().map(of_sink).collect();
        let stored = self.calls.call("open", self.task.open(&partitions))?;
        Ok(stored.into_iter().map(|(partition, offset)| (of_client(partition), offset)).collect())
    }

    pub(super) fn close(&mut self, partitions: &[TopicPartition]) -> Result<(), TaskError> {
        let count = partitions.len() as u64;
        self.job.metrics.count(|counts| counts.partitions = counts.partitions.saturating_sub(count));
        self.next.retain(|partition, _| !partitions.contains(partition));
        let partitions: Vec<SinkPartition> = partitions.iter().map(of_sink).collect();
        Ok(self.calls.call("close", self.task.close(&partitions))?)
    }
}

fn of_client(SinkPartition { topic, partition }: SinkPartition) -> TopicPartition {
    TopicPartition { topic, partition }
}

fn of_sink(partition: &TopicPartition) -> SinkPartition {
    SinkPartition { topic: Arc::clone(&partition.topic), partition: partition.partition }
}
