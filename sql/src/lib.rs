//! Continuous SQL over Kafka topics, compatible with ksqlDB. Statements are compiled to Tidemill Streams
//! topologies.
//!
//! [`SqlServer`] serves ksqlDB's REST API. [`Session`] executes statements without a broker, for example in
//! tests.
//!
//! Four internal crates do the work, each depending on those before it: `tidemill-sql-core` has types, values and formats,
//! `tidemill-sql-ksql` ksqlDB's dialect, `tidemill-sql-standard` standard SQL, and `tidemill-sql-views` materialized views.
//!
//! Here, `session` applies statements to a catalog, and `server` stores them and runs their queries on a cluster. `rest` and
//! `postgres` are its protocols, and `responses` has the types that they send.

// The proof that a response body is `Send` descends through the server's context into the HTTP client.
#![recursion_limit = "256"]
#![expect(
    clippy::result_large_err,
    reason = "`QueryError` holds the errors of Streams, and a query returns at most one"
)]

#[doc(hidden)]
pub mod fuzzing;
mod postgres;
mod reference;
#[doc(hidden)]
pub mod responses;
mod rest;
mod server;
mod session;

pub use reference::{function_reference, sql_reference, statement_help};
#[doc(hidden)]
pub use server::begins_query;
pub use server::{CONFIG_KEYS, SqlServer, SqlServerBuilder, SqlServerConfig, StartError};
pub use session::{ColumnDescription, ExecutedStatement, Query, Session, SourceDescription};
pub use tidemill_access::{Access, Operation, Resource};
pub use tidemill_sql_core::value::SqlValue;
pub use tidemill_sql_ksql::engine::{InsertedRecord, SqlError, ValueCodec};
/// ```
/// use tidemill_sql::{SqlValue, UserFunction};
///
/// let count_char = UserFunction::scalar("COUNT_CHAR", &["STRING", "STRING"], "BIGINT", |arguments| match arguments {
///     [SqlValue::String(text), SqlValue::String(wanted)] => Ok(SqlValue::Bigint(text.matches(wanted).count() as i64)),
///     _ => Ok(SqlValue::Null),
/// })?;
/// # Ok::<(), tidemill_sql::SqlError>(())
/// ```
///
#[doc(inline)]
pub use tidemill_sql_standard::UserFunction;
