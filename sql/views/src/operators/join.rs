//! The symmetric hash join: inner, outer, semi, anti and mark joins of two streams of weighted changes.
//!
//! # Delta rule
//!
//! With the stored rows L and R, and the changes dL and dR:
//!
//! ```text
//! d(L join R) = (dL join R) + ((L + dL) join dR)
//! ```
//!
//! So a change first *probes* the stored rows of the other side that have its join key, and is then stored on
//! its own side. A stored row *matches* if the pair also satisfies the non-equi condition. Each pair is
//! emitted with the weight of the change times the multiplicity of the stored row. A retraction is a change
//! with a negative weight, and takes the same path.
//!
//! The *degree* of a row is the sum of the multiplicities of its matches. Except in an inner join, a row can
//! also have an *unpaired output*, which depends only on whether its degree is zero:
//!
//! ```text
//! kind    emits pairs   sides with degrees   degree = 0        degree > 0
//! inner   yes           none
//! left    yes           left                 null-padded row   nothing
//! right   yes           right                null-padded row   nothing
//! full    yes           both                 null-padded row   nothing
//! semi    no            left                 nothing           row
//! anti    no            left                 row               nothing
//! mark    no            left                 row, FALSE        row, TRUE
//! ```
//!
//! A change emits its own unpaired output at the end of its probe. If the probe moves the degree of a stored
//! row to or from zero, the previous unpaired output of that row is retracted and the new one is emitted.
//!
//! # Invariants
//!
//! * A change is stored only when its probe is complete, and no change of the other side starts before then.
//!   Each pair is therefore emitted once, by the later of its two changes.
//! * Changes with the same join key are applied in order. The changes of one call come from one side and
//!   cannot match each other, so those with different keys may be reordered.
//! * While the backlog is empty, the stored degrees are exact, and the emitted changes add up to the join of
//!   all input so far.
//! * A row with NULL in a join key matches nothing and is not stored, unless that key is compared with
//!   `IS NOT DISTINCT FROM`.
//! * A row expires only when no later change can match or retract it. Expiry emits nothing, and leaves the
//!   degrees of other rows unchanged.
//!
//! # Bounded memory
//!
//! One call builds about [`BUDGET_BYTES`] of pairs at most. Keys with few stored rows are read once and
//! probed in a batch. A *hot key*, which has more, is probed page by page. When the budget is spent, the
//! current probe is suspended in the *backlog*, a queue in the state store, and all later changes of both
//! sides queue after it. Timer calls drain the backlog, and the output watermark waits until it is empty. So
//! a key with millions of matches costs time, but not memory.
//!
//! # State
//!
//! `join_rows` has the entries of the rows of each side.
//!
//! ```text
//! entry     key                   count    values
//! backlog   3 | sequence number   weight   is right side, row, resume key or NULL, degree so far
//! ```

use std::cell::LazyCell;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use datafusion::common::Result;
use tidemill_sql_core::value::{Row, Value, memory_bytes};

use super::backlog::Backlog;
use super::changes::{Change, net};
use super::evaluator::{Evaluator, ExpressionCompiler};
use super::interface::{Operator, Outcome, StepContext};
use super::join_rows::{JoinRows, RowUpdate, StoredRow};
use super::state::{PrefixCursor, StateEntry, corrupt};
use crate::plan::{self, JoinKind, Side};

/// The estimated size of the pairs that one call may build. The last probe or page may exceed it.
const BUDGET_BYTES: usize = 8 << 20;

/// The join operator of one task. Both inputs are partitioned by the join key.
#[derive(Clone)]
pub(super) struct SymmetricHashJoin {
    /// The kind, the key columns, and the deadlines at which the rows of each side expire.
    plan: plan::Join,
    /// The non-equi condition, over the left columns followed by the right columns.
    condition: Option<Evaluator>,
    /// The stored rows of each side.
    rows: [JoinRows; 2],
    /// Only its first probe can have made progress.
    backlog: Backlog,
}

/// An input change that is not stored yet, and the progress of its probe.
struct PendingProbe {
    /// The side that the change comes from. It probes the other side.
    side: Side,
    change: Change,
    /// The state key of the first row that a suspended probe has not read.
    resume_key: Option<Bytes>,
    /// The degree of the changed row, counting the matches found so far.
    degree: i64,
}

