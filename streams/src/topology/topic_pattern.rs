//! Sources that subscribe to topics by regular expression.
//!
//! A running application resolves the patterns repeatedly. Each resolution yields a copy of the topology
//! whose sources list the matching topics by name.

use std::fmt;

use regex::Regex;

use super::node::{Node, NodeRole, TopicName};
use super::{Topology, TopologyError};

/// A regular expression that must match the whole topic name.
#[derive(Debug, Clone)]
pub(crate) struct TopicPattern {
    text: String,
    whole: Regex,
}

impl TopicPattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// [`TopologyError::InvalidPattern`] if it is not a valid regular expression.
    pub(crate) fn new(pattern: &str) -> Result<Self, TopologyError> {
        let whole = Regex::new(&tidemill_text::whole_pattern(pattern));
        let invalid = |reason: regex::Error| TopologyError::InvalidPattern {
            pattern: pattern.to_owned(),
            reason: reason.to_string(),
        };
        Ok(Self { text: pattern.to_owned(), whole: whole.map_err(invalid)? })
    }

    /// Returns whether the pattern matches the whole name.
    pub(crate) fn matches(&self, topic: &str) -> bool {
        self.whole.is_match(topic)
    }
}

/// Patterns are compared by their text, as in Kafka Streams.
impl PartialEq for TopicPattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl fmt::Display for TopicPattern {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

/// Returns a topic that two sources read, or their common pattern. An overlap of two different patterns is
/// only detected once a matching topic exists.
pub(super) fn read_by_both(one: &NodeRole, other: &NodeRole) -> Option<String> {
    let reads = |role: &NodeRole, topic: &TopicName| {
        let is_matched = |name: &str| role.pattern().is_some_and(|pattern| pattern.matches(name));
        role.topics().contains(topic) || matches!(topic, TopicName::External(name) if is_matched(name))
    };
    if let Some(pattern) = one.pattern()
        && other.pattern() == Some(pattern)
    {
        return Some(pattern.to_string());
    }
    let of_one = one.topics().iter().find(|topic| reads(other, topic));
    let topic = of_one.or_else(|| other.topics().iter().find(|topic| reads(one, topic)));
    topic.map(ToString::to_string)
}

impl Topology {
    /// Returns the patterns of all sources.
    pub(crate) fn patterns(&self) -> impl Iterator<Item = &TopicPattern> {
        self.nodes().iter().filter_map(|node| node.role.pattern())
    }

    /// Returns the source that reads a topic, given by its name on the cluster. Patterns do not match the application's own topics.
    ///
    /// # Errors
    /// [`TopologyError::TopicReadTwice`] if the patterns of two sources match it.
    pub(crate) fn source_of(
        &self,
        application_id: &str,
        topic: &str,
    ) -> Result<Option<usize>, TopologyError> {
        let names_it =
            |node: &Node| node.role.topics().iter().any(|name| name.resolve(application_id) == topic);
        if let Some(source) = self.nodes().iter().position(names_it) {
            return Ok(Some(source));
        }
        let matches_it = |node: &Node| node.role.pattern().is_some_and(|pattern| pattern.matches(topic));
        let mut matching = (0..self.nodes().len()).filter(|source| matches_it(&self.nodes()[*source]));
        // The topology's record and the backup of the offsets have such names too.
        let is_own =
            topic.starts_with(&format!("{application_id}-tidemill-")) && topic.ends_with("-changelog");
        let is_changelog =
            || is_own || self.stores().iter().any(|store| store.changelog_topic(application_id) == topic);
        match (matching.next(), matching.next()) {
            (Some(_), _) if is_changelog() => Ok(None),
            (_, Some(_)) => Err(TopologyError::TopicReadTwice { topic: topic.to_owned() }),
            (source, None) => Ok(source),
        }
    }

    /// Returns a copy in which each pattern source lists the `existing` topics that it matches.
    ///
    /// # Errors
    /// [`TopologyError::TopicReadTwice`] if the patterns of two sources match the same topic.
    pub(crate) fn with_topics<'a>(
        &self,
        application_id: &str,
        existing: impl Iterator<Item = &'a str>,
    ) -> Result<Self, TopologyError> {
        if self.patterns().next().is_none() {
            return Ok(self.clone());
        }
        let mut parts = self.parts();
        for topic in existing {
            let Some(source) = self.source_of(application_id, topic)? else { continue };
            if let NodeRole::Source { topics, pattern: Some(_), .. } = &mut parts.nodes[source].role {
                topics.push(TopicName::External(topic.to_owned()));
            }
        }
        Ok(self.with_parts(parts))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::string;
    use crate::{Consumed, Grouped, Materialized, StreamsBuilder};

    #[test]
    fn pattern_matches_whole_names_and_excludes_internal_topics() {
        let builder = StreamsBuilder::new();
        builder
            .stream_pattern("app-.*|b", Consumed::with(string(), string()))
            .group_by(|_, word| word.clone(), Grouped::with(string(), string()).named("by-word"))
            .count(Materialized::named("counts"));
        let topology = builder.build().unwrap();
        let existing = ["b", "bb", "app-x", "app-counts-changelog", "app-by-word-repartition"];
        let matched = topology.with_topics("app", existing.into_iter()).unwrap();
        assert_eq!(
            matched.nodes()[0].role.topics(),
            ["b", "app-x"].map(|name| TopicName::External(name.to_owned()))
        );
        assert_eq!(matched.describe(), topology.describe());
    }

    #[test]
    fn topic_matched_by_two_patterns_is_rejected() {
        let builder = StreamsBuilder::new();
        for pattern in ["a.*", ".*b"] {
            builder.stream_pattern(pattern, Consumed::with(string(), string())).for_each(|_, _| {});
        }
        let topology = builder.build().unwrap();
        assert_eq!([topology.source_of("app", "a"), topology.source_of("app", "c")], [Ok(Some(0)), Ok(None)]);
        let refused = topology.with_topics("app", ["a", "ab"].into_iter()).unwrap_err();
        assert_eq!(refused, TopologyError::TopicReadTwice { topic: "ab".to_owned() });
    }
}
