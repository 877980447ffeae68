//! A broker that speaks the Kafka protocol, standalone or in a cluster.
//!
//! ```text
//! network -> handlers -> partition -> tidemill-log
//!                     -> catalog     (metadata, stored in __cluster_metadata-0)
//!                     -> group       (group coordinator, stored in __consumer_offsets)
//!                     -> transaction (transaction coordinator, stored in __transaction_state)
//!  network, handlers  -> security    (TLS, SASL, ACL policy, quotas)
//!  group, transaction -> coordinator_shard   (runs a coordinator's state machine over its log)
//!  in a cluster:  cluster -> controller -> quorum;  replication -> partition;  all through peer
//! ```
//!
//! [`Broker::start`] runs a broker inside the current process, configured by a [`BrokerConfig`].

mod broker;
mod broker_state;
mod catalog;
mod cluster;
pub mod config;
mod controller;
pub mod coordinator_shard;
mod coordinators;
mod data_dir;
mod disk;
mod environment;
mod error_chain;
pub mod fetch_session;
pub mod group;
mod handlers;
mod http;
mod json_file;
mod metrics;
mod network;
mod opening;
mod partition;
mod peer;
pub mod placement;
mod quorum;
mod readiness;
mod replication;
mod security;
#[cfg(test)]
mod simulation;
pub mod storage;
mod tasks;
mod transaction;

pub use broker::{Broker, StartError};
pub use config::broker_config::BrokerConfig;
pub use data_dir::DataDirError;
pub use disk::space::FULL_DISK_BYTES;
