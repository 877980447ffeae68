//! The source partitions that a thread was given, and the tasks that read them.
//!
//! A task keeps its state when a topic comes or goes that one of its patterns matches: it is given one partition more, or one
//! fewer.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use tidemill_client::{BlockingConsumer, TopicPartition};

use super::record_sender::Offsets;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::restorer::consumer_refused;
use crate::runtime::task::partition_time;
use crate::runtime::task::stream_task::Task;
use crate::runtime::topics::sources::{Reader, SourceTopics};
use crate::task_id::TaskId;

/// See the module.
pub(super) struct AssignedPartitions {
    sources: Arc<SourceTopics>,
    readers: BTreeMap<TopicPartition, Reader>,
    /// Those that nothing is fetched of yet, because their tasks do not run or do not know them.
    waiting: BTreeSet<TopicPartition>,
}

impl AssignedPartitions {
    pub(crate) fn new(sources: Arc<SourceTopics>) -> Self {
        Self { sources, readers: BTreeMap::new(), waiting: BTreeSet::new() }
    }

    /// Takes partitions over and returns the tasks that had none before.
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
        Ok(self.tasks().difference(&known).copied().collect())
    }

    /// Gives partitions up and returns the tasks that have none left.
    pub(crate) fn remove(&mut self, partitions: &[TopicPartition]) -> Vec<TaskId> {
        let known = self.tasks();
        for partition in partitions {
            self.readers.remove(partition);
            self.waiting.remove(partition);
        }
        known.difference(&self.tasks()).copied().collect()
    }

    fn tasks(&self) -> BTreeSet<TaskId> {
        self.readers.values().map(|reader| reader.task).collect()
    }

    /// Says whether a partition is here.
    pub(crate) fn contains(&self, partition: &TopicPartition) -> bool {
        self.readers.contains_key(partition)
    }

    /// Says whether one is known to have more records than were polled.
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

    /// Has the partitions of a task wait until it runs again, and returns them.
    pub(super) fn hold(&mut self, task: TaskId) -> Vec<TopicPartition> {
        let partitions = self.of(task);
        self.waiting.extend(partitions.iter().cloned());
        partitions
    }

    /// Has the tasks that run take in the partitions that wait, with the time that had come in each, and returns these.
    ///
    /// # Errors
    /// [`ThreadError`] if the group's coordinator does not answer.
    pub(crate) fn begin(
        &mut self,
        running: &mut BTreeMap<TaskId, Task>,
        consumer: &BlockingConsumer,
        repartition_topics: &BTreeSet<String>,
    ) -> Result<Vec<TopicPartition>, ThreadError> {
        let is_ready = |partition: &&TopicPartition| {
            self.task_of(partition).is_some_and(|task| running.contains_key(&task))
        };
        let ready: Vec<TopicPartition> = self.waiting.iter().filter(is_ready).cloned().collect();
        let times = partition_time::committed(consumer, &ready)?;
        for partition in &ready {
            self.waiting.remove(partition);
            if !times.contains_key(partition) && repartition_topics.contains(&*partition.topic) {
                // `auto.offset.reset=latest` would skip records that other tasks have already repartitioned.
                let sought = consumer.seek_to_beginning(std::slice::from_ref(partition));
                sought.map_err(consumer_refused("seek in a repartition topic"))?;
            }
            let Some(reader) = self.readers.get(partition) else { continue };
            if let Some(task) = running.get_mut(&reader.task) {
                task.add_topic(reader.source, &partition.topic);
                if let Some(time_ms) = times.get(partition) {
                    task.resume(&partition.topic, *time_ms);
                }
            }
        }
        Ok(ready)
    }

    /// Leaves out of a commit what is in topics that are gone, where the group's coordinator takes no offsets: topics that do
    /// not match any more, and, if there is anything else, those without news, which may be gone before anybody knows. If that
    /// happens to one with news, the consumer commits without it; a transaction is undone, and its input processed again.
    pub(super) fn leave_out_gone(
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

/// Takes note of where partitions begin that have no position yet.
///
/// # Errors
/// [`ThreadError::Consumer`] if the consumer does not find out.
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
