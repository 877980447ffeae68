//! `SHOW`, `DESCRIBE` and `EXPLAIN`, with ksqlDB's response entities.
//!
//! `describer` dispatches to `listings`, `sources`, `queries`, `views` and `functions`. `offsets` reports consumer lag, and
//! `diagnostics` explains why a query produces no rows.

pub(super) mod describer;
pub(super) mod diagnostics;
pub(super) mod functions;
pub(super) mod listings;
pub(super) mod offsets;
mod plain_views;
pub(super) mod queries;
pub(super) mod sources;
pub(super) mod views;
