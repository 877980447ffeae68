//! Filters rows by comparing a value with a bound that moves with the clock.
//!
//! ```text
//! key                count                      values
//! 0                  the time in milliseconds   the frontier; during a move, also its target and its cursor
//! 1 | value | row    multiplicity               none
//! ```
//!
//! The bound divides the keys at the *frontier*, and the rows on one side of it pass. A *move* to a new frontier visits the keys
//! between the two in ascending order, and emits or retracts their rows. The frontier can move in either direction, because
//! an expression such as `now() - interval '1 month'` does, so every row stays stored.
//!
//! The time never decreases. Each commit moves the frontier to the task's time, so all filters of a task agree on it.

use std::time::Duration;

use bytes::Bytes;
use datafusion::common::Result;
use tidemill_sql_core::value::Value;
use tidemill_streams::ProcessError;

use super::changes::Change;
use super::evaluator::{Evaluator, ExpressionCompiler};
use super::interface::{Operator, Outcome, StepContext};
use super::state::{PrefixCursor, StateEntry, corrupt};
use super::time::CHECK_INTERVAL;
use crate::encoding::{self, Reader};
use crate::{Functions, plan};

const CLOCK: &[u8] = &[0];
const ROWS: &[u8] = &[1];
/// No encoding starts with this byte.
const AFTER_ALL: u8 = 0xFF;
/// The limit on the bytes that a move visits in one call.
const MOVED_BYTES: usize = 1 << 20;

#[derive(Clone)]
pub(super) struct TimeFilter {
    plan: plan::TimeFilter,
    bound: Evaluator,
    time_ms: i64,
    frontier: Bytes,
    moving: Option<FrontierMove>,
    /// Whether rows were stored or emitted since the clock entry was written. Otherwise that entry still divides them correctly.
    is_dirty: bool,
}

#[derive(Clone)]
struct FrontierMove {
    target: Bytes,
    /// The keys from the lower of the two frontiers up to this one have been visited.
    cursor: Bytes,
}

impl TimeFilter {
    pub(super) fn new(plan: &plan::TimeFilter, functions: &Functions) -> Result<Self> {
        let compiler = ExpressionCompiler { functions, fields: &plan::TimeFilter::clock_fields() };
        let bound = compiler.evaluator(std::slice::from_ref(&plan.bound))?;
        Ok(Self {
            plan: plan.clone(),
            bound,
            time_ms: i64::MIN,
            frontier: Bytes::new(),
            moving: None,
            is_dirty: false,
        })
    }

    fn current_frontier(&self) -> Outcome<Bytes> {
        let mut has_failed = false;
        let now = [Value::Bigint(self.time_ms.saturating_mul(1_000))];
        let results = self.bound.rows(&[&now], &mut |_, _| has_failed = true);
        if has_failed {
            return Err(ProcessError::user(
                "an expression of the current time fails; run it in a SELECT to see why, and replace the view",
            ));
        }
        let mut frontier = ROWS.to_vec();
        let is_after_equal_values = match &results[0][0] {
            // No row passes.
            Value::Null => self.plan.keeps_greater,
            bound => {
                encoding::write(bound, &mut frontier);
                self.plan.keeps_greater != self.plan.keeps_equal
            }
        };
        frontier.extend(is_after_equal_values.then_some(AFTER_ALL));
        Ok(frontier.into())
    }

    fn passes(&self, key: &[u8]) -> bool {
        let is_visited = |moving: &FrontierMove| {
            key >= self.frontier.as_ref().min(&moving.target) && key < &moving.cursor[..]
        };
        let frontier = self
            .moving
            .as_ref()
            .filter(|moving| is_visited(moving))
            .map_or(&self.frontier, |moving| &moving.target);
        (key >= &frontier[..]) == self.plan.keeps_greater
    }

    /// Continues the running move, and then moves to the current time, as far as one call may.
    fn follow_clock(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.continue_move(step)?;
        if self.moving.is_none() && self.time_ms < step.now_ms {
            self.time_ms = step.now_ms;
            let target = self.current_frontier()?;
            let cursor = (&target).min(&self.frontier).clone();
            self.moving = (target != self.frontier).then_some(FrontierMove { target, cursor });
            self.continue_move(step)?;
        }
        if self.moving.is_some() {
            step.wake_after = Some(Duration::ZERO);
        }
        Ok(())
    }

    fn continue_move(&mut self, step: &mut StepContext<'_>) -> Outcome {
        let Some(FrontierMove { target, cursor }) = self.moving.take() else { return Ok(()) };
        let sign = if (target > self.frontier) == self.plan.keeps_greater { -1 } else { 1 };
        let mut pages = PrefixCursor::between(cursor, (&target).max(&self.frontier));
        let mut bytes = 0;
        while !pages.is_done && bytes < MOVED_BYTES {
            for (key, entry) in step.state.page(&mut pages)? {
                let values = Reader(&key[ROWS.len()..]).rest().ok_or_else(corrupt)?;
                step.emit(values.into_iter().skip(1).collect(), sign * entry.count);
                bytes += key.len();
                self.is_dirty = true;
            }
        }
        if pages.is_done {
            self.frontier = target;
        } else {
            self.moving = Some(FrontierMove { target, cursor: pages.next });
        }
        Ok(())
    }
}

impl Operator for TimeFilter {
    fn start(&mut self, step: &mut StepContext<'_>) -> Outcome {
        let Some(StateEntry { count, values, .. }) = step.state.get(CLOCK)? else {
            self.time_ms = step.now_ms;
            self.frontier = self.current_frontier()?;
            return Ok(());
        };
        let key = |position: usize| match values.get(position) {
            Some(Value::Bytes(key)) => Some(Bytes::copy_from_slice(key)),
            _ => None,
        };
        self.time_ms = count;
        self.frontier = key(0).ok_or_else(corrupt)?;
        self.moving = key(1).zip(key(2)).map(|(target, cursor)| FrontierMove { target, cursor });
        Ok(())
    }

    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        for change in changes {
            let value = &change.row[self.plan.value];
            if self.plan.exemption.is_some_and(|column| change.row[column] == Value::Boolean(true)) {
                step.output.push(change.clone());
            } else if !value.is_null() {
                let mut key = ROWS.to_vec();
                encoding::write(value, &mut key);
                encoding::write_all(change.row.iter(), &mut key);
                step.state.add(&key, StateEntry { count: change.weight, ..StateEntry::default() })?;
                step.output.extend(self.passes(&key).then(|| change.clone()));
                self.is_dirty = true;
            }
        }
        Ok(())
    }

    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
        step.wake_after = Some(CHECK_INTERVAL);
        self.follow_clock(step)
    }

    fn prepares_commits(&self) -> bool {
        true
    }

    fn prepare_commit(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.follow_clock(step)?;
        if !std::mem::take(&mut self.is_dirty) {
            return Ok(());
        }
        let of_move = self.moving.iter().flat_map(|moving| [&moving.target, &moving.cursor]);
        let values = std::iter::once(&self.frontier)
            .chain(of_move)
            .map(|key| Value::Bytes(key.to_vec().into()))
            .collect();
        step.state.put(CLOCK, StateEntry { count: self.time_ms, needed_until: None, values })
    }

    fn has_backlog(&self) -> bool {
        self.moving.is_some()
    }

    fn has_unfinished_work(&self) -> bool {
        self.moving.is_some()
    }
}
