//! Applies the processing exception handler within a task: isolates and skips records on which user code
//! fails (KIP-1033).
//!
//! Nodes normally process whole runs (batches of records). A failure inside a run cannot be attributed to one
//! record, so it fails the task. To skip a record, the task must process records *one by one*. As in Kafka
//! Streams, a failed record stops at the failing node, and its effects on other nodes remain.
//!
//! Without transactions, sent output cannot be aborted, so all records are processed one by one. With
//! transactions a task starts with whole runs; after a failure it restarts at the last commit and processes
//! records one by one for a while.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use super::dead_letter::{DeadLetterReason, RawRecord, TASK_ERROR};
use super::drop_log::DropLog;
use super::failure_handlers::{FailureHandlers, RecordFailureResponse};
use super::output::OutgoingRecord;
use super::partition_queue::SourceRecord;
use super::task_metrics::TaskMetrics;
use super::{ProcessError, TaskError};
use crate::drop_reason::DropReason;
use crate::record::Headers;
use crate::task_id::TaskId;

/// How many further records are processed one by one after a failure.
pub(crate) const RECORDS_AFTER_FAILURE: u64 = 10_000;
/// For how many offsets processed records stay available for dead-lettering. A record can fail late, when its
/// buffered update is flushed.
const KEPT_OFFSETS: i64 = 1_000;

/// The one-by-one mode of a task, its retained input and its skipped records.
#[derive(Default)]
pub(crate) struct FailedRecords {
    handlers: FailureHandlers,
    /// How many more records are processed one by one. It stays at 1 until the next commit.
    one_by_one: u64,
    /// The offset of the source record being processed; -1 if there is none.
    offset: i64,
    /// The raw source records, by topic and in offset order.
    kept: HashMap<Arc<str>, VecDeque<(i64, RawRecord)>>,
    skipped: Vec<SkippedRecord>,
}

struct SkippedRecord {
    topic: Option<Arc<str>>,
    offset: i64,
    error: TaskError,
    dead_letter_topic: Option<String>,
}

impl FailedRecords {
    /// Starts with `one_by_one` records to process individually.
    pub(crate) fn new(handlers: FailureHandlers, one_by_one: u64) -> Self {
        Self { handlers, one_by_one, ..Self::default() }
    }

    /// Returns how many more records are processed one by one.
    pub(crate) fn one_by_one(&self) -> u64 {
        self.one_by_one
    }

    /// Returns whether records are currently processed one by one.
    pub(crate) fn is_one_by_one(&self) -> bool {
        self.one_by_one > 0
    }

    /// Processes at least `count` more records one by one.
    pub(crate) fn extend(&mut self, count: u64) {
        self.one_by_one = self.one_by_one.max(count);
    }

    /// Returns whether raw records must be retained because one may be skipped. A sink can skip an
    /// unserializable record within a run, even if the production handler is deferred.
    pub(crate) fn are_wanted(&self) -> bool {
        self.is_one_by_one() || self.handlers.production.is_set()
    }

