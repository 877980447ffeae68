//! Notices that a captured table has gained a key.
//!
//! No record can delete the rows that a sink has written without a key, and their source sends them again with one.
//! The worker therefore removes them as stale rows.

use tidemill_connect_api::Record;

use super::checkpoint::PartitionCheckpoint;
use crate::worker::scan::events::operation;

/// The keys of some consecutive records of a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub(super) struct KeyUse {
    /// Whether a change event has had a row and no key.
    pub(super) has_keyless_rows: bool,
    /// Whether the last record has a key.
    ends_with_key: bool,
}

impl KeyUse {
    pub(super) fn of(records: &[Record]) -> Self {
        let is_keyless_row = |record: &Record| {
            record.key.value.is_null() && operation(&record.value).is_some_and(|operation| operation != "t")
        };
        // Keyless changes are all in partition 0. Elsewhere, tombstones also remain from a key that was dropped.
        let is_keyed = |record: &Record| {
            let is_first_partition =
                record.origin.as_ref().is_some_and(|origin| origin.partition.partition == 0);
            !record.key.value.is_null() && (is_first_partition || !record.value.value.is_null())
        };
        Self {
            has_keyless_rows: records.iter().any(is_keyless_row),
            ends_with_key: records.last().is_some_and(is_keyed),
        }
    }

    /// Adds the use of later records.
    pub(super) fn extend(&mut self, later: Self) {
        self.has_keyless_rows |= later.has_keyless_rows;
        self.ends_with_key = later.ends_with_key;
    }
}

/// Returns whether keyed records have followed keyless rows, given the checkpoints of a topic's partitions.
pub(super) fn has_gained_key(partitions: &[PartitionCheckpoint]) -> bool {
    partitions.iter().any(|partition| partition.keys.has_keyless_rows)
        && partitions.iter().any(|partition| partition.keys.ends_with_key)
}
