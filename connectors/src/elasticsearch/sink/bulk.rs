//! Classifies the result of each operation in a bulk response.

use serde::Deserialize;
use serde_json::Value as Json;

use super::operation::BulkOperation;
use crate::elasticsearch::client::{is_temporary, reason_of};

/// The bulk endpoint, with the response filtered to the fields that the sink reads.
pub(super) const PATH: &str = "/_bulk?filter_path=items.*.status,items.*.error.type,items.*.error.reason";

/// The outcome of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum OperationOutcome {
    /// The operation was applied, or the index already reflects it.
    Done,
    /// The document has this higher version.
    Outdated(i64),
    /// A retry may succeed.
    Again(String),
    /// The document is invalid and will always be rejected.
    Malformed(String),
    /// The operation is not permitted, which fails the task.
    Refused(String),
}

/// A bulk response. It has an item for each document, so it is not decoded into a JSON tree.
#[derive(Default, Deserialize)]
pub(super) struct BulkResponse {
    items: Vec<BulkItem>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum BulkItem {
    #[serde(alias = "create", alias = "update", alias = "delete")]
    Index {
        status: u16,
        #[serde(default)]
        error: Json,
    },
}

impl BulkResponse {
    /// Returns `None` unless the text is JSON. Other JSON than a bulk response has no items.
    pub(super) fn parse(text: &[u8]) -> Option<Self> {
        let other = || serde_json::from_slice::<Json>(text).ok().map(|_| Self::default());
        serde_json::from_slice(text).ok().or_else(other)
    }

    /// Returns the outcome of each operation, or `None` if the response does not match the request.
    pub(super) fn verdicts(&self, operations: &[&BulkOperation]) -> Option<Vec<OperationOutcome>> {
        let verdicts = operations.iter().zip(&self.items).map(|(operation, item)| verdict(operation, item));
        (self.items.len() == operations.len()).then(|| verdicts.collect())
    }
}

/// Returns whether a 400 is caused by the state of the server rather than by a document.
pub(super) fn is_server_problem(reason: &str) -> bool {
    const OF_DOCUMENTS: [&str; 5] =
        ["pars", "mapp", "illegal_argument", "action_request_validation", "document"];
    const OF_SETUP: [&str; 4] =
        ["no write index", "pipeline with id", "only write ops", "explicit index in bulk"];
    let kind = reason.split(':').next().unwrap_or_default();
    OF_SETUP.iter().any(|text| reason.contains(text)) || !OF_DOCUMENTS.iter().any(|part| kind.contains(part))
}

/// Returns the version in the reason of a conflict, which begins with the document ID.
fn stored_version(error: &Json) -> Option<i64> {
    let (_, rest) = error["reason"].as_str()?.rsplit_once("current version [")?;
    rest.split_once(']')?.0.parse().ok()
}

fn verdict(operation: &BulkOperation, &BulkItem::Index { status, ref error }: &BulkItem) -> OperationOutcome {
    let reason = || reason_of(error);
    match status {
        200..=299 => OperationOutcome::Done,
        // Deleting a missing document counts as success.
        404 if error.is_null() => OperationOutcome::Done,
        409 if operation.is_repeatable => {
            stored_version(error).map_or(OperationOutcome::Done, OperationOutcome::Outdated)
        }
        // The index was deleted (a task restart recreates it), or an update conflicted.
        404 | 409 => OperationOutcome::Again(reason()),
        403 if error["type"] == "cluster_block_exception" => OperationOutcome::Again(reason()),
        400 if is_server_problem(&reason()) => OperationOutcome::Again(reason()),
        400 | 413 => OperationOutcome::Malformed(reason()),
        _ if is_temporary(status) => OperationOutcome::Again(reason()),
        _ => OperationOutcome::Refused(reason()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use tidemill_connect_api::{Origin, TopicPartition};

    use super::*;

    fn verdicts(operations: &[&BulkOperation], answer: &Json) -> Option<Vec<OperationOutcome>> {
        BulkResponse::parse(answer.to_string().as_bytes()).unwrap().verdicts(operations)
    }

    #[test]
    fn item_status_determines_the_outcome() {
        let partition = TopicPartition { topic: "a".into(), partition: 0 };
        let operation = |is_repeatable| BulkOperation {
            is_repeatable,
            ..BulkOperation::of_test(Origin { partition: partition.clone(), offset: 0 }, 1)
        };
        let error = |kind: &str| json!({ "type": kind, "reason": "why" });
        let again = |kind: &str| OperationOutcome::Again(format!("{kind}: why"));
        let versioned = operation(true);
        let update = operation(false);
        let cases = [
            (&versioned, 201, Json::Null, OperationOutcome::Done),
            (&versioned, 404, Json::Null, OperationOutcome::Done),
            (&versioned, 409, error("version_conflict_engine_exception"), OperationOutcome::Done),
            (&update, 409, error("conflict"), again("conflict")),
            (
                &versioned,
                429,
                error("es_rejected_execution_exception"),
                again("es_rejected_execution_exception"),
            ),
            (&versioned, 503, error("unavailable"), again("unavailable")),
            (&versioned, 403, error("cluster_block_exception"), again("cluster_block_exception")),
            (
                &versioned,
                400,
                error("document_parsing_exception"),
                OperationOutcome::Malformed("document_parsing_exception: why".to_owned()),
            ),
            (
                &versioned,
                403,
                error("security_exception"),
                OperationOutcome::Refused("security_exception: why".to_owned()),
            ),
        ];
        for (operation, status, error, expected) in cases {
            for action in ["index", "create", "update", "delete"] {
                let answer = json!({ "items": [{ action: { "status": status, "error": error } }] });
                assert_eq!(
                    verdicts(&[operation], &answer),
                    Some(vec![expected.clone()]),
                    "{action} {status}"
                );
            }
        }
    }

    #[test]
    fn a_mismatched_response_has_no_outcomes() {
        let partition = TopicPartition { topic: "a".into(), partition: 0 };
        let origin = Origin { partition, offset: 0 };
        let operation = BulkOperation::of_test(origin, 1);
        for answer in [json!({}), json!({ "items": [] }), json!({ "items": [{ "index": {} }] }), json!([])] {
            assert_eq!(verdicts(&[&operation], &answer), None, "{answer}");
        }
    }
}
