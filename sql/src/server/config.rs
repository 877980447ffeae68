//! The configuration of a SQL server, in the form of `ksql-server.properties`. The keys are declared in `keys.txt`.

use std::path::PathBuf;
use std::time::Duration;

use tidemill_client::Admin;
use tidemill_client::keys::{ADMIN, CONNECTION, CONSUMER, PRODUCER};
use tidemill_client::retention::{BlockingLogInspector, LogInspector};
use tidemill_client::{AdminConfig, ConfigError, ConsumerConfig, IsolationLevel, ProducerConfig, Properties};
use tidemill_config::{InvalidSetting, Warning, resolve_references};
use tidemill_cuts::CutFollower;
use tidemill_environment::memory_limit_bytes;
use tidemill_http_server::{Endpoint, ServerConfig};
use tidemill_registry_client::RegistryClient;
use tidemill_sql_core::Dialect;
use tidemill_sql_standard::BatchLimits;

use super::keys::{self, FAIL_ON_PRODUCTION_ERROR, KEYS, full_name, is_per_query};

pub(super) const POSTGRES_LISTENER: &str = "tidemill.postgres.listener";
const POSTGRES_PASSWORD: &str = "tidemill.postgres.password.";
const ADVERTISED: &str = "ksql.advertised.listener";
const MIN_DEFAULT_STATE_MEMORY_BYTES: usize = 64 << 20;

/// Returns a quarter of the memory limit of the process. Without one, the process may share its machine.
fn default_state_memory_bytes() -> usize {
    let limit_bytes = memory_limit_bytes().and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(0);
    (limit_bytes / 4).max(MIN_DEFAULT_STATE_MEMORY_BYTES)
}

/// The configuration of a server. `docs/configuration.md` describes the keys.
#[derive(Clone)]
pub struct SqlServerConfig {
    /// `listeners`: the `host:port` of the REST API; port 0 selects a free port. Default `127.0.0.1:8088`.
    pub listen: String,
    /// `ksql.service.id`: servers with the same id share their statements. Default `default_`.
    pub service_id: String,
    pub(crate) postgres_listen: Option<String>,
    pub(crate) postgres_dialect: Option<Dialect>,
    pub(crate) advertised: Option<String>,
    /// The replication factor of the command topic.
    pub(crate) replicas: i16,
    pub(crate) min_in_sync_replicas: Option<i16>,
    pub(crate) connect_url: String,
    /// The topic of the processing log, if there is one.
    pub(crate) log_topic: Option<String>,
    pub(crate) log_replicas: i16,
    pub(crate) log_stream: Option<String>,
    pub(crate) queries_file: Option<PathBuf>,
    pub(crate) max_push_queries: usize,
    pub(crate) max_idle: Duration,
    pub(crate) batch_enabled: bool,
    pub(crate) batch_limits: BatchLimits,
    pub(crate) query_threads: usize,
    pub(crate) state_memory_bytes: usize,
    pub(crate) http: ServerConfig,
    pub(crate) registry: Option<RegistryClient>,
    pub(crate) functions: Vec<crate::UserFunction>,
    /// The keys that were set and take effect, under their full names.
    properties: Properties,
    warnings: Vec<String>,
}

/// Omits the client properties, which may contain credentials.
impl std::fmt::Debug for SqlServerConfig {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("SqlServerConfig")
            .field("listen", &self.listen)
            .field("service_id", &self.service_id)
            .finish_non_exhaustive()
    }
}

impl SqlServerConfig {
    /// Returns whether the server runs only the statements of a queries file.
    pub(crate) fn is_headless(&self) -> bool {
        self.queries_file.is_some()
    }

    /// Returns the password with which a user logs in to the Postgres port by SCRAM.
    pub(crate) fn postgres_password(&self, user: &str) -> Option<&str> {
        self.properties.get(&format!("{POSTGRES_PASSWORD}{user}")).map(String::as_str)
    }

    /// Creates the default configuration for the Kafka cluster at `bootstrap`, a comma-separated list of
    /// `host:port`.
    ///
    /// # Errors
    /// [`ConfigError`] if `bootstrap` is malformed.
    pub fn new(bootstrap: &str) -> Result<Self, ConfigError> {
        Self::from_properties(&Properties::from([("bootstrap.servers".to_owned(), bootstrap.to_owned())]))
    }