impl PendingProbe {
    fn new(side: Side, change: Change) -> Self {
        Self { side, change, resume_key: None, degree: 0 }
    }

    fn to_backlog_entry(&self) -> StateEntry {
        let resume_key = self.resume_key.as_ref().map_or(Value::Null, |key| Value::Bytes(key[..].into()));
        let values = vec![
            Value::Boolean(self.side == Side::Right),
            Value::Struct(self.change.row.clone()),
            resume_key,
            Value::Bigint(self.degree),
        ];
        StateEntry { count: self.change.weight, needed_until: None, values }
    }

    /// Returns `None` if the entry is corrupt.
    fn from_backlog_entry(entry: StateEntry) -> Option<Self> {
        let [Value::Boolean(is_right), Value::Struct(row), resume_key, Value::Bigint(degree)] =
            &entry.values[..]
        else {
            return None;
        };
        let resume_key =
            if let Value::Bytes(key) = resume_key { Some(Bytes::copy_from_slice(key)) } else { None };
        Some(Self {
            side: if *is_right { Side::Right } else { Side::Left },
            change: Change { row: row.clone(), weight: entry.count },
            resume_key,
            degree: *degree,
        })
    }

    /// Returns the changed row joined with a row of the other side, left columns first.
    fn pair_with(&self, stored: &StoredRow) -> Row {
        match self.side {
            Side::Left => self.change.row.iter().chain(&stored.row).cloned().collect(),
            Side::Right => stored.row.iter().chain(self.change.row.iter()).cloned().collect(),
        }
    }
}

impl Operator for SymmetricHashJoin {
    fn start(&mut self, step: &mut StepContext<'_>) -> Outcome {
        self.backlog = Backlog::recover(&mut step.state)?;
        Ok(())
    }

    fn process(&mut self, port: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let side = if port == Side::Left.index() { Side::Left } else { Side::Right };
        let mut budget_bytes = BUDGET_BYTES;
        let mut probes: Vec<PendingProbe> =
            net(changes.to_vec()).into_iter().map(|change| PendingProbe::new(side, change)).collect();
        if !self.has_backlog() {
            probes = self.probe_in_batch(side, probes, &mut budget_bytes, step)?;
        }
        for mut probe in probes {
            // No change may overtake the backlog.
            let is_complete =
                !self.has_backlog() && self.probe_in_pages(&mut probe, &mut budget_bytes, step)?;
            if !is_complete {
                self.backlog.push(probe.to_backlog_entry(), &mut step.state)?;
            }
        }
        self.finish_call(step);
        Ok(())
    }

    /// Resumes the probes of the backlog in order, with a new budget.
    fn wake(&mut self, step: &mut StepContext<'_>) -> Outcome {
        let mut budget_bytes = BUDGET_BYTES;
        while self.has_backlog() && budget_bytes > 0 {
            let entry = self.backlog.head(&mut step.state)?;
            let mut probe = PendingProbe::from_backlog_entry(entry).ok_or_else(corrupt)?;
            if self.probe_in_pages(&mut probe, &mut budget_bytes, step)? {
                self.backlog.remove_head(&mut step.state)?;
            } else {
                self.backlog.replace_head(probe.to_backlog_entry(), &mut step.state)?;
            }
        }
        self.finish_call(step);
        Ok(())
    }

    fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    fn has_unfinished_work(&self) -> bool {
        self.has_backlog()
    }

    fn has_deadlines(&self) -> bool {
        self.plan.deadlines.iter().any(Option::is_some)
    }
}

impl SymmetricHashJoin {
    pub(super) fn new(
        plan: &plan::Join,
        left_width: usize,
        compiler: &ExpressionCompiler<'_>,
    ) -> Result<Self> {
        let condition = plan
            .condition
            .as_ref()
            .map(|condition| compiler.evaluator(std::slice::from_ref(condition)))
            .transpose()?;
        Ok(Self {
            plan: plan.clone(),
            condition,
            rows: [
                JoinRows::new(plan, Side::Left, left_width),
                JoinRows::new(plan, Side::Right, compiler.fields.len() - left_width),
            ],
            backlog: Backlog::default(),
        })
    }

