//! Runs a topology in epochs: one task reads all partitions, and readers see its state only at cuts.
//!
//! `Topology::in_epochs` enables this for a topology. `progress` decides how far the task processes and when it commits, and `output`
//! publishes the cuts of the topic that it writes. `state::query::snapshots` keeps the state at the recent cuts for readers.

mod output;
mod progress;

pub(crate) use output::{CommitCut, CutOutput, cut_topic_plan};
pub(crate) use progress::EpochProgress;
