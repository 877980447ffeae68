//! Plans and creates repartition and changelog topics, with the names, partition counts and configurations of
//! Kafka Streams.
//!
//! A repartition topic has as many partitions as the largest source of the sub-topology that writes it, or as
//! the topics that it is joined with. A changelog has one partition per task. Existing topics must match the
//! plan and are never altered.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use tidemill_client::{AdminError, BlockingAdmin, ErrorCode, NewTopic, Properties, TopicPartition};
use tidemill_config::Settings;

use super::validation;
use crate::runtime::errors::kinds::StartError;
use crate::state::StoreKind;
use crate::task_id::TaskId;
use crate::topology::{NodeRole, SubTopology, TopicName, Topology};

/// How much longer than its store a window changelog keeps records: Kafka Streams'
/// `windowstore.changelog.additional.retention.ms`, one day.
pub(crate) const ADDITIONAL_RETENTION_MS: i64 = 24 * 60 * 60 * 1_000;
/// How often to poll the metadata until the brokers know the newly created internal topics.
const MAX_METADATA_POLLS: u32 = 100;
/// The same for source topics, which may be newly created or simply missing.
const MAX_SOURCE_METADATA_POLLS: u32 = 20;
const METADATA_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The segment size of repartition topics in Kafka Streams. Some services allow no smaller one.
pub(crate) const SMALL_SEGMENT_BYTES: &str = "52428800";
const FUTURE_TIMESTAMP_KEY: &str = "message.timestamp.after.max.ms";
/// The settings that a topic can do without, if the cluster forbids them and the user has not chosen them.
const OPTIONAL_KEYS: [&str; 3] = [FUTURE_TIMESTAMP_KEY, "retention.bytes", "segment.bytes"];

/// A planned repartition or changelog topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct InternalTopic {
    /// Its name on the cluster.
    pub(crate) name: String,
    /// Its partition count.
    pub(crate) partitions: i32,
    /// Its configuration.
    pub(crate) configs: Vec<(&'static str, String)>,
    /// The settings that the topology gives for this topic, which take precedence.
    pub(crate) overrides: Properties,
    /// Whether it is a window changelog whose expired records the application deletes.
    pub(crate) is_purged: bool,
}

/// Returns the command that keeps the broker from deleting the records of a topic.
pub(crate) fn unlimited_retention_command(topic: &str) -> String {
    format!("tidemill topic alter {topic} --config retention.ms=-1 --config retention.bytes=-1")
}

impl InternalTopic {
    /// Returns the settings to create it with: the defaults, then `topic.*`, then the topology's overrides.
    pub(super) fn creation_configs(&self, settings: &Settings<'_>) -> Properties {
        let mut configs: Properties =
            self.configs.iter().map(|(key, value)| ((*key).to_owned(), value.clone())).collect();
        configs.extend(self.user_configs(settings));
        for key in self.window_keys().filter(|key| !self.overrides.contains_key(*key)) {
            let default_ms: i64 = self.config(key).and_then(|value| value.parse().ok()).unwrap_or(i64::MAX);
            let additional_ms = settings.integer("windowstore.changelog.additional.retention.ms");
            configs.insert(
                key.to_owned(),
                (default_ms - ADDITIONAL_RETENTION_MS).saturating_add(additional_ms).to_string(),
            );
        }
        if self.is_purged {
            configs.insert("retention.ms".to_owned(), "-1".to_owned());
            configs.entry("retention.bytes".to_owned()).or_insert_with(|| "-1".to_owned());
        }
        configs
    }

    /// Returns the settings that the user chose for it.
    pub(super) fn user_configs(&self, settings: &Settings<'_>) -> Properties {
        let prefixed =
            settings.values().iter().filter_map(|(key, value)| Some((key.strip_prefix("topic.")?, value)));
        let prefixed = prefixed.filter(|(key, _)| self.window_keys().all(|derived| derived != *key));
        prefixed.map(|(key, value)| (key.to_owned(), value.clone())).chain(self.overrides.clone()).collect()
    }

