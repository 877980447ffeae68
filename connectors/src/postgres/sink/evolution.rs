//! Schema evolution: widens column types and drops `NOT NULL`, so that a table follows the source table of
//! its change events.
//!
//! Nothing here loses data: no column is dropped, and no type is narrowed. `catalog` adds the missing columns.

use std::mem::discriminant;

use tidemill_connect_api::{LogicalType, Schema, SchemaKind};

use super::column_type::column_type;
use super::event::{Event, Field, Operation};
use super::options::{FieldFilter, Options};
use super::table::{Column, Table};
use crate::postgres::connection::quoted;

/// A type as `format_type` names it, and the wider types as `column_type` names them.
///
/// `numeric` is omitted because `decimal.handling.mode` can send it as doubles or strings without any change
/// to the source table. `uuid` is omitted because SQL queries emit it as a string.
const WIDER: [(&str, &[&str]); 8] = [
    ("smallint", &["integer", "bigint", "numeric", "real", "double precision", "text"]),
    ("integer", &["bigint", "numeric", "double precision", "text"]),
    ("bigint", &["numeric", "text"]),
    ("real", &["double precision", "numeric"]),
    ("double precision", &["numeric"]),
    ("boolean", &["text"]),
    ("date", &["timestamp", "timestamptz"]),
    ("timestamp without time zone", &["timestamptz"]),
];

/// The field types for which a table was last compared with its source.
#[derive(Debug, Default, PartialEq)]
pub(super) struct ComparedFields(Vec<ComparedField>);

#[derive(Debug, PartialEq)]
struct ComparedField {
    schema: Option<Schema>,
    refuses_null: bool,
}

impl ComparedFields {
    /// Records the field types of an event. Empty if the table does not evolve.
    pub(super) fn new(table: &Table, event: &Event<'_>, options: &Options) -> Self {
        let compared = |(index, field): (usize, &Field<'_>)| ComparedField {
            schema: field.schema.cloned(),
            refuses_null: index >= event.keys && table.column(field.name).is_some_and(is_relaxable),
        };
        Self(event.fields.iter().enumerate().filter(|_| evolves(event, options)).map(compared).collect())
    }

    /// Returns whether an event with the same field names fits the table without DDL.
    pub(super) fn cover(&self, event: &Event<'_>) -> bool {
        !event.is_captured
            || self.0.iter().zip(&event.fields).all(|(known, field)| {
                !(known.refuses_null && field.value.is_null())
                    && known.schema.as_ref().zip(field.schema).is_none_or(|(old, new)| is_same_type(old, new))
            })
    }
}

fn is_same_type(old: &Schema, new: &Schema) -> bool {
    match (&old.kind, &new.kind) {
        (SchemaKind::Array(old), SchemaKind::Array(new)) => is_same_type(old, new),
        _ => discriminant(&old.kind) == discriminant(&new.kind) && old.name == new.name,
    }
}

fn evolves(event: &Event<'_>, options: &Options) -> bool {
    options.adds_columns && event.is_captured
}

fn is_relaxable(column: &Column) -> bool {
    column.is_not_null && !column.is_identity && !column.is_generated
}

/// Returns the `ALTER TABLE` clauses that let the existing columns accept an event.
pub(super) fn alterations(table: &Table, event: &Event<'_>, options: &Options) -> Vec<String> {
    let has_all_columns = event.operation == Operation::Write
        && !event.is_partial
        && options.fields == FieldFilter::All
        && event.keys > 0;
    let mut clauses = Vec::new();
    for column in table.columns.iter().filter(|column| evolves(event, options) && !column.is_generated) {
        let name = quoted(&column.name);
        let place = event.fields.iter().position(|field| table.column(field.name) == Some(column));
        let needs_null = match place {
            Some(place) => place >= event.keys && event.fields[place].value.is_null() && is_relaxable(column),
            // The source has dropped or renamed the column.
            None => has_all_columns && column.is_required,
        };
        clauses.extend(needs_null.then(|| format!("ALTER COLUMN {name} DROP NOT NULL")));
        let wanted = place.and_then(|place| event.fields[place].schema);
        // `time.precision.mode=isostring` gives a timestamp without a zone the suffix `Z`.
        let wanted = wanted
            .filter(|schema| LogicalType::of(schema) != Some(LogicalType::IsoTimestamp))
            .map(column_type);
        let wider = wanted.filter(|wanted| is_wider(wanted, &column.type_name));
        clauses.extend(wider.map(|wider| format!("ALTER COLUMN {name} TYPE {wider}")));
    }
    clauses
}

fn is_wider(wanted: &str, current: &str) -> bool {
    match (wanted.strip_suffix("[]"), current.strip_suffix("[]")) {
        (Some(wanted), Some(current)) => is_wider(wanted, current),
        _ => WIDER.iter().any(|(narrow, wider)| *narrow == current && wider.contains(&wanted)),
    }
}
