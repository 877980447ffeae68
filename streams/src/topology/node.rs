//! The parts of a topology: nodes, stores, and the topics between them.

use std::any::{Any, TypeId};
use std::fmt;
use std::sync::Arc;

use super::TopicPattern;
use crate::operator::{PartitionQueue, QueueError, RunProcessor, SourceRecord};
use crate::state::{Emission, OldValues, StateStore, StoreKind, StoreSerdes, StoreSetup};

/// A topic, by the name it has before the application's id is known.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum TopicName {
    /// A topic of the user.
    External(String),
    /// A topic between two sub-topologies: `<application.id>-<name>`, created by the application.
    Repartition {
        /// The name.
        name: String,
        /// How many partitions the user wants; otherwise as many as the topics that are read before it.
        partitions: Option<i32>,
    },
}

impl TopicName {
    /// Returns the name on the cluster.
    pub(crate) fn resolve(&self, application_id: &str) -> String {
        match self {
            Self::External(name) => name.clone(),
            Self::Repartition { name, .. } => format!("{application_id}-{name}"),
        }
    }
}

/// Prints the name without the application's id, as Kafka's `describe` does.
impl fmt::Display for TopicName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::External(name) | Self::Repartition { name, .. }) = self;
        formatter.write_str(name)
    }
}

/// What a node's processor may know when a task makes it.
pub(crate) struct NodeSetup<'a> {
    /// The `application.id`, which begins the names of internal topics.
    pub(crate) application_id: &'a str,
}

