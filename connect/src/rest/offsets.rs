//! `/connectors/NAME/offsets`: reads, alters and resets a connector's offsets (KIP-875).

use std::sync::Arc;

use axum::extract::{Path, State};
use serde_json::{Value as Json, json};

use super::response::{ErrorResponse, RestResult, ok, parse};
use crate::worker::{Herder, OffsetChange};

type Worker = State<Arc<Herder>>;

pub(super) async fn get(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    let offsets = herder.offsets(&name).await?;
    let offsets: Vec<Json> = offsets
        .into_iter()
        .map(|(partition, offset)| json!({ "partition": partition, "offset": offset }))
        .collect();
    ok(&json!({ "offsets": offsets }))
}

pub(super) async fn patch(State(herder): Worker, Path(name): Path<String>, body: String) -> RestResult {
    let request = parse(&body)?;
    let entry = |entry: &Json| -> Option<OffsetChange> {
        let offset = &entry["offset"];
        let partition = entry["partition"].as_object()?.clone();
        (offset.is_null() || offset.is_object())
            .then(|| OffsetChange { partition, offset: offset.as_object().cloned() })
    };
    let entries = request["offsets"].as_array().into_iter().flatten().map(entry).collect::<Option<Vec<_>>>();
    let entries = entries.filter(|entries| !entries.is_empty()).ok_or_else(|| {
        let expected = r#"{"offsets":[{"partition":{..},"offset":{..}}]}"#;
        ErrorResponse::bad_request(format!("Expected {expected}; a null offset resets that partition"))
    })?;
    herder.put_offsets(&name, Some(entries)).await?;
    ok(&json!({ "message": "The offsets for this connector have been altered successfully" }))
}

pub(super) async fn delete(State(herder): Worker, Path(name): Path<String>) -> RestResult {
    herder.put_offsets(&name, None).await?;
    ok(&json!({ "message": "The offsets for this connector have been reset successfully" }))
}
