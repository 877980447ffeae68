//! Runs a sink task: consumes its partitions in the group `connect-CONNECTOR`, and commits offsets once the
//! sink has written the records durably.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, RandomState};
use std::sync::{Arc, LazyLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_client::{
    BlockingConsumer, ConsumedBatch, Consumer, OffsetAndMetadata, RebalanceListener, TopicPartition,
};
use tidemill_connect_api::{Record, SafeOffsets, SinkTask, TopicPartition as SinkPartition};

use super::conversion::Conversion;
use super::dead_letters::RawRecord;
use super::errant::ErrantReporter;
use super::error_policy::ErrorPolicy;
use super::offsets;
use super::task_error::TaskError;
use super::task_job::{SharedState, TaskJob};
use super::task_thread::Calls;
use super::topics::Topics;

/// The poll timeout, which bounds how late a stop request or a due flush is noticed.
const POLL: Duration = Duration::from_millis(500);
/// The interval between updates of the lag metric.
const LAG_INTERVAL: Duration = Duration::from_secs(1);

/// Runs a sink task until it is stopped or fails.
pub(super) fn run(job: &TaskJob, task: Box<dyn SinkTask>, calls: &Arc<Calls>) -> Result<(), TaskError> {
    let shared = &job.shared;
    let mut input = Input::new(job, calls)?;
    let sink =
        Sink { job: job.clone(), task, calls: Arc::clone(calls), next: BTreeMap::new(), failure: None };
    let sink = Arc::new(Mutex::new(sink));
    let errant = Arc::new(ErrantReporter::new(job, Arc::clone(&input.policy)));
    match calls.call_until_stopped("start", sink.lock().task.start(job.context()?, errant)) {
        Some(started) => started?,
        None => return Ok(()),
    }
    let consumer = subscribed(job, Arc::new(Rebalances(Arc::downgrade(&sink))))?;
    let copied = copy(job, calls, &consumer, &mut input, &sink);
    // Closing revokes the partitions, which first flushes the sink and commits its offsets.
    consumer.close_and_leave(shared.config.shutdown_timeout);
    let mut sink = sink.lock();
    calls.call("stop", sink.task.stop());
    copied.and(sink.failure.take().map_or(Ok(()), Err))
}

/// Passes consumed records to the sink until the task is stopped.
fn copy(
    job: &TaskJob,
    calls: &Calls,
    consumer: &BlockingConsumer,
    input: &mut Input,
    sink: &Mutex<Sink>,
) -> Result<(), TaskError> {
    let SharedState { config, clock, .. } = &*job.shared;
    let mut flushed = clock.now().monotonic;
    let mut lag_updated = flushed;
    let mut topics = Topics::of_sink(job);
    while !calls.is_stopped() {
        let polled = consumer.poll(POLL).map_err(TaskError::Poll)?;
        let mut sink = sink.lock();
        sink.failure.take().map_or(Ok(()), Err)?;
        for batch in polled.batches() {
            topics.see(batch.topic(), calls)?;
            let records = input.read(batch)?;
            sink.put(batch, records)?;
        }
        let now = clock.now().monotonic;
        if now.saturating_sub(lag_updated) >= LAG_INTERVAL {
            let lag = lag(consumer);
            job.metrics.count(|counts| counts.lag = lag);
            lag_updated = now;
        }
        // Also flush when idle, so that the last records are committed or their errors reported.
        if polled.is_empty() || now.saturating_sub(flushed) >= config.offset_flush_interval {
            sink.flush(consumer)?;
            flushed = now;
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

fn subscribed(job: &TaskJob, listener: Arc<Rebalances>) -> Result<BlockingConsumer, TaskError> {
    let group = offsets::group(&job.id.connector, &job.connector_config);
    let config = job.shared.config.consumer(Some(&group), &job.connector_config);
    let mut config = config.map_err(TaskError::Client)?;
    config.group_instance_id.get_or_insert_with(|| instance_id(job));
    let consumer = Consumer::connect(config).map_err(TaskError::Client)?;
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

/// The connector's task and its uncommitted offsets.
struct Sink {
    job: TaskJob,
    task: Box<dyn SinkTask>,
    calls: Arc<Calls>,
    /// For each partition with records put since the last flush, the offset after the last of them.
    next: BTreeMap<TopicPartition, i64>,
    /// An error from a rebalance callback, which runs inside `poll`.
    failure: Option<TaskError>,
}

impl Sink {
    fn put(&mut self, batch: &ConsumedBatch, records: Vec<Record>) -> Result<(), TaskError> {
        let (clock, written) = (&self.job.shared.clock, records.len() as u64);
        let began = clock.now().monotonic;
        if !records.is_empty() {
            self.calls.call("put", self.task.put(records))?;
        }
        let time = clock.now().monotonic.saturating_sub(began);
        self.job.metrics.count(|counts| {
            counts.read += batch.len() as u64;
            counts.written += written;
            counts.active += written;
            counts.batch_size.add(batch.len() as f64);
            counts.batch_time_ms.add_time(time);
        });
        self.next.insert(batch.topic_partition().clone(), batch.next_offset());
        Ok(())
    }

    /// Flushes the sink and commits the offsets that it reports as durable.
    fn flush(&mut self, consumer: &BlockingConsumer) -> Result<(), TaskError> {
        if self.next.is_empty() || self.calls.is_abandoned() {
            return Ok(());
        }
        let offsets = match self.calls.call("flush", self.task.flush())? {
            SafeOffsets::All => std::mem::take(&mut self.next),
            SafeOffsets::Before(offsets) => {
                offsets.into_iter().map(|(partition, offset)| (of_client(partition), offset)).collect()
            }
        };
        let offsets =
            offsets.into_iter().map(|(partition, offset)| (partition, OffsetAndMetadata::new(offset)));
        let began = self.job.shared.clock.now().monotonic;
        let committed = consumer.commit_sync(Some(offsets.collect())).map_err(TaskError::Commit);
        let time = self.job.shared.clock.now().monotonic.saturating_sub(began);
        self.job.metrics.count(|counts| {
            counts.active = 0;
            counts.commit_time_ms.add_time(time);
            counts.failed_commits += u64::from(committed.is_err());
        });
        committed
    }

    fn open(&mut self, consumer: &BlockingConsumer, partitions: &[SinkPartition]) -> Result<(), TaskError> {
        self.job.metrics.count(|counts| counts.partitions += partitions.len() as u64);
        for (partition, offset) in self.calls.call("open", self.task.open(partitions))? {
            consumer.seek(&of_client(partition), offset).map_err(TaskError::Seek)?;
        }
        Ok(())
    }

    fn close(&mut self, partitions: &[TopicPartition]) -> Result<(), TaskError> {
        let count = partitions.len() as u64;
        self.job.metrics.count(|counts| counts.partitions = counts.partitions.saturating_sub(count));
        self.next.retain(|partition, _| !partitions.contains(partition));
        Ok(self.calls.call("close", self.task.close(&of_sink(partitions)))?)
    }
}

fn of_client(SinkPartition { topic, partition }: SinkPartition) -> TopicPartition {
    TopicPartition { topic, partition }
}

fn of_sink(partitions: &[TopicPartition]) -> Vec<SinkPartition> {
    let one = |partition: &TopicPartition| SinkPartition {
        topic: Arc::clone(&partition.topic),
        partition: partition.partition,
    };
    partitions.iter().map(one).collect()
}

/// Forwards rebalance callbacks to the sink. The reference is weak because the consumer may briefly outlive
/// the task.
struct Rebalances(Weak<Mutex<Sink>>);

impl Rebalances {
    /// Runs `act` on the sink, and saves the first error for the poll loop.
    fn with_sink(&self, act: impl FnOnce(&mut Sink) -> Result<(), TaskError>) {
        if let Some(sink) = self.0.upgrade() {
            let mut sink = sink.lock();
            let failure = act(&mut sink).err();
            sink.failure = sink.failure.take().or(failure);
        }
    }
}

impl RebalanceListener for Rebalances {
    fn on_assigned(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        self.with_sink(|sink| sink.open(consumer, &of_sink(partitions)));
    }

    fn on_revoked(&self, consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        self.with_sink(|sink| {
            let flushed = sink.flush(consumer);
            flushed.and(sink.close(partitions))
        });
    }

    fn on_lost(&self, _consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        // Do not commit: the new owner resumes from the group's offsets and may already have rewritten these
        // records.
        self.with_sink(|sink| sink.close(partitions));
    }
}

/// Converts consumed batches to sink records.
struct Input {
    conversion: Conversion,
    policy: Arc<ErrorPolicy>,
}

impl Input {
    fn new(job: &TaskJob, calls: &Calls) -> Result<Self, TaskError> {
        let policy = Arc::new(ErrorPolicy::new(job, calls, None)?);
        Ok(Self { conversion: Conversion::new(job)?, policy })
    }

    /// Converts the records of a batch. A bad record is skipped or fails the task, depending on the error
    /// policy.
    fn read(&mut self, batch: &ConsumedBatch) -> Result<Vec<Record>, TaskError> {
        let partition = SinkPartition { topic: Arc::clone(batch.topic()), partition: batch.partition() };
        let mut records = Vec::with_capacity(batch.len());
        for record in batch.records() {
            let raw = RawRecord::new(&partition, record.map_err(TaskError::Batch)?);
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
