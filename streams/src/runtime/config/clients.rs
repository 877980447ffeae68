//! Derives the configurations of an application's producers, consumers and admin client.
//!
//! A client key without a prefix applies to every client that knows it; `producer.`,
//! `admin.`, `consumer.`, `main.consumer.`, `restore.consumer.` and `global.consumer.` address single clients.

use std::time::Duration;

use tidemill_client::{
    AdminConfig, AutoOffsetReset, ConfigError, ConsumerConfig, IsolationLevel, ProducerConfig, Properties,
    SharedConnections, keys,
};
use tidemill_config::{Catalog, Status};

use super::{KEYS, StreamsConfig, invalid};
use crate::runtime::shared_runtime::SharedRuntime;

const TRANSACTION_TIMEOUT: &str = "transaction.timeout.ms";
/// The margin that the default `transaction.timeout.ms` adds to the commit interval. After a crash, other
/// instances wait for that timeout.
const TIME_TO_COMMIT: Duration = Duration::from_secs(10);
/// `max.poll.records`.
const POLL_RECORDS: &str = "10000";
/// `max.poll.records` with shared threads: turns are shorter, and the decoded records fit the CPU caches
/// better.
const SHARED_POLL_RECORDS: &str = "1000";
/// `fetch.max.bytes` and `tidemill.fetch.buffer.bytes` of a thread, so that its memory does not grow with its partitions.
const FETCH_BYTES: u32 = 4 * 1024 * 1024;
/// `batch.size`: each batch of a partition needs its own request, which costs as much as processing tens of
/// records.
const BATCH_BYTES: &str = "65536";
/// `fetch.max.wait.ms` of the restore consumer. A standby that becomes active waits for its pending fetch, which gets no
/// records because the previous owner has stopped.
const RESTORE_FETCH_WAIT: Duration = Duration::from_millis(100);

impl StreamsConfig {
    /// Returns whether output is sent as soon as the input is drained. A configured `linger.ms` is honoured, and the output
    /// of a transaction is invisible until its commit anyway.
    pub(in crate::runtime) fn sends_when_drained(&self) -> bool {
        !self.is_exactly_once()
            && !self.properties_of(&keys::PRODUCER, &["", "producer."]).contains_key("linger.ms")
    }

    /// Returns the configuration of the producer of thread `number` of a process.
    pub(in crate::runtime) fn producer(
        &self,
        process_id: &str,
        number: usize,
    ) -> Result<ProducerConfig, ConfigError> {
        let mut properties = self.properties_of(&keys::PRODUCER, &["", "producer."]);
        // The Kafka Streams default. It applies only while more input follows, and not at a commit.
        properties.entry("linger.ms".to_owned()).or_insert_with(|| "100".to_owned());
        properties.entry("batch.size".to_owned()).or_insert_with(|| BATCH_BYTES.to_owned());
        let between_commits = self.commit_interval.max(self.behind_commit_interval);
        if self.is_exactly_once() {
            let timeout = || between_commits.saturating_add(TIME_TO_COMMIT).as_millis().to_string();
            properties.entry(TRANSACTION_TIMEOUT.to_owned()).or_insert_with(timeout);
            // Stable across restarts, so that a restart aborts the transaction that the process left open.
            let id = format!("{}-{process_id}-{}", self.application_id, number + 1);
            properties.insert("transactional.id".to_owned(), id);
        }
        let mut config = ProducerConfig::from_properties(&properties)?;
        if self.is_exactly_once() && config.transaction_timeout <= between_commits {
            let expected = format!("more than the {} ms between two commits", between_commits.as_millis());
            return Err(invalid(TRANSACTION_TIMEOUT, &properties[TRANSACTION_TIMEOUT], &expected));
        }
        config.connection.share(self.shared_connections());
        Ok(config)
    }

    /// Returns the configuration of a producer without transactions, with the connection and `producer.` settings of this
    /// application. A service can write its own input with it.
    ///
    /// # Errors
    /// [`ConfigError`] if one of those settings is invalid.
    pub fn plain_producer(&self) -> Result<ProducerConfig, ConfigError> {
        ProducerConfig::from_properties(&self.properties_of(&keys::PRODUCER, &["", "producer."]))
    }

