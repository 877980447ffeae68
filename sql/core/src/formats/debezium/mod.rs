//! The `DEBEZIUM_JSON` format: keys and change events as Kafka Connect's `JsonConverter` writes them, with or
//! without the schema wrapper.
//!
//! ```text
//! key     {"schema": {..}, "payload": {"id": 1}}
//! value   {"schema": {..}, "payload": {"op": "u", "before": null, "after": {"id": 1, ..}, "source": {..}}}
//! ```
//!
//! `schema` maps Connect schemas to SQL types and back, `read` and `write` convert values, `event_layout` finds them in the
//! usual record, and `column_types` handles the `COLUMN_TYPES` property. `avro` applies the same rules to `DEBEZIUM_AVRO`.
//! `shape` describes the table that a record comes from, `exact_types` its types in Postgres, and `key_encoding` how its key is
//! written.

mod avro;
mod column_types;
mod event_layout;
mod exact_types;
mod key_encoding;
mod read;
mod schema;
mod shape;
mod write;

use std::borrow::{Borrow, Cow};
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::value::RawValue;
use tidemill_connect_api::LogicalType;

pub use avro::infer_avro_columns;
pub(super) use avro::{ChangeReader, connect_schema, envelope};
pub use column_types::{ColumnTypes, fits, read_column_types, write_column_types};
pub use key_encoding::{ANY_NOTATION, KeyEncoding};
pub use read::{is_unavailable, unavailable};
pub(super) use read::{rounded, temporal};
pub use schema::{field_name, infer_columns, is_upper_case, sql_name, unquoted_name};
pub use shape::RecordShape;
pub(super) use write::zoned_text;

use self::event_layout::EventLayout;
use self::schema::ConnectSchema;
use super::{Features, Format, FormatError, JsonWriter, RowFormat, json};
use crate::schema::{Column, Namespace, Needed};
use crate::value::Value;

pub const NAME: &str = "DEBEZIUM_JSON";
pub const AVRO_NAME: &str = "DEBEZIUM_AVRO";

/// Returns whether a format has change events.
pub fn is_format(name: &str) -> bool {
    [NAME, AVRO_NAME].contains(&name)
}

/// The format property with the list of `COLUMN_TYPES`.
pub const COLUMN_TYPES: &str = "columnTypes";

/// The format property that makes the columns those of the envelope, such as `before` and `op`.
pub const ENVELOPE: &str = "envelope";

pub(super) const FORMAT: Format = Format {
    name: NAME,
    description: "Debezium's change events, with or without Connect's schema wrapper; see [CDC](cdc.md)",
    features: Features {
        for_keys: true,
        for_values: true,
        multiple_key_columns: true,
        wraps_single: true,
        unwraps_single: false,
    },
    properties: &[COLUMN_TYPES, ENVELOPE],
    check: json::FORMAT.check,
    make: |columns, options| {
        columns.iter().try_for_each(|column| (json::FORMAT.check)(&column.kind))?;
        let is_key = columns.first().is_some_and(|column| column.namespace == Namespace::Key);
        let types = read_column_types(options.properties.get(COLUMN_TYPES).map_or("", String::as_str))?;
        let head = write::head(options.exact_columns.as_deref().unwrap_or(columns), &types, is_key);
        let zoned = columns
            .iter()
            .map(|column| types.get(&column.name) == Some(&LogicalType::ZonedTimestamp))
            .collect();
        Ok(Box::new(ChangeEvents {
            columns: columns.to_vec(),
            needed: Needed::Whole,
            is_key,
            reads_envelope: options.properties.contains_key(ENVELOPE),
            head,
            zoned,
            last_schema: Mutex::default(),
        }))
    },
};

/// The fields of a JSON object, not yet parsed.
type Object<'a> = BTreeMap<JsonText<'a>, &'a RawValue>;

/// A JSON string, which is borrowed unless it has escapes.
#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct JsonText<'a>(#[serde(borrow)] Cow<'a, str>);

impl Borrow<str> for JsonText<'_> {
    fn borrow(&self) -> &str {
        &self.0
    }
}

struct ChangeEvents {
    columns: Vec<Column>,
    /// The other columns of a value are read as null.
    needed: Needed,
    is_key: bool,
    reads_envelope: bool,
    /// The constant JSON prefix that precedes the row in every written record.
    head: String,
    /// The columns that are written as ISO 8601 with a zone.
    zoned: Vec<bool>,
    /// Consecutive records nearly always share their schema.
    last_schema: Mutex<Option<Arc<KnownSchema>>>,
}

/// The schema of an earlier record.
struct KnownSchema {
    text: Box<str>,
    parsed: ConnectSchema,
    layout: Option<EventLayout>,
}

