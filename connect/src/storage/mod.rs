//! The worker's persistent state, in Kafka Connect's formats: configurations (`config_topic`,
//! `config_state`), source offsets (`offset_topic`) and statuses (`status_topic`). `ownership` keeps other workers
//! out of them.
//!
//! Each store is a `table`, whose state is built by replaying key-value entries. A `topic_table` is backed by
//! a compacted topic that all workers consume. A standalone worker uses a `local_table`, with `java_map` as
//! its file format.

mod config_state;
mod config_topic;
mod java_map;
mod local_table;
mod offset_topic;
mod ownership;
mod status_topic;
mod table;
mod topic_table;

pub(crate) use config_state::{RestartRequest, StoredConnector, TargetState, TaskId};
pub(crate) use config_topic::ConfigTopic;
pub(crate) use offset_topic::OffsetTopic;
pub(crate) use ownership::StorageOwner;
pub(crate) use status_topic::{Status, StatusTopic, TaskState};
pub(crate) use table::StorageError;
