//! Errors of building and running queries. Capitalised messages reproduce ksqlDB's.

use tidemill_client::{AdminError, ConfigError, OffsetError, SubscribeError};
use tidemill_date_format::PatternError;
use tidemill_streams::serde::SerdeError;
use tidemill_streams::{StartError, StateError, TopologyError};

use super::SqlError;
use crate::expressions::AnalysisError;
use crate::formats::{FormatError, SchemaError};

/// Why a plan cannot be turned into a topology or row operators.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoweringError {
    #[error(transparent)]
    Schema(#[from] SchemaError),
    #[error(transparent)]
    Analysis(#[from] AnalysisError),
    #[error(transparent)]
    Topology(#[from] TopologyError),
    #[error(transparent)]
    TimestampFormat(#[from] PatternError),
    /// The analyzer should have rejected the statement.
    #[error("invalid plan: {0}")]
    InvalidPlan(&'static str),
    #[error("there is no column {name}")]
    MissingTimestampColumn { name: String },
}

/// Why a query cannot start or return its rows.
#[derive(Debug, thiserror::Error)]
pub(crate) enum QueryError {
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
    #[error("it takes longer than {timeout_ms} ms (tidemill.batch.timeout.ms)")]
    Timeout { timeout_ms: u128 },
    #[error(
        "it needs more memory than there is for such queries, {memory_bytes} bytes (tidemill.batch.memory.bytes): ask for \
                     less at once"
    )]
    MemoryLimit { memory_bytes: usize },
    #[error("there is no column {name} among {known}{hint}")]
    UnknownColumn { name: String, known: String, hint: &'static str },
    #[error("{name} does not exist.")]
    UnknownSource { name: String },
    /// DataFusion rejected or failed a batch query.
    #[error("{message}")]
    DataFusion { message: String },
    #[error("another server has answered with {text}: {error}")]
    InvalidRemoteRow { text: String, error: FormatError },
    /// The query that feeds a batch query failed; `entity` is its JSON error.
    #[error("{entity}")]
    Upstream { entity: String },
    #[error("{host} has a part of the table and does not answer: {reason}")]
    RemoteServer { host: String, reason: String },
    #[error("{server} does not have the whole table")]
    NotLocal { server: String },
    #[error("a thread that asks another server has ended")]
    ForwardingPanicked,
    #[error("a part of the table has gone to another server, or away: ask again")]
    PartitionMoved,
    #[error("a part of the table has not come to {server} yet: ask again")]
    PartitionMoving { server: String },
    #[error("{server} has no copy of partition {missing} that is new enough")]
    NoStandby { server: String, missing: i32 },
    #[error("The `{name}` table changes over to what a rebuild has made: ask again.")]
    CuttingOver { name: String },
    #[error(
        "The `{name}` table isn't queryable. To derive a queryable table, you can do 'CREATE TABLE QUERYABLE_{name} AS SELECT * \
                 FROM {name}'. See https://cnfl.io/queries for more info."
    )]
    NotQueryable { name: String },
    #[error("The query that maintains `{name}` is failing: {error}")]
    MaintainerFailing { name: String, error: String },
    #[error("The `{name}` table is being restored: ask again later.")]
    Restoring { name: String },
    #[error("nobody waits for it")]
    Abandoned,
    #[error("The `{name}` table is read from its topic: {reason}")]
    TopicScan { name: String, reason: Box<QueryError> },
    /// The persistent query that maintains the table did not start.
    #[error("{reason}")]
    NotStarted { reason: String },
    /// The sink topic of a rebuild cannot be created.
    #[error("{reason}")]
    SinkTopic { reason: String },
}
