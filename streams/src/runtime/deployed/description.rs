//! Describes the stores and repartition topics of a topology, as far as the meaning of their data depends on it.
//!
//! The descriptions are stored, so the names of kinds and formats must stay the same in later releases.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::serde::StoredFormat;
use crate::state::StoreKind;
use crate::topology::{NodeRole, StoreSpec, TopicName, Topology};

pub(super) const VERSION: u32 = 1;

/// The topology with which an application was last started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DeployedTopology {
    version: u32,
    /// The output of [`Topology::describe`].
    pub description: String,
    /// The topics that its tasks read. A pattern is written between slashes.
    pub inputs: BTreeSet<String>,
    /// Its stores and repartition topics.
    pub state: Vec<DeployedState>,
    /// The state of earlier topologies that may still have data.
    pub orphaned: Vec<DeployedState>,
}

/// A store or a repartition topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DeployedState {
    /// The name, without the `application.id`.
    pub name: String,
    /// `key-value`, `window`, `session`, `join`, `versioned`, `buffer` or `repartition`.
    pub kind: String,
    /// Where its data outlives a process.
    pub storage: StateStorage,
    /// The internal topic with its data.
    pub topic: Option<String>,
    /// The size and the advance of its windows, in words.
    pub windows: Option<String>,
    /// The format of its keys, if the serde names one.
    pub key: Option<StoredFormat>,
    /// The format of its values, if the serde names one.
    pub value: Option<StoredFormat>,
    /// The number of the sub-topology that reads it.
    pub sub_topology: usize,
    /// The topics that feed it.
    pub inputs: BTreeSet<String>,
    /// The topics that it feeds.
    pub outputs: BTreeSet<String>,
    pub(super) has_generated_name: bool,
    /// The types of the table joins that feed it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) table_joins: Vec<String>,
    /// The number of table filters that feed it; `None` in a record without this field.
    #[serde(default)]
    pub(super) table_filters: Option<usize>,
    /// Whether a repartition topic feeds it; `None` in a record without this field.
    #[serde(default)]
    pub(super) is_repartitioned: Option<bool>,
}

/// Where the data of a store or repartition topic outlives a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum StateStorage {
    /// In a changelog topic.
    Changelog,
    /// In a repartition topic, until it is processed.
    Repartition,
    /// In the topic that the table reads.
    SourceTopic,
    /// Only in the state directory.
    LocalDisk,
    /// Nowhere: a global store is reloaded at each start, and a store in memory without a changelog starts empty.
    None,
}

impl DeployedTopology {
    pub(super) fn new(topology: &Topology, application_id: &str) -> Self {
        let mut state = Vec::new();
        for (number, part) in topology.sub_topologies().iter().enumerate() {
            let describer = Describer { topology, application_id, sub_topology: number };
            state.extend(part.sources.iter().filter_map(|source| describer.repartition_topic(*source)));
            state.extend(part.stores.iter().map(|store| describer.store(*store)));
        }
        Self {
            version: VERSION,
            description: topology.describe(),
            inputs: topology.inputs_of(topology.positions(|node| !node.is_global)),
            state,
            orphaned: Vec::new(),
        }
    }

    /// Returns whether a later topology need not be compared with `old`, which an earlier one had.
    pub(super) fn continues(&self, old: &DeployedState) -> bool {
        let is_kept = self.state.iter().any(|new| new.shares_data_with(old));
        match old.storage {
            StateStorage::Changelog | StateStorage::Repartition => is_kept,
            StateStorage::LocalDisk => is_kept || self.state.iter().any(|new| new.takes_over(old)),
            // Its data is restored from its source.
            StateStorage::SourceTopic | StateStorage::None => true,
        }
    }
}

impl DeployedState {
    /// Returns the subject of a message about it.
    pub(super) fn title(&self) -> String {
        match (self.storage, &self.topic) {
            (StateStorage::Repartition, Some(topic)) => format!("repartition topic {topic}"),
            _ => format!("store {}", self.name),
        }
    }

