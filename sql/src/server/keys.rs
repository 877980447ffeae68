//! The configuration keys of a SQL server: their declarations, full names and scope.

use std::sync::LazyLock;

use tidemill_client::{ConfigError, ConsumerConfig, ProducerConfig, Properties, keys};
use tidemill_config::{Catalog, Status, is_secret_name};
use tidemill_streams::StreamsConfig;

/// The prefix of the keys of Streams and its clients. It is optional, as in ksqlDB.
pub(super) const STREAMS: &str = "ksql.streams.";
pub(super) const FAIL_ON_PRODUCTION_ERROR: &str = "ksql.fail.on.production.error";
/// The maximum changelog lag, in records, of a standby replica that serves a pull query.
pub(super) const MAX_LAG: &str = "ksql.query.pull.max.allowed.offset.lag";

const DESERIALIZATION_HANDLER: &str = "deserialization.exception.handler";
const CLIENT_PREFIXES: [&str; 6] =
    ["producer.", "admin.", "consumer.", "main.consumer.", "restore.consumer.", "global.consumer."];
/// Prefixes of the Streams and client keys that only the server's file may set.
const SERVER_ONLY: [&str; 12] = [
    "application.id",
    "bootstrap.",
    "state.dir",
    "ssl.",
    "enable.ssl.",
    "sasl.",
    "security.",
    "listeners.",
    "super.users",
    "client.",
    "config.providers",
    "tidemill.state.memory.bytes",
];

/// The declarations of the SQL server's own keys. It also accepts the keys of Streams, with or without `ksql.streams.`.
pub static SERVER_KEYS: LazyLock<Catalog> =
    LazyLock::new(|| Catalog::new(include_str!("keys.txt")).including("", &tidemill_http_server::KEYS));

/// Every key that a server accepts.
pub(super) static KEYS: LazyLock<Catalog> = LazyLock::new(|| {
    Catalog::new("")
        .including("", &SERVER_KEYS)
        .including(STREAMS, &tidemill_streams::CONFIG_KEYS)
        .including("", &tidemill_streams::CONFIG_KEYS)
});

/// Returns the current name of a key, with `ksql.streams.` in front of a Streams or client key. An unknown name is unchanged.
pub(crate) fn full_name(name: &str) -> String {
    let prefixed = format!("{STREAMS}{name}");
    let needs_prefix = SERVER_KEYS.find(name).is_none() && KEYS.find(&prefixed).is_some();
    let name = if needs_prefix { &prefixed } else { name };
    match KEYS.find(name).and_then(|key| Some((name.strip_suffix(key.name)?, key.alias_of()?))) {
        Some((prefix, current)) => format!("{prefix}{current}"),
        None => name.to_owned(),
    }
}

/// Returns the default of each own key that takes effect.
pub(super) fn defaults() -> Properties {
    let honoured = SERVER_KEYS.keys().filter(|key| key.status == Status::Honoured);
    honoured.filter_map(|key| Some((key.name.to_owned(), key.default?.to_owned()))).collect()
}

/// Returns whether a statement may set the key with this full name.
pub(super) fn is_per_query(name: &str) -> bool {
    let is_declared_so = SERVER_KEYS.find(name).is_some_and(|key| key.has_flag("query"));
    is_declared_so || (name.starts_with(STREAMS) && !is_prohibited(name))
}

/// Returns whether a request that sets the key with this full name is rejected. Statements are stored in a
/// topic and shown to every user, so they carry no secrets and cannot redirect a query to another cluster or
/// directory.
pub(super) fn is_prohibited(name: &str) -> bool {
    let key = name.strip_prefix(STREAMS).unwrap_or(name);
    let key = CLIENT_PREFIXES.iter().find_map(|prefix| key.strip_prefix(prefix)).unwrap_or(key);
    SERVER_ONLY.iter().any(|prefix| key.starts_with(prefix)) || is_secret(name)
}

/// Returns whether the value of a key must be hidden.
pub(super) fn is_secret(name: &str) -> bool {
    is_secret_name(name) || name.contains("auth")
}

/// Returns the keys that `StreamsConfig` reads, without their prefix.
pub(super) fn of_streams(properties: &Properties) -> Properties {
    let mut selected = Properties::new();
    for (name, value) in properties {
        // The engine skips or fails at unreadable records itself, and rebuilds are not Streams' concern.
        if let Some(key) = full_name(name).strip_prefix(STREAMS)
            && ![DESERIALIZATION_HANDLER, tidemill_sql_ksql::analyzer::REBUILD].contains(&key)
        {
            selected.insert(key.to_owned(), value.clone());
        }
    }
    selected
}

/// Checks the values that the declarations cannot validate, such as class names, by configuring Streams and
/// its clients.
pub(super) fn check_streams_values(properties: &Properties) -> Result<(), ConfigError> {
    let handler_key = format!("{STREAMS}{DESERIALIZATION_HANDLER}");
    let handlers = [
        "LogAndFailExceptionHandler",
        "LogAndContinueExceptionHandler",
        "LogMetricAndContinueExceptionHandler",
    ];
    if let Some(class) = properties.get(&handler_key)
        && !handlers.contains(&class.rsplit('.').next().unwrap_or_default())
    {
        return Err(tidemill_config::InvalidSetting::new(&handler_key, class, handlers.join(" or ")).into());
    }
    let mut given = of_streams(properties);
    if given.is_empty() {
        return Ok(());
    }
    given.insert("application.id".to_owned(), "check".to_owned());
    given.entry("bootstrap.servers".to_owned()).or_insert_with(|| "localhost:9092".to_owned());
    StreamsConfig::from_properties(&given)?;
    let producer = ProducerConfig::from_properties(&keys::PRODUCER.select(&given, &["", "producer."]));
    let consumer = keys::CONSUMER.select(&given, &["", "consumer.", "main.consumer."]);
    // Other errors are conflicts with a default, which a later setting may resolve.
    let errors = [producer.err(), ConsumerConfig::from_properties(&consumer).err()];
    errors
        .into_iter()
        .flatten()
        .find(|error| matches!(error, ConfigError::Invalid { .. }))
        .map_or(Ok(()), Err)
}