    /// Retains copies of raw records for dead-lettering.
    pub(crate) fn keep(&mut self, topic: &Arc<str>, records: &[SourceRecord<'_>]) {
        if self.are_wanted() {
            let copies = records.iter().map(|record| (record.offset, RawRecord::copy_of(record)));
            self.kept.entry(Arc::clone(topic)).or_default().extend(copies);
        }
    }

    /// Discards the retained records of a topic that are far before `next_offset`, whether processed or
    /// dropped.
    pub(crate) fn forget(&mut self, topic: &str, next_offset: i64) {
        if let Some(records) = self.kept.get_mut(topic) {
            while records.pop_front_if(|(offset, _)| *offset < next_offset - KEPT_OFFSETS).is_some() {}
        }
    }

    /// Returns the offset of the current source record.
    pub(crate) fn source(&self) -> i64 {
        self.offset
    }

    /// Clears the current source record.
    pub(crate) fn forget_source(&mut self) {
        self.offset = -1;
    }

    /// Sets the current source record. A record without an offset was created by a processor, and keeps the
    /// offset of the previous one.
    pub(crate) fn note_source(&mut self, offset: i64) {
        if offset >= 0 {
            self.offset = offset;
        }
    }

    /// Counts processed records. Returns true if only a commit, which flushes buffered updates, remains
    /// before whole runs resume.
    pub(crate) fn note_processed(&mut self, count: usize) -> bool {
        self.one_by_one = self.one_by_one.saturating_sub(count as u64).max(1);
        self.one_by_one == 1
    }

    /// Ends the one-by-one mode if it was only waiting for this commit.
    pub(crate) fn note_commit(&mut self) {
        if self.one_by_one == 1 {
            self.one_by_one = 0;
            if !self.are_wanted() {
                self.kept.clear();
            }
        }
    }

    /// Skips the current source record.
    ///
    /// # Errors
    /// Returns `error` if the record must not be skipped.
    pub(crate) fn skip_current(
        &mut self,
        topic: Option<&Arc<str>>,
        error: TaskError,
    ) -> Result<(), TaskError> {
        self.skip(topic, self.offset, error)
    }

    /// Skips a source record.
    ///
    /// # Errors
    /// Returns `error` if the handler chooses to fail, or if records are not processed one by one. A
    /// serialization error is exempt from the latter, because the sink has changed nothing yet.
    pub(crate) fn skip(
        &mut self,
        topic: Option<&Arc<str>>,
        offset: i64,
        error: TaskError,
    ) -> Result<(), TaskError> {
        let is_of_sink = matches!(error, TaskError::Process { source: ProcessError::Serialize { .. }, .. });
        if !self.is_one_by_one() && !is_of_sink {
            return Err(error);
        }
        let RecordFailureResponse::Continue { dead_letter_topic } = self.handlers.response_to(&error) else {
            return Err(error);
        };
        if self.is_one_by_one() {
            self.extend(RECORDS_AFTER_FAILURE);
        }
        self.skipped.push(SkippedRecord { topic: topic.cloned(), offset, error, dead_letter_topic });
        Ok(())
    }

    /// Logs and counts the records skipped since the last call, and outputs their dead-letter records.
    pub(crate) fn report(
        &mut self,
        task: TaskId,
        drops: &mut DropLog,
        metrics: &mut TaskMetrics,
        output: &mut Vec<OutgoingRecord>,
    ) {
        for SkippedRecord { topic, offset, error, dead_letter_topic } in std::mem::take(&mut self.skipped) {
            // A flushed update has no topic, but it can be inferred if the task reads only one.
            let only = || self.kept.keys().next().filter(|_| self.kept.len() == 1).cloned();
            let topic = topic.or_else(only);
            let name = topic.as_deref();
            let partition = task.partition;
            let wall_ms = drops.wall_ms;
            drops.topic.clone_from(&topic);
            drops.add(metrics, DropReason::Unprocessable(error.to_string()), offset);
            drops.topic = None;
            let Some(dead_letter_topic) = dead_letter_topic else { continue };
            let reason = DeadLetterReason {
                exception: TASK_ERROR,
                message: error.to_string(),
                source: name.filter(|_| offset >= 0).map(|topic| (topic, partition, offset)),
            };
            let unknown =
                || RawRecord { key: None, value: None, timestamp: wall_ms, headers: Headers::default() };
            let record = name.and_then(|topic| self.find(topic, offset)).unwrap_or_else(unknown);
            output.push(record.into_dead_letter(dead_letter_topic.into(), reason));
        }
    }

    fn find(&self, topic: &str, offset: i64) -> Option<RawRecord> {
        let records = self.kept.get(topic)?;
        let place = records.binary_search_by_key(&offset, |(offset, _)| *offset).ok()?;
        Some(records[place].1.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_retained_records_are_discarded_even_if_unprocessed() {
        let mut failed = FailedRecords::new(FailureHandlers::default(), u64::MAX);
        let record = |offset| SourceRecord {
            topic: "in",
            offset,
            timestamp: 0,
            key: None,
            value: Some(b"ebb".as_slice()),
            headers: Headers::default(),
        };
        failed.keep(&"words".into(), &[record(0), record(KEPT_OFFSETS), record(KEPT_OFFSETS + 1)]);
        failed.forget("words", KEPT_OFFSETS + 1);
        let is_kept = |offset| failed.find("words", offset).is_some();
        assert_eq!([0, KEPT_OFFSETS, KEPT_OFFSETS + 1].map(is_kept), [false, true, true]);
    }
}
