//! What can be wrong with a topology.

use tidemill_recovery::{Recoverable, Recovery};

/// Why a topology cannot be built.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TopologyError {
    /// Two nodes, or two stores, have the same name.
    #[error("two {kind}s are named {name}: give one of them another name")]
    DuplicateName {
        /// `node` or `store`.
        kind: &'static str,
        /// The name.
        name: String,
    },
    /// A name that Kafka does not allow in a topic's name.
    #[error("{name:?} is not a legal name: 1 to 249 of a-z A-Z 0-9 . _ -")]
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
    /// A pattern for topics is no regular expression.
    #[error("{pattern} is no regular expression: {reason}")]
    InvalidPattern {
        /// The pattern.
        pattern: String,
        /// What is wrong with it.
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
    /// A join is to wait for a table that cannot tell what it was.
    #[error("join {node} has a grace period: the table must keep versions, see `Materialized::versioned`")]
    GraceWithoutVersions {
        /// The join.
        node: String,
    },
    /// Final results are asked of a table without windows.
    #[error("node {node} waits until windows close: the table before it has none")]
    NoWindows {
        /// The node.
        node: String,
    },
    /// A processor is to be connected with a store that is not there.
    #[error("node {node} is connected with store {store}, which is not there: add it before")]
    UnknownStore {
        /// The processor.
        node: String,
        /// The store.
        store: String,
    },
    /// A global store is of a kind that others cannot read while it is written.
    #[error("store {store} cannot be global: it must have one value for each key")]
    NotGlobal {
        /// The store.
        store: String,
    },
    /// Nothing to run.
    #[error("the topology reads no topic")]
    Empty,
}

impl Recoverable for TopologyError {
    fn recovery(&self) -> Recovery {
        Recovery::Fatal
    }
}
