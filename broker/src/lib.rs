//! A single-node broker that speaks the Kafka protocol.
//!
//! ```text
//! network -> handlers -> partition -> tidemill-log
//!                     -> catalog     (metadata, stored in __cluster_metadata-0)
//!                     -> group       (group coordinator, stored in __consumer_offsets)
//!                     -> transaction (transaction coordinator, stored in __transaction_state)
//!  network, handlers  -> security    (TLS, SASL, ACL policy, quotas)
//!  group, transaction -> coordinator_shard   (runs a coordinator's state machine over its log)
//! ```
//!
//! [`Broker::start`] runs a broker inside the current process, configured by a [`BrokerConfig`].

mod broker;
mod broker_state;
mod catalog;
pub mod config;
pub mod coordinator_shard;
mod data_dir;
mod disk_space;
mod error_chain;
pub mod fetch_session;
pub mod group;
mod handlers;
mod http;
mod metrics;
mod network;
mod opening;
mod partition;
mod security;
mod transaction;

pub use broker::{Broker, StartError};
pub use config::broker_config::BrokerConfig;
pub use data_dir::DataDirError;
pub use disk_space::FULL_DISK_BYTES;
