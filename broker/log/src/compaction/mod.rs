//! Log compaction (`cleanup.policy=compact`): retains only the latest value of each key, at its original
//! offset.
//!
//! ```text
//! log start        first dirty offset         end of the pass      active segment
//! |  cleaned before | map of key -> last offset |  not yet cleanable |  written     |
//! |<------- copied without superseded records ------>|
//! ```
//!
//! Reading order: `plan` selects the segments for a pass, under the log's lock; `key_map` holds the latest
//! offset of each key in bounded memory; `transactions` identifies aborted data and unneeded markers;
//! `filter` decides which records of a batch are retained; `pass` writes a `copy` of each group of segments
//! without holding a lock; `swap` replaces the segments with the copy, and completes an interrupted swap
//! after a crash.
//!
//! Offsets, timestamps, sequence numbers and codecs are preserved, so batches may have offset gaps. A
//! tombstone is retained for `delete.retention.ms` after the first pass that sees it (KIP-534). The rules
//! follow the "Log Compaction" section of the Kafka documentation.

mod copy;
mod filter;
mod key_map;
#[cfg(test)]
mod key_map_tests;
mod pass;
mod plan;
mod swap;
mod transactions;

pub use key_map::KeyMapOptions;
pub use pass::{CleanedGroup, Compaction, CompactionError, CompactionReport};
pub use plan::{CompactionOptions, CompactionState};
pub use swap::Replaced;
pub(crate) use swap::{SWAP_LOG_SUFFIX, finish_swap};
