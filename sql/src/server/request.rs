//! What a server is asked, and how it refuses.

use std::sync::{Arc, Weak};

use serde_json::Value as Json;
use tidemill_client::Properties;

use super::access::Caller;
use super::commands::log::CommandLogError;
use super::statements::settings;
use crate::ast::Span;
use crate::engine::{SqlError, Tally};
use crate::expressions::AnalysisError;

/// Statements with what holds for them.
#[derive(Clone, Default)]
pub(crate) struct Request {
    /// By default, the server itself.
    pub(crate) caller: Caller,
    pub(crate) text: String,
    /// `streamsProperties`: each name begins with `ksql.`.
    pub(crate) properties: Properties,
    /// A warning for each given property that has no effect.
    pub(crate) warnings: Vec<String>,
    /// `sessionVariables`
    pub(crate) variables: Properties,
    /// `commandSequenceNumber`: commands up to this one must have been executed.
    pub(crate) after: Option<i64>,
    /// Whether rows are to be messages of Protobuf: other servers are asked for them so, too.
    pub(crate) in_messages: bool,
    /// Gone when nobody waits any more for the answer to begin, if that is known.
    pub(crate) asking: Option<Weak<()>>,
    /// Whether a query is refused that would have to wait for a table, or for other servers: whoever answers it serves everybody.
    pub(crate) must_not_wait: bool,
    /// The problems that the query meets.
    pub(crate) tally: Arc<Tally>,
    /// The problems of the queries that maintain the tables it reads.
    pub(crate) inherited: Arc<Tally>,
}

/// Why a request is refused. The numbers are those of ksqlDB.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    /// 40000
    #[error("{0}")]
    BadRequest(String),
    /// 40001
    #[error("{message}")]
    Statement { message: String, text: String },
    /// 40002
    #[error("{message}")]
    Endpoint { message: String, text: String },
    /// 40003
    #[error("Maximum number of push queries exceeded")]
    TooManyQueries,
    /// 40300
    #[error("{0}")]
    Forbidden(String),
    /// 40301
    #[error("{0}")]
    ForbiddenTopic(String),
    /// 40400
    #[error("{0}")]
    NotFound(String),
    /// 41700
    #[error("{message}")]
    Assertion { message: String, text: String },
    /// 42801
    #[error(
        "There is no schema registry, and so no schemas in one: ASSERT TOPIC is there, and DESCRIBE shows columns"
    )]
    NoRegistry { text: String },
    /// The status of a Connect worker, and two zeros.
    #[error("{message}")]
    Connect { status: u16, message: String },
    /// 50000
    #[error("{0}")]
    Failed(String),
    /// 50301
    #[error("{0}")]
    Behind(String),
}

impl RequestError {
    /// Says that a statement cannot be executed.
    pub(crate) fn statement(error: SqlError, text: &str) -> Self {
        Self::Statement { message: error.0, text: text.to_owned() }
    }

    /// Says where in a text a statement is wrong, unless something else is.
    pub(super) fn at(self, span: Span, text: &str, statement: &str) -> Self {
        let placed = |message: String| SqlError::in_text(&AnalysisError::at(span, message), text, statement);
        match self {
            Self::BadRequest(message) => Self::BadRequest(placed(message).0),
            Self::Statement { message, .. } => Self::statement(placed(message), statement),
            other => other,
        }
    }
}

impl From<CommandLogError> for RequestError {
    fn from(error: CommandLogError) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<tidemill_client::AdminError> for RequestError {
    fn from(error: tidemill_client::AdminError) -> Self {
        Self::Failed(format!("the cluster cannot be asked: {error}"))
    }
}

fn texts(json: &Json) -> impl Iterator<Item = (&String, String)> {
    let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    json.as_object().into_iter().flatten().map(move |(key, value)| (key, text(value)))
}

impl Request {
    /// Reads `{"ksql":"..","streamsProperties":{..}}`, or the same with the names of `/query-stream`.
    ///
    /// # Errors
    /// [`RequestError::BadRequest`] if it is something else.
    pub(crate) fn read(body: &str, caller: Caller) -> Result<Self, RequestError> {
        let json: Json = serde_json::from_str(body)
            .map_err(|error| RequestError::BadRequest(format!("Could not parse the request: {error}")))?;
        let text = json["ksql"].as_str().or_else(|| json["sql"].as_str());
        let missing = || RequestError::BadRequest("Missing required creator property 'ksql'".to_owned());
        let given = texts(&json["streamsProperties"]).chain(texts(&json["properties"]));
        let (mut properties, mut warnings) = (Properties::new(), Vec::new());
        for (name, value) in given {
            warnings.extend(settings::set(&mut properties, name, &value)?);
        }
        Ok(Self {
            caller,
            text: text.ok_or_else(missing)?.to_owned(),
            properties,
            warnings,
            variables: texts(&json["sessionVariables"]).map(|(name, value)| (name.clone(), value)).collect(),
            after: json["commandSequenceNumber"].as_i64().filter(|number| *number >= 0),
            in_messages: false,
            asking: None,
            must_not_wait: false,
            tally: Arc::default(),
            inherited: Arc::default(),
        })
    }

    /// Says whether another server has sent it.
    pub(crate) fn is_forwarded(&self) -> bool {
        super::cluster::forwarding::asked_topic(self).is_some()
    }

    /// Says whether whoever asked has gone before there was an answer.
    pub(super) fn is_abandoned(&self) -> bool {
        self.asking.as_ref().is_some_and(|asking| asking.strong_count() == 0)
    }
}
