//! Debezium's change events, as both sinks read them.

use tidemill_connect_api::{ConfigKey, ConfigType, Datum, Field, Placeholder, Schema, SchemaKind, Value};

/// The key by which a sink recognises the placeholder of its source.
pub(crate) const PLACEHOLDER: ConfigKey = ConfigKey::new(
    "unavailable.value.placeholder",
    ConfigType::String,
    "The source's placeholder for an unchanged long value. Such a value is left as it is.",
)
.or(Placeholder::DEFAULT);

/// Says whether a schema is that of a row of a captured table, by the name that Debezium gives it.
pub(crate) fn is_captured_row(schema: &Schema) -> bool {
    schema.name.as_deref().is_some_and(|name| name.ends_with(".Value"))
}

/// A value with its schema, if it has one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct View<'a> {
    pub(crate) schema: Option<&'a Schema>,
    pub(crate) value: &'a Value,
}

/// The parts of an envelope.
pub(crate) struct Envelope<'a> {
    /// `c`, `r`, `u`, `d` or `t`.
    pub(crate) operation: &'a str,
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
        (is_row(source) && has_row).then_some(Envelope { operation, after, source })
    }
}
