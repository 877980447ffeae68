//! Batch queries: standard SQL, executed by DataFusion, over the current rows of tables and over streams up
//! to their end offsets at the start of the query.
//!
//! ```text
//! text -> statement -> query (plans and runs it with DataFusion) -> rows
//!                        | one pull query per source:  SELECT `ID`, `TOTAL` FROM `TOTALS` WHERE `ID` IN ('a');
//!                        v
//!                      source_table -> table_state (rows from all servers), topic_scan (offset ranges of a topic)
//! ```
//!
//! Queries that ksqlDB supports as pull queries bypass this module and take a path optimized for key lookups.
//!
//! * Parsing: `syntax_check` tells standard SQL from a typo, and `statement` parses it with ksqlDB's
//!   identifier rules. `ksql_syntax` and `sort_columns` rewrite it, and `provenance` keeps pseudocolumns out
//!   of `*`.
//! * Sources: `source_table` is the `TableProvider`, `pushdown` passes filters to it, and `reader` is the
//!   interface that the server implements. `columns` converts rows to and from Arrow.
//! * Functions: `shared` and `ksql_aggregates` evaluate ksqlDB's functions, and `bounded` limits the memory
//!   of DataFusion's own.

mod bounded;
mod columns;
mod ksql_aggregates;
mod ksql_syntax;
mod provenance;
mod pushdown;
mod query;
mod reader;
mod shared;
mod sort_columns;
mod source_table;
mod statement;
mod syntax_check;
mod table_state;
mod topic_scan;

pub(crate) use query::{BatchEngine, BatchLimits};
pub(crate) use reader::{Offsets, Ranges, SourceReader};
pub(crate) use statement::{ParseError, StandardQuery};
pub(crate) use syntax_check::Dialect;
