//! Rows in the order of `PARTITION BY` and `ORDER BY`, for `top_n` and `over`.
//!
//! ```text
//! key                                   count          values
//! 1 | partition key | sort keys | row   multiplicity   length of the sort keys in bytes
//! ```
//!
//! The part `sort keys | row` is the *position* of a row. Positions compare as bytes, so a scan of a
//! partition returns its rows in the order of `ORDER BY`, and rows that tie in the order of their columns.
//! The row is stored only in the key; the length in the value locates it there.

use tidemill_sql_core::value::{Row, Value};

use super::interface::{Outcome, needed_until};
use super::state::{StateEntry, corrupt, row_in};
use crate::encoding;
use crate::plan::Ordering;

/// The first byte of the key of a row.
pub(super) const ROWS: &[u8] = &[1];

/// A distinct row of a partition.
pub(super) struct SortedRow {
    /// The encoded sort keys, followed by the encoded row.
    pub(super) position: Vec<u8>,
    /// The length of the sort keys in `position`.
    order_bytes: usize,
    pub(super) row: Row,
    /// The multiplicity of a stored row, or the weight of a change.
    pub(super) count: i64,
}

impl SortedRow {
    pub(super) fn new(ordering: &Ordering, row: &Row, count: i64) -> Self {
        let mut position = Vec::new();
        encoding::write_order(row, &ordering.order, &mut position);
        let order_bytes = position.len();
        encoding::write_all(row.iter(), &mut position);
        Self { position, order_bytes, row: row.clone(), count }
    }

    pub(super) fn read(position: Vec<u8>, entry: &StateEntry) -> Outcome<Self> {
        let order_bytes = entry
            .values
            .first()
            .and_then(Value::as_bigint)
            .and_then(|length| length.try_into().ok())
            .ok_or_else(corrupt)?;
        Ok(Self { row: row_in(&position, order_bytes)?.into(), position, order_bytes, count: entry.count })
    }

    pub(super) fn to_entry(&self, ordering: &Ordering) -> StateEntry {
        let values = vec![Value::Bigint(self.order_bytes.try_into().expect("a length fits"))];
        StateEntry { count: self.count, needed_until: needed_until(ordering.deadline, &self.row), values }
    }

    /// Returns the bytes that are equal for rows that tie.
    pub(super) fn sort_keys(&self) -> &[u8] {
        &self.position[..self.order_bytes]
    }

    /// Estimates the memory of one copy of the row.
    pub(super) fn size_bytes(&self) -> usize {
        self.position.len() + size_of_val(&*self.row)
    }
}
