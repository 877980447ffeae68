//! Client configuration with Java's key names, parsed here into typed values.
//!
//! `keys` declares the keys, `properties` loads files and defines errors and warnings, and `connection` holds
//! the settings common to all clients. `producer`, `consumer` and `admin` hold the settings of each client.

mod admin;
mod connection;
mod consumer;
pub mod keys;
mod producer;
mod properties;

pub use admin::AdminConfig;
pub use connection::ConnectionConfig;
pub use consumer::{AssignorChoice, AutoOffsetReset, ConsumerConfig, IsolationLevel};
pub use producer::{Acks, PartitionerChoice, ProducerConfig};
pub use properties::{ConfigError, ConfigWarning, Properties, WarningReason, load_properties};
