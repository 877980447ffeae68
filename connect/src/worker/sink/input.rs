//! Converts consumed batches to sink records.

use std::sync::Arc;

use tidemill_client::retention::LogInspector;
use tidemill_connect_api::{Config, Record, TopicPartition};

use super::held_batches::BatchPart;
use crate::transforms::{full_match_regex, names};
use crate::worker::conversion::RecordConversion;
use crate::worker::dead_letters::RawRecord;
use crate::worker::error_policy::ErrorPolicy;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;

/// The converters, transforms and error policy of a sink task.
pub(super) struct SinkInput {
    conversion: RecordConversion,
    pub(super) policy: Arc<ErrorPolicy>,
}

impl SinkInput {
    pub(super) fn new(job: &TaskJob, calls: &ConnectorCalls) -> Result<Self, TaskError> {
        let policy = Arc::new(ErrorPolicy::new(job, calls, None)?);
        Ok(Self { conversion: RecordConversion::new(job)?, policy })
    }

    /// Converts the records of a batch. A bad record is skipped or fails the task, depending on the error
    /// policy.
    pub(super) fn read(&mut self, part: &BatchPart) -> Result<Vec<Record>, TaskError> {
        let batch = &part.batch;
        let partition = TopicPartition { topic: Arc::clone(batch.topic()), partition: batch.partition() };
        let mut records = Vec::with_capacity(batch.len());
        for record in batch.records() {
            let record = record.map_err(TaskError::Batch)?;
            if !part.offsets.contains(&record.offset) {
                continue;
            }
            let raw = RawRecord::new(&partition, record);
            match self.conversion.read(&raw) {
                Ok(converted) => records.extend(converted),
                Err((stage, error)) => {
                    self.policy.handle_bad_record(stage, error, Some(&raw), || raw.origin.to_string())?;
                }
            }
        }
        Ok(records)
    }
}

/// Returns the existing topics that a sink subscribes to.
pub(in crate::worker) async fn subscribed_topics(
    job: &TaskJob,
    inspector: &LogInspector,
) -> Result<Vec<String>, TaskError> {
    let is_subscribed = subscription(&job.connector_config);
    let topics = inspector.admin().list_topics().await.map_err(TaskError::Topics)?;
    Ok(topics.iter().map(|topic| topic.name.to_string()).filter(|topic| is_subscribed(topic)).collect())
}

/// Returns a test of whether a sink's configuration selects a topic, which need not exist.
pub(super) fn subscription(config: &Config) -> impl Fn(&str) -> bool {
    let named = names(config, "topics");
    let pattern = config.get("topics.regex").and_then(|pattern| full_match_regex(pattern.trim()).ok());
    move |topic| {
        named.iter().any(|name| name == topic)
            || pattern.as_ref().is_some_and(|pattern| pattern.is_match(topic))
    }
}
