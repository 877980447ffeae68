//! Keeps the failure of one target from stopping the other topics of a task.
//!
//! After an error that names its topic, the task starts again from its committed offsets, without that topic.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::rules::{self, LossAction};
use crate::transforms::names;
use crate::worker::task_error::{TaskError, explain};
use crate::worker::task_job::TaskJob;

/// A sink that repairs itself tries a failed topic again after this pause, which doubles up to the maximum.
const MIN_PAUSE: Duration = Duration::from_secs(5);
const MAX_PAUSE: Duration = Duration::from_secs(120);

/// The topics whose targets have failed.
#[derive(Debug, Clone, Default)]
pub(super) struct FailedTopics(BTreeMap<Arc<str>, FailedTopic>);

#[derive(Debug, Clone)]
struct FailedTopic {
    message: String,
    pause: Duration,
    /// The monotonic time of the next attempt; `None` if there is none.
    retry_at: Option<Duration>,
}

impl FailedTopics {
    /// Stops the topic of an error. Returns the error if it must end the task.
    pub(super) fn isolate(&mut self, job: &TaskJob, error: TaskError) -> Result<(), TaskError> {
        let (topic, cause) = match error {
            TaskError::OfTopic { topic, source } => (topic, *source),
            TaskError::Connector(error) => match error.topic().cloned() {
                Some(topic) => (topic, TaskError::Connector(error)),
                None => return Err(TaskError::Connector(error)),
            },
            other => return Err(other),
        };
        let retries = LossAction::read(job)? == LossAction::Repair;
        let listed = names(&job.connector_config, "topics");
        let has_others = listed.is_empty()
            || listed.iter().any(|other| *other != *topic && !self.0.contains_key(other.as_str()));
        if cause.is_retriable() || !(retries || has_others) {
            return Err(cause);
        }
        let pause = self.0.get(&topic).map_or(MIN_PAUSE, |earlier| (earlier.pause * 2).min(MAX_PAUSE));
        let retry_at = retries.then(|| job.shared.clock.now().monotonic + pause);
        let message = rules::failure_message(&topic, &explain(&cause), retries);
        self.0.insert(topic, FailedTopic { message, pause, retry_at });
        Ok(())
    }

    /// Returns the message for a topic that must not be read now.
    pub(super) fn stop_message(&self, topic: &str, now: Duration) -> Option<&str> {
        let failed = self.0.get(topic)?;
        failed.retry_at.is_none_or(|retry_at| now < retry_at).then_some(&failed.message)
    }

    /// Returns the message for a topic that is being tried again, until it has been written successfully.
    pub(super) fn retry_message(&self, topic: &str) -> Option<&str> {
        self.0.get(topic).map(|failed| failed.message.as_str())
    }

    pub(super) fn forget(&mut self, topic: &str) {
        self.0.remove(topic);
    }
}
