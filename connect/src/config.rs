//! The worker configuration (`worker.properties`), with Kafka Connect's keys.
//!
//! The keys are declared in `worker_keys.txt`. The prefixes `producer.`, `consumer.` and `admin.` configure
//! one kind of client; connection keys without a prefix apply to all clients.

use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use tidemill_client::{
    AdminConfig, Compression, ConfigError, ConsumerConfig, ProducerConfig, Properties, keys,
};
use tidemill_config::{Catalog, Providers, Settings, Warning, resolve_references};
use tidemill_connect_api::Config;
use tidemill_http_server::{Endpoint, ServerConfig};

use crate::overrides;
use crate::transforms::keys_with_prefix;
use crate::{converters, nested_keys};

const OFFSET_FILE: &str = "offset.storage.file.filename";
/// The default `batch.size` for change events, if `buffer.memory` holds at least [`MIN_BUFFERED_BATCHES`] of them.
const CHANGE_EVENT_BATCH_BYTES: u32 = 128 << 10;
/// Each partition with unsent records occupies a whole batch.
const MIN_BUFFERED_BATCHES: u64 = 256;

/// The catalog of worker configuration keys, including the keys of the worker's Kafka clients.
pub static KEYS: LazyLock<Catalog> = LazyLock::new(|| {
    Catalog::new(include_str!("worker_keys.txt"))
        .empty_is_unset()
        .including("", &tidemill_http_server::KEYS)
        .including("", &keys::CONNECTION)
        .including("", &tidemill_registry_client::CLIENT_KEYS)
        .including("producer.", &keys::PRODUCER)
        .including("consumer.", &keys::CONSUMER)
        .including("admin.", &keys::ADMIN)
});

/// The client keys that a connector may override.
pub(crate) static OVERRIDE_KEYS: LazyLock<Catalog> = LazyLock::new(|| {
    let own = "consumer.override.enable.auto.commit boolean false - ignored The worker commits offsets.\n\
               producer.override.transactional.id - - - ignored The worker chooses the transactional id.";
    Catalog::new(own)
        .including("producer.override.", &keys::PRODUCER)
        .including("consumer.override.", &keys::CONSUMER)
        .including("admin.override.", &keys::ADMIN)
});

/// One of the worker's internal topics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StorageTopic {
    pub(crate) name: String,
    /// The partition count at creation.
    pub(crate) partitions: i32,
    /// The replication factor at creation; `None` uses the broker's default.
    pub(crate) replicas: Option<i16>,
    /// The topic configuration at creation.
    pub(crate) configs: Properties,
}

/// Group membership settings for distributed mode.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GroupConfig {
    pub(crate) id: String,
    /// `session.timeout.ms`: a worker that sends no heartbeat for this long is removed. Default 10 s.
    pub(crate) session_timeout: Duration,
    /// `heartbeat.interval.ms`: the time between heartbeats. Default 3 s.
    pub(crate) heartbeat_interval: Duration,
    /// `rebalance.timeout.ms`: the time limit for rejoining during a rebalance. Default 1 min.
    pub(crate) rebalance_timeout: Duration,
    /// `scheduled.rebalance.max.delay.ms`: how long the tasks of a departed worker stay unassigned. Default 5
    /// min.
    pub(crate) max_delay: Duration,
}

