//! Records of a task that user code could not process, and with which the application goes on (KIP-1033).
//!
//! Runs of records go through the nodes as a whole: what fails in the middle of one cannot be told from the rest, and ends the
//! task. So a task that is to go on gives its nodes *one record after the other*. The way of a record ends at the node that fails,
//! as in Kafka Streams: what other nodes make of it stays.
//!
//! Without transactions nothing can be taken back that was sent, so every record is alone from the beginning. With them, a task
//! begins as fast as any other; after a failure it begins again at the last commit, and its records are alone for a while.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use super::dead_letter::{RawRecord, Reason, TASK_ERROR};
use super::drop_log::DropLog;
use super::failure_handlers::{FailureHandlers, RecordFailureResponse};
use super::output::OutgoingRecord;
use super::partition_queue::SourceRecord;
use super::task_metrics::TaskMetrics;
use super::{ProcessError, TaskError};
use crate::drop_reason::DropReason;
use crate::record::Headers;
use crate::task_id::TaskId;

/// How many records more are alone after one that failed.
pub(crate) const RECORDS_AFTER_FAILURE: u64 = 10_000;
/// How far behind the next offset of a topic records are kept as they came: some fail when an update that was held back goes on.
const KEPT_OFFSETS: i64 = 1_000;

/// See the module.
#[derive(Default)]
pub(crate) struct FailedRecords {
    handlers: FailureHandlers,
    /// How many records more are alone, with the commit that ends it.
    one_by_one: u64,
    /// The offset of the source record whose effects are processed; -1 if there is none.
    offset: i64,
    /// Source records as they came, by topic and in the order of their offsets.
    kept: HashMap<Arc<str>, VecDeque<(i64, RawRecord)>>,
    left_out: Vec<LeftOut>,
}

struct LeftOut {
    topic: Option<Arc<str>>,
    offset: i64,
    error: TaskError,
    dead_letter_topic: Option<String>,
}

impl FailedRecords {
    /// Has so many records processed one by one.
    pub(crate) fn new(handlers: FailureHandlers, one_by_one: u64) -> Self {
        Self { handlers, one_by_one, ..Self::default() }
    }

    /// Returns how many records more are alone.
    pub(crate) fn one_by_one(&self) -> u64 {
        self.one_by_one
    }

    /// Says whether each record is alone.
    pub(crate) fn are_alone(&self) -> bool {
        self.one_by_one > 0
    }

    /// Has at least `count` records more processed one by one.
    pub(crate) fn extend(&mut self, count: u64) {
        self.one_by_one = self.one_by_one.max(count);
    }

    /// Says whether records may fail with which the application goes on. A sink may refuse one that is not alone, whatever else its
    /// handler waits for.
    fn are_wanted(&self) -> bool {
        self.are_alone() || self.handlers.production.is_set()
    }

    /// Keeps records as they came, for the case that one fails.
    pub(crate) fn keep(&mut self, topic: &Arc<str>, records: &[SourceRecord<'_>]) {
        if self.are_wanted() {
            let copies = records.iter().map(|record| (record.offset, RawRecord::copy_of(record)));
            self.kept.entry(Arc::clone(topic)).or_default().extend(copies);
        }
    }

    /// Forgets the records of a topic that are far behind `next_offset`, be it that they were processed or dropped.
    pub(crate) fn forget(&mut self, topic: &str, next_offset: i64) {
        if let Some(records) = self.kept.get_mut(topic) {
            while records.pop_front_if(|(offset, _)| *offset < next_offset - KEPT_OFFSETS).is_some() {}
        }
    }

    /// Forgets whose effects were processed.
    pub(crate) fn forget_source(&mut self) {
        self.offset = -1;
    }

    /// Takes note of the source record whose effects are processed next. A record without offset has that of the one before it,
    /// of which a processor made it.
    pub(crate) fn note_source(&mut self, offset: i64) {
        if offset >= 0 {
            self.offset = offset;
        }
    }

    /// Takes note of records that were processed. Returns true if only a commit is missing until records are processed in runs
    /// again: with it goes on what was held back.
    pub(crate) fn note_processed(&mut self, count: usize) -> bool {
        self.one_by_one = self.one_by_one.saturating_sub(count as u64).max(1);
        self.one_by_one == 1
    }

    /// Takes note of a commit.
    pub(crate) fn note_commit(&mut self) {
        if self.one_by_one == 1 {
            self.one_by_one = 0;
            if !self.are_wanted() {
                self.kept.clear();
            }
        }
    }

    /// Goes on without the record whose effects are processed.
    ///
    /// # Errors
    /// The error, if the application is to end.
    pub(crate) fn leave_out_current(
        &mut self,
        topic: Option<&Arc<str>>,
        error: TaskError,
    ) -> Result<(), TaskError> {
        self.leave_out(topic, self.offset, error)
    }

    /// Goes on without a source record.
    ///
    /// # Errors
    /// The error, if the application is to end, or if the record is not alone. One that cannot be serialised needs not be: a sink
    /// has changed nothing by then.
    pub(crate) fn leave_out(
        &mut self,
        topic: Option<&Arc<str>>,
        offset: i64,
        error: TaskError,
    ) -> Result<(), TaskError> {
        let is_of_sink = matches!(error, TaskError::Process { source: ProcessError::Serialize { .. }, .. });
        if !self.are_alone() && !is_of_sink {
            return Err(error);
        }
        let RecordFailureResponse::Continue { dead_letter_topic } = self.handlers.response_to(&error) else {
            return Err(error);
        };
        if self.are_alone() {
            self.extend(RECORDS_AFTER_FAILURE);
        }
        self.left_out.push(LeftOut { topic: topic.cloned(), offset, error, dead_letter_topic });
        Ok(())
    }

    /// Logs and counts what was left out since the last call, and writes its dead letters.
    pub(crate) fn report(
        &mut self,
        task: TaskId,
        drops: &mut DropLog,
        metrics: &mut TaskMetrics,
        output: &mut Vec<OutgoingRecord>,
    ) {
        for LeftOut { topic, offset, error, dead_letter_topic } in std::mem::take(&mut self.left_out) {
            // What was held back does not know its topic, but there may be only one.
            let only = || self.kept.keys().next().filter(|_| self.kept.len() == 1).cloned();
            let topic = topic.or_else(only);
            let (name, partition) = (topic.as_deref(), task.partition);
            let wall_ms = drops.wall_ms;
            drops.topic.clone_from(&topic);
            drops.add(metrics, DropReason::Unprocessable(error.to_string()), offset);
            drops.topic = None;
            let Some(dead_letter_topic) = dead_letter_topic else { continue };
            let reason = Reason {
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
    fn records_far_behind_are_forgotten_although_none_was_processed() {
        let mut failed = FailedRecords::new(FailureHandlers::default(), u64::MAX);
        let record = |offset| SourceRecord {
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