    /// Parses a configuration with the keys of `ksql-server.properties`.
    ///
    /// # Errors
    /// [`ConfigError`] names the first key that is malformed or unsupported.
    pub fn from_properties(properties: &Properties) -> Result<Self, ConfigError> {
        let mut warnings = Vec::new();
        let settings = KEYS.read(&with_full_names(resolve_references(properties)?, &mut warnings))?;
        warnings.extend_from_slice(settings.warnings());
        keys::check_streams_values(settings.values())?;
        let service_id = settings.text("ksql.service.id").to_owned();
        let log = |part: &str, default: String| {
            let name = settings.optional(&format!("ksql.logging.processing.{part}.name"));
            let is_wanted = settings.boolean(&format!("ksql.logging.processing.{part}.auto.create"));
            is_wanted.then(|| name.map_or(default, str::to_owned))
        };
        let mut endpoint = |key: &str| Endpoint::first_of(key, settings.text(key), &mut warnings);
        let listener = endpoint("listeners")?;
        let postgres =
            settings.optional(POSTGRES_LISTENER).map(|_| endpoint(POSTGRES_LISTENER)).transpose()?;
        let advertised = settings.optional(ADVERTISED).map(|_| endpoint(ADVERTISED)).transpose()?;
        if advertised.as_ref().is_some_and(|advertised| advertised.is_https != listener.is_https) {
            return Err(InvalidSetting::new(
                ADVERTISED,
                settings.text(ADVERTISED),
                "the scheme of listeners",
            )
            .into());
        }
        let kafka = CONNECTION.select(&keys::of_streams(settings.values()), &["", "admin."]);
        let http = ServerConfig::read(settings.values(), kafka, listener.is_https)?;
        warnings.extend_from_slice(http.warnings());
        // These keys were once ignored, so an invalid one must not keep a server from starting.
        let registry = crate::session::registry_of(settings.values()).unwrap_or_else(|error| {
            warnings.push(Warning::no_effect("ksql.schema.registry.url", &error.to_string()));
            None
        });
        let replicas = settings.integer("ksql.internal.topic.replicas");
        let log_replicas = settings.optional_integer("ksql.logging.processing.topic.replication.factor");
        let max_idle_seconds: u32 = settings.integer("ksql.idle.connection.timeout.seconds");
        Ok(Self {
            listen: listener.address,
            postgres_listen: postgres.map(|postgres| postgres.address),
            postgres_dialect: settings.optional("tidemill.postgres.dialect").map(Dialect::named),
            http,
            registry,
            advertised: advertised.map(|advertised| advertised.address),
            replicas,
            min_in_sync_replicas: settings.optional_integer("ksql.internal.topic.min.insync.replicas"),
            connect_url: settings.text("ksql.connect.url").to_owned(),
            log_topic: log("topic", format!("{service_id}ksql_processing_log")),
            log_replicas: log_replicas.unwrap_or(replicas),
            log_stream: log("stream", String::new()),
            service_id,
            queries_file: settings.optional("ksql.queries.file").map(PathBuf::from),
            max_push_queries: settings.integer("ksql.max.push.queries"),
            max_idle: Duration::from_secs(
                if max_idle_seconds == 0 { u32::MAX } else { max_idle_seconds }.into(),
            ),
            batch_enabled: settings.boolean("tidemill.batch.enabled"),
            batch_limits: BatchLimits {
                memory_bytes: settings.integer("tidemill.batch.memory.bytes"),
                timeout: settings.millis("tidemill.batch.timeout.ms"),
            },
            query_threads: settings.integer("tidemill.query.threads"),
            state_memory_bytes: settings
                .optional_integer("ksql.streams.tidemill.state.memory.bytes")
                .unwrap_or_else(default_state_memory_bytes),
            functions: Vec::new(),
            properties: settings.values().clone(),
            warnings: warnings.iter().map(ToString::to_string).collect(),
        })
    }

    /// Returns a warning for each key that was set and has no effect. Starting a server logs them.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Returns the properties that are stored with each statement, so that all servers execute it alike.
    pub(crate) fn shared(&self) -> Properties {
        let mut shared = self.properties.clone();
        shared.retain(|key, _| is_stored_with_statements(key));
        shared
    }

    /// Returns a session without statements.
    pub(crate) fn session(&self) -> crate::session::Session {
        let session = crate::session::Session::new(&self.shared())
            .with_registry(self.registry.clone())
            .with_service(&self.service_id);
        self.functions.iter().cloned().fold(session, crate::session::Session::with_function)
    }

