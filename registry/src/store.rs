//! Reads and writes the schemas topic.
//!
//! All instances share one `transactional.id`, so the cluster accepts only the transactions of the instance that
//! initialised it last. An instance reads the topic to its end after that, and then decides. A decision therefore
//! commits only if no other instance has written since; otherwise it is made again.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use parking_lot::{Mutex, RecursiveRwLock, RecursiveRwLockReadGuard};
use tidemill_client::{
    Admin, AdminConfig, AdminError, AutoOffsetReset, BlockingAdmin, BlockingConsumer, BlockingProducer,
    ConfigResource, Consumer, ConsumerConfig, CreateTopicsOptions, ErrorCode, IsolationLevel, NewTopic,
    OffsetSpec, Producer, ProducerConfig, ProducerRecord, TopicPartition,
};
use tidemill_environment::{Clock, SystemClock};

use crate::config::RegistryConfig;
use crate::error::ApiError;
use crate::records::{RegistryChange, StoredRecord};
use crate::state::{Decision, RegistryState};

const POLL: Duration = Duration::from_millis(2);
/// A transaction that blocks reading for this long belongs to a dead instance, and is aborted.
const MAX_STALL: Duration = Duration::from_secs(2);
/// The longest wait of an instance that another has fenced.
const MAX_BACKOFF_MS: u64 = 250;
/// The replication factor that selects the default of the cluster.
const CLUSTER_DEFAULT: i16 = -1;
/// The time between attempts to create the topic while brokers are starting.
const BROKER_WAIT: Duration = Duration::from_millis(250);
/// The largest record; a topic's default `max.message.bytes` is a little larger.
const MAX_RECORD_BYTES: usize = 1_040_000;

const NO_TRANSACTIONS: &str =
    "the Kafka cluster does not support transactions, so this registry can only read its schemas";

pub(crate) struct Store {
    partition: TopicPartition,
    timeout: Duration,
    clock: SystemClock,
    admin: BlockingAdmin,
    state: RecursiveRwLock<RegistryState>,
    reader: Mutex<BlockingConsumer>,
    producer_config: ProducerConfig,
    /// The producer, while this instance believes that it was initialised last.
    writer: Mutex<Option<BlockingProducer>>,
    has_transactions: bool,
    pub(crate) cluster_id: String,
}

fn failed(error: impl Display) -> ApiError {
    ApiError::Store(error.to_string())
}

/// Creates the topic if it is missing, and rejects one that could lose or reorder schemas.
fn prepare_topic(admin: &BlockingAdmin, config: &RegistryConfig, brokers: i16) -> Result<(), ApiError> {
    let topic = config.topic.as_str();
    let found =
        admin.describe_topics(&[topic]).map_err(failed)?.into_iter().find_map(|(_, found)| found.ok());
    let Some(found) = found else { return create_topic(admin, config, brokers) };
    let replicas = found.partitions.first().map_or(0, |partition| partition.replicas.len());
    warn_about_few_replicas(config, i16::try_from(replicas).unwrap_or(i16::MAX), brokers);
    for (_, described) in admin.describe_configs(&[ConfigResource::topic(topic)]).map_err(failed)? {
        let described = described.map_err(failed)?;
        let policy = described.value("cleanup.policy").unwrap_or_default();
        if found.partitions.len() != 1 || policy != "compact" {
            let count = found.partitions.len();
            return Err(failed(format!(
                "topic {topic} needs one partition and cleanup.policy=compact, but has {count} and {policy}"
            )));
        }
    }
    Ok(())
}

/// Creates the topic with the configured number of replicas, or with as many as a smaller cluster can have.
///
/// `brokers` counts only the running ones. A cluster that cannot yet create a topic with its own default is still starting.
fn create_topic(admin: &BlockingAdmin, config: &RegistryConfig, brokers: i16) -> Result<(), ApiError> {
    let create = |replicas: i16, validate_only| {
        let new = NewTopic::new(config.topic.as_str(), 1)
            .replication_factor(replicas)
            .config("cleanup.policy", "compact");
        let results = admin.create_topics_with(vec![new], CreateTopicsOptions { validate_only })?;
        results.into_iter().map(|(_, created)| created).next().transpose()
    };
    let lacks_brokers = |error: &AdminError| error.code() == Some(ErrorCode::InvalidReplicationFactor);
    let clock = SystemClock::new();
    let deadline = clock.now().monotonic + config.timeout;
    let created = loop {
        match create(config.replication_factor, false) {
            Err(error) if lacks_brokers(&error) => {}
            created => break created,
        }
        match create(CLUSTER_DEFAULT, true) {
            Err(error) if lacks_brokers(&error) && clock.now().monotonic >= deadline => break Err(error),
            Err(error) if lacks_brokers(&error) => std::thread::sleep(BROKER_WAIT),
            validated => {
                let default = validated.ok().flatten().map_or(1, |topic| topic.replication_factor);
                let replicas = config.replication_factor.min(brokers.max(default));
                warn_about_few_replicas(config, replicas, brokers);
                break create(replicas, false);
            }
        }
    };
    match created {
        Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(failed(error)),
        _ => Ok(()),
    }
}

