//! The first rows of each partition: `ORDER BY .. LIMIT`, and a filter on `ROW_NUMBER`, `RANK` or `DENSE_RANK`.
//!
//! The *top* of a partition is its rows with a rank up to the limit, each followed by that rank. For each
//! changed partition, the output is the top after the changes minus the top before them. A row whose rank
//! changes is therefore retracted and inserted again. The state has the layout of `sorted`.
//!
//! Invariants:
//!
//! * If the input has retractions, every row is stored until it expires, because it may move into the top.
//! * If the input is append-only, only the top and the first row below it are stored.
//! * A change that sorts after the first row below the top cannot affect the top.

use bytes::Bytes;
use tidemill_sql_core::value::Value;

use super::changes::{Change, consolidate, grouped};
use super::interface::{Operator, Outcome, StepContext};
use super::sorted::{ROWS, SortedRow};
use super::state::{PrefixCursor, check_loaded};
use crate::plan::{Ordering, Ranking};

#[derive(Clone)]
pub(super) struct TopN {
    pub(super) ordering: Ordering,
    pub(super) ranking: Ranking,
    pub(super) limit: u64,
    /// Without retractions, a row that has left the top never returns.
    pub(super) is_append_only: bool,
}

impl TopN {
    /// Emits the top rows of a partition with `sign`, and returns the key of the first row below them.
    fn emit_top(&self, prefix: &[u8], sign: i64, step: &mut StepContext<'_>) -> Outcome<Option<Bytes>> {
        let limit = i64::try_from(self.limit).unwrap_or(i64::MAX);
        let mut rows = 0_i64;
        let mut rank = 0;
        let mut previous = None::<SortedRow>;
        let mut bytes = 0;
        let mut below = None;
        step.state.scan(PrefixCursor::new(prefix), |key, entry| {
            let found = SortedRow::read(key[prefix.len()..].to_vec(), &entry)?;
            let ties = previous.as_ref().is_some_and(|previous| previous.sort_keys() == found.sort_keys());
            rank = match self.ranking {
                Ranking::Rank | Ranking::DenseRank if ties => rank,
                Ranking::DenseRank => rank + 1,
                Ranking::Rank | Ranking::RowNumber => rows + 1,
            };
            if rank > limit {
                below = Some(key);
                return Ok(false);
            }
            rows += found.count;
            let (last, count) =
                if self.ranking == Ranking::RowNumber { (rows.min(limit), 1) } else { (rank, found.count) };
            for rank in rank..=last {
                bytes += found.size_bytes();
                check_loaded(bytes, "a Top-N")?;
                let row = found.row.iter().cloned().chain([Value::Bigint(rank)]).collect();
                step.output.push(Change { row, weight: sign * count });
            }
            previous = Some(found);
            Ok(true)
        })?;
        Ok(below)
    }
}

impl Operator for TopN {
    fn process(&mut self, _: usize, changes: &[Change], step: &mut StepContext<'_>) -> Outcome {
        let mut output = Vec::new();
        for (prefix, changes) in grouped(&consolidate(changes), ROWS, &self.ordering.partition) {
            let below = self.emit_top(&prefix, -1, step)?;
            let mut affects_top = false;
            for change in changes {
                let sorted = SortedRow::new(&self.ordering, &change.row, change.weight);
                let key = [&*prefix, &sorted.position].concat();
                // The first row below the top marks its end, and is kept for that even without retractions.
                let is_below = below.as_ref().is_some_and(|below| key[..] > below[..]);
                affects_top |= !is_below;
                if !(is_below && self.is_append_only) {
                    step.state.add(&key, sorted.to_entry(&self.ordering))?;
                }
            }
            if !affects_top {
                step.output.clear();
                continue;
            }
            if let Some(below) = self.emit_top(&prefix, 1, step)?.filter(|_| self.is_append_only) {
                let mut cursor = PrefixCursor::starting_at(&prefix, [&below[..], &[0]].concat().into());
                while !cursor.is_done {
                    step.state.page(&mut cursor)?.iter().try_for_each(|(key, _)| step.state.delete(key))?;
                }
            }
            output.extend(consolidate(&std::mem::take(&mut step.output)));
        }
        step.output = output;
        Ok(())
    }

    fn has_deadlines(&self) -> bool {
        self.ordering.deadline.is_some()
    }
}
