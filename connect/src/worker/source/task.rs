//! Runs a source task: sends polled records, and commits source offsets either in the same transaction or
//! after the records are acknowledged.
//!
//! The connector's task is notified of an offset (`SourceTask::committed`) only after its commit, because the source
//! system may then discard the data before it.

use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{BlockingProducer, Producer};
use tidemill_connect_api::{SourceBatch, SourceTask};

use super::commit::{AtLeastOnce, SourceCommit};
use super::output::SourceOutput;
use super::transactions::{ExactlyOnce, interval};
use crate::transforms::Routing;
use crate::worker::task_error::TaskError;
use crate::worker::task_health::TaskProblems;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;

/// The interval between updates of the status.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a sweep may keep the task from polling its source.
const SWEEP_SLICE: Duration = Duration::from_millis(200);

/// Runs a source task until it is stopped or fails.
pub(in crate::worker) fn run(
    job: &TaskJob,
    mut task: Box<dyn SourceTask>,
    calls: &Arc<ConnectorCalls>,
) -> Result<(), TaskError> {
    let shared = &job.shared;
    let captures_tables =
        job.plugin.captures_tables() && Routing::of(&job.connector_config) != Routing::ByRecord;
    let producer = producer(job, captures_tables)?;
    let commit: Box<dyn SourceCommit> = if shared.config.is_exactly_once {
        let transactions = ExactlyOnce::new(job, calls, producer.clone())?;
        if !is_current(job, calls)? {
            return Ok(());
        }
        Box::new(transactions)
    } else {
        Box::new(AtLeastOnce::new(job, calls))
    };
    let mut output = SourceOutput::new(job, calls, producer, captures_tables)?;
    // Another worker may have committed offsets for this connector.
    calls.wait(shared.offsets.catch_up())?;
    let offsets = job.stored_offsets();
    match calls.call_until_stopped("start", task.start(job.context()?, Arc::new(offsets))) {
        Some(started) => started?,
        None => return Ok(()),
    }
    if let Some(source) = task.tables().filter(|_| captures_tables) {
        output.capture(source)?;
    }
    let mut source = RunningSource { job, calls, task, output, commit };
    let moved = source.copy().map_err(|error| source.commit.first_failure(error));
    // Commit even after a failure, so that acknowledged records are not read again.
    let stored = source.store();
    source.commit.end();
    calls.call("stop", source.task.stop());
    moved.and(stored)
}

fn producer(job: &TaskJob, captures_tables: bool) -> Result<BlockingProducer, TaskError> {
    let worker = &job.shared.config;
    let config = if captures_tables {
        worker.change_event_producer(&job.connector_config)
    } else {
        worker.producer(&job.connector_config)
    };
    let mut config = config.map_err(TaskError::Client)?;
    if worker.is_exactly_once {
        config.transactional_id = Some(worker.transactional_id(&job.id.connector, job.id.number));
        // The transaction timeout must exceed the commit interval.
        config.transaction_timeout = config.transaction_timeout.max(interval(job)? * 2);
    }
    let wanted_bytes =
        job.defaults().get("producer.override.max.request.size").and_then(|bytes| bytes.parse().ok());
    if !job.connector_config.contains_key("producer.override.max.request.size") {
        config.max_request_size = config.max_request_size.max(wanted_bytes.unwrap_or(0));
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
fn is_current(job: &TaskJob, calls: &ConnectorCalls) -> Result<bool, TaskError> {
    let configs = &job.shared.configs;
    calls.wait(configs.catch_up())?;
    Ok(configs.get(&job.id.connector).is_some_and(|connector| connector.generation == job.generation))
}

/// A running source task.
struct RunningSource<'a> {
    job: &'a TaskJob,
    calls: &'a ConnectorCalls,
    task: Box<dyn SourceTask>,
    output: SourceOutput,
    commit: Box<dyn SourceCommit>,
}

impl RunningSource<'_> {
    /// Polls the source and sends its records until the task is stopped.
    fn copy(&mut self) -> Result<(), TaskError> {
        let clock = &self.job.shared.clock;
        let mut stored = clock.now().monotonic;
        let mut reported = stored;
        let mut is_commit_wanted = false;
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
            if let Some(tables) = self.task.tables() {
                self.output.begin_repair_steps(tables)?;
                is_commit_wanted |= tables.wants_commit();
            }
            if polled.saturating_sub(reported) >= REPORT_INTERVAL {
                if let Some(tables) = self.task.tables() {
                    is_commit_wanted |= self.output.notify(tables);
                    self.output.include_in_cuts(tables)?;
                }
                self.report();
                reported = polled;
            }
            let since = polled.saturating_sub(stored);
            let is_early = is_commit_wanted && since >= REPORT_INTERVAL;
            if self.commit.is_due(if is_early { Duration::MAX } else { since }) {
                self.store()?;
                stored = clock.now().monotonic;
                is_commit_wanted = false;
            }
            if let Some(tables) = self.task.tables().filter(|_| !self.commit.has_open_transaction()) {
                self.output.note_boundary(tables);
            }
            self.sweep()?;
        }
        Ok(())
    }

    /// Sends the deletes that the running sweep has found, for a limited time.
    fn sweep(&mut self) -> Result<(), TaskError> {
        let Some(tables) = self.task.tables() else { return Ok(()) };
        let clock = &self.job.shared.clock;
        let deadline = clock.now().monotonic + SWEEP_SLICE;
        while let Some(deletes) = self.output.next_deletes(tables)? {
            self.commit.begin()?;
            self.commit.sent(self.output.send_deletes(deletes)?, Vec::new())?;
            if clock.now().monotonic > deadline {
                break;
            }
        }
        Ok(())
    }

    /// Publishes the problems of the task and of its topics.
    fn report(&self) {
        let mut warnings = self.task.warnings();
        warnings.extend(self.output.warnings());
        self.job.health.report(TaskProblems { warnings, failures: Vec::new() }, &self.job.masked);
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
