//! Nexmark, the standard streaming SQL benchmark, which queries an auction site (github.com/nexmark/nexmark).
//!
//! `events` generates the input, `queries` has the statements, `batch` computes the expected results and
//! `outcome` compares them. `flink/nexmark.py` has the same queries in Flink SQL.

mod batch;
mod events;
mod outcome;
mod queries;

pub(crate) use batch::DAY_MS;
pub(crate) use events::{Events, Writer, produce, produce_by_person};
pub(crate) use outcome::{Outcome, read};
pub(crate) use queries::{BIDS_AND_PEOPLE, EVENTS, QUERIES, Query, SHAPES, Work};
