//! Lets the owner of an application decide what happens when its topics have lost records or were deleted.

use std::fmt;
use std::sync::Arc;

use tidemill_client::{BlockingConsumer, TopicPartition};

use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::restore::expired_changelogs::ExpiredChangelog;

/// The position of an application in a partition of a source topic.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SourcePosition {
    /// The partition.
    pub partition: TopicPartition,
    /// The offset of the next record; `None` if the application has committed none.
    pub offset: Option<i64>,
    /// The latest timestamp before that offset, in epoch milliseconds, if it is known.
    pub partition_time_ms: Option<i64>,
}

/// The decision of a [`TopicGuard`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum PositionResponse {
    /// Reads from the position.
    Continue,
    /// Reads from this offset.
    Seek(i64),
    /// Fails the stream thread with this reason.
    Fail(String),
}

type ExpiryListener = Arc<dyn Fn(&ExpiredChangelog) + Send + Sync>;

/// Checks the positions in source topics. See [`Application::start_guarded`](crate::Application::start_guarded).
#[derive(Clone)]
pub struct TopicGuard {
    check: Arc<dyn Fn(&SourcePosition) -> PositionResponse + Send + Sync>,
    pub(crate) creates_sink_topics: bool,
    pub(crate) on_expired_changelog: Option<ExpiryListener>,
}

impl TopicGuard {
    /// Creates a guard. `check` is called on a stream thread before a partition is read, and when its position is
    /// out of range or its topic was recreated.
    pub fn new(check: impl Fn(&SourcePosition) -> PositionResponse + Send + Sync + 'static) -> Self {
        Self { check: Arc::new(check), creates_sink_topics: true, on_expired_changelog: None }
    }

    /// Keeps the broker from creating a missing sink topic, which would get the default configuration.
    #[must_use]
    pub fn without_topic_creation(self) -> Self {
        Self { creates_sink_topics: false, ..self }
    }

    /// Calls `listener` instead of logging a warning if a store was restored from a changelog that may have lost
    /// records. Its task runs nevertheless.
    #[must_use]
    pub fn on_expired_changelog(self, listener: impl Fn(&ExpiredChangelog) + Send + Sync + 'static) -> Self {
        Self { on_expired_changelog: Some(Arc::new(listener)), ..self }
    }

    /// Checks a position, and returns the offset to seek to.
    pub(crate) fn check(&self, position: &SourcePosition) -> Result<Option<i64>, ThreadError> {
        match (self.check)(position) {
            PositionResponse::Continue => Ok(None),
            PositionResponse::Seek(offset) => Ok(Some(offset)),
            PositionResponse::Fail(reason) => Err(ThreadError::Consumer { action: "continue", reason }),
        }
    }

    /// Restarts a partition that the consumer has stopped at `offset`.
    pub(crate) fn resume(
        &self,
        consumer: &BlockingConsumer,
        partition: &TopicPartition,
        offset: i64,
    ) -> Result<(), ThreadError> {
        let position =
            SourcePosition { partition: partition.clone(), offset: Some(offset), partition_time_ms: None };
        let next = self.check(&position)?.unwrap_or(offset);
        // The partition may have been revoked since.
        drop(consumer.seek(partition, next));
        Ok(())
    }
}

impl fmt::Debug for TopicGuard {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("TopicGuard")
    }
}
