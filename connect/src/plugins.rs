//! The connectors that a worker can run, and what is wrong with their configurations.

use std::sync::Arc;

use tidemill_config::{Providers, Warning};
use tidemill_connect_api::{
    Config, ConfigKey, ConfigProblem, ConfigType, Connector, Settings, Task, nearest,
};

use crate::config::{OVERRIDE_KEYS, WorkerConfig};
use crate::converters;
use crate::nested_keys::{self, CONVERTERS};
use crate::secrets::{HIDDEN, Masked, is_secret_name};
use crate::transforms::{Chain, keys_with_prefix, whole};
use crate::worker::{ERROR_KEYS, SOURCE_KEYS, TopicRules};

/// Keys that every connector has.
const COMMON: &[ConfigKey] = &[
    ConfigKey::new("name", ConfigType::String, "The name of the connector, unique among all.")
        .group("Common"),
    ConfigKey::new("connector.class", ConfigType::Class, "The kind of connector.").group("Common"),
    ConfigKey::new("tasks.max", ConfigType::Int, "Into how many tasks the work is divided at most.")
        .or("1")
        .at_least(1)
        .group("Common"),
    ConfigKey::new("key.converter", ConfigType::Class, "How keys become bytes; the worker's, if not given.")
        .optional()
        .group("Common"),
    ConfigKey::new(
        "value.converter",
        ConfigType::Class,
        "How values become bytes; the worker's, if not given.",
    )
    .optional()
    .group("Common"),
    ConfigKey::new(
        "transforms",
        ConfigType::List,
        "The names of the transforms that records go through, in order.",
    )
    .optional()
    .group("Transforms"),
    ConfigKey::new("predicates", ConfigType::List, "The names of the predicates that transforms may have.")
        .optional()
        .group("Predicates"),
];

/// Keys that every sink has. One of them must be given.
const SINK: &[ConfigKey] = &[
    ConfigKey::new("topics", ConfigType::List, "The topics to read.").optional().group("Common"),
    ConfigKey::new("topics.regex", ConfigType::String, "A regular expression for the topics to read.")
        .optional()
        .group("Common"),
];

/// Keys of Kafka Connect that have no effect here, and why.
const WITHOUT_EFFECT: &[(&str, &str)] = &[
    ("config.action.reload", "a secret is read again when its task starts again"),
    ("tasks.max.enforce", "there are never more tasks than tasks.max"),
    ("header.converter", "headers are texts, as with SimpleHeaderConverter"),
    ("errors.log.include.messages", "what records contain is never logged"),
    ("offsets.storage.topic", "offsets are kept in the worker's topic"),
];

/// How keys begin that only their places in the configuration give a meaning.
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

/// A key of a connector with its value and what is wrong with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CheckedKey {
    pub(crate) name: String,
    /// Nothing for a key that only its place in the configuration gives a meaning, such as one of a transform.
    pub(crate) definition: Option<ConfigKey>,
    pub(crate) value: Option<String>,
    pub(crate) errors: Vec<String>,
}

impl Plugins {
    /// Makes a list of connectors.
    #[must_use]
    pub fn new(connectors: Vec<Arc<dyn Connector>>) -> Self {
        Self { connectors }
    }

    /// Returns all connectors.
    pub(crate) fn all(&self) -> &[Arc<dyn Connector>] {
        &self.connectors
    }

    /// Finds a connector by its class, by an alias, or by either without package or without `Connector` at the end.
    pub(crate) fn find(&self, class: &str) -> Option<&Arc<dyn Connector>> {
        let is_named = |name: &str| {
            let simple = name.rsplit('.').next().unwrap_or(name);
            [name, simple, simple.trim_end_matches("Connector")].contains(&class.trim())
        };
        self.connectors.iter().find(|connector| {
            is_named(connector.class()) || connector.aliases().iter().any(|alias| is_named(alias))
        })
    }

    /// Says whether a key holds a secret, of whichever connector it is.
    fn is_secret(&self, name: &str) -> bool {
        let mut keys = self.connectors.iter().flat_map(|connector| connector.keys());
        is_secret_name(name) || keys.any(|key| key.name == name && key.kind == ConfigType::Password)
    }

    /// Returns a configuration as it may be shown: secrets are hidden, references to them are not.
    pub(crate) fn shown(&self, config: &Config, sources: &Providers) -> Config {
        let shown = |(key, value): (&String, &String)| {
            let is_hidden = self.is_secret(key) && !value.is_empty() && !sources.is_reference(value);
            (key.clone(), if is_hidden { HIDDEN.to_owned() } else { value.clone() })
        };
        config.iter().map(shown).collect()
    }

    /// Returns the secrets that a configuration contains.
    pub(crate) fn secrets_in(&self, config: &Config, sources: &Providers) -> Vec<String> {
        let secrets =
            config.iter().filter(|(key, value)| self.is_secret(key) && !sources.is_reference(value));
        secrets.map(|(_, value)| value.clone()).collect()
    }

