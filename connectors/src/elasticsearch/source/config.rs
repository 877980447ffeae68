//! Configuration of the Elasticsearch source: the keys of Dario Balinzo's `ElasticSourceConnector`, plus a
//! few extensions.

use std::time::Duration;

use tidemill_connect_api::{ConfigKey, ConfigProblem, ConfigType, Settings};

use super::fields::FieldRules;
use crate::elasticsearch::connection::{self, ConnectionConfig, Credentials, PemFile, Tls};

const TRUSTSTORE: &str = "es.tls.truststore.location";
const KEYSTORE: &str = "es.tls.keystore.location";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const READ_TIMEOUT: Duration = Duration::from_secs(60);

const fn key(name: &'static str, kind: ConfigType, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, kind, documentation)
}

/// The source's keys.
pub(super) const KEYS: &[ConfigKey] = &[
    key("es.host", ConfigType::String, "Semicolon-separated host names of the cluster's nodes."),
    key("es.port", ConfigType::Int, "HTTP port of the nodes.").or("9200").at_least(1),
    key("es.scheme", ConfigType::String, "http or https.").or("http").one_of(&["http", "https"]),
    key("es.user", ConfigType::String, "User for basic authentication.").or(""),
    key("es.password", ConfigType::Password, "The user's password.").or(""),
    key("es.api.key", ConfigType::Password, "Base64-encoded API key, instead of a user.").or(""),
    key(TRUSTSTORE, ConfigType::String, "PEM file with the trusted CA certificates.").or(""),
    key(KEYSTORE, ConfigType::String, "PEM file with the client certificate and private key.").or(""),
    key("index.names", ConfigType::List, "The indexes to read.").or(""),
    key("index.prefix", ConfigType::String, "Name prefix of the indexes to read, if index.names is empty.")
        .or(""),
    key("topic.prefix", ConfigType::String, "Prepended to the index name to form the topic name.").or(""),
    key(
        "incrementing.field.name",
        ConfigType::String,
        "Increasing field, such as a timestamp, that tracks progress.",
    ),
    key("incrementing.secondary.field.name", ConfigType::String, "Secondary sort field, to break ties.")
        .or(""),
    key(
        "incrementing.field.overlap",
        ConfigType::Long,
        "How far each poll looks back for late documents: in milliseconds for dates, else in the field's \
         unit.",
    )
    .or("5000")
    .at_least(0),
    key("poll.interval.ms", ConfigType::Long, "Minimum interval between polls of the indexes.")
        .or("5000")
        .at_least(1),
    key("batch.max.rows", ConfigType::Int, "Documents per search request.").or("10000").at_least(1),
    key("filters.whitelist", ConfigType::String, "Semicolon-separated fields to include. Default: all.")
        .or(""),
    key("filters.blacklist", ConfigType::String, "Semicolon-separated fields to exclude.").or(""),
    key("filters.json_cast", ConfigType::String, "Semicolon-separated fields to emit as JSON text.").or(""),
    key(
        "fieldname_converter",
        ConfigType::String,
        "Whether field names are converted to valid Avro names (avro) or left unchanged (nop).",
    )
    .or("avro")
    .one_of(&["avro", "nop"]),
];

/// The parsed configuration of a task.
pub(super) struct SourceConfig {
    pub(super) connection: ConnectionConfig,
    pub(super) indexes: IndexSelection,
    pub(super) topic_prefix: String,
    pub(super) field: String,
    pub(super) secondary_field: Option<String>,
    pub(super) overlap: i64,
    pub(super) interval: Duration,
    pub(super) page_size: usize,
    pub(super) rules: FieldRules,
}

/// The indexes that a task reads.
pub(super) enum IndexSelection {
    Named(Vec<String>),
    /// All indexes with this prefix, including those created later.
    Beginning(String),
}

/// Parses the configuration.
pub(super) fn read(settings: &Settings) -> Result<SourceConfig, ConfigProblem> {
    let text = |key: &str| settings.text(key).trim().to_owned();
    let given = |key: &str| Some(text(key)).filter(|text| !text.is_empty());
    let paths = |key: &str| {
        text(key).split(';').map(str::trim).filter(|path| !path.is_empty()).map(str::to_owned).collect()
    };
    let scheme = text("es.scheme").to_lowercase();
    let port = settings.integer("es.port");
    let hosts = text("es.host");
    let hosts = hosts.split(';').map(str::trim).filter(|host| !host.is_empty());
    let nodes: Vec<String> = hosts.map(|host| format!("{scheme}://{host}:{port}")).collect();
    let user = given("es.user");
    let api_key = given("es.api.key");
    let user =
        user.map(|user| Credentials::Basic { user, password: settings.text("es.password").to_owned() });
    let names = settings.list("index.names");
    Ok(SourceConfig {
        connection: ConnectionConfig {
            nodes: connection::nodes("es.host", &nodes)?,
            credentials: api_key.map(Credentials::ApiKey).or(user),
            tls: Tls {
                trusted: PemFile::named(TRUSTSTORE, settings.text(TRUSTSTORE)),
                identity: PemFile::named(KEYSTORE, settings.text(KEYSTORE)),
                checks_host: true,
                checks_certificate: true,
            },
            proxy: None,
            connect_timeout: CONNECT_TIMEOUT,
            read_timeout: READ_TIMEOUT,
            max_idle: READ_TIMEOUT,
            compresses: false,
        },
        indexes: if names.is_empty() {
            IndexSelection::Beginning(text("index.prefix"))
        } else {
            IndexSelection::Named(names.to_vec())
        },
        topic_prefix: text("topic.prefix"),
        field: text("incrementing.field.name"),
        secondary_field: given("incrementing.secondary.field.name"),
        overlap: settings.integer("incrementing.field.overlap"),
        interval: settings.milliseconds("poll.interval.ms"),
        page_size: settings.count("batch.max.rows"),
        rules: FieldRules {
            kept: paths("filters.whitelist"),
            dropped: paths("filters.blacklist"),
            as_text: paths("filters.json_cast"),
            has_avro_names: text("fieldname_converter").eq_ignore_ascii_case("avro"),
        },
    })
}
