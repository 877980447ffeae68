//! Source tasks.
//!
//! `task` is the loop. `output` sends its records, and their offsets are committed by `commit` or, with exactly-once
//! support, `transactions`. `dead_letter` serializes skipped records. `cuts` publishes the boundaries of the source's
//! transactions, as `cut_log` decides.
//!
//! `topic_creation` creates topics according to `topic_rules`. `table_topics` tracks the topics of captured tables,
//! and `topic_watch` checks them while the task runs, with `former_topics`. `key_placement` keeps each key in its
//! partition, and `key_order` its fields in one order. `repairs` performs the worker's steps of a repair, for which
//! `sweep` finds the stale keys, and `moved_keys` those of them that are in the wrong partition.

mod commit;
mod cut_log;
mod cuts;
mod dead_letter;
mod former_topics;
mod key_order;
mod key_placement;
mod moved_keys;
mod output;
mod repairs;
mod sweep;
mod table_topics;
mod task;
mod topic_creation;
mod topic_rules;
mod topic_watch;
mod transactions;

pub(super) use repairs::RepairRequest;
pub(super) use task::run;
pub(crate) use topic_rules::TopicRules;
pub(crate) use topic_watch::expiry_warning;
pub(crate) use transactions::KEYS;
