//! The Postgres CDC source: a snapshot of the existing rows, then logical replication.
//!
//! * `connector` is the plugin, `config` its configuration, and `preflight` its validation against the database.
//! * `task` runs the `snapshot` and then the `replication`. `position` is the stored source offset, and
//!   `start_plan` decides from it where the task resumes. `boundaries` finds the points at which the topics are consistent.
//! * `catalog` and `definitions` query the tables, `column_types` converts values, and `events` builds the records.
//! * `drift` finds and repairs the rows that changed without an event, and `table_reader` reads tables for `verify`.

mod boundaries;
mod catalog;
mod column_types;
mod config;
mod connector;
mod definitions;
mod drift;
mod events;
#[cfg(test)]
mod fixtures;
pub mod fuzzing;
mod position;
mod preflight;
mod replication;
mod snapshot;
mod start_plan;
mod table_reader;
mod task;

pub use connector::{PostgresSource, PostgresSourcePreset};
