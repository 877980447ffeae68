//! What becomes of records that no serde can read.

use std::sync::Arc;

use crate::operator::dead_letter::{RawRecord, Reason};
use crate::operator::output::OutgoingRecord;
use crate::operator::partition_queue::SourceRecord;
use crate::runtime::config::DeserializationExceptionHandler;
use crate::serde::SerdeError;

/// The application's choice.
#[derive(Debug, Clone, Default)]
pub(crate) struct Undecodable {
    /// Whether the task goes on without the record.
    pub(crate) is_left_out: bool,
    dead_letter_topic: Option<Arc<str>>,
}

impl From<&DeserializationExceptionHandler> for Undecodable {
    fn from(handler: &DeserializationExceptionHandler) -> Self {
        match handler {
            DeserializationExceptionHandler::LogAndFail => Self::default(),
            DeserializationExceptionHandler::LogAndContinue { dead_letter_topic } => {
                Self { is_left_out: true, dead_letter_topic: dead_letter_topic.as_deref().map(Arc::from) }
            }
        }
    }
}

impl Undecodable {
    /// Returns the record as it came, for the topic of dead letters if there is one.
    pub(crate) fn dead_letter(
        &self,
        source_topic: &str,
        partition: i32,
        record: &SourceRecord<'_>,
        error: &SerdeError,
    ) -> Option<OutgoingRecord> {
        let topic = Arc::clone(self.dead_letter_topic.as_ref()?);
        let reason = Reason {
            exception: std::any::type_name::<SerdeError>(),
            message: error.to_string(),
            source: Some((source_topic, partition, record.offset)),
        };
        Some(RawRecord::copy_of(record).into_dead_letter(topic, reason))
    }
}
