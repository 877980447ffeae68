//! Validates the configuration of existing internal topics, like Kafka Streams' `InternalTopicManager`.

use tidemill_client::retention::Retention;
use tidemill_client::{AdminError, BlockingAdmin, ConfigDescription, ConfigResource, ErrorCode};
use tidemill_config::Settings;

use super::internal::{ADDITIONAL_RETENTION_MS, InternalTopic, unlimited_retention_command};
use crate::runtime::errors::kinds::StartError;
use crate::state::StoreKind;
use crate::topology::Topology;

const CLEANUP_POLICY: &str = "cleanup.policy";
const RETENTION_MS: &str = "retention.ms";
const TIMESTAMP_TYPE: &str = "message.timestamp.type";

/// Checks the configurations of internal topics, including pre-existing ones.
///
/// # Errors
/// [`StartError::InternalTopic`] or [`StartError::ShortRetention`] names the first topic that does not fit.
pub(super) fn check(
    admin: &BlockingAdmin,
    topics: &[InternalTopic],
    settings: &Settings<'_>,
) -> Result<(), StartError> {
    let names = topics.iter().map(|topic| topic.name.clone());
    for (name, found) in describe(admin, names)? {
        if let Some(topic) = topics.iter().find(|topic| topic.name == name) {
            if let Some(warning) = check_cleanup_policy(topic, found.value(CLEANUP_POLICY))? {
                tidemill_config::warn(&warning);
            }
            check_retention(topic, found.value(RETENTION_MS))?;
            let has_append_time = found.value(TIMESTAMP_TYPE) == Some("LogAppendTime");
            if has_append_time && topic.config(TIMESTAMP_TYPE).is_some() {
                tidemill_config::warn(&format_args!(
                    "topic {name} has {TIMESTAMP_TYPE}=LogAppendTime, which replaces event times, so windows and joins can be \
                     wrong. Run: tidemill topic alter {name} --config {TIMESTAMP_TYPE}=CreateTime"
                ));
            }
            if topic.is_purged && Retention::read(|key| found.value(key)).expires {
                tidemill_config::warn(&format_args!(
                    "the records of topic {name} do not expire by stream time alone, so a restore can lack open windows. Run: {}",
                    unlimited_retention_command(&name)
                ));
            }
            for (key, wanted) in topic.user_configs(settings) {
                if found.entries.iter().all(|entry| entry.name != key) {
                    let known = found.entries.iter().map(|entry| &entry.name);
                    tidemill_config::warn(&format_args!(
                        "topic {name}: {}",
                        tidemill_config::Warning::unknown(&key, known)
                    ));
                } else if let Some(found) = found.value(&key).filter(|found| *found != wanted) {
                    tidemill_config::warn(&format_args!(
                        "topic {name} exists with {key}={found}; {key}={wanted} applies only when a topic is created"
                    ));
                }
            }
        }
    }
    Ok(())
}

/// Warns about tables that are restored from a source topic whose retention or compaction can delete rows.
///
/// # Errors
/// [`StartError::Admin`] if the cluster does not respond.
pub(crate) fn check_source_changelogs(admin: &BlockingAdmin, topology: &Topology) -> Result<(), StartError> {
    let sources = topology.stores().iter().filter_map(|store| store.source.as_ref());
    for (topic, found) in describe(admin, sources.map(|source| source.topic.to_string()))? {
        let policy = found.value(CLEANUP_POLICY).unwrap_or_default();
        if policy != "compact" {
            tracing::warn!(
                topic,
                policy,
                "a table is restored from a source topic whose retention can delete rows: set its \
                 cleanup.policy to compact, or build the topology without reuse.ktable.source.topics"
            );
        } else if let Some(warning) = history_warning(topology, &topic, found.value("min.compaction.lag.ms"))
        {
            tidemill_config::warn(&warning);
        }
    }
    Ok(())
}

/// Returns a warning if a versioned table reuses a topic that is compacted within its history. A restore cannot find such
/// a loss once the lag has been raised.
fn history_warning(topology: &Topology, topic: &str, lag_ms: Option<&str>) -> Option<String> {
    let lag_ms: i64 = lag_ms?.parse().ok()?;
    let mut stores = topology.stores().iter();
    let store = stores.find(|store| store.source.as_ref().is_some_and(|source| *source.topic == *topic))?;
    let StoreKind::Versioned { history_ms } = store.kind else { return None };
    (lag_ms < history_ms).then(|| {
        format!(
            "store {} is restored from topic {topic}, whose compaction can remove versions of its history. Set the topic's \
             min.compaction.lag.ms to {history_ms} plus the longest delay of the events; a restore can lack versions for that \
             long afterwards",
            store.name
        )
    })
}

fn describe(
    admin: &BlockingAdmin,
    topics: impl Iterator<Item = String>,
) -> Result<Vec<(String, ConfigDescription)>, StartError> {
    let resources: Vec<ConfigResource> = topics.map(ConfigResource::topic).collect();
    if resources.is_empty() {
        return Ok(Vec::new());
    }
    let mut described = Vec::new();
    for (resource, description) in
        admin.describe_configs(&resources).map_err(StartError::admin("describe topics"))?
    {
        let description: Result<_, AdminError> = description;
        match description {
            // Just created from the same plan, so it needs no check.
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            Err(source) => return Err(StartError::admin("describe topics")(source)),
            Ok(description) => described.push((resource.name, description)),
        }
    }
    Ok(described)
}

