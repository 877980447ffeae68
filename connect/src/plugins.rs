//! The registry of connector plugins, and validation of connector configurations.

use std::sync::Arc;

use tidemill_config::{Providers, Warning};
use tidemill_config::{has_url_password, is_secret_name};
use tidemill_connect_api::{
    Config, ConfigKey, ConfigProblem, ConfigType, Connector, Settings, Task, nearest,
};

use crate::config::{OVERRIDE_KEYS, WorkerConfig};
use crate::converters;
use crate::nested_keys::{self, CONVERTERS};
use crate::secrets::{HIDDEN, SecretMask};
use crate::transforms::{TransformChain, full_match_regex};
use crate::worker::{ERROR_KEYS, SINK_KEYS, SOURCE_KEYS, TopicRules};

/// Keys that every connector has.
const COMMON: &[ConfigKey] = &[
    ConfigKey::new("name", ConfigType::String, "The unique name of the connector.").group("Common"),
    ConfigKey::new("connector.class", ConfigType::Class, "The name or alias of the connector class.")
        .group("Common"),
    ConfigKey::new("tasks.max", ConfigType::Int, "The maximum number of tasks.")
        .or("1")
        .at_least(1)
        .group("Common"),
    ConfigKey::new("key.converter", ConfigType::Class, "The key converter class; defaults to the worker's.")
        .optional()
        .group("Common"),
    ConfigKey::new(
        "value.converter",
        ConfigType::Class,
        "The value converter class; defaults to the worker's.",
    )
    .optional()
    .group("Common"),
    ConfigKey::new(
        "transforms",
        ConfigType::List,
        "The aliases of the transforms to apply to records, in order.",
    )
    .optional()
    .group("Transforms"),
    ConfigKey::new("predicates", ConfigType::List, "The aliases of the predicates that transforms use.")
        .optional()
        .group("Predicates"),
];

/// Kafka Connect keys that have no effect here, each with the reason.
const WITHOUT_EFFECT: &[(&str, &str)] = &[
    ("config.action.reload", "secrets are resolved again when a task restarts"),
    ("tasks.max.enforce", "there are never more tasks than tasks.max"),
    ("header.converter", "headers are always converted to strings, as by SimpleHeaderConverter"),
    ("errors.log.include.messages", "record contents are never logged"),
    ("offsets.storage.topic", "offsets are stored in the worker's offset topic"),
];

/// Prefixes of the keys that belong to a transform, predicate, converter, client or topic creation group.
const NESTED: &[&str] = &[
    "transforms.",
    "predicates.",
    "key.converter.",
    "value.converter.",
    "producer.override.",
    "consumer.override.",
    "admin.override.",
    "topic.creation.",
];

/// The connectors that a worker can run.
#[derive(Clone)]
pub struct Plugins {
    connectors: Vec<Arc<dyn Connector>>,
}

/// The validation result for one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CheckedKey {
    pub(crate) name: String,
    /// `None` for a nested key, such as a key of a transform.
    pub(crate) definition: Option<ConfigKey>,
    pub(crate) value: Option<String>,
    pub(crate) errors: Vec<String>,
}

impl Plugins {
    /// Creates a registry of the given connectors.
    #[must_use]
    pub fn new(connectors: Vec<Arc<dyn Connector>>) -> Self {
        Self { connectors }
    }

    /// Returns all connectors.
    pub(crate) fn all(&self) -> &[Arc<dyn Connector>] {
        &self.connectors
    }

    /// Finds a connector by class name or alias. The package and the `Connector` suffix are optional.
    pub(crate) fn find(&self, class: &str) -> Option<&Arc<dyn Connector>> {
        let is_named = |name: &str| {
            let simple = name.rsplit('.').next().unwrap_or(name);
            [name, simple, simple.trim_end_matches("Connector")].contains(&class.trim())
        };
        self.connectors.iter().find(|connector| {
            is_named(connector.class()) || connector.aliases().iter().any(|alias| is_named(alias))
        })
    }

