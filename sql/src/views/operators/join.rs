//! The symmetric hash join of all kinds. A change is matched with the stored rows of the other input, and then stored.
//!
//! ```text
//! 1 + input | join key | row     number of rows; the number of their matches, if the kind needs it
//! 3 | sequence number            the weight of a change in the backlog; its input, row and progress
//! ```
//!
//! One call reads a limited amount of state. The remaining changes wait in the backlog, so a key with millions of matches
//! costs time, but not memory.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use datafusion::common::Result;

use super::evaluator::{Compiler, Evaluator};
use super::interface::{Change, Operator, Outcome, Step, consolidate, needed_until};
use super::state::{Cursor, Entry, corrupt, row_in};
use crate::value::{Row, Value, memory_bytes};
use crate::views::encoding::{self, Reader};
use crate::views::plan::{self, JoinKind};

const BACKLOG: &[u8] = &[3];
/// The estimated size of the rows that one call may combine.
const BUDGET_BYTES: usize = 8 << 20;

#[derive(Clone)]
pub(super) struct Join {
    plan: plan::Join,
    condition: Option<Evaluator>,
    widths: [usize; 2],
    /// The sequence numbers in the backlog.
    backlog: Range<i64>,
}

/// A change, and the progress of matching it.
struct Job {
    side: usize,
    change: Change,
    resume_at: Option<Bytes>,
    matches: i64,
}

impl Job {
    fn to_entry(&self) -> Entry {
        let resume_at = self.resume_at.as_ref().map_or(Value::Null, |key| Value::Bytes(key[..].into()));
        let values = vec![
            Value::Boolean(self.side == 1),
            Value::Struct(self.change.row.clone()),
            resume_at,
            Value::Bigint(self.matches),
        ];
        Entry { count: self.change.weight, needed_until: None, values }
    }

    fn of(entry: Entry) -> Option<Self> {
        let [Value::Boolean(is_right), Value::Struct(row), resume_at, Value::Bigint(matches)] =
            &entry.values[..]
        else {
            return None;
        };
        let resume_at =
            if let Value::Bytes(key) = resume_at { Some(Bytes::copy_from_slice(key)) } else { None };
        Some(Self {
            side: usize::from(*is_right),
            change: Change { row: row.clone(), weight: entry.count },
            resume_at,
            matches: *matches,
        })
    }
}

fn backlog_key(number: i64) -> Vec<u8> {
    let mut key = BACKLOG.to_vec();
    encoding::write_integer(number.into(), &mut key);
    key
}

impl Join {
    pub(super) fn new(plan: &plan::Join, left_width: usize, compiler: &Compiler<'_>) -> Result<Self> {
        let condition = plan
            .condition
            .as_ref()
            .map(|condition| compiler.evaluator(std::slice::from_ref(condition)))
            .transpose()?;
        Ok(Self {
            plan: plan.clone(),
            condition,
            widths: [left_width, compiler.fields.len() - left_width],
            backlog: 0..0,
        })
    }

    /// Returns the prefix of the rows of input `stored` that have the key of a row of input `side`; `None` if it is null.
    fn prefix(&self, stored: usize, side: usize, row: &[Value]) -> Option<Vec<u8>> {
        let mut prefix = vec![1 + u8::from(stored == 1)];
        for key in &self.plan.keys {
            let value = Some(&row[key.columns[side]]).filter(|value| key.matches_null || !value.is_null())?;
            encoding::write(value, &mut prefix);
        }
        Some(prefix)
    }

    /// Returns the output that depends only on whether a row has a match.
    fn alone(&self, side: usize, row: &[Value], weight: i64, has_match: bool) -> Option<Change> {
        let padding = std::iter::repeat_n(Value::Null, self.widths[1 - side]);
        let own = row.iter().cloned();
        let row: Row = match (self.plan.kind, has_match) {
            (kind, _) if !kind.counts_matches(side) => return None,
            (JoinKind::Mark, _) => own.chain([Value::Boolean(has_match)]).collect(),
            (JoinKind::Semi, true) | (JoinKind::Anti, false) => own.collect(),
            (JoinKind::Semi, false) | (_, true) => return None,
            (_, false) if side == 0 => own.chain(padding).collect(),
            (_, false) => padding.chain(own).collect(),
        };
        Some(Change { row, weight })
    }