    fn rows_of(&self, side: Side) -> &JoinRows {
        &self.rows[side.index()]
    }

    /// Completes probes of one side together, reading the stored rows of each join key once. Returns the
    /// deferred probes in order: those of hot keys, and all that follow the end of the budget.
    fn probe_in_batch(
        &self,
        side: Side,
        probes: Vec<PendingProbe>,
        budget_bytes: &mut usize,
        step: &mut StepContext<'_>,
    ) -> Outcome<Vec<PendingProbe>> {
        let mut batch = Vec::with_capacity(probes.len());
        let mut deferred = Vec::new();
        let mut ranges = Vec::with_capacity(probes.len());
        // The probes of a key share one copy of its rows, so each sees the degrees that the previous one
        // left.
        let probed = self.rows_of(side.other());
        let prefixes: Vec<_> =
            probes.iter().map(|probe| probed.key_prefix(side, &probe.change.row)).collect();
        let mut stored = Vec::new();
        let found = probed.read_all(&prefixes, BUDGET_BYTES, &mut stored, &mut step.state)?;
        for (probe, range) in probes.into_iter().zip(found) {
            if let Some(range) = range.filter(|_| *budget_bytes > 0) {
                *budget_bytes = budget_bytes.saturating_sub(self.cost_bytes(&probe, &stored[range.clone()]));
                ranges.push(range);
                batch.push(probe);
            } else {
                deferred.push(probe);
            }
        }
        self.emit_matches(&mut batch, &ranges, &mut stored, step)?;
        self.complete_probes(side, &batch, step)?;
        Ok(deferred)
    }

    /// Starts or resumes one probe, and returns whether it is complete. If the budget ends first, the probe
    /// has a resume key, and the caller must write it to the backlog.
    fn probe_in_pages(
        &self,
        probe: &mut PendingProbe,
        budget_bytes: &mut usize,
        step: &mut StepContext<'_>,
    ) -> Outcome<bool> {
        let probed = self.rows_of(probe.side.other());
        if let Some(prefix) = probed.key_prefix(probe.side, &probe.change.row) {
            let mut cursor = match probe.resume_key.take() {
                Some(key) => PrefixCursor::starting_at(&prefix, key),
                None => PrefixCursor::new(&prefix),
            };
            while !cursor.is_done {
                if *budget_bytes == 0 {
                    probe.resume_key = Some(cursor.next);
                    return Ok(false);
                }
                let mut page = Vec::new();
                for (key, entry) in step.state.page(&mut cursor)? {
                    probed.decode(prefix.len(), &key, &entry, &mut page)?;
                }
                *budget_bytes = budget_bytes.saturating_sub(self.cost_bytes(probe, &page));
                let whole_page = 0..page.len();
                self.emit_matches(std::slice::from_mut(probe), &[whole_page], &mut page, step)?;
            }
        }
        self.complete_probes(probe.side, std::slice::from_ref(probe), step)?;
        Ok(true)
    }

    /// Pairs `probes[i]` with each row of `stored[ranges[i]]`. For each match, it updates the degrees of both
    /// rows, and emits the pair if the kind of join has pairs.
    fn emit_matches(
        &self,
        probes: &mut [PendingProbe],
        ranges: &[Range<usize>],
        stored: &mut [StoredRow],
        step: &mut StepContext<'_>,
    ) -> Outcome {
        let candidates = || {
            ranges.iter().enumerate().flat_map(|(probe_index, range)| {
                range.clone().map(move |stored_index| (probe_index, stored_index))
            })
        };
        // The condition is vectorised, so all pairs are built before any is tested.
        let pairs: Vec<Row> = candidates()
            .map(|(probe_index, stored_index)| probes[probe_index].pair_with(&stored[stored_index]))
            .collect();
        let are_matches = match &self.condition {
            Some(condition) if !pairs.is_empty() => {
                let weight = |(probe_index, stored_index): (usize, usize)| {
                    probes[probe_index].change.weight.saturating_mul(stored[stored_index].count)
                };
                let weights = LazyCell::new(|| candidates().map(weight).collect::<Vec<i64>>());
                condition.holds(
                    &pairs.iter().map(|pair| &**pair).collect::<Vec<_>>(),
                    &mut |position, failure| {
                        step.failures.push(failure.with_weight(weights[position]));
                    },
                )
            }
            _ => vec![true; pairs.len()],
        };
        for (((probe_index, stored_index), pair), is_match) in candidates().zip(pairs).zip(are_matches) {
            if !is_match {
                continue;
            }
            let probe = &mut probes[probe_index];
            let matched = &mut stored[stored_index];
            let multiplicity = matched.count;
            probe.degree += multiplicity;
            if self.plan.kind.needs_degree(probe.side.other()) {
                self.add_to_degree(probe.side.other(), matched, probe.change.weight, step)?;
            }
            if self.plan.kind.emits_pairs() {
                step.emit(pair, probe.change.weight.saturating_mul(multiplicity));
            }
        }
        Ok(())
    }