    /// Returns whether a key holds a secret, judging by its name, its value or its type in any connector.
    fn is_secret(&self, name: &str, value: &str) -> bool {
        let mut keys = self.connectors.iter().flat_map(|connector| connector.keys());
        is_secret_name(name)
            || has_url_password(value)
            || keys.any(|key| key.name == name && key.kind == ConfigType::Password)
    }

    /// Returns a configuration for display, with literal secrets hidden. References to secrets stay visible.
    pub(crate) fn shown(&self, config: &Config, sources: &Providers) -> Config {
        let shown = |(key, value): (&String, &String)| {
            let is_hidden = self.is_secret(key, value) && !value.is_empty() && !sources.is_reference(value);
            (key.clone(), if is_hidden { HIDDEN.to_owned() } else { value.clone() })
        };
        config.iter().map(shown).collect()
    }

    /// Returns the literal secrets in a configuration.
    pub(crate) fn secrets_in(&self, config: &Config, sources: &Providers) -> Vec<String> {
        let secrets =
            config.iter().filter(|(key, value)| self.is_secret(key, value) && !sources.is_reference(value));
        secrets.map(|(_, value)| value.clone()).collect()
    }

    /// Returns a warning for each key that has no effect.
    pub(crate) fn warnings(&self, config: &Config) -> Vec<String> {
        let connector = config.get("connector.class").and_then(|class| self.find(class));
        let Some(connector) = connector else { return Vec::new() };
        let own = [COMMON, ERROR_KEYS, connector_keys(connector.as_ref()), connector.keys()].concat();
        let is_known = |name: &str| {
            own.iter().any(|key| key.covers(name)) || NESTED.iter().any(|prefix| name.starts_with(prefix))
        };
        let warning = |name: &String| match WITHOUT_EFFECT.iter().find(|(known, _)| known == name) {
            Some((_, reason)) => format!("{name} has no effect: {reason}"),
            None if connector.ignored_keys().contains(&name.as_str()) => {
                format!("{name} has no effect in this connector")
            }
            None => Warning::unknown(name, own.iter().map(|key| key.name)).message,
        };
        let mut warnings: Vec<String> = config.keys().filter(|name| !is_known(name)).map(warning).collect();
        warnings.extend(nested_keys::of_connector(config).iter().map(ToString::to_string));
        for settings in client_overrides(config).filter_map(|one| OVERRIDE_KEYS.read(&one).ok()) {
            warnings.extend(settings.warnings().iter().map(ToString::to_string));
        }
        warnings
    }

    /// Returns the warnings about a valid configuration that may lose data. The connector may query its system for them.
    pub(crate) async fn advice(&self, config: &Config, secrets: &Providers) -> Vec<String> {
        let Some(connector) = config.get("connector.class").and_then(|class| self.find(class)) else {
            return Vec::new();
        };
        let mut advice = nested_keys::unwrap_advice(config, ConnectorType::of(connector.as_ref()));
        // A reference is not resolved here, so the connector could not log in.
        if !config.values().any(|value| secrets.is_reference(value)) {
            advice.extend(connector.advise(&with_defaults(connector.as_ref(), config)).await);
        }
        advice
    }

