//! Configuration of the producer (Java's `ProducerConfig`, with Kafka 4.x defaults).

use std::time::Duration;

use tidemill_config::Settings;
use tidemill_protocol::records::Compression;

use super::properties::{invalid, warnings};
use super::{ConfigError, ConfigWarning, ConnectionConfig, Properties, keys};

/// `acks`: the replicas that must store a record before it is acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acks {
    /// `0`: do not wait for acknowledgement. Records may be lost, and their offsets are unknown.
    None,
    /// `1`: the leader.
    Leader,
    /// `all` or `-1`: every in-sync replica.
    All,
}

impl Acks {
    /// Returns the value of the `acks` field in a Produce request.
    #[must_use]
    pub fn wire_value(self) -> i16 {
        match self {
            Self::None => 0,
            Self::Leader => 1,
            Self::All => -1,
        }
    }
}

/// `partitioner.class`: the partitioner for records without an explicit partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PartitionerChoice {
    /// Kafka's default: murmur2 of the key; without a key one partition per batch (KIP-794).
    Default,
    /// Round-robin over the partitions, ignoring the key.
    RoundRobin,
    /// One partition per batch, ignoring the key.
    UniformSticky,
}

/// Configuration of a [`Producer`](crate::Producer).
#[derive(Debug, Clone)]
pub struct ProducerConfig {
    /// The connection settings.
    pub connection: ConnectionConfig,
    /// `acks`. Default `all`.
    pub acks: Acks,
    /// `enable.idempotence`: retries neither duplicate nor reorder records. Default true.
    pub enable_idempotence: bool,
    /// `batch.size`: a batch is sent when it has this size. Bytes; default 16384.
    pub batch_size: u32,
    /// `linger.ms`: how long a batch waits for more records. Default 5 ms (KIP-1030).
    pub linger: Duration,
    /// `buffer.memory`: bytes of records that may wait for their acknowledgement. Default 32 MiB.
    pub buffer_memory: u64,
    /// `max.block.ms`: how long sending waits for buffer memory and metadata. Default 60 s.
    pub max_block: Duration,
    /// `max.request.size`: maximum size of a record and of a request, in bytes. Default 1 MiB.
    pub max_request_size: u32,
    /// `max.in.flight.requests.per.connection`: 1 to 5 with idempotence. Default 5.
    pub max_in_flight: u32,
    /// `delivery.timeout.ms`: a record is acknowledged or has failed after this time. Default 2 minutes.
    pub delivery_timeout: Duration,
    /// `retries`: attempts after the first one. Default: as many as `delivery.timeout.ms` allows.
    pub retries: u32,
    /// `compression.type`: none, gzip, snappy, lz4 or zstd. Default none.
    pub compression: Compression,
    /// `compression.<codec>.level`: `None` selects the codec's default.
    pub compression_level: Option<i32>,
    /// `partitioner.class`. Java's class names are accepted.
    pub partitioner: PartitionerChoice,
    /// `partitioner.ignore.keys`: partition every record as if it had no key. Default false.
    pub partitioner_ignore_keys: bool,
    /// `transactional.id`: identifies a transactional producer across restarts. Default none.
    pub transactional_id: Option<String>,
    /// `transaction.timeout.ms`: an open transaction is aborted after this time. Default 1 minute.
    pub transaction_timeout: Duration,
    /// Highest level of the cluster feature `transaction.version` to use; 1 selects the protocol before
    /// KIP-890. Kafka has no such key; it exists to test both protocols.
    #[doc(hidden)]
    pub max_transaction_version: i16,
    /// Keys that were set but ignored.
    pub warnings: Vec<ConfigWarning>,
}

impl ProducerConfig {
    /// Returns the default configuration for the comma-separated `bootstrap` servers.
    #[must_use]
    pub fn new(bootstrap: &str) -> Self {
        Self {
            connection: ConnectionConfig::new(bootstrap),
            acks: Acks::All,
            enable_idempotence: true,
            batch_size: 16_384,
            linger: Duration::from_millis(5),
            buffer_memory: 32 * 1024 * 1024,
            max_block: Duration::from_secs(60),
            max_request_size: 1024 * 1024,
            max_in_flight: 5,
            delivery_timeout: Duration::from_secs(120),
            retries: u32::MAX,
            compression: Compression::None,
            compression_level: None,
            partitioner: PartitionerChoice::Default,
            partitioner_ignore_keys: false,
            transactional_id: None,
            transaction_timeout: Duration::from_secs(60),
            max_transaction_version: i16::MAX,
            warnings: Vec::new(),
        }
    }

