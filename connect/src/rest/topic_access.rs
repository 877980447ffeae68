//! Authorizes the topics that a connector's configuration names. The connector runs as the worker, so its creator must
//! be allowed to read or write everything that it could.

use regex::Regex;
use tidemill_access::{AclOperation, Denial, Permissions, ResourceType};
use tidemill_config::list_elements;
use tidemill_connect_api::{Config, Connector};

use crate::plugins::is_sink;
use crate::transforms::keys_with_prefix;

/// The routing transforms whose new topic name always starts like a template, and the key of that template.
const TEMPLATES: [(&str, &str); 3] = [
    ("RegexRouter", "replacement"),
    ("TimestampRouter", "topic.format"),
    ("ByLogicalTableRouter", "topic.replacement"),
];

/// A set of topics.
#[derive(Debug, PartialEq, Eq)]
enum TopicSet {
    Named(String),
    /// The empty prefix stands for all topics.
    Prefixed(String),
}

/// Checks that the caller may access every topic of a connector.
pub(super) fn check(
    permissions: &Permissions,
    connector: &dyn Connector,
    config: &Config,
) -> Result<(), Denial> {
    let require = |operation, topics: TopicSet| match topics {
        TopicSet::Named(name) => permissions.check(operation, ResourceType::Topic, &name),
        TopicSet::Prefixed(prefix) => permissions.check_prefix(operation, ResourceType::Topic, &prefix),
    };
    let mut written = named(config, "errors.deadletterqueue.topic.name");
    if is_sink(connector) {
        if let Some(group) = value(config, "consumer.override.group.id") {
            match group.contains("${") {
                true => permissions.check_prefix(AclOperation::Read, ResourceType::Group, ""),
                false => permissions.check(AclOperation::Read, ResourceType::Group, group),
            }?;
        }
        subscribed(config).into_iter().try_for_each(|topics| require(AclOperation::Read, topics))?;
    } else {
        written.extend(produced(config, |name| connector.keys().iter().any(|key| key.name == name)));
        written.extend(routed(config));
    }
    written.into_iter().try_for_each(|topics| require(AclOperation::Write, topics))
}

fn value<'a>(config: &'a Config, key: &str) -> Option<&'a str> {
    config.get(key).map(|value| value.trim()).filter(|value| !value.is_empty())
}

/// Returns the topics that a template can produce. A `$` starts a group reference or a config provider's variable.
fn prefix_of(template: &str) -> TopicSet {
    TopicSet::Prefixed(template.split(['$', '\\']).next().unwrap_or_default().to_owned())
}

fn named(config: &Config, key: &str) -> Vec<TopicSet> {
    match value(config, key) {
        // A variable can expand to a list.
        Some(list) if list.contains("${") => vec![TopicSet::Prefixed(String::new())],
        list => {
            list.into_iter().flat_map(list_elements).map(|name| TopicSet::Named(name.to_owned())).collect()
        }
    }
}

fn subscribed(config: &Config) -> Vec<TopicSet> {
    let mut topics = named(config, "topics");
    topics.extend(value(config, "topics.regex").map(|pattern| TopicSet::Prefixed(literal_prefix(pattern))));
    topics
}

/// Returns text that every match of a regular expression starts with.
fn literal_prefix(pattern: &str) -> String {
    // An invalid pattern could close the group that anchors it.
    if pattern.contains('|') || pattern.contains("${") || Regex::new(pattern).is_err() {
        return String::new();
    }
    let mut prefix = String::new();
    let mut characters = pattern.trim_start_matches('^').chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '\\' if characters.next_if_eq(&'.').is_some() => prefix.push('.'),
            'a'..='z' | 'A'..='Z' | '0'..='9' | '_' | '-' => prefix.push(character),
            // These make the previous character optional, also when they follow another quantifier.
            '?' | '*' | '{' | '+' => {
                prefix.pop();
                break;
            }
            _ => break,
        }
    }
    prefix
}

