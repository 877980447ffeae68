//! Keeps the fetched records that a sink may not write yet, because they are after its next cut.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use tidemill_client::{BlockingConsumer, ConsumedBatch, TopicPartition};

use crate::worker::task_error::TaskError;

/// Above this size, the partitions with held records are not fetched.
const MAX_BYTES: usize = 16 << 20;

/// The records of a batch that have these offsets.
pub(super) struct BatchPart {
    pub(super) batch: ConsumedBatch,
    pub(super) offsets: Range<i64>,
}

impl BatchPart {
    pub(super) fn whole(batch: ConsumedBatch) -> Self {
        Self { offsets: 0..batch.next_offset(), batch }
    }

    /// Returns the offset of its first record. Reading a batch that is corrupt reports the error.
    fn first_offset(&self) -> i64 {
        let mut offsets = self.batch.records().map_while(Result::ok).map(|record| record.offset);
        offsets.find(|offset| self.offsets.contains(offset)).unwrap_or(self.batch.last_offset())
    }

    pub(super) fn record_count(&self) -> usize {
        if self.offsets == (0..self.batch.next_offset()) {
            return self.batch.len();
        }
        self.batch
            .records()
            .map_while(Result::ok)
            .filter(|record| self.offsets.contains(&record.offset))
            .count()
    }
}

#[derive(Default)]
pub(super) struct HeldBatches {
    /// No queue is empty.
    queues: BTreeMap<TopicPartition, VecDeque<BatchPart>>,
    paused: BTreeSet<TopicPartition>,
}

impl HeldBatches {
    pub(super) fn add(&mut self, batch: ConsumedBatch) {
        self.queues.entry(batch.topic_partition().clone()).or_default().push_back(BatchPart::whole(batch));
    }

    /// Returns the last batch of each partition.
    pub(super) fn newest(&self) -> impl Iterator<Item = &ConsumedBatch> {
        self.queues.values().filter_map(|queue| Some(&queue.back()?.batch))
    }

    /// Returns the offset of the first record of a partition.
    pub(super) fn first_offset(&self, partition: &TopicPartition) -> Option<i64> {
        Some(self.queues.get(partition)?.front()?.first_offset())
    }

    /// Removes and returns the records before the `limit` of their partition.
    pub(super) fn take_before(&mut self, limit: impl Fn(&TopicPartition) -> i64) -> Vec<BatchPart> {
        let mut taken = Vec::new();
        self.queues.retain(|partition, queue| {
            let limit = limit(partition);
            while let Some(part) = queue.pop_front_if(|part| part.offsets.end <= limit) {
                taken.push(part);
            }
            if let Some(rest) =
                queue.front_mut().filter(|part| part.offsets.start < limit && part.first_offset() < limit)
            {
                taken.push(BatchPart { batch: rest.batch.clone(), offsets: rest.offsets.start..limit });
                rest.offsets.start = limit;
            }
            !queue.is_empty()
        });
        taken
    }

    /// Pauses the partitions with held records while these are too large, and resumes the others.
    pub(super) fn limit_size(&mut self, consumer: &BlockingConsumer) -> Result<(), TaskError> {
        let bytes: usize = self.queues.values().flatten().map(|part| part.batch.payload().len()).sum();
        let is_full = |partition: &TopicPartition| bytes > MAX_BYTES && self.queues.contains_key(partition);
        let resumed: Vec<TopicPartition> =
            self.paused.extract_if(.., |partition| !is_full(partition)).collect();
        if !resumed.is_empty() {
            consumer.resume(&resumed).map_err(TaskError::Seek)?;
        }
        if bytes > MAX_BYTES {
            let full: Vec<TopicPartition> = self.queues.keys().cloned().collect();
            consumer.pause(&full).map_err(TaskError::Seek)?;
            self.paused.extend(full);
        }
        Ok(())
    }

    /// Drops all records, and lets the consumer fetch them again. Its positions are then those of the sink.
    pub(super) fn give_back(&mut self, consumer: &BlockingConsumer) -> Result<(), TaskError> {
        for (partition, queue) in std::mem::take(&mut self.queues) {
            consumer.seek(&partition, queue[0].first_offset()).map_err(TaskError::Seek)?;
        }
        self.limit_size(consumer)
    }

    pub(super) fn revoke(&mut self, partitions: &[TopicPartition]) {
        self.queues.retain(|partition, _| !partitions.contains(partition));
        self.paused.retain(|partition| !partitions.contains(partition));
    }
}