    /// Returns the keys whose values are derived from the retention of a store.
    fn window_keys(&self) -> impl Iterator<Item = &'static str> {
        let keys = ["retention.ms", "min.compaction.lag.ms"].into_iter();
        keys.filter(|key| self.config(key).is_some_and(|value| value != "-1"))
    }

    /// Returns the default value of a topic configuration key.
    pub(crate) fn config(&self, key: &str) -> Option<&str> {
        self.configs.iter().find(|(other, _)| *other == key).map(|(_, value)| value.as_str())
    }
}

/// The partition counts and readers of the source topics, and the internal topics to create.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicPlan {
    /// The partitions of every topic that is read, by its name on the cluster.
    pub(crate) source_partitions: BTreeMap<String, i32>,
    /// The sub-topology that reads each of them.
    pub(crate) readers: BTreeMap<String, usize>,
    /// The topics to create.
    pub(crate) internal: Vec<InternalTopic>,
    /// Whether the task of partition 0 reads all partitions.
    pub(crate) has_one_task: bool,
}

/// Returns the user's topics that `topology` reads.
pub(crate) fn external_sources(topology: &Topology) -> Vec<String> {
    let topics = topology.nodes().iter().flat_map(|node| node.role.topics());
    topics.filter(|topic| matches!(topic, TopicName::External(_))).map(ToString::to_string).collect()
}

/// Plans the topics of `topology`, given the partitions of the user's topics.
///
/// # Errors
/// [`StartError::MissingTopics`] if one of the user's topics is not among them.
pub(crate) fn plan(
    topology: &Topology,
    application_id: &str,
    existing: &HashMap<String, i32>,
) -> Result<TopicPlan, StartError> {
    let missing: Vec<String> =
        external_sources(topology).into_iter().filter(|topic| !existing.contains_key(topic)).collect();
    if !missing.is_empty() {
        return Err(StartError::MissingTopics { topics: missing });
    }
    let mut planned = TopicPlan {
        source_partitions: BTreeMap::new(),
        readers: BTreeMap::new(),
        internal: Vec::new(),
        has_one_task: topology.epochs().is_some(),
    };
    for (number, sub_topology) in tasks_of(topology) {
        for topic in sub_topology.sources.iter().flat_map(|source| topics_of(topology, *source)) {
            let name = topic.resolve(application_id);
            if let (TopicName::External(_), Some(partitions)) = (topic, existing.get(&name)) {
                planned.source_partitions.insert(name.clone(), *partitions);
            }
            planned.readers.insert(name, number);
        }
    }
    plan_repartition_topics(topology, application_id, &mut planned);
    check_copartitioning(topology, application_id, &mut planned)?;
    for (number, sub_topology) in tasks_of(topology) {
        let partitions = planned.tasks_of(number);
        for store in
            sub_topology.stores.iter().map(|store| &topology.stores()[*store]).filter(|store| store.logged)
        {
            let name = store.changelog_topic(application_id);
            planned.internal.push(InternalTopic {
                name,
                partitions,
                configs: changelog_configs(store.kind),
                overrides: store.changelog_configs.clone(),
                is_purged: false,
            });
        }
    }
    Ok(planned)
}

/// Returns the sub-topologies that have tasks, with their numbers.
fn tasks_of(topology: &Topology) -> impl Iterator<Item = (usize, &SubTopology)> {
    topology.sub_topologies().iter().enumerate().filter(|(_, sub_topology)| !sub_topology.is_global)
}

fn topics_of(topology: &Topology, source: usize) -> &[TopicName] {
    topology.nodes()[source].role.topics()
}

/// Each round resolves one link of a chain of repartition topics, so one round per sub-topology suffices.
fn plan_repartition_topics(topology: &Topology, application_id: &str, planned: &mut TopicPlan) {
    for _ in topology.sub_topologies() {
        for (number, sub_topology) in tasks_of(topology) {
            let tasks = planned.tasks_of(number);
            for node in &sub_topology.nodes {
                let NodeRole::Sink { topic: Some(topic @ TopicName::Repartition { partitions, .. }), .. } =
                    &topology.nodes()[*node].role
                else {
                    continue;
                };
                let name = topic.resolve(application_id);
                let partitions = partitions.unwrap_or(tasks);
                if partitions > 0 && !planned.source_partitions.contains_key(&name) {
                    planned.source_partitions.insert(name.clone(), partitions);
                    planned.internal.push(InternalTopic {
                        name,
                        partitions,
                        configs: repartition_configs(),
                        overrides: Properties::new(),
                        is_purged: false,
                    });
                }
            }
        }
    }
}