    /// Returns the effective value of every key that is set or has a default.
    pub(crate) fn effective(&self) -> Properties {
        let mut all = keys::defaults();
        all.extend(self.properties.clone());
        all.insert("ksql.service.id".to_owned(), self.service_id.clone());
        all.insert("listeners".to_owned(), self.http.url(&self.listen));
        all
    }

    /// Returns whether the server's configuration sets the key with this full name.
    pub(crate) fn is_set(&self, key: &str) -> bool {
        self.properties.contains_key(key)
    }

    /// Returns `ksql.fail.on.production.error` for a query with these properties.
    pub(crate) fn fails_on_production_error(&self, query: &Properties) -> bool {
        let value =
            query.get(FAIL_ON_PRODUCTION_ERROR).or_else(|| self.properties.get(FAIL_ON_PRODUCTION_ERROR));
        value.is_none_or(|value| !value.trim().eq_ignore_ascii_case("false"))
    }

    /// Returns the settings of the REST API, with the server's own host names allowed.
    pub(crate) fn http_server(&self) -> ServerConfig {
        let addresses = self.advertised.iter().chain([&self.listen]);
        addresses.fold(self.http.clone(), |http, address| http.allowing_host(address))
    }

    /// Returns the Streams keys, without their prefix, of a query with these properties.
    pub(crate) fn streams_properties(&self, query: &Properties) -> Properties {
        let mut own = self.properties.clone();
        own.retain(|key, _| !is_stored_with_statements(key));
        [&keys::defaults(), &own, query].into_iter().flat_map(keys::of_streams).collect()
    }

    /// Returns only the connection keys. The command topic's clients ignore tuning that could weaken its
    /// durability.
    pub(crate) fn connection(&self, client_prefix: &str) -> Properties {
        CONNECTION.select(&keys::of_streams(&self.properties), &["", client_prefix])
    }

    /// Returns the configuration of an admin client.
    pub(crate) fn admin(&self) -> Result<AdminConfig, ConfigError> {
        AdminConfig::from_properties(&ADMIN.select(&keys::of_streams(&self.properties), &["", "admin."]))
    }

    /// Connects the reader of all cut topics.
    pub(crate) fn cut_follower(&self) -> Result<CutFollower, ConfigError> {
        CutFollower::new(Admin::connect(self.admin()?)?, self.consumer(&Properties::new())?)
    }

    /// Connects an inspector of topics.
    pub(crate) fn inspector(&self) -> Result<BlockingLogInspector, ConfigError> {
        Ok(LogInspector::new(Admin::connect(self.admin()?)?, self.consumer(&Properties::new())?).blocking())
    }

    /// Returns the configuration of the producer for `INSERT` and the processing log.
    pub(crate) fn producer(&self) -> Result<ProducerConfig, ConfigError> {
        let mut properties = PRODUCER.select(&keys::of_streams(&self.properties), &["", "producer."]);
        // ksqlDB recommends unbounded timeouts for queries, but a client waits for an `INSERT`.
        properties.remove("max.block.ms");
        properties.insert("linger.ms".to_owned(), "0".to_owned());
        let mut config = ProducerConfig::from_properties(&properties)?;
        let usual = ProducerConfig::new("").delivery_timeout.max(config.connection.request_timeout);
        config.delivery_timeout = config.delivery_timeout.min(usual);
        Ok(config)
    }

    /// Returns the configuration of a consumer without a group, for a query with these properties.
    pub(crate) fn consumer(&self, query: &Properties) -> Result<ConsumerConfig, ConfigError> {
        let streams = self.streams_properties(query);
        let mut properties = CONSUMER.select(&streams, &["", "consumer.", "main.consumer."]);
        properties.retain(|key, _| !key.starts_with("group.") && key != "enable.auto.commit");
        properties.insert("auto.offset.reset".to_owned(), "earliest".to_owned());
        properties.insert("allow.auto.create.topics".to_owned(), "false".to_owned());
        let mut config = ConsumerConfig::from_properties(&properties)?;
        let guarantee = streams.get("processing.guarantee");
        if guarantee.is_some_and(|guarantee| !guarantee.trim().eq_ignore_ascii_case("at_least_once")) {
            config.isolation_level = IsolationLevel::ReadCommitted;
        }
        Ok(config)
    }
}

