//! The group coordinator: membership of consumer groups and their committed offsets.
//!
//! Everything except [`service`] is a state machine without I/O: it takes requests and the time, and returns
//! records to append and replies to send. The state is rebuilt by replaying `__consumer_offsets`. A reply is
//! sent only when the high watermark covers every record appended before it.
//!
//! Reading order:
//! * [`turn`]: the context and output of one step (records, replies, timers);
//! * [`classic_group`]: the classic rebalance protocol;
//! * `consumer_group`: the consumer rebalance protocol (KIP-848);
//! * [`offsets`]: committed offsets;
//! * [`pending_offsets`]: offsets of open transactions;
//! * [`records`]: the record format of `__consumer_offsets`;
//! * [`timers`]: timer keys;
//! * [`coordinator`]: a shard, which holds all groups of one partition of `__consumer_offsets`;
//! * [`api`]: the group APIs in all their versions;
//! * [`service`]: runs the shards on [`crate::coordinator_shard`];
//! * `offsets_topic`: the definition of `__consumer_offsets`.

pub mod api;
pub mod classic_group;
pub(crate) mod consumer_group;
pub mod coordinator;
pub mod offsets;
pub(crate) mod offsets_topic;
pub mod pending_offsets;
pub mod records;
pub mod service;
pub mod timers;
pub mod turn;
