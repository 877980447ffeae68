//! Helpers for transforms that apply to a record's key or value: part selection, field access and schema
//! caching.

use std::sync::Arc;

use tidemill_connect_api::{DataError, Datum, Record, Schema, Transform, Value};

/// Key or value: `CLASS$Key` or `CLASS$Value`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecordPart {
    Key,
    Value,
}

impl RecordPart {
    pub(super) fn get(self, record: &Record) -> &Datum {
        match self {
            Self::Key => &record.key,
            Self::Value => &record.value,
        }
    }

    pub(super) fn get_mut(self, record: &mut Record) -> &mut Datum {
        match self {
            Self::Key => &mut record.key,
            Self::Value => &mut record.value,
        }
    }
}

/// A transformation of a key or value that needs no other part of the record.
pub(super) trait PartTransform: Send {
    fn change(&mut self, datum: Datum) -> Result<Datum, DataError>;
}

/// Applies a [`PartTransform`] to the key or value of each record.
pub(super) struct OnPart<C> {
    pub(super) part: RecordPart,
    pub(super) change: C,
}

impl<C: PartTransform> Transform for OnPart<C> {
    fn apply(&mut self, mut record: Record) -> Result<Option<Record>, DataError> {
        let datum = std::mem::replace(self.part.get_mut(&mut record), Datum::NULL);
        *self.part.get_mut(&mut record) = self.change.change(datum)?;
        Ok(Some(record))
    }
}

/// The capacity of a schema cache.
const MAX_SCHEMAS: usize = 16;

/// Maps input schemas, compared by pointer, to output schemas. Records of one type share their schema, so a
/// small cache suffices.
pub(super) struct SchemaCache {
    known: Vec<(Arc<Schema>, Arc<Schema>)>,
}

impl SchemaCache {
    pub(super) fn new() -> Self {
        Self { known: Vec::new() }
    }

    /// Returns the cached output schema, calling `make` on a miss.
    pub(super) fn get(
        &mut self,
        schema: &Arc<Schema>,
        make: impl FnOnce(&Schema) -> Result<Schema, DataError>,
    ) -> Result<Arc<Schema>, DataError> {
        if let Some((_, made)) = self.known.iter().find(|(known, _)| Arc::ptr_eq(known, schema)) {
            return Ok(Arc::clone(made));
        }
        let made = Arc::new(make(schema)?);
        if self.known.len() == MAX_SCHEMAS {
            self.known.remove(0);
        }
        self.known.push((Arc::clone(schema), Arc::clone(&made)));
        Ok(made)
    }
}

/// The fields taken out of a struct or a schemaless map.
pub(super) enum RecordFields {
    /// A struct's values, in schema order.
    Struct(Arc<Schema>, Vec<Value>),
    /// A schemaless map's entries.
    Map(Vec<(Value, Value)>),
}

impl RecordFields {
    /// Takes the fields out of a datum. `purpose` names the transform in the error.
    pub(super) fn of(datum: Datum, purpose: &'static str) -> Result<Self, DataError> {
        match datum {
            Datum { schema: Some(schema), value: Value::Struct(values) } => Ok(Self::Struct(schema, values)),
            Datum { schema: None, value: Value::Map(entries) } => Ok(Self::Map(entries)),
            Datum { schema, value } => {
                let found = value.kind_name().to_owned();
                let expected = if schema.is_some() { "a struct" } else { "a map with string keys" };
                Err(DataError::Unfit { what: purpose, expected, found })
            }
        }
    }
}

/// Sets an entry of a map.
pub(super) fn put(entries: &mut Vec<(Value, Value)>, name: &str, value: Value) {
    match entries.iter_mut().find(|(key, _)| key.as_text() == Some(name)) {
        Some((_, old)) => *old = value,
        None => entries.push((Value::from(name), value)),
    }
}

/// Returns the value, or the schema's default if the value is null.
pub(super) fn or_default(value: Value, schema: &Schema) -> Value {
    match (value, &schema.default) {
        (Value::Null, Some(default)) => default.clone(),
        (value, _) => value,
    }
}
