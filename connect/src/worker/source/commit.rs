//! The offset commit strategy of a source task, and its at-least-once implementation. `transactions`
//! implements exactly-once.
//!
//! The at-least-once rule: a source offset is stored only after the broker has acknowledged the records of its batch
//! and of all earlier batches. A crash can therefore duplicate records, but cannot lose them.
//!
//! * Batches are acknowledged in the order in which they were polled. A failed delivery discards the offsets of its
//!   batch and of all later ones.
//! * An abandoned task stores nothing, because it could overwrite the offsets of its successor.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tidemill_connect_api::CHECKPOINT_FIELD;
use tidemill_connect_api::SourceOffset;

use super::output::SentRecords;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;

/// The maximum number of unacknowledged source batches.
const MAX_UNACKNOWLEDGED: usize = 16;

/// Commits source offsets. A batch that carries offsets ends a unit of records that may be committed.
pub(super) trait SourceCommit {
    /// Called before a batch is sent.
    fn begin(&mut self) -> Result<(), TaskError>;

    /// Called after a batch is sent, with the offsets from which the source would resume.
    fn sent(&mut self, sent: SentRecords, offsets: Vec<SourceOffset>) -> Result<(), TaskError>;

    /// Returns whether a commit is due, given the time `since` the last one.
    fn is_due(&self, since: Duration) -> bool;

    /// Commits the offsets that are ready, and returns them.
    fn store(&mut self) -> Result<Vec<SourceOffset>, TaskError>;

    /// Returns whether some sent records become visible only with the next commit.
    fn has_open_transaction(&self) -> bool {
        false
    }

    /// Returns the error that caused `error`, if that is only a consequence of an earlier failure.
    fn first_failure(&self, error: TaskError) -> TaskError {
        error
    }

    /// Discards uncommitted work when the task ends.
    fn end(&mut self);
}

/// The latest offset of each source partition, keyed by the partition's JSON.
#[derive(Default)]
pub(super) struct LatestOffsets(BTreeMap<String, SourceOffset>);

impl LatestOffsets {
    pub(super) fn add(&mut self, offsets: Vec<SourceOffset>) {
        let place = |offset: SourceOffset| (serde_json::json!(*offset.partition).to_string(), offset);
        self.0.extend(offsets.into_iter().map(place));
    }

    pub(super) fn take(&mut self) -> Vec<SourceOffset> {
        std::mem::take(&mut self.0).into_values().collect()
    }
}

/// At-least-once delivery: offsets are stored after all preceding records are acknowledged.
pub(super) struct AtLeastOnce {
    job: TaskJob,
    calls: Arc<ConnectorCalls>,
    unacknowledged: VecDeque<(SentRecords, Vec<SourceOffset>)>,
    acknowledged: LatestOffsets,
}

impl AtLeastOnce {
    pub(super) fn new(job: &TaskJob, calls: &Arc<ConnectorCalls>) -> Self {
        Self {
            job: job.clone(),
            calls: Arc::clone(calls),
            unacknowledged: VecDeque::new(),
            acknowledged: LatestOffsets::default(),
        }
    }

    fn acknowledge_first(&mut self) -> Result<(), TaskError> {
        if let Some((sent, offsets)) = self.unacknowledged.pop_front() {
            for delivery in sent.deliveries {
                if let Err(error) = delivery.wait_for_batch() {
                    // Later batches may have been written, but the source must resume before the failed one.
                    self.unacknowledged.clear();
                    return Err(TaskError::Delivery(error));
                }
            }
            self.acknowledged.add(offsets);
        }
        let active = self.unacknowledged.iter().map(|(sent, _)| sent.records).sum();
        self.job.metrics.count(|counts| counts.active = active);
        Ok(())
    }
}

impl SourceCommit for AtLeastOnce {
    fn begin(&mut self) -> Result<(), TaskError> {
        Ok(())
    }

    fn sent(&mut self, sent: SentRecords, offsets: Vec<SourceOffset>) -> Result<(), TaskError> {
        if sent.records > 0 || !offsets.is_empty() {
            self.unacknowledged.push_back((sent, offsets));
        }
        while self.unacknowledged.len() > MAX_UNACKNOWLEDGED {
            self.acknowledge_first()?;
        }
        Ok(())
    }

    fn is_due(&self, since: Duration) -> bool {
        since >= self.job.shared.config.offset_flush_interval
    }

    fn store(&mut self) -> Result<Vec<SourceOffset>, TaskError> {
        while !self.unacknowledged.is_empty() {
            self.acknowledge_first()?;
        }
        let source_offsets = self.acknowledged.take();
        if source_offsets.is_empty() || self.calls.is_abandoned() {
            return Ok(Vec::new());
        }
        let offsets = &self.job.shared.offsets;
        // A checkpoint must never be older than the offsets, and they are in different partitions.
        for are_checkpoints in [true, false] {
            let part = source_offsets
                .iter()
                .filter(|place| place.partition.contains_key(CHECKPOINT_FIELD) == are_checkpoints);
            let entries = offsets
                .entries(&self.job.id.connector, part.map(|place| (&*place.partition, Some(&place.offset))));
            if !entries.is_empty() {
                self.calls.wait(offsets.write(entries))?;
            }
        }
        Ok(source_offsets)
    }

    fn end(&mut self) {}
}
