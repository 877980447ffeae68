//! Transform predicates, with Kafka Connect's class names and keys. Each has its own file and an entry in
//! `ALL`.

mod has_header_key;
mod record_is_tombstone;
mod topic_name_matches;

use tidemill_connect_api::{Config, ConfigKey, ConfigProblem, Predicate, Settings};

use crate::transforms::keys_with_prefix;

/// The package of Kafka's own predicates.
const PACKAGE: &str = "org.apache.kafka.connect.transforms.predicates.";

/// Describes a predicate class.
pub(crate) struct PredicateKind {
    /// The name of the Java class.
    pub(crate) class: &'static str,
    pub(crate) keys: &'static [ConfigKey],
    build: fn(&Settings) -> Result<Box<dyn Predicate>, ConfigProblem>,
}

/// All predicates.
pub(crate) const ALL: &[PredicateKind] =
    &[has_header_key::KIND, record_is_tombstone::KIND, topic_name_matches::KIND];

/// Finds the predicate that `class` names, with or without its package.
pub(crate) fn find(class: &str) -> Option<&'static PredicateKind> {
    ALL.iter().find(|kind| kind.class == class || kind.class.strip_prefix(PACKAGE) == Some(class))
}

/// Creates the predicate with the alias `name` in a connector configuration.
pub(crate) fn build(config: &Config, name: &str) -> Result<Box<dyn Predicate>, ConfigProblem> {
    let prefix = format!("predicates.{name}.");
    let keys = keys_with_prefix(config, &prefix);
    let class = keys.get("type").map_or("", |class| class.trim());
    let wrong = |message: String| ConfigProblem::new("predicate", message);
    let kind =
        find(class).ok_or_else(|| wrong(format!("Unknown predicate class in {prefix}type: {class}")))?;
    let settings =
        Settings::read(kind.keys, &keys).map_err(|problems| wrong(format!("{prefix}{}", problems[0])))?;
    (kind.build)(&settings)
}
