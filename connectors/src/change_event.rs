//! Recognises Debezium's change event envelope, for the Postgres and Elasticsearch sinks.

use tidemill_connect_api::{
    ConfigKey, ConfigType, Datum, Field, Placeholder, Record, Schema, SchemaKind, Value,
};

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
    DatumView::of(&record.value).envelope().is_some_and(|event| event.operation == "t")
}

/// How a truncate event relates to the rows in the other partitions of its topic. The preset's source states that in a
/// header with an empty value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TruncateOrder {
    /// The table has no key, so all its rows are in the event's partition. Rows with a key are from another time.
    Keyless,
    /// The table has gained a key, and sends its rows again. The event concerns only its earlier rows, without a key.
    KeyGained,
    /// A delete event follows for each key, in the partition of that key.
    DeletesFollow,
    Unknown,
}

impl TruncateOrder {
    pub(crate) fn of(event: &Record) -> Self {
        let is_stated = |order: &Self| event.headers.iter().any(|header| order.header() == Some(&header.key));
        [Self::Keyless, Self::KeyGained, Self::DeletesFollow]
            .into_iter()
            .find(is_stated)
            .unwrap_or(Self::Unknown)
    }

    pub(crate) fn header(self) -> Option<&'static str> {
        match self {
            Self::Keyless => Some("tidemill.keyless"),
            Self::KeyGained => Some(tidemill_connect_api::KEY_GAINED_HEADER),
            Self::DeletesFollow => Some(tidemill_connect_api::DELETES_FOLLOW_HEADER),
            Self::Unknown => None,
        }
    }
}

/// A value with its schema, if it has one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DatumView<'a> {
    pub(crate) schema: Option<&'a Schema>,
    pub(crate) value: &'a Value,
}

/// The fields of a change event envelope that the sinks use.
pub(crate) struct ChangeEnvelope<'a> {
    /// `c`, `r`, `u`, `d` or `t`.
    pub(crate) operation: &'a str,
    /// The events of SQL queries have none.
    pub(crate) before: Option<DatumView<'a>>,
    pub(crate) after: DatumView<'a>,
    pub(crate) source: DatumView<'a>,
}

impl<'a> DatumView<'a> {
    pub(crate) fn of(datum: &'a Datum) -> Self {
        Self { schema: datum.schema.as_deref(), value: &datum.value }
    }

    /// Returns the fields of a struct, or the entries of a map whose keys are strings.
    pub(crate) fn fields(self) -> Option<Vec<(&'a str, Self)>> {
        match (self.value, self.schema.map(|schema| &schema.kind)) {
            (Value::Struct(values), Some(SchemaKind::Struct(fields))) => {
                let part = |(field, value): (&'a Field, _)| {
                    (&*field.name, DatumView { schema: Some(&*field.schema), value })
                };
                Some(fields.iter().zip(values).map(part).collect())
            }
            (Value::Map(entries), kind) => {
                let schema = match kind {
                    Some(SchemaKind::Map(_, value)) => Some(&**value),
                    _ => None,
                };
                entries
                    .iter()
                    .map(|(key, value)| Some((key.as_text()?, DatumView { schema, value })))
                    .collect()
            }
            _ => None,
        }
    }

    /// Returns the value of a field.
    pub(crate) fn field(self, name: &str) -> Option<&'a Value> {
        self.fields()?.into_iter().find(|(field, _)| *field == name).map(|(_, view)| view.value)
    }

    /// Returns the envelope, if the value is one. A named schema decides; otherwise the fields and their shapes do.
    pub(crate) fn envelope(self) -> Option<ChangeEnvelope<'a>> {
        if self.schema.is_some_and(is_captured_row) {
            return None;
        }
        let fields = self.fields()?;
        let find = |name| fields.iter().find(|(field, _)| *field == name).map(|(_, view)| *view);
        let operation = find("op")?.value.as_text()?;
        let after = find("after")?;
        let source = find("source")?;
        let is_row = |view: DatumView<'_>| matches!(view.value, Value::Struct(_) | Value::Map(_));
        // MongoDB's connector sends the document as a string.
        let has_row = is_row(after) || matches!(after.value, Value::Null | Value::String(_));
        (is_row(source) && has_row).then_some(ChangeEnvelope {
            operation,
            before: find("before"),
            after,
            source,
        })
    }
}
