//! The parsed body of a REST request, and the errors that a request can fail with.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Weak};

use serde_json::Value as Json;
use tidemill_client::Properties;
use tidemill_sql_ksql::ast::{Query, Span};
use tidemill_sql_ksql::engine::{ResultFailure, SqlError, Tally};
use tidemill_sql_ksql::expressions::AnalysisError;

use super::access::Caller;
use super::commands::log::CommandLogError;
use super::pull::epochs::ChosenSnapshots;
use super::statements::settings;
use super::transient::scope::QueryScope;
use crate::responses::{ErrorBody, ErrorKind};

/// The maximum size of a request body, of one line of `/inserts-stream`, or of a Postgres message.
pub(crate) const MAX_BODY_BYTES: usize = 10 << 20;

/// Runs `work` on the blocking thread pool.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, RequestError> + Send + 'static,
) -> Result<T, RequestError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|error| Err(RequestError::Failed(error.to_string())))
}

/// SQL text with its properties, variables and caller.
#[derive(Clone, Default)]
pub(crate) struct Request {
    /// Defaults to the server itself.
    pub(crate) caller: Caller,
    pub(crate) text: String,
    /// `streamsProperties`, under their full names, which start with `ksql.`.
    pub(crate) properties: Properties,
    /// A warning for each given property that has no effect.
    pub(crate) warnings: Vec<String>,
    /// `sessionVariables`
    pub(crate) variables: Properties,
    /// `commandSequenceNumber`: the request waits until the command at this offset has been executed.
    pub(crate) after: Option<i64>,
    /// Whether rows are encoded as Protobuf. A forwarded query requests the same encoding from servers of release 0.2.
    pub(crate) is_protobuf: bool,
    /// If present, it loses its last strong reference when the client disconnects before the response starts.
    pub(crate) client_token: Option<Weak<()>>,
    /// Whether the query fails instead of waiting for a table or another server. Set while it runs on a
    /// runtime thread.
    pub(crate) must_not_wait: bool,
    /// The query's own record failures and warnings.
    pub(crate) tally: Arc<Tally>,
    /// The warnings of the queries that maintain the tables that it reads.
    pub(crate) inherited: Arc<Tally>,
    pub(crate) scope: Arc<QueryScope>,
    pub(crate) snapshots: Arc<ChosenSnapshots>,
    /// Set once a record or a command is written, which a later failure of the request does not undo.
    pub(crate) has_written: Arc<AtomicBool>,
}

/// A parsed `SELECT` of a request.
#[derive(Clone, Copy)]
pub(crate) struct SelectStatement<'a> {
    pub(crate) query: &'a Query,
    /// The text of this statement.
    pub(crate) text: &'a str,
    /// The whole text that was parsed, to which the spans of `query` refer.
    pub(crate) script: &'a str,
}

/// The error of a request.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    #[error("{0}")]
    BadRequest(String),
    /// The client has canceled the statement or has left, and nothing was executed.
    #[error("canceling statement due to user request")]
    Canceled,
    #[error("{message}")]
    Statement { message: String, text: String },
    #[error("{message}")]
    Endpoint { message: String, text: String },
    #[error("Maximum number of push queries exceeded")]
    TooManyQueries,
    #[error("{0}")]
    Forbidden(String),
    #[error("{0}")]
    ForbiddenTopic(String),
    #[error("{0}")]
    NotFound(String),
    #[error("{message}")]
    Assertion { message: String, text: String },
    #[error("ASSERT SCHEMA cannot run because there is no schema registry; set ksql.schema.registry.url")]
    NoRegistry { text: String },
    /// `status` is the HTTP status of the Connect worker.
    #[error("{message}")]
    Connect { status: u16, message: String },
    #[error("{0}")]
    Failed(String),
    #[error("{0}")]
    Behind(String),
    #[error("could not serialize access, because another server has written the table; repeat the statement")]
    Concurrent,
    #[error(
        "could not serialize access, because the table was altered or dropped meanwhile; repeat the statement"
    )]
    Redefined,
    #[error("it is unknown whether the rows were written: {0}")]
    UnknownOutcome(String),
    /// A topic without transactions keeps the rows before a failure.
    #[error("{cause}; the {count} rows before the failure were written")]
    Partial { count: u64, cause: Box<Self> },
    #[error("statement {number} has failed, and the earlier ones have taken effect: {cause}")]
    WithinScript { number: usize, cause: Box<Self> },
}

impl RequestError {
    /// Creates the error of an invalid statement.
    pub(crate) fn statement(error: SqlError, text: &str) -> Self {
        Self::Statement { message: error.0, text: text.to_owned() }
    }

