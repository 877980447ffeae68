//! Every broker and topic key of Kafka 4.3, with type, default and bounds.
//!
//! The keys are declared in `broker_keys.txt` and `topic_keys.txt`, in the format of [`Catalog`].
//!
//! Defaults are Kafka's, except where a single node needs different ones: internal topics have replication
//! factor 1, and request memory, connection count and group size are bounded. A cluster detects failures sooner.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use tidemill_config::{Catalog, Key, Status};

use super::error::ConfigError;
use super::kind::{self, Accepts, Kind};

/// The prefix of the documentation of a key that has no effect in this broker.
pub const NO_EFFECT: &str = "No effect. ";
/// Why `listener.name.<listener>.<key>` has no effect.
pub(super) const NO_LISTENER_OVERRIDES: &str = "Only TLS and SASL keys can differ between listeners.";

/// The flag of the keys that take effect under `listener.name.<listener>.`.
pub(crate) const PER_LISTENER: &str = "per-listener";

/// A broker key that gives a topic key its default.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerSynonym {
    /// The broker key.
    pub name: &'static str,
    /// The multiplier that converts the broker's value to the topic key's unit.
    pub factor: i64,
}

/// One configuration key.
#[derive(Debug, Clone, PartialEq)]
pub struct ConfigKey {
    /// The key.
    pub name: &'static str,
    /// The type of its value.
    pub kind: Kind,
    /// The default value; `None` means null.
    pub default: Option<&'static str>,
    /// Bounds of its value.
    pub accepts: Accepts,
    /// Whether it has an effect in this broker.
    pub honoured: bool,
    /// Whether it may be altered while the broker runs.
    pub dynamic: bool,
    /// Whether it is accepted but not listed.
    pub internal: bool,
    /// For a topic key, the broker keys that supply its default, in order of precedence.
    pub broker_keys: Vec<BrokerSynonym>,
}

impl ConfigKey {
    /// Checks a value and returns it as DescribeConfigs shows it.
    ///
    /// # Errors
    /// [`ConfigError::InvalidValue`] if the value is invalid.
    pub fn check(&self, value: &str) -> Result<String, ConfigError> {
        kind::check(self.name, self.kind, &self.accepts, value)
    }

    /// Returns whether the value is a secret that must not be shown.
    #[must_use]
    pub fn is_sensitive(&self) -> bool {
        self.kind == Kind::Password
    }

    fn new(key: &Key) -> Self {
        let synonym = |column| BrokerSynonym::from_column(column).expect("key tables are checked by a test");
        Self {
            name: key.name,
            kind: key.kind,
            default: key.default,
            accepts: key.accepts.clone(),
            honoured: key.status == Status::Honoured,
            dynamic: key.has_flag("dynamic"),
            internal: key.has_flag("internal"),
            broker_keys: key.flag_arguments("from").map(synonym).collect(),
        }
    }
}

impl BrokerSynonym {
    fn from_column(column: &'static str) -> Option<Self> {
        let (name, factor) = column.split_once('*').unwrap_or((column, "1"));
        Some(Self { name, factor: factor.parse().ok()? })
    }
}

type Table = BTreeMap<&'static str, ConfigKey>;

/// The declarations of the broker keys.
pub static BROKER: LazyLock<Catalog> =
    LazyLock::new(|| Catalog::new(include_str!("broker_keys.txt")).including("", &tidemill_http::KEYS));
/// The declarations of the topic keys.
pub static TOPIC: LazyLock<Catalog> = LazyLock::new(|| Catalog::new(include_str!("topic_keys.txt")));

static BROKER_KEYS: LazyLock<Table> = LazyLock::new(|| table(&BROKER));
static TOPIC_KEYS: LazyLock<Table> = LazyLock::new(|| table(&TOPIC));

fn table(catalog: &Catalog) -> Table {
    catalog
        .keys()
        .filter(|key| !key.has_flag("unlisted"))
        .map(|key| (key.name, ConfigKey::new(key)))
        .collect()
}

/// Returns the documentation that DescribeConfigs gives for a key; that of an ignored key starts with [`NO_EFFECT`].
pub(crate) fn documentation(catalog: &Catalog, name: &str) -> Option<String> {
    let key = catalog.find(base_name(name))?;
    Some(match key.status {
        Status::Ignored => format!("{NO_EFFECT}{}", key.meaning),
        _ if is_listener_override(name) && !key.has_flag(PER_LISTENER) => {
            format!("{NO_EFFECT}{NO_LISTENER_OVERRIDES}")
        }
        _ => key.meaning.to_owned(),
    })
}

/// Returns every broker key in the order of names.
pub fn broker_keys() -> impl Iterator<Item = &'static ConfigKey> {
    BROKER_KEYS.values()
}

/// Returns every topic key in the order of names.
pub fn topic_keys() -> impl Iterator<Item = &'static ConfigKey> {
    TOPIC_KEYS.values()
}

/// Finds a broker key; `listener.name.<listener>.<key>` finds `<key>`.
#[must_use]
pub fn broker_key(name: &str) -> Option<&'static ConfigKey> {
    BROKER_KEYS.get(base_name(name))
}

/// Finds a topic key.
#[must_use]
pub fn topic_key(name: &str) -> Option<&'static ConfigKey> {
    TOPIC_KEYS.get(name)
}

/// Returns whether `name` is a broker key.
#[must_use]
pub fn is_known_broker_key(name: &str) -> bool {
    broker_key(name).is_some()
}

/// Returns whether `name` is a per-listener key (`listener.name.<listener>.<key>`).
pub(super) fn is_listener_override(name: &str) -> bool {
    base_name(name).len() < name.len()
}

/// Returns the prefix of a listener's own keys.
pub(crate) fn listener_prefix(listener: &str) -> String {
    format!("listener.name.{}.", listener.to_ascii_lowercase())
}

/// Strips `listener.name.<listener>.` and, before keys of a SASL mechanism, `<mechanism>.`.
pub(crate) fn base_name(name: &str) -> &str {
    let Some((_, rest)) = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.')) else {
        return name;
    };
    if BROKER_KEYS.contains_key(rest) {
        return rest;
    }
    rest.split_once('.')
        .map_or(rest, |(_mechanism, key)| if BROKER_KEYS.contains_key(key) { key } else { rest })
}

/// Groups of broker keys that set the same value in different units, in order of precedence.
const UNIT_FAMILIES: [&[&str]; 4] = [
    &["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
    &["log.roll.ms", "log.roll.hours"],
    &["log.roll.jitter.ms", "log.roll.jitter.hours"],
    &["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
];

/// Returns `name` and the broker keys that it falls back to, in order of precedence.
pub(super) fn stand_ins(name: &str) -> &[&'static str] {
    UNIT_FAMILIES
        .iter()
        .find_map(|family| family.iter().position(|member| *member == name).map(|at| &family[at..]))
        .or_else(|| BROKER_KEYS.get(base_name(name)).map(|key| std::slice::from_ref(&key.name)))
        .unwrap_or_default()
}