/// Warns unless the cluster is a single broker, which can have only one replica.
fn warn_about_few_replicas(config: &RegistryConfig, replicas: i16, brokers: i16) {
    if replicas < config.replication_factor && brokers > 1 {
        tracing::warn!(
            "topic {} has {replicas} replicas, but kafkastore.topic.replication.factor is {}; add replicas, or lower that key",
            config.topic,
            config.replication_factor
        );
    }
}

impl Store {
    /// Connects, and reads the topic to its end.
    pub(crate) fn open(config: &RegistryConfig) -> Result<Self, ApiError> {
        let admin = AdminConfig::from_properties(&config.kafka)
            .map(|admin| AdminConfig { api_timeout: config.timeout, ..admin });
        let admin = admin.and_then(Admin::connect).map_err(failed)?.blocking();
        let cluster = admin.describe_cluster().map_err(failed)?;
        let has_transactions = admin.cluster_features().map_err(failed)?.has_transactions;
        if !has_transactions {
            tidemill_config::warn(&NO_TRANSACTIONS);
        }
        prepare_topic(&admin, config, i16::try_from(cluster.brokers.len()).unwrap_or(i16::MAX))?;
        let mut consumer = ConsumerConfig::from_properties(&config.kafka).map_err(failed)?;
        consumer.isolation_level = IsolationLevel::ReadCommitted;
        consumer.auto_offset_reset = AutoOffsetReset::Earliest;
        consumer.api_timeout = config.timeout;
        consumer.allow_auto_create_topics = false;
        let consumer = Consumer::connect(consumer).map_err(failed)?;
        let partition = TopicPartition::new(config.topic.as_str(), 0);
        consumer.assign(vec![partition.clone()]).map_err(failed)?;
        let mut producer_config = ProducerConfig::from_properties(&config.kafka).map_err(failed)?;
        producer_config.transactional_id = Some(format!("tidemill-registry-{}", config.topic));
        producer_config.linger = Duration::ZERO;
        producer_config.max_block = config.timeout;
        let store = Self {
            partition,
            timeout: config.timeout,
            clock: SystemClock::new(),
            admin,
            state: RecursiveRwLock::default(),
            reader: Mutex::new(consumer.blocking()),
            producer_config,
            writer: Mutex::default(),
            has_transactions,
            cluster_id: cluster.cluster_id,
        };
        store.catch_up()?;
        Ok(store)
    }

