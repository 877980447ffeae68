//! The consumer rebalance protocol (KIP-848), in which the coordinator computes the assignment.
//!
//! ```text
//! members or topics change --> group epoch + 1 --> target assignment --> each member converges with its own heartbeats:
//!                                                                        it revokes, takes the epoch, gets freed partitions
//! ```
//! A partition is assigned to a member only after its previous owner has revoked it or was removed.
//!
//! Reading order: `member`, `assignor`, `group`, `heartbeat`, `records`, `description`.

mod assignor;
mod description;
mod group;
mod heartbeat;
mod member;
pub(super) mod records;
#[cfg(test)]
mod tests;

pub(crate) use assignor::Assignor;
pub(super) use description::{describe, describe_as_classic, list};
pub(super) use group::ConsumerGroup;
pub(crate) use heartbeat::{Heartbeat, Refusal};