    /// Returns whether it holds the subscriptions of a foreign-key join, by the names that Kafka Streams defines.
    pub(super) fn is_subscription_store(&self) -> bool {
        self.name.ends_with("-subscription-store") || self.name.contains("-SUBSCRIPTION-STATE-STORE-")
    }

    pub(super) fn may_be_on_disk(&self) -> bool {
        !matches!(self.storage, StateStorage::Repartition | StateStorage::None)
    }

    /// Returns whether `self` is another store that reopens the rows of `other` on disk.
    pub(super) fn takes_over(&self, other: &Self) -> bool {
        self.name == other.name && self != other && self.may_be_on_disk() && other.may_be_on_disk()
    }

    /// Returns whether both keep their data in the same place.
    pub(super) fn shares_data_with(&self, other: &Self) -> bool {
        self.name == other.name && self.storage == other.storage
    }
}

/// Describes the state of one sub-topology.
struct Describer<'a> {
    topology: &'a Topology,
    application_id: &'a str,
    sub_topology: usize,
}

impl Describer<'_> {
    fn store(&self, store: usize) -> DeployedState {
        let spec = &self.topology.stores()[store];
        let storage = storage_of(spec);
        DeployedState {
            kind: spec.kind.name().to_owned(),
            storage,
            topic: (storage == StateStorage::Changelog).then(|| spec.changelog_topic(self.application_id)),
            windows: windows_of(spec),
            key: spec.formats.key.clone(),
            value: spec.formats.value.clone(),
            ..self.written_by(&spec.name, &self.topology.writers_of(store))
        }
    }

    fn repartition_topic(&self, source: usize) -> Option<DeployedState> {
        let NodeRole::Source { topics, formats, .. } = &self.topology.nodes()[source].role else {
            return None;
        };
        let [topic @ TopicName::Repartition { name, .. }] = topics.as_slice() else { return None };
        Some(DeployedState {
            kind: "repartition".to_owned(),
            storage: StateStorage::Repartition,
            topic: Some(topic.resolve(self.application_id)),
            key: formats.key.clone(),
            value: formats.value.clone(),
            ..self.written_by(name, &[source])
        })
    }

    /// Returns the name and the lineage of the state that the nodes `writers` fill.
    fn written_by(&self, name: &str, writers: &[usize]) -> DeployedState {
        DeployedState {
            name: name.to_owned(),
            kind: String::new(),
            storage: StateStorage::None,
            topic: None,
            windows: None,
            key: None,
            value: None,
            sub_topology: self.sub_topology,
            inputs: self.topology.inputs_of(writers.iter().copied()),
            outputs: writers.iter().flat_map(|node| self.topology.outputs_of(*node)).collect(),
            table_joins: self.topology.table_joins_before(writers),
            table_filters: Some(self.topology.table_filters_before(writers)),
            is_repartitioned: Some(self.topology.is_repartitioned_before(writers)),
            has_generated_name: self.topology.generated_names().iter().any(|generated| generated == name),
        }
    }
}

fn storage_of(spec: &StoreSpec) -> StateStorage {
    match spec {
        StoreSpec { is_global: true, .. } => StateStorage::None,
        StoreSpec { source: Some(_), .. } => StateStorage::SourceTopic,
        StoreSpec { logged: true, .. } => StateStorage::Changelog,
        StoreSpec { persistent: true, .. } => StateStorage::LocalDisk,
        _ => StateStorage::None,
    }
}

/// A window's key has only its start. Joins and sessions store whole times, so their windows may change.
fn windows_of(spec: &StoreSpec) -> Option<String> {
    let size_ms = spec.window_size_ms.filter(|_| matches!(spec.kind, StoreKind::Window { .. }))?;
    Some(match spec.window_advance_ms {
        Some(advance_ms) => format!("{size_ms} ms every {advance_ms} ms"),
        None => format!("{size_ms} ms"),
    })
}
