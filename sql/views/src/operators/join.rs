//! The symmetric hash join of all kinds. A change is matched with the stored rows of the other input, and then stored.
//!
//! ```text
//! 1 + input | join key | row     number of rows; the number of their matches, if the kind needs it
//! 3 | sequence number            the weight of a change in the backlog; its input, row and progress
//! ```
//!
//! The changes of one call share the stored rows of keys that have few. One call reads a limited amount of state. The
//! remaining changes wait in the backlog, so a key with millions of matches costs time, but not memory.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use datafusion::common::Result;
use hashbrown::HashMap;
use tidemill_sql_core::value::{Row, Value, memory_bytes};

use super::changes::{Change, net};
use super::evaluator::{Compiler, Evaluator};
use super::interface::{Operator, Outcome, Step, needed_until};
use super::state::{Cursor, Entry, corrupt, row_in};
use crate::encoding::{self, Reader};
use crate::plan::{self, JoinKind};

const BACKLOG: &[u8] = &[3];
/// The estimated size of the rows that one call may combine.
const BUDGET_BYTES: usize = 8 << 20;
/// The most stored rows of a key that are read once for all changes of a call.
const FEW_ROWS: usize = 64;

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

/// A stored row of the other input.
struct Stored {
    key: Bytes,
    entry: Entry,
    row: Vec<Value>,
}

impl Stored {
    fn new(prefix: &[u8], key: Bytes, entry: Entry) -> Outcome<Self> {
        Ok(Self { row: row_in(&key, prefix.len())?, key, entry })
    }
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
        let mut prefix = Vec::with_capacity(16 * row.len());
        prefix.push(1 + u8::from(stored == 1));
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

    /// Estimates the memory for pairing a job with stored rows.
    fn cost_bytes(&self, job: &Job, stored: &[Stored]) -> usize {
        let pair_bytes = memory_bytes(&job.change.row) + size_of::<Value>() * self.widths[1 - job.side];
        pair_bytes + stored.iter().map(|found| found.key.len() + pair_bytes).sum::<usize>()
    }

    /// Matches each job with its range of `stored`.
    fn match_all(
        &self,
        jobs: &mut [Job],
        ranges: &[Range<usize>],
        stored: &mut [Stored],
        step: &mut Step<'_>,
    ) -> Outcome {
        let candidates = || {
            ranges.iter().enumerate().flat_map(|(job, range)| range.clone().map(move |found| (job, found)))
        };
        let pair = |(job, found): (usize, usize)| -> Row {
            let own = jobs[job].change.row.iter();
            let found = stored[found].row.iter();
            if jobs[job].side == 0 { own.chain(found) } else { found.chain(own) }.cloned().collect()
        };
        let pairs: Vec<Row> = candidates().map(pair).collect();
        let holds = match &self.condition {
            Some(condition) if !pairs.is_empty() => {
                condition.holds(&pairs.iter().map(|pair| &**pair).collect::<Vec<_>>())
            }
            _ => vec![true; pairs.len()],
        };
        for (((job, found), pair), _) in candidates().zip(pairs).zip(holds).filter(|(_, holds)| *holds) {
            let job = &mut jobs[job];
            let Stored { key, entry, row } = &mut stored[found];
            let other = 1 - job.side;
            let weight = job.change.weight;
            let count = entry.count;
            job.matches += count;
            if self.plan.kind.counts_matches(other) {
                let before = entry.values.first().and_then(Value::as_bigint).ok_or_else(corrupt)?;
                if (before > 0) != (before + weight > 0) {
                    step.output.extend(self.alone(other, row, -count, before > 0));
                    step.output.extend(self.alone(other, row, count, before <= 0));
                }
                entry.values[0] = Value::Bigint(before + weight);
                step.state.put(key, entry.clone())?;
            }
            if self.plan.kind.emits_pairs() {
                step.emit(pair, weight.saturating_mul(count));
            }
        }
        Ok(())
    }

