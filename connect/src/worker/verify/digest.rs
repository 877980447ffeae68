//! Reduces the records of a captured table to keys and digests.
//!
//! A digest covers the values that are not null, by field name. It therefore does not depend on the order of columns,
//! on the width of an integer, or on whether an older record lacks a column that is null.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use tidemill_connect_api::{
    AS_TEXT_PARAMETER, DECIMAL, Datum, Placeholder, RowChange, Schema, SchemaKind, Value, decimal_scale,
    decimal_text,
};

use crate::worker::scan::events::{field, operation};

/// Digests the rows of one table.
#[derive(Default)]
pub(super) struct RowDigests {
    /// The table's current fields. An older record may have more.
    fields: Option<BTreeSet<String>>,
    placeholder: Placeholder,
}

impl RowDigests {
    /// Takes the fields to compare from a record of the table's current rows, unless they are known.
    pub(super) fn learn(&mut self, value: &Datum) {
        if self.fields.is_none() {
            let row = if operation(value).is_some() { field(value, "after") } else { Some(value.clone()) };
            // Transforms add metadata under such names, which differs between a snapshot and the stream.
            let names = row
                .iter()
                .flat_map(|row| members(&row.value, row.schema.as_deref()))
                .map(|member| member.name);
            self.fields = Some(names.filter(|name| !name.starts_with("__")).map(str::to_owned).collect());
        }
    }

    /// Returns the effects of a record.
    pub(super) fn changes(&self, key: &Datum, value: &Datum) -> Vec<RowChange> {
        let event = operation(value);
        let part = |name| field(value, name).filter(|row| !row.value.is_null());
        let after = if event.is_some() {
            part("after")
        } else {
            Some(value.clone()).filter(|row| !row.value.is_null())
        };
        if event == Some("t") {
            return vec![RowChange::Clear];
        }
        if key.value.is_null() {
            let removed =
                part("before").filter(|_| event.is_some()).map(|row| RowChange::Remove(self.text(&row)));
            return removed.into_iter().chain(after.map(|row| RowChange::Add(self.text(&row)))).collect();
        }
        let key = key_text(key);
        let is_deleted = |row: &Datum| row.field("__deleted").and_then(Value::as_text) == Some("true");
        vec![match after.filter(|row| !is_deleted(row)) {
            // The old row may be the reason for the text, so the table's row can have another form.
            Some(row) if event == Some("u") && has_text_column(&row) => RowChange::Put { key, digest: None },
            Some(row) => RowChange::Put { key, digest: self.digest(&row) },
            None => RowChange::Delete(key),
        }]
    }

    fn compared<'a>(&self, row: &'a Datum) -> Vec<NamedValue<'a>> {
        let mut members = members(&row.value, row.schema.as_deref());
        members.retain(|member| {
            !member.value.is_null() && self.fields.as_ref().is_none_or(|fields| fields.contains(member.name))
        });
        members.sort_unstable_by_key(|member| member.name);
        members
    }

    /// Returns `None` if the row has a placeholder.
    fn digest(&self, row: &Datum) -> Option<u64> {
        let mut hasher = DefaultHasher::new();
        let mut text = String::new();
        for member in self.compared(row) {
            if self.placeholder.matches(member.value) {
                return None;
            }
            text.clear();
            write_value(&mut text, member.value, member.schema);
            (member.name, &text).hash(&mut hasher);
        }
        Some(hasher.finish())
    }

    /// Identifies a row without a key: the start of its values, and its digest.
    fn text(&self, row: &Datum) -> String {
        const SHOWN_CHARS: usize = 60;
        let values: String = members_text(&self.compared(row)).chars().take(SHOWN_CHARS).collect();
        format!("{values} #{:016x}", self.digest(row).unwrap_or_default())
    }
}

struct NamedValue<'a> {
    name: &'a str,
    value: &'a Value,
    schema: Option<&'a Schema>,
}

/// Returns the fields of a struct or map. Any other value is a single field without a name.
fn members<'a>(value: &'a Value, schema: Option<&'a Schema>) -> Vec<NamedValue<'a>> {
    match value {
        Value::Struct(values) => {
            let fields = schema.map_or(&[][..], Schema::fields).iter().zip(values);
            fields
                .map(|(field, value)| NamedValue { name: &field.name, value, schema: Some(&field.schema) })
                .collect()
        }
        Value::Map(entries) => {
            let member = |(name, value): &'a (Value, Value)| NamedValue {
                name: name.as_text().unwrap_or_default(),
                value,
                schema: None,
            };
            entries.iter().map(member).collect()
        }
        _ => vec![NamedValue { name: "", value, schema }],
    }
}

fn has_text_column(row: &Datum) -> bool {
    let fields = row.schema.as_deref().map_or(&[][..], Schema::fields);
    fields.iter().any(|field| field.schema.parameters.contains_key(AS_TEXT_PARAMETER))
}

/// A topic keeps the first order of its key's fields, which the table may have changed, so they are sorted by name.
fn key_text(key: &Datum) -> String {
    let mut members = members(&key.value, key.schema.as_deref());
    members.sort_unstable_by_key(|member| member.name);
    members_text(&members)
}

fn members_text(members: &[NamedValue<'_>]) -> String {
    let mut text = String::new();
    for member in members {
        if !text.is_empty() {
            text.push_str(", ");
        }
        if !member.name.is_empty() {
            text.push_str(member.name);
            text.push('=');
        }
        write_value(&mut text, member.value, member.schema);
    }
    text
}

fn write_value(text: &mut String, value: &Value, schema: Option<&Schema>) {
    match (value, schema) {
        (Value::Bytes(digits), Some(schema)) if schema.is_named(DECIMAL) => {
            text.push_str(&decimal_text(digits, decimal_scale(schema)));
        }
        (Value::Array(elements), _) => {
            let element = match schema.map(|schema| &schema.kind) {
                Some(SchemaKind::Array(element)) => Some(&**element),
                _ => None,
            };
            text.push('[');
            for value in elements {
                write_value(text, value, element);
                text.push(',');
            }
            text.push(']');
        }
        (Value::String(letters), _) => text.push_str(&format!("{letters:?}")),
        (Value::Struct(_) | Value::Map(_), _) => text.push_str(&format!("{value:?}")),
        _ => text.push_str(&Datum::schemaless(value.clone()).to_string()),
    }
}
