//! A table backed by a compacted topic, which is replayed from the beginning and then consumed continuously.
//!
//! A write takes effect only when it is read back, so that all workers apply changes in the same order.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tidemill_client::PollError;
use tidemill_client::retention::LogInspector;
use tidemill_client::{
    Admin, BatchError, ConsumedBatch, Consumer, IsolationLevel, NewTopic, OffsetSpec, Polled, Producer,
    ProducerRecord, TopicPartition,
};
use tidemill_connect_api::Config;
use tokio::sync::{Notify, watch};

use super::table::{Cause, EndOffsets, ReplayState, StorageError, TableEntry};
use crate::config::{StorageTopic, WorkerConfig};
use crate::missing_topic;

/// How long a poll waits for records.
const POLL: Duration = Duration::from_secs(30);
/// The time limit for reading to the end. It must outlast the open transactions of tasks that no longer run.
const READ_TIMEOUT: Duration = Duration::from_secs(90);
/// The interval at which a waiting caller requests the reader's position.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// The backoff after a failed poll.
const PAUSE: Duration = Duration::from_secs(1);

/// A compacted topic and its replayed state.
pub(super) struct TopicTable<F> {
    topic: Arc<str>,
    partitions: Vec<TopicPartition>,
    admin: Admin,
    producer: Producer,
    consumer: Consumer,
    state: Arc<Mutex<F>>,
    read: watch::Receiver<EndOffsets>,
    /// Wakes the reader so that it publishes its position.
    wanted: Arc<Notify>,
}

impl<F: ReplayState> TopicTable<F> {
    /// Creates the topic if it is missing, and returns when all committed records are applied.
    pub(super) async fn open(config: &WorkerConfig, topic: &StorageTopic) -> Result<Self, StorageError> {
        let failed = |action| {
            let topic = topic.name.clone();
            move |source: Cause| StorageError { action, place: format!("topic {topic}"), source }
        };
        let admin = config.admin(&Config::new()).and_then(Admin::connect);
        let admin = admin.map_err(|error| failed("reach")(error.into()))?;
        let partitions = create(&admin, topic).await.map_err(failed("create"))?;
        check_settings(&admin, config, topic).await.map_err(failed("use"))?;
        let begins = offsets(&admin, &partitions, OffsetSpec::Earliest).await.map_err(failed("read"))?;
        let consumer = reader(config, &partitions).map_err(failed("read"))?;
        // Read only to the last stable offset: the open transactions of crashed tasks end only when those
        // tasks restart.
        let ends = consumer.end_offsets(&partitions).await.map_err(|error| failed("read")(error.into()))?;
        let producer = config.storage_producer().and_then(Producer::connect_without_topic_creation);
        let producer = producer.map_err(|error| failed("write")(error.into()))?;
        let state = Arc::<Mutex<F>>::default();
        let (progress, read) = watch::channel(begins);
        let wanted = Arc::<Notify>::default();
        tokio::spawn(follow(consumer.clone(), Arc::clone(&state), progress, Arc::clone(&wanted)));
        let topic = topic.name.as_str().into();
        let table = Self { topic, partitions, admin, producer, consumer, state, read, wanted };
        table.wait_for(ends.into_iter().map(|(partition, end)| (partition.partition, end)).collect()).await?;
        Ok(table)
    }

    /// Returns the state after the records read so far.
    pub(super) fn state(&self) -> MutexGuard<'_, F> {
        self.state.lock()
    }

    /// Returns a receiver that is notified of each change.
    pub(super) fn changes(&self) -> watch::Receiver<EndOffsets> {
        self.read.clone()
    }

    /// Returns how long the cluster has been unreachable.
    pub(super) fn cluster_unreachable_for(&self) -> Duration {
        self.consumer.cluster_unreachable_for()
    }

    /// Waits until the topic is applied up to its current end offsets, which includes waiting for open
    /// transactions.
    pub(super) async fn catch_up(&self) -> Result<(), StorageError> {
        let ends = offsets(&self.admin, &self.partitions, OffsetSpec::Latest).await;
        self.wait_for(ends.map_err(|source| self.failed("read", source))?).await
    }

    /// Writes entries, and returns when they were read back.
    pub(super) async fn put(&self, entries: Vec<TableEntry>) -> Result<(), StorageError> {
        let written = self.write(entries).await?;
        self.wait_for(written).await
    }

    /// Writes entries and waits for their acknowledgement. Returns the offset after the last one in each
    /// partition.
    pub(super) async fn write(&self, entries: Vec<TableEntry>) -> Result<EndOffsets, StorageError> {
        let mut deliveries = Vec::with_capacity(entries.len());
        for (key, value) in entries {
            let record = ProducerRecord { value, ..ProducerRecord::new(Arc::clone(&self.topic)).key(key) };
            let delivery = self.producer.send(record).await;
            deliveries.push(delivery.map_err(|error| self.failed("write", error.into()))?);
        }
        let mut ends = EndOffsets::new();
        for delivery in deliveries {
            let written = delivery.await.map_err(|error| self.failed("write", error.into()))?;
            let end = ends.entry(written.partition).or_default();
            *end = (*end).max(written.offset + 1);
        }
        Ok(ends)
    }

    async fn wait_for(&self, ends: EndOffsets) -> Result<(), StorageError> {
        let is_reached = |read: &EndOffsets| {
            ends.iter().all(|(partition, end)| read.get(partition).copied().unwrap_or_default() >= *end)
        };
        let reached = async {
            let mut read = self.read.clone();
            while !is_reached(&read.borrow_and_update()) {
                self.wanted.notify_one();
                // A transaction marker does not end the reader's poll, so its position must be requested
                // repeatedly.
                if let Ok(Err(_)) = tokio::time::timeout(CHECK_INTERVAL, read.changed()).await {
                    return Err(self.failed(
                        "read",
                        "the topic is corrupt or was recreated; see the worker's log".into(),
                    ));
                }
            }
            Ok(())
        };
        tokio::time::timeout(READ_TIMEOUT, reached).await.unwrap_or_else(|_| {
            Err(self.failed("read", format!("timed out after {} s", READ_TIMEOUT.as_secs()).into()))
        })
    }

    fn failed(&self, action: &'static str, source: Cause) -> StorageError {
        StorageError { action, place: format!("topic {}", self.topic), source }
    }
}