    /// Stores the row of a job that has seen all its matches.
    fn complete(&self, job: &Job, step: &mut Step<'_>) -> Outcome {
        let side = job.side;
        let Change { row, weight } = &job.change;
        if let Some(mut key) = self.prefix(side, side, row) {
            encoding::write_all(row.iter(), &mut key);
            let values =
                Vec::from_iter(self.plan.kind.counts_matches(side).then_some(Value::Bigint(job.matches)));
            let needed_until = needed_until(self.plan.deadlines[side], row);
            step.state.add(&key, Entry { count: *weight, needed_until, values })?;
        }
        step.output.extend(self.alone(side, row, *weight, job.matches > 0));
        Ok(())
    }

    /// Appends the rows under a prefix to `stored`, and returns their range; `None` if they are more than [`FEW_ROWS`].
    fn read_few(
        prefix: &[u8],
        stored: &mut Vec<Stored>,
        step: &mut Step<'_>,
    ) -> Outcome<Option<Range<usize>>> {
        let start = stored.len();
        let mut bytes = 0;
        let mut is_few = true;
        step.state.scan(Cursor::new(prefix), |key, entry| {
            bytes += key.len();
            stored.push(Stored::new(prefix, key, entry)?);
            is_few = stored.len() - start <= FEW_ROWS && bytes <= BUDGET_BYTES / FEW_ROWS;
            Ok(is_few)
        })?;
        stored.truncate(if is_few { stored.len() } else { start });
        Ok(is_few.then_some(start..stored.len()))
    }

    /// Completes the jobs of one input whose keys have few stored rows, and returns the others. The jobs of a key keep their order.
    fn run_together(&self, jobs: Vec<Job>, budget: &mut usize, step: &mut Step<'_>) -> Outcome<Vec<Job>> {
        let mut together = Vec::with_capacity(jobs.len());
        let mut others = Vec::new();
        let mut ranges = Vec::with_capacity(jobs.len());
        let mut stored = Vec::new();
        let mut read = HashMap::<Vec<u8>, Option<Range<usize>>>::new();
        for job in jobs {
            let range = match self.prefix(1 - job.side, job.side, &job.change.row) {
                _ if *budget == 0 => None,
                None => Some(0..0),
                Some(prefix) if let Some(range) = read.get(&prefix) => range.clone(),
                Some(prefix) => {
                    let range = Self::read_few(&prefix, &mut stored, step)?;
                    read.entry(prefix).or_insert(range).clone()
                }
            };
            if let Some(range) = range {
                *budget = budget.saturating_sub(self.cost_bytes(&job, &stored[range.clone()]));
                ranges.push(range);
                together.push(job);
            } else {
                others.push(job);
            }
        }
        self.match_all(&mut together, &ranges, &mut stored, step)?;
        together.iter().try_for_each(|job| self.complete(job, step))?;
        Ok(others)
    }

    /// Continues a job page by page, and returns whether it is complete.
    fn run(&self, job: &mut Job, budget: &mut usize, step: &mut Step<'_>) -> Outcome<bool> {
        if let Some(other) = self.prefix(1 - job.side, job.side, &job.change.row) {
            let mut cursor = job
                .resume_at
                .take()
                .map_or_else(|| Cursor::new(&other), |key| Cursor::starting_at(&other, key));
            while !cursor.is_done {
                if *budget == 0 {
                    job.resume_at = Some(cursor.next);
                    return Ok(false);
                }
                let page = step
                    .state
                    .page(&mut cursor)?
                    .into_iter()
                    .map(|(key, entry)| Stored::new(&other, key, entry));
                let mut page: Vec<Stored> = page.collect::<Outcome<_>>()?;
                *budget = budget.saturating_sub(self.cost_bytes(job, &page));
                let all = 0..page.len();
                self.match_all(std::slice::from_mut(job), &[all], &mut page, step)?;
            }
        }
        self.complete(job, step).map(|()| true)
    }

    fn finish(&self, step: &mut Step<'_>) {
        step.output = net(std::mem::take(&mut step.output));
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
        let job = |change| Job { side, change, resume_at: None, matches: 0 };
        let mut jobs = net(changes.to_vec()).into_iter().map(job).collect();
        if !self.has_backlog() {
            jobs = self.run_together(jobs, &mut budget, step)?;
        }
        for mut job in jobs {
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
