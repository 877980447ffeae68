//! Classifies how a connector's transforms change the topics of its records.

use tidemill_connect_api::Config;
use tidemill_connect_api::{Datum, Record};

use super::TransformChain;
use super::chain::{keys_with_prefix, names};

/// The dependence of a record's final topic on the record, from least to most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Routing {
    /// Records keep their topic.
    None,
    /// The final topic depends only on the original one.
    ByTopic,
    /// The records of one topic may go to several.
    ByRecord,
}

impl Routing {
    /// Classifies the transforms of a connector configuration.
    pub(crate) fn of(config: &Config) -> Self {
        let of_transform = |alias: &String| {
            let keys = keys_with_prefix(config, &format!("transforms.{alias}."));
            let class =
                keys.get("type").and_then(|class| class.trim().rsplit('.').next()).unwrap_or_default();
            match class {
                "EventRouter" | "TimestampRouter" => Self::ByRecord,
                "RegexRouter" | "ByLogicalTableRouter" => Self::ByTopic,
                _ if keys.get("route.by.field").is_some_and(|field| !field.trim().is_empty()) => {
                    Self::ByRecord
                }
                _ => Self::None,
            }
        };
        names(config, "transforms").iter().map(of_transform).max().unwrap_or(Self::None)
    }
}

/// Returns the topic to which the transforms of a [`Routing::ByTopic`] configuration send the records of `topic`.
pub(crate) fn routed_topic(config: &Config, topic: &str) -> String {
    let mut routers = config.clone();
    let mut aliases = names(config, "transforms");
    aliases.retain(|alias| {
        routers.insert("transforms".to_owned(), alias.clone());
        Routing::of(&routers) == Routing::ByTopic
    });
    routers.insert("transforms".to_owned(), aliases.join(","));
    let routed = TransformChain::new(&routers)
        .ok()
        .and_then(|mut chain| chain.apply(Record::new(topic.into(), Datum::NULL)).ok()?);
    routed.map_or_else(|| topic.to_owned(), |record| record.topic.to_string())
}