/// Creates the topic if it is missing, and returns its partitions.
async fn create(admin: &Admin, topic: &StorageTopic) -> Result<Vec<TopicPartition>, Cause> {
    let new =
        NewTopic { configs: topic.configs.clone(), ..NewTopic::new(topic.name.as_str(), topic.partitions) };
    let new = new.config("cleanup.policy", "compact");
    missing_topic::create(admin, new.replication_factor(topic.replicas.unwrap_or(-1))).await?;
    let described = admin.describe_topics(&[&topic.name]).await?.pop();
    let (_, described) = described.ok_or("the broker returned no metadata for the topic")?;
    let of_topic = |partition| TopicPartition::new(topic.name.as_str(), partition);
    Ok(described?.partitions.iter().map(|found| of_topic(found.partition)).collect())
}

/// Rejects an existing topic that would lose records or their order.
async fn check_settings(admin: &Admin, config: &WorkerConfig, topic: &StorageTopic) -> Result<(), Cause> {
    let inspector = LogInspector::new(admin.clone(), config.consumer(None, &Config::new())?);
    let Some(log) = inspector.describe_one(&topic.name).await? else { return Ok(()) };
    let name = &topic.name;
    if *topic == config.config_topic && log.offsets.len() > 1 {
        let count = log.offsets.len();
        return Err(format!(
            "it has {count} partitions, but needs one; set config.storage.topic to another topic"
        )
        .into());
    }
    if log.expires() {
        return Err(format!(
            "its records expire; run: tidemill topic alter {name} --config cleanup.policy=compact"
        )
        .into());
    }
    if log.offsets.values().any(|offsets| offsets.start > 0) {
        tracing::warn!(
            topic = name,
            "records of the worker's state have expired; check its connectors and their offsets"
        );
    }
    Ok(())
}

async fn offsets(
    admin: &Admin,
    partitions: &[TopicPartition],
    which: OffsetSpec,
) -> Result<EndOffsets, Cause> {
    let wanted = partitions.iter().map(|partition| (partition.clone(), which)).collect();
    let mut ends = EndOffsets::new();
    for (partition, found) in admin.list_offsets(&wanted).await? {
        ends.insert(partition.partition, found?.map_or(0, |found| found.offset));
    }
    Ok(ends)
}

fn reader(config: &WorkerConfig, partitions: &[TopicPartition]) -> Result<Consumer, Cause> {
    let mut config = config.consumer(None, &Config::new())?;
    config.isolation_level = IsolationLevel::ReadCommitted;
    let consumer = Consumer::connect(config)?;
    consumer.report_lost_positions();
    consumer.assign(partitions.to_vec())?;
    consumer.seek_to_beginning(partitions)?;
    Ok(consumer)
}

/// Applies new records until the runtime shuts down. Stops at a corrupt batch, because skipping it would
/// produce a wrong state.
async fn follow<F: ReplayState>(
    consumer: Consumer,
    state: Arc<Mutex<F>>,
    read: watch::Sender<EndOffsets>,
    wanted: Arc<Notify>,
) {
    let partitions = consumer.assignment();
    loop {
        let polled = tokio::select! {
            polled = consumer.poll(POLL) => polled,
            () = wanted.notified() => Ok(Polled::default()),
        };
        let polled = match polled {
            Ok(polled) => polled,
            Err(PollError::OffsetOutOfRange { partition, .. }) => {
                tracing::error!(%partition, "an internal topic was recreated or truncated; restart the worker");
                return;
            }
            Err(error) => {
                tracing::warn!(%error, "cannot read an internal topic of the worker");
                tokio::time::sleep(PAUSE).await;
                continue;
            }
        };
        for batch in polled.batches() {
            if let Err(error) = apply(&state, batch) {
                let partition = batch.topic_partition();
                tracing::error!(%error, %partition, "stopped reading a corrupt internal topic");
                return;
            }
        }
        let mut positions = EndOffsets::new();
        for partition in &partitions {
            // Skip a partition whose position is not known yet.
            if let Ok(Ok(position)) = tokio::time::timeout(Duration::ZERO, consumer.position(partition)).await
            {
                positions.insert(partition.partition, position);
            }
        }
        read.send_if_modified(|read| {
            let is_new = positions.iter().any(|(partition, position)| read.get(partition) != Some(position));
            read.extend(positions);
            is_new
        });
    }
}

fn apply<F: ReplayState>(state: &Mutex<F>, batch: &ConsumedBatch) -> Result<(), BatchError> {
    let mut state = state.lock();
    for record in batch.records() {
        let record = record?;
        if let Some(key) = record.key {
            state.apply(key, record.value, record.offset);
        }
    }
    Ok(())
}
