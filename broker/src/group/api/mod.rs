//! The group APIs: translate requests of every version into shard requests, and shard replies into responses.
//!
//! Each API has one file with its `VERSIONS` and `handle`. They reach the shards through a `Coordinator`,
//! which the group service implements, and look up topics through a `TopicView`. They use no sockets, logs or
//! clocks.

pub mod coordinator;
pub mod delete_groups;
pub mod describe_groups;
pub mod find_coordinator;
pub mod heartbeat;
pub mod join_group;
pub mod leave_group;
pub mod list_groups;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
pub mod sync_group;
pub mod topics;
pub mod txn_offset_commit;

#[cfg(test)]
mod tests;
