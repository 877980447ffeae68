//! Generates the watermark of one source partition, and drops the rows whose event time is before it.
//!
//! The watermark is the greatest event time, or the wall clock while the partition is idle, minus the delay. It never
//! decreases, even after a restart.
//!
//! A time is *from the future* if it would put the watermark ahead of the wall clock, which would make all current rows
//! late. Such a row is kept, but does not move the watermark. The exception is a partition that has had two such times and
//! no other, as with generated data: its clock is taken to be right.
//!
//! The state is one entry. Its count is the watermark, and its value tells whether the partition has had an ordinary time.
//! The entry of a released version has no value.

use std::sync::Arc;

use tidemill_sql_core::value::Value;

use super::changes::Change;
use super::interface::{Operator, Outcome, ReportKind, Reporter, StepContext, time_ms};
use super::state::StateEntry;
use super::time::CHECK_INTERVAL;

/// A partition whose last times are from the future is idle after this time. Its past is then taken to be complete.
const IDLE_TIMEOUT_AFTER_FUTURE_MS: i64 = 5_000;
/// A smaller lead over the wall clock is ordinary clock skew, and causes no warning.
const TOLERATED_SKEW_MS: i64 = 60_000;

#[derive(Clone)]
pub(super) struct Watermark {
    /// The key of its entry.
    key: Vec<u8>,
    time: usize,
    delay_ms: i64,
    idle_timeout_ms: i64,
    reporter: Reporter,
    current: i64,
    has_ordinary_times: bool,
    /// The watermark that the last row would have set, if its time is from the future and was ignored.
    ignored: Option<i64>,
    /// The wall-clock time at which the partition last had unread records, or a row that is not ignored.
    active_at_ms: i64,
}

impl Watermark {
    pub(super) fn new(time: usize, delay_ms: i64, idle_timeout_ms: i64, reporter: &Reporter) -> Self {
        Self {
            key: vec![1],
            time,
            delay_ms,
            idle_timeout_ms,
            reporter: Arc::clone(reporter),
            current: i64::MIN,
            has_ordinary_times: false,
            ignored: None,
            active_at_ms: 0,
        }
    }

    /// Returns the generator for one of the partitions that a task reads together.
    pub(super) fn of_partition(&self, partition: i32) -> Self {
        Self { key: [&self.key[..], &partition.to_be_bytes()].concat(), ..self.clone() }
    }

    pub(super) fn current(&self) -> i64 {
        self.current
    }

    /// Reads the stored watermark, and returns whether there is one.
    pub(super) fn load(&mut self, step: &mut StepContext<'_>) -> Outcome<bool> {
        self.active_at_ms = step.now_ms;
        let Some(entry) = step.state.get(&self.key)? else { return Ok(false) };
        self.current = entry.count;
        self.has_ordinary_times = match entry.values.first() {
            Some(Value::Boolean(stored)) => *stored,
            _ => self.current != i64::MIN && self.current <= step.now_ms,
        };
        Ok(true)
    }

    /// Stores the first watermark of a partition.
    pub(super) fn begin_at(&mut self, watermark: i64, step: &mut StepContext<'_>) -> Outcome {
        self.current = watermark;
        self.store(step)
    }

    fn store(&self, step: &mut StepContext<'_>) -> Outcome {
        step.watermark = self.current;
        let values = vec![Value::Boolean(self.has_ordinary_times)];
        step.state.put(&self.key, StateEntry { count: self.current, values, needed_until: None })
    }

    /// Moves the watermark for a row with the event time `time`, by the rules above.
    fn observe(&mut self, time: i64, now_ms: i64) {
        let proposed = time.saturating_sub(self.delay_ms);
        let is_future = proposed > now_ms;
        let previous = self.ignored.take();
        let is_confirmed = !self.has_ordinary_times && (previous.is_some() || self.current > now_ms);
        if !is_future {
            self.has_ordinary_times |= time >= self.current;
            self.current = self.current.max(proposed);
            self.active_at_ms = now_ms;
        } else if is_confirmed {
            self.current = self.current.max(proposed).max(previous.unwrap_or(i64::MIN));
            self.active_at_ms = now_ms;
        } else {
            self.ignored = Some(proposed);
        }
        if !is_future && self.current.saturating_sub(now_ms) > TOLERATED_SKEW_MS {
            let message = "the first records of a partition had event times from the future, so its current records are \
                dropped as late. Delete those records, and create the view again";
            (self.reporter)(ReportKind::Future, message.to_owned());
        }
        let lead_ms = self.ignored.or(previous).map_or(0, |ignored| ignored - now_ms);
        if self.has_ordinary_times && lead_ms > TOLERATED_SKEW_MS {
            let message = "some records have event times from the future. They are kept, but do not move the watermark; \
                check the clocks of their producers";
            (self.reporter)(ReportKind::Future, message.to_owned());
        }
    }
}

impl Operator for Watermark {
    fn start(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.load(step)?;
        step.watermark = self.current;
        Ok(())
    }

    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        for change in changes {
            let time = time_ms(&change.row[self.time]).unwrap_or(self.current);
            self.observe(time, step.now_ms);
            if time < self.current {
                let late_ms = self.current - time;
                let partition = step.input_partition;
                (self.reporter)(
                    ReportKind::Late,
                    format!(
                        "its event time {time} is {late_ms} ms behind the watermark of partition {partition}"
                    ),
                );
            } else {
                step.output.push(change.clone());
            }
        }
        self.store(step)
    }

    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
        step.wake_after = Some(CHECK_INTERVAL);
        let timeout_ms = match self.ignored {
            Some(_) => self.idle_timeout_ms.min(IDLE_TIMEOUT_AFTER_FUTURE_MS),
            None => self.idle_timeout_ms,
        };
        if !step.is_caught_up {
            self.active_at_ms = step.now_ms;
        } else if step.now_ms - self.active_at_ms >= timeout_ms {
            self.current = self.current.max(step.now_ms.saturating_sub(self.delay_ms));
            self.store(step)?;
        }
        Ok(())
    }
}
