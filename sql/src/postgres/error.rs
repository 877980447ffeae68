//! Errors and notices, with their SQLSTATE codes.

use std::io;

use pgwire::messages::PgWireBackendMessage as Backend;
use pgwire::messages::response::{ErrorResponse, NoticeResponse};
use tidemill_sql_ksql::engine::QueryError;

use crate::server::RequestError;

pub(super) const CANCELED: &str = "57014";
const INSUFFICIENT_PRIVILEGE: &str = "42501";
pub(super) const INTERNAL: &str = "XX000";
pub(super) const INVALID_LOGIN: &str = "28000";
pub(super) const INVALID_PASSWORD: &str = "28P01";
pub(super) const INVALID_VALUE: &str = "22023";
pub(super) const LIMIT_EXCEEDED: &str = "54000";
pub(super) const PROTOCOL_VIOLATION: &str = "08P01";
pub(super) const SYNTAX: &str = "42601";
pub(super) const TOO_MANY_CONNECTIONS: &str = "53300";
pub(super) const UNKNOWN_NAME: &str = "26000";
pub(super) const UNSUPPORTED: &str = "0A000";

/// The failure of a statement or of the connection.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    /// The client is told.
    #[error("{message}")]
    Reported { code: &'static str, message: String },
    #[error(transparent)]
    Connection(#[from] io::Error),
}

pub(super) type Result<T = ()> = std::result::Result<T, Error>;

impl Error {
    pub(super) fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self::Reported { code, message: message.into() }
    }

    /// Returns the message for the client. `severity` is `ERROR`, or `FATAL` if the connection ends.
    pub(super) fn response(self, severity: &str) -> io::Result<Backend> {
        match self {
            Self::Reported { code, message } => {
                Ok(Backend::ErrorResponse(ErrorResponse::new(fields(severity, code, &message))))
            }
            Self::Connection(error) => Err(error),
        }
    }
}

pub(super) fn warning(message: &str) -> Backend {
    Backend::NoticeResponse(NoticeResponse::new(fields("WARNING", "01000", message)))
}

/// A zero byte would end a field early.
fn fields(severity: &str, code: &str, message: &str) -> Vec<(u8, String)> {
    [(b'S', severity), (b'V', severity), (b'C', code), (b'M', message)]
        .map(|(tag, text)| (tag, text.replace('\0', "\\0")))
        .into()
}

impl From<RequestError> for Error {
    fn from(error: RequestError) -> Self {
        let message = error.to_string();
        let code = match error {
            RequestError::Forbidden(_) | RequestError::ForbiddenTopic(_) => INSUFFICIENT_PRIVILEGE,
            RequestError::Canceled => CANCELED,
            RequestError::TooManyQueries => "53000",
            RequestError::Failed(_) | RequestError::Behind(_) | RequestError::Connect { .. } => INTERNAL,
            _ if message.contains("Syntax Error") => SYNTAX,
            _ => "42000",
        };
        Self::new(code, message)
    }
}

impl From<QueryError> for Error {
    fn from(error: QueryError) -> Self {
        Self::new(if error.is_denial() { INSUFFICIENT_PRIVILEGE } else { INTERNAL }, error.to_string())
    }
}
