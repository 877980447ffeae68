//! Orders the rows of an incremental snapshot chunk relative to concurrent changes.
//!
//! ```text
//! log        T1 (seen)  T2 (not seen, changes row 5)  T3 (seen)  | end | T4
//! records    T1         row 5, T2                     T3         the other rows   T4
//! ```
//!
//! The chunk's snapshot sees most transactions committed before `end`, and none after it. The unseen ones
//! were still committing, so no seen transaction changed their rows after them. Each row is therefore emitted
//! after the changes that it includes and before those that it does not.

use std::collections::HashMap;

use crate::postgres::source::events::row::RowValues;
use crate::postgres::source::replication::pgoutput::{Cell, RelationColumn, Tuple};

/// The transactions that are visible to a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SeenTransactions {
    /// `xmax`: transactions from this ID on are invisible.
    end: u32,
    /// In-progress transactions, which are also invisible.
    running: Vec<u32>,
}

impl SeenTransactions {
    /// Parses the result of `pg_current_snapshot()`: `XMIN:XMAX:RUNNING,RUNNING`.
    pub(crate) fn read(text: &str) -> Option<Self> {
        // The replication stream carries only the low 32 bits of transaction IDs.
        let number = |text: &str| u32::try_from(text.parse::<u64>().ok()? & u64::from(u32::MAX)).ok();
        let mut parts = text.split(':').skip(1);
        let end = number(parts.next()?)?;
        let running = parts.next()?.split(',').filter(|number| !number.is_empty()).map(number);
        Some(Self { end, running: running.collect::<Option<_>>()? })
    }

    /// Returns whether a transaction is visible, allowing for ID wraparound.
    pub(crate) fn has(&self, transaction: u32) -> bool {
        transaction.wrapping_sub(self.end).cast_signed() < 0 && !self.running.contains(&transaction)
    }
}

/// The rows of a chunk that have not been emitted yet.
pub(crate) struct ChunkWindow {
    /// The OID of the table.
    relation: u32,
    /// The columns of its primary key.
    key: Vec<String>,
    seen: SeenTransactions,
    /// No visible transaction was committed after this LSN.
    end_lsn: u64,
    rows: Vec<Option<RowValues>>,
    /// Indexes into `rows`, by primary key.
    places: HashMap<Vec<String>, usize>,
    is_begun: bool,
}

impl ChunkWindow {
    /// Creates a window from a chunk's rows, each paired with its key.
    pub(crate) fn new(
        relation: u32,
        key: Vec<String>,
        seen: SeenTransactions,
        end_lsn: u64,
        rows: Vec<(Vec<String>, RowValues)>,
    ) -> Self {
        let mut places = HashMap::with_capacity(rows.len());
        let keep = |(place, (key, row))| {
            places.insert(key, place);
            Some(row)
        };
        let rows = rows.into_iter().enumerate().map(keep).collect();
        Self { relation, key, seen, end_lsn, rows, places, is_begun: false }
    }

    /// Returns the number of rows in the chunk.
    pub(crate) fn count(&self) -> usize {
        self.rows.len()
    }

    /// Returns whether a stream that has reached `lsn` has passed all changes visible to the chunk.
    pub(crate) fn is_over(&self, lsn: u64) -> bool {
        lsn >= self.end_lsn
    }

    /// Returns whether some rows have been emitted early.
    pub(crate) fn is_begun(&self) -> bool {
        self.is_begun
    }

