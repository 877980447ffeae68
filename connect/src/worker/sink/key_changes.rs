//! Notices that a captured table has gained a key.
//!
//! No record can delete the rows that a sink has written without a key, and their source sends them again with one.
//! The worker therefore removes them as stale rows.

use tidemill_connect_api::Record;

use super::checkpoint::PartitionCheckpoint;
use crate::worker::scan::events::{has_row, operation};

/// The keys of the rows in some consecutive records of a partition. Deletes do not count, because a table that loses
/// its key deletes the old keys after its first keyless rows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub(super) struct KeyUse {
    /// The timestamp of the last row without a key.
    pub(super) keyless_ms: Option<i64>,
    /// The timestamp of the last row, if that has a key.
    keyed_ms: Option<i64>,
}

impl KeyUse {
    pub(super) fn of(records: &[Record]) -> Self {
        let has_row = |record: &&Record| has_row(&record.value);
        let is_keyless = |record: &&Record| is_keyless_event(record);
        let timestamp = |record: &Record| record.timestamp.unwrap_or_default();
        Self {
            keyless_ms: records.iter().filter(is_keyless).rfind(has_row).map(timestamp),
            keyed_ms: records.iter().rfind(has_row).filter(|last| !last.key.value.is_null()).map(timestamp),
        }
    }

    /// Adds the use of later records.
    pub(super) fn extend(&mut self, later: Self) {
        if later != Self::default() {
            self.keyless_ms = later.keyless_ms.or(self.keyless_ms);
            self.keyed_ms = later.keyed_ms;
        }
    }

    /// Returns whether this use tells [`has_gained_key`] more than an `earlier` one of the same partition.
    /// `topic_keyless_ms` is the time of the last keyless row in any partition.
    pub(super) fn affects_key_detection(self, earlier: Self, topic_keyless_ms: Option<i64>) -> bool {
        let follows_keyless = |keys: Self| keys.keyed_ms.is_some() && keys.keyed_ms >= topic_keyless_ms;
        self.keyless_ms.is_some() != earlier.keyless_ms.is_some()
            || follows_keyless(self) != follows_keyless(earlier)
    }
}

pub(super) fn is_keyless_event(record: &Record) -> bool {
    record.key.value.is_null() && operation(&record.value).is_some()
}

/// Returns whether keyed rows have followed keyless rows, given the checkpoints of a topic's partitions.
pub(super) fn has_gained_key(partitions: &[PartitionCheckpoint]) -> bool {
    let keyless_ms = partitions.iter().filter_map(|partition| partition.keys.keyless_ms).max();
    keyless_ms.is_some() && partitions.iter().any(|partition| partition.keys.keyed_ms >= keyless_ms)
}
