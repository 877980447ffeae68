//! The checkpoint of the high watermarks of a broker in a cluster, `high-watermarks.json`.
//!
//! A stale value is safe: a follower never truncates to it, and a leader only hides committed records until its followers
//! have fetched. The file also shows which logs had records, so that a missing directory is not taken for a new replica.

use std::path::Path;

use serde::{Deserialize, Serialize};
use tidemill_log::{Storage, partition_directory_name};

use super::directories::lacks_segments;
use super::partition::PartitionId;
use crate::catalog::change::TopicId;
use crate::json_file::{self, JsonFileError};

const FILE: &str = "high-watermarks.json";

/// The high watermark of one replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HighWatermark {
    topic: String,
    topic_id: TopicId,
    index: i32,
    pub(crate) offset: i64,
}

impl HighWatermark {
    pub(super) fn new(topic: &str, id: PartitionId, offset: i64) -> Self {
        Self { topic: topic.to_owned(), topic_id: TopicId(id.topic_id), index: id.index, offset }
    }

    pub(crate) fn id(&self) -> PartitionId {
        PartitionId { topic_id: self.topic_id.0, index: self.index }
    }

    /// Returns whether the replica had records and now has no segment.
    pub(crate) fn is_lost(&self, storage: &dyn Storage, data_dir: &Path) -> bool {
        let directory = data_dir.join(partition_directory_name(&self.topic, self.index));
        self.offset > 0 && lacks_segments(storage, &directory)
    }
}

/// Reads the checkpoint, which is empty if there is no file.
pub(crate) fn load(storage: &dyn Storage, data_dir: &Path) -> Result<Vec<HighWatermark>, JsonFileError> {
    json_file::load(storage, &data_dir.join(FILE)).map(Option::unwrap_or_default)
}

/// Replaces the checkpoint; durable on return.
pub(crate) fn store(
    storage: &dyn Storage,
    data_dir: &Path,
    all: &[HighWatermark],
) -> Result<(), JsonFileError> {
    json_file::store(storage, &data_dir.join(FILE), &all)
}
