//! The classic rebalance protocol of one group.
//!
//! ```text
//!            first join            all joined, or timeout           the leader syncs
//!   Empty ----------------> Preparing ---------------> Completing ------------------> Stable
//!     ^                     Rebalance  generation + 1   Rebalance                       |
//!     |  no members left     |   ^  ^                       |                           |
//!     +----------------------+   |  +-----------------------+---------------------------+
//!                                +-- a member joins, leaves, dies or changes its protocols
//! ```
//! JoinGroup requests are parked until the generation forms. SyncGroup requests are parked until the leader,
//! one of the members, sends the assignment. The group's metadata record is written when the group is
//! created, when the leader assigns, when a static member is replaced in a stable group (KIP-345), and when
//! the group becomes empty.
//!
//! A generation consists of the members that rejoined before the rebalance timeout, and of the static members
//! whose sessions have not expired. Its leader is always a member that rejoined. SyncGroup and Heartbeat
//! requests of another generation are rejected, so a member gets only the assignment of the current one.
//!
//! Reading order: `members`, `state`, `join` (KIP-394, KIP-345, KIP-814), `rebalance`, `sync`, `heartbeat`,
//! `leave`, `persistence`, `description`, `upgrade`.

mod description;
mod heartbeat;
mod join;
mod leave;
mod members;
mod persistence;
mod rebalance;
mod state;
mod sync;
mod upgrade;

pub(super) use description::filtered;
pub(super) use join::{Join, UNKNOWN_MEMBER_ID};
pub(super) use members::ClassicMember;
pub(super) use state::CONSUMER_PROTOCOL_TYPE;
pub use state::{ClassicGroup, GroupState, OffsetRetention};
pub(super) use upgrade::ClassicProfile;
