//! Aggregates an append-only input by session windows.
//!
//! New rows form a session, which is merged with every stored session of their key that is at most the gap
//! away. The output rows of those sessions are retracted, and the row of the merged session is inserted. A
//! session ends one gap after its last row. The output is held back until the commit (see `held_output`).
//!
//! Invariants:
//!
//! * The stored sessions of one key are more than the gap apart.
//! * Input rows are not stored, so every call must have an accumulator that can be merged.
//!
//! ```text
//! key                                   count                  values
//! 1 | group key | inverted start time   time of the last row   results, then accumulators
//! ```
//!
//! The latest session comes first, so a scan from the end of a new session finds the sessions that it
//! touches.

use tidemill_sql_core::value::{Row, Value, nulls};

use super::accumulator::{Accumulator, retract_failures, update_all};
use super::changes::{Change, grouped};
use super::held_output::{GroupRows, HeldOutput};
use super::interface::{Operator, Outcome, StepContext, needed_until, time_ms};
use super::state::{PrefixCursor, StateEntry, corrupt};
use crate::encoding::{self, Reader};
use crate::plan;

const SESSIONS: &[u8] = &[1];

#[derive(Clone)]
pub(super) struct Sessions {
    pub(super) plan: plan::Sessions,
    pub(super) calls: Vec<Accumulator>,
    pub(super) held: HeldOutput,
}

/// The times of the first and the last row of a session, and its values.
struct Session {
    first_ms: i64,
    last_ms: i64,
    values: Vec<Value>,
}

fn key(prefix: &[u8], start_ms: i64) -> Vec<u8> {
    let mut key = prefix.to_vec();
    encoding::write_integer((!start_ms).into(), &mut key);
    key
}

impl Sessions {
    fn time_of(&self, change: &Change) -> i64 {
        // `SESSION` filters out the rows without a time.
        time_ms(&change.row[self.plan.time]).unwrap_or_default()
    }

    /// `member` is any row of the session.
    fn output(&self, session: &Session, member: &[Value]) -> Row {
        let bounds =
            [session.first_ms, session.last_ms.saturating_add(self.plan.gap_ms)].map(Value::Timestamp);
        let keys = self.plan.keys.iter().map(|key| &member[*key]);
        keys.chain(&bounds).chain(&session.values[..self.calls.len()]).cloned().collect()
    }

    /// Returns the stored sessions that are within the gap of a new one.
    fn touched(&self, prefix: &[u8], new: &Session, step: &mut StepContext<'_>) -> Outcome<Vec<Session>> {
        let gap_ms = self.plan.gap_ms;
        let mut found = Vec::new();
        let latest = key(prefix, new.last_ms.saturating_add(gap_ms));
        step.state.scan(PrefixCursor::starting_at(prefix, latest.into()), |key, entry| {
            let first_ms = !Reader(&key[prefix.len()..]).integer::<i64>().ok_or_else(corrupt)?;
            let touches = entry.count.saturating_add(gap_ms) >= new.first_ms;
            if touches {
                found.push(Session { first_ms, last_ms: entry.count, values: entry.values });
            }
            Ok(touches)
        })?;
        Ok(found)
    }

    /// Adds rows that are in time order, and have no gap between them.
    fn add(&mut self, prefix: &[u8], run: &[&Change], step: &mut StepContext<'_>) -> Outcome {
        let member = &run[0].row;
        let count = self.calls.len();
        let mut new = Session {
            first_ms: self.time_of(run[0]),
            last_ms: self.time_of(run[run.len() - 1]),
            values: nulls(2 * count),
        };
        for old in self.touched(prefix, &new, step)? {
            let key = key(prefix, old.first_ms);
            let emitted = self.output(&old, member);
            self.held.replace(&key, || [emitted].into(), GroupRows::new(), step);
            step.state.delete(&key)?;
            retract_failures(&self.calls, &old.values, &[], step)?;
            new.first_ms = new.first_ms.min(old.first_ms);
            new.last_ms = new.last_ms.max(old.last_ms);
            let states = new.values[count..].iter_mut().zip(&old.values[count..]);
            self.calls.iter().zip(states).for_each(|(call, (own, other))| call.merge(own, other));
        }
        update_all(&self.calls, &mut new.values, run, &[], step)?;
        let key = key(prefix, new.first_ms);
        let row = self.output(&new, member);
        let needed_until = needed_until(self.plan.deadline, &row);
        self.held.replace(&key, GroupRows::new, [row].into(), step);
        step.state.put(&key, StateEntry { count: new.last_ms, needed_until, values: new.values })
    }
}

impl Operator for Sessions {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        for (prefix, mut changes) in grouped(changes, SESSIONS, &self.plan.keys) {
            changes.sort_by_key(|change| self.time_of(change));
            let is_near = |one: &&Change, next: &&Change| {
                self.time_of(one).saturating_add(self.plan.gap_ms) >= self.time_of(next)
            };
            for run in changes.chunk_by(is_near).collect::<Vec<_>>() {
                self.add(&prefix, run, step)?;
            }
        }
        Ok(())
    }

    fn release(&mut self, step: &mut StepContext<'_>) {
        self.held.release(step);
    }

    fn has_backlog(&self) -> bool {
        !self.held.is_empty()
    }

    fn has_deadlines(&self) -> bool {
        self.plan.deadline.is_some()
    }
}
