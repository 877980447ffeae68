//! Schedules punctuations, the periodic callbacks of processors.
//!
//! As in Kafka Streams, a stream-time schedule starts at zero, so the first record triggers the first call; a
//! wall-clock schedule starts now. Missed intervals result in a single call, and the next call is due at the
//! next interval boundary.

use std::time::Duration;

use super::interface::TaskTime;
use crate::windows::saturating_ms;

/// The notion of time that drives a punctuation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum PunctuationType {
    /// The greatest timestamp that the task has processed. It does not advance without records.
    StreamTime,
    /// The system clock.
    WallClockTime,
}

/// Identifies a scheduled punctuation in all its calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct PunctuationId(u64);

/// The punctuations of one task.
#[derive(Debug, Default)]
pub(crate) struct Punctuations {
    schedules: Vec<Schedule>,
    next_id: u64,
}

/// The next call of a punctuation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Schedule {
    pub(crate) id: PunctuationId,
    pub(crate) node: usize,
    kind: PunctuationType,
    interval_ms: i64,
    pub(crate) due_ms: i64,
    /// The run in which it was scheduled.
    pub(crate) first_run: u64,
}

impl Punctuations {
    /// Schedules a call of `node` every `interval` of `kind`.
    pub(super) fn schedule(
        &mut self,
        node: usize,
        interval: Duration,
        kind: PunctuationType,
        now: TaskTime,
    ) -> PunctuationId {
        let id = PunctuationId(self.next_id);
        self.next_id += 1;
        let interval_ms = saturating_ms(interval).max(1);
        let due_ms = match kind {
            PunctuationType::StreamTime => 0,
            PunctuationType::WallClockTime => now.wall_ms.saturating_add(interval_ms),
        };
        self.schedules.push(Schedule { id, node, kind, interval_ms, due_ms, first_run: now.run });
        id
    }

    /// Cancels a punctuation. Cancelling it again has no effect.
    pub(super) fn cancel(&mut self, id: PunctuationId) {
        self.schedules.retain(|schedule| schedule.id != id);
    }

    /// Returns the punctuations of `kind`, the one that has waited longest for a call first.
    pub(crate) fn of_kind(&self, kind: PunctuationType) -> impl Iterator<Item = Schedule> {
        self.schedules.iter().copied().filter(move |schedule| schedule.kind == kind)
    }

    /// Returns when the next punctuation of `kind` is due, in milliseconds.
    pub(crate) fn next_due_ms(&self, kind: PunctuationType) -> Option<i64> {
        self.of_kind(kind).map(|schedule| schedule.due_ms).min()
    }

    /// Returns the most overdue punctuation at `now_ms`.
    pub(crate) fn most_overdue(&self, kind: PunctuationType, now_ms: i64) -> Option<Schedule> {
        self.of_kind(kind).filter(|schedule| schedule.due_ms <= now_ms).min_by_key(|schedule| schedule.due_ms)
    }

    /// Schedules the call that follows one at `now_ms`.
    pub(crate) fn advance(&mut self, mut schedule: Schedule, now_ms: i64) {
        // Of two that are due at the same time, the one that was scheduled first fires first.
        self.cancel(schedule.id);
        let passed = (now_ms - schedule.due_ms) / schedule.interval_ms;
        schedule.due_ms = schedule.due_ms.saturating_add((passed + 1).saturating_mul(schedule.interval_ms));
        self.schedules.push(schedule);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEN: Duration = Duration::from_millis(10);
    const START: TaskTime = TaskTime { stream_ms: -1, run: 0, wall_ms: 1_000, is_caught_up: true };

    impl Punctuations {
        fn take_due(&mut self, kind: PunctuationType, now_ms: i64) -> Option<(usize, PunctuationId)> {
            let due = self.most_overdue(kind, now_ms)?;
            self.advance(due, now_ms);
            Some((due.node, due.id))
        }
    }

    #[test]
    fn stream_time_punctuation_starts_at_zero_and_skips_missed_intervals() {
        let mut punctuations = Punctuations::default();
        let id = punctuations.schedule(3, TEN, PunctuationType::StreamTime, START);
        let mut due = |now_ms| punctuations.take_due(PunctuationType::StreamTime, now_ms);
        assert_eq!(due(5), Some((3, id)));
        assert_eq!(due(9), None);
        assert_eq!(due(47), Some((3, id)));
        assert_eq!(due(49), None);
        assert_eq!(due(50), Some((3, id)));
    }

    #[test]
    fn wall_clock_punctuation_starts_after_one_interval_and_can_be_cancelled() {
        let mut punctuations = Punctuations::default();
        let id = punctuations.schedule(3, TEN, PunctuationType::WallClockTime, START);
        assert_eq!(punctuations.take_due(PunctuationType::WallClockTime, 1_009), None);
        assert_eq!(punctuations.take_due(PunctuationType::StreamTime, 2_000), None);
        assert_eq!(punctuations.take_due(PunctuationType::WallClockTime, 1_010), Some((3, id)));
        assert_eq!(punctuations.next_due_ms(PunctuationType::WallClockTime), Some(1_020));
        punctuations.cancel(id);
        assert_eq!(punctuations.next_due_ms(PunctuationType::WallClockTime), None);
    }
}
