//! The keys of Dario Balinzo's `ElasticSourceConnector`, and a few of our own.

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

/// See the module.
pub(super) const KEYS: &[ConfigKey] = &[
    key("es.host", ConfigType::String, "The server's nodes, with semicolons between them."),
    key("es.port", ConfigType::Int, "Their port.").or("9200").at_least(1),
    key("es.scheme", ConfigType::String, "http or https.").or("http").one_of(&["http", "https"]),
    key("es.user", ConfigType::String, "The user.").or(""),
    key("es.password", ConfigType::Password, "The user's password.").or(""),
    key("es.api.key", ConfigType::Password, "An API key in base64, instead of a user.").or(""),
    key(TRUSTSTORE, ConfigType::String, "A PEM file with the certificates to trust.").or(""),
    key(KEYSTORE, ConfigType::String, "A PEM file with a certificate of our own and its key.").or(""),
    key("index.names", ConfigType::List, "The indexes to read.").or(""),
    key("index.prefix", ConfigType::String, "How the names of the indexes begin, if they are not named.")
        .or(""),
    key("topic.prefix", ConfigType::String, "What stands before the index in the name of its topic.").or(""),
    key("incrementing.field.name", ConfigType::String, "A field whose values grow: a time, or a number."),
    key("incrementing.secondary.field.name", ConfigType::String, "A field that orders documents further.")
        .or(""),
    key(
        "incrementing.field.overlap",
        ConfigType::Long,
        "How far back each round reads for documents that came into view late: milliseconds, or numbers.",
    )
    .or("5000")
    .at_least(0),
    key("poll.interval.ms", ConfigType::Long, "How long it takes at least from one round to the next.")
        .or("5000")
        .at_least(1),
    key("batch.max.rows", ConfigType::Int, "How many documents are read at a time.").or("10000").at_least(1),
    key("filters.whitelist", ConfigType::String, "The only fields to keep, with semicolons between them.")
        .or(""),
    key("filters.blacklist", ConfigType::String, "Fields to leave out.").or(""),
    key("filters.json_cast", ConfigType::String, "Fields that become JSON texts.").or(""),
    key(
        "fieldname_converter",
        ConfigType::String,
        "Whether names are as Avro allows them (avro), or as they are (nop).",
    )
    .or("avro")
    .one_of(&["avro", "nop"]),
];

/// What a task reads, and how.
pub(super) struct SourceConfig {
    pub(super) connection: ConnectionConfig,
    pub(super) indexes: Indexes,
    pub(super) topic_prefix: String,
    pub(super) field: String,
    pub(super) secondary_field: Option<String>,
    pub(super) overlap: i64,
    pub(super) interval: Duration,
    pub(super) page_size: usize,
    pub(super) rules: FieldRules,
}

/// The indexes that a task reads.
pub(super) enum Indexes {
    Named(Vec<String>),
    /// Also those that are still to come.
    Beginning(String),
}

/// Reads the keys.
pub(super) fn read(settings: &Settings) -> Result<SourceConfig, ConfigProblem> {
    let text = |key: &str| settings.text(key).trim().to_owned();
    let given = |key: &str| Some(text(key)).filter(|text| !text.is_empty());
    let paths = |key: &str| {
        text(key).split(';').map(str::trim).filter(|path| !path.is_empty()).map(str::to_owned).collect()
    };
    let (scheme, port) = (text("es.scheme").to_lowercase(), settings.integer("es.port"));
    let hosts = text("es.host");
    let hosts = hosts.split(';').map(str::trim).filter(|host| !host.is_empty());
    let nodes: Vec<String> = hosts.map(|host| format!("{scheme}://{host}:{port}")).collect();
    let (user, api_key) = (given("es.user"), given("es.api.key"));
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
            Indexes::Beginning(text("index.prefix"))
        } else {
            Indexes::Named(names.to_vec())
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
