//! The routes under `/schemas`.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use tidemill_schemas::ParsedSchema;

use super::call::RestCall;
use crate::error::ApiError;
use crate::records::{SchemaContent, SubjectVersion};
use crate::state::RegistryState;

/// The number of schemas in one listing, as in Confluent's registry. `offset` selects the next ones.
const MAX_LISTED: usize = 1_000;

/// Returns the fields of a schema, with its text in the requested `format`.
fn content_json(call: &RestCall, state: &RegistryState, content: &SchemaContent) -> Result<Json, ApiError> {
    let mut json = json!(content);
    if let Some(format) = call.parameter("format") {
        match (format, state.parse(&content.definition)?) {
            ("serialized", ParsedSchema::Protobuf(schema)) => json["schema"] = schema.serialized().into(),
            ("resolved", ParsedSchema::Avro(schema)) => {
                json["schema"] = schema.standalone().to_string().into()
            }
            _ => {}
        }
    }
    Ok(json)
}

pub(super) fn entry_json(
    call: &RestCall,
    state: &RegistryState,
    entry: &SubjectVersion,
) -> Result<Json, ApiError> {
    let mut json = content_json(call, state, &entry.content)?;
    json["subject"] = entry.subject.as_str().into();
    json["version"] = entry.version.into();
    json["id"] = entry.id.into();
    json["guid"] = entry.guid().to_string().into();
    if entry.deleted {
        json["deleted"] = true.into();
    }
    Ok(json)
}

pub(super) fn list(call: &RestCall) -> Result<Json, ApiError> {
    let state = call.service.store.current()?;
    let is_latest = |entry: &SubjectVersion| {
        state
            .versions(&entry.subject)
            .rfind(|other| call.selects(other.deleted))
            .is_some_and(|latest| latest.version == entry.version)
    };
    let entries =
        state.in_scope(None).filter(|entry| call.selects(entry.deleted) && call.lists(&entry.subject));
    let entries = entries.filter(|entry| !call.flag("latestOnly") || is_latest(entry));
    let page = call.paged(entries).take(MAX_LISTED);
    page.map(|entry| entry_json(call, &state, entry)).collect()
}

/// Returns whether the id exists, and the caller may describe one of its subjects.
pub(super) fn is_readable(call: &RestCall, state: &RegistryState, id: i32) -> bool {
    state.uses(id).any(|entry| call.may_describe(&entry.subject))
}

/// Calls `answer` with the id of the schema in the path, if the caller may describe one of its subjects.
fn with_id(
    call: &RestCall,
    may_be_stale: bool,
    answer: impl FnOnce(&RegistryState, i32, &SchemaContent) -> Result<Json, ApiError>,
) -> Result<Json, ApiError> {
    let store = &call.service.store;
    let is_known = |state: &RegistryState| call.id(state).is_ok_and(|id| is_readable(call, state, id));
    let cached = Some(store.cached()).filter(|state| may_be_stale && is_known(state));
    let state = cached.map_or_else(|| store.current(), Ok)?;
    let id = call.id(&state)?;
    let content = state.content(id).ok_or(ApiError::NoId(id))?;
    if !is_readable(call, &state, id) {
        let reason =
            format!("Not authorized to read schema {id}: it needs DescribeConfigs on one of its subjects");
        return Err(ApiError::Denied(reason));
    }
    answer(&state, id, content)
}

/// The content of an id never changes, so a known id needs no request to the cluster.
pub(super) fn by_id(call: &RestCall) -> Result<Json, ApiError> {
    with_id(call, true, |state, id, content| {
        let mut json = content_json(call, state, content)?;
        json["guid"] = state.guid_of(id).map(|guid| guid.to_string()).into();
        if call.flag("fetchMaxId") {
            json["maxId"] = state.max_id().into();
        }
        Ok(json)
    })
}

pub(super) fn ids(call: &RestCall) -> Result<Json, ApiError> {
    with_id(call, true, |_, id, _| Ok(json!([{ "context": ".", "id": id }])))
}

fn uses<'a>(
    call: &'a RestCall,
    state: &'a RegistryState,
    id: i32,
) -> impl Iterator<Item = &'a SubjectVersion> {
    state.uses(id).filter(|entry| call.selects(entry.deleted) && call.may_describe(&entry.subject))
}

pub(super) fn subjects(call: &RestCall) -> Result<Json, ApiError> {
    with_id(call, false, |state, id, _| {
        Ok(call
            .paged(BTreeSet::from_iter(uses(call, state, id).map(|entry| entry.subject.as_str())))
            .collect())
    })
}

pub(super) fn versions(call: &RestCall) -> Result<Json, ApiError> {
    let version = |entry: &SubjectVersion| json!({ "subject": entry.subject, "version": entry.version });
    with_id(call, false, |state, id, _| Ok(call.paged(uses(call, state, id)).map(version).collect()))
}