/// The configuration of a Connect worker.
#[derive(Clone)]
pub struct WorkerConfig {
    /// `listeners`: the `host:port` of the REST API; port 0 selects a free port. Default 127.0.0.1:8083.
    pub listen: String,
    /// `key.converter`: the key converter for connectors that set none. Default `JsonConverter`.
    pub key_converter: String,
    /// `value.converter`: the value converter for connectors that set none. Default `JsonConverter`.
    pub value_converter: String,
    /// The group settings; `None` if `group.id` is unset, in which case the worker runs all tasks itself.
    pub(crate) group: Option<GroupConfig>,
    /// `rest.advertised.host.name` and `rest.advertised.port`: the address that other workers use. Default:
    /// the listener's.
    pub(crate) advertised: (Option<String>, Option<u16>),
    /// `exactly.once.source.support`: whether sources write in transactions. Default disabled.
    pub(crate) is_exactly_once: bool,
    /// `topic.creation.enable`: whether source connectors may configure topic creation. Default true.
    pub(crate) creates_topics: bool,
    /// `topic.tracking.enable`: whether the active topics of each connector are tracked. Default true.
    pub(crate) tracks_topics: bool,
    /// `topic.tracking.allow.reset`: whether the active topics may be reset. Default true.
    pub(crate) resets_topics: bool,
    /// `config.providers`: the providers that resolve secrets in connector configurations.
    pub(crate) secrets: Providers,
    /// `offset.flush.interval.ms`: the interval between offset commits. Default 60 s.
    pub offset_flush_interval: Duration,
    /// `tidemill.task.call.timeout.ms`, a Tidemill extension: the time limit for one call into a connector,
    /// after which the task fails. Default 5 min.
    pub call_timeout: Duration,
    /// `task.shutdown.graceful.timeout.ms`: how long a task may take to stop. Default 5 s.
    pub shutdown_timeout: Duration,
    /// `config.storage.topic`. Default `connect-configs`, one partition.
    pub(crate) config_topic: StorageTopic,
    /// `offset.storage.file.filename`; set only for a standalone worker, which shares no state with other
    /// workers.
    pub(crate) offset_file: Option<PathBuf>,
    /// `offset.storage.topic` and `offset.storage.partitions`. Default `connect-offsets`, 25.
    pub(crate) offset_topic: StorageTopic,
    /// `status.storage.topic` and `status.storage.partitions`. Default `connect-status`, 5.
    pub(crate) status_topic: StorageTopic,
    /// One warning for each key that is set but has no effect, with the reason.
    pub warnings: Vec<String>,
    http: ServerConfig,
    /// The keys that were set and take effect.
    properties: Properties,
}

/// Omits the client properties, which may contain credentials.
impl std::fmt::Debug for WorkerConfig {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("WorkerConfig")
            .field("listen", &self.listen)
            .field("warnings", &self.warnings)
            .finish_non_exhaustive()
    }
}

impl WorkerConfig {
    /// Creates the default configuration for the cluster at `bootstrap`, a comma-separated list of
    /// `host:port`.
    ///
    /// # Errors
    /// Never fails, because the defaults are valid.
    pub fn new(bootstrap: &str) -> Result<Self, ConfigError> {
        let bootstrap = ("bootstrap.servers".to_owned(), bootstrap.to_owned());
        Self::from_properties(&Properties::from([bootstrap]))
    }

    /// Parses Kafka Connect worker properties.
    ///
    /// # Errors
    /// [`ConfigError`] for the first invalid key.
    pub fn from_properties(properties: &Properties) -> Result<Self, ConfigError> {
        let resolved = resolve_references(properties)?;
        let settings = KEYS.read(&resolved)?;
        let mut warnings = settings.warnings().to_vec();
        if settings.is_set(OFFSET_FILE) {
            warnings
                .push(Warning::no_effect(OFFSET_FILE, "Only a standalone worker keeps offsets in a file."));
        }
        overrides::check_policy(settings.text(overrides::POLICY), &Properties::new())?;
        if resolved.get("admin.listeners").is_some_and(|listeners| listeners.trim().is_empty()) {
            let reason = "The admin endpoints stay enabled; restrict them with authentication.method.";
            warnings.push(Warning::no_effect("admin.listeners", reason));
        }
        for converter in nested_keys::CONVERTERS {
            let class = settings.text(converter);
            warnings.extend(nested_keys::of_converter(settings.values(), converter, class));
            if converters::find(class).is_none() {
                let reason = format!("Converter {class} is unknown, so every connector must set its own.");
                warnings.push(Warning::no_effect(converter, &reason));
            }
        }
        let advertised_host = settings.optional("rest.advertised.host.name").map(str::to_owned);
        let listener = listener(&settings, &mut warnings)?;
        let kafka = keys::CONNECTION.select(settings.values(), &["", "admin."]);
        let http = ServerConfig::read(settings.values(), kafka, listener.is_https)?;
        warnings.extend_from_slice(http.warnings());
        Ok(Self {
            listen: listener.address,
            http,
            key_converter: settings.text("key.converter").to_owned(),
            value_converter: settings.text("value.converter").to_owned(),
            group: group(&settings),
            advertised: (advertised_host, settings.optional_integer("rest.advertised.port")),
            is_exactly_once: settings.text("exactly.once.source.support") == "enabled",
            creates_topics: settings.boolean("topic.creation.enable"),
            tracks_topics: settings.boolean("topic.tracking.enable"),
            resets_topics: settings.boolean("topic.tracking.allow.reset"),
            secrets: Providers::restricted(properties)?,
            offset_flush_interval: settings.millis("offset.flush.interval.ms"),
            call_timeout: settings.millis("tidemill.task.call.timeout.ms"),
            shutdown_timeout: settings.millis("task.shutdown.graceful.timeout.ms"),
            config_topic: storage_topic(&settings, "config"),
            offset_file: None,
            offset_topic: storage_topic(&settings, "offset"),
            status_topic: storage_topic(&settings, "status"),
            warnings: warnings.iter().map(ToString::to_string).collect(),
            properties: settings.values().clone(),
        })
    }

