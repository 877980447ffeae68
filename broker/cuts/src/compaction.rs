//! Keeps a reader from committing at a cut that compaction has overtaken.
//!
//! Compaction removes a record in favour of a later one with the same key, which can be after the reader's next cut. The
//! records before that cut are then no state of the source. The later record was in the partition when the reader fetched
//! the gap, so every cut from the end offset of that moment on is complete again.

use std::collections::BTreeMap;

use tidemill_client::{Consumer, TopicPartition};

/// The offsets that one reader must reach before its next commit at a cut.
#[derive(Debug, Default)]
pub struct CompactionGaps {
    /// The end offset of each partition when its last gap was fetched.
    ends: BTreeMap<TopicPartition, i64>,
}

impl CompactionGaps {
    /// Assumes gaps before these end offsets, for a reader that continues the unfinished work of another.
    pub fn assume(&mut self, ends: &BTreeMap<TopicPartition, i64>) {
        self.ends.clone_from(ends);
    }

    /// Notes the gaps that the consumer has fetched, and forgets those that later records have filled. `read_offset` returns the
    /// offset before which the reader has processed all records of a partition.
    pub fn update(&mut self, consumer: &Consumer, read_offset: impl Fn(&TopicPartition) -> i64) {
        self.ends.extend(consumer.compaction_ends());
        self.ends.retain(|partition, end| {
            // Compaction does not pass an open transaction, and a partition can lose its end.
            let progress = consumer.known_position(partition).zip(consumer.lag(partition));
            let visible_end = progress.map_or(*end, |(position, lag)| position + lag);
            read_offset(partition) < visible_end.min(*end)
        });
    }

    /// Returns whether, as of the last update, the processed records may lack one that compaction has removed.
    #[must_use]
    pub fn are_open(&self) -> bool {
        !self.ends.is_empty()
    }
}
