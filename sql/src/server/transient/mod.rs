//! Transient queries, which stream their rows to a client.
//!
//! `executor` routes a request to a pull query, a `push` query, a `batch` query or `print`. `lookups`
//! recognizes key lookups, which take a fast path. `open_queries` tracks the queries in progress, and `rows` reads their results.

pub(super) mod batch;
pub(super) mod executor;
pub(super) mod lookups;
pub(super) mod open_queries;
pub(super) mod print;
pub(super) mod push;
pub(super) mod rows;
