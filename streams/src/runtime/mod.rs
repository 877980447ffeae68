//! Running a topology.
//!
//! A task (`task`) owns the queues of its source partitions (`partition_queue`), its state (`task_state`) and one processor
//! per node (`nodes`, `operator`). It chooses runs of records (`run`) by the timestamps at the heads of its queues and drives
//! them through its processors, which exchange owned runs; `progress` says what time each record of a run has, `punctuation`
//! when processors are called without one. Tasks do no I/O but their state's: what they send is collected (`output`) for
//! whoever drives them. `global_tables` are read by all tasks; in an
//! application `global_thread` keeps them up to date.
//!
//! An `application` looks for the topics it reads (`source_topics`), creates its own (`internal_topics`) or checks them
//! (`topic_checks`), and starts threads (`threads`; `uncaught` says what happens when one fails). A thread (`stream_thread`) polls
//! and drives its tasks (`thread_tasks`; `surroundings` is what those of all threads share, `overlay_memory` what they may hold), which it opens (`pending_tasks`) and
//! restores from their `changelogs` first (`restore`, with `restored_rows` and `restore_progress`); what they send goes through
//! `record_sender`. `assigned_partitions` are what they read, `fetched` is what they poll, `pace` and `fetch_flow` keep their
//! queues short, `purge` the topics between them, `commit_pace` says when they commit, `undecodable` is what
//! becomes of records that cannot be read, `partition_time` what is committed beside offsets.
//!
//! Whether an application goes on without a record that cannot be processed or sent, its `failure_handlers` say. `failed_records` is
//! how a task does so, `failed_tasks` how one begins again for it, `sent_records` what a cluster may refuse, `dead_letter` what is kept of
//! them all. `drop_log` warns about every dropped record.
//!
//! `scheduler` gives the tasks of a thread their turns; `alignment` keeps them at the same event time.
//!
//! Applications of a process may have a `shared_runtime`: then their threads take turns on `shared_threads`. `waiting` is what
//! belongs to a thread that waits, whether it shares or not.
//!
//! `assignor` decides who of the group has which task, for which it needs the ends of the changelogs. `config` is what the
//! user says, `status` what the outside sees, and `figures` what Prometheus does, with the counts of `metrics` and
//! `node_counts`.

mod alignment;
mod application;
mod assigned_partitions;
mod assignor;
mod changelogs;
mod commit_pace;
mod config;
mod dead_letter;
mod drop_log;
mod error;
mod failed_records;
mod failed_tasks;
mod failure_handlers;
mod fetch_flow;
mod fetched;
mod figures;
mod global_tables;
mod global_thread;
mod internal_topics;
mod metrics;
mod node_counts;
mod nodes;
mod operator;
mod output;
mod overlay_memory;
mod pace;
mod partition_queue;
mod partition_time;
mod pending_tasks;
mod progress;
mod punctuation;
mod purge;
mod record_sender;
mod restore;
mod restore_progress;
mod restored_rows;
mod run;
mod scheduler;
mod sent_records;
mod shared_runtime;
mod shared_threads;
mod source_topics;
mod status;
mod stream_thread;
mod surroundings;
mod task;
mod task_state;
mod thread_tasks;
mod threads;
mod topic_checks;
mod uncaught;
mod undecodable;
mod waiting;

pub use application::Application;
pub use assignor::StateHost;
pub use config::{DeserializationExceptionHandler, KEYS as CONFIG_KEYS, ProcessingGuarantee, StreamsConfig};
pub use drop_log::DroppedRecord;
pub use error::{ProcessError, StartError, TaskError, ThreadError};
pub use failure_handlers::{RecordFailureHandler, RecordFailureResponse};
pub use metrics::TaskMetrics;
pub use punctuation::{PunctuationId, PunctuationType};
pub use restore_progress::RestoreProgress;
pub use shared_runtime::SharedRuntime;
pub use status::ApplicationState;
pub use uncaught::{ThreadFailureHandler, ThreadFailureResponse};

pub(crate) use assignor::GroupView;
pub(crate) use drop_log::{DropListener, DropLog, DropReason};
pub(crate) use failure_handlers::FailureHandlers;
pub(crate) use figures::Figures;
pub(crate) use global_tables::GlobalTables;
pub(crate) use internal_topics::TopicPlan;
pub(crate) use operator::{Operator, OperatorContext, RunProcessor, erased};
pub(crate) use output::{OutgoingRecord, Placement};
pub(crate) use partition_queue::{
    PartitionQueue, QueueError, SourceRecord, SourceSerdes, TimestampExtractor, TypedQueue,
};
pub(crate) use task::{Task, TaskOptions};
pub(crate) use task_state::{StateLocation, TaskState, TaskStores};
pub(crate) use undecodable::Undecodable;
