//! Releases delayed records, so that the nodes downstream see what they would have seen without the delay.
//!
//! A record is passed on with the topic and the stream time of its arrival. It may schedule a stream-time punctuation, which
//! then has missed the ends of the runs since that arrival. The rule: a missed call is made with the stream time of its run,
//! after the delayed records of that run and before those of later ones.

use super::Nodes;
use crate::operator::TaskError;
use crate::operator::interface::InputPosition;
use crate::operator::punctuation::{PunctuationType, Schedule};
use crate::operator::run::ErasedRun;
use crate::operator::stream_time::StreamTimeAdvances;
use crate::runtime::task::delays::Delay;

/// All records are released after this many runs, which limits [`RunEnds`].
const MAX_UNRELEASED_RUNS: usize = 10_000;

/// The stream time at the end of each run since all records were last released.
#[derive(Default)]
pub(super) struct RunEnds {
    first_run: u64,
    times_ms: Vec<i64>,
}

/// A call of a punctuation that was due at the end of an earlier run.
#[derive(Clone, Copy, PartialEq, Eq)]
struct MissedCall {
    schedule: Schedule,
    run: u64,
    stream_ms: i64,
}

impl RunEnds {
    fn missed_call(&self, schedule: Schedule) -> Option<MissedCall> {
        let first_due = self.times_ms.partition_point(|time_ms| *time_ms < schedule.due_ms);
        let run = schedule.first_run.max(self.first_run + first_due as u64);
        let stream_ms = *self.times_ms.get(usize::try_from(run - self.first_run).ok()?)?;
        Some(MissedCall { schedule, run, stream_ms })
    }
}

impl Nodes {
    /// Returns whether any node delays records.
    pub(in crate::runtime::task) fn has_delays(&self) -> bool {
        !self.delays.is_empty()
    }

    /// Waits for all delayed records, and passes them on.
    ///
    /// # Errors
    /// [`TaskError`] if a node fails or panics.
    pub(in crate::runtime::task) fn release_all(&mut self) -> Result<(), TaskError> {
        self.guarded(|nodes| nodes.release(|_| true))?;
        self.run_ends.first_run = self.time.run;
        self.run_ends.times_ms.clear();
        Ok(())
    }

    pub(super) fn note_run_end(&mut self) -> Result<(), TaskError> {
        self.run_ends.times_ms.push(self.time.stream_ms);
        self.time.run += 1;
        if self.run_ends.times_ms.len() >= MAX_UNRELEASED_RUNS { self.release_all() } else { Ok(()) }
    }

    pub(super) fn release_before(&mut self, node: usize) -> Result<(), TaskError> {
        let releasing = self.releasing;
        self.release(|delay| delay.precedes(node, releasing))
    }

    /// The punctuation of a delaying node only polls for its results, and so waits for nothing.
    pub(super) fn release_before_punctuation(&mut self, node: usize) -> Result<(), TaskError> {
        if self.delays.iter().any(|delay| delay.node == node) { Ok(()) } else { self.release_before(node) }
    }

    fn release(&mut self, is_due: impl Fn(&Delay) -> bool) -> Result<(), TaskError> {
        for index in 0..self.delays.len() {
            if is_due(&self.delays[index]) {
                let node = self.delays[index].node;
                self.call(node, false, |processor, context| processor.flush(context))?;
                self.make_missed_calls(node, self.time.run)?;
            }
        }
        Ok(())
    }

    /// Forwards a record that `node` has delayed since the task was at `position`.
    pub(super) fn forward_delayed(
        &mut self,
        node: usize,
        run: ErasedRun,
        position: InputPosition,
    ) -> Result<(), TaskError> {
        self.make_missed_calls(node, position.run)?;
        self.at_position(node, position, |nodes| nodes.forward(node, run))
    }

    pub(super) fn has_missed_punctuations(&self) -> bool {
        self.missed_calls().next().is_some()
    }

    fn missed_calls(&self) -> impl Iterator<Item = MissedCall> {
        let schedules = self.punctuations.of_kind(PunctuationType::StreamTime);
        schedules.filter_map(|schedule| self.run_ends.missed_call(schedule))
    }

    /// Makes the calls that the descendants of `delaying` have missed before the run `end_run`.
    fn make_missed_calls(&mut self, delaying: usize, end_run: u64) -> Result<(), TaskError> {
        while let Some(call) = self.first_missed_call(delaying, end_run) {
            let position = InputPosition { topic: None, stream_ms: call.stream_ms, run: call.run };
            self.at_position(delaying, position, |nodes| {
                nodes.release_before(call.schedule.node)?;
                // The release of a later delaying node may have made this call, or caused an earlier one.
                if nodes.first_missed_call(delaying, end_run) == Some(call) {
                    nodes.fire(call.schedule, call.stream_ms)?;
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    fn first_missed_call(&self, delaying: usize, end_run: u64) -> Option<MissedCall> {
        let delay = self.delays.iter().find(|delay| delay.node == delaying)?;
        let calls =
            self.missed_calls().filter(|call| call.run < end_run && delay.reaches(call.schedule.node));
        calls.min_by_key(|call| (call.run, call.schedule.due_ms))
    }

    /// Calls `act` as if the task were still at `position`, on behalf of the node `delaying`.
    fn at_position(
        &mut self,
        delaying: usize,
        position: InputPosition,
        act: impl FnOnce(&mut Self) -> Result<(), TaskError>,
    ) -> Result<(), TaskError> {
        let progress = std::mem::replace(&mut self.progress, StreamTimeAdvances::since(position.stream_ms));
        let current = self.move_to(position);
        let releasing = self.releasing.replace(delaying);
        let source = self.failed_records.source();
        self.failed_records.forget_source();

        act(self)?;

        self.failed_records.forget_source();
        self.failed_records.note_source(source);
        self.releasing = releasing;
        self.move_to(current);
        self.progress = progress;
        Ok(())
    }

    /// Returns the previous position.
    fn move_to(&mut self, position: InputPosition) -> InputPosition {
        self.drops.topic.clone_from(&position.topic);
        InputPosition {
            topic: std::mem::replace(&mut self.topic, position.topic),
            stream_ms: std::mem::replace(&mut self.time.stream_ms, position.stream_ms),
            run: std::mem::replace(&mut self.time.run, position.run),
        }
    }
}
