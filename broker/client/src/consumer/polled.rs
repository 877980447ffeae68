//! The result of a poll: batches whose records are read without copying.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_protocol::records::{RecordIter, RecordSet};

use crate::TopicPartition;

/// Records of one batch of one partition, in offset order. Cloning shares the bytes.
#[derive(Debug, Clone)]
pub struct ConsumedBatch {
    pub(super) partition: TopicPartition,
    pub(super) set: RecordSet,
    pub(super) end_offset: i64,
    pub(super) high_watermark: i64,
    pub(super) leader_epoch: i32,
    pub(crate) is_transactional: bool,
    pub(super) is_compacted: bool,
}

impl ConsumedBatch {
    /// Returns the topic.
    #[must_use]
    pub fn topic(&self) -> &Arc<str> {
        &self.partition.topic
    }

    /// Returns the number of the partition.
    #[must_use]
    pub fn partition(&self) -> i32 {
        self.partition.partition
    }

    /// Returns topic and partition.
    #[must_use]
    pub fn topic_partition(&self) -> &TopicPartition {
        &self.partition
    }

    /// Returns the number of records.
    #[must_use]
    pub fn len(&self) -> usize {
        usize::try_from(self.set.stated_count()).unwrap_or(0)
    }

    /// Whether the batch has no records. Such a batch only advances the position, past offsets that
    /// compaction removed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the offset after the batch, which is the offset to commit for it.
    #[must_use]
    pub fn next_offset(&self) -> i64 {
        self.end_offset
    }

    /// Returns the last offset the batch covers; its record may have been removed by compaction.
    #[must_use]
    pub fn last_offset(&self) -> i64 {
        self.end_offset - 1
    }

    /// Returns the partition's high watermark at the time of the fetch.
    #[must_use]
    pub fn high_watermark(&self) -> i64 {
        self.high_watermark
    }

    /// Returns the epoch of the leader that wrote the batch; -1 if unknown.
    #[must_use]
    pub fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    /// Returns whether compaction has removed records from this batch, or since the previous batch or seek. Transaction
    /// markers and aborted records also leave gaps between offsets, but count only once compaction has removed them.
    #[must_use]
    pub fn is_compacted(&self) -> bool {
        self.is_compacted
    }

    /// Iterates over the records without copying. The first corrupt record ends the iteration.
    #[must_use]
    pub fn records(&self) -> RecordIter<'_> {
        self.set.iter()
    }

    /// Returns the bytes that the records borrow from; fields can be sliced out of them without copying
    /// ([`Bytes::slice_ref`]).
    #[must_use]
    pub fn payload(&self) -> &Bytes {
        self.set.payload()
    }
}

/// The result of a poll. Empty if no records arrived in time.
#[derive(Debug, Clone, Default)]
pub struct Polled {
    pub(super) batches: Vec<ConsumedBatch>,
}

impl Polled {
    /// Iterates over the batches; those of one partition are in offset order.
    pub fn batches(&self) -> std::slice::Iter<'_, ConsumedBatch> {
        self.batches.iter()
    }

    /// Returns the batches.
    #[must_use]
    pub fn into_batches(self) -> Vec<ConsumedBatch> {
        self.batches
    }

    /// Returns the number of records in all batches.
    #[must_use]
    pub fn record_count(&self) -> usize {
        self.batches.iter().map(ConsumedBatch::len).sum()
    }

    /// Whether there are no batches.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }
}