    /// Validates a configuration: first each value, then the transforms and converters, and finally the
    /// external systems.
    ///
    /// Secret references are not resolved here. Values that contain one are accepted unchecked, and the
    /// external systems are then not contacted.
    pub(crate) async fn check(&self, config: &Config, worker: &WorkerConfig) -> Vec<CheckedKey> {
        let class = config.get("connector.class");
        let connector = class.and_then(|class| self.find(class));
        let config =
            &connector.map_or_else(|| config.clone(), |connector| with_defaults(connector.as_ref(), config));
        let mut keys = [COMMON, ERROR_KEYS].concat();
        if let Some(connector) = connector {
            keys.extend(connector_keys(connector.as_ref()));
            keys.extend(connector.keys());
        }
        let mut problems = Settings::read(&keys, config).err().unwrap_or_default();
        problems.extend(TransformChain::new(config).err().into_iter().flatten());
        problems.extend(CONVERTERS.into_iter().flat_map(|key| converter_problems(config, key, worker)));
        problems.extend(TopicRules::new(config).err().into_iter().flatten());
        problems.extend(name_problem(config));
        let invalid = client_overrides(config).filter_map(|one| OVERRIDE_KEYS.read(&one).err());
        problems.extend(invalid.map(|error| ConfigProblem::new(&error.key, error.to_string())));
        problems.extend(exactly_once_problem(config, worker));
        problems.extend(config.iter().filter(|(_, value)| *value == HIDDEN).map(|(key, _)| {
            ConfigProblem::new(
                key,
                format!(
                    "{HIDDEN} is a placeholder for a secret: set {key} to the real value or to a reference"
                ),
            )
        }));
        match (class, connector) {
            (Some(class), None) => {
                let message = format!("Unknown connector class {class}. {}", self.hint(class));
                problems.push(ConfigProblem::new("connector.class", message));
            }
            (_, Some(connector)) => problems.extend(topics_problem(connector.as_ref(), config)),
            _ => {}
        }
        let is_reference =
            |key: &str| config.get(key).is_some_and(|value| worker.secrets.is_reference(value));
        problems.retain(|problem| !is_reference(&problem.key));
        if let (true, Some(connector)) = (problems.is_empty(), connector)
            && let Ok(settings) = Settings::read(&keys, config)
            && !config.keys().any(|key| is_reference(key))
        {
            problems.extend(connector.validate(&settings).await);
        }
        let shown = self.shown(config, &worker.secrets);
        let masked = SecretMask::new(self.secrets_in(config, &worker.secrets));
        let checked = |key: &ConfigKey| CheckedKey {
            name: key.name.to_owned(),
            definition: Some(*key),
            value: key.text(&shown).map(str::to_owned),
            errors: Vec::new(),
        };
        let mut checked: Vec<CheckedKey> = keys.iter().map(checked).collect();
        for ConfigProblem { key, message } in problems {
            // These messages quote class names only, and masking a part of a known name would reveal the secret.
            let is_about_a_class =
                key == "connector.class" || (key.starts_with("transforms.") && key.ends_with(".type"));
            let message = if is_about_a_class { message } else { masked.hide(&message) };
            match checked.iter_mut().find(|checked| checked.name == key) {
                Some(checked) => checked.errors.push(message),
                None => {
                    let value = shown.get(&key).cloned();
                    checked.push(CheckedKey { name: key, definition: None, value, errors: vec![message] });
                }
            }
        }
        checked
    }

    /// Returns the hint for an unknown connector class: the closest name, if any, and the available classes.
    pub(crate) fn hint(&self, class: &str) -> String {
        let classes: Vec<&str> = self.connectors.iter().map(|connector| connector.class()).collect();
        let aliases = self.connectors.iter().flat_map(|connector| connector.aliases());
        let known = classes.iter().chain(aliases).copied();
        let meant = nearest(without_package(class.trim()), known, |class| without_package(class));
        let hint = meant.map(|name| format!("Did you mean {name}? ")).unwrap_or_default();
        let is_disabled =
            class.contains("FileStream") && !classes.iter().any(|known| known.contains("FileStream"));
        let hint =
            if is_disabled { "The file connectors need `tidemill connect --files DIR`. " } else { &hint };
        format!("{hint}Available connectors: {}", classes.join(", "))
    }
}

/// Returns each client override as a configuration of its own, so that one invalid value hides no other.
fn client_overrides(config: &Config) -> impl Iterator<Item = Config> {
    let prefixes = ["producer.override.", "consumer.override.", "admin.override."];
    let overrides =
        config.iter().filter(move |(key, _)| prefixes.iter().any(|prefix| key.starts_with(prefix)));
    overrides.map(|(key, value)| Config::from([(key.clone(), value.clone())]))
}

