//! Applies the production exception handler to sink records that the producer or broker rejects (KIP-210).
//!
//! Each record is retained until it is acknowledged, so that a rejected one can be identified. With
//! transactions, a rejected record aborts the whole transaction: it is remembered and skipped when the input
//! is reprocessed. Brokers reject whole batches, so, as with Kafka's producer, records in the same batch as
//! an invalid one are rejected too.

use bytes::Bytes;
use tidemill_client::{Delivery, DeliveryError, ErrorCode, SendError};
use tidemill_environment::{Clock, SystemClock};

use super::kinds::ThreadError;
use crate::drop_reason::DropReason;
use crate::operator::dead_letter::{DeadLetterReason, RawRecord, THREAD_ERROR};
use crate::operator::drop_log::DropLog;
use crate::operator::failure_handlers::{RecordFailureHandler, RecordFailureResponse};
use crate::operator::output::OutgoingRecord;

/// Limits on the records retained between two commits.
const MAX_RECORDS: usize = 100_000;
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// Beyond this many rejected records an abort counts as an ordinary failure. A record that differs each time
/// it is produced, for example because it contains the current time, would otherwise be retried forever.
const MAX_REJECTED: usize = 100;

/// The unacknowledged and the rejected sink records of one thread.
pub(crate) struct SentRecords {
    handler: RecordFailureHandler,
    sent: Vec<(OutgoingRecord, Delivery)>,
    /// The size of the keys and values in `sent`.
    sent_bytes: usize,
    /// The records that aborted a transaction since the last commit.
    rejected: Vec<(OutgoingRecord, DeliveryError)>,
    dropped_records: u64,
    drops: DropLog,
}

impl SentRecords {
    /// Creates an empty list.
    pub(crate) fn new(handler: RecordFailureHandler) -> Self {
        Self {
            handler,
            sent: Vec::new(),
            sent_bytes: 0,
            rejected: Vec::new(),
            dropped_records: 0,
            drops: DropLog::default(),
        }
    }

    /// Returns whether sent records must be retained, which is the case if the handler may skip one.
    pub(crate) fn are_kept(&self) -> bool {
        self.handler.may_continue()
    }

    /// Returns whether the retained records have reached a limit, which forces a commit.
    pub(crate) fn are_full(&self) -> bool {
        self.sent.len() >= MAX_RECORDS || self.sent_bytes >= MAX_BYTES
    }

    /// Returns how many records were skipped.
    pub(crate) fn dropped_records(&self) -> u64 {
        self.dropped_records
    }

    /// Keeps a record until it is acknowledged.
    pub(crate) fn keep(&mut self, record: OutgoingRecord, delivery: Delivery) {
        let parts = [&record.key, &record.value].into_iter().flatten();
        self.sent_bytes += parts.map(Bytes::len).sum::<usize>();
        self.sent.push((record, delivery));
    }

    /// Returns the error with which this record aborted an earlier transaction, if it did.
    pub(crate) fn rejection_of(&self, record: &OutgoingRecord) -> Option<ThreadError> {
        let is_same = |rejected: &OutgoingRecord| {
            rejected.topic == record.topic
                && rejected.key == record.key
                && rejected.value == record.value
                && rejected.timestamp == record.timestamp
        };
        let known = self.rejected.iter().find(|(rejected, _)| is_same(rejected));
        known.map(|(_, error)| ThreadError::Delivery(error.clone()))
    }

