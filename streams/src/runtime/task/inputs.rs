//! The methods of a task that manage its input partitions and queue their records.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::TopicPartition;

use super::nodes::Nodes;
use super::source_queue::SourceQueue;
use super::stream_task::Task;
use crate::drop_reason::DropReason;
use crate::operator::TaskError;
use crate::operator::partition_queue::{PartitionQueue, QueueError, RecordDecoder, SourceRecord};
use crate::operator::run::ErasedRun;
use crate::topology::NodeRole;

impl Task {
    /// Adds an input partition to a source node, unless the task already reads it.
    pub(crate) fn add_partition(&mut self, source: usize, partition: &TopicPartition) {
        let is_read = self.queues.iter().any(|queue| queue.partition == *partition);
        if let NodeRole::Source { queue, .. } = &self.topology.nodes()[source].role
            && !is_read
        {
            let added = SourceQueue {
                partition: partition.clone(),
                node: source,
                queue: queue(),
                limit: if self.topology.epochs().is_some() { 0 } else { i64::MAX },
                consumed: 0,
                last_record_ms: -1,
                awaits_records: false,
                dead_letters: VecDeque::new(),
                // Partition 0 may be the only one.
                checks_keys: self.id.partition > 0 && self.topology.is_joined_with_repartitioned(source),
            };
            // Equal timestamps go in the order of the sources.
            let place = self.queues.partition_point(|queue| queue.node <= source);
            self.queues.insert(place, added);
        }
    }

    /// Removes the other partitions before the task starts; it would otherwise wait for their records.
    pub(crate) fn retain_partitions(&mut self, is_read: impl Fn(&TopicPartition) -> bool) {
        self.queues.retain(|queue| is_read(&queue.partition));
    }

    /// Removes an input partition and its queued records.
    pub(crate) fn remove_partition(&mut self, partition: &TopicPartition) {
        self.queues.retain(|queue| queue.partition != *partition);
        self.nodes.failed_records.forget(&partition.topic, i64::MAX);
    }

    /// Decodes and queues fetched records of one of the task's topics; `end_offset` is the offset after the last.
    ///
    /// # Errors
    /// [`TaskError`] if a record cannot be read.
    pub(crate) fn push(
        &mut self,
        topic: &str,
        records: &[SourceRecord<'_>],
        end_offset: i64,
    ) -> Result<(), TaskError> {
        self.push_partition(&TopicPartition::new(topic, self.id.partition), records, None, end_offset)
    }

    /// Notes that fetched records of a partition will be pushed later, and returns their decoder.
    pub(crate) fn announce_records(&mut self, fetched: &TopicPartition) -> Option<RecordDecoder> {
        let source = self.queues.iter_mut().find(|source| source.partition == *fetched)?;
        source.awaits_records = true;
        Some(source.queue.decoder())
    }

    /// As [`push`](Self::push), for any of the task's partitions. The first records may be `decoded` already.
    ///
    /// # Errors
    /// [`TaskError`] if a record cannot be read.
    pub(crate) fn push_partition(
        &mut self,
        fetched: &TopicPartition,
        records: &[SourceRecord<'_>],
        mut decoded: Option<ErasedRun>,
        end_offset: i64,
    ) -> Result<(), TaskError> {
        let task = self.id;
        let TopicPartition { topic, partition } = fetched;
        let partition = *partition;
        let source = self.queues.iter_mut().find(|source| source.partition == *fetched);
        let source = source.expect("only the task's own topics are fetched for it");
        // The records that wait for a cut change nothing yet.
        self.needs_commit |= end_offset <= source.limit;
        source.awaits_records = false;
        source.check_key(records);
        source.note_fetched(records);
        // The kept records are found by topic and offset.
        if partition == task.partition {
            self.nodes.failed_records.keep(topic, records);
        }
        self.nodes.drops.partition = Some(partition);
        let queue = &mut source.queue;
        let mut rest = records;
        loop {
            let Nodes { metrics, drops, .. } = &mut self.nodes;
            let mut dropped = |reason, offset| {
                drops.topic = Some(Arc::clone(topic));
                drops.add(metrics, reason, offset);
                drops.topic = None;
            };
            let pushed =
                catch_unwind(AssertUnwindSafe(|| queue.push(rest, decoded.take(), end_offset, &mut dropped)));
            return match pushed {
                Ok(Ok(())) => Ok(()),
                Ok(Err(QueueError::Deserialize { offset, source: error })) => {
                    let failed = rest.iter().position(|record| record.offset == offset);
                    if let Some(failed) = failed.filter(|_| self.undecodable.skips(&error)) {
                        dropped(DropReason::Undecodable(error.to_string()), offset);
                        let letter = self.undecodable.dead_letter(topic, partition, &rest[failed], &error);
                        source.dead_letters.extend(letter.map(|letter| (offset, letter)));
                        rest = &rest[failed + 1..];
                        continue;
                    }
                    Err(TaskError::Deserialize {
                        task,
                        topic: topic.to_string(),
                        partition,
                        offset,
                        source: error,
                    })
                }
                Ok(Err(QueueError::InvalidTimestamp { offset, timestamp })) => {
                    Err(TaskError::InvalidTimestamp {
                        task,
                        topic: topic.to_string(),
                        partition,
                        offset,
                        timestamp,
                    })
                }
                Err(panic) => Err(self.nodes.panicked(source.node, panic.as_ref())),
            };
        }
    }

    /// Returns whether the next record in timestamp order is known. If only some queues are empty, they must
    /// have had no consumer lag for `max_idle` (KIP-695).
    pub(crate) fn knows_next(
        &mut self,
        now: Duration,
        max_idle: Duration,
        lag: impl Fn(&TopicPartition) -> Option<i64>,
    ) -> bool {
        let is_empty = |source: &&SourceQueue| source.queue.len() == 0;
        let empty = || self.queues.iter().filter(is_empty);
        let count = empty().count();
        if count == 0 || count == self.queues.len() {
            self.idle_since = None;
            return true;
        }
        if empty().any(|source| lag(&source.partition) != Some(0)) {
            self.idle_since = None;
            return false;
        }
        let since = *self.idle_since.get_or_insert(now);
        now.saturating_sub(since) >= max_idle
    }

    /// Returns whether any input queue is empty.
    pub(crate) fn has_empty_queue(&self) -> bool {
        self.queues.iter().any(|source| source.queue.len() == 0)
    }

    /// Returns the queue of each topic.
    pub(crate) fn queues(&self) -> impl Iterator<Item = (&Arc<str>, &dyn PartitionQueue)> {
        self.queues.iter().map(|source| (&source.partition.topic, &*source.queue))
    }

    /// Returns the number of queued records of each partition.
    pub(crate) fn queued(&self) -> impl Iterator<Item = (&TopicPartition, usize)> {
        self.queues.iter().map(|source| (&source.partition, source.queue.len()))
    }
}