    /// Returns the admin's configuration.
    pub(crate) fn admin(&self) -> Result<AdminConfig, ConfigError> {
        let mut config = AdminConfig::from_properties(&self.properties_of(&keys::ADMIN, &["", "admin."]))?;
        config.connection.share(self.shared_connections());
        Ok(config)
    }

    fn shared_connections(&self) -> Option<SharedConnections> {
        self.runtime.as_ref().map(SharedRuntime::connections)
    }

    /// Returns the configuration of the main consumer of thread `number` of a process.
    pub(in crate::runtime) fn group_consumer(
        &self,
        process_id: &str,
        number: usize,
    ) -> Result<ConsumerConfig, ConfigError> {
        let is_shared = self.runtime.is_some();
        let poll_records = if is_shared { SHARED_POLL_RECORDS } else { POLL_RECORDS };
        let mut config = self.consumer("main.consumer.", poll_records)?;
        // Applications that share a runtime also share their fetched records.
        if !is_shared {
            let given = self.properties_of(&keys::CONSUMER, &["", "consumer.", "main.consumer."]);
            if !given.contains_key("fetch.max.bytes") {
                config.fetch_max_bytes = FETCH_BYTES.max(config.max_partition_fetch_bytes);
            }
            if !given.contains_key("tidemill.fetch.buffer.bytes") {
                config.fetch_buffer_bytes = config.fetch_max_bytes.into();
            }
        }
        config.group_id = Some(self.application_id.clone());
        // Shared connections have one client id.
        if !is_shared && !self.client_properties.keys().any(|key| key.ends_with("client.id")) {
            config.connection.client_id = format!("{}-StreamThread-{}", self.application_id, number + 1);
        }
        let instance =
            config.group_instance_id.or_else(|| self.static_membership.then(|| process_id.to_owned()));
        config.group_instance_id = instance.map(|instance| format!("{instance}-{}", number + 1));
        Ok(config)
    }

    /// Returns the configuration of a consumer without auto-commit. `auto.offset.reset` defaults to
    /// `earliest` and `max.poll.records` to `poll_records`.
    fn consumer(&self, prefix: &str, poll_records: &str) -> Result<ConsumerConfig, ConfigError> {
        let mut properties = self.properties_of(&keys::CONSUMER, &["", "consumer.", prefix]);
        properties.entry("auto.offset.reset".to_owned()).or_insert_with(|| "earliest".to_owned());
        properties.entry("max.poll.records".to_owned()).or_insert_with(|| poll_records.to_owned());
        // A deleted source or changelog topic must not come back empty, with the broker's default settings.
        properties.entry("allow.auto.create.topics".to_owned()).or_insert_with(|| "false".to_owned());
        let mut config = ConsumerConfig::from_properties(&properties)?;
        config.enable_auto_commit = false;
        config.connection.share(self.shared_connections());
        if self.is_exactly_once() {
            config.isolation_level = IsolationLevel::ReadCommitted;
        }
        Ok(config)
    }

    /// Returns the configuration of a consumer that reads changelogs, in no group.
    pub(in crate::runtime) fn restore_consumer(&self) -> Result<ConsumerConfig, ConfigError> {
        let mut config = self.state_consumer("restore.consumer.")?;
        let properties = self.properties_of(&keys::CONSUMER, &["", "consumer.", "restore.consumer."]);
        if !properties.contains_key("fetch.max.wait.ms") {
            config.fetch_max_wait = config.fetch_max_wait.min(RESTORE_FETCH_WAIT);
        }
        Ok(config)
    }

    /// Returns the configuration of the consumer that reads global tables.
    pub(in crate::runtime) fn global_consumer(&self) -> Result<ConsumerConfig, ConfigError> {
        self.state_consumer("global.consumer.")
    }

    fn state_consumer(&self, prefix: &str) -> Result<ConsumerConfig, ConfigError> {
        let config = self.consumer(prefix, POLL_RECORDS)?;
        let auto_offset_reset = AutoOffsetReset::Earliest;
        Ok(ConsumerConfig { auto_offset_reset, group_id: None, group_instance_id: None, ..config })
    }

    /// Returns the properties of one client; a later prefix takes precedence.
    fn properties_of(&self, client: &Catalog, prefixes: &[&str]) -> Properties {
        let mut properties = self.client_properties.clone();
        properties.retain(|key, _| KEYS.find(key).is_some_and(|key| key.status != Status::Ignored));
        client.select(&properties, prefixes)
    }
}