/// Checks that joined topics have the same partition count. User topics determine it, and repartition topics
/// adopt it unless the user set their count.
fn check_copartitioning(
    topology: &Topology,
    application_id: &str,
    planned: &mut TopicPlan,
) -> Result<(), StartError> {
    for sources in topology.copartitioned() {
        let topics: Vec<&TopicName> =
            sources.iter().flat_map(|source| topics_of(topology, *source)).collect();
        let partitions_of = |planned: &TopicPlan, topic: &TopicName| {
            planned.source_partitions.get(&topic.resolve(application_id)).copied().unwrap_or(0)
        };
        let is_fixed =
            |topic: &&&TopicName| !matches!(topic, TopicName::Repartition { partitions: None, .. });
        let fixed: Vec<(String, i32)> = topics
            .iter()
            .filter(is_fixed)
            .map(|topic| (topic.resolve(application_id), partitions_of(planned, topic)))
            .collect();
        let widest = topics.iter().map(|topic| partitions_of(planned, topic)).max().unwrap_or(0);
        let wanted = fixed.first().map_or(widest, |(_, partitions)| *partitions);
        if fixed.iter().any(|(_, partitions)| *partitions != wanted) {
            return Err(StartError::NotCopartitioned { topics: fixed });
        }
        for topic in topics.iter().filter(|topic| !is_fixed(topic)) {
            let name = topic.resolve(application_id);
            if let Some(internal) = planned.internal.iter_mut().find(|internal| internal.name == name) {
                internal.partitions = wanted;
            }
            planned.source_partitions.insert(name, wanted);
        }
    }
    Ok(())
}

impl TopicPlan {
    /// Notes that the application deletes the expired records of a changelog.
    pub(crate) fn mark_purged(&mut self, changelog: &str) {
        for topic in self.internal.iter_mut().filter(|topic| topic.name == changelog) {
            topic.is_purged = true;
        }
    }

    /// Returns the topics that the application both writes and reads.
    pub(crate) fn repartition_topics(&self) -> BTreeSet<String> {
        let names = self.internal.iter().map(|topic| &topic.name);
        names.filter(|name| self.readers.contains_key(*name)).cloned().collect()
    }

    /// Returns the number of tasks of a sub-topology: the highest partition count of its source topics.
    pub(crate) fn tasks_of(&self, sub_topology: usize) -> i32 {
        let topics = self.readers.iter().filter(|(_, reader)| **reader == sub_topology);
        let widest =
            topics.filter_map(|(topic, _)| self.source_partitions.get(topic)).copied().max().unwrap_or(0);
        if self.has_one_task { widest.min(1) } else { widest }
    }

    /// Returns the task that reads a partition, or `None` if no source has its topic.
    pub(crate) fn task_of(&self, partition: &TopicPartition) -> Option<TaskId> {
        let sub_topology = *self.readers.get(&*partition.topic)?;
        Some(TaskId { sub_topology, partition: if self.has_one_task { 0 } else { partition.partition } })
    }
}

fn repartition_configs() -> Vec<(&'static str, String)> {
    vec![
        ("cleanup.policy", "delete".to_owned()),
        ("retention.ms", "-1".to_owned()),
        ("segment.bytes", SMALL_SEGMENT_BYTES.to_owned()),
        ("message.timestamp.type", "CreateTime".to_owned()),
    ]
}

fn changelog_configs(kind: StoreKind) -> Vec<(&'static str, String)> {
    let mut configs = vec![("message.timestamp.type", "CreateTime".to_owned())];
    match kind {
        StoreKind::KeyValue | StoreKind::Buffer => configs.push(("cleanup.policy", "compact".to_owned())),
        StoreKind::Versioned { history_ms } => {
            configs.push(("cleanup.policy", "compact".to_owned()));
            let lag_ms = history_ms.saturating_add(ADDITIONAL_RETENTION_MS);
            configs.push(("min.compaction.lag.ms", lag_ms.to_string()));
        }
        StoreKind::JoinWindow { retention_ms } => {
            // Several records of a key are kept: compaction would lose all but one.
            configs.push(("cleanup.policy", "delete".to_owned()));
            configs.push(("retention.ms", retention_ms.saturating_add(ADDITIONAL_RETENTION_MS).to_string()));
        }
        StoreKind::Window { retention_ms } | StoreKind::Session { retention_ms } => {
            configs.push(("cleanup.policy", "compact,delete".to_owned()));
            configs.push(("retention.ms", retention_ms.saturating_add(ADDITIONAL_RETENTION_MS).to_string()));
        }
    }
    configs
}

