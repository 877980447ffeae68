//! An error code with a message, for one entry of an administrative request.

use tidemill_protocol::ErrorCode;

use super::errors;
use crate::broker_state::BrokerState;
use crate::catalog::change::Change;
use crate::catalog::image::MetadataImage;
use crate::catalog::metadata::CommitError;
use crate::catalog::topics::TopicError;
use crate::cluster::controller_client::ControllerError;
use crate::error_chain::chain;
use crate::peer::messages::Rejection;

/// Why an entry of a request has failed.
#[derive(Debug, Clone)]
pub(super) struct ApiError {
    pub(super) error: ErrorCode,
    pub(super) message: String,
}

impl ApiError {
    pub(super) fn new(error: ErrorCode, message: impl ToString) -> Self {
        Self { error, message: message.to_string() }
    }

    pub(super) fn invalid(message: impl ToString) -> Self {
        Self::new(ErrorCode::InvalidRequest, message)
    }
}

impl From<ErrorCode> for ApiError {
    fn from(error: ErrorCode) -> Self {
        Self::new(error, error.message())
    }
}

impl From<CommitError> for ApiError {
    fn from(error: CommitError) -> Self {
        Self::new(errors::of_commit(&error), chain(&error))
    }
}

impl From<TopicError> for ApiError {
    fn from(error: TopicError) -> Self {
        Self::new(errors::of_topic(&error), error)
    }
}

impl From<ControllerError> for ApiError {
    fn from(error: ControllerError) -> Self {
        match error {
            ControllerError::Rejected(Rejection::Refused { code, message }) => {
                Self::new(ErrorCode::from_code(code), message)
            }
            error => Self::new(ErrorCode::RequestTimedOut, error),
        }
    }
}

/// Converts a result into a response's error code and message.
pub(super) fn code_and_message<T>(result: Result<T, ApiError>) -> (i16, Option<String>) {
    match result {
        Ok(_) => (ErrorCode::None.code(), None),
        Err(refusal) => (refusal.error.code(), Some(refusal.message)),
    }
}

/// Stores the changes of all valid entries in one metadata record, and returns the result of each entry.
///
/// `decide` returns an entry's changes and its result.
pub(super) async fn commit_entries<E, T>(
    broker: &BrokerState,
    entries: &[E],
    decide: impl Fn(&MetadataImage, &E) -> Result<(Vec<Change>, T), ApiError>,
) -> Vec<Result<T, ApiError>> {
    let committed = broker.change_metadata(|image| {
        let mut all = Vec::new();
        let results = entries.iter().map(|entry| {
            let (changes, result) = decide(image, entry)?;
            all.extend(changes);
            Ok(result)
        });
        let results = results.collect();
        (all, results)
    });
    committed
        .await
        .map_err(ApiError::from)
        .unwrap_or_else(|refusal| entries.iter().map(|_| Err(refusal.clone())).collect())
}

/// Stores the changes of `decide` in one metadata record, and returns its result.
pub(super) async fn commit<T>(
    broker: &BrokerState,
    decide: impl Fn(&MetadataImage) -> Result<(Vec<Change>, T), ApiError>,
) -> Result<T, ApiError> {
    commit_entries(broker, &[()], |image, ()| decide(image)).await.pop().expect("each entry has a result")
}
