//! One input partition of a task: its queued records, and the problems found in them.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};

use tidemill_client::{BlockingConsumer, TopicPartition};

use crate::operator::output::OutgoingRecord;
use crate::operator::partition_queue::{PartitionQueue, SourceRecord};

pub(crate) struct SourceQueue {
    pub(crate) partition: TopicPartition,
    pub(super) node: usize,
    pub(crate) queue: Box<dyn PartitionQueue>,
    /// The offset at which processing stops.
    pub(super) limit: i64,
    /// The offset after the last processed record.
    pub(crate) consumed: i64,
    /// The Kafka timestamp of the last fetched record; -1 if there is none.
    pub(crate) last_record_ms: i64,
    /// Whether the consumer has returned records that are not queued yet, because another thread decodes them.
    pub(super) awaits_records: bool,
    /// Dead-letter records of undecodable input, sent once processing has passed their offset.
    pub(super) dead_letters: VecDeque<(i64, OutgoingRecord)>,
    /// Whether a join depends on the bytes of its keys, and no difference has been reported yet.
    pub(super) checks_keys: bool,
}

impl SourceQueue {
    /// Returns whether a record has been fetched, also by an earlier owner.
    pub(crate) fn has_had_records(&self) -> bool {
        self.queue.next_offset().is_some_and(|next| next > 0) || self.queue.len() > 0
    }

    /// Returns whether all fetched records are processed.
    pub(super) fn is_drained(&self) -> bool {
        self.queue.len() == 0 && !self.awaits_records
    }

    /// Returns the offset before which all records are processed. The consumer alone passes transaction markers.
    pub(crate) fn read_offset(&self, consumer: &BlockingConsumer) -> i64 {
        let position = if self.is_drained() { consumer.known_position(&self.partition) } else { None };
        position.or(self.queue.next_offset()).unwrap_or(0)
    }

    /// Notes records that are about to be queued. A topic that was recreated starts at a lower offset.
    pub(super) fn note_fetched(&mut self, records: &[SourceRecord<'_>]) {
        if let Some((first, last)) = records.first().zip(records.last()) {
            self.consumed = self.consumed.min(first.offset);
            self.last_record_ms = last.timestamp;
        }
    }

    /// Warns if the first key of a batch would be hashed to another partition than its producer has chosen.
    pub(super) fn check_key(&mut self, records: &[SourceRecord<'_>]) {
        // A panic of the serde is reported when the record is queued.
        let is_altered =
            |record| catch_unwind(AssertUnwindSafe(|| self.queue.alters_key(record))).unwrap_or(false);
        if self.checks_keys && records.first().is_some_and(is_altered) {
            self.checks_keys = false;
            tidemill_config::warn(&format_args!(
                "the key serde writes other bytes than the producer of topic {}, so a join looks for its rows in other \
                 partitions and misses them; use the producer's exact schema or format, or repartition the topic first",
                self.partition.topic
            ));
        }
    }
}
