//! The Connect worker: runs connectors that copy data between topics and external systems, and serves the
//! Kafka Connect REST API.
//!
//! ```text
//! source   connector -> transforms -> converters -> producer -> offsets, once the records are acknowledged
//! sink     consumer -> converters -> transforms -> connector -> flush -> commit of the group's offsets
//! ```
//!
//! In reading order: `config` is the worker configuration, `plugins` lists the available connectors and
//! validates their configurations, and `worker` runs them. `converters`, `transforms` and `predicates`
//! process records between connectors and topics. `secrets` masks secrets, `storage` persists configurations,
//! offsets and statuses, and `cluster` distributes tasks among workers. `rest` serves the API, and `metrics`
//! the Prometheus endpoint. The worker uses only the public Kafka protocol.

mod cluster;
mod config;
mod converters;
mod date_format;
mod loggers;
mod manual;
mod metrics;
mod missing_topic;
mod nested_keys;
mod overrides;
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
