//! Detects keys that are not in the partition of their hash. Joins and key lookups would miss their rows.
//!
//! A key that is in several partitions has several rows in its table. At least one of its records is then misplaced, so
//! the check finds it without state, on any server and after any restart.

use std::sync::Arc;

use tidemill_client::murmur2_partition;
use tidemill_streams::serde::Serde;

use super::key::{Key, KeySerde};
use super::problems::Problems;
use crate::catalog::Source;

/// Checks the source keys of one task.
#[derive(Clone)]
pub(super) struct KeyPlacement {
    serde: KeySerde,
    partitions: i32,
    /// Whether a key is hashed as it was read. SQL would write it with another schema.
    hashes_original_bytes: bool,
    pub(super) warning: Arc<str>,
    buffer: Vec<u8>,
}

impl KeyPlacement {
    /// Returns the check that a source needs, if any. `spread_warning` is given if the query cannot merge the records
    /// of a key from several partitions.
    pub(super) fn of(
        source: &Source,
        serde: KeySerde,
        spread_warning: Option<String>,
        problems: &Problems,
    ) -> Option<Self> {
        let topic = problems.partitioned_topic(&source.topic.name)?;
        let warning = if topic.is_keyed {
            lookup_warning(&source.topic.name)
        } else {
            spread_warning.filter(|_| source.may_move_keys())?
        };
        Some(Self::new(source, serde, topic.partitions, &warning))
    }

    pub(super) fn new(source: &Source, serde: KeySerde, partitions: i32, warning: &str) -> Self {
        let hashes_original_bytes = source.has_schema_in_keys();
        Self { serde, partitions, hashes_original_bytes, warning: warning.into(), buffer: Vec::new() }
    }

    /// Returns the [`original_partition`](Key::original_partition) of a key that is being deserialized.
    pub(super) fn original_partition(&self, bytes: &[u8]) -> Option<i32> {
        self.hashes_original_bytes.then(|| self.partition_of(bytes))
    }

    /// Returns whether a key that was read from `partition` belongs in another.
    pub(super) fn is_misplaced(&mut self, key: &Key, partition: i32) -> bool {
        if key.is_null() || self.hashes_original_bytes {
            return key.original_partition.is_some_and(|expected| expected != partition);
        }
        self.buffer.clear();
        self.serde.serialize(key, &mut self.buffer).is_ok() && self.partition_of(&self.buffer) != partition
    }

    fn partition_of(&self, key: &[u8]) -> i32 {
        murmur2_partition(Serde::<Key>::partitioning_part(&self.serde, key), self.partitions)
    }
}

fn lookup_warning(topic: &str) -> String {
    format!(
        "topic {topic} has keys in unexpected partitions, so joins, key lookups and INSERT may miss or duplicate rows. Partitions were added, \
         or its producer uses another partitioner (set partitioner=murmur2_random in librdkafka) or other key bytes, such as lower-case \
         JSON field names. Repartition it first with CREATE STREAM .. AS SELECT .. PARTITION BY an expression of the key"
    )
}

/// Returns the warning of a query that reads each partition of a table separately, and has found a misplaced key.
pub(super) fn spread_warning(table: &Source) -> String {
    format!(
        "a key may be in several partitions of topic {}, because partitions were added, or its producer uses another \
         partitioner or other key bytes than SQL. The result then has outdated or deleted rows of {}; a materialized view of \
         the table has only the latest row of each key",
        table.topic.name, table.name
    )
}
