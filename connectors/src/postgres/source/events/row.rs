//! Converts the cells of a row to the key and the fields of a record.

use std::sync::Arc;

use tidemill_connect_api::{Schema, Value};

use super::table::{SourceColumn, TableSchema};
use crate::postgres::source::column_types::conversion::ColumnConversion;
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::replication::pgoutput::{Cell, DecodeError};

/// The values of a row.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct RowValues {
    pub(crate) key: Vec<Value>,
    pub(crate) fields: Vec<Value>,
    /// Whether a field is the placeholder for an unchanged TOASTed value.
    pub(crate) has_placeholder: bool,
    /// Whether a NULL was replaced, because the column is `NOT NULL`.
    pub(crate) has_substitute: bool,
    /// The schema of the row's events, if it is not that of its table.
    pub(crate) envelope: Option<Arc<Schema>>,
}

/// Why a row cannot be converted to a record.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RowError {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("a row of {table} has a different number of columns than the table")]
    OtherColumns { table: TableName },
    #[error(
        "a change of {table} does not carry the key column {column}, which is not part of the table's replica identity: run ALTER \
         TABLE {table} REPLICA IDENTITY FULL, then set tidemill.drift.action=repair to send the table again, \
         or event.processing.failure.handling.mode=warn to skip this change"
    )]
    KeyNotSent { table: TableName, column: String },
    #[error("column {column} of {table} has a value that the record's schema cannot represent: {remedy}")]
    Unreadable { table: TableName, column: String, remedy: &'static str },
    #[error("a value must be sent as text")]
    NeedsText { position: usize },
}

