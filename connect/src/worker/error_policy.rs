//! The `errors.*` keys, which control the handling of records that cannot be converted, transformed or
//! written.

use std::error::Error;

use tidemill_client::BlockingProducer;
use tidemill_connect_api::{ConfigKey, ConfigType, DataError, Settings};

use super::dead_letters::{DeadLetters, RawRecord};
use super::task_error::TaskError;
use super::task_job::TaskJob;
use super::task_thread::ConnectorCalls;

const fn key(name: &'static str, kind: ConfigType, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, kind, documentation).group("Error Handling")
}

/// The error handling keys of all connectors.
pub(crate) const KEYS: &[ConfigKey] = &[
    key(
        "errors.retry.timeout",
        ConfigType::Long,
        "How long a task is restarted after retriable errors, in milliseconds; -1 retries forever.",
    )
    .or("-1")
    .at_least(-1),
    key(
        "errors.retry.delay.max.ms",
        ConfigType::Long,
        "The maximum backoff before a restart, in milliseconds. The backoff doubles up to this limit.",
    )
    .or("60000")
    .at_least(0),
    key(
        "errors.tolerance",
        ConfigType::String,
        "Whether a bad record fails the task (none) or is skipped (all).",
    )
    .or("none")
    .one_of(&["none", "all"]),
    key("errors.log.enable", ConfigType::Boolean, "Whether each skipped record is logged.").or("false"),
    key("errors.deadletterqueue.topic.name", ConfigType::String, "The topic that receives skipped records.")
        .or(""),
    key(
        "errors.deadletterqueue.topic.replication.factor",
        ConfigType::Short,
        "The replication factor used to create the dead letter queue topic.",
    )
    .or("3"),
    key(
        "errors.deadletterqueue.context.headers.enable",
        ConfigType::Boolean,
        "Whether dead letters get headers that describe the error.",
    )
    .or("false"),
];

/// The processing stage in which a record failed, as in Kafka Connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ProcessingStage {
    KeyConverter,
    ValueConverter,
    Transformation,
    TaskPut,
    Produce,
}

impl ProcessingStage {
    /// Returns its name.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::KeyConverter => "KEY_CONVERTER",
            Self::ValueConverter => "VALUE_CONVERTER",
            Self::Transformation => "TRANSFORMATION",
            Self::TaskPut => "TASK_PUT",
            Self::Produce => "KAFKA_PRODUCE",
        }
    }
}

/// The error handling of one task.
pub(super) struct ErrorPolicy {
    job: TaskJob,
    is_tolerant: bool,
    logs: bool,
    dead_letters: Option<DeadLetters>,
}

impl ErrorPolicy {
    /// Reads the policy from the connector configuration. A source task passes its producer for the dead
    /// letter queue.
    pub(super) fn new(
        job: &TaskJob,
        calls: &ConnectorCalls,
        producer: Option<&BlockingProducer>,
    ) -> Result<Self, TaskError> {
        let settings = Settings::read(KEYS, &job.connector_config);
        let settings = settings.map_err(|problems| TaskError::Config { problems })?;
        let is_tolerant = settings.text("errors.tolerance").trim().eq_ignore_ascii_case("all");
        let has_queue = !settings.text("errors.deadletterqueue.topic.name").trim().is_empty();
        let queue = (is_tolerant && has_queue).then(|| DeadLetters::open(job, &settings, calls, producer));
        Ok(Self {
            job: job.clone(),
            is_tolerant,
            logs: settings.is_set("errors.log.enable"),
            dead_letters: queue.transpose()?,
        })
    }

    /// Handles a record with invalid data: skips it if errors are tolerated, and otherwise returns the error
    /// that fails the task.
    pub(super) fn handle_bad_record(
        &self,
        stage: ProcessingStage,
        source: DataError,
        record: Option<&RawRecord<'_>>,
        place: impl Fn() -> String,
    ) -> Result<(), TaskError> {
        if crate::converters::is_outage(&source) {
            return Err(TaskError::Registry(source));
        }
        let now_ms = self.job.shared.clock.now().wall_ms;
        self.job.metrics.count(|counts| {
            counts.failures += 1;
            counts.last_error_ms = now_ms;
        });
        if !self.is_tolerant {
            return Err(TaskError::Data { stage, record: place(), source });
        }
        self.skip(stage, &source, record, place)
    }

    /// Returns whether skipped records go to a dead letter queue.
    pub(super) fn keeps_records(&self) -> bool {
        self.dead_letters.is_some()
    }

    /// Returns whether `errors.tolerance` is `all`.
    pub(super) fn is_tolerant(&self) -> bool {
        self.is_tolerant
    }

    /// Skips a record, and waits until it is in the dead letter queue if there is one.
    pub(super) fn skip(
        &self,
        stage: ProcessingStage,
        error: &dyn Error,
        record: Option<&RawRecord<'_>>,
        place: impl Fn() -> String,
    ) -> Result<(), TaskError> {
        self.job.metrics.count(|counts| counts.skipped += 1);
        if self.logs {
            let connector = &self.job.id.connector;
            let stage = stage.name();
            let reason = self.job.masked.hide(&super::explain(error));
            tracing::error!(connector, stage, record = place(), "skipped a record: {reason}");
            self.job.metrics.count(|counts| counts.logged += 1);
        }
        match (&self.dead_letters, record) {
            (Some(dead_letters), Some(record)) => dead_letters.send(record, stage, error),
            _ => Ok(()),
        }
    }
}
