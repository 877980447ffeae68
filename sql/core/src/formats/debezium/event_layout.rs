//! Reads a change event in one pass, if its fields are in the order of its schema, as Connect's `JsonConverter` writes them.
//!
//! It only returns the row of a valid insert, update or snapshot read. The general reader handles all other records, and reports
//! their errors.

use serde_json::value::RawValue;

use super::read::{column_of_row, find};
use super::schema::ConnectSchema;
use super::{JsonText, Object};
use crate::formats::json::JsonCursor;
use crate::schema::{Column, Needed};
use crate::value::Value;

/// The text before each value of an object, such as `,"name":`.
type FieldPrefixes = Vec<String>;

/// Where the columns are in the events of one schema.
pub(super) struct EventLayout {
    envelope: FieldPrefixes,
    row: FieldPrefixes,
    /// The positions of `after` and `op` in the envelope.
    after: usize,
    operation: usize,
    /// The position in the row of each column that is needed and present.
    positions: Vec<Option<usize>>,
}

/// Returns the fields of a struct without values, or `None` if two have the same name.
fn field_names(schema: &ConnectSchema) -> Option<Object<'_>> {
    let names = schema.fields.iter().map(|field| (JsonText(field.field.as_str().into()), RawValue::NULL));
    Some(names.collect::<Object<'_>>()).filter(|names| names.len() == schema.fields.len())
}

fn prefixes(schema: &ConnectSchema) -> Option<FieldPrefixes> {
    let mut prefixes = Vec::new();
    for field in &schema.fields {
        let separator = if prefixes.is_empty() { '{' } else { ',' };
        prefixes.push(format!("{separator}{}:", serde_json::to_string(&field.field).ok()?));
    }
    Some(prefixes).filter(|prefixes| !prefixes.is_empty())
}

fn position(schema: &ConnectSchema, name: &str) -> Option<usize> {
    schema.fields.iter().position(|field| field.field == name)
}

fn next_value<'a>(cursor: &mut JsonCursor<'a>) -> Option<&'a str> {
    let start = cursor.position();
    cursor.skip().ok()?;
    Some(cursor.since(start))
}

impl EventLayout {
    /// Returns `None` unless the schema is that of an envelope.
    pub(super) fn of(schema: &ConnectSchema, columns: &[Column], needed: &Needed) -> Option<Self> {
        field_names(schema).filter(|_| schema.is_envelope())?;
        let after = position(schema, "after")?;
        let row = &schema.fields[after];
        let names = field_names(row)?;
        let position_of = |column: &Column| {
            let (name, _) = needed.of(&column.name).and_then(|_| find(&names, &column.name))?;
            position(row, name)
        };
        Some(Self {
            envelope: prefixes(schema)?,
            row: prefixes(row)?,
            after,
            operation: position(schema, "op")?,
            positions: columns.iter().map(position_of).collect(),
        })
    }

    /// Returns the JSON of each field of the row after the change.
    fn row_fields<'a>(&self, payload: &'a str) -> Option<Vec<&'a str>> {
        let mut cursor = JsonCursor::new(payload);
        let mut fields = Vec::with_capacity(self.row.len());
        for (position, prefix) in self.envelope.iter().enumerate() {
            cursor.take_text(prefix).then_some(())?;
            if position == self.after {
                for prefix in &self.row {
                    cursor.take_text(prefix).then_some(())?;
                    fields.push(next_value(&mut cursor)?);
                }
                cursor.take_text("}").then_some(())?;
                continue;
            }
            let value = next_value(&mut cursor)?;
            if position == self.operation && !matches!(value, r#""c""# | r#""u""# | r#""r""#) {
                return None;
            }
        }
        (cursor.take_text("}") && cursor.peek().is_none()).then_some(fields)
    }

    /// Reads the payload of a record. `schema` and `columns` are those of this layout.
    pub(super) fn read(
        &self,
        payload: &str,
        schema: &ConnectSchema,
        columns: &[Column],
    ) -> Option<Vec<Value>> {
        let fields = self.row_fields(payload)?;
        let schemas = &schema.fields[self.after].fields;
        let mut values = Vec::with_capacity(columns.len());
        for (column, position) in columns.iter().zip(&self.positions) {
            let Some(position) = *position else {
                values.push(Value::Null);
                continue;
            };
            let json = serde_json::from_str(fields[position]).ok()?;
            values.push(column_of_row(json, Some(&schemas[position]), column).ok()?);
        }
        Some(values)
    }
}