    /// Parses the properties of a standalone worker, which joins no group, keeps connector configurations in
    /// memory and stores source offsets in a file.
    ///
    /// # Errors
    /// [`ConfigError`] if a key is invalid, `offset.storage.file.filename` is missing, or exactly-once
    /// support is enabled.
    pub fn standalone(properties: &Properties) -> Result<Self, ConfigError> {
        let mut config = Self::from_properties(properties)?;
        if config.is_exactly_once {
            return Err(invalid(
                "exactly.once.source.support",
                "enabled",
                "disabled for a standalone worker",
            ));
        }
        let missing = || invalid(OFFSET_FILE, "", "the path of the standalone worker's offset file");
        config.offset_file = Some(config.properties.get(OFFSET_FILE).ok_or_else(missing)?.into());
        config.warnings.retain(|warning| !warning.starts_with(OFFSET_FILE));
        if config.group.take().is_some() {
            config
                .warnings
                .push(Warning::no_effect("group.id", "A standalone worker joins no group.").to_string());
        }
        Ok(config)
    }

    /// Returns the settings of the REST API.
    pub(crate) fn http(&self) -> ServerConfig {
        let advertised = self.advertised.0.as_deref().unwrap_or_default();
        self.http.clone().allowing_host(&self.listen).allowing_host(advertised)
    }

    /// Returns the name of this Connect cluster: the group id, or else the name of the config topic.
    pub(crate) fn identity(&self) -> &str {
        self.group.as_ref().map_or(&self.config_topic.name, |group| &group.id)
    }

    /// Returns the `transactional.id` of a source task (KIP-618).
    pub(crate) fn transactional_id(&self, connector: &str, task: usize) -> String {
        format!("{}-{connector}-{task}", self.identity())
    }

    /// Returns the class of `key.converter` or `value.converter`.
    pub(crate) fn converter(&self, key: &str) -> &str {
        if key == "key.converter" { &self.key_converter } else { &self.value_converter }
    }

    /// Returns the keys that start with `prefix`, with the prefix removed.
    pub(crate) fn with_prefix(&self, prefix: &str) -> Config {
        keys_with_prefix(&self.properties, prefix)
    }

    /// Returns the configuration of a lossless, order-preserving producer, with the connector's
    /// `producer.override.` keys applied.
    pub(crate) fn producer(&self, connector: &Config) -> Result<ProducerConfig, ConfigError> {
        let mut properties = self.of_client(&keys::PRODUCER, "producer.", connector)?;
        properties.remove("transactional.id");
        properties.entry("acks".to_owned()).or_insert_with(|| "all".to_owned());
        ProducerConfig::from_properties(&properties)
    }

    /// As [`Self::producer`], with the defaults for change events. Each repeats its schema, so a batch of the usual size
    /// would hold four of them, and a larger one shrinks to a small part of its size.
    pub(crate) fn change_event_producer(&self, connector: &Config) -> Result<ProducerConfig, ConfigError> {
        let given = self.of_client(&keys::PRODUCER, "producer.", connector)?;
        let mut config = self.producer(connector)?;
        if !given.contains_key("compression.type") {
            config.compression = Compression::Lz4;
        }
        if !given.contains_key("batch.size") {
            let of_buffer = u32::try_from(config.buffer_memory / MIN_BUFFERED_BATCHES).unwrap_or(u32::MAX);
            let fitting = CHANGE_EVENT_BATCH_BYTES.min(of_buffer).min(config.max_request_size);
            config.batch_size = config.batch_size.max(fitting);
        }
        Ok(config)
    }

