//! Cuts: one offset per partition, at which topics hold one committed state of their source.
//!
//! A source connector or a materialized view publishes its cuts in a topic of its own. A reader that commits only at cuts
//! never shows a part of a transaction. The records of the topics stay as they are, so other readers need not know of cuts.
//!
//! `record` has the format. A `follower` reads all cut topics of a cluster into a `history`, from which a `selector`
//! chooses the next cut of one reader. `append_times` reveals topics whose connector was replaced by another writer, and
//! `compaction` the cuts that lack records.

mod append_times;
mod compaction;
mod follower;
mod history;
mod record;
mod selector;

pub use append_times::AppendTimes;
pub use compaction::CompactionGaps;
pub use follower::{CutFollower, CutSubscription, SyncTicket};
pub use history::CutHistory;
pub use record::{
    CUT_METADATA, Cut, SourceMark, SourceMarks, TopicCut, application_cut_topic, connector_cut_topic,
};
pub use selector::{CutSelector, ReadPartition, Target};
