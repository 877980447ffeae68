//! The configuration of a registry, with the key names of Confluent's `schema-registry.properties`.

use std::sync::LazyLock;
use std::time::Duration;

use tidemill_client::keys::CONNECTION;
use tidemill_client::{ConfigError, Properties};
use tidemill_config::{Catalog, Warning, list_elements, resolve_references};
use tidemill_http_server::{Endpoint, ServerConfig};
use tidemill_schemas::CompatibilityLevel;

const STORE_PREFIX: &str = "kafkastore.";

/// The keys of a registry. It also accepts the connection keys of Kafka clients, with or without `kafkastore.`.
pub static KEYS: LazyLock<Catalog> = LazyLock::new(|| {
    Catalog::new(include_str!("keys.txt"))
        .including("", &tidemill_http_server::KEYS)
        .including(STORE_PREFIX, &CONNECTION)
        .including("", &CONNECTION)
});

/// The validated configuration of a registry.
#[derive(Clone)]
pub struct RegistryConfig {
    pub(crate) listen: String,
    pub(crate) http: ServerConfig,
    /// The connection keys of the Kafka clients.
    pub(crate) kafka: Properties,
    pub(crate) topic: String,
    pub(crate) replication_factor: i16,
    pub(crate) group: String,
    pub(crate) timeout: Duration,
    pub(crate) rules: RegistryRules,
    pub(crate) warnings: Vec<Warning>,
}

/// The settings on which decisions depend.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RegistryRules {
    pub(crate) default_level: CompatibilityLevel,
    pub(crate) may_change_mode: bool,
    pub(crate) max_bytes: usize,
}

impl RegistryConfig {
    /// Returns the default configuration for a cluster and a listen address such as `127.0.0.1:0`.
    ///
    /// # Errors
    /// [`ConfigError`] if an address is invalid.
    pub fn new(bootstrap_servers: &str, listen: &str) -> Result<Self, ConfigError> {
        let properties = [("bootstrap.servers", bootstrap_servers), ("listeners", listen)];
        Self::from_properties(&properties.map(|(key, value)| (key.to_owned(), value.to_owned())).into())
    }

    /// Reads the keys in [`KEYS`]. Other keys cause a warning when the registry starts.
    ///
    /// # Errors
    /// [`ConfigError`] names the key that is invalid.
    pub fn from_properties(properties: &Properties) -> Result<Self, ConfigError> {
        let properties = &resolve_references(properties)?;
        let settings = KEYS.read(properties)?;
        let mut warnings = settings.warnings().to_vec();
        let endpoint = Endpoint::first_of("listeners", settings.text("listeners"), &mut warnings)?;
        let mut kafka = CONNECTION.select(settings.values(), &["", STORE_PREFIX]);
        let servers =
            kafka.entry("bootstrap.servers".to_owned()).or_insert_with(|| "127.0.0.1:9092".to_owned());
        // Confluent's registry also accepts `PLAINTEXT://host:port`.
        *servers =
            Vec::from_iter(list_elements(servers).iter().filter_map(|server| server.rsplit("://").next()))
                .join(",");
        let http = ServerConfig::read(properties, kafka.clone(), endpoint.is_https)?;
        warnings.extend_from_slice(http.warnings());
        Ok(Self {
            listen: endpoint.address,
            http,
            kafka,
            topic: settings.text("kafkastore.topic").to_owned(),
            replication_factor: settings.integer("kafkastore.topic.replication.factor"),
            group: settings.text("schema.registry.group.id").to_owned(),
            timeout: Duration::from_millis(settings.integer("tidemill.registry.timeout.ms")),
            rules: RegistryRules {
                default_level: settings.text("schema.compatibility.level").parse().unwrap_or_default(),
                may_change_mode: settings.boolean("mode.mutability"),
                max_bytes: settings.integer("tidemill.registry.max.bytes"),
            },
            warnings,
        })
    }
}