    /// Returns a consumer configuration with the connector's `consumer.override.` keys applied. Auto-commit
    /// is off, and `auto.offset.reset` defaults to `earliest`. `isolation.level` defaults to `read_committed`,
    /// unlike in Kafka Connect, because a sink cannot retract the records of an aborted transaction.
    pub(crate) fn consumer(
        &self,
        group: Option<&str>,
        connector: &Config,
    ) -> Result<ConsumerConfig, ConfigError> {
        let mut properties = self.of_client(&keys::CONSUMER, "consumer.", connector)?;
        properties.entry("auto.offset.reset".to_owned()).or_insert_with(|| "earliest".to_owned());
        properties.entry("isolation.level".to_owned()).or_insert_with(|| "read_committed".to_owned());
        // A deleted topic must not come back empty, with the broker's default settings.
        properties.entry("allow.auto.create.topics".to_owned()).or_insert_with(|| "false".to_owned());
        let mut config = ConsumerConfig::from_properties(&properties)?;
        config.enable_auto_commit = false;
        config.group_id = group.map(str::to_owned);
        Ok(config)
    }

    /// Returns the configuration of a sink task's consumer, which finds new topics within seconds.
    pub(crate) fn sink_consumer(
        &self,
        group: &str,
        connector: &Config,
    ) -> Result<ConsumerConfig, ConfigError> {
        let mut config = self.consumer(Some(group), connector)?;
        if !self.of_client(&keys::CONSUMER, "consumer.", connector)?.contains_key("metadata.max.age.ms") {
            // A pattern needs the metadata of all topics.
            let has_pattern = connector.get("topics.regex").is_some_and(|pattern| !pattern.trim().is_empty());
            config.connection.metadata_max_age = Duration::from_secs(if has_pattern { 5 } else { 1 });
        }
        Ok(config)
    }

    /// Returns the producer configuration for the internal topics.
    pub(crate) fn storage_producer(&self) -> Result<ProducerConfig, ConfigError> {
        let mut config = self.producer(&Config::new())?;
        // The caller waits for every record.
        config.linger = Duration::ZERO;
        Ok(config)
    }

    /// Returns an admin client configuration with the connector's `admin.override.` keys applied.
    pub(crate) fn admin(&self, connector: &Config) -> Result<AdminConfig, ConfigError> {
        AdminConfig::from_properties(&self.of_client(&keys::ADMIN, "admin.", connector)?)
    }

    /// Returns the properties of one kind of client: connection keys, then keys with `prefix`, then the connector's overrides.
    fn of_client(
        &self,
        client: &Catalog,
        prefix: &str,
        connector: &Config,
    ) -> Result<Properties, ConfigError> {
        let mut properties = keys::CONNECTION.select(&self.properties, &[""]);
        properties.extend(client.select(&self.properties, &[prefix]));
        let given = client.select(connector, &[&format!("{prefix}override.")]);
        overrides::check_policy(
            self.properties.get(overrides::POLICY).map_or("All", String::as_str),
            &given,
        )?;
        overrides::apply(properties, given)
    }
}

fn invalid(key: &str, value: &str, expected: &str) -> ConfigError {
    ConfigError::Invalid { key: key.to_owned(), value: value.to_owned(), expected: expected.to_owned() }
}

fn storage_topic(settings: &Settings<'_>, kind: &str) -> StorageTopic {
    let key = |name: &str| format!("{kind}.storage.{name}");
    let mut configs = keys_with_prefix(settings.values(), &key(""));
    configs.retain(|name, _| KEYS.find(&key(name)).is_some_and(|key| key.name.ends_with('*')));
    StorageTopic {
        name: settings.text(&key("topic")).to_owned(),
        // The configuration topic has one partition, because the order of its records matters.
        partitions: settings.optional_integer(&key("partitions")).unwrap_or(1),
        replicas: settings.optional_integer(&key("replication.factor")),
        configs,
    }
}

fn group(settings: &Settings<'_>) -> Option<GroupConfig> {
    Some(GroupConfig {
        id: settings.optional("group.id")?.to_owned(),
        session_timeout: settings.millis("session.timeout.ms"),
        heartbeat_interval: settings.millis("heartbeat.interval.ms"),
        rebalance_timeout: settings.millis("rebalance.timeout.ms"),
        max_delay: settings.millis("scheduled.rebalance.max.delay.ms"),
    })
}

