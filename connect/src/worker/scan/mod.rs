//! Reads whole topics in bounded memory, for repairs and comparisons.
//!
//! `topic` reads ranges of records, `sorter` sorts more entries than fit into memory, and `events` interprets
//! the change events of a captured table.

pub(super) mod events;
mod sorter;
mod topic;

pub(super) use sorter::Sorter;
pub(super) use topic::TopicScan;
