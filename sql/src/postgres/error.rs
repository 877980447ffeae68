//! The errors and notices that a client gets.

use std::io;

use pgwire::messages::PgWireBackendMessage as Backend;
use pgwire::messages::response::{ErrorResponse, NoticeResponse};
use tidemill_sql_core::exact::ValueError;
use tidemill_sql_ksql::engine::QueryError;

use super::sqlstate::{self, Place, code_of};
use crate::server::RequestError;

/// The class of the errors in a statement that have no code of their own.
const INVALID_STATEMENT: &str = "42000";
const DATA_EXCEPTION: &str = "22000";
pub(super) const STALE_PLAN: &str = "cached plan must not change result type";

/// The failure of a statement or of the connection.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    /// The client is told.
    #[error("{message}")]
    Reported {
        code: &'static str,
        message: String,
        /// The number of the character in the client's text, from 1.
        position: Option<usize>,
    },
    /// The client is told, and the connection ends.
    #[error("{message}")]
    Fatal { code: &'static str, message: String },
    #[error(transparent)]
    Connection(#[from] io::Error),
}

pub(super) type Result<T = ()> = std::result::Result<T, Error>;

impl Error {
    pub(super) fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self::Reported { code, message: message.into(), position: None }
    }

    pub(super) fn fatal(code: &'static str, message: impl Into<String>) -> Self {
        Self::Fatal { code, message: message.into() }
    }

    pub(super) fn is_canceled(&self) -> bool {
        matches!(self, Self::Reported { code: sqlstate::CANCELED, .. })
    }

    /// Takes the code from the wording of the message, or else uses `default`.
    pub(super) fn worded(default: &'static str, message: String) -> Self {
        Self::new(code_of(&message).unwrap_or(default), message)
    }

    /// Finds the position that the message names. It is relative to `statement`, which is a part of `script`.
    pub(super) fn placed_in(mut self, script: &str, statement: &str) -> Self {
        if let Self::Reported { message, position, .. } = &mut self
            && let Some((Place { line, column }, _)) = sqlstate::placed(message)
        {
            let start = statement.as_ptr().addr().saturating_sub(script.as_ptr().addr());
            let earlier_lines = statement.split_inclusive('\n').take(line.saturating_sub(1));
            let before = earlier_lines.chain(script.get(..start)).map(|text| text.chars().count());
            *position = Some(before.sum::<usize>() + column);
        }
        self
    }

    /// Returns the message for the client. `is_fatal` says whether the connection ends.
    pub(super) fn response(self, is_fatal: bool) -> io::Result<Backend> {
        let fields = match self {
            Self::Reported { code, message, position } => {
                let mut fields = fields(if is_fatal { "FATAL" } else { "ERROR" }, code, &message);
                fields.extend(position.map(|position| (b'P', position.to_string())));
                fields.extend(further_fields(&message));
                fields
            }
            Self::Fatal { code, message } => fields("FATAL", code, &message),
            Self::Connection(error) => return Err(error),
        };
        Ok(Backend::ErrorResponse(ErrorResponse::new(fields)))
    }
}

pub(super) fn warning(code: &str, message: &str) -> Backend {
    Backend::NoticeResponse(NoticeResponse::new(fields("WARNING", code, message)))
}

/// Returns the fields by which drivers recognize an error: asyncpg and JDBC prepare a statement again after this routine has
/// failed, and ORMs read the constraint and the detail of a duplicate key.
fn further_fields(message: &str) -> Vec<(u8, String)> {
    if message == STALE_PLAN {
        return vec![(b'R', "RevalidateCachedQuery".to_owned())];
    }
    let duplicate = message
        .strip_prefix("duplicate key value violates unique constraint \"")
        .and_then(|rest| rest.split_once("_pkey\": key "));
    let Some((table, rest)) = duplicate else { return Vec::new() };
    let key = rest.rsplit_once(" already exists").map_or(rest, |(key, _)| key);
    vec![
        (b't', table.to_owned()),
        (b'n', format!("{table}_pkey")),
        (b'D', format!("Key {key} already exists.").replace('\0', "\\0")),
    ]
}

/// A zero byte would end a field early.
fn fields(severity: &str, code: &str, message: &str) -> Vec<(u8, String)> {
    [(b'S', severity), (b'V', severity), (b'C', code), (b'M', message)]
        .map(|(tag, text)| (tag, text.replace('\0', "\\0")))
        .into()
}

fn request_code(error: &RequestError) -> &'static str {
    match error {
        RequestError::Forbidden(_) | RequestError::ForbiddenTopic(_) => sqlstate::INSUFFICIENT_PRIVILEGE,
        RequestError::Canceled => sqlstate::CANCELED,
        RequestError::TooManyQueries => sqlstate::INSUFFICIENT_RESOURCES,
        RequestError::Concurrent | RequestError::Redefined => sqlstate::SERIALIZATION_FAILURE,
        RequestError::UnknownOutcome(_) => sqlstate::UNKNOWN_OUTCOME,
        RequestError::Partial { cause, .. } | RequestError::WithinScript { cause, .. } => request_code(cause),
        RequestError::Behind(_) | RequestError::Connect { .. } => sqlstate::INTERNAL,
        RequestError::Failed(message) => code_of(message).unwrap_or(sqlstate::INTERNAL),
        other => code_of(&other.to_string()).unwrap_or(INVALID_STATEMENT),
    }
}

impl From<RequestError> for Error {
    fn from(error: RequestError) -> Self {
        Self::new(request_code(&error), error.to_string())
    }
}

impl From<QueryError> for Error {
    fn from(error: QueryError) -> Self {
        if error.is_denial() {
            return Self::new(sqlstate::INSUFFICIENT_PRIVILEGE, error.to_string());
        }
        Self::worded(sqlstate::INTERNAL, error.to_string())
    }
}

impl From<ValueError> for Error {
    fn from(error: ValueError) -> Self {
        Self::worded(DATA_EXCEPTION, error.to_string())
    }
}
