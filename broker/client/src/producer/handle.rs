//! The public producer: creation, sending, flushing and closing.

use std::sync::Arc;
use std::time::Duration;

use tidemill_environment::Now;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::{BatchOptions, HEADER_BYTES, HeaderRef};

use super::accumulator::{Accumulator, AccumulatorOptions, Appended, NotAppended, RECORD_OVERHEAD_BYTES};
use super::buffer_memory::BufferMemory;
use super::delivery::{BatchDelivery, Delivery};
use super::dispatch::Dispatch;
use super::effects::SenderSettings;
use super::node_link::LinkOptions;
use super::partitioner::configured_partitioner;
use super::partitioner::{Partitioner, PartitionerInput};
use super::sender::Sender;
use super::transactions::Coordination;
use super::{BlockingProducer, DeliveryError, SendError};
use crate::cluster::Cluster;
use crate::config::{ConfigError, ProducerConfig};
use crate::network;
use crate::{ProducerRecord, RecordMetadata};

/// A record that borrows its fields, so that sending it does not allocate.
#[derive(Debug, Clone, Copy)]
pub struct BorrowedRecord<'a> {
    /// Topic to write to.
    pub topic: &'a str,
    /// Partition to write to; `None` leaves the choice to the partitioner.
    pub partition: Option<i32>,
    /// Key; `None` is Kafka's null.
    pub key: Option<&'a [u8]>,
    /// Value; `None` is Kafka's null.
    pub value: Option<&'a [u8]>,
    /// Headers in order.
    pub headers: &'a [HeaderRef<'a>],
    /// Milliseconds since the Unix epoch; `None` selects the current time.
    pub timestamp: Option<i64>,
}

/// A Kafka producer. Clones share the buffer, connections and producer id, and any number of threads may
/// send.
///
/// Dropping the last clone sends the accepted records in the background. [`Producer::close`] also waits for
/// them.
#[derive(Debug, Clone)]
pub struct Producer {
    pub(super) core: Arc<ProducerCore>,
}

#[derive(Debug)]
pub(super) struct ProducerCore {
    config: ProducerConfig,
    cluster: Cluster,
    pub(super) accumulator: Arc<Accumulator>,
    partitioner: Box<dyn Partitioner>,
    transactions: Option<Arc<Coordination>>,
}

impl Drop for ProducerCore {
    fn drop(&mut self) {
        self.refuse_records();
    }
}

/// The reason why a record could not be appended immediately.
pub(super) enum NotYet {
    UnknownTopic,
    UnknownPartition { partition: i32, count: usize },
    NoMemory { size: usize },
    Never(SendError),
}

impl Producer {
    /// Creates a producer. Connections are opened when the first record is sent.
    ///
    /// # Errors
    /// [`ConfigError`] if the configuration is invalid or the network threads cannot be started.
    pub fn connect(config: ProducerConfig) -> Result<Self, ConfigError> {
        let partitioner = configured_partitioner(&config);
        Self::start(config, partitioner, true)
    }

    /// Creates a producer that never makes the broker create a topic. Records for a missing topic wait for it,
    /// and then time out.
    ///
    /// # Errors
    /// As [`Producer::connect`].
    pub fn connect_without_topic_creation(config: ProducerConfig) -> Result<Self, ConfigError> {
        let partitioner = configured_partitioner(&config);
        Self::start(config, partitioner, false)
    }

    /// Creates a producer with a custom partitioner.
    ///
    /// # Errors
    /// [`ConfigError`] if the configuration is invalid or the network threads cannot be started.
    pub fn connect_with_partitioner(
        config: ProducerConfig,
        partitioner: Box<dyn Partitioner>,
    ) -> Result<Self, ConfigError> {
        Self::start(config, partitioner, true)
    }

