//! Helpers for Debezium change events: structs with an `Envelope` schema and the fields `before`, `after`,
//! `source`, `op`, `ts_ms` and `transaction`.

use std::sync::Arc;

use tidemill_connect_api::{Datum, Field, Schema, Value};

use super::part::or_default;

/// Returns whether a value is a change event.
pub(super) fn is_event(datum: &Datum) -> bool {
    let name = datum.schema.as_ref().and_then(|schema| schema.name.as_deref());
    name.is_some_and(|name| name.ends_with(".Envelope")) && matches!(datum.value, Value::Struct(_))
}

/// Returns a field of a struct with its schema.
pub(super) fn part(datum: &Datum, name: &str) -> Option<Datum> {
    let schema = datum.schema.as_ref()?;
    let field = &schema.fields()[schema.position(name)?];
    Some(Datum::new(Arc::clone(&field.schema), datum.field(name)?.clone()))
}

/// Replaces null fields with their schema defaults.
pub(super) fn with_defaults(row: Datum) -> Datum {
    let Datum { schema: Some(schema), value: Value::Struct(values) } = row else { return row };
    let values = values.into_iter().zip(schema.fields());
    let values = values.map(|(value, field)| or_default(value, &field.schema)).collect();
    Datum::new(schema, Value::Struct(values))
}

/// A reference to an event field in `add.fields` or `add.headers`, with its output name.
///
/// ```text
/// op                     __op
/// source.ts_ms           __source_ts_ms
/// version                __version, read from source
/// source.ts_ms:CHANGED   __CHANGED
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FieldReference {
    /// The nested struct that contains the field; `None` for the envelope itself.
    group: Option<String>,
    pub(super) field: String,
    pub(super) new_name: String,
}

impl FieldReference {
    /// Parses a reference. `prefix` is prepended to the output name.
    pub(super) fn new(prefix: &str, text: &str) -> Self {
        let (path, new_name) = text.split_once(':').map_or((text, None), |(path, name)| (path, Some(name)));
        let (group, field) = match path.split_once('.') {
            Some((group, field)) => (Some(group), field),
            None => (group_of(path), path),
        };
        let usual = if path.contains('.') { path.replace('.', "_") } else { path.to_owned() };
        Self {
            group: group.map(str::to_owned),
            field: field.to_owned(),
            new_name: format!("{prefix}{}", new_name.unwrap_or(&usual)),
        }
    }

    /// Returns the field's schema, made optional because some events lack the value; `None` if the event
    /// schema has no such field.
    pub(super) fn schema(&self, event: &Schema) -> Option<Schema> {
        let of_group = |group: &String| {
            let group = &event.fields()[event.position(group)?].schema;
            Some(&group.fields()[group.position(&self.field)?])
        };
        let of_event = || Some(&event.fields()[event.position(&self.field)?]);
        let field: &Field = self.group.as_ref().and_then(of_group).or_else(of_event)?;
        Some(Schema { is_optional: true, default: None, ..(*field.schema).clone() })
    }

    /// Returns the value of the field.
    pub(super) fn value(&self, event: &Datum) -> Value {
        let group = self.group.as_ref().and_then(|group| part(event, group));
        match group {
            Some(group)
                if group.schema.as_ref().is_some_and(|schema| schema.position(&self.field).is_some()) =>
            {
                group.field(&self.field).cloned().unwrap_or(Value::Null)
            }
            _ => event.field(&self.field).cloned().unwrap_or(Value::Null),
        }
    }
}

/// Returns the nested struct that an unqualified field name refers to.
fn group_of(field: &str) -> Option<&'static str> {
    match field {
        "id" | "total_order" | "data_collection_order" => Some("transaction"),
        "op" | "ts_ms" | "ts_us" | "ts_ns" => None,
        _ => Some("source"),
    }
}

#[cfg(test)]
pub(super) mod fixtures {
    //! Change events for tests.

    use std::sync::Arc;

    use tidemill_connect_api::{Datum, Schema, SchemaKind, Value};

    use super::super::fixtures::text;

    /// Creates a change event for a table whose `columns` are all optional strings.
    pub(in super::super) fn event(
        op: &str,
        columns: &[&str],
        before: Option<&[&str]>,
        after: Option<&[&str]>,
    ) -> Datum {
        let column =
            |name: &&str| tidemill_connect_api::Field::new(name, Schema::new(SchemaKind::String).optional());
        let row = Schema::new(SchemaKind::Struct(columns.iter().map(column).collect()))
            .named("s.t.Value")
            .optional();
        let source = Schema::of_fields([
            ("ts_ms", Schema::new(SchemaKind::Int64)),
            ("table", Schema::new(SchemaKind::String)),
        ]);
        let schema = Schema::of_fields([
            ("before", row.clone()),
            ("after", row),
            ("source", source),
            ("op", Schema::new(SchemaKind::String)),
            ("ts_ms", Schema::new(SchemaKind::Int64).optional()),
        ]);
        let value = |row: Option<&[&str]>| {
            row.map_or(Value::Null, |row| Value::Struct(row.iter().map(|column| text(column)).collect()))
        };
        let source = Value::Struct(vec![Value::Int64(7), text("t")]);
        let values = vec![value(before), value(after), source, text(op), Value::Int64(9)];
        Datum::new(Arc::new(schema.named("s.t.Envelope")), Value::Struct(values))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_resolves_its_field_and_output_name() {
        let event = fixtures::event("c", &["id"], None, Some(&["1"]));
        let read = |text: &str| {
            let reference = FieldReference::new("__", text);
            let schema = reference.schema(event.schema.as_ref().unwrap());
            (reference.new_name.clone(), reference.value(&event), schema.is_some())
        };
        assert_eq!(read("op"), ("__op".to_owned(), super::super::fixtures::text("c"), true));
        assert_eq!(read("ts_ms"), ("__ts_ms".to_owned(), Value::Int64(9), true));
        assert_eq!(read("source.ts_ms"), ("__source_ts_ms".to_owned(), Value::Int64(7), true));
        assert_eq!(read("source.ts_ms:AT"), ("__AT".to_owned(), Value::Int64(7), true));
        assert_eq!(read("table"), ("__table".to_owned(), super::super::fixtures::text("t"), true));
        assert_eq!(read("nothing"), ("__nothing".to_owned(), Value::Null, false));
    }
}