fn listener(settings: &Settings<'_>, warnings: &mut Vec<Warning>) -> Result<Endpoint, ConfigError> {
    let older = ["rest.host.name", "rest.port"].into_iter().filter(|key| settings.is_set(key));
    if !settings.is_set("listeners") {
        let host = settings.optional("rest.host.name").unwrap_or("127.0.0.1");
        let address = format!("{host}:{}", settings.optional("rest.port").unwrap_or("8083"));
        return Ok(Endpoint::first_of("rest.host.name", &address, warnings)?);
    }
    warnings.extend(older.map(|key| Warning::no_effect(key, "listeners is also set and takes precedence.")));
    Ok(Endpoint::first_of("listeners", settings.text("listeners"), warnings)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_properties_file_of_kafka_connect_is_read() {
        let properties = |pairs: &[(&str, &str)]| -> Properties {
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        let given = [
            ("bootstrap.servers", "localhost:9092"),
            ("group.id", "connect-cluster"),
            ("value.converter", "org.apache.kafka.connect.storage.StringConverter"),
            ("offset.storage.topic", "offsets"),
            ("offset.storage.replication.factor", "1"),
            ("offset.storage.min.insync.replicas", "2"),
            ("offset.flush.interval.ms", "10000"),
            ("consumer.max.poll.records", "7"),
            ("listeners", "HTTP://:8084"),
        ];
        let config = WorkerConfig::from_properties(&properties(&given)).unwrap();
        assert_eq!(
            config.offset_topic,
            StorageTopic {
                name: "offsets".to_owned(),
                partitions: 25,
                replicas: Some(1),
                configs: properties(&[("min.insync.replicas", "2")])
            }
        );
        assert_eq!(config.offset_flush_interval, Duration::from_secs(10));
        assert_eq!(config.consumer(Some("connect-a"), &Config::new()).unwrap().max_poll_records, 7);
        let connector = Config::from([("consumer.override.max.poll.records".to_owned(), "8".to_owned())]);
        assert_eq!(config.consumer(None, &connector).unwrap().max_poll_records, 8);
        assert_eq!(config.listen, "127.0.0.1:8084");
        assert_eq!((config.identity(), config.warnings.len()), ("connect-cluster", 0));
        let error =
            WorkerConfig::from_properties(&properties(&[("listeners", "https://:8083")])).unwrap_err();
        assert!(error.to_string().contains("listeners.https.ssl.keystore.location"), "{error}");
    }

    #[test]
    fn change_events_are_sent_in_large_compressed_batches_unless_configured() {
        let properties = Properties::from([("bootstrap.servers".to_owned(), "broker:9092".to_owned())]);
        let worker = WorkerConfig::from_properties(&properties).unwrap();
        for (key, value, batch_size, compression) in [
            ("linger.ms", "5", 131_072, Compression::Lz4),
            ("batch.size", "100", 100, Compression::Lz4),
            ("compression.type", "none", 131_072, Compression::None),
            ("buffer.memory", "8388608", 32_768, Compression::Lz4),
            ("buffer.memory", "1048576", 16_384, Compression::Lz4),
            ("max.request.size", "50000", 50_000, Compression::Lz4),
        ] {
            let connector = Config::from([(format!("producer.override.{key}"), value.to_owned())]);
            let config = worker.change_event_producer(&connector).unwrap();
            assert_eq!(config.batch_size, batch_size, "{key}={value}");
            assert_eq!(config.compression, compression, "{key}={value}");
        }
    }

    #[test]
    fn keys_are_honoured_ignored_with_a_warning_or_rejected() {
        let read = |key: &str, value: &str| {
            WorkerConfig::from_properties(&[(key.to_owned(), value.to_owned())].into())
        };
        assert_eq!(read("rest.port", "28082").unwrap().listen, "127.0.0.1:28082");
        assert_eq!(
            read("plugin.path", "/a").unwrap().warnings,
            ["plugin.path has no effect. Connectors are built in."]
        );
        assert!(
            read("producer.lingr.ms", "1").unwrap().warnings[0].ends_with("did you mean producer.linger.ms?")
        );
        for (key, value) in [
            ("exactly.once.source.support", "true"),
            ("rest.extension.classes", "BasicAuthSecurityRestExtension"),
            ("connector.client.config.override.policy", "com.example.Policy"),
            ("consumer.ssl.crl.location", "revoked.pem"),
            ("listeners", "http://:8083,https://:8443"),
        ] {
            assert!(read(key, value).unwrap_err().to_string().starts_with(key), "{key}");
        }
    }
}