    /// Reads Java's `ProducerConfig` keys.
    ///
    /// # Errors
    /// [`ConfigError`] for the first key that is missing, invalid or in conflict with another.
    pub fn from_properties(properties: &Properties) -> Result<Self, ConfigError> {
        let settings = keys::PRODUCER.read(properties)?;
        let connection = ConnectionConfig::read(&settings)?;
        let acks = match settings.text("acks") {
            "0" => Acks::None,
            "1" => Acks::Leader,
            _ => Acks::All,
        };
        let max_in_flight = settings.integer("max.in.flight.requests.per.connection");
        let retries = settings.integer("retries");
        // As in Java: the default yields to a conflicting explicit key, and two conflicting explicit keys are
        // an error.
        let wanted = settings.is_set("enable.idempotence")
            || settings.optional("transactional.id").is_some()
            || (acks == Acks::All && max_in_flight <= 5 && retries > 0);
        let (compression, compression_level) = read_compression(&settings);
        let delivery_timeout = read_delivery_timeout(&settings, &connection);
        let config = Self {
            acks,
            enable_idempotence: settings.boolean("enable.idempotence") && wanted,
            batch_size: settings.integer::<u32>("batch.size").max(1),
            linger: settings.millis("linger.ms"),
            buffer_memory: settings.integer("buffer.memory"),
            max_block: settings.millis("max.block.ms"),
            max_request_size: settings.integer("max.request.size"),
            max_in_flight,
            delivery_timeout,
            retries,
            compression,
            compression_level,
            partitioner: read_partitioner(&settings)?,
            partitioner_ignore_keys: settings.boolean("partitioner.ignore.keys"),
            transactional_id: settings.optional("transactional.id").map(String::from),
            transaction_timeout: settings.millis("transaction.timeout.ms"),
            max_transaction_version: i16::MAX,
            warnings: warnings(&settings),
            connection,
        };
        config.validate()?;
        Ok(config)
    }

    /// Validates the configuration, whether it was parsed or built in code.
    pub(crate) fn validate(&self) -> Result<(), ConfigError> {
        self.connection.validate()?;
        let conflict =
            |key, conflict: &str| Err(ConfigError::Conflict { key, conflict: conflict.to_owned() });
        if self.enable_idempotence && self.acks != Acks::All {
            return conflict("acks", "must be all with enable.idempotence, which transactions require");
        }
        if self.enable_idempotence && !(1..=5).contains(&self.max_in_flight) {
            return conflict(
                "max.in.flight.requests.per.connection",
                "must be between 1 and 5 with enable.idempotence",
            );
        }
        if self.enable_idempotence && self.retries == 0 {
            return conflict("retries", "must not be 0 with enable.idempotence");
        }
        if self.transactional_id.is_some() && !self.enable_idempotence {
            return conflict("transactional.id", "requires enable.idempotence=true");
        }
        if self.delivery_timeout < self.linger + self.connection.request_timeout {
            return conflict("delivery.timeout.ms", "must be at least linger.ms + request.timeout.ms");
        }
        Ok(())
    }
}

fn read_delivery_timeout(settings: &Settings<'_>, connection: &ConnectionConfig) -> Duration {
    let timeout = settings.millis("delivery.timeout.ms");
    let least = settings.millis("linger.ms") + connection.request_timeout;
    // As in Java: the default is raised to the minimum, while an explicit value is validated.
    if settings.is_set("delivery.timeout.ms") { timeout } else { timeout.max(least) }
}

fn read_compression(settings: &Settings<'_>) -> (Compression, Option<i32>) {
    let level = |key| settings.optional_integer::<i32>(key);
    match settings.text("compression.type") {
        "gzip" => (Compression::Gzip, level("compression.gzip.level").filter(|level| *level >= 0)),
        "snappy" => (Compression::Snappy, None),
        "lz4" => (Compression::Lz4, level("compression.lz4.level")),
        "zstd" => (Compression::Zstd, level("compression.zstd.level")),
        _ => (Compression::None, None),
    }
}

fn read_partitioner(settings: &Settings<'_>) -> Result<PartitionerChoice, ConfigError> {
    let Some(class) = settings.optional("partitioner.class") else {
        return Ok(PartitionerChoice::Default);
    };
    match class.rsplit('.').next().unwrap_or(class) {
        "DefaultPartitioner" | "default" => Ok(PartitionerChoice::Default),
        "RoundRobinPartitioner" | "roundrobin" => Ok(PartitionerChoice::RoundRobin),
        "UniformStickyPartitioner" | "sticky" => Ok(PartitionerChoice::UniformSticky),
        _ => {
            Err(invalid("partitioner.class", class, "default, sticky or roundrobin (or Java's class names)"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(pairs: &[(&str, &str)]) -> Result<ProducerConfig, ConfigError> {
        let mut properties: Properties =
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        properties.insert("bootstrap.servers".to_owned(), "localhost:9092".to_owned());
        ProducerConfig::from_properties(&properties)
    }

    #[test]
    fn the_defaults_of_properties_equal_the_defaults_of_code() {
        let read = read(&[]).unwrap();
        let made = ProducerConfig::new("localhost:9092");
        let comparable = |config: ProducerConfig| format!("{:?}", ProducerConfig { retries: 0, ..config });
        assert_eq!(comparable(read), comparable(made));
    }

    #[test]
    fn acks_1_disables_default_idempotence_but_conflicts_with_explicit_idempotence() {
        assert!(!read(&[("acks", "1")]).unwrap().enable_idempotence);
        let error = read(&[("acks", "1"), ("enable.idempotence", "true")]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "acks: must be all with enable.idempotence, which transactions require"
        );
    }

    #[test]
    fn java_class_names_choose_the_partitioner() {
        let class = "org.apache.kafka.clients.producer.RoundRobinPartitioner";
        assert_eq!(read(&[("partitioner.class", class)]).unwrap().partitioner, PartitionerChoice::RoundRobin);
        assert!(read(&[("partitioner.class", "com.example.Mine")]).is_err());
    }

    #[test]
    fn delivery_timeout_must_cover_linger_and_request_timeout() {
        assert!(read(&[("delivery.timeout.ms", "1000")]).is_err());
        assert!(read(&[("delivery.timeout.ms", "1000"), ("request.timeout.ms", "900")]).is_ok());
    }
}
