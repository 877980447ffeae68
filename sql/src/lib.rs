//! Continuous SQL over Kafka topics, compatible with ksqlDB. Statements are compiled to Tidemill Streams
//! topologies.
//!
//! [`SqlServer`] serves ksqlDB's REST API. [`Session`] executes statements without a broker, for example in
//! tests.
//!
//! ```text
//! text -> parser -> ast -> analyzer (reads the catalog) -> plan -> engine -> topology
//! ```
//!
//! In reading order: `schema` and `value` define types and rows, and `ast` the syntax tree. `expressions`
//! compiles expressions, which call `functions` and `aggregates`. `catalog` holds streams, tables and types,
//! and `formats` serializes rows. The `analyzer` turns a query into a `plan`, which the `engine` runs.
//! `batch` runs standard SQL queries with DataFusion, and `views` maintains them incrementally.
//! `server` stores statements and runs their queries on a cluster. `rest` and `postgres` are its protocols.

// The proof that a response body is `Send` descends through the server's context into the HTTP client.
#![recursion_limit = "256"]

mod aggregates;
mod analyzer;
mod ast;
mod batch;
mod catalog;
mod engine;
mod expressions;
mod functions;
#[doc(hidden)]
pub mod fuzzing;
mod parser;
mod plan;
mod postgres;
mod reference;
mod rest;
mod server;
mod session;
mod views;

use tidemill_sql_core::{formats, row_encoding, schema, suggestion, value};

pub use batch::UserFunction;
pub use engine::{InsertedRecord, SqlError, ValueCodec};
pub use reference::{function_reference, sql_reference, statement_help};
pub use server::{CONFIG_KEYS, SqlServer, SqlServerBuilder, SqlServerConfig, StartError};
pub use session::{ColumnDescription, ExecutedStatement, Query, Session, SourceDescription};
pub use tidemill_access::{Access, Operation, Resource};
pub use value::SqlValue;
