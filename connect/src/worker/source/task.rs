//! Runs a source task: sends polled records, and commits source offsets either in the same transaction or
//! after the records are acknowledged.

use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{BlockingProducer, Producer};
use tidemill_connect_api::{OffsetMap, SourceBatch, SourceTask, StoredOffsets};

use super::commit::{AtLeastOnce, SourceCommit};
use super::output::Output;
use super::table_topics::TableTopics;
use super::transactions::{Transactions, interval};
use crate::transforms::Routing;
use crate::worker::task_error::TaskError;
use crate::worker::task_health::Health;
use crate::worker::task_job::{SharedState, TaskJob};
use crate::worker::task_thread::Calls;

/// The interval between updates of the status.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Runs a source task until it is stopped or fails.
pub(in crate::worker) fn run(
    job: &TaskJob,
    mut task: Box<dyn SourceTask>,
    calls: &Arc<Calls>,
) -> Result<(), TaskError> {
    let shared = &job.shared;
    let captures_tables =
        job.plugin.captures_tables() && Routing::of(&job.connector_config) != Routing::ByRecord;
    let producer = producer(job, captures_tables)?;
    let commit: Box<dyn SourceCommit> = if shared.config.is_exactly_once {
        let transactions = Transactions::new(job, calls, producer.clone())?;
        if !is_current(job, calls)? {
            return Ok(());
        }
        Box::new(transactions)
    } else {
        Box::new(AtLeastOnce::new(job, calls))
    };
    let mut output = Output::new(job, calls, producer, captures_tables)?;
    // Another worker may have committed offsets for this connector.
    calls.wait(shared.offsets.catch_up())?;
    let offsets = ConnectorOffsets { shared: Arc::clone(shared), connector: job.id.connector.clone() };
    match calls.call_until_stopped("start", task.start(job.context()?, Arc::new(offsets))) {
        Some(started) => started?,
        None => return Ok(()),
    }
    if let Some(source) = task.tables().filter(|_| captures_tables) {
        output.tables = Some(TableTopics::start(job, source, calls)?);
    }
    let mut source = Source { job, calls, task, output, commit };
    let moved = source.copy();
    // Commit even after a failure, so that acknowledged records are not read again.
    let stored = source.store();
    source.commit.end();
    calls.call("stop", source.task.stop());
    moved.and(stored)
}

fn producer(job: &TaskJob, captures_tables: bool) -> Result<BlockingProducer, TaskError> {
    let worker = &job.shared.config;
    let mut config = worker.producer(&job.connector_config).map_err(TaskError::Client)?;
    if worker.is_exactly_once {
        config.transactional_id = Some(worker.transactional_id(&job.id.connector, job.id.number));
        // The transaction timeout must exceed the commit interval.
        config.transaction_timeout = config.transaction_timeout.max(interval(job)? * 2);
    }
    // The broker would recreate a deleted topic with its default retention.
    let connect = if captures_tables && worker.creates_topics {
        Producer::connect_without_topic_creation
    } else {
        Producer::connect
    };
    Ok(connect(config).map_err(TaskError::Client)?.blocking())
}

/// Returns whether this task belongs to the connector's latest task generation. An outdated task would
/// duplicate the records of its successors.
fn is_current(job: &TaskJob, calls: &Calls) -> Result<bool, TaskError> {
    let configs = &job.shared.configs;
    calls.wait(configs.catch_up())?;
    Ok(configs.get(&job.id.connector).is_some_and(|connector| connector.generation == job.generation))
}

/// The stored offsets of one connector.
struct ConnectorOffsets {
    shared: Arc<SharedState>,
    connector: String,
}

impl StoredOffsets for ConnectorOffsets {
    fn get(&self, partition: &OffsetMap) -> Option<OffsetMap> {
        self.shared.offsets.get(&self.connector, partition)
    }
}

/// A running source task.
struct Source<'a> {
    job: &'a TaskJob,
    calls: &'a Calls,
    task: Box<dyn SourceTask>,
    output: Output,
    commit: Box<dyn SourceCommit>,
}

impl Source<'_> {
    /// Polls the source and sends its records until the task is stopped.
    fn copy(&mut self) -> Result<(), TaskError> {
        let clock = &self.job.shared.clock;
        let mut stored = clock.now().monotonic;
        let mut reported = stored;
        while !self.calls.is_stopped() {
            let began = clock.now().monotonic;
            let Some(polled) = self.calls.call_until_stopped("poll", self.task.poll()) else { break };
            let SourceBatch { records, offsets } = polled?;
            let polled = clock.now().monotonic;
            if !records.is_empty() || !offsets.is_empty() {
                let time = polled.saturating_sub(began);
                self.job.metrics.count(|counts| counts.batch_time_ms.add_time(time));
                self.commit.begin()?;
                let sent = self.output.send(records, self.task.tables().map(|tables| &*tables))?;
                self.commit.sent(sent, offsets)?;
            }
            if polled.saturating_sub(reported) >= REPORT_INTERVAL {
                self.report();
                reported = polled;
            }
            if self.commit.is_due(polled.saturating_sub(stored)) {
                self.store()?;
                stored = clock.now().monotonic;
            }
        }
        Ok(())
    }

    /// Publishes the problems of the task and of its topics.
    fn report(&self) {
        let mut warnings = self.task.warnings();
        warnings.extend(self.output.tables.iter().flat_map(|tables| tables.watch.warnings()));
        self.job.health.report(Health { warnings, failures: Vec::new() }, &self.job.masked);
    }

    /// Commits the source offsets and notifies the connector's task.
    fn store(&mut self) -> Result<(), TaskError> {
        let clock = &self.job.shared.clock;
        let began = clock.now().monotonic;
        let stored = self.commit.store();
        let time = clock.now().monotonic.saturating_sub(began);
        self.job.metrics.count(|counts| match &stored {
            Ok(_) => counts.commit_time_ms.add_time(time),
            Err(_) => counts.failed_commits += 1,
        });
        let source_offsets = stored?;
        if source_offsets.is_empty() {
            return Ok(());
        }
        Ok(self.calls.call("committed", self.task.committed(&source_offsets))?)
    }
}
