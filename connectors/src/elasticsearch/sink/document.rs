//! Converts a record to one operation of a bulk request.
//!
//! The document's external version derives from the record's offset (`versions`), so a redelivered record does not
//! replace a later one.

use std::sync::Arc;

use tidemill_connect_api::json::{write_list, write_text};
use tidemill_connect_api::{Datum, Origin, Record, Schema, SchemaKind, Value};

use super::config::{DocumentConfig, IdWithoutKey, OnNull, WriteMethod};
use super::json::{FieldNotation, write_integer};
use super::keyless;
use super::operation::{BulkOperation, RawFields, document_hash};

/// The timestamp field that data streams require.
const TIMESTAMP: &str = "@timestamp";
/// The initial capacity for the lines of an operation, so that a typical row needs no reallocation.
const OPERATION_BYTES: usize = 512;

/// The external version of an operation.
#[derive(Debug, Clone, Copy)]
pub(super) enum ExternalVersion {
    /// This base plus the offset of the record. The operation also replaces the edits of other clients (`conflicts`).
    OfOffset { base: i64 },
    /// This number. The operation has no effect on a document with the same or a higher version.
    Exact(i64),
}

impl ExternalVersion {
    fn number(self, offset: i64) -> i64 {
        match self {
            Self::OfOffset { base } => base + offset,
            Self::Exact(number) => number,
        }
    }
}

/// Why a record cannot be converted to a document.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum DocumentError {
    #[error(
        "the key has type {found}, but a document ID must be a string or an integer: extract a field with \
         the transform ExtractField$Key, or set key.ignore=true"
    )]
    NoId { found: &'static str },
    #[error("an empty key cannot be a document ID: set key.ignore=true to generate IDs")]
    EmptyId,
    #[error(
        "the value is null: set behavior.on.null.values to delete to remove the document, or to ignore \
         to skip it"
    )]
    Null,
    #[error("the value has type {found}, not struct or map: for JSON, set value.converter to JsonConverter")]
    NoObject { found: &'static str },
    #[error("header {header} (external.version.header) is missing or not an integer")]
    NoVersion { header: String },
}

/// The target index, and its state that affects how the document is written.
#[derive(Clone, Copy)]
pub(super) struct DocumentDestination<'a> {
    pub(super) index: &'a str,
    /// Fields whose logical types are not converted.
    pub(super) raw_fields: &'a [Arc<str>],
    /// The current document, which supplies the fields that the record marks as unchanged; otherwise empty.
    pub(super) current: &'a RawFields,
    /// The version of the operation, unless it is from a header or the server.
    pub(super) version: ExternalVersion,
}

type DocumentField<'a> = (&'a str, &'a Value, Option<&'a Schema>);

impl DocumentConfig {
    /// Returns the document ID if the record would replace a document but contains placeholders for unchanged
    /// values.
    pub(super) fn id_to_complete(&self, record: &Record) -> Option<String> {
        let replaces = self.method == WriteMethod::Insert
            && self.time_fields.is_none()
            && !self.key_ignored.contain(&record.topic);
        if !replaces {
            return None;
        }
        let is_partial = match &record.value.value {
            Value::Struct(values) => values.iter().any(|value| self.placeholder.matches(value)),
            Value::Map(entries) => entries.iter().any(|(_, value)| self.placeholder.matches(value)),
            _ => false,
        };
        is_partial.then(|| id_of(&record.key).ok()).flatten()
    }

