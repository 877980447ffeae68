//! The record of the deployed topology, against which each start is checked.
//!
//! `description` lists the state of a topology, and `topic` keeps that list on the cluster. `changes` compares two lists,
//! and `check` rejects or reports the changes that affect existing data. `members` knows which group members have closed.

mod changes;
mod check;
mod description;
mod members;
mod topic;

pub use check::TOPOLOGY_CHECK_KEY;
pub use description::{DeployedState, DeployedTopology, StateStorage};
pub use topic::{DeployedApplication, DeploymentReadError, topology_topic};

pub(super) use check::CheckedTopology;
pub(super) use members::remove_closed_members;
pub(super) use topic::note_closed_member;
