//! Runs connectors and their tasks.
//!
//! The REST handlers call the `herder` (Kafka Connect's term). Its operations are in `changes`, `offsets`,
//! `kept_offsets` and `preview`, and its errors in `request_error`. The stored configuration drives
//! everything: the leader generates task configurations (`task_generation`), and each worker runs its assigned
//! tasks (`running_tasks`).
//!
//! A task gets its configuration from `task_job` and runs as a `source` or `sink` on its own thread (`task_thread`),
//! supervised by `running_task`. `task_error` defines its errors, `task_health` its other problems, and
//! `task_metrics` its metrics. `conversion` applies transforms and converters, and `active_topics` tracks the
//! task's topics.
//!
//! `error_policy` handles records that cannot be converted or written, and sends them to `dead_letters`.
//!
//! `verify` compares a connector's topics with its tables, and `scan` reads whole topics for that and for repairs.

mod active_topics;
mod changes;
mod conversion;
mod dead_letters;
mod error_policy;
mod herder;
mod kept_offsets;
mod offsets;
mod preview;
mod request_error;
mod running_task;
mod running_tasks;
mod scan;
mod sink;
mod source;
mod task_error;
mod task_generation;
mod task_health;
mod task_job;
mod task_metrics;
mod task_thread;
mod verify;

pub(crate) use error_policy::KEYS as ERROR_KEYS;
pub(crate) use herder::{Herder, WorkerAddress};
pub(crate) use offsets::OffsetChange;
pub(crate) use request_error::RequestError;
pub(crate) use sink::KEYS as SINK_KEYS;
pub(crate) use source::{KEYS as SOURCE_KEYS, TopicRules, expiry_warning};
pub(crate) use task_error::explain;
pub(crate) use task_metrics::{TaskCounts, TaskMetrics};