    fn start(
        config: ProducerConfig,
        partitioner: Box<dyn Partitioner>,
        creates_topics: bool,
    ) -> Result<Self, ConfigError> {
        config.validate()?;
        for warning in &config.warnings {
            tidemill_config::warn(warning);
        }
        let cluster = Cluster::start(config.connection.clone(), creates_topics)?;
        let memory = BufferMemory::new(usize::try_from(config.buffer_memory).unwrap_or(usize::MAX));
        let options = accumulator_options(&config);
        let accumulator = Arc::new(Accumulator::new(options, memory, network::random()));
        let transactions = Coordination::start(&config, &cluster, &accumulator);
        let link = LinkOptions {
            acks: config.acks,
            request_timeout: cluster.request_timeout(),
            transactional_id: config.transactional_id.clone(),
        };
        network::spawn(
            Dispatch {
                cluster: cluster.clone(),
                accumulator: Arc::clone(&accumulator),
                sender: Sender::new(sender_settings(&config, &cluster), network::random()),
                link,
                transactions: transactions.clone(),
                delivery_timeout: config.delivery_timeout,
                followed: None,
            }
            .run(),
        );
        Ok(Self { core: Arc::new(ProducerCore { config, cluster, accumulator, partitioner, transactions }) })
    }

    /// Appends a record to the send buffer, waiting up to `max.block.ms` for buffer memory and topic
    /// metadata.
    ///
    /// # Errors
    /// [`SendError`] if the record was not accepted. The returned [`Delivery`] reports later failures.
    pub async fn send(&self, record: ProducerRecord) -> Result<Delivery, SendError> {
        let headers: Vec<HeaderRef<'_>> = record.headers.iter().map(header_ref).collect();
        self.send_borrowed(&borrow(&record, &headers)).await
    }

    /// Like [`Producer::send`], but borrows the fields. This is the fastest way to send a single record.
    ///
    /// # Errors
    /// As [`Producer::send`].
    pub async fn send_borrowed(&self, record: &BorrowedRecord<'_>) -> Result<Delivery, SendError> {
        match self.core.try_append(record) {
            Ok(delivery) => Ok(delivery),
            Err(NotYet::Never(error)) => Err(error),
            Err(not_yet) => network::within(self.core.append_when_possible(record, not_yet)).await,
        }
    }

    /// Accepts or rejects a record immediately, or returns `None` if it would have to wait.
    pub(super) fn send_now(&self, record: &ProducerRecord) -> Option<Result<Delivery, SendError>> {
        let headers: Vec<HeaderRef<'_>> = record.headers.iter().map(header_ref).collect();
        self.send_borrowed_now(&borrow(record, &headers))
    }

    /// Like [`Producer::send_now`], but borrows the fields.
    pub(super) fn send_borrowed_now(
        &self,
        record: &BorrowedRecord<'_>,
    ) -> Option<Result<Delivery, SendError>> {
        match self.core.try_append(record) {
            Ok(delivery) => Some(Ok(delivery)),
            Err(NotYet::Never(error)) => Some(Err(error)),
            Err(_) => None,
        }
    }

    /// Like [`Producer::send`], but reports the result to `callback`, which runs on a network thread and must
    /// not block.
    ///
    /// # Errors
    /// As [`Producer::send`]; then `callback` is not run.
    pub async fn send_with(
        &self,
        record: ProducerRecord,
        callback: impl FnOnce(Result<RecordMetadata, DeliveryError>) + Send + 'static,
    ) -> Result<(), SendError> {
        self.send(record).await?.on_finish(Box::new(callback));
        Ok(())
    }

    /// Sends the accepted records without waiting for `linger.ms`, and returns at once.
    pub fn end_linger(&self) {
        self.core.accumulator.end_linger();
    }

    /// Sends all accepted records and waits until each is acknowledged or has failed.
    ///
    /// # Errors
    /// The first failed batch that was still unacknowledged when flushing began.
    pub async fn flush(&self) -> Result<(), DeliveryError> {
        let mut first_error = None;
        for batch in self.core.accumulator.flush() {
            if let Err(error) = std::future::poll_fn(|context| batch.poll(context)).await {
                first_error.get_or_insert(error);
            }
        }
        first_error.map_or(Ok(()), Err)
    }

