//! A shard of the group coordinator: every group and offset of one partition of `__consumer_offsets`.
//!
//! ```text
//! request, now, random --> GroupShard --> records to append, replies to hold until they are durable
//! ```
//! The shard applies its records as it generates them. If the append fails, the shard task discards the
//! shard, fails pending requests with COORDINATOR_NOT_AVAILABLE, and loads a new shard from the log.
//!
//! Reading order: `request` (request types), `shard` (dispatch, timers, loading), `membership` (member
//! requests), `migration` (changes of the protocol), `commits` (offsets), `transactions` (offsets pending a
//! marker), `administration` (describe, delete, expiry).

mod administration;
mod any_group;
mod commits;
mod membership;
mod migration;
mod request;
mod shard;
#[cfg(test)]
mod tests;
mod transactions;

pub use request::GroupRequest;
pub use shard::GroupShard;
pub(super) use shard::RequestInputs;
