//! Nexmark, the standard streaming SQL benchmark, which queries an auction site (github.com/nexmark/nexmark).
//!
//! `events` generates the input, `topics` writes and declares it, and `queries` has the statements for both systems.

mod events;
mod queries;
mod topics;

pub(crate) use events::{Bid, Events};
pub(crate) use queries::{LIMIT, QUERIES, Query};
pub(crate) use topics::{
    BID, BID_COLUMNS, JsonTopicWriter, ROWS, flink_tables, produce, streams, with_options,
};