    /// Rejects further records, waits up to `timeout` for the accepted ones, fails the rest and closes the
    /// connections. An open transaction is aborted.
    ///
    /// # Errors
    /// The first batch that failed.
    pub async fn close(&self, timeout: Duration) -> Result<(), DeliveryError> {
        self.core.refuse_records();
        let ended = async {
            let Some(transactions) = &self.core.transactions else {
                return self.flush().await;
            };
            let flushed = self.flush().await;
            transactions.rest().await;
            flushed
        };
        let flushed = network::within(async { tokio::time::timeout(timeout, ended).await }).await;
        let result = flushed.unwrap_or_else(|_| {
            let left: Vec<Arc<BatchDelivery>> = self.core.accumulator.flush();
            for batch in &left {
                batch.finish(Err(DeliveryError::Closed { partition: batch.partition().clone() }));
            }
            let first = left.first().map(|batch| batch.partition().clone());
            first.map_or(Ok(()), |partition| Err(DeliveryError::Closed { partition }))
        });
        self.core.cluster.close();
        result
    }

    /// Returns a blocking wrapper that shares this client.
    #[must_use]
    pub fn blocking(&self) -> BlockingProducer {
        BlockingProducer::new(self.clone())
    }

    /// Returns the transaction state, if `transactional.id` is set.
    pub(super) fn transactions(&self) -> Option<&Arc<Coordination>> {
        self.core.transactions.as_ref()
    }

    /// Returns `max.block.ms`.
    pub(super) fn max_block(&self) -> Duration {
        self.core.config.max_block
    }

    /// Closes the open batches and returns all unacknowledged batches.
    pub(super) fn close_batches(&self) -> Vec<Arc<BatchDelivery>> {
        self.core.accumulator.flush()
    }

    /// Returns the number of partitions of `topic`, waiting up to `max.block.ms` for its metadata.
    ///
    /// # Errors
    /// [`SendError`] if the cluster returns an error for the topic or its metadata does not arrive in time.
    pub async fn partition_count(&self, topic: &str) -> Result<usize, SendError> {
        if self.core.accumulator.topic(topic).is_none() {
            let topic: Arc<str> = Arc::from(topic);
            network::within(self.core.learn_topic(&topic, network::now())).await?;
        }
        Ok(self.core.accumulator.topic(topic).map_or(0, |topic| topic.slots.len()))
    }
}

fn accumulator_options(config: &ProducerConfig) -> AccumulatorOptions {
    let batch_size = config.batch_size as usize;
    AccumulatorOptions {
        batch_size,
        linger: config.linger,
        batch: BatchOptions {
            compression: config.compression,
            level: config.compression_level,
            size_limit: batch_size,
            initial_capacity: batch_size,
            transactional: config.transactional_id.is_some(),
            ..BatchOptions::default()
        },
    }
}

fn sender_settings(config: &ProducerConfig, cluster: &Cluster) -> SenderSettings {
    SenderSettings {
        idempotent: config.enable_idempotence,
        transactional: config.transactional_id.is_some(),
        max_in_flight: config.max_in_flight as usize,
        max_request_size: config.max_request_size as usize,
        delivery_timeout: config.delivery_timeout,
        retries: config.retries,
        backoff: cluster.retry_backoff(),
    }
}

fn header_ref(header: &crate::Header) -> HeaderRef<'_> {
    HeaderRef { key: header.key.as_bytes(), value: header.value.as_deref() }
}

fn borrow<'a>(record: &'a ProducerRecord, headers: &'a [HeaderRef<'a>]) -> BorrowedRecord<'a> {
    BorrowedRecord {
        topic: &record.topic,
        partition: record.partition,
        key: record.key.as_deref(),
        value: record.value.as_deref(),
        headers,
        timestamp: record.timestamp,
    }
}

