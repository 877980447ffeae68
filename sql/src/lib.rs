//! Continuous SQL over topics, compatible with ksqlDB: a statement becomes a plan, a plan a topology of Tidemill Streams.
//!
//! ```text
//! text -> parser -> ast -> analyzer (reads the catalog) -> plan -> engine -> topology
//! ```
//!
//! In reading order: `schema` and `value` are what flows, `ast` is what was written, `expressions` what has a value, with the
//! `functions` and `aggregates` that it may call, `catalog` what statements may name, `formats` how rows become bytes. The analyser
//! makes a `plan` of a query, and the `engine` runs it. `history` answers queries that end, in full SQL. A `server` keeps statements and
//! runs their queries on a cluster; `rest` is how it is asked.

mod aggregates;
mod analyzer;
mod ast;
mod batch;
mod catalog;
mod engine;
mod expressions;
mod formats;
mod functions;
mod parser;
mod plan;
mod reference;
mod rest;
mod schema;
mod server;
mod value;

pub use engine::{
    ColumnDescription, ExecutedStatement, InsertedRecord, Query, Session, SourceDescription, SqlError,
    ValueCodec,
};
pub use reference::{function_reference, sql_reference, statement_help};
pub use server::{CONFIG_KEYS, SqlServer, SqlServerBuilder, SqlServerConfig, StartError};
pub use tidemill_access::{Access, Operation, Resource};
