//! The consumer rebalance protocol (KIP-848), in which the coordinator computes the assignment.
//!
//! ```text
//! members or topics change --> group epoch + 1 --> target assignment --> each member converges with its own heartbeats:
//!                                                                        it revokes, takes the epoch, gets freed partitions
//! ```
//! A partition is assigned to a member only after its previous owner has revoked it or was removed.
//!
//! While an application changes its protocol, the group also has classic members. They converge in the same way.
//!
//! Reading order: `member`, `assignor`, `group`, `heartbeat`, `leave`, `records`, `description`; then for classic
//! members `classic_payloads`, `classic_members`, `migration`.

mod assignor;
mod classic_members;
mod classic_payloads;
mod description;
mod group;
mod heartbeat;
mod leave;
mod member;
mod migration;
pub(super) mod records;
#[cfg(test)]
mod tests;

pub(crate) use assignor::Assignor;
pub(super) use classic_members::ClassicContext;
pub(super) use description::{describe, describe_as_classic, list};
pub(super) use group::ConsumerGroup;
pub(crate) use heartbeat::{Heartbeat, HeartbeatError};
pub(super) use migration::UpgradeError;
