//! Converts changelog records into store changes.
//!
//! The records of an internal changelog are already store rows. The records of a table's source topic are
//! decoded as during processing, and records that were skipped then are skipped again.

use tidemill_client::ConsumedBatch;

use crate::operator::TaskError;
use crate::operator::partition_queue::QueueError;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::errors::undecodable::Undecodable;
use crate::runtime::thread::fetched::records_of;
use crate::state::{ChangelogRecord, Changes, StoreKind, StoreTimes, restore_change};
use crate::task_id::TaskId;
use crate::topology::SourceChangelog;

/// Restored changes and the event times that they reach.
#[derive(Default)]
pub(super) struct RestoredRows {
    pub(crate) changes: Changes,
    pub(crate) times: StoreTimes,
    /// The offset after the last record that was read.
    pub(crate) next_offset: i64,
}

impl RestoredRows {
    /// Adds batches of an internal changelog.
    ///
    /// # Errors
    /// [`ThreadError::Batch`] if a batch is corrupt.
    pub(super) fn add_changelog(
        &mut self,
        store: usize,
        kind: StoreKind,
        batches: &[&ConsumedBatch],
    ) -> Result<(), ThreadError> {
        for batch in batches {
            self.next_offset = batch.next_offset();
            for record in batch.records() {
                let record = record.map_err(|source| {
                    let partition = batch.topic_partition().clone();
                    ThreadError::Batch { partition, source }
                })?;
                // Stores never write null keys, so such a record came from another producer.
                if let Some(key) = record.key {
                    self.add(
                        store,
                        kind,
                        ChangelogRecord { key, value: record.value, timestamp: record.timestamp },
                    );
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, store: usize, kind: StoreKind, record: ChangelogRecord<'_>) {
        restore_change(&mut self.changes, store, kind, record);
        let ChangelogRecord { key, timestamp, .. } = record;
        let last_row_ms = match kind {
            // A versioned changelog key contains no timestamp.
            StoreKind::Versioned { .. } => timestamp,
            _ => kind.row_format().and_then(|format| format.time_of(key)).unwrap_or(-1),
        };
        self.times.advance(StoreTimes { stream_time_ms: timestamp, last_row_ms });
    }
}

/// A table that is restored from its source topic.
pub(super) struct SourceTable<'a> {
    pub(crate) task: TaskId,
    pub(crate) store: usize,
    pub(crate) kind: StoreKind,
    pub(crate) source: &'a SourceChangelog,
    /// The first offset that is still to be processed.
    pub(crate) end_offset: i64,
    pub(crate) undecodable: &'a Undecodable,
}

impl SourceTable<'_> {
    /// Adds batches of the topic to `restored`, which has the store's event times before them.
    ///
    /// # Errors
    /// [`ThreadError`] if a batch is corrupt, or a record cannot be decoded and must not be skipped.
    pub(crate) fn read(
        &self,
        batches: &[&ConsumedBatch],
        restored: &mut RestoredRows,
    ) -> Result<(), ThreadError> {
        for batch in batches {
            restored.next_offset = batch.next_offset().min(self.end_offset);
            let records = records_of(batch)?;
            for record in records.iter().filter(|record| record.offset < self.end_offset) {
                match (self.source.read)(record, restored.times.stream_time_ms) {
                    Ok(Some(row)) if row.timestamp >= self.history_start_ms(restored.times) => {
                        let value = row.value.as_deref();
                        let record = ChangelogRecord { key: &row.key, value, timestamp: row.timestamp };
                        restored.add(self.store, self.kind, record);
                    }
                    Ok(_) => {}
                    // Already reported when the record was processed.
                    Err(QueueError::Deserialize { source, .. }) if self.undecodable.skips(&source) => {}
                    Err(error) => return Err(ThreadError::Task(self.failed(batch, error))),
                }
            }
        }
        Ok(())
    }

    /// Returns the start of the history retention; a versioned table drops older updates.
    fn history_start_ms(&self, times: StoreTimes) -> i64 {
        match self.kind {
            StoreKind::Versioned { history_ms } => times.last_row_ms.saturating_sub(history_ms),
            _ => i64::MIN,
        }
    }

    fn failed(&self, batch: &ConsumedBatch, error: QueueError) -> TaskError {
        let task = self.task;
        let topic = batch.topic().to_string();
        let partition = batch.partition();
        match error {
            QueueError::Deserialize { offset, source } => {
                TaskError::Deserialize { task, topic, partition, offset, source }
            }
            QueueError::InvalidTimestamp { offset, timestamp } => {
                TaskError::InvalidTimestamp { task, topic, partition, offset, timestamp }
            }
        }
    }
}
