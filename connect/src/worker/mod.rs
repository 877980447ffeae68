//! Runs connectors and their tasks.
//!
//! The REST handlers call the `herder` (Kafka Connect's term). Its operations are in `changes`, `offsets`,
//! `kept_offsets` and `preview`, and its errors in `request_error`. The stored configuration drives
//! everything: the leader generates task configurations (`task_generation`), and each worker runs its assigned
//! tasks (`running_tasks`).
//!
//! A task gets its configuration from `task_job` and runs as a `source_task` or `sink_task` on its own thread
//! (`task_thread`), supervised by `running_task`. `task_error` defines its errors and `task_metrics` its
//! metrics. `conversion` applies transforms and converters.
//!
//! Source records are sent by `output`, and their offsets are committed by `source_commit` or, with
//! exactly-once support, `source_transactions`. `topics` tracks a task's topics and creates them according to
//! `topic_rules`.
//!
//! `error_policy` handles records that cannot be converted, and `errant` the records that a sink cannot
//! write. Both send skipped records to `dead_letters`; `source_dead_letter` serializes source records for it.

mod changes;
mod conversion;
mod dead_letters;
mod errant;
mod error_policy;
mod herder;
mod kept_offsets;
mod offsets;
mod output;
mod preview;
mod request_error;
mod running_task;
mod running_tasks;
mod sink_task;
mod source_commit;
mod source_dead_letter;
mod source_task;
mod source_transactions;
mod task_error;
mod task_generation;
mod task_job;
mod task_metrics;
mod task_thread;
mod topic_rules;
mod topics;

pub(crate) use error_policy::KEYS as ERROR_KEYS;
pub(crate) use herder::Herder;
pub(crate) use offsets::OffsetChange;
pub(crate) use request_error::RequestError;
pub(crate) use source_transactions::KEYS as SOURCE_KEYS;
pub(crate) use task_error::explain;
pub(crate) use task_metrics::{TaskCounts, TaskMetrics};
pub(crate) use topic_rules::TopicRules;
