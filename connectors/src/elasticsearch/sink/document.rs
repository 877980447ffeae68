//! What a record does to the index: one operation of a bulk request.
//!
//! ```text
//! {"index":{"_index":"users","_id":"7","version":42,"version_type":"external"}}
//! {"name":"Ada"}
//! ```
//!
//! The offset is the version: a record that comes again finds a document that is as new, and changes nothing.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use serde_json::value::RawValue;
use tidemill_connect_api::json::{write_list, write_text};
use tidemill_connect_api::{Datum, Origin, Record, Schema, SchemaKind, Value};

use super::config::{DocumentConfig, IdWithoutKey, OnNull, WriteMethod};
use super::json::JsonWriter;

/// The field that every document of a data stream has.
const TIMESTAMP: &str = "@timestamp";

/// One operation, as a request has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Operation {
    /// The action and, unless it deletes, the document: a line each.
    pub(super) lines: Vec<u8>,
    /// The same for all operations on a document, and for hardly any others.
    pub(super) document: u64,
    /// Whether a conflict says that the document is as new already.
    pub(super) is_repeatable: bool,
    pub(super) origin: Origin,
}

/// Why a record can be no document.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum DocumentError {
    #[error(
        "the key is a {found}, and a document's id is a text or an integer: take a field with the transform \
         ExtractField$Key, or set key.ignore=true"
    )]
    NoId { found: &'static str },
    #[error("the key is empty, and it is to be a document's id: set key.ignore=true for other ids")]
    EmptyId,
    #[error(
        "the value is null: behavior.on.null.values=delete deletes the document, ignore skips the record"
    )]
    Null,
    #[error("the value is a {found}, and a document has fields: JsonConverter as value.converter reads JSON")]
    NoObject { found: &'static str },
    #[error("the header {header} (external.version.header) has no whole number")]
    NoVersion { header: String },
}

/// The index that a record goes to, as far as its document depends on it.
#[derive(Clone, Copy)]
pub(super) struct Destination<'a> {
    pub(super) index: &'a str,
    /// Fields whose logical types are not converted.
    pub(super) raw_fields: &'a [Arc<str>],
    /// The current document, which supplies the fields that the record marks as unchanged; otherwise empty.
    pub(super) current: &'a RawFields,
}

/// The fields of a JSON object as text, so that numbers keep all their digits.
pub(super) type RawFields = BTreeMap<String, Box<RawValue>>;

type Field<'a> = (&'a str, &'a Value, Option<&'a Schema>);

impl DocumentConfig {
    /// Returns the id of the current document if the record replaces it and has fields that are marked as unchanged.
    pub(super) fn id_to_complete(&self, record: &Record) -> Option<String> {
        let replaces = self.method == WriteMethod::Insert
            && self.time_fields.is_none()
            && !self.key_ignored.contain(&record.topic);
        let is_partial = match &record.value.value {
            Value::Struct(values) => values.iter().any(|value| self.placeholder.matches(value)),
            Value::Map(entries) => entries.iter().any(|(_, value)| self.placeholder.matches(value)),
            _ => false,
        };
        (replaces && is_partial).then(|| id_of(&record.key).ok()).flatten()
    }

    /// Returns what a record does to an index, which may be nothing.
    pub(super) fn operation(
        &self,
        record: &Record,
        origin: &Origin,
        destination: Destination<'_>,
    ) -> Result<Option<Operation>, DocumentError> {
        let index = destination.index;
        let is_null = record.value.value.is_null();
        let has_key = !self.key_ignored.contain(&record.topic);
        match self.on_null {
            OnNull::Fail if is_null => return Err(DocumentError::Null),
            OnNull::Ignore if is_null => return Ok(None),
            // Without a key there is no document to delete.
            OnNull::Delete if is_null && (!has_key || record.key.value.is_null()) => return Ok(None),
            _ => {}
        }
        let id = match (has_key, self.id_without_key) {
            (true, _) => Some(id_of(&record.key)?),
            // What is updated has to be named.
            (false, IdWithoutKey::Generated) if self.method == WriteMethod::Insert => None,
            (false, _) => Some(format!("{}+{}+{}", record.topic, origin.partition.partition, origin.offset)),
        };
        // An update has the server count versions itself, and a deletion among updates has to fit in.
        let version = match self.method {
            WriteMethod::Insert if has_key => Some(self.version(record, origin)?),
            _ => None,
        };
        let action = match self.method {
            _ if is_null => "delete",
            WriteMethod::Upsert => "update",
            WriteMethod::Insert if self.time_fields.is_some() => "create",
            WriteMethod::Insert => "index",
        };
        let mut lines = action_line(action, index, id.as_deref(), version);
        if !is_null {
            self.write_document(&mut lines, record, destination)?;
        }
        let mut document = DefaultHasher::new();
        match &id {
            Some(id) => (index, id).hash(&mut document),
            None => (&origin.partition, origin.offset).hash(&mut document),
        }
        Ok(Some(Operation {
            lines,
            document: document.finish(),
            is_repeatable: version.is_some() || action == "create",
            origin: origin.clone(),
        }))
    }

