//! Converts snapshot rows to read events (`op: r`) with Debezium's snapshot markers, and tracks progress.

use std::time::Duration;

use tidemill_connect_api::ConnectorError;

use super::progress::SnapshotProgress;
use super::reader::{Portion, Snapshot};
use crate::postgres::source::events::records::{CapturedChange, RecordBuffer};
use crate::postgres::source::events::source_block::ChangeOrigin;
use crate::postgres::source::events::table::TableSchema;
use crate::postgres::source::position::NextRows;

/// The task's snapshot phase.
pub(crate) struct RowReader {
    snapshot: Snapshot,
    origin: ChangeOrigin,
    is_begun: bool,
    /// Rows read from the current table.
    rows: usize,
    pub(crate) progress: SnapshotProgress,
}

impl RowReader {
    /// `now_ms` becomes the source timestamp of all records. `now` is monotonic.
    pub(crate) fn new(snapshot: Snapshot, now_ms: i64, now: Duration) -> Self {
        let origin =
            ChangeOrigin { timestamp_us: now_ms * 1000, lsn: snapshot.lsn, ..ChangeOrigin::default() };
        let progress = SnapshotProgress::new(snapshot.tables, snapshot.blocks, now);
        Self { snapshot, origin, is_begun: false, rows: 0, progress }
    }

    /// Returns the LSN at which streaming starts after the snapshot.
    pub(crate) fn lsn(&self) -> u64 {
        self.snapshot.lsn
    }

    /// Returns how many rows of the current table were read.
    pub(crate) fn count(&self) -> usize {
        self.rows
    }

    /// Emits the records of the next portion. Returns `None` at the end, or else the resume position if the
    /// portion ends a range. A keyless table for which `replaces` holds starts with a truncate event, and cannot be
    /// resumed, because its rows could then be sent twice.
    pub(crate) async fn read(
        &mut self,
        records: &mut RecordBuffer,
        replaces: impl Fn(&TableSchema) -> bool,
    ) -> Result<Option<Option<NextRows>>, ConnectorError> {
        let Some(portion) = self.snapshot.next().await? else { return Ok(None) };
        let Portion { table, rows, next, is_first_of_table, is_last_of_table, blocks, remaining_tables } =
            portion;
        let count = rows.len();
        let is_replaced = !table.has_key() && replaces(&table);
        self.origin.snapshot = "true";
        if is_replaced && is_first_of_table {
            records.clear(&table, &self.origin);
        }
        // The delete of a key that an empty table does not have tells its consumers the table's columns.
        let is_empty =
            is_first_of_table && is_last_of_table && count == 0 && self.snapshot.is_whole(&table.name);
        if let Some(row) = is_empty.then(|| table.zero_row()).flatten() {
            records.change(&table, &self.origin, CapturedChange::Delete(row));
        }
        records.reserve(count);
        for (index, row) in rows.into_iter().enumerate() {
            let is_first = is_first_of_table && index == 0;
            let is_last = is_last_of_table && index + 1 == count;
            self.origin.snapshot = match (is_first, is_last) {
                (_, true) if remaining_tables == 1 => "last",
                (true, _) if !self.is_begun => "first",
                (_, true) => "last_in_data_collection",
                (true, _) => "first_in_data_collection",
                _ => "true",
            };
            self.is_begun = true;
            records.change(&table, &self.origin, CapturedChange::Read(row));
        }
        self.rows = if is_first_of_table { count } else { self.rows + count };
        self.progress.rows += count;
        self.progress.add_blocks(blocks);
        self.progress.remaining_tables = remaining_tables - usize::from(is_last_of_table);
        if is_last_of_table {
            let remaining = self.progress.remaining_tables;
            tracing::info!(table = %table.name, rows = self.rows, remaining, "finished the snapshot of a table");
        }
        Ok(Some(next.filter(|_| !is_replaced || is_last_of_table)))
    }
}
