//! Topic creation rules for source connectors (KIP-158): `topic.creation.default.*` and named groups.
//!
//! ```text
//! topic.creation.groups=compacted                      matched in this order, with the default group last
//! topic.creation.compacted.include=users,orders.*      patterns for whole names; exclude takes precedence
//! topic.creation.compacted.partitions=5                inherited from the default group; -1 is the broker's default
//! topic.creation.compacted.cleanup.policy=compact      any topic configuration key
//! ```

use regex::Regex;
use tidemill_client::NewTopic;
use tidemill_connect_api::{Config, ConfigProblem};

use crate::transforms::{full_match_regex, keys_with_prefix, names};

const PREFIX: &str = "topic.creation.";
const GROUPS: &str = "topic.creation.groups";

/// The topic creation groups of a source connector.
#[derive(Debug)]
pub(crate) struct TopicRules {
    /// The default group is the last.
    groups: Vec<TopicCreationGroup>,
}

#[derive(Debug)]
struct TopicCreationGroup {
    include: Vec<Regex>,
    exclude: Vec<Regex>,
    partitions: i32,
    replicas: i16,
    config: Config,
}

impl TopicRules {
    /// Parses a connector's rules; returns `None` if it has no `topic.creation.*` keys.
    ///
    /// # Errors
    /// The first problem of each invalid group.
    pub(crate) fn new(config: &Config) -> Result<Option<Self>, Vec<ConfigProblem>> {
        if !config.keys().any(|key| key.starts_with(PREFIX)) {
            return Ok(None);
        }
        let mut groups = Vec::new();
        let mut problems = Vec::new();
        let default = keys_with_prefix(config, "topic.creation.default.");
        for name in names(config, GROUPS).into_iter().chain(["default".to_owned()]) {
            let prefix = format!("{PREFIX}{name}.");
            match TopicCreationGroup::read(&prefix, keys_with_prefix(config, &prefix), &default) {
                Ok(group) => groups.push(group),
                Err(problem) => problems.push(problem),
            }
        }
        if problems.is_empty() { Ok(Some(Self { groups })) } else { Err(problems) }
    }

    /// Returns the creation request for a topic, from the first group that matches it.
    pub(crate) fn new_topic(&self, topic: &str) -> Option<NewTopic> {
        let is_match = |patterns: &[Regex]| patterns.iter().any(|pattern| pattern.is_match(topic));
        let is_meant = |group: &&TopicCreationGroup| is_match(&group.include) && !is_match(&group.exclude);
        let group = self.groups.iter().find(is_meant)?;
        let new = NewTopic::new(topic, group.partitions).replication_factor(group.replicas);
        Some(group.config.iter().fold(new, |new, (key, value)| new.config(key, value)))
    }
}

impl TopicCreationGroup {
    fn read(prefix: &str, mut config: Config, default: &Config) -> Result<Self, ConfigProblem> {
        let is_default = prefix == "topic.creation.default.";
        let mut number = |name: &str| {
            let key = format!("{prefix}{name}");
            let missing = || {
                ConfigProblem::new(&key, format!("{key} is required; set it to -1 for the broker's default"))
            };
            let text = config.remove(name).or_else(|| default.get(name).cloned()).ok_or_else(missing)?;
            let number = text.trim().parse::<i16>().ok().filter(|number| *number == -1 || *number > 0);
            number.ok_or_else(|| {
                ConfigProblem::new(
                    &key,
                    format!("Invalid value {text} for configuration {key}: Value must be at least 1, or -1"),
                )
            })
        };
        let partitions = number("partitions")?.into();
        let replicas = number("replication.factor")?;
        let mut patterns = |name: &str| {
            let key = format!("{prefix}{name}");
            let texts = config.remove(name).unwrap_or_default();
            let texts = texts.split(',').map(str::trim).filter(|text| !text.is_empty());
            let pattern =
                |text| full_match_regex(text).map_err(|error| ConfigProblem::new(&key, error.to_string()));
            texts.map(pattern).collect::<Result<Vec<Regex>, _>>()
        };
        let mut include = patterns("include")?;
        let exclude = patterns("exclude")?;
        if is_default {
            include.extend(full_match_regex(".*"));
        } else if include.is_empty() {
            let key = format!("{prefix}include");
            return Err(ConfigProblem::new(
                &key,
                format!("{key} is required; list the topic patterns of the group"),
            ));
        }
        Ok(Self { include, exclude, partitions, replicas, config })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(text: &str) -> Result<Option<TopicRules>, Vec<ConfigProblem>> {
        let pairs = text.lines().filter_map(|line| line.trim().split_once('='));
        TopicRules::new(&pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
    }

    #[test]
    fn the_first_matching_group_configures_a_topic() {
        let rules = rules(
            "topic.creation.groups=compacted
             topic.creation.default.partitions=3
             topic.creation.default.replication.factor=-1
             topic.creation.compacted.include=users,orders.*
             topic.creation.compacted.exclude=orders.old
             topic.creation.compacted.replication.factor=2
             topic.creation.compacted.cleanup.policy=compact",
        );
        let rules = rules.unwrap().unwrap();
        let compacted =
            NewTopic::new("orders.new", 3).replication_factor(2).config("cleanup.policy", "compact");
        assert_eq!(rules.new_topic("orders.new"), Some(compacted));
        assert_eq!(rules.new_topic("orders.old"), Some(NewTopic::new("orders.old", 3)));
    }

    #[test]
    fn rules_are_optional_and_problems_name_their_key() {
        assert!(rules("topic=a").unwrap().is_none());
        let wrong = rules(
            "topic.creation.groups=a
             topic.creation.a.partitions=0
             topic.creation.default.replication.factor=1",
        );
        let keys: Vec<String> = wrong.err().unwrap().into_iter().map(|problem| problem.key).collect();
        assert_eq!(keys, ["topic.creation.a.partitions", "topic.creation.default.partitions"]);
    }
}
