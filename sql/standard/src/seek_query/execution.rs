//! Runs a seek query. The view may return more rows than its seek describes, so they are filtered and sorted here.

use std::cmp::Ordering;
use std::sync::Arc;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Row, Value, memory_bytes};
use tidemill_sql_ksql::catalog::Catalog;
use tidemill_sql_ksql::engine::{AnswerRow, QueryError};
use tokio::sync::mpsc::{self, error::TryRecvError};

use super::syntax::SeekSyntax;
use super::{SeekQuery, SortColumn, binding};
use crate::bindings::Parameter;
use crate::pushdown::pull_query;
use crate::query::BatchResult;
use crate::reader::SourceReader;
use crate::row_seek::{FirstRows, RowSeek};
use crate::statement::{QuerySettings, tokenized};
use crate::table_state;

/// A longer text is not examined.
const MAX_TEXT_BYTES: usize = 16 << 10;
/// A larger read is left to the batch engine, which streams its result and limits its memory and time.
const MAX_ROWS: usize = 1_000;
/// A thread that serves other connections too reads no more than this.
const MAX_ROWS_WITHOUT_WAITING: usize = 64;
const MAX_BYTES: usize = 1 << 20;

impl SortColumn {
    fn compare(&self, one: &[Value], other: &[Value]) -> Ordering {
        let one = &one[self.column];
        let other = &other[self.column];
        if one.is_null() || other.is_null() {
            let nulls_last = one.is_null().cmp(&other.is_null());
            return if self.nulls_first { nulls_last.reverse() } else { nulls_last };
        }
        let ascending = one.compare(other).unwrap_or(Ordering::Equal);
        if self.is_descending { ascending.reverse() } else { ascending }
    }
}

impl SeekQuery {
    /// Returns `None` for any other text.
    pub fn of(
        text: &str,
        settings: &QuerySettings,
        parameters: &[Parameter],
        catalog: &Catalog,
    ) -> Option<Self> {
        if text.len() > MAX_TEXT_BYTES {
            return None;
        }
        let tokens = tokenized(text, settings.dialect).ok()?;
        binding::bind(&SeekSyntax::read(&tokens)?, settings, parameters, catalog)
    }

    fn first_rows(&self) -> Option<FirstRows> {
        let &SortColumn { column, is_descending, nulls_first } = self.order.first()?;
        let count = self.limit?.saturating_add(self.offset);
        Some(FirstRows { column: Arc::clone(&self.columns[column].name), is_descending, nulls_first, count })
    }

    fn matches(&self, row: &[Value]) -> bool {
        self.columns.iter().zip(row).all(|(column, value)| {
            let mut conditions = self.conditions.iter().filter(|condition| condition.column == column.name);
            conditions.all(|condition| condition.ranges.iter().any(|range| range.contains(value)))
        })
    }

    /// Returns the matching rows of the view, or `None` if the view has to examine too many.
    fn read(&self, reader: &dyn SourceReader, may_wait: bool) -> Result<Option<Vec<Row>>, QueryError> {
        let max_rows = if may_wait { MAX_ROWS } else { MAX_ROWS_WITHOUT_WAITING };
        // Each combination of ranges can need a search that finds no row.
        let searches =
            self.conditions.iter().map(|condition| condition.ranges.len()).fold(1, usize::saturating_mul);
        if !may_wait && searches > max_rows {
            return Ok(None);
        }
        let seek = RowSeek {
            conditions: self.conditions.clone(),
            first: self.first_rows(),
            // One more row shows that the result is incomplete.
            max_examined_rows: Some(max_rows + 1),
            must_not_wait: !may_wait,
        };
        let kinds: Vec<SqlType> = self.columns.iter().map(|column| column.kind.clone()).collect();
        let unordered_limit = self.limit.filter(|_| self.order.is_empty());
        let wanted = unordered_limit.map_or(usize::MAX, |limit| limit.saturating_add(self.offset));
        let mut received = reader.table_rows(&pull_query(&self.source, &self.columns, &[], None), &seek)?;
        let mut rows = Vec::new();
        let mut examined_count = 0;
        let mut bytes = 0;
        while rows.len() < wanted {
            let row = match received.try_recv() {
                Err(TryRecvError::Empty) if may_wait => received.blocking_recv(),
                Err(TryRecvError::Empty) => return Ok(None),
                ready => ready.ok(),
            };
            let Some(row) = row else { break };
            let Some(row) = table_state::values(row, &kinds)? else { continue };
            examined_count += 1;
            bytes += memory_bytes(&row);
            if examined_count > max_rows || bytes > MAX_BYTES {
                return Ok(None);
            }
            if self.matches(&row) {
                rows.push(row);
            }
        }
        Ok(Some(rows))
    }

    /// Runs the query. Returns `None` if neither the key nor an index of the view serves it, or its result is large. Unless it
    /// `may_wait`, it reads only a few rows, which the reader must have at once.
    ///
    /// # Errors
    /// [`QueryError`] if the view cannot be read.
    pub fn run(self, reader: &dyn SourceReader, may_wait: bool) -> Result<Option<BatchResult>, QueryError> {
        let leading = reader.leading_columns(&self.source);
        let is_restricted = self.conditions.iter().any(|condition| leading.contains(&condition.column));
        if !is_restricted && !self.first_rows().is_some_and(|first| leading.contains(&first.column)) {
            return Ok(None);
        }
        let Some(mut rows) = self.read(reader, may_wait)? else { return Ok(None) };
        rows.sort_by(|one, other| {
            let mut orders = self.order.iter().map(|key| key.compare(one, other));
            orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
        });
        let (sender, received) = mpsc::channel(rows.len().max(1));
        for row in rows.iter().skip(self.offset).take(self.limit.unwrap_or(usize::MAX)) {
            // The channel has capacity for every row.
            let _ = sender.try_send(AnswerRow::Values(
                self.selected.iter().map(|column| row[*column].clone()).collect(),
            ));
        }
        Ok(Some(BatchResult { columns: self.results, rows: received }))
    }
}
