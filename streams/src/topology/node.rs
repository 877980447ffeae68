//! The parts of a topology: nodes, stores, and the topics between them.

use std::any::{Any, TypeId};
use std::fmt;
use std::sync::Arc;

use super::TopicPattern;
use crate::operator::{PartitionQueue, QueueError, RunProcessor, SourceRecord};
use crate::serde::StoredFormat;
use crate::state::{Emission, OldValues, StateStore, StoreKind, StoreSerdes, StoreSetup};

/// A topic name, before the `application.id` prefix is applied.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum TopicName {
    /// A user topic.
    External(String),
    /// A topic between two sub-topologies: `<application.id>-<name>`, created by the application.
    Repartition {
        /// The name.
        name: String,
        /// The requested partition count. The default is that of the upstream source topics.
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

/// The settings that a task passes to a processor factory.
pub(crate) struct NodeSetup<'a> {
    /// The `application.id`, the prefix of internal topics.
    pub(crate) application_id: &'a str,
}

/// Creates the queue of one source partition.
pub(crate) type QueueFactory = Arc<dyn Fn() -> Box<dyn PartitionQueue> + Send + Sync>;
/// Creates the processor of one task's node.
pub(crate) type ProcessorFactory = Arc<dyn Fn(&NodeSetup<'_>) -> Box<dyn RunProcessor> + Send + Sync>;
/// Makes one task's store.
pub(crate) type StoreFactory = Arc<dyn Fn(StoreSetup) -> Box<dyn StateStore> + Send + Sync>;

/// The formats of the keys and values of a store or source.
#[derive(Clone)]
pub(crate) struct RecordFormats {
    pub(crate) key: Option<StoredFormat>,
    pub(crate) value: Option<StoredFormat>,
}

/// The kind of a node: source, processor or sink.
#[derive(Clone)]
pub(crate) enum NodeRole {
    /// Reads topics.
    Source {
        /// The topics; none if there is a pattern for them.
        topics: Vec<TopicName>,
        /// The pattern.
        pattern: Option<TopicPattern>,
        /// Creates the input queue for one topic.
        queue: QueueFactory,
        /// The types of its records.
        types: TypeId,
        /// The formats of its records.
        formats: Box<RecordFormats>,
    },
    /// Transforms runs of records.
    Processor {
        /// Creates the processor.
        processor: ProcessorFactory,
        /// The stores it uses, as positions in the topology's list.
        stores: Vec<usize>,
    },
    /// Writes a topic.
    Sink {
        /// The topic; `None` if it is chosen per record.
        topic: Option<TopicName>,
        /// Creates the processor that encodes and sends.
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
    pub(crate) role: NodeRole,
    /// The upstream nodes.
    pub(crate) parents: Vec<usize>,
    /// The downstream nodes, in the order in which they were added.
    pub(crate) children: Vec<usize>,
    /// Whether it updates a global store, in which case it belongs to no task.
    pub(crate) is_global: bool,
    /// The position at which Kafka Streams would add the node. It is the node's own position unless it is
    /// optimized.
    pub(crate) rank: usize,
    /// A store that Kafka Streams lists under this node, although here the next node uses it.
    pub(crate) lent_store: Option<usize>,
    /// The label for `Application::node_records`.
    pub(crate) label: Option<&'static str>,
    /// The type of the join of two tables that it belongs to: `inner`, `left` or `outer`. One node of each join has it.
    pub(crate) table_join: Option<&'static str>,
    pub(crate) is_table_filter: bool,
    /// Whether it forwards a run as one record, so that the nodes below it have no use for shorter runs.
    pub(crate) forms_batches: bool,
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

/// A source topic that serves as the changelog of its table (`reuse.ktable.source.topics`).
#[derive(Clone)]
pub(crate) struct SourceChangelog {
    /// Its name.
    pub(crate) topic: Arc<str>,
    /// Converts a record into a row, in the same way as during processing.
    pub(crate) read: ReadRow,
}

/// Converts a record into a row, given the partition time before it; `None` if the record is dropped.
pub(crate) type ReadRow =
    Arc<dyn Fn(&SourceRecord<'_>, i64) -> Result<Option<SourceRow>, QueueError> + Send + Sync>;

/// A row in changelog form.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SourceRow {
    /// The serialized key.
    pub(crate) key: Vec<u8>,
    /// The serialized value; `None` is a tombstone.
    pub(crate) value: Option<Vec<u8>>,
    /// The event time, milliseconds.
    pub(crate) timestamp: i64,
}

/// The definition of a state store.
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
    /// The source topic that replaces the changelog, if any.
    pub(crate) source: Option<SourceChangelog>,
    /// The store that holds its entries, if it has neither a place in the backend nor a changelog.
    pub(crate) host: Option<StoreHost>,
    /// When its updates are forwarded; `None` uses the application's setting.
    pub(crate) emission: Option<Emission>,
    /// Whether its updates include the previous value.
    pub(crate) old_values: OldValues,
    /// Whether it is a global store, which ordinary tasks only read.
    pub(crate) is_global: bool,
    /// Whether a user processor updates the global store; otherwise it is a copy of its topic.
    pub(crate) is_processed: bool,
    /// Creates the store for a task.
    pub(crate) factory: StoreFactory,
    /// Its [`StoreSerdes`](crate::state::StoreSerdes), for typed queries.
    pub(crate) serdes: Arc<dyn Any + Send + Sync>,
    /// For window stores, the size of the windows in milliseconds.
    pub(crate) window_size_ms: Option<i64>,
    /// For tumbling and hopping windows, the time between their starts in milliseconds.
    pub(crate) window_advance_ms: Option<i64>,
    /// Whether the user's processors use it, any of which may write it.
    pub(crate) is_for_processors: bool,
    /// The formats of its serdes.
    pub(crate) formats: RecordFormats,
}

/// The place of an embedded store in another key-value store.
#[derive(Clone)]
pub(crate) struct StoreHost {
    /// The position of the other store in the topology's list.
    pub(crate) store: usize,
    /// Precedes each key of the embedded store, and no other key of the host.
    pub(crate) key_prefix: Vec<u8>,
}

impl StoreSpec {
    /// Defines a store that `make` creates. By default it is logged, on disk if possible, and forwards every update.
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
            persistent: cfg!(feature = "rocksdb"),
            logged: true,
            changelog_configs: tidemill_client::Properties::new(),
            source: None,
            host: None,
            emission: Some(Emission::EveryUpdate),
            old_values: OldValues::default(),
            is_global: false,
            is_processed: false,
            factory: Arc::new(move |setup| Box::new(make(setup, factory_serdes.clone()))),
            formats: RecordFormats { key: serdes.key.stored_format(), value: serdes.value.stored_format() },
            serdes: Arc::new(serdes),
            window_advance_ms: None,
            is_for_processors: false,
            window_size_ms: None,
        }
    }

    /// Returns the kind as recorded in the state directory. Source-topic stores have their own kinds, so that
    /// their offsets are never mistaken for changelog offsets.
    pub(crate) fn kind_name(&self) -> &'static str {
        match (&self.source, self.kind) {
            (None, kind) => kind.name(),
            (Some(_), StoreKind::Versioned { .. }) => "topic-backed versioned",
            (Some(_), _) => "topic-backed key-value",
        }
    }

    /// Returns whether there is a topic to restore it from.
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
