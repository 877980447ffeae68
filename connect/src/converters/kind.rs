//! Converter descriptors (class name, configuration keys and constructor), and their lookup by class name.

use std::sync::Arc;

use tidemill_access::Identity;
use tidemill_connect_api::{Config, ConfigKey, ConfigProblem, Converter, Settings};
use tidemill_registry_client::{CLIENT_KEYS, SchemaGuard, Side};

use super::ALL;
use crate::WorkerConfig;
use crate::transforms::keys_with_prefix;

/// Describes a converter class.
pub(crate) struct ConverterKind {
    /// The name of the Java class.
    pub(crate) class: &'static str,
    pub(crate) keys: &'static [ConfigKey],
    pub(super) build: ConverterConstructor,
}

type ConverterConstructor = fn(&Settings, &ConverterContext<'_>) -> Result<Box<dyn Converter>, ConfigProblem>;

/// The circumstances of a converter that uses a Schema Registry.
pub(super) struct ConverterContext<'a> {
    pub(super) side: Side,
    /// The converter's keys as they were given.
    pub(super) config: &'a Config,
    /// The worker's keys for a registry client.
    pub(super) defaults: &'a Config,
    /// Limits the schemas that are read with the worker's credentials.
    pub(super) guard: Option<Arc<SchemaGuard>>,
}

/// Finds the converter that `class` names, with or without its package.
pub(crate) fn find(class: &str) -> Option<&'static ConverterKind> {
    ALL.iter().find(|kind| [Some(kind.class), kind.class.rsplit('.').next()].contains(&Some(class.trim())))
}

/// Creates the `key.converter` or `value.converter` of a connector: its own, or else the worker's. `defaults` are
/// those of the connector's plugin, whose converter replaces one of the worker that would lose the schemas. The
/// converter reads only the schemas that the `submitter` may read.
///
/// # Errors
/// As [`build`].
pub(crate) fn of_connector(
    key: &str,
    connector: &Config,
    worker: &WorkerConfig,
    defaults: &Config,
    submitter: Option<&Identity>,
) -> Result<Box<dyn Converter>, Vec<ConfigProblem>> {
    let prefix = format!("{key}.");
    let (class, given) = match connector.get(key) {
        Some(class) => (class.as_str(), keys_with_prefix(connector, &prefix)),
        None => match defaults.get(key) {
            Some(class) if !keeps_schemas(worker, key) => (class.as_str(), Config::new()),
            _ => (worker.converter(key), worker.with_prefix(&prefix)),
        },
    };
    let mut config = keys_with_prefix(defaults, &prefix);
    config.extend(given);
    let side = if key == "key.converter" { Side::Key } else { Side::Value };
    // A connector that names its own registry has its own credentials. The worker's converter has the worker's.
    let has_own_registry = connector.contains_key(key) && config.contains_key("schema.registry.url");
    let guard = submitter.filter(|_| !has_own_registry).map(|submitter| {
        Arc::new(SchemaGuard::new(submitter.principal(), worker.http().subject_check(submitter.clone())))
    });
    let client_keys = CLIENT_KEYS.select(&worker.with_prefix(""), &[""]);
    set_up(class, &ConverterContext { side, config: &config, defaults: &client_keys, guard })
}

fn keeps_schemas(worker: &WorkerConfig, key: &str) -> bool {
    let is_disabled = |enabled: &String| enabled.trim().eq_ignore_ascii_case("false");
    find(worker.converter(key)).is_some_and(|kind| match kind.class.rsplit('.').next() {
        Some("JsonConverter") => {
            !worker.with_prefix(&format!("{key}.")).get("schemas.enable").is_some_and(is_disabled)
        }
        _ => kind.keys.iter().any(|key| key.name == "schema.registry.url"),
    })
}

/// Creates the value converter that `class` names. `config` holds its keys, without the prefix.
///
/// # Errors
/// The problems found, if the class is unknown or its keys are invalid.
pub(crate) fn build(class: &str, config: &Config) -> Result<Box<dyn Converter>, Vec<ConfigProblem>> {
    set_up(class, &ConverterContext { side: Side::Value, config, defaults: &Config::new(), guard: None })
}

fn set_up(class: &str, setup: &ConverterContext<'_>) -> Result<Box<dyn Converter>, Vec<ConfigProblem>> {
    let Some(kind) = find(class) else {
        let known: Vec<&str> = ALL.iter().map(|kind| kind.class).collect();
        let message = format!("Unknown converter {class}. Available converters: {}", known.join(", "));
        return Err(vec![ConfigProblem::new("", message)]);
    };
    (kind.build)(&Settings::read(kind.keys, setup.config)?, setup).map_err(|problem| vec![problem])
}
