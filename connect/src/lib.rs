//! The Connect worker: runs connectors that move data between topics and other systems, and answers the REST API of Kafka
//! Connect.
//!
//! ```text
//! source   connector -> transforms -> converters -> producer -> offsets, once the records are acknowledged
//! sink     consumer -> converters -> transforms -> connector -> flush -> commit of the group's offsets
//! ```
//!
//! In reading order: `config` is what a worker is told, `plugins` what it can run and how that is checked, `worker` runs it,
//! `converters`, `transforms` and `predicates` stand between connectors and topics, `secrets` is what configurations refer to,
//! `storage` what a worker remembers, `cluster` how several workers share the work, `rest` how they are asked, `metrics` what they
//! count. Of a cluster it knows the public protocol only.

mod cluster;
mod config;
mod converters;
mod date_format;
mod loggers;
mod metrics;
mod missing_topic;
mod nested_keys;
mod plugins;
mod predicates;
mod rest;
mod secrets;
mod service;
mod storage;
mod transforms;
mod worker;

pub use config::{KEYS as CONFIG_KEYS, WorkerConfig};
pub use plugins::Plugins;
pub use service::{StartError, Worker, WorkerBuilder};
pub use tidemill_access::{Access, Operation, Resource};
