//! Stream threads: the loop that polls, restores, processes and commits.
//!
//! * `pool` starts and replaces the threads, and `stream_thread` is the loop of one thread.
//! * `tasks`, `assigned_partitions` and `shared_context` hold a thread's tasks and their inputs.
//! * `owned_tasks` follows the rebalances, and `awaited_tasks` shortens the handover of tasks between members.
//! * `fetched`, `backpressure`, `scheduler` and `run_size` decide which records are processed next.
//! * `decoding` deserializes the input of a task in epochs on a second thread.
//! * `record_sender`, `commit_interval` and `overlay_memory` produce the output and decide when to commit.
//! * `shared_threads` and `waiting` multiplex the loops of several applications onto a few OS threads.
//! * `global_thread` updates the global tables.

pub(super) mod assigned_partitions;
mod awaited_tasks;
pub(super) mod backpressure;
pub(super) mod commit_interval;
mod decoding;
pub(super) mod fetched;
pub(super) mod global_thread;
pub(super) mod overlay_memory;
mod owned_tasks;
pub(super) mod pool;
pub(super) mod record_sender;
pub(super) mod run_size;
pub(super) mod scheduler;
pub(super) mod shared_context;
pub(super) mod shared_threads;
pub(super) mod stack;
pub(super) mod stream_thread;
pub(super) mod tasks;
pub(super) mod waiting;
