//! The errors of building a topology.

use tidemill_recovery::{Recoverable, Recovery};

/// Why a topology cannot be built.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TopologyError {
    /// Two nodes, or two stores, have the same name.
    #[error("two {kind}s are named {name}: rename one of them")]
    DuplicateName {
        /// `node` or `store`.
        kind: &'static str,
        /// The name.
        name: String,
    },
    /// A name is not valid as part of a Kafka topic name.
    #[error("invalid name {name:?}: use 1 to 249 letters, digits, '.', '_' or '-'")]
    InvalidName {
        /// The name.
        name: String,
    },
    /// A topic is read by two sources.
    #[error("topic {topic} is read by two sources: build both streams on one `stream`")]
    TopicReadTwice {
        /// The topic.
        topic: String,
    },
    /// A topic pattern is not a valid regular expression.
    #[error("{pattern} is not a valid regular expression: {reason}")]
    InvalidPattern {
        /// The pattern.
        pattern: String,
        /// The regex parser's message.
        reason: String,
    },
    /// A serde is needed and none is known.
    #[error(
        "node {node} needs a serde for its {part}, because an operator before it changed the type; pass one with Grouped::with, \
         Materialized::value_serde, Produced::with, Joined::with or StreamJoined::with"
    )]
    NoSerde {
        /// The node that stores or sends the value.
        node: String,
        /// `keys` or `values`.
        part: &'static str,
    },
    /// A stream-table join has a grace period, but its table is not versioned.
    #[error(
        "join {node} has a grace period, which requires a versioned table: use `Materialized::versioned`"
    )]
    GraceWithoutVersions {
        /// The join.
        node: String,
    },
    /// Suppression until window close was requested for a table without windows.
    #[error("node {node} suppresses updates until windows close, but its input table is not windowed")]
    NoWindows {
        /// The node.
        node: String,
    },
    /// A processor names a store that was not added to the topology.
    #[error("node {node} uses unknown store {store}: add it first with `StreamsBuilder::add_state_store`")]
    UnknownStore {
        /// The processor.
        node: String,
        /// The store.
        store: String,
    },
    /// A global store is not a key-value store, the only kind that tasks can read while it is written.
    #[error("store {store} cannot be global: only key-value stores are supported")]
    NotGlobal {
        /// The store.
        store: String,
    },
    /// The topology has no nodes.
    #[error("the topology reads no topic")]
    Empty,
}

impl Recoverable for TopologyError {
    fn recovery(&self) -> Recovery {
        Recovery::Fatal
    }
}