    /// Returns ksqlDB's `error_code`, whose first three digits are the HTTP status.
    pub(crate) fn code(&self) -> u32 {
        match self {
            Self::BadRequest(_) | Self::Canceled => 40_000,
            Self::Statement { .. } => 40_001,
            Self::Endpoint { .. } => 40_002,
            Self::TooManyQueries => 40_003,
            Self::Forbidden(_) => 40_300,
            Self::ForbiddenTopic(_) => 40_301,
            Self::NotFound(_) => 40_400,
            Self::Assertion { .. } => 41_700,
            Self::NoRegistry { .. } => 42_801,
            Self::Connect { status, .. } => u32::from(*status) * 100,
            Self::Concurrent | Self::Redefined => 40_900,
            Self::Partial { cause, .. } | Self::WithinScript { cause, .. } => cause.code(),
            Self::Failed(_) | Self::UnknownOutcome(_) => 50_000,
            Self::Behind(_) => 50_301,
        }
    }

    pub(crate) fn body(&self) -> ErrorBody {
        let kind = match self {
            Self::Statement { text, .. }
            | Self::Endpoint { text, .. }
            | Self::Assertion { text, .. }
            | Self::NoRegistry { text } => {
                ErrorKind::StatementError { statement_text: text.clone(), entities: [] }
            }
            _ => ErrorKind::GenericError,
        };
        ErrorBody { kind: Some(kind), error_code: self.code(), message: Some(self.to_string()) }
    }

    /// Appends a line to the message of a statement error.
    pub(super) fn with_hint(self, hint: Option<&str>) -> Self {
        match (self, hint) {
            (Self::Statement { message, text }, Some(hint)) => {
                Self::Statement { message: format!("{message}\n{hint}"), text }
            }
            (other, _) => other,
        }
    }

    /// Adds the position of `span` in `text` to a bad request or statement error. Other errors are unchanged.
    pub(super) fn at(self, span: Span, text: &str, statement: &str) -> Self {
        let placed = |message: String| SqlError::in_text(&AnalysisError::at(span, message), text, statement);
        match self {
            Self::BadRequest(message) => Self::BadRequest(placed(message).0),
            Self::Statement { message, .. } => Self::statement(placed(message), statement),
            other => other,
        }
    }
}

impl From<&ResultFailure> for RequestError {
    fn from(failure: &ResultFailure) -> Self {
        let message = failure.message.clone();
        if failure.is_denial { Self::Forbidden(message) } else { Self::Failed(message) }
    }
}

impl From<CommandLogError> for RequestError {
    fn from(error: CommandLogError) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<tidemill_client::AdminError> for RequestError {
    fn from(error: tidemill_client::AdminError) -> Self {
        Self::Failed(format!("a request to the Kafka cluster failed: {error}"))
    }
}

fn texts(json: &Json) -> impl Iterator<Item = (&String, String)> {
    let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    json.as_object().into_iter().flatten().map(move |(key, value)| (key, text(value)))
}

impl Request {
    /// Parses `{"ksql":"..","streamsProperties":{..}}`, or the equivalent body of `/query-stream`.
    ///
    /// # Errors
    /// [`RequestError::BadRequest`] if the body is malformed or a property is invalid.
    pub(crate) fn read(body: &str, caller: Caller) -> Result<Self, RequestError> {
        let json: Json = serde_json::from_str(body)
            .map_err(|error| RequestError::BadRequest(format!("Could not parse the request: {error}")))?;
        let text = json["ksql"].as_str().or_else(|| json["sql"].as_str());
        let missing = || RequestError::BadRequest("Missing required creator property 'ksql'".to_owned());
        let given = texts(&json["streamsProperties"]).chain(texts(&json["properties"]));
        let mut properties = Properties::new();
        let mut warnings = Vec::new();
        for (name, value) in given {
            warnings.extend(settings::set(&mut properties, name, &value)?);
        }
        Ok(Self {
            has_written: Arc::default(),
            caller,
            text: text.ok_or_else(missing)?.to_owned(),
            properties,
            warnings,
            variables: texts(&json["sessionVariables"]).map(|(name, value)| (name.clone(), value)).collect(),
            after: json["commandSequenceNumber"].as_i64().filter(|number| *number >= 0),
            is_protobuf: false,
            client_token: None,
            must_not_wait: false,
            snapshots: Arc::default(),
            tally: Arc::default(),
            inherited: Arc::default(),
            scope: Arc::default(),
        })
    }

    /// Returns whether another server forwarded the request.
    pub(crate) fn is_forwarded(&self) -> bool {
        super::cluster::forwarding::forwarded_topic(self).is_some()
    }

    /// Returns whether the client disconnected before the response started.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.client_token.as_ref().is_some_and(|client_token| client_token.strong_count() == 0)
    }
}