impl ProducerCore {
    /// Rejects further records and aborts an open transaction.
    fn refuse_records(&self) {
        // Start the abort first: the sending task ends once the accumulator is closed and no transaction is
        // completing.
        self.transactions.iter().for_each(|transactions| transactions.close());
        self.accumulator.close();
    }

    /// Appends the record if the topic's metadata and buffer memory are available.
    fn try_append(&self, record: &BorrowedRecord<'_>) -> Result<Delivery, NotYet> {
        if self.accumulator.is_closed() {
            return Err(NotYet::Never(SendError::Closed));
        }
        let topic = self.accumulator.topic(record.topic).ok_or(NotYet::UnknownTopic)?;
        let appended = self.check(record).map_err(NotYet::Never)?;
        let count = topic.slots.len();
        loop {
            let chosen = match record.partition {
                Some(partition) => Some(partition),
                None => self.partitioner.partition(&PartitionerInput {
                    topic: record.topic,
                    key: record.key,
                    value: record.value,
                    partitions: i32::try_from(count).unwrap_or(i32::MAX),
                }),
            };
            let index = match chosen {
                Some(partition) => usize::try_from(partition).unwrap_or(usize::MAX),
                None => topic.sticky_partition(),
            };
            let Some(slot) = topic.slots.get(index) else {
                return Err(NotYet::UnknownPartition { partition: chosen.unwrap_or(-1), count });
            };
            let sticky = chosen.is_none().then_some(&*topic);
            match self.accumulator.append(slot, &appended, sticky, || network::now().monotonic) {
                Ok(delivery) => return Ok(delivery),
                Err(NotAppended::SwitchPartition) => topic.switch_sticky(index),
                Err(refusal) => return Err(self.not_yet(refusal)),
            }
        }
    }

    /// Converts a failed append into the condition to wait for, or into an error.
    pub(super) fn not_yet(&self, refusal: NotAppended) -> NotYet {
        match refusal {
            NotAppended::NoMemory { size } => NotYet::NoMemory { size },
            NotAppended::NoTransaction => NotYet::Never(self.no_transaction()),
            NotAppended::Closed | NotAppended::SwitchPartition => NotYet::Never(SendError::Closed),
        }
    }