    /// Adds `weight` to the degree of a stored row of `side`. If the row gains its first match or loses its
    /// last, its unpaired output is replaced.
    fn add_to_degree(
        &self,
        side: Side,
        stored: &mut StoredRow,
        weight: i64,
        step: &mut StepContext<'_>,
    ) -> Outcome {
        let old_degree = stored.degree;
        stored.degree += weight;
        if (old_degree > 0) != (stored.degree > 0) {
            step.output.extend(self.unpaired_output(side, &stored.row, -stored.count, old_degree));
            step.output.extend(self.unpaired_output(side, &stored.row, stored.count, stored.degree));
        }
        self.rows_of(side).store_degree(stored, &mut step.state)
    }

    /// Applies changes that have seen all their matches to the state of their own side, and emits their unpaired
    /// output.
    fn complete_probes(&self, side: Side, probes: &[PendingProbe], step: &mut StepContext<'_>) -> Outcome {
        let own = self.rows_of(side);
        let keys: Vec<Option<Vec<u8>>> =
            probes.iter().map(|probe| own.entry_key(&probe.change.row)).collect();
        step.state.prefetch(keys.iter().flatten())?;
        for (probe, key) in probes.iter().zip(keys) {
            let Change { row, weight } = &probe.change;
            if let Some(key) = key {
                own.add(&key, RowUpdate { row, weight: *weight, degree: probe.degree }, &mut step.state)?;
            }
            step.output.extend(self.unpaired_output(side, row, *weight, probe.degree));
        }
        Ok(())
    }

    /// Returns the output of a row of `side` with this degree, as in the table at the top of the file.
    fn unpaired_output(&self, side: Side, row: &[Value], weight: i64, degree: i64) -> Option<Change> {
        if !self.plan.kind.needs_degree(side) {
            return None;
        }
        let has_match = degree > 0;
        let columns = row.iter().cloned();
        let null_padding = std::iter::repeat_n(Value::Null, self.rows_of(side.other()).width);
        let row: Row = match (self.plan.kind, has_match) {
            (JoinKind::Mark, _) => columns.chain([Value::Boolean(has_match)]).collect(),
            (JoinKind::Semi, true) | (JoinKind::Anti, false) => columns.collect(),
            (JoinKind::Left | JoinKind::Right | JoinKind::Full, false) => match side {
                Side::Left => columns.chain(null_padding).collect(),
                Side::Right => null_padding.chain(columns).collect(),
            },
            _ => return None,
        };
        Some(Change { row, weight })
    }

    /// Estimates the memory for the pairs of a probe with these rows, and for its unpaired output.
    fn cost_bytes(&self, probe: &PendingProbe, stored: &[StoredRow]) -> usize {
        let other_width = self.rows_of(probe.side.other()).width;
        let pair_bytes = memory_bytes(&probe.change.row) + size_of::<Value>() * other_width;
        pair_bytes + stored.iter().map(|row| row.size_bytes + pair_bytes).sum::<usize>()
    }

    /// Removes output changes that cancel out, and requests a timer call if there is a backlog.
    fn finish_call(&self, step: &mut StepContext<'_>) {
        step.output = net(std::mem::take(&mut step.output));
        step.wake_after = self.has_backlog().then_some(Duration::ZERO);
    }
}
