//! Schema evolution: widens column types and drops `NOT NULL`, so that a table follows the source table of
//! its change events.
//!
//! Nothing here loses data: no column is dropped, and no type is narrowed. `catalog` adds the missing columns.

use std::mem::discriminant;

use tidemill_connect_api::TYPE_PARAMETER;
use tidemill_connect_api::Value;
use tidemill_connect_api::{LogicalType, Schema, SchemaKind};

use super::column_type::column_type;
use super::event::{EventField, RowEvent, RowOperation};
use super::options::{FieldFilter, SinkOptions};
use super::table::EnumType;
use super::table::{TargetColumn, TargetTable};
use crate::postgres::connection::{literal, quoted};

/// A type as `format_type` names it, and the wider types as `column_type` names them.
///
/// `numeric` is omitted because `decimal.handling.mode` can send it as doubles or strings without any change
/// to the source table.
const WIDER: [(&str, &[&str]); 9] = [
    ("uuid", &["text"]),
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
    /// The enum type to which the sink may add labels.
    enum_type: Option<EnumType>,
}

impl ComparedFields {
    /// Records the field types of an event. Empty if the table does not evolve.
    pub(super) fn new(table: &TargetTable, event: &RowEvent<'_>, options: &SinkOptions) -> Self {
        let compared = |(index, field): (usize, &EventField<'_>)| ComparedField {
            schema: field.schema.cloned(),
            refuses_null: index >= event.keys && table.column(field.name).is_some_and(is_relaxable),
            enum_type: extensible_enum(table, field, options).cloned(),
        };
        Self(event.fields.iter().enumerate().filter(|_| evolves(event, options)).map(compared).collect())
    }

    /// Returns whether an event with the same field names fits the table without DDL.
    pub(super) fn cover(&self, event: &RowEvent<'_>) -> bool {
        !event.is_captured
            || self.0.iter().zip(&event.fields).all(|(known, field)| {
                !(known.refuses_null && field.value.is_null())
                    && known
                        .enum_type
                        .as_ref()
                        .is_none_or(|known| missing_labels(known, &field.value).is_empty())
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

fn evolves(event: &RowEvent<'_>, options: &SinkOptions) -> bool {
    options.adds_columns && event.is_captured
}

fn is_relaxable(column: &TargetColumn) -> bool {
    column.is_not_null && !column.is_identity && !column.is_generated
}

/// Returns the `ALTER TABLE` clauses that let the existing columns accept an event.
pub(super) fn alterations(table: &TargetTable, event: &RowEvent<'_>, options: &SinkOptions) -> Vec<String> {
    let has_all_columns = event.operation == RowOperation::Write
        && !event.is_partial
        && options.fields == FieldFilter::All
        && (event.keys > 0 || options.is_preset);
    let mut clauses = nullable_key(table, event, options);
    for column in table.columns.iter().filter(|column| evolves(event, options) && !column.is_generated) {
        let name = quoted(&column.name);
        let place = event.fields.iter().position(|field| table.column(field.name) == Some(column));
        let needs_null = match place {
            Some(place) => {
                place >= event.primary_keys() && event.fields[place].value.is_null() && is_relaxable(column)
            }
            // The source has dropped or renamed the column.
            None => has_all_columns && column.is_required,
        };
        if needs_null {
            clauses.push(format!("ALTER COLUMN {name} DROP NOT NULL"));
        }
        let wanted = place.and_then(|place| event.fields[place].schema);
        // `time.precision.mode=isostring` gives a timestamp without a zone the suffix `Z`.
        let wanted = wanted
            .filter(|schema| LogicalType::of(schema) != Some(LogicalType::IsoTimestamp))
            .map(column_type);
        // A SQL query emits a computed `uuid` as a string, and the preset follows exact types by itself.
        let is_exact = options.is_preset
            && place
                .and_then(|place| event.fields[place].schema)
                .is_some_and(|schema| schema.parameters.contains_key(TYPE_PARAMETER));
        let is_settled =
            is_exact || (column.type_name == "uuid" && event.source("connector") != Some("postgresql"));
        let wider = wanted.filter(|wanted| !is_settled && is_wider(wanted, &column.type_name));
        clauses.extend(wider.map(|wider| format!("ALTER COLUMN {name} TYPE {wider}")));
    }
    clauses
}

/// Returns the statements that add the enum labels of an event to their types.
pub(super) fn label_additions(
    table: &TargetTable,
    event: &RowEvent<'_>,
    options: &SinkOptions,
) -> Vec<String> {
    let mut statements = Vec::new();
    for field in event.fields.iter().filter(|_| evolves(event, options)) {
        let Some(known) = extensible_enum(table, field, options) else { continue };
        for label in missing_labels(known, &field.value) {
            statements.push(format!("ALTER TYPE {} ADD VALUE IF NOT EXISTS {}", known.name, literal(label)));
        }
    }
    statements
}

/// Returns the enum type of a field's column, if the preset has captured the field from an enum too.
fn extensible_enum<'a>(
    table: &'a TargetTable,
    field: &EventField<'_>,
    options: &SinkOptions,
) -> Option<&'a EnumType> {
    let mut schema = field.schema.filter(|_| options.is_preset)?;
    if let SchemaKind::Array(element) = &schema.kind {
        schema = element;
    }
    table.column(field.name)?.enum_type.as_ref().filter(|_| schema.is_named("io.debezium.data.Enum"))
}

fn missing_labels<'a>(known: &EnumType, value: &'a Value) -> Vec<&'a str> {
    let values = match value {
        Value::Array(elements) => &elements[..],
        _ => std::slice::from_ref(value),
    };
    values.iter().filter_map(Value::as_text).filter(|label| !known.labels.contains(*label)).collect()
}

/// Returns the clauses that let the primary key of an event be NULL, as a group key can be. They need Postgres 15.
fn nullable_key(table: &TargetTable, event: &RowEvent<'_>, options: &SinkOptions) -> Vec<String> {
    let key = &event.fields[..event.primary_keys()];
    let columns: Vec<&TargetColumn> = key.iter().filter_map(|field| table.column(field.name)).collect();
    let is_refused =
        key.iter().zip(&columns).any(|(field, column)| field.value.is_null() && column.is_not_null);
    let is_needed = is_refused && evolves(event, options) && event.operation == RowOperation::Write;
    let Some(constraint) = table.primary_key.as_ref().filter(|_| is_needed) else { return Vec::new() };
    let names: Vec<String> = columns.iter().map(|column| quoted(&column.name)).collect();
    let mut clauses = vec![format!("DROP CONSTRAINT {}", quoted(constraint))];
    clauses.extend(names.iter().map(|name| format!("ALTER COLUMN {name} DROP NOT NULL")));
    clauses.push(format!("ADD UNIQUE NULLS NOT DISTINCT ({})", names.join(", ")));
    // A publication of the table would otherwise forbid its updates.
    clauses.push("REPLICA IDENTITY FULL".to_owned());
    clauses
}

pub(super) fn is_wider(wanted: &str, current: &str) -> bool {
    match (wanted.strip_suffix("[]"), current.strip_suffix("[]")) {
        (Some(wanted), Some(current)) => is_wider(wanted, current),
        _ => WIDER.iter().any(|(narrow, wider)| *narrow == current && wider.contains(&wanted)),
    }
}
