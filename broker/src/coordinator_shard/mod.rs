//! The runtime shared by the group and transaction coordinators. A shard is the state machine for one
//! partition of a coordinator's internal topic, and a task drives it.
//!
//! ```text
//! handlers -> Shards -> a bounded queue per shard -> ShardTask: a Shard + HeldReplies -> ShardLog
//! ```
//! A shard's state is rebuilt by replaying its partition. A reply is sent only when the high watermark covers
//! every record appended before it.
//!
//! Reading order:
//! * [`step`]: the output of one step of a shard (records and replies);
//! * `record_bytes`: encoding of record keys and values;
//! * [`shard`]: the state machine trait;
//! * [`timers`]: a queue of deadlines;
//! * [`held_replies`]: replies waiting for durability;
//! * [`shard_log`]: the log interface that a shard uses;
//! * `partition_shard_log`: its implementation on a local partition;
//! * `batches`: packs entries into record batches;
//! * `shard_task`: loads a shard, serves requests and reloads after a failed append;
//! * [`partitioning`]: maps an id to its shard;
//! * [`shards`]: owns the tasks and routes requests.

mod batches;
pub mod held_replies;
pub(crate) mod partition_shard_log;
pub mod partitioning;
pub(crate) mod record_bytes;
pub mod shard;
pub mod shard_log;
mod shard_task;
pub mod shards;
pub mod step;
pub mod timers;
