//! The client's view of the cluster: metadata, connections and coordinators.
//!
//! * `calls`: the handle that producers, consumers and admin clients hold;
//! * `metadata`, `refresh`: the metadata snapshot and its background refresh;
//! * `brokers`, `shared`: the connections of one client, and those shared between clients;
//! * `coordinator`: discovery of group and transaction coordinators;
//! * `failures`: recently unreachable brokers.

mod brokers;
mod calls;
mod coordinator;
mod failures;
mod metadata;
mod refresh;
mod shared;

pub(crate) use brokers::Lane;
pub(crate) use calls::Cluster;
pub(crate) use coordinator::{
    CoordinatorCall, CoordinatorError, CoordinatorLink, CoordinatorOf, find_coordinator,
};
pub use metadata::{BrokerMetadata, Metadata, PartitionMetadata, TopicMetadata};
pub use shared::SharedConnections;
