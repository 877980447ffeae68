//! Configuration keys shared by the Elasticsearch and OpenSearch sinks, and their parsing.

use std::collections::BTreeMap;
use std::time::Duration;

use tidemill_connect_api::{ConfigKey, ConfigProblem, ConfigType, Placeholder, Settings};

use super::config::{
    BulkConfig, DocumentConfig, DocumentTarget, IdWithoutKey, OnBadRecord, OnNull, SinkConfig,
    TopicSelection, WriteMethod,
};
use crate::change_event::PLACEHOLDER;
use crate::elasticsearch::connection::{self, ConnectionConfig, Credentials, ProxyConfig, Tls};

const CONNECTION: &str = "Connection";
const BATCHES: &str = "Batches";
const DOCUMENTS: &str = "Documents";

const fn key(
    group: &'static str,
    name: &'static str,
    kind: ConfigType,
    documentation: &'static str,
) -> ConfigKey {
    ConfigKey::new(name, kind, documentation).group(group)
}

/// The shared keys.
pub(super) const KEYS: &[ConfigKey] = &[
    PLACEHOLDER,
    key(
        CONNECTION,
        "connection.url",
        ConfigType::List,
        "URLs of the cluster's nodes, such as http://host:9200.",
    ),
    key(CONNECTION, "connection.username", ConfigType::String, "User for basic authentication.").optional(),
    key(CONNECTION, "connection.password", ConfigType::Password, "The user's password.").optional(),
    key(CONNECTION, "connection.api.key", ConfigType::Password, "Base64-encoded API key, instead of a user.")
        .optional(),
    key(CONNECTION, "connection.bearer.token", ConfigType::Password, "A bearer token, instead of a user.")
        .optional(),
    key(CONNECTION, "connection.compression", ConfigType::Boolean, "Whether to compress requests with gzip.")
        .or("false"),
    key(CONNECTION, "connection.timeout.ms", ConfigType::Int, "Timeout for establishing a connection.")
        .or("1000")
        .at_least(1),
    key(CONNECTION, "read.timeout.ms", ConfigType::Int, "Timeout for each read of a response.")
        .or("3000")
        .at_least(1),
    key(
        CONNECTION,
        "max.connection.idle.time.ms",
        ConfigType::Int,
        "How long an idle connection stays open.",
    )
    .or("60000")
    .at_least(1),
    key(CONNECTION, "proxy.host", ConfigType::String, "Host of the HTTP proxy, if any.").or(""),
    key(CONNECTION, "proxy.port", ConfigType::Int, "The port of the proxy.").or("8080").at_least(1),
    key(CONNECTION, "proxy.username", ConfigType::String, "User for proxy authentication.").or(""),
    key(CONNECTION, "proxy.password", ConfigType::Password, "Password for proxy authentication.").optional(),
    key(BATCHES, "batch.size", ConfigType::Int, "Maximum number of records per bulk request.")
        .or("2000")
        .at_least(1),
    key(BATCHES, "bulk.size.bytes", ConfigType::Long, "Maximum size of a bulk request. -1 means no limit.")
        .or("5242880")
        .at_least(-1),
    key(BATCHES, "max.in.flight.requests", ConfigType::Int, "Maximum concurrent bulk requests per task.")
        .or("5")
        .at_least(1),
    key(BATCHES, "max.buffered.records", ConfigType::Int, "Maximum queued and in-flight records per task.")
        .or("20000")
        .at_least(1),
    key(
        BATCHES,
        "linger.ms",
        ConfigType::Long,
        "How long to wait for more records before sending a request.",
    )
    .or("1")
    .at_least(0),
    key(BATCHES, "flush.timeout.ms", ConfigType::Long, "Timeout for a flush, or a wait for buffer space.")
        .or("180000")
        .at_least(1),
    key(BATCHES, "max.retries", ConfigType::Int, "Maximum consecutive retries that make no progress.")
        .or("5")
        .at_least(0),
    key(BATCHES, "retry.backoff.ms", ConfigType::Long, "Maximum first retry delay. It doubles per retry.")
        .or("100")
        .at_least(0),
    key(
        DOCUMENTS,
        "key.ignore",
        ConfigType::Boolean,
        "Whether to use TOPIC+PARTITION+OFFSET as the document ID instead of the record key.",
    )
    .or("false"),
    key(
        DOCUMENTS,
        "topic.index.map",
        ConfigType::List,
        "Overrides of index names, as topic:index. By default an index is named after its topic.",
    )
    .or(""),
    key(DOCUMENTS, "topic.key.ignore", ConfigType::List, "Topics to which key.ignore applies.").or(""),
    key(
        DOCUMENTS,
        "schema.ignore",
        ConfigType::Boolean,
        "Whether to rely on dynamic mapping instead of deriving the mapping from record schemas.",
    )
    .or("false"),
    key(DOCUMENTS, "topic.schema.ignore", ConfigType::List, "Topics to which schema.ignore applies.").or(""),
    key(
        DOCUMENTS,
        "compact.map.entries",
        ConfigType::Boolean,
        "Whether maps with string keys are written as objects instead of arrays of key-value pairs.",
    )
    .or("true"),
    key(
        DOCUMENTS,
        "drop.invalid.message",
        ConfigType::Boolean,
        "Whether to skip records that cannot be converted to documents.",
    )
    .or("false"),
    key(
        DOCUMENTS,
        "external.version.header",
        ConfigType::String,
        "Header that holds the document version. By default the version is the record's offset.",
    )
    .or(""),
];

