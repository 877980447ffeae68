//! Materialized views: standard SQL, maintained incrementally.
//!
//! ```text
//! SELECT -> DataFusion's logical plan -> planner -> plan (stored with the command) -> operators -> topology
//! ```
//!
//! A relation is a stream of changes. Each is a row with a weight: 1 inserts the row and -1 retracts it. An operator retracts
//! only rows that the same task has emitted, so no count becomes negative, however the partitions interleave.
//!
//! Reading order: `definition` analyzes the statement, and `view` is its step in a query. `plain_view` analyzes `CREATE VIEW`.
//! `plan` and `scalar` are the stored forms, which the `planner` builds and `explain` prints. `lineage` traces
//! columns, `functions` resolves the calls, and `earlier_plans` keeps their results after an upgrade. `operators` execute the
//! plan, and `encoding` is the format of their keys and rows.
//!
//! This crate is internal; programs use `tidemill-sql`.

#![expect(missing_docs, reason = "only the SQL crates use this one, and a comment must add to the name")]

mod definition;
mod earlier_plans;
pub mod encoding;
mod explain;
mod functions;
mod lineage;
pub(crate) mod operators;
mod ordered_rows;
mod plain_view;
pub mod plan;
mod planner;
mod scalar;
mod shared_topics;
mod source_partitions;
mod topology;
mod view;

// Cargo.toml of the workspace explains this dependency.
use arrow_cast as _;
pub use definition::{PROPERTIES_OF_VIEWS, PlanningScope, view_plan, view_query};
pub use earlier_plans::LAST_VERSION as LAST_EARLIER_VERSION;
pub use functions::Functions;
pub use ordered_rows::{ViewIndex, seek_text};
pub use plain_view::plain_view;
pub use planner::plan_program;
pub(crate) use planner::{ViewOptions, plan_view};
pub use view::View;