/// Returns the partitions of those of the topology's source topics that exist.
///
/// # Errors
/// [`StartError::Admin`] if the cluster does not respond.
pub(crate) fn partitions_of_sources(
    admin: &BlockingAdmin,
    topics: &[String],
) -> Result<HashMap<String, i32>, StartError> {
    wait_until_known(admin, topics, MAX_SOURCE_METADATA_POLLS)
}

/// Returns the partitions of those of `topics` that exist.
///
/// # Errors
/// [`StartError::Admin`] if the cluster does not respond.
fn partitions_of(admin: &BlockingAdmin, topics: &[String]) -> Result<HashMap<String, i32>, StartError> {
    let names: Vec<&str> = topics.iter().map(String::as_str).collect();
    let mut partitions = HashMap::new();
    if names.is_empty() {
        return Ok(partitions);
    }
    for (name, described) in admin.describe_topics(&names).map_err(StartError::admin("describe topics"))? {
        match described {
            Ok(topic) => {
                partitions.insert(name, i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX));
            }
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            Err(source) => {
                return Err(StartError::admin("describe topics")(source));
            }
        }
    }
    Ok(partitions)
}

/// Creates topics that accept any future timestamp: the event time of one input record must not stop its task.
///
/// Brokers before Kafka 3.6 have neither that key nor the limit, so a second request omits it. A topic that is still rejected is
/// created on its own, with the optional settings that the cluster accepts.
fn create(
    admin: &BlockingAdmin,
    topics: &[&InternalTopic],
    replication_factor: i16,
    settings: &Settings<'_>,
) -> Result<(), AdminError> {
    let limited = |topic: &&InternalTopic| NewTopic {
        replication_factor,
        configs: topic.creation_configs(settings),
        ..NewTopic::new(topic.name.clone(), topic.partitions)
    };
    let unlimited = |topic: &&InternalTopic| {
        let mut new = limited(topic);
        new.configs.entry(FUTURE_TIMESTAMP_KEY.to_owned()).or_insert_with(|| i64::MAX.to_string());
        new
    };
    let mut rejected = create_or_reject(admin, topics, unlimited)?;
    if !rejected.is_empty() {
        let count = rejected.len();
        rejected = create_or_reject(admin, &rejected, limited)?;
        if rejected.len() < count {
            tracing::warn!(
                "created internal topics without {FUTURE_TIMESTAMP_KEY}, which the cluster rejects"
            );
        }
    }
    for topic in &rejected {
        let mut required = unlimited(topic);
        let chosen = topic.user_configs(settings);
        let is_optional =
            |key: &String, _: &mut String| OPTIONAL_KEYS.contains(&key.as_str()) && !chosen.contains_key(key);
        let optional = required.configs.extract_if(.., is_optional).collect();
        admin.create_topic_with_defaults(required, &optional)?;
    }
    Ok(())
}

/// Creates topics with one request, and returns those whose settings the cluster rejects.
fn create_or_reject<'a>(
    admin: &BlockingAdmin,
    topics: &[&'a InternalTopic],
    new_topic: impl Fn(&&InternalTopic) -> NewTopic,
) -> Result<Vec<&'a InternalTopic>, AdminError> {
    let mut rejected = Vec::new();
    for (name, result) in admin.create_topics(topics.iter().map(new_topic).collect())? {
        let Err(error) = result else { continue };
        match error.code() {
            // Another instance created it first.
            Some(ErrorCode::TopicAlreadyExists) => {}
            Some(ErrorCode::InvalidConfig | ErrorCode::PolicyViolation) => {
                rejected.extend(topics.iter().copied().find(|topic| topic.name == name));
            }
            _ => return Err(error),
        }
    }
    Ok(rejected)
}