impl KnownSchema {
    /// Returns the payload of a record that has this schema in Connect's layout. The schema, which is most of the record, is
    /// compared and not parsed.
    fn payload<'a>(&self, bytes: &'a [u8]) -> Option<&'a str> {
        let after_schema = bytes.strip_prefix(br#"{"schema":"#)?.strip_prefix(self.text.as_bytes())?;
        str::from_utf8(after_schema.strip_prefix(br#","payload":"#)?.strip_suffix(b"}")?).ok()
    }
}

/// A key or value without its wrapper.
struct Payload<'a> {
    schema: Option<&'a RawValue>,
    value: &'a RawValue,
}

fn object(json: &RawValue) -> Option<Object<'_>> {
    json.get().starts_with('{').then(|| serde_json::from_str(json.get()).ok()).flatten()
}

fn is_null(json: &RawValue) -> bool {
    json.get() == "null"
}

impl<'a> Payload<'a> {
    fn of(bytes: &'a [u8]) -> Result<Self, FormatError> {
        let value = serde_json::from_slice(bytes).map_err(|error| {
            FormatError::InvalidJson { error: error.to_string() }.or_schema_id(bytes, AVRO_NAME)
        })?;
        let fields = object(value).unwrap_or_default();
        Ok(match (fields.get("schema"), fields.get("payload"), fields.len()) {
            (Some(schema), Some(value), 2) => {
                Self { schema: Some(*schema).filter(|json| !is_null(json)), value }
            }
            _ => Self { schema: None, value },
        })
    }
}

impl ChangeEvents {
    fn schema(&self, json: &RawValue) -> Result<Arc<KnownSchema>, FormatError> {
        let mut last = self.last_schema.lock();
        if let Some(known) = last.as_ref().filter(|known| *known.text == *json.get()) {
            return Ok(Arc::clone(known));
        }
        let parsed = ConnectSchema::parse(json)?;
        let reads_row = !self.is_key && !self.reads_envelope;
        let layout = reads_row.then(|| EventLayout::of(&parsed, &self.columns, &self.needed)).flatten();
        let known = KnownSchema { text: json.get().into(), parsed, layout };
        Ok(Arc::clone(last.insert(Arc::new(known))))
    }

    fn read_record(&self, bytes: &[u8]) -> Result<Option<Vec<Value>>, FormatError> {
        let last = self.last_schema.lock().clone();
        if let Some(known) = last
            && let Some(payload) = known.payload(bytes)
        {
            if let Some(row) =
                known.layout.as_ref().and_then(|layout| layout.read(payload, &known.parsed, &self.columns))
            {
                return Ok(Some(row));
            }
            if let Ok(fields) = serde_json::from_str(payload) {
                return self.read_fields(&fields, Some(&known.parsed));
            }
        }
        let payload = Payload::of(bytes)?;
        if is_null(payload.value) {
            return Ok(None);
        }
        let known = payload.schema.map(|json| self.schema(json)).transpose()?;
        let schema = known.as_ref().map(|known| &known.parsed);
        match (object(payload.value), &self.columns[..]) {
            (Some(fields), _) => self.read_fields(&fields, schema),
            // The transform ExtractField$Key leaves the bare value.
            (None, [only]) if self.is_key => Ok(Some(vec![read::value(payload.value, schema, &only.kind)?])),
            (None, _) => Err(FormatError::NotAnObject),
        }
    }

    fn read_fields(
        &self,
        fields: &Object<'_>,
        schema: Option<&ConnectSchema>,
    ) -> Result<Option<Vec<Value>>, FormatError> {
        if self.is_key {
            read::key(&self.columns, fields, schema).map(Some)
        } else if self.reads_envelope {
            read::row(&self.columns, &self.needed, fields, schema).map(Some)
        } else {
            read::change(&self.columns, &self.needed, fields, schema)
        }
    }
}

impl RowFormat for ChangeEvents {
    fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError> {
        bytes.map_or(Ok(None), |bytes| self.read_record(bytes))
    }

    fn need_only(&mut self, needed: &Needed) {
        self.needed = needed.clone();
        *self.last_schema.get_mut() = None;
    }

    fn validates_unneeded_columns(&self) -> bool {
        false
    }

    fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError> {
        output.extend(self.head.bytes());
        let fields = self.columns.iter().map(|column| (&*column.name, &column.kind));
        let zoned = |(value, is_zoned): (&Value, &bool)| match value {
            Value::Timestamp(millis) if *is_zoned => Value::text(write::zoned_text(*millis)),
            value => value.clone(),
        };
        let values: Vec<Value> = values.iter().zip(&self.zoned).map(zoned).collect();
        JsonWriter::CHANGE_EVENT.write_struct(fields, &values, output)?;
        output.extend_from_slice(if self.is_key { b"}" } else { b"}}" });
        Ok(true)
    }
}

#[cfg(test)]
mod tests;
