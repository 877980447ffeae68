//! Distributed mode: workers with the same `group.id` share the tasks of all connectors.
//!
//! The workers form a group with the protocol type `connect`. The leader of each generation assigns the tasks
//! and applies all connector changes. A task moves only after its previous worker has stopped it.
//!
//! `planner` computes assignments without I/O, `member` handles this worker's membership, and `message`
//! defines the rebalance messages.

mod member;
mod message;
mod planner;
#[cfg(test)]
mod planner_tests;

pub(crate) use member::GroupMember;
