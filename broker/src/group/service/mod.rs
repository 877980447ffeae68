//! Runs one group shard per partition of `__consumer_offsets`.
//!
//! `group_shard` adapts a shard to `coordinator_shard`; `groups` is the service.

mod group_shard;
mod groups;
mod served_shard;
#[cfg(test)]
mod tests;

pub use groups::GroupService;