    fn check<'a>(&self, record: &BorrowedRecord<'a>) -> Result<Appended<'a>, SendError> {
        let timestamp = record.timestamp.unwrap_or_else(network::wall_ms);
        self.check_fields(record.key, record.value, record.headers, timestamp)
    }

    /// Checks a record against the limits.
    pub(super) fn check_fields<'a>(
        &self,
        key: Option<&'a [u8]>,
        value: Option<&'a [u8]>,
        headers: &'a [HeaderRef<'a>],
        timestamp: i64,
    ) -> Result<Appended<'a>, SendError> {
        if timestamp < 0 {
            return Err(SendError::InvalidTimestamp { timestamp });
        }
        let of_headers = |header: &HeaderRef<'_>| header.key.len() + header.value.map_or(0, <[u8]>::len) + 10;
        let size = RECORD_OVERHEAD_BYTES
            + key.map_or(0, <[u8]>::len)
            + value.map_or(0, <[u8]>::len)
            + headers.iter().map(of_headers).sum::<usize>();
        let limits = [
            (self.config.max_request_size as usize, "max.request.size"),
            (self.accumulator.memory.limit_bytes(), "buffer.memory"),
        ];
        for (limit, key) in limits {
            if size + HEADER_BYTES > limit {
                return Err(SendError::TooLarge { size: size + HEADER_BYTES, limit, key });
            }
        }
        Ok(Appended { timestamp, key, value, headers, size })
    }

    /// Waits up to `max.block.ms` for metadata or memory, and appends.
    async fn append_when_possible(
        &self,
        record: &BorrowedRecord<'_>,
        first: NotYet,
    ) -> Result<Delivery, SendError> {
        let started = network::now();
        let topic: Arc<str> = Arc::from(record.topic);
        let mut missing = first;
        loop {
            self.wait_for(missing, &topic, started).await?;
            match self.try_append(record) {
                Ok(delivery) => return Ok(delivery),
                Err(not_yet) => missing = not_yet,
            }
        }
    }

    /// Waits for the missing metadata or memory, up to `max.block.ms` after `started`.
    pub(super) async fn wait_for(
        &self,
        missing: NotYet,
        topic: &Arc<str>,
        started: Now,
    ) -> Result<(), SendError> {
        match missing {
            NotYet::Never(error) => Err(error),
            NotYet::UnknownTopic => self.learn_topic(topic, started).await,
            NotYet::UnknownPartition { partition, count } => {
                self.learn_partition(topic, partition, count, started).await
            }
            NotYet::NoMemory { size } => {
                let waits = || self.accumulator.wake.notify_one();
                let freed = self.accumulator.memory.wait_for(size, waits);
                let full = |_| SendError::BufferFull { size, waited: self.config.max_block };
                tokio::time::timeout(self.time_left(started), freed).await.map_err(full)
            }
        }
    }

    fn time_left(&self, started: Now) -> Duration {
        let waited = network::now().monotonic.saturating_sub(started.monotonic);
        self.config.max_block.saturating_sub(waited)
    }

    /// Waits until the partitions of `topic` are known.
    async fn learn_topic(&self, topic: &Arc<str>, started: Now) -> Result<(), SendError> {
        let mut request =
            self.cluster.follow([Arc::clone(topic)]).unwrap_or_else(|| self.cluster.request_refresh());
        loop {
            let refreshed =
                tokio::time::timeout(self.time_left(started), self.cluster.refreshed_or_rejected(request))
                    .await;
            let view = refreshed.map_err(|_| self.no_metadata(topic))?.map_err(|rejection| {
                SendError::NoMetadata {
                    topic: Arc::clone(topic),
                    waited: network::now().monotonic.saturating_sub(started.monotonic),
                    reason: rejection.to_string(),
                }
            })?;
            match view.topics.get(topic) {
                Some(found) if found.error.is_none() && !found.partitions.is_empty() => {
                    self.accumulator.set_partitions(topic, found.partitions.len());
                    return Ok(());
                }
                Some(found) => {
                    let code = found.error.unwrap_or(ErrorCode::None);
                    if code != ErrorCode::None && !code.is_retriable() {
                        return Err(SendError::Topic { topic: Arc::clone(topic), code });
                    }
                }
                None => {}
            }
            request = self.cluster.request_refresh();
        }
    }

    /// Refreshes the metadata once, to check whether partitions were added.
    async fn learn_partition(
        &self,
        topic: &Arc<str>,
        partition: i32,
        count: usize,
        started: Now,
    ) -> Result<(), SendError> {
        self.learn_topic(topic, started).await?;
        let known = self.accumulator.topic(topic).map_or(0, |topic| topic.slots.len());
        if known > count {
            return Ok(());
        }
        Err(SendError::UnknownPartition { topic: Arc::clone(topic), partition, count: known })
    }

    fn no_transaction(&self) -> SendError {
        let refusal = self.transactions.as_ref().map(|transactions| transactions.refusal());
        refusal.map_or(SendError::Closed, |source| SendError::Transaction { source })
    }

    fn no_metadata(&self, topic: &Arc<str>) -> SendError {
        let view = self.cluster.metadata();
        let code = view.topics.get(topic).and_then(|topic| topic.error);
        let reason = match code {
            Some(code) => code.name().to_owned(),
            None => self.cluster.last_error().unwrap_or_else(|| "no response".to_owned()),
        };
        SendError::NoMetadata { topic: Arc::clone(topic), waited: self.config.max_block, reason }
    }
}