impl TableSchema {
    /// Converts cells to a row. Unchanged TOAST values are copied from `old`, the complete previous row, if
    /// it is available.
    pub(crate) fn row<'a>(
        &self,
        cells: impl Iterator<Item = Result<Cell<'a>, DecodeError>>,
        old: Option<&RowValues>,
    ) -> Result<RowValues, RowError> {
        let other_columns = || RowError::OtherColumns { table: self.name.clone() };
        let mut row = RowValues {
            key: vec![Value::Null; self.key_length],
            fields: Vec::with_capacity(self.columns.len()),
            has_placeholder: false,
            has_substitute: false,
            envelope: self.is_variant.then(|| Arc::clone(&self.envelope)),
        };
        let mut columns = self.columns.iter().enumerate();
        for cell in cells {
            let (position, column) = columns.next().ok_or_else(other_columns)?;
            let Some(conversion) = &column.conversion else { continue };
            let value = match (cell?, old) {
                (Cell::Null, _) => {
                    row.has_substitute |= !column.null.is_null();
                    column.null.clone()
                }
                // A partition without the replica identity of its root has sent only the old key.
                (Cell::Unchanged, Some(old))
                    if !column.is_field || !old.fields[row.fields.len()].is_null() =>
                {
                    column.copy(old, &mut row);
                    continue;
                }
                (Cell::Unchanged, _) => {
                    // An unchanged key column is restored from the old key.
                    row.has_placeholder |= column.is_field && column.key_index.is_none();
                    column.unchanged.clone()
                }
                (Cell::Text(text), _) => match self.value(conversion, &text) {
                    Some(value) => value,
                    None => self.replace_unreadable(position, conversion)?,
                },
            };
            if let Some(place) = column.key_index {
                row.key[place] = value.clone();
            }
            if column.is_field {
                row.fields.push(match &column.mask {
                    Some(mask) => mask.apply(value, &column.kind),
                    None => value,
                });
            }
        }
        if columns.next().is_some() { Err(other_columns()) } else { Ok(row) }
    }

    /// Rejects a partial old row that lacks a key column which would be replaced by a zero or a default: its
    /// record would identify another row. A nullable column of `message.key.columns` becomes null, as in
    /// Debezium.
    pub(crate) fn check_old_key<'a>(
        &self,
        cells: impl Iterator<Item = Result<Cell<'a>, DecodeError>>,
    ) -> Result<(), RowError> {
        let key_fields = self.key_schema.as_deref().map_or(&[][..], Schema::fields);
        for (column, cell) in self.columns.iter().zip(cells) {
            let (Some(place), Ok(Cell::Null)) = (column.key_index, cell) else { continue };
            if self.is_exact || !column.null.is_null() || key_fields[place].schema.default.is_some() {
                return Err(RowError::KeyNotSent { table: self.name.clone(), column: column.name.clone() });
            }
            tracing::warn!(table = %self.name, column = column.name, "an old key has NULL for a column outside the replica identity; use REPLICA IDENTITY FULL");
        }
        Ok(())
    }

    /// Copies an unchanged TOASTed key column from the old row, which always carries it.
    pub(crate) fn restore_key(&self, old: &RowValues, new: &mut RowValues) {
        let mut field = 0;
        for column in &self.columns {
            let may_be_toasted =
                !matches!(column.unchanged, Value::Boolean(_) | Value::Float32(_) | Value::Float64(_))
                    && column.unchanged.as_integer().is_none();
            if let Some(place) =
                column.key_index.filter(|place| may_be_toasted && new.key[*place] == column.unchanged)
            {
                new.key[place] = old.key[place].clone();
                if column.is_field {
                    new.fields[field] = old.fields[field].clone();
                }
            }
            field += usize::from(column.is_field);
        }
    }

    /// Converts rows with `read`. A value that its column's schema cannot represent makes that column text for these
    /// rows.
    pub(crate) fn convert<T>(&self, read: &dyn Fn(&Self) -> Result<T, RowError>) -> Result<T, RowError> {
        match read(self) {
            Err(RowError::NeedsText { position }) => self.with_text(position).convert(read),
            converted => converted,
        }
    }

    /// Converts a value, if its schema can represent it.
    #[inline]
    fn value(&self, conversion: &ColumnConversion, text: &str) -> Option<Value> {
        // An array's schema has no place for bounds, as in `[0:1]={a,b}`.
        let has_bounds =
            self.is_exact && matches!(conversion, ColumnConversion::Array { .. }) && text.starts_with('[');
        if has_bounds { None } else { conversion.read(text) }
    }

    /// Returns null for a value that cannot be converted, if the configuration and the schema allow it.
    #[cold]
    fn replace_unreadable(&self, position: usize, conversion: &ColumnConversion) -> Result<Value, RowError> {
        let column = &self.columns[position];
        if self.is_exact && column.key_index.is_none() {
            return Err(RowError::NeedsText { position });
        }
        let error = RowError::Unreadable {
            table: self.name.clone(),
            column: column.name.clone(),
            remedy: remedy(conversion),
        };
        if !self.has_null_for_unreadable || !column.null.is_null() {
            return Err(error);
        }
        tracing::warn!("replacing a value with NULL: {error}");
        self.losses.note(&self.name, || format!("a record has NULL, because {error}"));
        Ok(Value::Null)
    }
}

impl SourceColumn {
    fn copy(&self, old: &RowValues, new: &mut RowValues) {
        if let Some(place) = self.key_index {
            new.key[place] = old.key[place].clone();
        }
        if self.is_field {
            new.fields.push(old.fields[new.fields.len()].clone());
        }
    }
}

fn remedy(conversion: &ColumnConversion) -> &'static str {
    match conversion {
        ColumnConversion::Decimal { .. } | ColumnConversion::VariableDecimal => {
            "NaN and Infinity need decimal.handling.mode double or string"
        }
        ColumnConversion::Timestamp(_) | ColumnConversion::Date(_) => {
            "set time.precision.mode to microseconds or isostring"
        }
        ColumnConversion::Array { .. } => {
            "multidimensional arrays are not supported; use column.exclude.list"
        }
        _ => "exclude the column with column.exclude.list",
    }
}
