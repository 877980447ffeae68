//! Lookups that combine the results of admin calls, and fail as a whole if one item fails.

use std::collections::{BTreeMap, BTreeSet};

use tidemill_protocol::ErrorCode;

use super::{AdminError, BlockingAdmin, OffsetSpec};
use crate::TopicPartition;

impl BlockingAdmin {
    /// Returns an offset of each partition; 0 if it has no such offset.
    ///
    /// # Errors
    /// [`AdminError`] if a partition does not exist, or its leader does not respond.
    pub fn partition_offsets(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
        spec: OffsetSpec,
    ) -> Result<BTreeMap<TopicPartition, i64>, AdminError> {
        let wanted = partitions.into_iter().map(|partition| (partition, spec)).collect();
        let mut offsets = BTreeMap::new();
        for (partition, found) in self.list_offsets(&wanted)? {
            offsets.insert(partition, found?.map_or(0, |found| found.offset));
        }
        Ok(offsets)
    }

    /// Returns the [`partition_offsets`](Self::partition_offsets) of all partitions of `topics`, which may name a topic
    /// twice.
    ///
    /// # Errors
    /// [`AdminError`] if a topic does not exist, or a broker does not respond.
    pub fn topic_offsets(
        &self,
        topics: &[&str],
        spec: OffsetSpec,
    ) -> Result<BTreeMap<TopicPartition, i64>, AdminError> {
        let topics: BTreeSet<&str> = topics.iter().copied().collect();
        let mut partitions = Vec::new();
        for (name, topic) in self.describe_topics(&Vec::from_iter(topics))? {
            let numbers = topic?.partitions.into_iter().map(|found| found.partition);
            partitions.extend(numbers.map(|number| TopicPartition::new(name.as_str(), number)));
        }
        self.partition_offsets(partitions, spec)
    }

    /// Returns whether a topic has ever had a record; `None` if it does not exist.
    ///
    /// # Errors
    /// [`AdminError`] if the client may not see a topic, or a broker does not respond.
    pub fn has_had_records(&self, topic: &str) -> Result<Option<bool>, AdminError> {
        match self.topic_offsets(&[topic], OffsetSpec::Latest) {
            Ok(ends) => Ok(Some(ends.values().any(|end| *end > 0))),
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns whether one of `topics` [has had records](Self::has_had_records).
    ///
    /// # Errors
    /// [`AdminError`] if the client may not see a topic, or a broker does not respond.
    pub fn any_has_had_records(
        &self,
        topics: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<bool, AdminError> {
        for topic in topics {
            if self.has_had_records(topic.as_ref())? == Some(true) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether a consumer group exists and has members.
    ///
    /// # Errors
    /// [`AdminError`] if the group cannot be described.
    pub fn has_members(&self, group: &str) -> Result<bool, AdminError> {
        match self.describe_groups(&[group])?.pop() {
            Some((_, Err(error))) if error.code() != Some(ErrorCode::GroupIdNotFound) => Err(error),
            Some((_, Ok(described))) => Ok(!described.members.is_empty()),
            _ => Ok(false),
        }
    }
}