    fn version(&self, record: &Record, origin: &Origin) -> Result<i64, DocumentError> {
        let Some(name) = &self.version_header else { return Ok(origin.offset) };
        let header = record.headers.iter().rev().find(|header| header.key == *name);
        let version = header.and_then(|header| match &header.datum.value {
            Value::String(text) => text.trim().parse().ok(),
            value => value.as_integer(),
        });
        version.ok_or_else(|| DocumentError::NoVersion { header: name.clone() })
    }

    fn write_document(
        &self,
        lines: &mut Vec<u8>,
        record: &Record,
        destination: Destination<'_>,
    ) -> Result<(), DocumentError> {
        let found = record.value.value.kind_name();
        let mut fields = fields(&record.value).ok_or(DocumentError::NoObject { found })?;
        let record_time = record.timestamp.map_or(Value::Null, Value::Int64);
        if let Some(names) = &self.time_fields {
            let field = |name: &String| fields.iter().find(|(field, ..)| field == name);
            let found = names.iter().find_map(field).map(|(_, value, schema)| (*value, *schema));
            let (value, schema) = found.unwrap_or((&record_time, None));
            fields.retain(|(name, ..)| *name != TIMESTAMP);
            fields.push((TIMESTAMP, value, schema));
        }
        let Destination { raw_fields, current, .. } = destination;
        fields.retain(|(name, value, _)| !self.placeholder.matches(value) || current.contains_key(*name));
        let is_upsert = self.method == WriteMethod::Upsert;
        lines.extend_from_slice(if is_upsert { b"{\"doc_as_upsert\":true,\"doc\":" } else { b"" });
        write_list(lines, b"{}", fields, |json, (name, value, schema)| {
            write_text(json, name);
            json.push(b':');
            let is_raw = raw_fields.iter().any(|raw| **raw == *name);
            match current.get(name).filter(|_| self.placeholder.matches(value)) {
                Some(kept) => json.extend(kept.get().replace(['\n', '\r'], " ").bytes()),
                None => {
                    JsonWriter { has_compact_maps: self.has_compact_maps, is_raw }.write(json, value, schema)
                }
            }
        });
        lines.extend(is_upsert.then_some(b'}'));
        lines.push(b'\n');
        Ok(())
    }
}

fn id_of(key: &Datum) -> Result<String, DocumentError> {
    let text = match &key.value {
        Value::String(text) => text.to_string(),
        value => match value.as_integer() {
            Some(number) => number.to_string(),
            None => return Err(DocumentError::NoId { found: value.kind_name() }),
        },
    };
    if text.is_empty() { Err(DocumentError::EmptyId) } else { Ok(text) }
}

fn fields(datum: &Datum) -> Option<Vec<Field<'_>>> {
    let schema = datum.schema.as_deref();
    match &datum.value {
        Value::Struct(values) => {
            let fields = schema.map_or(&[][..], Schema::fields).iter().zip(values);
            Some(fields.map(|(field, value)| (&*field.name, value, Some(&*field.schema))).collect())
        }
        Value::Map(entries) => {
            let value_schema = schema.and_then(|schema| match &schema.kind {
                SchemaKind::Map(_, value) => Some(&**value),
                _ => None,
            });
            entries.iter().map(|(key, value)| Some((key.as_text()?, value, value_schema))).collect()
        }
        _ => None,
    }
}

fn action_line(action: &str, index: &str, id: Option<&str>, version: Option<i64>) -> Vec<u8> {
    let mut line = format!("{{\"{action}\":{{\"_index\":").into_bytes();
    write_text(&mut line, index);
    if let Some(id) = id {
        line.extend_from_slice(b",\"_id\":");
        write_text(&mut line, id);
    }
    if let Some(version) = version {
        line.extend_from_slice(format!(",\"version\":{version},\"version_type\":\"external\"").as_bytes());
    }
    if action == "update" {
        // Others may write the same document between the server's reading and writing it.
        line.extend_from_slice(b",\"retry_on_conflict\":5");
    }
    line.extend_from_slice(b"}}\n");
    line
}

#[cfg(test)]
mod tests;
