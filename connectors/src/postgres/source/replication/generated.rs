//! Adds the generated columns that the server does not send to a change. Their values are read from the table by the
//! row's key, so they can be newer than the change; the later changes of the row then follow.

use std::sync::Arc;

use bytes::{BufMut, Bytes};
use sqlx::PgConnection;
use tidemill_connect_api::ConnectorError;

use super::pgoutput::{Cell, PgoutputMessage, Tuple, decode};
use super::reselect::{ReselectFailure, RowKey, select};
use crate::postgres::comparison::TableComparisons;
use crate::postgres::connection::quoted;
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::definitions::StreamedTable;

/// The generated columns of one table.
pub(super) struct GeneratedColumns {
    table: TableName,
    /// The position of each generated column.
    positions: Vec<usize>,
    /// The position and the quoted name of each of them that is captured.
    columns: Vec<(usize, String)>,
    /// The names of the key columns, and their positions in the same order.
    key_names: Vec<String>,
    key_positions: Vec<usize>,
    comparisons: Arc<TableComparisons>,
    rows: Arc<str>,
}

impl GeneratedColumns {
    /// Returns `None` if the server sends all columns.
    pub(super) fn of(streamed: &StreamedTable, options: &SourceOptions) -> Option<Self> {
        let named = |position: usize| (position, quoted(&streamed.columns[position].name));
        let key_positions: Vec<usize> = (0..streamed.columns.len())
            .filter(|position| streamed.key.columns.contains(&streamed.columns[*position].name))
            .collect();
        let is_read = |position: &usize| {
            options.reads_column(
                &streamed.table.name,
                &streamed.columns[*position].name,
                &streamed.key.columns,
            )
        };
        (!streamed.generated.is_empty()).then(|| Self {
            table: streamed.table.name.clone(),
            positions: streamed.generated.clone(),
            columns: streamed.generated.iter().copied().filter(is_read).map(named).collect(),
            key_names: key_positions
                .iter()
                .map(|position| streamed.columns[*position].name.clone())
                .collect(),
            key_positions,
            comparisons: Arc::clone(&streamed.comparisons),
            rows: Arc::clone(&streamed.rows),
        })
    }

    /// Returns an insert, update or delete message with all columns. Those of an old row are NULL.
    pub(super) async fn complete(
        &self,
        connection: &mut PgConnection,
        message: Bytes,
    ) -> Result<Bytes, ConnectorError> {
        let (old, new) = match decode(&message) {
            Ok(PgoutputMessage::Insert { new, .. }) => (None, Some(new)),
            Ok(PgoutputMessage::Update { old, new, .. }) => (old, Some(new)),
            Ok(PgoutputMessage::Delete { old, .. }) => (Some(old), None),
            _ => return Ok(message),
        };
        // The kind of the message and its table.
        let mut completed = message[..5].to_vec();
        let old_cells = old.map(|old| self.padded(old.row)).unwrap_or_default();
        if let Some(old) = old {
            write_row(&mut completed, if old.is_whole { b'O' } else { b'K' }, &old_cells);
        }
        if let Some(new) = new {
            let mut cells = self.padded(new);
            // The key is empty if its columns were added after the change.
            if !self.columns.is_empty()
                && !self.key_names.is_empty()
                && let Some(key) = self.row_key(&cells, &old_cells)
            {
                let values = match select(connection, &self.table, &self.columns, &key).await? {
                    Err(ReselectFailure::QueryFailed(reason)) => {
                        let action = format!("read the generated columns of {}", self.table);
                        return Err(ConnectorError::failed(action, reason));
                    }
                    // A row that was deleted or migrated since gets NULL, and its delete or repair follows.
                    values => values.unwrap_or_default(),
                };
                for (position, value) in values {
                    cells[position] = value;
                }
            }
            write_row(&mut completed, b'N', &cells);
        }
        Ok(completed.into())
    }

    fn padded<'a>(&self, row: Tuple<'a>) -> Vec<Cell<'a>> {
        let mut cells: Vec<Cell<'a>> = row.cells().map(|cell| cell.unwrap_or(Cell::Null)).collect();
        for position in &self.positions {
            cells.insert((*position).min(cells.len()), Cell::Null);
        }
        cells
    }

    fn row_key(&self, new: &[Cell<'_>], old: &[Cell<'_>]) -> Option<RowKey> {
        let value = |position: &usize| {
            [new, old].iter().find_map(|cells| match cells.get(*position) {
                Some(Cell::Text(text)) => Some(text.to_string()),
                _ => None,
            })
        };
        let values: Vec<String> = self.key_positions.iter().map(value).collect::<Option<_>>()?;
        Some(RowKey {
            rows: Arc::clone(&self.rows),
            columns: self.key_names.clone(),
            values,
            comparisons: Arc::clone(&self.comparisons),
        })
    }
}

fn write_row(message: &mut Vec<u8>, tag: u8, cells: &[Cell<'_>]) {
    message.put_u8(tag);
    message.put_u16(u16::try_from(cells.len()).unwrap_or(u16::MAX));
    for cell in cells {
        match cell {
            Cell::Null => message.put_u8(b'n'),
            Cell::Unchanged => message.put_u8(b'u'),
            Cell::Text(text) => {
                message.put_u8(b't');
                message.put_u32(u32::try_from(text.len()).unwrap_or(u32::MAX));
                message.put_slice(text.as_bytes());
            }
        }
    }
}
