//! What is to be run: a graph of nodes, cut into sub-topologies that share nothing but topics.
//!
//! `graph` is what the DSL adds to, `node` what it adds, `sub_topology` the cut, `plan` the finished, immutable plan
//! and `describe` its text form, in `java_order`; `mermaid` draws it. `optimization` says which topics and stores it does
//! without; `topic_pattern` is for topics that are not known by name yet. Building a topology runs nothing; running changes no
//! topology.

mod describe;
mod error;
mod graph;
mod java_order;
mod mermaid;
mod node;
mod optimization;
mod plan;
mod sub_topology;
mod topic_pattern;

pub use error::TopologyError;
pub use optimization::Optimization;
pub use plan::Topology;

pub(crate) use graph::TopologyGraph;
pub(crate) use node::{NodeRole, NodeSetup, SourceChangelog, SourceRow, StoreFactory, StoreSpec, TopicName};
pub(crate) use sub_topology::SubTopology;
pub(crate) use topic_pattern::TopicPattern;