    /// Returns what is to be said about keys that have no effect.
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
        let mut advice = nested_keys::unwrap_advice(config, is_sink(connector.as_ref()));
        // A reference is not resolved here, so the connector could not log in.
        if !config.values().any(|value| secrets.is_reference(value)) {
            advice.extend(connector.advise(config).await);
        }
        advice
    }

    /// Checks a configuration: every value by itself, what stands between connector and topics, then the systems that it
    /// names. Nothing is known of secrets here: values that refer to one are taken as they are, and the systems are not asked.
    pub(crate) async fn check(&self, config: &Config, worker: &WorkerConfig) -> Vec<CheckedKey> {
        let class = config.get("connector.class");
        let connector = class.and_then(|class| self.find(class));
        let mut keys = [COMMON, ERROR_KEYS].concat();
        if let Some(connector) = connector {
            keys.extend(connector_keys(connector.as_ref()));
            keys.extend(connector.keys());
        }
        let mut problems = Settings::read(&keys, config).err().unwrap_or_default();
        problems.extend(Chain::new(config).err().into_iter().flatten());
        problems.extend(CONVERTERS.into_iter().flat_map(|key| converter_problems(config, key, worker)));
        problems.extend(TopicRules::new(config).err().into_iter().flatten());
        problems.extend(name_problem(config));
        let invalid = client_overrides(config).filter_map(|one| OVERRIDE_KEYS.read(&one).err());
        problems.extend(invalid.map(|error| ConfigProblem::new(&error.key, error.to_string())));
        problems.extend(exactly_once_problem(config, worker));
        problems.extend(config.iter().filter(|(_, value)| *value == HIDDEN).map(|(key, _)| {
            ConfigProblem::new(
                key,
                format!("{HIDDEN} stands for a secret: give {key} itself, or a reference to it"),
            )
        }));
        match (class, connector) {
            (Some(class), None) => {
                let message = format!("There is no connector {class}. {}", self.hint(class));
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
        let (shown, masked) =
            (self.shown(config, &worker.secrets), Masked::new(self.secrets_in(config, &worker.secrets)));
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

    /// Returns what is to be said to somebody who asks for a connector that is not there.
    pub(crate) fn hint(&self, class: &str) -> String {
        let classes: Vec<&str> = self.connectors.iter().map(|connector| connector.class()).collect();
        let aliases = self.connectors.iter().flat_map(|connector| connector.aliases());
        let known = classes.iter().chain(aliases).copied();
        let meant = nearest(without_package(class.trim()), known, |class| without_package(class));
        let hint = meant.map(|name| format!("Did you mean {name}? ")).unwrap_or_default();
        format!("{hint}There are {}", classes.join(", "))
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

/// Returns the keys that all connectors of its direction have.
fn connector_keys(connector: &dyn Connector) -> &'static [ConfigKey] {
    if is_sink(connector) { SINK } else { SOURCE_KEYS }
}

/// The name is a part of paths, of keys in topics, and of the name of a consumer group.
fn name_problem(config: &Config) -> Option<ConfigProblem> {
    let name = config.get("name")?;
    let is_unfit =
        name.trim().is_empty() || name.contains(|letter: char| letter.is_control() || letter == '/');
    is_unfit.then(|| ConfigProblem::new("name", "A connector needs a name, without slashes and line breaks"))
}

fn exactly_once_problem(config: &Config, worker: &WorkerConfig) -> Option<ConfigProblem> {
    const KEY: &str = "exactly.once.support";
    let is_required = config.get(KEY).is_some_and(|value| value.trim().eq_ignore_ascii_case("required"));
    let message = "The worker writes nothing exactly once: set exactly.once.source.support=enabled there";
    (is_required && !worker.is_exactly_once).then(|| ConfigProblem::new(KEY, message))
}

/// Says whether a connector writes another system.
pub(crate) fn is_sink(connector: &dyn Connector) -> bool {
    matches!(connector.new_task(), Task::Sink(_))
}

/// Checks the converter that a connector uses: its own, or else the worker's.
fn converter_problems(config: &Config, key: &str, worker: &WorkerConfig) -> Vec<ConfigProblem> {
    let prefix = format!("{key}.");
    let built = match config.get(key) {
        Some(class) => converters::build(class, &keys_with_prefix(config, &prefix)),
        None => converters::build(worker.converter(key), &worker.with_prefix(&prefix)),
    };
    let problems = built.err().unwrap_or_default();
    let named = |problem: ConfigProblem| {
        let key = if problem.key.is_empty() { key.to_owned() } else { format!("{prefix}{}", problem.key) };
        ConfigProblem { key, ..problem }
    };
    problems.into_iter().map(named).collect()
}

/// A sink reads topics by their names or by a pattern, and never its own dead letter queue.
fn topics_problem(connector: &dyn Connector, config: &Config) -> Option<ConfigProblem> {
    if !is_sink(connector) {
        return None;
    }
    let text = |key: &str| config.get(key).map_or("", |value| value.trim());
    let queue = text("errors.deadletterqueue.topic.name");
    let reads_queue = match (text("topics"), text("topics.regex")) {
        (topics, "") if !topics.is_empty() => topics.split(',').any(|topic| topic.trim() == queue),
        ("", pattern) if !pattern.is_empty() => match whole(pattern) {
            Ok(pattern) => pattern.is_match(queue),
            Err(error) => return Some(ConfigProblem::new("topics.regex", error.to_string())),
        },
        _ => {
            let message = "A sink needs either topics or topics.regex, not both";
            return Some(ConfigProblem::new("topics", message));
        }
    };
    let message = format!("The sink would read {queue}, its own dead letter queue");
    (reads_queue && !queue.is_empty())
        .then(|| ConfigProblem::new("errors.deadletterqueue.topic.name", message))
}
