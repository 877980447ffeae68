//! An error code with a message, for one entry of an administrative request.

use tidemill_protocol::ErrorCode;

use super::errors;
use crate::broker_state::BrokerState;
use crate::catalog::change::Change;
use crate::catalog::image::MetadataImage;
use crate::error_chain::chain;

/// Why an entry of a request has failed.
#[derive(Debug, Clone)]
pub(super) struct Refusal {
    pub(super) error: ErrorCode,
    pub(super) message: String,
}

impl Refusal {
    pub(super) fn new(error: ErrorCode, message: impl ToString) -> Self {
        Self { error, message: message.to_string() }
    }

    pub(super) fn invalid(message: impl ToString) -> Self {
        Self::new(ErrorCode::InvalidRequest, message)
    }
}

impl From<ErrorCode> for Refusal {
    fn from(error: ErrorCode) -> Self {
        Self::new(error, error.message())
    }
}

/// Converts a result into a response's error code and message.
pub(super) fn code_and_message<T>(result: Result<T, Refusal>) -> (i16, Option<String>) {
    match result {
        Ok(_) => (ErrorCode::None.code(), None),
        Err(refusal) => (refusal.error.code(), Some(refusal.message)),
    }
}

/// Stores the changes of all valid entries in one metadata record, and returns the result of each entry.
///
/// `decide` returns an entry's changes and its result.
pub(super) fn commit_entries<E, T>(
    broker: &BrokerState,
    entries: &[E],
    decide: impl Fn(&MetadataImage, &E) -> Result<(Vec<Change>, T), Refusal>,
) -> Vec<Result<T, Refusal>> {
    let commit = || {
        broker.change_metadata(|image| {
            let mut all = Vec::new();
            let results = entries.iter().map(|entry| {
                let (changes, result) = decide(image, entry)?;
                all.extend(changes);
                Ok(result)
            });
            let results = results.collect();
            (all, results)
        })
    };
    tokio::task::block_in_place(commit).unwrap_or_else(|error| {
        let refusal = Refusal::new(errors::of_commit(&error), chain(&error));
        entries.iter().map(|_| Err(refusal.clone())).collect()
    })
}
