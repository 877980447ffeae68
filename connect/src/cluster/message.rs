//! The JSON messages that workers exchange in the subscription and assignment user data of a rebalance.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::storage::TaskId;

/// A worker's subscription, which the leader reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Subscription {
    /// The tasks that are running on the worker or are assigned to it.
    pub(super) tasks: BTreeSet<TaskId>,
    /// The address of its REST API; version 0.1.0 does not send it.
    #[serde(default)]
    pub(super) address: Option<String>,
}

/// The leader's assignment for one worker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Assignment {
    /// The `host:port` of the leader's REST API.
    pub(super) leader: String,
    /// All tasks assigned to the worker.
    pub(super) tasks: BTreeSet<TaskId>,
    /// Tasks that stay unassigned in this generation; version 0.1.0 does not send them.
    #[serde(default)]
    pub(super) unassigned: BTreeSet<TaskId>,
}

/// Serializes a message.
pub(super) fn encode(message: &impl Serialize) -> Bytes {
    serde_json::to_vec(message).expect("strings and numbers serialize to JSON").into()
}

/// Deserializes a message; returns `None` if it is missing or malformed.
pub(super) fn decode<'a, T: Deserialize<'a>>(bytes: Option<&'a Bytes>) -> Option<T> {
    serde_json::from_slice(bytes?).ok()
}
