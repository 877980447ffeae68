//! Sink tasks.
//!
//! `task` is the loop and `input` converts its records. `delivery` calls the connector, and `errant` handles the
//! records that it cannot write. `positions` compares the stored `checkpoint`s with the topics and `targets`, and
//! `partition` decides from where each partition is read, by the `rules` for lost records. `isolation` stops
//! the topics whose targets fail, and `cleanup` ends a repair after a `rewind` or `key_changes`. `new_topics`,
//! `earlier_rows`, `progress`, `row_settings`, `stale_rows` and `stored_positions` are parts of `positions`.
//! `cuts` makes the commits of a sink match the transactions of its source, with `held_batches`.

mod checkpoint;
mod cleanup;
mod cuts;
mod delivery;
mod earlier_rows;
mod errant;
mod held_batches;
mod input;
mod isolation;
mod key_changes;
mod new_topics;
mod order_warnings;
mod partition;
mod positions;
mod progress;
mod rewind;
mod row_settings;
mod rules;
mod shared_targets;
mod stale_rows;
mod stored_positions;
mod targets;
mod task;

pub(super) use checkpoint::{RepairRequester, SinkCheckpoints, accept_offsets};
pub(super) use input::subscribed_topics;
pub(crate) use rules::KEYS;
pub(super) use task::run;
