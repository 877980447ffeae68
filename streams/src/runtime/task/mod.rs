//! A stream task: one sub-topology for one partition of its source topics.
//!
//! `inputs` queues records, `stream_task` picks the next `source_queue` by timestamp, `nodes` passes its records through the processors, and `state`
//! owns the stores. A task does no network I/O; its thread sends the output. `global_tables` are shared by all
//! tasks, and `partition_time` encodes the event time that is committed with each offset. `delays` keeps asynchronous
//! operators from changing results.

mod delays;
mod epoch_input;
pub(super) mod global_tables;
mod inputs;
pub(super) mod nodes;
pub(super) mod partition_time;
pub(crate) mod source_queue;
pub(super) mod state;
pub(super) mod stream_task;