    /// Matches a change with one page of the other input.
    fn match_page(
        &self,
        job: &mut Job,
        page: Vec<(Bytes, Entry)>,
        row_start: usize,
        step: &mut Step<'_>,
    ) -> Outcome {
        let (other, Change { row, weight }) = (1 - job.side, &job.change);
        let pair = |(key, _): &(Bytes, Entry)| -> Outcome<Row> {
            let (own, found) = (row.iter().cloned(), row_in(key, row_start)?.into_iter());
            Ok(if other == 1 { own.chain(found).collect() } else { found.chain(own).collect() })
        };
        let pairs: Vec<Row> = page.iter().map(pair).collect::<Outcome<_>>()?;
        let holds = match &self.condition {
            Some(condition) if !pairs.is_empty() => {
                condition.holds(&pairs.iter().map(|pair| &**pair).collect::<Vec<_>>())
            }
            _ => vec![true; pairs.len()],
        };
        for (((key, entry), pair), _) in page.into_iter().zip(pairs).zip(holds).filter(|(_, holds)| *holds) {
            let count = entry.count;
            job.matches += count;
            if self.plan.kind.counts_matches(other) {
                let before = entry.values.first().and_then(Value::as_bigint).ok_or_else(corrupt)?;
                if (before > 0) != (before + weight > 0) {
                    let found = if other == 0 { &pair[..self.widths[0]] } else { &pair[self.widths[0]..] };
                    step.output.extend(self.alone(other, found, -count, before > 0));
                    step.output.extend(self.alone(other, found, count, before <= 0));
                }
                step.state.put(&key, Entry { values: vec![Value::Bigint(before + weight)], ..entry })?;
            }
            if self.plan.kind.emits_pairs() {
                step.emit(pair, weight.saturating_mul(count));
            }
        }
        Ok(())
    }

    /// Continues a job, and returns whether it is complete.
    fn run(&self, job: &mut Job, budget: &mut usize, step: &mut Step<'_>) -> Outcome<bool> {
        let (side, row, weight) = (job.side, job.change.row.clone(), job.change.weight);
        if let (Some(mut own), Some(other)) =
            (self.prefix(side, side, &row), self.prefix(1 - side, side, &row))
        {
            let mut cursor = job
                .resume_at
                .take()
                .map_or_else(|| Cursor::new(&other), |key| Cursor::starting_at(&other, key));
            let pair_bytes = memory_bytes(&row) + size_of::<Value>() * self.widths[1 - side];
            while !cursor.is_done {
                if *budget == 0 {
                    job.resume_at = Some(cursor.next);
                    return Ok(false);
                }
                let page = step.state.page(&mut cursor)?;
                *budget = budget.saturating_sub(
                    pair_bytes + page.iter().map(|(key, _)| key.len() + pair_bytes).sum::<usize>(),
                );
                self.match_page(job, page, other.len(), step)?;
            }
            encoding::write_all(row.iter(), &mut own);
            let values =
                Vec::from_iter(self.plan.kind.counts_matches(side).then_some(Value::Bigint(job.matches)));
            step.state.add(
                &own,
                Entry { count: weight, needed_until: needed_until(self.plan.deadlines[side], &row), values },
            )?;
        }
        step.output.extend(self.alone(side, &row, weight, job.matches > 0));
        Ok(true)
    }

    fn finish(&self, step: &mut Step<'_>) {
        step.output = consolidate(&step.output);
        step.wake_after = self.has_backlog().then_some(Duration::ZERO);
    }
}

impl Operator for Join {
    fn start(&mut self, step: &mut Step<'_>) -> Outcome {
        step.state.scan(Cursor::new(BACKLOG), |key, _| {
            let number: i64 = Reader(&key[BACKLOG.len()..]).integer().ok_or_else(corrupt)?;
            self.backlog = if self.backlog.is_empty() { number } else { self.backlog.start }..number + 1;
            Ok(true)
        })
    }

    fn process(&mut self, side: usize, changes: &[Change], step: &mut Step<'_>) -> Outcome {
        let mut budget = BUDGET_BYTES;
        for change in consolidate(changes) {
            let mut job = Job { side, change, resume_at: None, matches: 0 };
            if self.has_backlog() || !self.run(&mut job, &mut budget, step)? {
                step.state.put(&backlog_key(self.backlog.end), job.to_entry())?;
                self.backlog.end += 1;
            }
        }
        self.finish(step);
        Ok(())
    }

    fn wake(&mut self, step: &mut Step<'_>) -> Outcome {
        let mut budget = BUDGET_BYTES;
        while self.has_backlog() && budget > 0 {
            let key = backlog_key(self.backlog.start);
            let mut job = step.state.get(&key)?.and_then(Job::of).ok_or_else(corrupt)?;
            if self.run(&mut job, &mut budget, step)? {
                step.state.delete(&key)?;
                self.backlog.start += 1;
            } else {
                step.state.put(&key, job.to_entry())?;
            }
        }
        self.finish(step);
        Ok(())
    }

    fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    fn has_deadlines(&self) -> bool {
        self.plan.deadlines.iter().any(Option::is_some)
    }
}