/// Returns the topics of a source before its transforms. `declares` tells which keys the connector reads.
fn produced(config: &Config, declares: impl Fn(&str) -> bool) -> Vec<TopicSet> {
    let keys = ["topic", "kafka.topic"].into_iter().filter(|key| declares(key));
    let mut topics: Vec<TopicSet> = keys.flat_map(|key| named(config, key)).collect();
    if let Some(prefix) = value(config, "topic.prefix").filter(|_| declares("topic.prefix")) {
        let or_default = |key: &str, default| config.get(key).map_or(default, |value| value.trim());
        let delimiter = if declares("topic.delimiter") { or_default("topic.delimiter", ".") } else { "" };
        topics.push(prefix_of(&format!("{prefix}{delimiter}")));
        if value(config, "heartbeat.interval.ms").is_some_and(|interval| interval != "0") {
            let heartbeat = or_default("topic.heartbeat.prefix", "__debezium-heartbeat");
            let name = format!("{heartbeat}{delimiter}{prefix}");
            topics.push(if name.contains('$') { prefix_of(&name) } else { TopicSet::Named(name) });
        }
    }
    if topics.is_empty() { vec![TopicSet::Prefixed(String::new())] } else { topics }
}

/// Returns the topics to which a source's transforms can route records.
fn routed(config: &Config) -> Vec<TopicSet> {
    let aliases = config.keys().filter_map(|key| key.strip_prefix("transforms.")?.strip_suffix(".type"));
    let of_transform = |alias: &str| {
        let keys = keys_with_prefix(config, &format!("transforms.{alias}."));
        let class = value(&keys, "type").unwrap_or_default();
        if class.contains("${") || value(&keys, "route.by.field").is_some() {
            return Some(prefix_of(""));
        }
        let key =
            TEMPLATES.iter().find(|(name, _)| class.rsplit('.').next() == Some(name)).map(|(_, key)| key);
        class.contains("Router").then(|| prefix_of(key.and_then(|key| value(&keys, key)).unwrap_or_default()))
    };
    aliases.filter_map(of_transform).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(pairs: &[(&str, &str)]) -> Config {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    fn prefixed(prefix: &str) -> TopicSet {
        TopicSet::Prefixed(prefix.to_owned())
    }

    #[test]
    fn a_pattern_needs_the_prefix_that_all_its_matches_share() {
        for (pattern, prefix) in [
            (r"^shop\..*", "shop."),
            ("shop.*", "shop"),
            ("shops?x", "shop"),
            ("shop|pay", ""),
            ("shop)?(.*", ""),
            ("(?i)shop", ""),
            (r"a\d", "a"),
        ] {
            assert_eq!(subscribed(&config(&[("topics.regex", pattern)])), [prefixed(prefix)], "{pattern}");
        }
        assert_eq!(subscribed(&config(&[("topics", "own${env:MORE}")])), [prefixed("")]);
    }

    #[test]
    fn a_key_that_the_connector_ignores_does_not_narrow_its_topics() {
        let given = config(&[("topic", "own"), ("topic.prefix", "shop")]);
        assert_eq!(produced(&given, |key| key != "topic"), [prefixed("shop.")]);
        assert_eq!(produced(&given, |key| key == "topic.prefix"), [prefixed("shop")]);
        assert_eq!(produced(&given, |_| false), [prefixed("")]);
    }

    #[test]
    fn a_router_needs_the_literal_start_of_its_template() {
        let transform = |class, key: &str, value| {
            routed(&config(&[("transforms.a.type", class), (&format!("transforms.a.{key}"), value)]))
        };
        assert_eq!(transform("RegexRouter", "replacement", "own.$1"), [prefixed("own.")]);
        assert_eq!(transform("TimestampRouter", "replacement", "own."), [prefixed("")]);
        assert_eq!(transform("EventRouter", "route.topic.replacement", "own."), [prefixed("")]);
        assert_eq!(transform("ExtractNewRecordState", "route.by.field", "target"), [prefixed("")]);
        assert_eq!(transform("MaskField$Value", "replacement", "x"), []);
    }
}
