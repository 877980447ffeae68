//! The stored rows of one side of a join. The side is 1 for the left input and 2 for the right one.
//!
//! ```text
//! layout       key                          count          values
//! whole row    side | join key | row        multiplicity   degree
//! by row key   side | join key | row key    0              multiplicity, degree, other columns; repeated for each row
//! ```
//!
//! Only a side with degrees stores them. The second layout is used if the plan has a row key. An update then rewrites one
//! entry, and if the join key alone identifies a row, a probe is a point read. An entry has several rows only while a new
//! row has overtaken the retraction of the old one.

use std::ops::Range;

use tidemill_sql_core::value::{Value, memory_bytes, nulls};

use super::interface::{Outcome, needed_until};
use super::state::{OperatorState, StateEntry, corrupt, end_of, row_in};
use crate::encoding::{self, are_equal};
use crate::plan::{self, Deadline, JoinKey, Side};

/// A join key is hot if it has more distinct rows, or more bytes of them.
const HOT_KEY_ROWS: usize = 64;
const HOT_KEY_BYTES: usize = 128 << 10;
/// The number of join keys whose rows are read between two checks of the memory limit.
const KEYS_PER_READ: usize = 64;

#[derive(Clone)]
pub(super) struct JoinRows {
    side: Side,
    pub(super) width: usize,
    keys: Vec<JoinKey>,
    has_degrees: bool,
    deadline: Option<Deadline>,
    /// `None` if the whole row is in the key.
    layout: Option<KeyedLayout>,
}

#[derive(Clone)]
struct KeyedLayout {
    row_key: Vec<usize>,
    /// The columns that are in neither the join key nor the row key.
    others: Vec<usize>,
}

/// A row that has the join key of a probe. It may still fail the non-equi condition.
pub(super) struct StoredRow {
    pub(super) row: Vec<Value>,
    /// The multiplicity.
    pub(super) count: i64,
    /// 0 on a side without degrees.
    pub(super) degree: i64,
    pub(super) size_bytes: usize,
}

/// Adds `weight` to the multiplicity of a row, and sets its degree.
#[derive(Clone, Copy)]
pub(super) struct RowUpdate<'a> {
    pub(super) row: &'a [Value],
    pub(super) weight: i64,
    pub(super) degree: i64,
}

fn size_bytes(rows: &[StoredRow]) -> usize {
    rows.iter().map(|row| row.size_bytes).sum()
}

impl JoinRows {
    pub(super) fn new(plan: &plan::Join, side: Side, width: usize) -> Self {
        let layout = plan.row_keys[side.index()].clone().map(|row_key| {
            let is_in_key = |column: &usize| {
                row_key.contains(column) || plan.keys.iter().any(|key| key.columns[side.index()] == *column)
            };
            KeyedLayout { others: (0..width).filter(|column| !is_in_key(column)).collect(), row_key }
        });
        Self {
            side,
            width,
            keys: plan.keys.clone(),
            has_degrees: plan.kind.needs_degree(side),
            deadline: plan.deadlines[side.index()],
            layout,
        }
    }

    /// Returns the key prefix of the stored rows with the join key of `row`, which is a row of `row_side`. Returns `None` if
    /// the join key has a NULL that matches nothing.
    pub(super) fn key_prefix(&self, row_side: Side, row: &[Value]) -> Option<Vec<u8>> {
        let mut prefix = Vec::with_capacity(16 * row.len());
        prefix.push(match self.side {
            Side::Left => 1,
            Side::Right => 2,
        });
        for key in &self.keys {
            let value = &row[key.columns[row_side.index()]];
            if value.is_null() && !key.matches_null {
                return None;
            }
            encoding::write(value, &mut prefix);
        }
        Some(prefix)
    }

    /// Returns the key of the entry for a row of this side, or `None` if the row matches nothing.
    pub(super) fn entry_key(&self, row: &[Value]) -> Option<Vec<u8>> {
        let mut key = self.key_prefix(self.side, row)?;
        match &self.layout {
            Some(layout) => encoding::write_all(layout.row_key.iter().map(|column| &row[*column]), &mut key),
            None => encoding::write_all(row, &mut key),
        }
        Some(key)
    }

    /// Returns the number of values before the other columns of a row.
    fn counter_count(&self) -> usize {
        1 + usize::from(self.has_degrees)
    }

    /// Returns the degree that some values start with.
    fn degree_in(&self, values: &[Value]) -> Outcome<i64> {
        if self.has_degrees { values.first().and_then(Value::as_bigint).ok_or_else(corrupt) } else { Ok(0) }
    }

    /// Appends the rows of an entry, whose join key ends after `prefix_bytes`.
    pub(super) fn decode(
        &self,
        prefix_bytes: usize,
        key: &[u8],
        entry: &StateEntry,
        rows: &mut Vec<StoredRow>,
    ) -> Outcome {
        let Some(KeyedLayout { row_key, others }) = &self.layout else {
            let row = row_in(key, prefix_bytes)?;
            rows.push(StoredRow {
                row,
                count: entry.count,
                degree: self.degree_in(&entry.values)?,
                size_bytes: key.len(),
            });
            return Ok(());
        };
        let key_values = row_in(key, 1)?;
        for values in entry.values.chunks(self.counter_count() + others.len()) {
            let (counters, other_values) =
                values.split_at_checked(self.counter_count()).ok_or_else(corrupt)?;
            let join_key = self.keys.iter().map(|key| &key.columns[self.side.index()]);
            let mut row: Vec<Value> = nulls(self.width);
            for (column, value) in
                join_key.chain(row_key).chain(others).zip(key_values.iter().chain(other_values))
            {
                row[*column] = value.clone();
            }
            rows.push(StoredRow {
                row,
                count: counters[0].as_bigint().ok_or_else(corrupt)?,
                degree: self.degree_in(&counters[1..])?,
                size_bytes: key.len() + memory_bytes(other_values),
            });
        }
        Ok(())
    }

