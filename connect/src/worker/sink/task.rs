//! Runs a sink task: consumes its partitions in the group `connect-CONNECTOR`, and passes their records to the
//! connector.
//!
//! An assigned partition stays paused until `positions` has checked where it resumes. A revoked partition is flushed
//! and committed before it is closed. A lost partition is closed without a commit, because it may have a new owner.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, RandomState};
use std::sync::{Arc, LazyLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_client::{BlockingConsumer, Consumer, PollError, Polled, RebalanceListener, TopicPartition};
use tidemill_connect_api::SinkTask;
use tidemill_connect_api::Task;

use super::delivery::SinkDelivery;
use super::errant::ErrantReporter;
use super::input::SinkInput;
use super::isolation::FailedTopics;

use super::positions::SinkPositions;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::{SharedState, TaskJob};
use crate::worker::task_thread::ConnectorCalls;
use crate::worker::{active_topics, offsets};

/// The poll timeout, which bounds how late a stop request or a due flush is noticed.
const POLL: Duration = Duration::from_millis(500);
/// The poll timeout of a task without partitions, which bounds how late it starts to read new ones.
const UNASSIGNED_POLL: Duration = Duration::from_millis(50);
/// The interval between updates of the lag metric and the status.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Runs a sink task until it is stopped or fails.
pub(in crate::worker) fn run(
    job: &TaskJob,
    mut task: Box<dyn SinkTask>,
    calls: &Arc<ConnectorCalls>,
) -> Result<(), TaskError> {
    let mut failed = FailedTopics::default();
    loop {
        let Err(error) = run_once(job, task, calls, &mut failed) else { return Ok(()) };
        failed.isolate(job, error)?;
        let Task::Sink(next) = job.plugin.new_task() else { return Ok(()) };
        task = next;
    }
}

/// Runs one instance of the connector's task, without the `failed` topics.
fn run_once(
    job: &TaskJob,
    task: Box<dyn SinkTask>,
    calls: &Arc<ConnectorCalls>,
    failed: &mut FailedTopics,
) -> Result<(), TaskError> {
    let mut input = SinkInput::new(job, calls)?;
    let positions = SinkPositions::new(job, failed.clone())?;
    let sink = RunningSink { delivery: SinkDelivery::new(job, task, calls), positions, failure: None };
    let sink = Arc::new(Mutex::new(sink));
    let errant = Arc::new(ErrantReporter::new(job, Arc::clone(&input.policy)));
    match calls.call_until_stopped("start", sink.lock().delivery.task.start(job.context()?, errant)) {
        Some(started) => started?,
        None => return Ok(()),
    }
    let consumer = subscribed(job, Arc::new(SinkRebalanceListener(Arc::downgrade(&sink))))?;
    let copied = copy(job, calls, &consumer, &mut input, &sink);
    // Closing revokes the partitions, which first flushes the sink and commits its offsets.
    consumer.close_and_leave(job.shared.config.shutdown_timeout);
    let mut sink = sink.lock();
    calls.call("stop", sink.delivery.task.stop());
    *failed = std::mem::take(&mut sink.positions.failed);
    copied.and(sink.failure.take().map_or(Ok(()), Err))
}

/// Passes consumed records to the sink until the task is stopped.
fn copy(
    job: &TaskJob,
    calls: &ConnectorCalls,
    consumer: &BlockingConsumer,
    input: &mut SinkInput,
    sink: &Mutex<RunningSink>,
) -> Result<(), TaskError> {
    let SharedState { config, clock, .. } = &*job.shared;
    let mut flushed = clock.now().monotonic;
    let mut reported = flushed;
    while !calls.is_stopped() {
        let timeout = if sink.lock().positions.is_empty() { UNASSIGNED_POLL } else { POLL };
        let polled = consumer.poll(timeout);
        let RunningSink { delivery, positions, failure } = &mut *sink.lock();
        failure.take().map_or(Ok(()), Err)?;
        let polled = match polled {
            Err(PollError::OffsetOutOfRange { partition, offset }) => {
                positions.invalidate(&partition, offset);
                Polled::default()
            }
            polled => polled.map_err(TaskError::Poll)?,
        };
        for batch in polled.batches() {
            active_topics::add(job, batch.topic(), calls);
            let of_topic =
                |error| TaskError::OfTopic { topic: Arc::clone(batch.topic()), source: Box::new(error) };
            let records = input.read(batch).map_err(of_topic)?;
            positions.prepare_delivery(delivery, batch.topic_partition(), &records)?;
            delivery.put(batch, records)?;
        }
        let now = clock.now().monotonic;
        let is_check_due = positions.is_check_due(now);
        // Also flush when idle, so that the last records are committed or their errors reported.
        if polled.is_empty() || is_check_due || now.saturating_sub(flushed) >= config.offset_flush_interval {
            delivery.flush(consumer)?;
            flushed = now;
        }
        if is_check_due {
            positions.check(delivery, consumer)?;
        }
        if is_check_due || now.saturating_sub(reported) >= REPORT_INTERVAL {
            let lag = lag(consumer);
            job.metrics.count(|counts| counts.lag = lag);
            positions.report(delivery.task.warnings());
            reported = now;
        }
    }
    Ok(())
}

/// Returns the maximum lag of the assigned partitions, in records.
fn lag(consumer: &BlockingConsumer) -> u64 {
    let lags = consumer.assignment().into_iter().filter_map(|partition| consumer.lag(&partition));
    lags.max().unwrap_or_default().unsigned_abs()
}

/// Returns the task's `group.instance.id`. A task that is stopped during an outage cannot leave its group.
/// With static membership, its successor in this process replaces it immediately instead of waiting for the
/// session timeout.
fn instance_id(job: &TaskJob) -> String {
    static PROCESS: LazyLock<u64> = LazyLock::new(|| RandomState::new().hash_one(()));
    let task = BuildHasherDefault::<DefaultHasher>::default().hash_one(&job.id.connector);
    format!("task-{}-{task:x}-{:x}", job.id.number, *PROCESS)
}

fn subscribed(job: &TaskJob, listener: Arc<SinkRebalanceListener>) -> Result<BlockingConsumer, TaskError> {
    let group = offsets::group(&job.id.connector, &job.connector_config);
    let config = job.shared.config.sink_consumer(&group, &job.connector_config);
    let mut config = config.map_err(TaskError::Client)?;
    config.group_instance_id.get_or_insert_with(|| instance_id(job));
    let consumer = Consumer::connect(config).map_err(TaskError::Client)?;
    consumer.report_lost_positions();
    let text = |key: &str| job.connector_config.get(key).map_or("", |value| value.trim());
    let subscribed = match text("topics.regex") {
        "" => {
            let topics: Vec<&str> = text("topics").split(',').map(str::trim).collect();
            consumer.subscribe_with(&topics, listener)
        }
        pattern => consumer.subscribe_pattern_with(pattern, listener),
    };
    subscribed.map_err(TaskError::Subscribe)?;
    Ok(consumer.blocking())
}

/// The state that the loop shares with the rebalance callbacks.
struct RunningSink {
    delivery: SinkDelivery,
    positions: SinkPositions,
    /// An error from a rebalance callback, which runs inside `poll`.
    failure: Option<TaskError>,
}

/// Forwards rebalance callbacks to the sink. The reference is weak because the consumer may briefly outlive
/// the task.
struct SinkRebalanceListener(Weak<Mutex<RunningSink>>);

impl SinkRebalanceListener {
    /// Runs `act` on the sink, and saves the first error for the poll loop.
    fn with_sink(&self, act: impl FnOnce(&mut RunningSink) -> Result<(), TaskError>) {
        if let Some(sink) = self.0.upgrade() {
            let mut sink = sink.lock();
            let failure = act(&mut sink).err();
            sink.failure = sink.failure.take().or(failure);
        }
    }
}

impl RebalanceListener for SinkRebalanceListener {
    fn on_assigned(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        self.with_sink(|sink| {
            // No record is read before its position is checked.
            consumer.pause(partitions).map_err(TaskError::Seek)?;
            let stored = sink.delivery.open(partitions)?;
            sink.positions.assign(partitions, &stored);
            Ok(())
        });
    }

    fn on_revoked(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        self.with_sink(|sink| {
            let flushed = sink.delivery.flush(consumer);
            if let Err(error) = sink.positions.store_new_targets(&mut sink.delivery) {
                tracing::debug!(%error, "cannot store the identity of a new target");
            }
            sink.positions.revoke(partitions);
            flushed.and(sink.delivery.close(partitions))
        });
    }

    fn on_lost(&self, _consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        // Do not commit: the new owner resumes from the group's offsets and may already have rewritten these
        // records.
        self.with_sink(|sink| {
            sink.positions.revoke(partitions);
            sink.delivery.close(partitions)
        });
    }
}
