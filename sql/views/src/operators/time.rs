//! The operators that hold rows until a time: the TTL, and final results.

use std::sync::Arc;
use std::time::Duration;

use tidemill_sql_core::value::Value;

use super::changes::{Change, consolidate};
use super::interface::{Operator, Outcome, ReportKind, Reporter, StepContext, needed_until, time_ms};
use super::time_queue::TimeQueue;
use crate::plan::Deadline;

/// The interval between checks for an idle partition, and for expired rows.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Emits the rows of a stream, and retracts each when the wall clock passes its event time plus the TTL.
///
/// A row that has already expired, or has no time, is dropped. Invariant: the queue has exactly the rows that
/// were emitted and are not retracted yet, ordered by event time.
#[derive(Clone)]
pub(super) struct Expire {
    time: usize,
    ttl_ms: i64,
    reporter: Reporter,
    queue: TimeQueue,
}

impl Expire {
    pub(super) fn new(time: usize, ttl_ms: i64, reporter: &Reporter) -> Self {
        Self { time, ttl_ms, reporter: Arc::clone(reporter), queue: TimeQueue::new() }
    }

    fn report(&self, time: &Value) {
        (self.reporter)(
            ReportKind::Expired,
            format!("its event time {} is older than the TTL", time_ms(time).unwrap_or_default()),
        );
    }
}

impl Operator for Expire {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        for change in changes {
            match time_ms(&change.row[self.time])
                .filter(|time| *time >= step.now_ms.saturating_sub(self.ttl_ms))
            {
                Some(time) => {
                    self.queue.add(time, change, step)?;
                    step.output.push(change.clone());
                }
                None => self.report(&change.row[self.time]),
            }
        }
        Ok(())
    }

    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
        let has_more = self.queue.release(step.now_ms.saturating_sub(self.ttl_ms), -1, step)?;
        step.output
            .iter()
            .for_each(|change| (change.weight..0).for_each(|_| self.report(&change.row[self.time])));
        step.wake_after = Some(if has_more { Duration::ZERO } else { CHECK_INTERVAL });
        Ok(())
    }
}

/// Buffers changes, and emits each row when the watermark has passed its deadline.
///
/// An insertion and its retraction cancel out in the queue, and no change follows the deadline of its row, so
/// the buffered rows are never retracted. A change without a time is emitted immediately.
#[derive(Clone)]
pub(super) struct Finalize {
    deadline: Deadline,
    queue: TimeQueue,
    /// Whether rows that the watermark has passed may remain in the queue.
    has_backlog: bool,
}

impl Finalize {
    pub(super) fn new(deadline: Deadline) -> Self {
        Self { deadline, queue: TimeQueue::new(), has_backlog: false }
    }
}

impl Operator for Finalize {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        for change in consolidate(changes) {
            match needed_until(Some(self.deadline), &change.row) {
                Some(time) => self.queue.add(time, &change, step)?,
                None => step.output.push(change),
            }
        }
        Ok(())
    }

    fn advance(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.has_backlog = self.queue.release(step.watermark, 1, step)?;
        step.wake_after = self.has_backlog.then_some(Duration::ZERO);
        Ok(())
    }

    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.advance(step)
    }

    fn has_backlog(&self) -> bool {
        self.has_backlog
    }

    fn has_unfinished_work(&self) -> bool {
        self.has_backlog
    }
}