    /// Returns the state as far as it has been read.
    pub(crate) fn cached(&self) -> RecursiveRwLockReadGuard<'_, RegistryState> {
        self.state.read()
    }

    /// Returns a state that includes every change that any instance has acknowledged.
    pub(crate) fn current(&self) -> Result<RecursiveRwLockReadGuard<'_, RegistryState>, ApiError> {
        self.catch_up().map(|()| self.cached())
    }

    /// Applies the records that have already been fetched, so that requests for known ids see deletions.
    pub(crate) fn follow(&self) -> Result<(), ApiError> {
        let Some(reader) = self.reader.try_lock() else { return Ok(()) };
        self.apply_next(&reader, reader.position(&self.partition).map_err(failed)?)
    }

    fn timed_out(&self, action: &str) -> ApiError {
        failed(format!("cannot {action} topic {} within {:?}", self.partition.topic, self.timeout))
    }

    /// Reads up to the high watermark. The last stable offset may still precede an acknowledged transaction.
    fn catch_up(&self) -> Result<(), ApiError> {
        let ends = self
            .admin
            .list_offsets(&BTreeMap::from([(self.partition.clone(), OffsetSpec::Latest)]))
            .map_err(failed)?;
        let end = ends
            .into_iter()
            .try_fold(0, |_, (_, end)| end.map(|end| end.map_or(0, |end| end.offset)))
            .map_err(failed)?;
        let reader = self.reader.try_lock_for(self.timeout).ok_or_else(|| self.timed_out("read"))?;
        let mut position = -1;
        let mut moved = self.clock.now().monotonic;
        let mut has_fenced = false;
        loop {
            let reached = reader.position(&self.partition).map_err(failed)?;
            let now = self.clock.now().monotonic;
            if reached >= end {
                return Ok(());
            }
            if reached != position {
                position = reached;
                moved = now;
            } else if now - moved > self.timeout {
                return Err(self.timed_out("read"));
            } else if now - moved > MAX_STALL && !std::mem::replace(&mut has_fenced, true) {
                self.new_writer()?;
            }
            self.apply_next(&reader, position)?;
        }
    }

    fn apply_next(&self, reader: &BlockingConsumer, position: i64) -> Result<(), ApiError> {
        let mut changes = Vec::new();
        for batch in reader.poll(POLL).map_err(failed)?.batches() {
            for record in batch.records() {
                // Seeking back keeps the records of this poll from being skipped.
                let record =
                    record.inspect_err(|_| drop(reader.seek(&self.partition, position))).map_err(failed)?;
                match RegistryChange::parse(record.key.unwrap_or_default(), record.value) {
                    Ok(change) => changes.extend(change),
                    Err(error) => {
                        tracing::warn!(partition = %self.partition, offset = record.offset, "ignored a record: {error}")
                    }
                }
            }
        }
        if !changes.is_empty() {
            let mut state = self.state.write();
            changes.into_iter().for_each(|change| state.apply(change));
        }
        Ok(())
    }

    /// Fences all other writers, and aborts a transaction that one of them has left open.
    fn new_writer(&self) -> Result<BlockingProducer, ApiError> {
        let producer = Producer::connect(self.producer_config.clone()).map_err(failed)?.blocking();
        producer.init_transactions().map_err(failed)?;
        Ok(producer)
    }

    /// Makes a decision on the current state, and commits its changes.
    pub(crate) fn update<T>(
        &self,
        decide: impl Fn(&RegistryState) -> Result<Decision<T>, ApiError>,
    ) -> Result<T, ApiError> {
        let deadline = self.clock.now().monotonic + self.timeout;
        let mut writer = self.writer.try_lock_for(self.timeout).ok_or_else(|| self.timed_out("write"))?;
        loop {
            let Decision { changes, response } = decide(&*self.current()?)?;
            let records: Vec<StoredRecord> = changes.iter().flat_map(RegistryChange::records).collect();
            let size = records
                .iter()
                .map(|record| record.key.len() + record.value.as_ref().map_or(0, String::len))
                .max();
            match size {
                None => return Ok(response),
                Some(size) if size > MAX_RECORD_BYTES => {
                    return Err(ApiError::TooLarge(format!(
                        "its record has {size} bytes, and the limit is {MAX_RECORD_BYTES}"
                    )));
                }
                Some(_) if !self.has_transactions => {
                    return Err(ApiError::NotPermitted(NO_TRANSACTIONS.to_owned()));
                }
                Some(_) => {}
            }
            // A new writer must decide again, because another instance may have written before it was fenced.
            let attempt = match writer.take() {
                Some(producer) => self.commit(&producer, records).map(|()| (producer, Some(response))),
                None => self.new_writer().map(|producer| (producer, None)),
            };
            match attempt {
                Ok((producer, response)) => {
                    *writer = Some(producer);
                    let Some(response) = response else { continue };
                    // The change is durable even if it cannot be read back yet.
                    drop(self.catch_up());
                    return Ok(response);
                }
                Err(error) if self.clock.now().monotonic > deadline => return Err(error),
                Err(error) => tracing::debug!(%error, "retrying a write"),
            }
            std::thread::sleep(Duration::from_millis(rand::random_range(0..MAX_BACKOFF_MS)));
        }
    }

    fn commit(&self, producer: &BlockingProducer, records: Vec<StoredRecord>) -> Result<(), ApiError> {
        producer.begin_transaction().map_err(failed)?;
        for StoredRecord { key, value } in records {
            let record = ProducerRecord::new(&*self.partition.topic).key(key);
            // The commit fails if a delivery does.
            drop(producer.send(ProducerRecord { value: value.map(Into::into), ..record }).map_err(failed)?);
        }
        producer.commit_transaction().map_err(failed)
    }
}
