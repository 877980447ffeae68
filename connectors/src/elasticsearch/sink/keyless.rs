//! Converts the change events of a table without a key to inserts and deletes of whole rows.
//!
//! A row is identified by a hash of its values. `row_copies` keeps one document for each of several equal rows.

use std::sync::Arc;

use serde_json::Value as Json;
use sha2::{Digest, Sha256};
use tidemill_connect_api::{ConnectorError, Record, TargetKind};

use super::change_rows::ChangeRows;
use super::config::{DocumentConfig, SinkConfig, WriteMethod};
use super::document::{DocumentDestination, ExternalVersion};
use super::operation::RawFields;
use crate::change_event::DatumView;

const HASH_BYTES: usize = 16;
/// The distance between the versions of consecutive changes of a copy. Each edit by another client adds 1 to its version,
/// which must still tell the last change.
const VERSIONS_PER_CHANGE: i64 = 256;

/// An insert or a delete of one copy of a row.
pub(super) struct CopyChange {
    /// The row as the value of a record with the origin of its event.
    pub(super) row: Record,
    pub(super) hash: String,
    pub(super) is_added: bool,
}

/// Returns whether a record is an insert, update or delete that the preset applies to a keyless table.
pub(super) fn is_row_change(record: &Record, config: &SinkConfig) -> bool {
    config.is_preset
        && record.key.value.is_null()
        && config.documents.kind(&record.topic) == TargetKind::Table
        && DatumView::of(&record.value).envelope().is_some_and(|event| event.operation != "t")
}

/// Fails unless document versions derive from offsets, which the count of equal rows depends on.
pub(super) fn check_versions(documents: &DocumentConfig) -> Result<(), ConnectorError> {
    let key = match (documents.method, &documents.version_header) {
        (WriteMethod::Upsert, _) => "write.method=upsert",
        (WriteMethod::Insert, Some(_)) => "external.version.header",
        (WriteMethod::Insert, None) => return Ok(()),
    };
    Err(ConnectorError::failed(
        "index a table without a key",
        format!(
            "equal rows cannot be counted with {key} (remove that key, or give the table a sink of its own)"
        ),
    ))
}

/// Returns the copies that an event removes and adds, or why it cannot be applied.
pub(super) fn row_changes(
    event: &Record,
    rows: &mut ChangeRows,
    documents: &DocumentConfig,
) -> Result<Vec<CopyChange>, String> {
    let Some(envelope) = DatumView::of(&event.value).envelope() else { return Ok(Vec::new()) };
    let before = envelope.before.filter(|row| !row.value.is_null());
    if before.is_none() && ["u", "d"].contains(&envelope.operation) {
        return Err(
            "the record changes a table without a key, and lacks the old row: set REPLICA IDENTITY FULL on \
             the source table"
                .to_owned(),
        );
    }
    let mut changes = Vec::new();
    for (view, is_added) in [(before, false), (Some(envelope.after), true)] {
        let Some(value) = view.and_then(|view| rows.row(event, view, &[])) else { continue };
        let row = Record {
            origin: event.origin.clone(),
            timestamp: event.timestamp,
            ..Record::new(Arc::clone(&event.topic), value)
        };
        let document = document(&row, documents, &[]).ok_or("the row cannot be written as a document")?;
        changes.push(CopyChange { hash: row_hash(&document), row, is_added });
    }
    if matches!(&changes[..], [old, new] if old.hash == new.hash) {
        changes.clear();
    }
    Ok(changes)
}

/// Returns the document for a row.
pub(super) fn document(row: &Record, documents: &DocumentConfig, raw_fields: &[Arc<str>]) -> Option<Json> {
    let mut text = Vec::new();
    let destination = DocumentDestination {
        index: "",
        raw_fields,
        current: &RawFields::new(),
        version: ExternalVersion::Exact(0),
    };
    documents.write_document(&mut text, row, destination).ok()?;
    let mut document: Json = serde_json::from_slice(&text).ok()?;
    Some(if documents.method == WriteMethod::Upsert { document["doc"].take() } else { document })
}

/// Hashes the fields of a document that are not null, in the order of their names.
pub(super) fn row_hash(document: &Json) -> String {
    let mut fields = document.as_object().cloned().unwrap_or_default();
    fields.retain(|_, value| !value.is_null());
    let mut fields = Json::Object(fields);
    fields.sort_all_objects();
    hex::encode(&Sha256::digest(fields.to_string())[..HASH_BYTES])
}

/// Returns whether a document ID is that of a copy of a keyless row.
pub(super) fn is_copy_id(id: &str) -> bool {
    id.split_once('-').is_some_and(|(hash, number)| {
        hash.len() == 2 * HASH_BYTES && hex::decode(hash).is_ok() && number.parse::<usize>().is_ok()
    })
}

/// Returns the version that a change gives to a copy.
pub(super) fn copy_version(change_version: i64) -> i64 {
    change_version.saturating_mul(VERSIONS_PER_CHANGE)
}

/// Returns the version of the last change of a stored document, which differs from the document's if that is a copy.
pub(super) fn change_version(id: &str, stored_version: i64) -> i64 {
    if is_copy_id(id) { stored_version / VERSIONS_PER_CHANGE } else { stored_version }
}