    /// Returns the bulk operation for a record, or `None` if the record is skipped.
    pub(super) fn operation(
        &self,
        record: &Record,
        origin: &Origin,
        destination: DocumentDestination<'_>,
    ) -> Result<Option<BulkOperation>, DocumentError> {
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
            // An update requires an ID, so only inserts can use generated IDs.
            (false, IdWithoutKey::Generated) if self.method == WriteMethod::Insert => None,
            (false, _) => Some(format!("{}+{}+{}", record.topic, origin.partition.partition, origin.offset)),
        };
        // Updates use the server's internal versioning, so deletes in upsert mode must do so too.
        let version = match (&id, &self.version_header) {
            _ if self.method == WriteMethod::Upsert || !has_key => None,
            (_, Some(name)) => Some(ExternalVersion::Exact(header_version(record, name)?)),
            (Some(id), None) if self.has_copy_ids && keyless::is_copy_id(id) => {
                Some(ExternalVersion::Exact(keyless::copy_version(destination.version.number(origin.offset))))
            }
            _ => Some(destination.version),
        };
        let action = match self.method {
            _ if is_null => "delete",
            WriteMethod::Upsert => "update",
            WriteMethod::Insert if self.time_fields.is_some() => "create",
            WriteMethod::Insert => "index",
        };
        let mut lines = action_line(action, index, id.as_deref(), version, origin.offset);
        if !is_null {
            self.write_document(&mut lines, record, destination)?;
        }
        let document = match &id {
            Some(id) => document_hash(index, id),
            None => document_hash(index, (&origin.partition, origin.offset)),
        };
        let version_base = match version {
            Some(ExternalVersion::OfOffset { base }) => Some(base),
            _ => None,
        };
        Ok(Some(BulkOperation {
            lines,
            document,
            is_repeatable: version.is_some() || action == "create",
            version_base,
            rejecting_version: None,
            origin: origin.clone(),
        }))
    }

    pub(super) fn write_document(
        &self,
        lines: &mut Vec<u8>,
        record: &Record,
        destination: DocumentDestination<'_>,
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
        let DocumentDestination { raw_fields, current, .. } = destination;
        fields.retain(|(name, value, _)| !self.placeholder.matches(value) || current.contains_key(*name));
        let is_upsert = self.method == WriteMethod::Upsert;
        lines.extend_from_slice(if is_upsert { b"{\"doc_as_upsert\":true,\"doc\":" } else { b"" });
        write_list(lines, b"{}", fields, |json, (name, value, schema)| {
            write_text(json, name);
            json.push(b':');
            let is_raw = raw_fields.iter().any(|raw| **raw == *name);
            match current.get(name).filter(|_| self.placeholder.matches(value)) {
                Some(kept) => json.extend(kept.get().replace(['\n', '\r'], " ").bytes()),
                None => FieldNotation { has_compact_maps: self.has_compact_maps, is_raw }
                    .write(json, value, schema),
            }
        });
        if is_upsert {
            lines.push(b'}');
        }
        lines.push(b'\n');
        Ok(())
    }
}

fn header_version(record: &Record, name: &str) -> Result<i64, DocumentError> {
    let header = record.headers.iter().rev().find(|header| header.key == *name);
    let version = header.and_then(|header| match &header.datum.value {
        Value::String(text) => text.trim().parse().ok(),
        value => value.as_integer(),
    });
    version.ok_or_else(|| DocumentError::NoVersion { header: name.to_owned() })
}

pub(super) fn id_of(key: &Datum) -> Result<String, DocumentError> {
    let text = match &key.value {
        Value::String(text) => text.to_string(),
        value => match value.as_integer() {
            Some(number) => number.to_string(),
            None => return Err(DocumentError::NoId { found: value.kind_name() }),
        },
    };
    if text.is_empty() { Err(DocumentError::EmptyId) } else { Ok(text) }
}

fn fields(datum: &Datum) -> Option<Vec<DocumentField<'_>>> {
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
            // Collecting into an `Option` would lose the length and reallocate.
            let mut fields = Vec::with_capacity(entries.len());
            for (key, value) in entries {
                fields.push((key.as_text()?, value, value_schema));
            }
            Some(fields)
        }
        _ => None,
    }
}

fn action_line(
    action: &str,
    index: &str,
    id: Option<&str>,
    version: Option<ExternalVersion>,
    offset: i64,
) -> Vec<u8> {
    let mut line = Vec::with_capacity(OPERATION_BYTES);
    line.extend_from_slice(b"{\"");
    line.extend_from_slice(action.as_bytes());
    line.extend_from_slice(b"\":{\"_index\":");
    write_text(&mut line, index);
    if let Some(id) = id {
        line.extend_from_slice(b",\"_id\":");
        write_text(&mut line, id);
    }
    if let Some(version) = version {
        line.extend_from_slice(b",\"version\":");
        write_integer(&mut line, version.number(offset));
        line.extend_from_slice(match version {
            // An edit can have given the document the version of this record.
            ExternalVersion::OfOffset { .. } => b",\"version_type\":\"external_gte\"",
            ExternalVersion::Exact(_) => b",\"version_type\":\"external\"",
        });
    }
    if action == "update" {
        // Another writer may change the document between the server's read and write.
        line.extend_from_slice(b",\"retry_on_conflict\":5");
    }
    line.extend_from_slice(b"}}\n");
    line
}

#[cfg(test)]
mod tests;