    /// Skips a record if the handler allows it, and returns its dead-letter record if one is configured.
    ///
    /// # Errors
    /// Returns `error` if the record must not be skipped.
    pub(crate) fn skip(
        &mut self,
        record: OutgoingRecord,
        error: ThreadError,
    ) -> Result<Option<OutgoingRecord>, ThreadError> {
        let response =
            if is_rejection(&error) { self.handler.response_to(&error) } else { RecordFailureResponse::Fail };
        let RecordFailureResponse::Continue { dead_letter_topic } = response else {
            return Err(error);
        };
        self.drops.topic = Some(record.topic.clone());
        self.drops.wall_ms = SystemClock::new().now().wall_ms;
        self.drops.warn(DropReason::Unsendable(error.to_string()), -1);
        self.dropped_records += 1;
        // A rejected dead-letter record is not dead-lettered again.
        let Some(dead_letter_topic) = dead_letter_topic.filter(|topic| **topic != *record.topic) else {
            return Ok(None);
        };
        let reason = DeadLetterReason {
            exception: THREAD_ERROR,
            message: format!("for topic {}: {error}", record.topic),
            source: None,
        };
        let OutgoingRecord { key, value, timestamp, headers, .. } = record;
        // Omit an oversized value, which the dead letter topic would reject too.
        let value = value.filter(|_| !is_too_large(&error));
        let letter = RawRecord { key, value, timestamp, headers };
        Ok(Some(letter.into_dead_letter(dead_letter_topic.into(), reason)))
    }

    /// Waits until all records are acknowledged, and returns the dead-letter records of the skipped ones.
    ///
    /// # Errors
    /// The first error that the handler does not skip.
    pub(crate) fn settle(&mut self) -> Result<Vec<OutgoingRecord>, ThreadError> {
        let mut letters = Vec::new();
        self.sent_bytes = 0;
        for (record, delivery) in std::mem::take(&mut self.sent) {
            if let Err(error) = delivery.wait() {
                letters.extend(self.skip(record, ThreadError::Delivery(error))?);
            }
        }
        Ok(letters)
    }

    /// Discards the records of a closed producer.
    pub(crate) fn forget(&mut self) {
        self.sent.clear();
        self.sent_bytes = 0;
    }

    /// Clears all records after a transaction has committed.
    pub(crate) fn note_commit(&mut self) {
        self.forget();
        self.rejected.clear();
    }

    /// Collects the rejected records of an aborted transaction, and returns whether there are new ones to
    /// skip.
    pub(crate) fn note_abort(&mut self) -> bool {
        let known = self.rejected.len();
        self.sent_bytes = 0;
        for (record, delivery) in std::mem::take(&mut self.sent) {
            if let Err(error) = delivery.wait()
                && is_rejected(&error)
            {
                self.rejected.push((record, error));
            }
        }
        self.rejected.len() > known && known < MAX_REJECTED
    }
}

impl ThreadError {
    /// Returns whether a record was permanently rejected, for example for its size, so that resending it
    /// cannot succeed.
    #[must_use]
    pub fn is_refused_record(&self) -> bool {
        match self {
            Self::Transaction(source) | Self::Send(SendError::Transaction { source }) => {
                source.code().is_some_and(is_final)
            }
            _ => is_rejection(self),
        }
    }
}

/// Returns whether the error concerns only the record, so that other records may still be accepted.
fn is_rejection(error: &ThreadError) -> bool {
    match error {
        ThreadError::Send(SendError::TooLarge { .. } | SendError::InvalidTimestamp { .. }) => true,
        ThreadError::Delivery(error) => is_rejected(error),
        _ => false,
    }
}

fn is_rejected(error: &DeliveryError) -> bool {
    matches!(error, DeliveryError::Refused { code, .. } if is_final(*code))
}

/// Returns whether the error code permanently rejects a record.
fn is_final(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::MessageTooLarge
            | ErrorCode::RecordListTooLarge
            | ErrorCode::InvalidTimestamp
            | ErrorCode::InvalidRecord
            | ErrorCode::PolicyViolation
            | ErrorCode::UnsupportedForMessageFormat
    )
}

fn is_too_large(error: &ThreadError) -> bool {
    match error {
        ThreadError::Send(error) => matches!(error, SendError::TooLarge { .. }),
        ThreadError::Delivery(DeliveryError::Refused { code, .. }) => {
            matches!(code, ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge)
        }
        _ => false,
    }
}