/// A compacted changelog may gain or lose `delete`, with the returned warning. Any other difference can lose current records.
fn check_cleanup_policy(topic: &InternalTopic, found: Option<&str>) -> Result<Option<String>, StartError> {
    let wanted = topic.overrides.get(CLEANUP_POLICY).map(String::as_str).or(topic.config(CLEANUP_POLICY));
    let found_policies = sorted_policies(found);
    let wanted_policies = sorted_policies(wanted);
    if found_policies == wanted_policies {
        return Ok(None);
    }
    let name = &topic.name;
    let found = found.unwrap_or("unset");
    let wanted = wanted.unwrap_or("unset");
    if !(found_policies.contains(&"compact") && wanted_policies.contains(&"compact")) {
        let mismatch = format!(
            "its cleanup.policy is {found}, expected {wanted}; run `tidemill topic alter {name} --config cleanup.policy={wanted}`, \
             or choose the policy of a store's changelog with logging_enabled"
        );
        return Err(StartError::InternalTopic { topic: name.clone(), mismatch });
    }
    let effect = match found_policies.contains(&"delete") {
        true => "a restored store lacks the keys that were last written before the topic's retention",
        false => "expired records stay in the topic",
    };
    Ok(Some(format!(
        "topic {name} has cleanup.policy={found}, so {effect}; if that is intended, set the policy with logging_enabled"
    )))
}

fn sorted_policies(list: Option<&str>) -> Vec<&str> {
    let mut policies: Vec<&str> = list.unwrap_or_default().split(',').map(str::trim).collect();
    policies.sort_unstable();
    policies
}

/// Checks that a window changelog retains records at least as long as its store. The additional day is
/// optional.
fn check_retention(topic: &InternalTopic, found: Option<&str>) -> Result<(), StartError> {
    let milliseconds = |text: Option<&str>| text.and_then(|text| text.parse::<i64>().ok());
    let needed_ms =
        milliseconds(topic.config(RETENTION_MS)).map(|wanted_ms| wanted_ms - ADDITIONAL_RETENTION_MS);
    match (milliseconds(found), needed_ms) {
        // -1 means unlimited retention.
        (Some(found_ms), Some(needed_ms)) if (0..needed_ms).contains(&found_ms) => {
            Err(StartError::ShortRetention { topic: topic.name.clone(), found_ms, needed_ms })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::serde::string;
    use crate::{Consumed, Materialized, StreamsBuilder};

    #[test]
    fn a_source_topic_that_is_compacted_within_the_history_of_its_table_gets_a_warning() {
        let builder = StreamsBuilder::optimized();
        let stored = Materialized::named("versions").versioned(Duration::from_secs(1));
        drop(builder.table("prices", Consumed::with(string(), string()), stored));
        let topology = builder.build().unwrap();
        assert!(history_warning(&topology, "prices", Some("999")).unwrap().contains("to 1000 plus"));
        assert_eq!(history_warning(&topology, "prices", Some("1000")), None);
    }

    #[test]
    fn changelog_retention_must_cover_store_retention() {
        let retention_ms = (60_000 + ADDITIONAL_RETENTION_MS).to_string();
        let configs = vec![(RETENTION_MS, retention_ms)];
        let topic = InternalTopic {
            name: "app-counts-changelog".to_owned(),
            partitions: 1,
            configs,
            overrides: [].into(),
            is_purged: false,
        };
        let fits = |found| check_retention(&topic, Some(found)).is_ok();
        assert_eq!(["59999", "60000", "86460000", "-1"].map(fits), [false, true, true, true]);
        let repartition = InternalTopic { configs: vec![(RETENTION_MS, "-1".to_owned())], ..topic };
        assert!(check_retention(&repartition, Some("1000")).is_ok());
    }

    #[test]
    fn only_a_difference_in_compaction_is_rejected() {
        let configs = vec![(CLEANUP_POLICY, "compact,delete".to_owned())];
        let topic = InternalTopic {
            name: "app-counts-changelog".to_owned(),
            partitions: 1,
            configs,
            overrides: [].into(),
            is_purged: false,
        };
        assert!(check_cleanup_policy(&topic, Some("delete, compact")).is_ok());
        let refused = check_cleanup_policy(&topic, Some("delete")).unwrap_err().to_string();
        assert!(refused.contains("its cleanup.policy is delete, expected compact,delete"), "{refused}");
        assert!(refused.contains("topic alter") && !refused.contains("reset"), "{refused}");

        let table = InternalTopic { configs: vec![(CLEANUP_POLICY, "compact".to_owned())], ..topic.clone() };
        assert!(
            check_cleanup_policy(&table, Some("compact,delete")).unwrap().unwrap().contains("lacks the keys")
        );
        let repartition = InternalTopic { configs: vec![(CLEANUP_POLICY, "delete".to_owned())], ..topic };
        assert!(check_cleanup_policy(&repartition, Some("compact,delete")).is_err());
    }
}
