//! Exactly-once source support (KIP-618): records and their source offsets are written in one transaction.
//!
//! ```text
//! transaction.boundary=poll | connector   commit after each batch that carries offsets
//! transaction.boundary=interval           the same, but only once transaction.boundary.interval.ms has elapsed
//! ```
//!
//! Invariants:
//!
//! * A transaction commits only if its last batch carried offsets, so the committed offsets cover exactly the committed
//!   records. Any other transaction is aborted when the task ends, or by its next instance, and its records are polled
//!   again.
//! * Each task has a fixed transactional id. A new instance fences the previous one, which ends its open transaction,
//!   and only then reads the stored offsets.
//! * Two task generations never write concurrently. The leader fences the old one before the new one starts
//!   (`task_generation`), and a task that finds a newer generation after initializing its producer ends
//!   without polling.

use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{BlockingProducer, DeliveryError, ProducerRecord, TransactionError};
use tidemill_connect_api::{ConfigKey, ConfigType, Settings, SourceOffset};

use super::commit::{LatestOffsets, SourceCommit};
use super::output::SentRecords;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;

const fn key(name: &'static str, kind: ConfigType, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, kind, documentation).group("Exactly Once Support")
}

/// The transaction keys of all source connectors.
pub(crate) const KEYS: &[ConfigKey] =
    &[
        key(
            "exactly.once.support",
            ConfigType::String,
            "With required, the connector is rejected unless the worker has exactly-once support enabled.",
        )
        .or("requested")
        .one_of(&["requested", "required"]),
        key("transaction.boundary", ConfigType::String, "When transactions are committed.")
            .or("poll")
            .one_of(&["poll", "interval", "connector"]),
        key(
            "transaction.boundary.interval.ms",
            ConfigType::Long,
            "The commit interval for transaction.boundary=interval; defaults to offset.flush.interval.ms.",
        )
        .optional()
        .at_least(0),
    ];

/// Commits records and source offsets in transactions.
pub(super) struct ExactlyOnce {
    job: TaskJob,
    calls: Arc<ConnectorCalls>,
    producer: BlockingProducer,
    interval: Duration,
    is_open: bool,
    /// Whether the last batch carried offsets, so that they cover all records sent.
    is_complete: bool,
    source_offsets: LatestOffsets,
}

/// Returns the minimum time between a connector's transaction commits.
pub(super) fn interval(job: &TaskJob) -> Result<Duration, TaskError> {
    let settings = Settings::read(KEYS, &job.connector_config);
    let settings = settings.map_err(|problems| TaskError::Config { problems })?;
    if !settings.text("transaction.boundary").trim().eq_ignore_ascii_case("interval") {
        return Ok(Duration::ZERO);
    }
    let given = settings.optional_integer("transaction.boundary.interval.ms");
    let given = given.map(|given| Duration::from_millis(given.unsigned_abs()));
    Ok(given.unwrap_or(job.shared.config.offset_flush_interval))
}

impl ExactlyOnce {
    /// Initializes transactions, which fences the task's previous instance and ends its open transaction.
    pub(super) fn new(
        job: &TaskJob,
        calls: &Arc<ConnectorCalls>,
        producer: BlockingProducer,
    ) -> Result<Self, TaskError> {
        let transactions = Self {
            job: job.clone(),
            calls: Arc::clone(calls),
            producer,
            interval: interval(job)?,
            is_open: false,
            is_complete: false,
            source_offsets: LatestOffsets::default(),
        };
        transactions.finish(BlockingProducer::init_transactions)?;
        Ok(transactions)
    }

    /// Retries a transactional operation after timeouts, until it completes or the task is abandoned.
    fn finish(
        &self,
        operation: impl Fn(&BlockingProducer) -> Result<(), TransactionError>,
    ) -> Result<(), TaskError> {
        loop {
            match operation(&self.producer) {
                Err(TransactionError::Timeout { .. }) if !self.calls.is_abandoned() => {}
                done => return done.map_err(TaskError::Transaction),
            }
        }
    }
}

impl SourceCommit for ExactlyOnce {
    fn begin(&mut self) -> Result<(), TaskError> {
        if !self.is_open {
            self.producer.begin_transaction().map_err(TaskError::Transaction)?;
            self.is_open = true;
        }
        self.is_complete = false;
        Ok(())
    }

    fn sent(&mut self, sent: SentRecords, offsets: Vec<SourceOffset>) -> Result<(), TaskError> {
        // Deliveries are not awaited, because the commit fails if any record failed.
        self.is_complete = !offsets.is_empty();
        self.source_offsets.add(offsets);
        self.job.metrics.count(|counts| counts.active += sent.records);
        Ok(())
    }

    fn is_due(&self, since: Duration) -> bool {
        self.is_complete && since >= self.interval
    }

    fn store(&mut self) -> Result<Vec<SourceOffset>, TaskError> {
        if !self.is_complete || self.calls.is_abandoned() {
            return Ok(Vec::new());
        }
        // If a later step fails, the records must not be committed without their offsets.
        self.is_complete = false;
        let offsets = &self.job.shared.offsets;
        let source_offsets = self.source_offsets.take();
        let entries = offsets.entries(
            &self.job.id.connector,
            source_offsets.iter().map(|place| (&*place.partition, Some(&place.offset))),
        );
        for (key, value) in entries {
            let record =
                ProducerRecord { value, ..ProducerRecord::new(Arc::clone(offsets.topic())).key(key) };
            // The commit fails if this record is not written.
            let unsent = |source| TaskError::Send { record: "the source offsets".to_owned(), source };
            drop(self.producer.send(record).map_err(unsent)?);
        }
        self.finish(BlockingProducer::commit_transaction)?;
        self.is_open = false;
        self.job.metrics.count(|counts| counts.active = 0);
        Ok(source_offsets)
    }

    fn has_open_transaction(&self) -> bool {
        self.is_open
    }

    fn first_failure(&self, error: TaskError) -> TaskError {
        if !matches!(error, TaskError::Delivery(DeliveryError::Dropped { .. })) {
            return error;
        }
        // A dropped batch has no error code. The producer rejects a new transaction with the first failure.
        self.producer.begin_transaction().err().map_or(error, TaskError::Transaction)
    }

    fn end(&mut self) {
        // The transaction of an abandoned thread is aborted by the task's next instance.
        if self.is_open
            && !self.calls.is_abandoned()
            && let Err(error) = self.finish(BlockingProducer::abort_transaction)
        {
            tracing::warn!(%error, connector = self.job.id.connector, "cannot abort a source transaction");
        }
    }
}
