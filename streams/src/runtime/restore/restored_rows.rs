//! What the records of a changelog make of its store.
//!
//! Those of the application's own are rows already. The records of a table's source topic are read as when they were processed,
//! and what was left out then is left out again.

use tidemill_client::ConsumedBatch;

use crate::operator::TaskError;
use crate::operator::partition_queue::QueueError;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::errors::undecodable::Undecodable;
use crate::runtime::thread::fetched::records_of;
use crate::state::{Changes, StoreKind, StoreTimes, restore_change};
use crate::task_id::TaskId;
use crate::topology::SourceChangelog;

/// Rows that were read, and how far event time came with them.
#[derive(Default)]
pub(super) struct RestoredRows {
    pub(crate) changes: Changes,
    pub(crate) times: StoreTimes,
}

impl RestoredRows {
    /// Reads batches of a changelog of the application's own.
    ///
    /// # Errors
    /// [`ThreadError::Batch`] if one is damaged.
    pub(super) fn of_changelog(
        store: (usize, StoreKind),
        batches: &[&ConsumedBatch],
    ) -> Result<Self, ThreadError> {
        let mut restored = Self::default();
        for batch in batches {
            for record in batch.records() {
                let record = record.map_err(|source| {
                    let partition = batch.topic_partition().clone();
                    ThreadError::Batch { partition, source }
                })?;
                // A changelog's key is never null; what has none was not written by a store.
                if let Some(key) = record.key {
                    restored.add(store, key, (record.value, record.timestamp));
                }
            }
        }
        Ok(restored)
    }

    fn add(&mut self, store: (usize, StoreKind), key: &[u8], (value, timestamp): (Option<&[u8]>, i64)) {
        restore_change(&mut self.changes, store, key, (value, timestamp));
        let kind = store.1;
        let last_row_ms = match kind {
            // The key of its record has no time.
            StoreKind::Versioned { .. } => timestamp,
            _ => kind.row_format().and_then(|format| format.time_of(key)).unwrap_or(-1),
        };
        self.times.advance(StoreTimes { stream_time_ms: timestamp, last_row_ms });
    }
}

/// A table that is restored from the topic it is read from.
pub(super) struct SourceTable<'a> {
    pub(crate) task: TaskId,
    pub(crate) store: (usize, StoreKind),
    pub(crate) source: &'a SourceChangelog,
    /// The first offset that is still to be processed.
    pub(crate) end_offset: i64,
    pub(crate) undecodable: &'a Undecodable,
}

impl SourceTable<'_> {
    /// Reads batches of the topic; `times` is how far event time had come before.
    ///
    /// # Errors
    /// [`ThreadError`] if a batch is damaged, or a record cannot be read and is not to be left out.
    pub(crate) fn read(
        &self,
        batches: &[&ConsumedBatch],
        times: StoreTimes,
    ) -> Result<RestoredRows, ThreadError> {
        let mut restored = RestoredRows { changes: Changes::default(), times };
        for batch in batches {
            let records = records_of(batch)?;
            for record in records.iter().filter(|record| record.offset < self.end_offset) {
                match (self.source.read)(record, restored.times.stream_time_ms) {
                    Ok(Some(row)) if row.timestamp >= self.history_start_ms(restored.times) => {
                        restored.add(self.store, &row.key, (row.value.as_deref(), row.timestamp));
                    }
                    Ok(_) => {}
                    // It was told of when it was processed.
                    Err(QueueError::Deserialize { .. }) if self.undecodable.is_left_out => {}
                    Err(error) => return Err(ThreadError::Task(self.failed(batch, error))),
                }
            }
        }
        Ok(restored)
    }

    /// Returns the time before which a table with versions takes no more of them.
    fn history_start_ms(&self, times: StoreTimes) -> i64 {
        match self.store.1 {
            StoreKind::Versioned { history_ms } => times.last_row_ms.saturating_sub(history_ms),
            _ => i64::MIN,
        }
    }

    fn failed(&self, batch: &ConsumedBatch, error: QueueError) -> TaskError {
        let (task, topic, partition) = (self.task, batch.topic().to_string(), batch.partition());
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
