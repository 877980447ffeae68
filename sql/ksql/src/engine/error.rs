//! Errors of building and running queries. Capitalized messages reproduce ksqlDB's.

use tidemill_client::{AdminError, ConfigError, OffsetError, SubscribeError};
use tidemill_date_format::PatternError;
use tidemill_sql_core::formats::{FormatError, SchemaError};
use tidemill_streams::serde::SerdeError;
use tidemill_streams::{StartError, StateError, ThreadError, TopologyError};

use crate::ast::Span;
use crate::expressions::AnalysisError;
use crate::parser::line_and_column;

/// The error of a failed statement. The message follows ksqlDB's, and starts with the line and column if they
/// are known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SqlError(#[doc(hidden)] pub String);

impl SqlError {
    /// Formats an analysis error with its position in `text` and the failing statement.
    #[doc(hidden)]
    pub fn in_text(error: &AnalysisError, text: &str, statement: &str) -> Self {
        match error.span {
            Some(Span { start, .. }) => {
                let (line, column) = line_and_column(text, start);
                Self(format!("Line: {line}, Col: {column}: {}\nStatement: {statement}", error.message))
            }
            None => Self(format!("{}\nStatement: {statement}", error.message)),
        }
    }
}

/// Why a plan cannot be turned into a topology or row operators.
#[derive(Debug, thiserror::Error)]
pub enum LoweringError {
    #[error(transparent)]
    Schema(#[from] SchemaError),
    #[error(transparent)]
    Analysis(#[from] AnalysisError),
    #[error(transparent)]
    Topology(#[from] TopologyError),
    #[error(transparent)]
    TimestampFormat(#[from] PatternError),
    /// DataFusion rejected an expression of a view.
    #[error("{message}")]
    View { message: String },
    /// The analyzer should have rejected the statement.
    #[error("invalid plan: {0}")]
    InvalidPlan(&'static str),
    #[error("timestamp column {name} does not exist")]
    MissingTimestampColumn { name: String },
}

/// Why a query cannot start or return its rows.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    #[error("Pull queries don't support this.")]
    UnsupportedPull,
    #[error(transparent)]
    Analysis(#[from] AnalysisError),
    #[error(transparent)]
    Sql(#[from] SqlError),
    #[error(transparent)]
    Lowering(#[from] LoweringError),
    #[error(transparent)]
    State(#[from] StateError),
    #[error(transparent)]
    Serde(#[from] SerdeError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Assign(#[from] SubscribeError),
    #[error(transparent)]
    Offset(#[from] OffsetError),
    #[error(transparent)]
    Start(#[from] StartError),
    #[error(transparent)]
    OffsetBackup(#[from] ThreadError),
    /// The state of a persistent query is incomplete, or does not fit its offsets or the partitions of its sources.
    #[error("{message}")]
    UnusableState { message: String },
    #[error("query exceeded the {timeout_ms} ms timeout; add a filter or raise tidemill.batch.timeout.ms")]
    Timeout { timeout_ms: u128 },
    #[error(
        "query exceeded the {memory_bytes}-byte memory limit shared by batch queries; add a filter or raise \
         tidemill.batch.memory.bytes"
    )]
    MemoryLimit { memory_bytes: usize },
    #[error("unknown column {name}; the columns are {known}{hint}")]
    UnknownColumn { name: String, known: String, hint: &'static str },
    #[error("{name} does not exist.")]
    UnknownSource { name: String },
    /// DataFusion rejected or failed a batch query.
    #[error("{message}")]
    DataFusion { message: String },
    #[error("another server returned the invalid row {text}: {error}")]
    InvalidRemoteRow { text: String, error: FormatError },
    /// The caller may not read the schema of a record.
    #[error("{message}")]
    ForbiddenSchema { message: String },
    /// The query that feeds a batch query failed.
    #[error("{message}")]
    Upstream { message: String },
    #[error("server {host} holds partitions of the table, but the request to it failed: {reason}")]
    RemoteServer { host: String, reason: String },
    #[error("server {server} does not hold all partitions of the table")]
    NotLocal { server: String },
    #[error("a thread panicked while forwarding the query to another server")]
    ForwardingPanicked,
    #[error("a partition of the table was reassigned or closed during the query; retry the query")]
    PartitionMoved,
    #[error("a partition of the table is still moving to server {server}; retry the query")]
    PartitionMoving { server: String },
    #[error("server {server} has no standby replica of partition {missing} within the allowed lag")]
    NoStandby { server: String, missing: i32 },
    #[error("table `{name}` is cutting over to its rebuild; retry the query")]
    CuttingOver { name: String },
    #[error(
        "The `{name}` table isn't queryable. To derive a queryable table, you can do 'CREATE TABLE QUERYABLE_{name} AS SELECT * \
                 FROM {name}'. See https://cnfl.io/queries for more info."
    )]
    NotQueryable { name: String },
    #[error("the query that maintains `{name}` is failing: {error}")]
    MaintainerFailing { name: String, error: String },
    #[error("table `{name}` is being restored; retry the query later")]
    Restoring { name: String },
    #[error(
        "view `{name}` is backfilling and has no complete result yet{cause}; retry the query later, or raise tidemill.read.timeout.ms"
    )]
    Backfilling { name: String, cause: String },
    #[error(
        "view `{name}` has not reached the demanded state within {timeout_ms} ms{cause}; retry the query later, or raise tidemill.read.timeout.ms"
    )]
    EpochTimeout { name: String, timeout_ms: u128, cause: String },
    #[error(
        "a read cannot wait for view `{name}`, which has partitioned execution; unset tidemill.read.min.lsn and tidemill.read.your.writes, or replace the view"
    )]
    CannotWait { name: String },
    #[error("{key} must be an LSN such as 16/B374D848, not '{text}'")]
    InvalidLsn { key: &'static str, text: String },
    #[error("the client has disconnected")]
    Abandoned,
    #[error("cannot read table `{name}` from its topic: {reason}")]
    TopicScan { name: String, reason: Box<QueryError> },
    /// The persistent query that maintains the table did not start.
    #[error("{reason}")]
    NotStarted { reason: String },
    /// The sink topic of a rebuild cannot be created.
    #[error("{reason}")]
    SinkTopic { reason: String },
}

impl QueryError {
    /// Returns whether the caller lacks a permission.
    pub fn is_denial(&self) -> bool {
        match self {
            Self::ForbiddenSchema { .. } => true,
            Self::TopicScan { reason, .. } => reason.is_denial(),
            _ => false,
        }
    }
}