/// Makes the queue of one source partition.
pub(crate) type QueueFactory = Arc<dyn Fn() -> Box<dyn PartitionQueue> + Send + Sync>;
/// Makes the processor of one task's node.
pub(crate) type ProcessorFactory = Arc<dyn Fn(&NodeSetup<'_>) -> Box<dyn RunProcessor> + Send + Sync>;
/// Makes one task's store.
pub(crate) type StoreFactory = Arc<dyn Fn(StoreSetup) -> Box<dyn StateStore> + Send + Sync>;

/// What a node does.
#[derive(Clone)]
pub(crate) enum NodeRole {
    /// Reads topics.
    Source {
        /// The topics; none if there is a pattern for them.
        topics: Vec<TopicName>,
        /// The pattern.
        pattern: Option<TopicPattern>,
        /// Decodes and queues the records of one.
        queue: QueueFactory,
        /// The types of its records.
        types: TypeId,
    },
    /// Turns runs of records into others.
    Processor {
        /// Makes the processor.
        processor: ProcessorFactory,
        /// The stores it uses, as positions in the topology's list.
        stores: Vec<usize>,
    },
    /// Writes a topic.
    Sink {
        /// The topic; nothing if each record chooses its own.
        topic: Option<TopicName>,
        /// Makes the processor that encodes and sends.
        processor: ProcessorFactory,
    },
}

impl NodeRole {
    /// Returns the topics that a source names.
    pub(crate) fn topics(&self) -> &[TopicName] {
        match self {
            Self::Source { topics, .. } => topics,
            Self::Processor { .. } | Self::Sink { .. } => &[],
        }
    }

    /// Returns the pattern of a source that names no topics.
    pub(crate) fn pattern(&self) -> Option<&TopicPattern> {
        match self {
            Self::Source { pattern, .. } => pattern.as_ref(),
            Self::Processor { .. } | Self::Sink { .. } => None,
        }
    }
}

/// A node and its neighbours, which are positions in the topology's list of nodes.
#[derive(Clone)]
pub(crate) struct Node {
    /// Unique in the topology.
    pub(crate) name: String,
    /// What it does.
    pub(crate) role: NodeRole,
    /// Who forwards to it.
    pub(crate) parents: Vec<usize>,
    /// To whom it forwards, in the order in which they were added.
    pub(crate) children: Vec<usize>,
    /// Whether it keeps a global store: then it belongs to no task.
    pub(crate) is_global: bool,
    /// When Kafka Streams adds it, as the position of another node: its own, unless it is optimised.
    pub(crate) rank: usize,
    /// A store that belongs to it in Kafka Streams' eyes, and is used by the next node here.
    pub(crate) lent_store: Option<usize>,
    /// What it is called by whoever asks how many records went through it.
    pub(crate) label: Option<&'static str>,
}

impl Node {
    /// Returns the stores the node uses.
    pub(crate) fn stores(&self) -> &[usize] {
        match &self.role {
            NodeRole::Processor { stores, .. } => stores,
            NodeRole::Source { .. } | NodeRole::Sink { .. } => &[],
        }
    }
}

/// A topic of the user's from which a table is restored (`reuse.ktable.source.topics`).
#[derive(Clone)]
pub(crate) struct SourceChangelog {
    /// Its name.
    pub(crate) topic: Arc<str>,
    /// Makes a row of one of its records, as when that was processed.
    pub(crate) read: ReadRow,
}

/// Makes a row of a record, given the greatest event time before it; nothing of one that is dropped.
pub(crate) type ReadRow =
    Arc<dyn Fn(&SourceRecord<'_>, i64) -> Result<Option<SourceRow>, QueueError> + Send + Sync>;

/// A row as a changelog would have it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SourceRow {
    /// The serialised key.
    pub(crate) key: Vec<u8>,
    /// The serialised value; nothing deletes.
    pub(crate) value: Option<Vec<u8>>,
    /// The event time, milliseconds.
    pub(crate) timestamp: i64,
}

/// A store.
#[derive(Clone)]
pub(crate) struct StoreSpec {
    /// Unique in the topology.
    pub(crate) name: Arc<str>,
    /// Its kind.
    pub(crate) kind: StoreKind,
    /// Whether it is on disk, rather than in memory.
    pub(crate) persistent: bool,
    /// Whether it has a changelog topic of its own.
    pub(crate) logged: bool,
    /// Topic settings of that changelog.
    pub(crate) changelog_configs: tidemill_client::Properties,
    /// What it is restored from instead.
    pub(crate) source: Option<SourceChangelog>,
    /// When its updates are forwarded, unless the application's setting stands.
    pub(crate) emission: Option<Emission>,
    /// Whether its updates have the value before.
    pub(crate) old_values: OldValues,
    /// Whether every instance has all of it; then no task writes it.
    pub(crate) is_global: bool,
    /// Whether a global store is kept by a processor of the user's own; otherwise it is a copy of its topic.
    pub(crate) is_processed: bool,
    /// Makes it.
    pub(crate) factory: StoreFactory,
    /// Its [`StoreSerdes`](crate::state::StoreSerdes), for typed queries.
    pub(crate) serdes: Arc<dyn Any + Send + Sync>,
    /// For window stores, the size of the windows in milliseconds.
    pub(crate) window_size_ms: Option<i64>,
}

impl StoreSpec {
    /// Describes a store that `make` makes: logged, on disk, and forwarding every update unless something else is said.
    pub(crate) fn new<K: 'static, V: 'static, S: StateStore>(
        name: impl Into<Arc<str>>,
        kind: StoreKind,
        serdes: StoreSerdes<K, V>,
        make: fn(StoreSetup, StoreSerdes<K, V>) -> S,
    ) -> Self {
        let factory_serdes = serdes.clone();
        Self {
            name: name.into(),
            kind,
            persistent: true,
            logged: true,
            changelog_configs: tidemill_client::Properties::new(),
            source: None,
            emission: Some(Emission::EveryUpdate),
            old_values: OldValues::default(),
            is_global: false,
            is_processed: false,
            factory: Arc::new(move |setup| Box::new(make(setup, factory_serdes.clone()))),
            serdes: Arc::new(serdes),
            window_size_ms: None,
        }
    }

    /// Returns what it is called in the state directory: an offset of a source topic must not be taken for one of a changelog.
    pub(crate) fn kind_name(&self) -> &'static str {
        match (&self.source, self.kind) {
            (None, kind) => kind.name(),
            (Some(_), StoreKind::Versioned { .. }) => "topic-backed versioned",
            (Some(_), _) => "topic-backed key-value",
        }
    }

    /// Says whether there is a topic to restore it from.
    pub(crate) fn has_changelog(&self) -> bool {
        self.logged || self.source.is_some()
    }

    /// Returns the name of the topic to restore it from.
    pub(crate) fn changelog_topic(&self, application_id: &str) -> String {
        match &self.source {
            Some(source) => source.topic.to_string(),
            None => format!("{application_id}-{}-changelog", self.name),
        }
    }
}
