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
//! Queries that ksqlDB supports as pull queries bypass this crate and take a path optimized for key lookups.
//!
//! * Parsing: `statement` parses standard SQL with ksqlDB's identifier rules, and `size_check` limits its depth.
//!   `ksql_syntax`, `postgres_syntax`, `pitfalls` and `sort_columns` rewrite it, `foreign_syntax`
//!   rejects other systems' constructs, `merged_columns` some joins with `USING`, `join_aliases` corrects others, and `provenance` keeps
//!   pseudocolumns out of `*`. `syntax_pass` walks the tree for them. `temporal_syntax` marks the tables of temporal joins,
//!   and `plain_views` inlines views.
//! * Sources: `source_table` is the `TableProvider`, `pushdown` passes filters to it, and `reader` is the
//!   interface that the server implements. `columns` converts rows to and from Arrow.
//!   `row_seek` describes the rows that a scan of a view needs, `lookup_join` narrows the scans below a join, and `seek_query`
//!   reads a few rows of a view without DataFusion.
//! * Functions: `shared` and `ksql_aggregates` evaluate ksqlDB's functions. `bounded` limits the memory of DataFusion's
//!   own and `released_results` keeps their results, through a `wrapped_function`. `checked_sum` detects overflow.
//!   `time_windows` (with `window_syntax`) and `user_functions` add more.
//! * `postgres` plans the queries of the `postgres` dialect. The passes and functions above are those of the `ksqldb` dialect.
//!   `bindings` has their parameters, and `system_functions` the functions of a client's connection.
//!   `differences` finds the constructs whose meaning depends on the dialect.
//! * `data_change` reduces `INSERT`, `UPDATE` and `DELETE` to such queries.
//! * `row_program` is the interface through which its batch queries run their subqueries.
//! * Planning: `context` sets up DataFusion, also for materialized views, and `set_operations` and `intervals` correct its plans.
//!   `inlined_size` and `expression_growth` reject a query that would grow too much while it is planned.
//!
//! This crate is internal; programs use `tidemill-sql`.

#![expect(missing_docs, reason = "only the SQL crates use this one, and a comment must add to the name")]
#![expect(
    clippy::result_large_err,
    reason = "`QueryError` holds the errors of Streams, and a query returns at most one"
)]

mod bindings;
mod bounded;
mod checked_integers;
mod checked_sum;
mod columns;
mod context;
mod data_change;
mod differences;
mod expression_growth;
mod expression_rewrite;
mod foreign_syntax;
mod inlined_size;
mod intervals;
mod join_aliases;
mod ksql_aggregates;
mod ksql_syntax;
mod lookup_join;
mod merged_columns;
mod pitfalls;
mod plain_views;
mod planning_budget;
mod postgres;
mod postgres_syntax;
mod provenance;
mod pushdown;
mod query;
mod reader;
mod released_results;
mod row_program;
mod row_seek;
mod seek_query;
mod set_operations;
mod shared;
mod size_check;
mod sort_columns;
mod source_table;
mod statement;
mod syntax_pass;
mod system_functions;
mod table_state;
mod temporal_syntax;
mod time_windows;
mod topic_scan;
mod user_functions;
mod view_clock;
mod window_syntax;
mod wrapped_function;

pub use bindings::{AssignedColumn, Bindings, Parameter};
pub use columns::{array, arrow_type, conform, sql_type, values_as};
pub use context::{BatchScope, PlannedQuery, check_unique, plan_query, session_context};
pub use data_change::{ChangeKind, Conflict, DataChange, EXCLUDED_ROWS, RETURNED_ROWS, default_values};
pub use differences::differing_constructs;
pub use intervals::INTERVAL_LENGTH;
pub use ksql_aggregates::needs_order;
pub use planning_budget::PlanningBudget;
pub use postgres::{NUMERIC_SUM, PostgresFunction};
pub use query::{BatchEngine, BatchLimits, BatchResult, Description, ProgramPlanner, Requester};
pub use reader::{Offsets, Ranges, SourceReader};
pub use row_program::{Checkpoint, ProgramInput, RowProgram};
pub use row_seek::{ColumnCondition, FirstRows, RowSeek, ValueRange, is_seekable};
pub use seek_query::SeekQuery;
pub use shared::{QueryResources, RowFunction, Template, with_first_failure};
pub use source_table::{schema as source_schema, source_columns};
pub use statement::{ParseError, QuerySettings, StandardQuery};
pub use system_functions::SystemFunction;
pub use table_state::values as row_values;
pub use temporal_syntax::CURRENT_ROWS;
pub use tidemill_sql_postgres::{assigned, widened};
pub use time_windows::{SESSION_END, SESSION_START, WINDOW_START, WINDOW_STARTS, interval_ms};
pub use user_functions::UserFunction;
pub use user_functions::UserFunctions;
pub use view_clock::{clock_function, view_clock};
pub use wrapped_function::WrappedFunction;