    /// Takes the row that a change by an invisible transaction affects, found by its old values. If those do
    /// not identify the row, takes all rows.
    pub(crate) fn rows_before(
        &mut self,
        transaction: Option<u32>,
        relation: u32,
        old: Option<(&[RelationColumn], Tuple<'_>)>,
    ) -> Vec<RowValues> {
        if relation != self.relation || transaction.is_some_and(|transaction| self.seen.has(transaction)) {
            return Vec::new();
        }
        let rows: Vec<RowValues> = match old.and_then(|(columns, row)| self.key_of(columns, row)) {
            Some(key) => {
                let place = self.places.get(&key);
                place.and_then(|place| self.rows[*place].take()).into_iter().collect()
            }
            None => self.take_rows(),
        };
        self.is_begun |= !rows.is_empty();
        rows
    }

    /// Takes the rows that remain.
    pub(crate) fn take_rows(&mut self) -> Vec<RowValues> {
        self.rows.iter_mut().filter_map(Option::take).collect()
    }

    fn key_of(&self, columns: &[RelationColumn], row: Tuple<'_>) -> Option<Vec<String>> {
        let mut cells: Vec<Option<String>> = vec![None; self.key.len()];
        for (column, cell) in columns.iter().zip(row.cells()) {
            if let Some(place) = self.key.iter().position(|name| *name == column.name)
                && let (true, Ok(Cell::Text(text))) = (column.is_identity, cell)
            {
                cells[place] = Some(text.into_owned());
            }
        }
        cells.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use tidemill_connect_api::Value;

    use super::*;
    use crate::postgres::source::replication::pgoutput::{PgoutputMessage, decode};

    fn window(rows: &[&str]) -> ChunkWindow {
        let row = |id: &&str| {
            let row = RowValues { fields: vec![Value::from(*id)], ..RowValues::default() };
            (vec![(*id).to_owned()], row)
        };
        let seen = SeenTransactions::read("10:20:12,15").unwrap();
        let rows = rows.iter().map(row).collect();
        ChunkWindow::new(7, vec!["id".to_owned()], seen, 1000, rows)
    }

    fn columns(is_identity: bool) -> [RelationColumn; 1] {
        [RelationColumn { name: "id".to_owned(), type_id: 25, type_modifier: -1, is_identity }]
    }

    /// Returns the rows that come before a change of row `id`.
    fn before(window: &mut ChunkWindow, transaction: u32, id: u8, is_identity: bool) -> Vec<String> {
        let message = [b"D\0\0\0\x07K\0\x01t\0\0\0\x01".as_slice(), &[id]].concat();
        let Ok(PgoutputMessage::Delete { relation, old }) = decode(&message) else { panic!("{message:?}") };
        let rows =
            window.rows_before(Some(transaction), relation, Some((columns(is_identity).as_slice(), old.row)));
        let text = |row: RowValues| match &row.fields[0] {
            Value::String(text) => text.to_string(),
            other => panic!("{other:?}"),
        };
        rows.into_iter().map(text).collect()
    }

    #[test]
    fn a_snapshot_sees_transactions_that_finished_before_it() {
        let seen = SeenTransactions::read("10:20:12,15").unwrap();
        assert!(seen.has(9) && seen.has(13) && !seen.has(12) && !seen.has(20) && !seen.has(21));
        let next_round = SeenTransactions::read("4294967290:4294967297:").unwrap();
        assert!(next_round.has(u32::MAX) && next_round.has(0) && !next_round.has(1));
        assert_eq!(SeenTransactions::read("10"), None);
    }

    #[test]
    fn a_row_is_emitted_before_changes_that_it_does_not_include() {
        let mut window = window(&["1", "2", "3"]);
        assert_eq!(before(&mut window, 13, b'2', true), [""; 0], "the row already includes this change");
        assert!(!window.is_begun());
        assert_eq!(before(&mut window, 12, b'2', true), ["2"]);
        assert_eq!(before(&mut window, 12, b'2', true), [""; 0], "the row is emitted once");
        assert!(window.is_begun() && !window.is_over(999) && window.is_over(1000));
        assert_eq!(window.take_rows().len(), 2);
    }

    #[test]
    fn all_rows_are_emitted_before_a_change_without_a_key() {
        assert_eq!(before(&mut window(&["1", "2"]), 15, b'9', false), ["1", "2"]);
        assert_eq!(window(&["1", "2"]).rows_before(Some(15), 7, None).len(), 2);
        assert_eq!(window(&["1", "2"]).rows_before(Some(15), 8, None).len(), 0);
    }
}
