//! Runs a sink task: consumes its partitions in the group `connect-CONNECTOR`, and passes their records to the
//! connector.
//!
//! An assigned partition stays paused until `positions` has checked where it resumes. A revoked partition is flushed
//! and committed before it is closed. A lost partition is closed without a commit, because it may have a new owner.
//! If a partition goes between two cuts, the task starts again, which rolls its open transaction back.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, RandomState};
use std::sync::{Arc, LazyLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_client::{BlockingConsumer, Consumer, PollError, Polled, RebalanceListener, TopicPartition};
use tidemill_connect_api::SinkTask;
use tidemill_connect_api::Task;

use super::cuts::SinkCuts;
use super::delivery::SinkDelivery;
use super::errant::ErrantReporter;
use super::held_batches::BatchPart;
use super::input::SinkInput;
use super::isolation::FailedTopics;

use super::positions::SinkPositions;
use crate::worker::task_error::TaskError;
use crate::worker::task_generation::max_tasks;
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
        match run_once(job, task, calls, &mut failed) {
            Ok(()) if calls.is_stopped() => return Ok(()),
            Ok(()) => tracing::info!(
                "restarting the task, because its partitions have changed within a transaction"
            ),
            Err(error) => failed.isolate(job, error)?,
        }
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
    let delivery = SinkDelivery::new(job, task, calls);
    let sink = RunningSink { delivery, positions, cuts: None, must_restart: false, failure: None };
    let sink = Arc::new(Mutex::new(sink));
    let errant = Arc::new(ErrantReporter::new(job, Arc::clone(&input.policy)));
    match calls.call_until_stopped("start", sink.lock().delivery.task.start(job.context()?, errant)) {
        Some(started) => started?,
        None => return Ok(()),
    }
    // Several tasks would commit independently, and their long transactions could block each other.
    let can_group = sink.lock().delivery.task.target().is_some_and(|target| target.can_group());
    if can_group && max_tasks(&job.connector_config) == 1 {
        sink.lock().cuts = Some(SinkCuts::new(job)?);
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
        let timeout = sink.lock().poll_timeout(clock.now().monotonic);
        let polled = consumer.poll(timeout);
        let sink = &mut *sink.lock();
        sink.failure.take().map_or(Ok(()), Err)?;
        if sink.must_restart {
            break;
        }
        let polled = match polled {
            Err(PollError::OffsetOutOfRange { partition, offset }) => {
                sink.positions.invalidate(&partition, offset);
                sink.cuts.iter_mut().for_each(SinkCuts::suspend);
                Polled::default()
            }
            polled => polled.map_err(TaskError::Poll)?,
        };
        // Also flush when idle, so that the last records are committed or their errors reported.
        let is_flush_due = polled.is_empty();
        sink.deliver(polled, input, consumer)?;
        sink.cuts.iter_mut().for_each(|cuts| cuts.check_stall(consumer, clock.now()));
        let now = clock.now().monotonic;
        let is_check_due = sink.positions.is_check_due(now) && !sink.delivery.has_open_group();
        if is_flush_due || is_check_due || now.saturating_sub(flushed) >= config.offset_flush_interval {
            sink.delivery.flush(consumer)?;
            flushed = now;
        }
        if is_check_due {
            sink.check_positions(consumer)?;
        }
        if is_check_due || now.saturating_sub(reported) >= REPORT_INTERVAL {
            let lag = lag(consumer);
            job.metrics.count(|counts| counts.lag = lag);
            let mut warnings = sink.delivery.task.warnings();
            warnings.extend(sink.cuts.iter().flat_map(|cuts| cuts.warnings(now)));
            sink.positions.report(warnings);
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
    /// `None` if the commits do not follow cuts.
    cuts: Option<SinkCuts>,
    must_restart: bool,
    /// An error from a rebalance callback, which runs inside `poll`.
    failure: Option<TaskError>,
}

impl RunningSink {
    fn poll_timeout(&self, now: Duration) -> Duration {
        let timeout = if self.positions.is_empty() { UNASSIGNED_POLL } else { POLL };
        self.cuts.as_ref().map_or(timeout, |cuts| cuts.poll_timeout(timeout, now))
    }

    /// Passes records to the connector, up to the next cut. Commits them once it has reached that cut.
    fn deliver(
        &mut self,
        polled: Polled,
        input: &mut SinkInput,
        consumer: &BlockingConsumer,
    ) -> Result<(), TaskError> {
        let Self { delivery, positions, cuts, .. } = self;
        let now = positions.job.shared.clock.now().monotonic;
        let parts = match cuts {
            Some(cuts) => cuts.admit(polled.into_batches(), consumer, now)?,
            None => polled.into_batches().into_iter().map(BatchPart::whole).collect(),
        };
        if !parts.is_empty() && cuts.as_ref().is_some_and(SinkCuts::is_at_cut) {
            delivery.begin_group()?;
        }
        for part in parts {
            let topic = part.batch.topic();
            active_topics::add(&positions.job, topic, &delivery.calls);
            let of_topic = |error| TaskError::OfTopic { topic: Arc::clone(topic), source: Box::new(error) };
            let records = input.read(&part).map_err(of_topic)?;
            positions.prepare_delivery(delivery, part.batch.topic_partition(), &records)?;
            delivery.put(&part, records)?;
        }
        if let Some(cuts) = cuts
            && cuts.note_delivery(consumer, now)
        {
            delivery.end_group(cuts.is_at_cut(), consumer)?;
        }
        Ok(())
    }

    fn check_positions(&mut self, consumer: &BlockingConsumer) -> Result<(), TaskError> {
        let Some(cuts) = &mut self.cuts else { return self.positions.check(&mut self.delivery, consumer) };
        cuts.prepare_check(consumer)?;
        self.positions.check(&mut self.delivery, consumer)?;
        cuts.finish_check(self.positions.readable(), consumer)
    }

    fn close(&mut self, partitions: &[TopicPartition]) -> Result<(), TaskError> {
        self.must_restart |= self.delivery.has_open_group();
        self.cuts.iter_mut().for_each(|cuts| cuts.revoke(partitions));
        self.positions.revoke(partitions);
        self.delivery.close(partitions)
    }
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
            // The rollback of an open group would drop a new target again.
            if !sink.delivery.has_open_group()
                && let Err(error) = sink.positions.store_new_targets(&mut sink.delivery)
            {
                tracing::debug!(%error, "cannot store the identity of a new target");
            }
            flushed.and(sink.close(partitions))
        });
    }

    fn on_lost(&self, _consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        // Do not commit: the new owner resumes from the group's offsets and may already have rewritten these
        // records.
        self.with_sink(|sink| sink.close(partitions));
    }
}
