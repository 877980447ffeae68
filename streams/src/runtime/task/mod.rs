//! A stream task: one sub-topology for one partition of its source topics.
//!
//! `stream_task` picks the next `source_queue` by timestamp, `nodes` passes its records through the processors, and `state`
//! owns the stores. A task does no network I/O; its thread sends the output. `global_tables` are shared by all
//! tasks, and `partition_time` encodes the event time that is committed with each offset. `delays` keeps asynchronous
//! operators from changing results.

mod delays;
pub(super) mod global_tables;
pub(super) mod nodes;
pub(super) mod partition_time;
mod source_queue;
pub(super) mod state;
pub(super) mod stream_task;