/// Settings that the two connectors read from differently named keys.
pub(super) struct FlavorSettings {
    pub(super) tls: Tls,
    pub(super) target: DocumentTarget,
    /// Whether the target is a data stream, which is append-only.
    pub(super) is_stream: bool,
    pub(super) time_fields: Vec<String>,
    pub(super) method: WriteMethod,
    pub(super) id_without_key: IdWithoutKey,
    pub(super) on_null: OnNull,
    pub(super) on_malformed: OnBadRecord,
}

/// Reads the shared keys and combines them with `choices`.
pub(super) fn config(settings: &Settings, choices: FlavorSettings) -> Result<SinkConfig, ConfigProblem> {
    let FlavorSettings { is_stream, method, on_null, .. } = choices;
    if is_stream && (method == WriteMethod::Upsert || on_null == OnNull::Delete) {
        let message = "data streams are append-only and support neither upsert nor delete";
        return Err(ConfigProblem::new("behavior.on.null.values", message));
    }
    let mut key_ignored = topics(settings, "key.ignore", "topic.key.ignore");
    // In a data stream every record is a new document, regardless of its key.
    key_ignored.all |= is_stream;
    let header = settings.text("external.version.header").trim();
    let index_names = existing(settings, "topic.index.map")?.unwrap_or_default();
    if !index_names.is_empty() && choices.target != DocumentTarget::Index {
        let message =
            "topic.index.map cannot be combined with data streams or a mapping to existing resources";
        return Err(ConfigProblem::new("topic.index.map", message));
    }
    let drops_invalid = settings.is_set("drop.invalid.message");
    Ok(SinkConfig {
        connection: connection(settings, choices.tls)?,
        bulk: bulk(settings),
        documents: DocumentConfig {
            method,
            key_ignored,
            id_without_key: choices.id_without_key,
            on_null,
            version_header: (!header.is_empty()).then(|| header.to_owned()),
            placeholder: Placeholder::new(settings.text(PLACEHOLDER.name)),
            has_copy_ids: false,
            has_compact_maps: settings.is_set("compact.map.entries"),
            time_fields: is_stream.then_some(choices.time_fields),
        },
        target: choices.target,
        index_names,
        schema_ignored: topics(settings, "schema.ignore", "topic.schema.ignore"),
        on_invalid: if drops_invalid { OnBadRecord::Ignore } else { OnBadRecord::Report },
        on_malformed: choices.on_malformed,
        is_preset: false,
    })
}

