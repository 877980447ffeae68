//! Transient queries, which stream their rows to a client.
//!
//! `classifier` chooses a pull query, a `push` query, a `batch` query or `print`, and `executor` starts it. `lookups`
//! recognizes key lookups, which take a fast path. `open_queries` tracks the queries in progress, and `rows` reads their results.

mod analysis;
pub(super) mod batch;
pub(super) mod classifier;
pub(super) mod executor;
pub(super) mod lookups;
pub(super) mod open_queries;
pub(super) mod print;
pub(super) mod push;
pub(super) mod rows;
pub(super) mod scope;
