//! Errors of REST requests, with Kafka Connect's messages where it has an equivalent.

use crate::storage::StorageError;

/// The reason why a request failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    #[error("Connector {connector} not found")]
    UnknownConnector { connector: String },
    #[error("Task {task} of connector {connector} not found")]
    UnknownTask { connector: String, task: usize },
    #[error("Connector {connector} already exists")]
    Exists { connector: String },
    #[error(
        "Connector configuration is invalid and contains the following {} error(s):\n{}\nYou can also find the above list of \
         errors at the endpoint `/connector-plugins/{{connectorType}}/config/validate`", .errors.len(), .errors.join("\n")
    )]
    Invalid { errors: Vec<String> },
    #[error("Connector {connector} must be in the STOPPED state before its offsets can be modified")]
    NotStopped { connector: String },
    #[error("{reason}")]
    BadRequest { reason: String },
    #[error("cannot preview the connector: {reason}")]
    Preview { reason: String },
    #[error("{what} is disabled; see the worker's {key} setting")]
    Disabled { what: &'static str, key: &'static str },
    #[error(
        "Cannot complete request momentarily due to no known leader URL, likely because a rebalance was underway."
    )]
    NoLeader,
    #[error("Cannot complete request because of a conflicting operation (e.g. worker rebalance)")]
    NotLeader,
    #[error("cannot forward the request to the leader at {leader}: {reason}")]
    Forward { leader: String, reason: String },
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("cannot read or alter the consumer group offsets of connector {connector}: {reason}")]
    Group { connector: String, reason: String },
    #[error(
        "cannot alter the consumer group offsets of connector {connector}: {reason}; any offsets stored in \
         the target system are already altered, so send the request again"
    )]
    GroupBehind { connector: String, reason: String },
    #[error("connector {connector} cannot alter the offsets stored in its target system: {reason}")]
    KeptOffsets { connector: String, reason: String },
}
