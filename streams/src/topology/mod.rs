//! The topology: a graph of processor nodes, split into sub-topologies that are connected only by topics.
//!
//! The DSL adds `node`s to the mutable `graph`. Building it yields the immutable `plan`, split by
//! `sub_topology`, or an `error`. `describe` prints it like Kafka Streams (with `java_order`), and `mermaid`
//! draws it. `optimization` selects the topology optimizations, and `topic_pattern` resolves pattern
//! subscriptions. `lineage` follows records through repartition topics. `epoch_options` makes a topology run in epochs.

mod describe;
mod epoch_options;
mod error;
mod graph;
mod java_order;
mod lineage;
mod mermaid;
mod node;
mod optimization;
mod plan;
mod sub_topology;
mod topic_pattern;

pub use epoch_options::{EpochOptions, EpochOutput};
pub use error::TopologyError;
pub use optimization::Optimization;
pub use plan::Topology;

pub(crate) use graph::TopologyGraph;
pub(crate) use node::{
    NodeRole, NodeSetup, RecordFormats, SourceChangelog, SourceRow, StoreFactory, StoreSpec, TopicName,
};
pub(crate) use sub_topology::SubTopology;
pub(crate) use topic_pattern::TopicPattern;
