//! Applies the deserialization exception handler: fails the task, or skips the record and dead-letters it.

use std::sync::Arc;

use crate::operator::dead_letter::{DeadLetterReason, RawRecord};
use crate::operator::output::OutgoingRecord;
use crate::operator::partition_queue::SourceRecord;
use crate::runtime::config::DeserializationExceptionHandler;
use crate::serde::SerdeError;

/// The configured response to a record that cannot be deserialized.
#[derive(Debug, Clone, Default)]
pub(crate) struct Undecodable {
    /// Whether the task skips the record and continues.
    is_skipped: bool,
    dead_letter_topic: Option<Arc<str>>,
}

impl From<&DeserializationExceptionHandler> for Undecodable {
    fn from(handler: &DeserializationExceptionHandler) -> Self {
        match handler {
            DeserializationExceptionHandler::LogAndFail => Self::default(),
            DeserializationExceptionHandler::LogAndContinue { dead_letter_topic } => {
                Self { is_skipped: true, dead_letter_topic: dead_letter_topic.as_deref().map(Arc::from) }
            }
        }
    }
}

impl Undecodable {
    /// Returns whether a record with this error is skipped.
    pub(crate) fn skips(&self, error: &SerdeError) -> bool {
        self.is_skipped && !error.is_unavailable()
    }

    /// Returns a copy of the raw record for the dead letter topic, if one is configured.
    pub(crate) fn dead_letter(
        &self,
        source_topic: &str,
        partition: i32,
        record: &SourceRecord<'_>,
        error: &SerdeError,
    ) -> Option<OutgoingRecord> {
        let topic = Arc::clone(self.dead_letter_topic.as_ref()?);
        let reason = DeadLetterReason {
            exception: std::any::type_name::<SerdeError>(),
            message: error.to_string(),
            source: Some((source_topic, partition, record.offset)),
        };
        Some(RawRecord::copy_of(record).into_dead_letter(topic, reason))
    }
}
