//! What workers tell each other when the group rebalances, as JSON.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::storage::TaskId;

/// What a worker tells the leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Report {
    /// What it runs, or was told to.
    pub(super) tasks: BTreeSet<TaskId>,
    /// The address of its REST API; version 0.1.0 does not send it.
    #[serde(default)]
    pub(super) address: Option<String>,
}

/// What the leader tells a worker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Order {
    /// Where the leader's REST API is, `host:port`.
    pub(super) leader: String,
    /// All that it is to run.
    pub(super) tasks: BTreeSet<TaskId>,
    /// Tasks that no worker is to run in this generation; version 0.1.0 does not send them.
    #[serde(default)]
    pub(super) unassigned: BTreeSet<TaskId>,
}

/// Writes a message.
pub(super) fn encode(message: &impl Serialize) -> Bytes {
    serde_json::to_vec(message).expect("names and numbers can be written as JSON").into()
}

/// Reads a message; nothing if it is none.
pub(super) fn decode<'a, T: Deserialize<'a>>(bytes: Option<&'a Bytes>) -> Option<T> {
    serde_json::from_slice(bytes?).ok()
}