fn without_package(class: &str) -> &str {
    class.rsplit('.').next().unwrap_or(class)
}

/// Returns the keys common to all sinks or to all sources, depending on the connector's type.
fn connector_keys(connector: &dyn Connector) -> &'static [ConfigKey] {
    if is_sink(connector) { SINK_KEYS } else { SOURCE_KEYS }
}

/// Validates the connector name, which appears in URL paths, record keys and consumer group ids.
fn name_problem(config: &Config) -> Option<ConfigProblem> {
    let name = config.get("name")?;
    let is_unfit =
        name.trim().is_empty() || name.contains(|character: char| character.is_control() || character == '/');
    is_unfit.then(|| {
        ConfigProblem::new(
            "name",
            "The connector name must not be empty or contain slashes or control characters",
        )
    })
}

fn exactly_once_problem(config: &Config, worker: &WorkerConfig) -> Option<ConfigProblem> {
    const KEY: &str = "exactly.once.support";
    let is_required = config.get(KEY).is_some_and(|value| value.trim().eq_ignore_ascii_case("required"));
    let message = "Exactly-once is disabled on the worker: set exactly.once.source.support=enabled there";
    (is_required && !worker.is_exactly_once).then(|| ConfigProblem::new(KEY, message))
}

/// Returns a configuration with the plugin's defaults. Those for converters, clients and topics are left out,
/// because the worker's configuration takes precedence over them.
pub(crate) fn with_defaults(connector: &dyn Connector, config: &Config) -> Config {
    let mut complete = connector.defaults(config);
    complete.retain(|key, _| {
        !CONVERTERS.contains(&key.as_str()) && !NESTED.iter().any(|prefix| key.starts_with(prefix))
    });
    complete.extend(config.clone());
    complete
}

/// The direction in which a connector copies records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConnectorType {
    Source,
    Sink,
}

impl ConnectorType {
    pub(crate) fn of(connector: &dyn Connector) -> Self {
        match connector.new_task() {
            Task::Source(_) => Self::Source,
            Task::Sink(_) => Self::Sink,
        }
    }
}

/// Returns whether a connector is a sink.
pub(crate) fn is_sink(connector: &dyn Connector) -> bool {
    ConnectorType::of(connector) == ConnectorType::Sink
}

/// Checks the converter that a connector uses: its own, or else the worker's.
fn converter_problems(config: &Config, key: &str, worker: &WorkerConfig) -> Vec<ConfigProblem> {
    let prefix = format!("{key}.");
    let problems =
        converters::of_connector(key, config, worker, &Config::new(), None).err().unwrap_or_default();
    let named = |problem: ConfigProblem| {
        let key = if problem.key.is_empty() { key.to_owned() } else { format!("{prefix}{}", problem.key) };
        ConfigProblem { key, ..problem }
    };
    problems.into_iter().map(named).collect()
}

/// Checks that a sink sets exactly one of `topics` and `topics.regex`, and does not consume its own dead
/// letter queue.
fn topics_problem(connector: &dyn Connector, config: &Config) -> Option<ConfigProblem> {
    if !is_sink(connector) {
        return None;
    }
    let text = |key: &str| config.get(key).map_or("", |value| value.trim());
    let queue = text("errors.deadletterqueue.topic.name");
    let reads_queue = match (text("topics"), text("topics.regex")) {
        (topics, "") if !topics.is_empty() => topics.split(',').any(|topic| topic.trim() == queue),
        ("", pattern) if !pattern.is_empty() => match full_match_regex(pattern) {
            Ok(pattern) => pattern.is_match(queue),
            Err(error) => return Some(ConfigProblem::new("topics.regex", error.to_string())),
        },
        _ => {
            let message = "A sink connector must set exactly one of topics and topics.regex";
            return Some(ConfigProblem::new("topics", message));
        }
    };
    let message = format!("The sink would read {queue}, its own dead letter queue");
    (reads_queue && !queue.is_empty())
        .then(|| ConfigProblem::new("errors.deadletterqueue.topic.name", message))
}
