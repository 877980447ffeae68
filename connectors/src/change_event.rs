//! Recognises Debezium's change event envelope, for the Postgres and Elasticsearch sinks.

use tidemill_connect_api::{
    ConfigKey, ConfigType, Datum, Field, Placeholder, Record, Schema, SchemaKind, TYPE_PARAMETER, Value,
};

/// The header of a truncate event that no delete events follow, although its table has a key. Only the preset's source
/// sets it. Its value is empty.
pub(crate) const WITHOUT_DELETES_HEADER: &str = "tidemill.without.deletes";

/// The sink key that must match the source's placeholder for unchanged TOAST values.
pub(crate) const PLACEHOLDER: ConfigKey = ConfigKey::new(
    "unavailable.value.placeholder",
    ConfigType::String,
    "Placeholder that the source sends for an unchanged TOAST value. The sink keeps the existing value.",
)
.or(Placeholder::DEFAULT);

/// Returns whether a schema has the name that Debezium gives to rows of a captured table.
pub(crate) fn is_captured_row(schema: &Schema) -> bool {
    schema.name.as_deref().is_some_and(|name| name.ends_with(".Value"))
}

/// Returns whether a record is a truncate event.
pub(crate) fn is_truncate(record: &Record) -> bool {
    View::of(&record.value).envelope().is_some_and(|event| event.operation == "t")
}

/// Returns whether a truncate event has to remove only rows without a key. The preset's source writes those rows and
/// all truncate events to partition 0, and removes the rows with a key by delete events.
pub(crate) fn truncates_only_keyless_rows(event: &Record) -> bool {
    let row = View::of(&event.value).envelope().and_then(|envelope| envelope.after.schema);
    let is_exact = |field: &Field| field.schema.parameters.contains_key(TYPE_PARAMETER);
    row.is_some_and(|row| row.fields().iter().all(is_exact))
        && event.headers.iter().all(|header| header.key != WITHOUT_DELETES_HEADER)
}

/// A value with its schema, if it has one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct View<'a> {
    pub(crate) schema: Option<&'a Schema>,
    pub(crate) value: &'a Value,
}

/// The fields of a change event envelope that the sinks use.
pub(crate) struct Envelope<'a> {
    /// `c`, `r`, `u`, `d` or `t`.
    pub(crate) operation: &'a str,
    /// The events of SQL queries have none.
    pub(crate) before: Option<View<'a>>,
    pub(crate) after: View<'a>,
    pub(crate) source: View<'a>,
}

impl<'a> View<'a> {
    pub(crate) fn of(datum: &'a Datum) -> Self {
        Self { schema: datum.schema.as_deref(), value: &datum.value }
    }

    /// Returns the fields of a struct, or the entries of a map whose keys are strings.
    pub(crate) fn fields(self) -> Option<Vec<(&'a str, Self)>> {
        match (self.value, self.schema.map(|schema| &schema.kind)) {
            (Value::Struct(values), Some(SchemaKind::Struct(fields))) => {
                let part = |(field, value): (&'a Field, _)| {
                    (&*field.name, View { schema: Some(&*field.schema), value })
                };
                Some(fields.iter().zip(values).map(part).collect())
            }
            (Value::Map(entries), kind) => {
                let schema = match kind {
                    Some(SchemaKind::Map(_, value)) => Some(&**value),
                    _ => None,
                };
                entries.iter().map(|(key, value)| Some((key.as_text()?, View { schema, value }))).collect()
            }
            _ => None,
        }
    }

    /// Returns the value of a field.
    pub(crate) fn field(self, name: &str) -> Option<&'a Value> {
        self.fields()?.into_iter().find(|(field, _)| *field == name).map(|(_, view)| view.value)
    }

    /// Returns the envelope, if the value is one. A named schema decides; otherwise the fields and their shapes do.
    pub(crate) fn envelope(self) -> Option<Envelope<'a>> {
        if self.schema.is_some_and(is_captured_row) {
            return None;
        }
        let fields = self.fields()?;
        let find = |name| fields.iter().find(|(field, _)| *field == name).map(|(_, view)| *view);
        let (operation, after, source) = (find("op")?.value.as_text()?, find("after")?, find("source")?);
        let is_row = |view: View<'_>| matches!(view.value, Value::Struct(_) | Value::Map(_));
        // MongoDB's connector sends the document as a string.
        let has_row = is_row(after) || matches!(after.value, Value::Null | Value::String(_));
        (is_row(source) && has_row).then_some(Envelope { operation, before: find("before"), after, source })
    }
}
