//! The records of the backup topic.
//!
//! ```text
//! SOURCE-PARTITION      {"version":1,"topic_id":"hM3..","offset":42,"metadata":"AgAA.."}
//! CHANGELOG-PARTITION   {"version":1,"topic_id":"qT0..","offset":7,"metadata":""}
//! ```
//!
//! The offset of a changelog follows its last record at the time of the commit.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemill_client::{BlockingAdmin, ConsumerConfig, OffsetAndMetadata, ProducerRecord, TopicPartition};

use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::topics::reading::read_to_end;

const VERSION: u8 = 1;

/// The value of a backup record.
#[derive(Serialize, Deserialize)]
pub(super) struct SavedOffset {
    version: u8,
    /// `None` if the cluster has no topic ids.
    pub(super) topic_id: Option<String>,
    pub(super) offset: i64,
    pub(super) metadata: String,
}

impl SavedOffset {
    pub(super) fn of_source(next: &OffsetAndMetadata, topic_id: Option<String>) -> Self {
        Self { version: VERSION, topic_id, offset: next.offset, metadata: next.metadata.clone() }
    }

    pub(super) fn of_changelog(end_offset: i64, topic_id: Option<String>) -> Self {
        Self::of_source(&OffsetAndMetadata::new(end_offset), topic_id)
    }

    pub(super) fn record(&self, backup_topic: &Arc<str>, partition: &TopicPartition) -> ProducerRecord {
        let value = serde_json::to_vec(self).expect("numbers and strings can be serialized");
        ProducerRecord::new(Arc::clone(backup_topic)).partition(0).key(key(partition)).value(value)
    }
}

fn key(partition: &TopicPartition) -> String {
    format!("{}-{}", partition.topic, partition.partition)
}

/// The last value of each key of a backup topic.
pub(super) struct SavedOffsets {
    topic: Arc<str>,
    values: HashMap<Vec<u8>, Vec<u8>>,
}

impl SavedOffsets {
    /// Reads the topic up to its current end, at the isolation level of `reader`.
    pub(super) fn read(
        admin: &BlockingAdmin,
        reader: &ConsumerConfig,
        topic: &Arc<str>,
    ) -> Result<Self, ThreadError> {
        let mut values = HashMap::new();
        let partition = TopicPartition::new(Arc::clone(topic), 0);
        let read = read_to_end(admin, reader, &partition, 0, |record| {
            let key = record.key.unwrap_or_default().to_vec();
            match record.value {
                Some(value) => values.insert(key, value.to_vec()),
                None => values.remove(&key),
            };
            ControlFlow::Continue(())
        });
        read.map_err(|error| read_error(topic, &error.to_string()))?;
        Ok(Self { topic: Arc::clone(topic), values })
    }

    pub(super) fn get(&self, partition: &TopicPartition) -> Result<Option<SavedOffset>, ThreadError> {
        let key = key(partition);
        let Some(value) = self.values.get(key.as_bytes()) else { return Ok(None) };
        match serde_json::from_slice::<SavedOffset>(value) {
            Ok(saved) if saved.version == VERSION => Ok(Some(saved)),
            _ => {
                let reason = format!(
                    "record {key} is not of version {VERSION}; start the release that wrote it, or set the offset with \
                     tidemill group reset-offsets"
                );
                Err(read_error(&self.topic, &reason))
            }
        }
    }

    /// Returns the saved offsets other than 0 in the partitions of `topic`.
    pub(super) fn progress_in(&self, topic: &str) -> Vec<(TopicPartition, SavedOffset)> {
        let mut progress = Vec::new();
        for (key, value) in &self.values {
            if let Some((name, number)) = String::from_utf8_lossy(key).rsplit_once('-')
                && name == topic
                && let Ok(number) = number.parse()
                && let Ok(saved) = serde_json::from_slice::<SavedOffset>(value)
                && saved.offset > 0
            {
                progress.push((TopicPartition::new(topic, number), saved));
            }
        }
        progress
    }
}

fn read_error(topic: &str, reason: &str) -> ThreadError {
    ThreadError::Consumer {
        action: "read the backup of the offsets",
        reason: format!("topic {topic}: {reason}"),
    }
}
