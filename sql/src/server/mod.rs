//! The SQL server. Servers with the same `ksql.service.id` share their statements and the work of their queries.
//!
//! ```text
//! statement -> validated on a copy of the session -> command log -> applied by every server -> persistent queries
//! ```
//!
//! * `service` starts and stops a server with its `config` and `keys`; `instance` wires the components together.
//! * `context` holds the Kafka clients, `access` the authorizer and `processing_log` the log of failed records.
//!   `disclosure` decides who sees the warnings and errors of a query.
//! * A `request` goes to `statements`, which writes `commands` or calls `describe`, or to the `transient` queries.
//! * `changes` writes the rows of the tables that SQL owns, and those of files.
//! * `persistent` runs the queries that commands start, and `pull` reads their tables across the `cluster`.
//! * `range_reader` reads parts of topics, and `shapes` finds the current columns of a captured table in them.

mod access;
mod changes;
mod cluster;
mod commands;
mod config;
mod context;
mod describe;
mod disclosure;
mod instance;
mod keys;
mod persistent;
mod processing_log;
mod pull;
mod range_reader;
mod request;
mod service;
mod shapes;
mod statements;
mod transient;

pub(crate) use access::Caller;
pub(crate) use changes::{Import, TableChanges};
pub(crate) use cluster::forwarded_rows::{ForwardedRows, MEDIA_TYPE as FORWARDED_ROWS};
pub use config::SqlServerConfig;
pub(crate) use instance::Instance;
pub use keys::SERVER_KEYS as CONFIG_KEYS;
pub(crate) use keys::full_name;
pub(crate) use request::{MAX_BODY_BYTES, Request, RequestError, blocking};
pub use service::{SqlServer, SqlServerBuilder, StartError};
pub(crate) use statements::settings::{check_name, set as set_property};
pub use transient::classifier::begins_query;
pub(crate) use transient::lookups::MAX_TEXT_BYTES as MAX_LOOKUP_BYTES;
pub(crate) use transient::open_queries::{QueryOutput, ResponseEnd, RowStream};
pub(crate) use transient::rows::Rows;
pub(crate) use transient::scope::{MemoryTable, QueryScope};
