//! Keeps the rows of a table without a key as documents.
//!
//! The copies of a row have the IDs `HASH-0`, `HASH-1` and so on, where `HASH` is a hash of its values. An insert adds
//! the next ID, and a delete removes the last. Every change also writes `HASH-0`, so its version tells whether a
//! redelivered change was applied.

use std::collections::BTreeMap;
use std::sync::Arc;

use reqwest::Method;
use serde_json::{Value as Json, json};
use sha2::{Digest, Sha256};
use tidemill_connect_api::{ConnectorError, Datum, Record, TargetKind};

use super::change_rows::ChangeRows;
use super::config::{DocumentConfig, SinkConfig, WriteMethod};
use super::document::{Destination, RawFields};
use crate::change_event::View;
use crate::elasticsearch::client::SearchClient;

const HASH_BYTES: usize = 16;

/// One copy of a row that comes or goes.
pub(super) struct CopyChange {
    /// The row as the value of a record with the origin of its event.
    pub(super) row: Record,
    pub(super) hash: String,
    pub(super) is_added: bool,
}

/// What the index has of one row.
#[derive(Default)]
struct Copies {
    count: usize,
    /// The version of the first copy.
    version: Option<i64>,
}

/// Returns whether a record is an insert, update or delete that the preset applies to a keyless table.
pub(super) fn is_row_change(record: &Record, config: &SinkConfig) -> bool {
    config.is_preset
        && record.key.value.is_null()
        && config.documents.kind(&record.topic) == TargetKind::Table
        && View::of(&record.value).envelope().is_some_and(|event| event.operation != "t")
}

/// Returns the copies that an event removes and adds, or why it cannot be applied.
pub(super) fn row_changes(
    event: &Record,
    rows: &mut ChangeRows,
    documents: &DocumentConfig,
) -> Result<Vec<CopyChange>, String> {
    let Some(envelope) = View::of(&event.value).envelope() else { return Ok(Vec::new()) };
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
    let destination = Destination { index: "", raw_fields, current: &RawFields::new(), version_base: 0 };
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
        hex::decode(hash).is_ok_and(|hash| hash.len() == HASH_BYTES) && number.parse::<usize>().is_ok()
    })
}

/// Returns the writes and deletes, by document ID, for the changes that the index lacks.
pub(super) async fn documents(
    client: &SearchClient,
    index: &str,
    version_base: i64,
    changes: Vec<CopyChange>,
) -> Result<Vec<Record>, ConnectorError> {
    let mut known = copies(client, index, changes.iter().map(|change| change.hash.clone()).collect()).await?;
    let mut records = Vec::new();
    for CopyChange { row, hash, is_added } in changes {
        let copies = known.entry(hash.clone()).or_default();
        let version = version_base + row.origin.as_ref().map_or(0, |origin| origin.offset);
        if copies.version >= Some(version) || (!is_added && copies.count == 0) {
            continue;
        }
        let numbered = |number: usize| Record {
            key: Datum::schemaless(format!("{hash}-{number}").into()),
            ..row.clone()
        };
        if is_added {
            records.push(numbered(copies.count));
            copies.count += 1;
        } else {
            copies.count -= 1;
            records.push(Record { value: Datum::NULL, ..numbered(copies.count) });
        }
        if copies.count > usize::from(is_added) {
            records.push(numbered(0));
        }
    }
    Ok(records)
}

/// Counts the copies of rows, by looking up ever more of their IDs.
async fn copies(
    client: &SearchClient,
    index: &str,
    mut open: Vec<String>,
) -> Result<BTreeMap<String, Copies>, ConnectorError> {
    /// The limit on the IDs of one request, unless there are more rows.
    const MAX_IDS: usize = 10_000;
    let action = format!("count the copies of rows in {index}");
    open.sort();
    open.dedup();
    let mut known: BTreeMap<String, Copies> = BTreeMap::new();
    let mut first = 0;
    while !open.is_empty() {
        let width = (first + 2).min(MAX_IDS / open.len()).max(1);
        let ids: Vec<String> = open
            .iter()
            .flat_map(|hash| (first..first + width).map(move |number| format!("{hash}-{number}")))
            .collect();
        let found =
            client.send(Method::POST, &format!("/{index}/_mget?_source=false"), &json!({ "ids": ids })).await;
        let found = found.map_err(|error| error.during(&action))?;
        let found = found["docs"]
            .as_array()
            .filter(|found| found.len() == ids.len() && found.iter().all(|one| one["found"].is_boolean()));
        let found = found.ok_or_else(|| ConnectorError::retriable(&action, "a shard is not available"))?;
        for (hash, documents) in open.iter().zip(found.chunks(width)) {
            let copies = known.entry(hash.clone()).or_default();
            copies.count += documents.iter().take_while(|document| document["found"] == true).count();
            copies.version = copies.version.or(documents[0]["_version"].as_i64());
        }
        first += width;
        open.retain(|hash| known[hash].count == first);
    }
    Ok(known)
}
