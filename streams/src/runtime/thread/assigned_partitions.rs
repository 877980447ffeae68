//! The source partitions assigned to a thread, and the tasks that read them.
//!
//! When a topic that matches a source pattern is created or deleted, the task keeps its state and only gains
//! or loses a partition.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use tidemill_client::{BlockingConsumer, TopicPartition};

use super::shared_context::SharedTaskContext;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::restorer::consumer_error;
use crate::runtime::task::partition_time;
use crate::runtime::task::stream_task::Task;
use crate::runtime::topics::offset_backup::Offsets;
use crate::runtime::topics::sources::{PartitionReader, SourceTopics};
use crate::task_id::TaskId;

/// Maps the assigned partitions to their tasks and source nodes.
pub(super) struct AssignedPartitions {
    sources: Arc<SourceTopics>,
    readers: BTreeMap<TopicPartition, PartitionReader>,
    /// Partitions that are still paused, because their task is not running or has not added them yet.
    waiting: BTreeSet<TopicPartition>,
    /// The tasks that do not start, because a join would take an input that is not assigned for an empty one.
    incomplete: BTreeSet<TaskId>,
}

impl AssignedPartitions {
    pub(crate) fn new(sources: Arc<SourceTopics>) -> Self {
        Self { sources, readers: BTreeMap::new(), waiting: BTreeSet::new(), incomplete: BTreeSet::new() }
    }

    /// Adds assigned partitions and returns the tasks that now have all their inputs.
    ///
    /// # Errors
    /// See [`SourceTopics::reader_of`].
    pub(crate) fn add(&mut self, partitions: &[TopicPartition]) -> Result<Vec<TaskId>, ThreadError> {
        let known = self.tasks();
        for partition in partitions {
            if let Some(reader) = self.sources.reader_of(partition)? {
                self.readers.insert(partition.clone(), reader);
                self.waiting.insert(partition.clone());
            }
        }
        let mut unstarted = &(&self.tasks() - &known) | &self.incomplete;
        let complete = unstarted.extract_if(.., |task| self.missing_input(*task).is_none()).collect();
        self.incomplete = unstarted;
        Ok(complete)
    }

    fn missing_input(&self, task: TaskId) -> Option<TopicPartition> {
        self.sources.inputs_of(task).into_iter().find(|partition| !self.contains(partition))
    }

    /// Returns a partition that keeps a task from starting, if there is one.
    pub(super) fn first_missing_input(&self) -> Option<TopicPartition> {
        self.missing_input(*self.incomplete.first()?)
    }

    /// Removes partitions and returns the tasks that have none left.
    pub(crate) fn remove(&mut self, partitions: &[TopicPartition]) -> Vec<TaskId> {
        let known = self.tasks();
        for partition in partitions {
            self.readers.remove(partition);
            self.waiting.remove(partition);
        }
        let left = self.tasks();
        self.incomplete.retain(|task| left.contains(task));
        known.difference(&left).copied().collect()
    }

    pub(super) fn tasks(&self) -> BTreeSet<TaskId> {
        self.readers.values().map(|reader| reader.task).collect()
    }

    /// Returns whether a partition is assigned.
    pub(crate) fn contains(&self, partition: &TopicPartition) -> bool {
        self.readers.contains_key(partition)
    }

    /// Returns whether any partition has a known consumer lag.
    pub(super) fn have_more(&self, consumer: &BlockingConsumer) -> bool {
        self.readers.keys().any(|partition| consumer.lag(partition).is_some_and(|lag| lag > 0))
    }

    /// Returns the task that reads a partition.
    pub(super) fn task_of(&self, partition: &TopicPartition) -> Option<TaskId> {
        self.readers.get(partition).map(|reader| reader.task)
    }

    /// Returns the partitions of a task.
    pub(crate) fn of(&self, task: TaskId) -> Vec<TopicPartition> {
        let own = self.readers.iter().filter(|(_, reader)| reader.task == task);
        own.map(|(partition, _)| partition.clone()).collect()
    }

    /// Marks the partitions of a restarting task as waiting, and returns them.
    pub(super) fn hold(&mut self, task: TaskId) -> Vec<TopicPartition> {
        let partitions = self.of(task);
        self.waiting.extend(partitions.iter().cloned());
        partitions
    }

    /// Adds the waiting partitions to their running tasks, restores their partition times, and returns them.
    ///
    /// # Errors
    /// [`ThreadError`] if the group coordinator does not respond.
    pub(crate) fn begin(
        &mut self,
        running: &mut BTreeMap<TaskId, Task>,
        consumer: &BlockingConsumer,
        context: &SharedTaskContext,
    ) -> Result<Vec<TopicPartition>, ThreadError> {
        let is_ready = |partition: &&TopicPartition| {
            self.task_of(partition).is_some_and(|task| running.contains_key(&task))
        };
        let ready: Vec<TopicPartition> = self.waiting.iter().filter(is_ready).cloned().collect();
        let positions = partition_time::committed(consumer, &ready)?;
        for position in &positions {
            let partition = &position.partition;
            self.waiting.remove(partition);
            let is_repartitioned = context.repartition_topics.contains(&*partition.topic);
            if is_repartitioned && position.offset.is_none() {
                // `auto.offset.reset=latest` would skip records that other tasks have already repartitioned.
                let sought = consumer.seek_to_beginning(std::slice::from_ref(partition));
                sought.map_err(consumer_error("seek in a repartition topic"))?;
            }
            let mut next_offset = position.offset;
            if let Some(guard) = context.guard.as_ref().filter(|_| !is_repartitioned)
                && let Some(offset) = guard.check(position)?
            {
                consumer.seek(partition, offset).map_err(consumer_error("seek in a source topic"))?;
                next_offset = Some(offset);
            }
            let Some(reader) = self.readers.get(partition) else { continue };
            if let Some(task) = running.get_mut(&reader.task) {
                task.add_partition(reader.source, partition);
                if let Some((offset, time_ms)) = next_offset.zip(position.partition_time_ms) {
                    task.resume(partition, offset, time_ms);
                }
            }
        }
        Ok(ready)
    }

    /// Removes deleted topics from `offsets`, because the group coordinator rejects them. It removes topics
    /// that no longer match and, if any offset has changed, all unchanged offsets, whose topics may have been
    /// deleted unnoticed. If a topic with a changed offset was deleted unnoticed, the consumer commits
    /// without it; a transaction is aborted and its input reprocessed.
    pub(super) fn remove_deleted_topics(
        &self,
        offsets: &mut Offsets,
        committed: &HashMap<TopicPartition, i64>,
        consumer: &BlockingConsumer,
    ) {
        if !self.sources.has_patterns() {
            return;
        }
        let there = consumer.subscription();
        offsets.retain(|partition, _| there.contains(&partition.topic));
        let is_news = |partition: &TopicPartition, offset: i64| committed.get(partition) != Some(&offset);
        if offsets.iter().any(|(partition, next)| is_news(partition, next.offset)) {
            offsets.retain(|partition, next| is_news(partition, next.offset));
        }
    }
}

/// Looks up the start position of each partition that is not yet in `positions`.
///
/// # Errors
/// [`ThreadError::Consumer`] if the lookup fails.
pub(super) fn note_positions(
    positions: &mut HashMap<TopicPartition, i64>,
    consumer: &BlockingConsumer,
    partitions: &[TopicPartition],
) -> Result<(), ThreadError> {
    for partition in partitions {
        if let Entry::Vacant(unknown) = positions.entry(partition.clone()) {
            let position = consumer.position(partition);
            unknown.insert(position.map_err(ThreadError::of_offsets)?);
        }
    }
    Ok(())
}