/// The production error setting is not stored: an operator changes it in the file to get existing queries past a rejected row.
/// The settings of reads do not concern statements.
fn is_stored_with_statements(key: &str) -> bool {
    is_per_query(key) && key != FAIL_ON_PRODUCTION_ERROR && !key.starts_with("tidemill.read.")
}

/// Renames every key to its full name. If a key is given under two names, the full name takes precedence.
fn with_full_names(given: Properties, warnings: &mut Vec<Warning>) -> Properties {
    let (mut renamed, others): (Properties, Properties) =
        given.into_iter().partition(|(name, _)| full_name(name) == *name);
    // A name with the `ksql.streams.` prefix takes precedence over one without it.
    let (prefixed, bare): (Vec<_>, Vec<_>) =
        others.into_iter().partition(|(name, _)| name.starts_with("ksql."));
    for (name, value) in prefixed.into_iter().chain(bare) {
        let full = full_name(&name);
        if *renamed.entry(full.clone()).or_insert_with(|| value.clone()) != value {
            warnings.push(Warning::no_effect(&name, &format!("{full} is also set and takes precedence.")));
        }
    }
    renamed
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(pairs: &[(&str, &str)]) -> Result<SqlServerConfig, ConfigError> {
        let pairs = [("bootstrap.servers", "localhost:9092")].iter().chain(pairs);
        SqlServerConfig::from_properties(
            &pairs.map(|(key, value)| ((*key).into(), (*value).into())).collect(),
        )
    }

    #[test]
    fn per_query_keys_are_stored_with_statements_and_secrets_are_not() {
        let config = read(&[
            ("listeners", "http://:8089"),
            ("auto.offset.reset", "earliest"),
            ("cache.max.bytes.buffering", "0"),
            ("ksql.streams.producer.sasl.jaas.config", "secret"),
            ("producer.client.id", "writer"),
            ("ksql.persistence.default.format.value", "JSON"),
        ])
        .unwrap();
        assert_eq!((&*config.listen, &*config.service_id), ("127.0.0.1:8089", "default_"));
        let expected = [
            "ksql.persistence.default.format.value",
            "ksql.streams.auto.offset.reset",
            "ksql.streams.statestore.cache.max.bytes",
        ];
        assert!(config.shared().keys().eq(expected), "{:?}", config.shared());
        assert_eq!(config.streams_properties(&Properties::new())["producer.client.id"], "writer");
    }

    #[test]
    fn a_key_that_would_weaken_security_if_ignored_fails_under_every_prefix() {
        assert!(read(&[("authentication.method", "none")]).is_ok());
        for (key, value) in [
            ("authentication.method", "BASIC"),
            ("listeners", "http://:1,https://:2"),
            ("ksql.insert.into.values.enabled", "false"),
            ("producer.ssl.crl.location", "revoked.pem"),
            ("ksql.streams.restore.consumer.security.protocol", "TLS"),
        ] {
            assert!(read(&[(key, value)]).unwrap_err().to_string().contains(key), "{key}");
        }
    }

    #[test]
    fn unknown_ignored_and_shadowed_keys_cause_warnings_and_are_not_shown() {
        let config = read(&[
            ("procesing.guarantee", "exactly_once_v2"),
            ("ksql.extension.dir", "/ext"),
            ("commit.interval.ms", "1"),
            ("ksql.streams.commit.interval.ms", "2"),
        ])
        .unwrap();
        let [shadowed, ignored, unknown] = config.warnings() else { panic!("{:?}", config.warnings()) };
        assert!(shadowed.starts_with("commit.interval.ms has no effect"), "{shadowed}");
        assert!(ignored.starts_with("ksql.extension.dir has no effect"), "{ignored}");
        assert!(unknown.ends_with("did you mean processing.guarantee?"), "{unknown}");
        let effective = config.effective();
        assert_eq!(effective["ksql.streams.commit.interval.ms"], "2");
        assert_eq!(effective["ksql.streams.processing.guarantee"], "at_least_once");
        assert!(!effective.contains_key("ksql.extension.dir"));
    }

    #[test]
    fn an_idle_timeout_of_zero_keeps_connections_open() {
        let config = read(&[("ksql.idle.connection.timeout.seconds", "0")]).unwrap();
        assert!(config.max_idle > Duration::from_secs(1 << 31));
    }
}