    /// Applies an update to the entry with the [`entry_key`](Self::entry_key) of its row. A row whose multiplicity reaches
    /// zero is deleted.
    pub(super) fn add(&self, key: &[u8], update: RowUpdate<'_>, state: &mut OperatorState<'_>) -> Outcome {
        let RowUpdate { row, weight, degree } = update;
        let degree = self.has_degrees.then_some(Value::Bigint(degree));
        let needed_until = needed_until(self.deadline, row);
        let Some(KeyedLayout { others, .. }) = &self.layout else {
            return state
                .add(key, StateEntry { count: weight, needed_until, values: Vec::from_iter(degree) })
                .map(drop);
        };
        let mut entry = state.take(key)?.unwrap_or_default();
        let length = self.counter_count() + others.len();
        let is_same_row = |values: &[Value]| {
            let mut pairs = others.iter().zip(&values[self.counter_count()..]);
            pairs.all(|(column, value)| are_equal(&row[*column..=*column], std::slice::from_ref(value)))
        };
        let mut count = weight;
        if let Some(position) = entry.values.chunks_exact(length).position(is_same_row) {
            count += entry.values[position * length].as_bigint().ok_or_else(corrupt)?;
            entry.values.drain(position * length..(position + 1) * length);
        }
        if count > 0 {
            // The entry is needed for as long as any of its rows.
            let of_others = if entry.values.is_empty() { needed_until } else { entry.needed_until };
            entry.needed_until = needed_until.zip(of_others).map(|(own, other)| own.max(other));
            entry.values.reserve_exact(length);
            entry.values.push(Value::Bigint(count));
            entry.values.extend(degree);
            entry.values.extend(others.iter().map(|column| row[*column].clone()));
        }
        if entry.values.is_empty() { Ok(()) } else { state.put(key, entry) }
    }

    /// Writes the changed degree of a row that was read.
    pub(super) fn store_degree(&self, stored: &StoredRow, state: &mut OperatorState<'_>) -> Outcome {
        let key = self.entry_key(&stored.row).ok_or_else(corrupt)?;
        self.add(&key, RowUpdate { row: &stored.row, weight: 0, degree: stored.degree }, state)
    }

    /// Appends the rows with each key prefix to `rows`, and returns their range for each. Equal prefixes share their rows, and
    /// `None` has no rows. The range is `None` for a hot key, and for the keys that remain after about `limit_bytes`.
    pub(super) fn read_all(
        &self,
        prefixes: &[Option<Vec<u8>>],
        limit_bytes: usize,
        rows: &mut Vec<StoredRow>,
        state: &mut OperatorState<'_>,
    ) -> Outcome<Vec<Option<Range<usize>>>> {
        let mut sorted: Vec<&Vec<u8>> = prefixes.iter().flatten().collect();
        sorted.sort_unstable();
        sorted.dedup();
        let mut ranges = Vec::with_capacity(sorted.len());
        let mut read_bytes = 0;
        for keys in sorted.chunks(KEYS_PER_READ) {
            let start = rows.len();
            if self.layout.as_ref().is_some_and(|layout| layout.row_key.is_empty()) {
                self.read_entries(keys, rows, &mut ranges, state)?;
            } else {
                self.read_ranges(keys, rows, &mut ranges, state)?;
            }
            read_bytes += size_bytes(&rows[start..]);
            if read_bytes >= limit_bytes {
                break;
            }
        }
        let range_of = |prefix: &Option<Vec<u8>>| match prefix {
            Some(prefix) => ranges.get(sorted.partition_point(|other| *other < prefix))?.clone(),
            None => Some(0..0),
        };
        Ok(prefixes.iter().map(range_of).collect())
    }

    /// Reads the only entry of each join key.
    fn read_entries(
        &self,
        keys: &[&Vec<u8>],
        rows: &mut Vec<StoredRow>,
        ranges: &mut Vec<Option<Range<usize>>>,
        state: &mut OperatorState<'_>,
    ) -> Outcome {
        state.prefetch(keys.iter().copied())?;
        for key in keys {
            let start = rows.len();
            if let Some(entry) = state.peek(key)? {
                self.decode(key.len(), key, entry, rows)?;
            }
            ranges.push(Some(start..rows.len()));
        }
        Ok(())
    }

    /// Reads the entries of each of some sorted join keys, unless it is hot.
    fn read_ranges(
        &self,
        prefixes: &[&Vec<u8>],
        rows: &mut Vec<StoredRow>,
        ranges: &mut Vec<Option<Range<usize>>>,
        state: &mut OperatorState<'_>,
    ) -> Outcome {
        let Some(last) = prefixes.last() else { return Ok(()) };
        let mut scanner = state.scanner(&end_of(last));
        for prefix in prefixes {
            let start = rows.len();
            let mut bytes = 0;
            let mut is_hot = false;
            scanner.scan(prefix, &end_of(prefix), |key, entry| {
                let first_new = rows.len();
                self.decode(prefix.len(), key, &entry, rows)?;
                bytes += size_bytes(&rows[first_new..]);
                is_hot = rows.len() - start > HOT_KEY_ROWS || bytes > HOT_KEY_BYTES;
                Ok(!is_hot)
            })?;
            if is_hot {
                rows.truncate(start);
            }
            ranges.push((!is_hot).then_some(start..rows.len()));
        }
        Ok(())
    }
}
