//! Converts the tuples of one insert, update or delete to a change.

use super::pgoutput::{OldRow, Tuple};
use super::reselect::Reselected;
use crate::postgres::source::events::records::CapturedChange;
use crate::postgres::source::events::row::{RowError, RowValues};
use crate::postgres::source::events::table::TableSchema;

pub(super) fn row(table: &TableSchema, tuple: Tuple<'_>) -> Result<RowValues, RowError> {
    table.row(tuple.cells(), None)
}

pub(super) fn old_row(table: &TableSchema, old: OldRow<'_>) -> Result<RowValues, RowError> {
    if !old.is_whole {
        table.check_old_key(old.row.cells())?;
    }
    row(table, old.row)
}

pub(super) fn update(
    table: &TableSchema,
    old: Option<OldRow<'_>>,
    new: Tuple<'_>,
    reselected: &[Reselected],
) -> Result<CapturedChange, RowError> {
    let before = old.map(|old| old_row(table, old)).transpose()?;
    let whole = before.as_ref().filter(|_| old.is_some_and(|old| old.is_whole));
    let completed = new.cells().enumerate().map(|(position, cell)| {
        reselected.iter().find(|(known, _)| *known == position).map_or(cell, |(_, value)| Ok(value.clone()))
    });
    let mut new = table.row(completed, whole)?;
    if let Some(before) = &before {
        table.restore_key(before, &mut new);
    }
    Ok(CapturedChange::Update { old: before, new })
}
