//! Finds the tables whose rows have changed without change events, and reports or repairs them.
//!
//! A `checker` makes an `observation` of the catalog every few seconds, and compares each table's `fingerprint` with
//! the stored one. The `tracker` holds the `state` of each table, and `repair` advances it. `driver` connects them to
//! the task and to the worker. `queries` has the SQL of a check, `incidents` the findings of the stream, and `failover`
//! compares timelines.

mod checker;
mod driver;
mod failover;
mod fingerprint;
mod incidents;
mod observation;
mod queries;
mod repair;
mod state;
mod tracker;

pub(super) use checker::DriftChecker;
pub(super) use fingerprint::RelationDescription;
pub(super) use incidents::Incident;
pub(super) use state::StoredTables;
pub(super) use tracker::DriftTracker;
