//! Runs a topology against a Kafka cluster.
//!
//! * `application` is the entry point; `config` holds its settings and `status` its observable state.
//! * `startup` prepares it, `deployed` checks its topology against the previous one, and `local_state` its stores on disk.
//! * `topics` resolves and creates the topics, and `assignor` distributes the tasks over the consumer group.
//! * Each `thread` runs its share of the tasks (`task`) after `restore` has rebuilt their state.
//! * `alignment` keeps the tasks at similar event times.
//! * `shared_runtime` lets the applications of one process share threads and memory.
//! * `errors` and `metrics` report failures and throughput.

mod alignment;
mod application;
mod assignor;
mod config;
mod deployed;
mod epochs;
mod errors;
mod local_state;
mod metrics;
mod restore;
mod shared_runtime;
mod startup;
mod status;
mod task;
mod thread;
mod topics;

pub use application::Application;
pub use assignor::StateHost;
pub use config::{DeserializationExceptionHandler, KEYS as CONFIG_KEYS, ProcessingGuarantee, StreamsConfig};
pub use deployed::{
    DeployedApplication, DeployedState, DeployedTopology, DeploymentReadError, StateStorage,
    TOPOLOGY_CHECK_KEY, topology_topic,
};
pub use errors::kinds::{RunError, StartError, ThreadError};
pub use errors::uncaught::{ThreadFailureHandler, ThreadFailureResponse};
pub use metrics::node_counts::TopicRecords;
pub use restore::expired_changelogs::ExpiredChangelog;
pub use restore::progress::{RestoreProgress, RestoringStore};
pub use shared_runtime::SharedRuntime;
pub use status::ApplicationState;
pub use thread::stack::THREAD_STACK_BYTES;
pub use topics::guard::{PositionResponse, SourcePosition, TopicGuard};
pub use topics::offset_backup::{
    BackupMismatch, OFFSET_BACKUP_KEY, check_offset_backup, offset_backup_topic,
};
pub use topics::purge::CHANGELOG_PURGE_KEY;

pub(crate) use assignor::GroupView;
pub(crate) use errors::undecodable::Undecodable;
pub(crate) use metrics::collector::MetricsCollector;
pub(crate) use task::global_tables::GlobalTables;
pub(crate) use task::state::{StateLocation, TaskState};
pub(crate) use task::stream_task::{Task, TaskOptions};
pub(crate) use topics::internal::TopicPlan;
