//! Records of sinks that the cluster may refuse, for applications that go on without them (KIP-210).
//!
//! A record is kept until it is acknowledged, so that it is known which one was refused. With transactions, a refused record takes
//! all the others along: it is remembered, and left out when they are sent again. Brokers refuse batches as a whole: as with Kafka's
//! producer, what is in one batch with an invalid record is refused with it.

use bytes::Bytes;
use tidemill_client::{Delivery, DeliveryError, ErrorCode, SendError};
use tidemill_environment::{Clock, SystemClock};

use super::kinds::ThreadError;
use crate::drop_reason::DropReason;
use crate::operator::dead_letter::{RawRecord, Reason, THREAD_ERROR};
use crate::operator::drop_log::DropLog;
use crate::operator::failure_handlers::{RecordFailureHandler, RecordFailureResponse};
use crate::operator::output::OutgoingRecord;

/// The most that is kept between two commits.
const MAX_RECORDS: usize = 100_000;
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// With so many refused records an abort is a failure like any other: those that are not the same when they are made again, for
/// example because they have the time in them, would be refused for ever.
const MAX_REFUSED: usize = 100;

/// See the module.
pub(crate) struct SentRecords {
    handler: RecordFailureHandler,
    sent: Vec<(OutgoingRecord, Delivery)>,
    /// Keys and values of those.
    sent_bytes: usize,
    /// What aborted transactions since the last commit.
    refused: Vec<(OutgoingRecord, DeliveryError)>,
    dropped_records: u64,
    drops: DropLog,
}

impl SentRecords {
    /// Makes an empty list.
    pub(crate) fn new(handler: RecordFailureHandler) -> Self {
        Self {
            handler,
            sent: Vec::new(),
            sent_bytes: 0,
            refused: Vec::new(),
            dropped_records: 0,
            drops: DropLog::default(),
        }
    }

    /// Says whether records are to be kept.
    pub(crate) fn are_kept(&self) -> bool {
        self.handler.may_continue()
    }

    /// Says whether a commit is due because too much is kept.
    pub(crate) fn are_full(&self) -> bool {
        self.sent.len() >= MAX_RECORDS || self.sent_bytes >= MAX_BYTES
    }

    /// Returns how many records were left out.
    pub(crate) fn dropped_records(&self) -> u64 {
        self.dropped_records
    }

    /// Keeps a record until it is acknowledged.
    pub(crate) fn keep(&mut self, record: OutgoingRecord, delivery: Delivery) {
        let parts = [&record.key, &record.value].into_iter().flatten();
        self.sent_bytes += parts.map(Bytes::len).sum::<usize>();
        self.sent.push((record, delivery));
    }

    /// Returns why the transaction was aborted that had this record, if it was the reason.
    pub(crate) fn refusal_of(&self, record: &OutgoingRecord) -> Option<ThreadError> {
        let is_same = |refused: &OutgoingRecord| {
            refused.topic == record.topic
                && refused.key == record.key
                && refused.value == record.value
                && refused.timestamp == record.timestamp
        };
        let known = self.refused.iter().find(|(refused, _)| is_same(refused));
        known.map(|(_, error)| ThreadError::Delivery(error.clone()))
    }

    /// Goes on without a record, and returns its dead letter if there is to be one.
    ///
    /// # Errors
    /// The error, if the application is to end.
    pub(crate) fn leave_out(
        &mut self,
        record: OutgoingRecord,
        error: ThreadError,
    ) -> Result<Option<OutgoingRecord>, ThreadError> {
        let response =
            if is_refusal(&error) { self.handler.response_to(&error) } else { RecordFailureResponse::Fail };
        let RecordFailureResponse::Continue { dead_letter_topic } = response else {
            return Err(error);
        };
        (self.drops.topic, self.drops.wall_ms) =
            (Some(record.topic.clone()), SystemClock::new().now().wall_ms);
        self.drops.warn(DropReason::Unsendable(error.to_string()), -1);
        self.dropped_records += 1;
        // A letter that is refused has none itself.
        let Some(dead_letter_topic) = dead_letter_topic.filter(|topic| **topic != *record.topic) else {
            return Ok(None);
        };
        let reason = Reason {
            exception: THREAD_ERROR,
            message: format!("for topic {}: {error}", record.topic),
            source: None,
        };
        let OutgoingRecord { key, value, timestamp, headers, .. } = record;
        // What is too large for one topic is so for the other.
        let value = value.filter(|_| !is_too_large(&error));
        let letter = RawRecord { key, value, timestamp, headers };
        Ok(Some(letter.into_dead_letter(dead_letter_topic.into(), reason)))
    }

    /// Waits until all records are acknowledged, and returns the dead letters of those that are left out.
    ///
    /// # Errors
    /// The first error that ends the application.
    pub(crate) fn settle(&mut self) -> Result<Vec<OutgoingRecord>, ThreadError> {
        let mut letters = Vec::new();
        self.sent_bytes = 0;
        for (record, delivery) in std::mem::take(&mut self.sent) {
            if let Err(error) = delivery.wait() {
                letters.extend(self.leave_out(record, ThreadError::Delivery(error))?);
            }
        }
        Ok(letters)
    }

    /// Forgets records whose producer is gone.
    pub(crate) fn forget(&mut self) {
        self.sent.clear();
        self.sent_bytes = 0;
    }

    /// Takes note of the commit of a transaction.
    pub(crate) fn note_commit(&mut self) {
        self.forget();
        self.refused.clear();
    }

    /// Looks for what a transaction was aborted for, and says whether there was anything that can be left out.
    pub(crate) fn note_abort(&mut self) -> bool {
        let known = self.refused.len();
        self.sent_bytes = 0;
        for (record, delivery) in std::mem::take(&mut self.sent) {
            if let Err(error) = delivery.wait()
                && is_refused(&error)
            {
                self.refused.push((record, error));
            }
        }
        self.refused.len() > known && known < MAX_REFUSED
    }
}

impl ThreadError {
    /// Says whether a record was refused for what it is, for example for its size: sending it again does not help.
    #[must_use]
    pub fn is_refused_record(&self) -> bool {
        match self {
            Self::Transaction(source) | Self::Send(SendError::Transaction { source }) => {
                source.code().is_some_and(is_final)
            }
            _ => is_refusal(self),
        }
    }
}

/// Says whether a record was refused for what it is: others may be accepted.
fn is_refusal(error: &ThreadError) -> bool {
    match error {
        ThreadError::Send(SendError::TooLarge { .. } | SendError::InvalidTimestamp { .. }) => true,
        ThreadError::Delivery(error) => is_refused(error),
        _ => false,
    }
}

fn is_refused(error: &DeliveryError) -> bool {
    matches!(error, DeliveryError::Refused { code, .. } if is_final(*code))
}

/// Says whether a broker answers so about records that it never takes.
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
