//! One serialized operation of a bulk request.
//!
//! ```text
//! {"index":{"_index":"users","_id":"7","version":42,"version_type":"external_gte"}}
//! {"name":"Ada"}
//! ```

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::Value as Json;
use serde_json::value::RawValue;
use tidemill_connect_api::Origin;

/// The fields of a JSON object as text, so that numbers keep all their digits.
pub(super) type RawFields = BTreeMap<String, Box<RawValue>>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BulkOperation {
    /// The action line and, except for deletes, the document line.
    pub(super) lines: Vec<u8>,
    /// Hash of index and document ID, used to order operations on the same document.
    pub(super) document: u64,
    /// Whether a version conflict completes the operation.
    pub(super) is_repeatable: bool,
    /// The version of a record with offset 0, if the operation replaces the edits of other clients.
    pub(super) version_base: Option<i64>,
    /// The higher version of the document, if the server has rejected the operation for it.
    pub(super) rejecting_version: Option<i64>,
    pub(super) origin: Origin,
}

/// Returns the [hash](Operation::document) of a document.
pub(super) fn document_hash(index: &str, id: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    (index, id).hash(&mut hasher);
    hasher.finish()
}

impl BulkOperation {
    pub(super) fn index(&self) -> String {
        parameters(&mut self.action())["_index"].as_str().unwrap_or_default().to_owned()
    }

    /// Returns the fields of the document; none for a delete.
    pub(super) fn fields(&self) -> RawFields {
        serde_json::from_slice(&self.lines[self.action_end()..]).unwrap_or_default()
    }

    pub(super) fn with_version(mut self, version: i64) -> Self {
        let mut action = self.action();
        parameters(&mut action)["version"] = version.into();
        self.lines.splice(..self.action_end(), action.to_string().into_bytes());
        self
    }

    fn action(&self) -> Json {
        serde_json::from_slice(&self.lines[..self.action_end()]).expect("the sink writes actions as JSON")
    }

    fn action_end(&self) -> usize {
        self.lines.iter().position(|byte| *byte == b'\n').expect("an action line ends with a newline")
    }

    #[cfg(test)]
    pub(super) fn of_test(origin: Origin, document: u64) -> Self {
        let lines = format!("{}\n", origin.offset).into_bytes();
        Self { lines, document, is_repeatable: true, version_base: None, rejecting_version: None, origin }
    }
}

fn parameters(action: &mut Json) -> &mut Json {
    action.as_object_mut().and_then(|action| action.values_mut().next()).expect("an action has one field")
}
