//! Unwraps a Debezium change event with a struct key into a document ID and a row, so that no transform is
//! needed.

use std::sync::Arc;

use sha2::{Digest, Sha256};
use tidemill_connect_api::{Datum, Field, Record, Schema, SchemaKind, Value};

use super::json::FieldNotation;
use super::preset::field_name;
use crate::change_event::DatumView;

/// The server's limit on the length of a document ID.
const MAX_ID_BYTES: usize = 512;

/// Unwraps change events. Caches the last row schema, so that consecutive rows share it.
pub(super) struct ChangeRows {
    /// Whether a column with a reserved name gets another.
    renames: bool,
    last: Option<LastSchema>,
}

struct LastSchema {
    key: Option<Arc<Schema>>,
    envelope: Arc<Schema>,
    row: Arc<Schema>,
}

impl ChangeRows {
    pub(super) fn new(renames: bool) -> Self {
        Self { renames, last: None }
    }

    /// Returns a record with the document ID as key and the row as value. Returns `None` if the key is not a
    /// struct, or the value is neither an envelope nor null.
    pub(super) fn unwrap(&mut self, record: &Record) -> Option<Record> {
        let keys = DatumView::of(&record.key).fields().filter(|keys| !keys.is_empty())?;
        let value = match DatumView::of(&record.value).envelope() {
            Some(envelope) if envelope.operation != "d" => self.row(record, envelope.after, &keys)?,
            Some(_) => Datum::NULL,
            None if record.value.value.is_null() => Datum::NULL,
            None => return None,
        };
        let key = Datum::schemaless(Value::from(id(&keys)));
        Some(Record {
            key,
            value,
            origin: record.origin.clone(),
            timestamp: record.timestamp,
            headers: record.headers.clone(),
            ..Record::new(Arc::clone(&record.topic), Datum::NULL)
        })
    }

    /// Returns the row plus any key fields that it lacks, since SQL queries omit key columns from the value.
    pub(super) fn row(
        &mut self,
        record: &Record,
        after: DatumView<'_>,
        keys: &[(&str, DatumView<'_>)],
    ) -> Option<Datum> {
        let own = after.fields()?;
        let missing = keys.iter().filter(|(key, _)| own.iter().all(|(name, _)| name != key));
        let fields: Vec<&(&str, DatumView<'_>)> = missing.chain(&own).collect();
        let renames = self.renames;
        let name_of = |name: &str| if renames { field_name(name) } else { name.to_owned() };
        let key = &record.key.schema;
        let Some(envelope) = record.value.schema.as_ref().filter(|_| key.is_some() || keys.is_empty()) else {
            let entries = fields.iter().map(|(name, view)| (Value::from(name_of(name)), view.value.clone()));
            return Some(Datum::schemaless(Value::Map(entries.collect())));
        };
        let is_known = |last: &LastSchema| {
            last.key.as_ref().map(Arc::as_ptr) == key.as_ref().map(Arc::as_ptr)
                && Arc::ptr_eq(&last.envelope, envelope)
        };
        if !self.last.as_ref().is_some_and(is_known) {
            let field = |(name, view): &&(&str, DatumView<'_>)| {
                Some(Field::new(&name_of(name), view.schema?.clone()))
            };
            let schema = Schema::new(SchemaKind::Struct(fields.iter().map(field).collect::<Option<_>>()?));
            let row = Arc::new(schema.named(&format!("{}.Value", record.topic)));
            self.last = Some(LastSchema { key: key.clone(), envelope: Arc::clone(envelope), row });
        }
        let values = fields.iter().map(|(_, view)| view.value.clone()).collect();
        Some(Datum::new(Arc::clone(&self.last.as_ref()?.row), Value::Struct(values)))
    }
}

/// Returns the value of a single, non-empty key field, or else a JSON array of all key fields. An ID that is
/// too long is hashed.
fn id(keys: &[(&str, DatumView<'_>)]) -> String {
    let json = |(_, view): &(&str, DatumView<'_>)| {
        let mut json = Vec::new();
        FieldNotation { has_compact_maps: true, is_raw: false }.write(&mut json, view.value, view.schema);
        String::from_utf8_lossy(&json).into_owned()
    };
    let id = match keys {
        [only] if only.1.value.as_text() != Some("") => {
            only.1.value.as_text().map_or_else(|| json(only).trim_matches('"').to_owned(), str::to_owned)
        }
        _ => format!("[{}]", keys.iter().map(json).collect::<Vec<_>>().join(",")),
    };
    if id.len() > MAX_ID_BYTES { hex::encode(Sha256::digest(id)) } else { id }
}