fn connection(settings: &Settings, tls: Tls) -> Result<ConnectionConfig, ConfigProblem> {
    let proxy = |host: &str| ProxyConfig {
        url: format!("http://{host}:{}", settings.count("proxy.port")),
        user: settings.text("proxy.username").to_owned(),
        password: settings.text("proxy.password").to_owned(),
    };
    let proxy_host = settings.text("proxy.host").trim();
    Ok(ConnectionConfig {
        nodes: match settings.list("connection.url") {
            [] if settings.declares("url") => {
                let urls = settings.text("url").split(',').map(str::trim).filter(|url| !url.is_empty());
                connection::nodes("url", &urls.map(str::to_owned).collect::<Vec<_>>())?
            }
            urls => connection::nodes("connection.url", urls)?,
        },
        credentials: credentials(settings)?,
        tls,
        proxy: (!proxy_host.is_empty()).then(|| proxy(proxy_host)),
        connect_timeout: settings.milliseconds("connection.timeout.ms"),
        read_timeout: settings.milliseconds("read.timeout.ms"),
        max_idle: settings.milliseconds("max.connection.idle.time.ms"),
        compresses: settings.is_set("connection.compression"),
    })
}

fn credentials(settings: &Settings) -> Result<Option<Credentials>, ConfigProblem> {
    let given = |key: &str| Some(settings.text(key).to_owned()).filter(|text| !text.is_empty());
    let user = given("connection.username");
    let password = given("connection.password");
    let ways = (given("connection.api.key"), given("connection.bearer.token"), user, password);
    match ways {
        (None, None, None, None) => Ok(None),
        (Some(key), None, None, None) => Ok(Some(Credentials::ApiKey(key))),
        (None, Some(token), None, None) => Ok(Some(Credentials::Bearer(token))),
        (None, None, Some(user), Some(password)) => Ok(Some(Credentials::Basic { user, password })),
        _ => {
            let message = "set exactly one of: connection.username with connection.password, \
                           connection.api.key, or connection.bearer.token";
            Err(ConfigProblem::new("connection.username", message))
        }
    }
}

fn bulk(settings: &Settings) -> BulkConfig {
    let number = |key| u32::try_from(settings.count(key)).unwrap_or(u32::MAX);
    BulkConfig {
        max_operations: settings.count("batch.size"),
        max_bytes: usize::try_from(settings.integer("bulk.size.bytes")).unwrap_or(usize::MAX),
        max_in_flight: settings.count("max.in.flight.requests"),
        max_buffered: number("max.buffered.records"),
        linger: settings.milliseconds("linger.ms"),
        flush_timeout: settings.milliseconds("flush.timeout.ms").max(Duration::from_secs(1)),
        max_retries: number("max.retries"),
        retry_backoff: settings.milliseconds("retry.backoff.ms"),
    }
}

/// Reads a topic set from a flag for all topics and a list of names.
fn topics(settings: &Settings, all: &str, names: &str) -> TopicSelection {
    TopicSelection { all: settings.is_set(all), names: settings.list(names).to_vec() }
}

/// Reads `TOPIC:NAME` pairs. Returns `None` if the list is empty.
pub(super) fn existing(
    settings: &Settings,
    key: &str,
) -> Result<Option<BTreeMap<String, String>>, ConfigProblem> {
    let pair = |text: &String| {
        let (topic, name) = text.split_once(':').unwrap_or_default();
        let topic = topic.trim();
        let name = name.trim();
        let is_pair = !topic.is_empty() && !name.is_empty();
        let problem = || ConfigProblem::new(key, format!("invalid entry {text}: expected topic:name"));
        is_pair.then(|| (topic.to_owned(), name.to_owned())).ok_or_else(problem)
    };
    let pairs = settings.list(key).iter().map(pair).collect::<Result<BTreeMap<_, _>, _>>()?;
    Ok(Some(pairs).filter(|pairs| !pairs.is_empty()))
}

/// Returns whether a key has `value`, ignoring case.
pub(super) fn is(settings: &Settings, key: &str, value: &str) -> bool {
    settings.text(key).trim().eq_ignore_ascii_case(value)
}

/// Reads `behavior.on.null.values`.
pub(super) fn on_null(settings: &Settings) -> OnNull {
    const KEY: &str = "behavior.on.null.values";
    match () {
        () if is(settings, KEY, "delete") => OnNull::Delete,
        () if is(settings, KEY, "ignore") => OnNull::Ignore,
        () => OnNull::Fail,
    }
}

/// Rejects unsupported keys that cannot safely be ignored.
pub(super) fn refuse(settings: &Settings, keys: &[&str], advice: &str) -> Result<(), ConfigProblem> {
    let set = keys.iter().find(|key| !settings.text(key).trim().is_empty());
    set.map_or(Ok(()), |key| Err(ConfigProblem::new(key, format!("{key} is not supported: {advice}"))))
}
