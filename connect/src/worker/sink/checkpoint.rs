//! The worker's stored knowledge of the log and the target that a sink's offsets belong to.
//!
//! ```text
//! TOPIC     {"epoch":"","topic_id":"hM3..","stale_rows":null}
//! TOPIC/2   {"epoch":"","offset":42,"delivered_end":41,"caught_up_ms":1767225600000,"target":{"name":..,"id":..}}
//! ```
//!
//! The task that owns partition 0 writes the checkpoint of a topic. It starts a new epoch when the offsets have
//! become void. Each task then rewinds its partitions, and copies the epoch to their checkpoints.

use serde::{Deserialize, Serialize};
use tidemill_client::TopicPartition;

use crate::storage::{OffsetTopic, StorageError};

/// The checkpoint of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TopicCheckpoint {
    /// Empty until the topic is first rewound.
    pub(super) epoch: String,
    pub(super) topic_id: Option<String>,
    /// Why the target may have rows that the topic does not have.
    pub(super) stale_rows: Option<String>,
}

/// The checkpoint of a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct PartitionCheckpoint {
    pub(super) epoch: String,
    /// The consumer's position.
    pub(super) offset: i64,
    /// The offset after the last record that reached the connector. Up to `offset`, only transaction markers and
    /// filtered records follow.
    pub(super) delivered_end: i64,
    /// See [`ReadPosition::caught_up_ms`](tidemill_client::retention::ReadPosition::caught_up_ms).
    pub(super) caught_up_ms: i64,
    pub(super) target: Option<StoredTarget>,
    /// The gap that the sink has skipped on request.
    pub(super) skipped: Option<String>,
}

/// A table or index that has received records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredTarget {
    pub(super) name: String,
    pub(super) id: String,
}

impl PartitionCheckpoint {
    /// Returns the position that is equivalent to a committed offset.
    ///
    /// A committed offset stops before trailing markers and filtered records, whose expiry is no loss.
    pub(super) fn position(&self, committed: i64) -> i64 {
        if (self.delivered_end..self.offset).contains(&committed) { self.offset } else { committed }
    }
}

/// Returns the name of a partition's checkpoint. No topic name contains a slash.
pub(super) fn partition_name(topic: &str, partition: i32) -> String {
    format!("{topic}/{partition}")
}

/// Makes a stopped sink resume at the offsets that the user has set for the `altered` partitions. Without a list,
/// all offsets were reset.
pub(in crate::worker) async fn accept_offsets(
    offsets: &OffsetTopic,
    connector: &str,
    altered: Option<&[TopicPartition]>,
) -> Result<(), StorageError> {
    let is_void = |name: &str| {
        let topic = name.split('/').next().unwrap_or(name);
        altered.is_none_or(|altered| altered.iter().any(|partition| *partition.topic == *topic))
    };
    offsets.delete_checkpoints(connector, is_void).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_committed_offset_advances_only_over_undelivered_offsets() {
        let checkpoint = PartitionCheckpoint { offset: 12, delivered_end: 10, ..Default::default() };
        assert_eq!([9, 10, 11, 12, 13].map(|offset| checkpoint.position(offset)), [9, 12, 12, 12, 13]);
    }
}