/// Creates the planned topics that do not exist and checks those that do. Returns the names of the former.
///
/// # Errors
/// [`StartError::InternalTopic`] or [`StartError::ShortRetention`] if an existing topic does not fit, [`StartError::Admin`] if
/// an admin request fails.
pub(crate) fn ensure(
    admin: &BlockingAdmin,
    topics: &[InternalTopic],
    replication_factor: i16,
    settings: &Settings<'_>,
) -> Result<Vec<String>, StartError> {
    let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
    let mut existing = partitions_of(admin, &names)?;
    let missing = Vec::from_iter(topics.iter().filter(|topic| !existing.contains_key(&topic.name)));
    if !missing.is_empty() {
        create(admin, &missing, replication_factor, settings)
            .map_err(StartError::admin("create internal topics"))?;
        existing = wait_until_known(admin, &names, MAX_METADATA_POLLS)?;
    }
    for topic in topics {
        if let Some(found) = existing.get(&topic.name)
            && *found != topic.partitions
        {
            let mismatch = format!("it has {found} partitions, expected {}", topic.partitions);
            return Err(StartError::InternalTopic { topic: topic.name.clone(), mismatch });
        }
    }
    validation::check(admin, topics, settings)?;
    Ok(missing.into_iter().map(|topic| topic.name.clone()).collect())
}

/// Returns the partition counts of topics, waiting for new ones: the controller knows them before the brokers
/// do.
fn wait_until_known(
    admin: &BlockingAdmin,
    names: &[String],
    max_polls: u32,
) -> Result<HashMap<String, i32>, StartError> {
    for _ in 0..max_polls {
        let known = partitions_of(admin, names)?;
        if known.len() == names.len() {
            return Ok(known);
        }
        std::thread::sleep(METADATA_POLL_INTERVAL);
    }
    partitions_of(admin, names)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::string;
    use crate::{Consumed, Grouped, Materialized, StreamsBuilder, TimeWindows};

    fn topology() -> Topology {
        let builder = StreamsBuilder::new();
        builder
            .stream("clicks", Consumed::with(string(), string()))
            .group_by(|_, page| page.clone(), Grouped::with(string(), string()).named("by-page"))
            .windowed_by(TimeWindows::of_size(Duration::from_secs(60)))
            .count(Materialized::named("a-minute"));
        builder.build().unwrap()
    }

    #[test]
    fn internal_topics_have_kafka_streams_names_partitions_and_configs() {
        let existing = HashMap::from([("clicks".to_owned(), 3)]);
        let planned = plan(&topology(), "app", &existing).unwrap();
        let [repartition, changelog] = &planned.internal[..] else { panic!("{planned:?}") };
        assert_eq!((repartition.name.as_str(), repartition.partitions), ("app-by-page-repartition", 3));
        assert_eq!((changelog.name.as_str(), changelog.partitions), ("app-a-minute-changelog", 3));
        assert!(changelog.configs.contains(&("cleanup.policy", "compact,delete".to_owned())));
        assert!(changelog.configs.contains(&("retention.ms", "86460000".to_owned())));
        assert!(repartition.configs.contains(&("retention.ms", "-1".to_owned())));
        assert_eq!((planned.tasks_of(0), planned.tasks_of(1)), (3, 3));
    }

    #[test]
    fn user_settings_reach_internal_topics_but_do_not_shorten_window_retention() {
        let given = [("topic.retention.ms", "5"), ("windowstore.changelog.additional.retention.ms", "1000")];
        let given = given.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let settings = crate::CONFIG_KEYS.read(&given).unwrap();
        let planned = plan(&topology(), "app", &HashMap::from([("clicks".to_owned(), 3)])).unwrap();
        let retention = |topic: &InternalTopic| topic.creation_configs(&settings)["retention.ms"].clone();
        assert_eq!(planned.internal.iter().map(retention).collect::<Vec<_>>(), ["5", "61000"]);
    }

    #[test]
    fn missing_source_topic_error_includes_its_name() {
        let error = plan(&topology(), "app", &HashMap::new()).unwrap_err();
        assert_eq!(error.to_string(), "source topics do not exist: clicks; create them first");
    }
}
