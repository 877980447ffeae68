//! The JSON Lines format of a history: one event per line.
//!
//! ```text
//! i       event index, increasing
//! t_ns    nanoseconds since the start, never decreasing
//! proc    process ID; a process runs one operation at a time
//! type    invoke | ok | fail (definitely no effect) | info (indeterminate)
//! f       send | poll | txn | assign | subscribe | crash | observe | group
//! mops    ["send", key, [offset or null, value]]   ["poll", {key: [[offset, value], ..]}]
//! ```
//!
//! A key identifies a partition. Each value is sent at most once in the whole history.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The invocation or completion of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Event {
    /// Event index, strictly increasing.
    #[serde(rename = "i")]
    pub index: u64,
    /// Nanoseconds since the start of the history; never decreases.
    #[serde(rename = "t_ns")]
    pub time_ns: u64,
    /// Process ID. A process runs one operation at a time.
    #[serde(rename = "proc")]
    pub process: u64,
    /// Invocation, or the kind of completion.
    #[serde(rename = "type")]
    pub kind: EventKind,
    /// The type of operation.
    #[serde(rename = "f")]
    pub function: Function,
    /// The operation's sends and polls, in order.
    #[serde(rename = "mops", default, skip_serializing_if = "Vec::is_empty")]
    pub micro_operations: Vec<MicroOperation>,
    /// Keys that were rebalanced during the operation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rebalanced: Vec<String>,
    /// The error message, if the operation did not succeed.
    #[serde(rename = "err", default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The keys of an assign or subscribe.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<String>,
    /// The watermarks that an observe operation saw, by key.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub partitions: BTreeMap<String, Watermarks>,
    /// The group state that a group operation fetched or committed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupView>,
}

impl Event {
    /// Creates an event without a payload. The recorder assigns its index and time.
    #[must_use]
    pub fn new(process: u64, kind: EventKind, function: Function) -> Self {
        Self {
            index: 0,
            time_ns: 0,
            process,
            kind,
            function,
            micro_operations: Vec::new(),
            rebalanced: Vec::new(),
            error: None,
            keys: Vec::new(),
            partitions: BTreeMap::new(),
            group: None,
        }
    }
}

/// The invocation or outcome of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EventKind {
    /// The operation starts.
    Invoke,
    /// The operation succeeded.
    Ok,
    /// The operation definitely had no effect.
    Fail,
    /// The outcome is indeterminate.
    Info,
}

/// The type of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Function {
    /// Independent sends outside a transaction.
    Send,
    /// Polls outside of a transaction.
    Poll,
    /// Sends and polls in one transaction: all or nothing.
    Txn,
    /// Manually assigns exactly these keys to the process, which may also change its positions.
    Assign,
    /// Subscribes the process to the keys that its consumer group assigns.
    Subscribe,
    /// The process's client stops without a clean shutdown.
    Crash,
    /// Reads the watermarks of partitions.
    Observe,
    /// Fetches or commits a group's offsets, or records a member's assignment.
    Group,
}

/// A send or a poll inside an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Form", into = "Form")]
pub enum MicroOperation {
    /// One value sent to one key.
    Send {
        /// The target partition.
        key: String,
        /// The acknowledged offset, if any.
        offset: Option<i64>,
        /// The unique value.
        value: u64,
    },
    /// The offsets and values that a poll returned, by key, in arrival order.
    Poll(Returned),
}

/// The offsets and values that a poll returned, by key, in arrival order.
type Returned = BTreeMap<String, Vec<(i64, u64)>>;

/// The JSON array form of a micro-operation. The length distinguishes the variants.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Form {
    Send(SendTag, String, (Option<i64>, u64)),
    Poll(PollTag, Returned),
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum SendTag {
    Send,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum PollTag {
    Poll,
}

impl From<Form> for MicroOperation {
    fn from(form: Form) -> Self {
        match form {
            Form::Send(SendTag::Send, key, (offset, value)) => Self::Send { key, offset, value },
            Form::Poll(PollTag::Poll, returned) => Self::Poll(returned),
        }
    }
}

impl From<MicroOperation> for Form {
    fn from(operation: MicroOperation) -> Self {
        match operation {
            MicroOperation::Send { key, offset, value } => Self::Send(SendTag::Send, key, (offset, value)),
            MicroOperation::Poll(returned) => Self::Poll(PollTag::Poll, returned),
        }
    }
}

/// The observed watermarks of one partition. Unobserved ones are `None`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Watermarks {
    /// First offset that the log still holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_start: Option<i64>,
    /// Last stable offset: where the oldest open transaction begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_stable: Option<i64>,
    /// High watermark: the exclusive end of the records visible to consumers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub high_watermark: Option<i64>,
    /// Exclusive end of the log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_end: Option<i64>,
    /// Epoch of the partition's leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_epoch: Option<i32>,
}

/// A consumer group's state, as seen by a member or an external client.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GroupView {
    /// Name of the group.
    pub id: String,
    /// The member that owns or commits; empty for an external client.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub member: String,
    /// Generation of the group.
    pub generation: i64,
    /// Keys that the member owns in this generation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub owned: Vec<String>,
    /// Committed offsets, as stored by the member or as fetched.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub offsets: BTreeMap<String, i64>,
}
