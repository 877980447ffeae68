//! The Postgres CDC source: a snapshot of the existing rows, then logical replication.
//!
//! * `connector` is the plugin, `config` its configuration, and `preflight` its validation against the database.
//! * `task` runs the `snapshot` and then the `replication`. `position` is the stored source offset, and
//!   `start_plan` decides from it where the task resumes.
//! * `catalog` queries table definitions, `column_types` converts values, and `events` builds the records.

mod catalog;
mod column_types;
mod config;
mod connector;
mod events;
#[cfg(test)]
mod fixtures;
pub mod fuzzing;
mod position;
mod preflight;
mod replication;
mod snapshot;
mod start_plan;
mod task;

pub use connector::PostgresSource;
