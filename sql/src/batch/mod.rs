//! Full SQL over what there is now: tables as they are, streams from their first record to the last one when the query was asked.
//!
//! ```text
//! text -> statement -> query (plans and runs it, with DataFusion) -> rows
//!                        | asks each stream and table, in ksqlDB's own words:  SELECT `ID`, `TOTAL` FROM `TOTALS` WHERE `ID` IN ('a');
//!                        v
//!                      source_table -> table_state: the pull queries of all servers, topic_scan: a part of a topic
//! ```
//!
//! What ksqlDB's pull queries can do never comes here: they have their own way, which is prepared for single keys. In reading order:
//! `statement` reads standard SQL with ksqlDB's names, `ksql_syntax` what only ksqlDB writes so, `provenance` keeps the columns out of
//! `*` that say where a record lies, `pushdown` tells a source which rows are needed, `source_table` is a stream or table as DataFusion
//! sees it, `columns` are values as Arrow has them, `shared` and `ksql_aggregates` calculate with these, and
//! `bounded` limits the memory of DataFusion's own functions. `syntax_check` tells standard SQL from a typing mistake. `reader` is what a
//! server has to offer for all that.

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

pub(crate) use query::{History, HistoryLimits};
pub(crate) use reader::{Offsets, Ranges, SourceReader};
pub(crate) use statement::{StandardQuery, Unread};
pub(crate) use syntax_check::Dialect;
