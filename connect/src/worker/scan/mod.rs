//! Reads whole topics in bounded memory, for repairs and comparisons.
//!
//! `topic` reads ranges of records, `newest` finds the last row, and `events` interprets the change events of a captured table.

pub(super) mod events;

mod newest;
mod topic;

pub(super) use topic::TopicScan;
