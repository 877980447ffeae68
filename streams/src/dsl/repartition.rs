//! Repartition topics: they bring the records of one key together after keys were changed.
//!
//! Node and topic names are those of Kafka Streams. It uses up three numbers of generated names each time a repartition
//! topic might be added, whatever the names and whether the topic is there already. Records without key are dropped in
//! front of the topic, unless a left or outer join follows, which makes something of them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::operators::Sink;
use super::roles::{source_role, stateless_role};
use crate::operator::{SourceSerdes, erased};
use crate::record::{Data, Record};
use crate::serde::Serde;
use crate::topology::{NodeRole, TopicName, TopologyError, TopologyGraph};

/// A repartition topic that may be added behind a node.
pub(super) struct Repartition<K, V> {
    /// What the names of its topic and nodes begin with.
    pub(super) prefix: String,
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    /// The number of partitions, if it is not to follow from the topics that are read before.
    pub(super) partitions: Option<i32>,
}

impl<K: Data, V: Data> Repartition<K, V> {
    /// Adds the topic behind `parent`, unless there is one already that can be shared; returns its source.
    ///
    /// A missing serde is reported to the graph.
    pub(super) fn add(self, graph: &mut TopologyGraph, parent: usize, existing: Option<usize>) -> usize {
        let existing = existing.or_else(|| graph.shared_repartition(parent));
        let is_optimized = graph.is_optimized_behind(parent);
        let source = self.add_own(graph, parent, existing, is_optimized);
        graph.note_repartition(parent, source);
        source
    }

    /// Adds filter, sink and source behind `parent`, unless there is a source already; returns the source. Kafka Streams makes
    /// an optimised topic anew, under other names and at once.
    ///
    /// A missing serde is reported to the graph.
    pub(super) fn add_own(
        self,
        graph: &mut TopologyGraph,
        parent: usize,
        existing: Option<usize>,
        is_optimized: bool,
    ) -> usize {
        let topic = if self.prefix.ends_with("-repartition") {
            self.prefix.clone()
        } else {
            format!("{}-repartition", self.prefix)
        };
        let generated =
            ["KSTREAM-SINK-", "KSTREAM-FILTER-", "KSTREAM-SOURCE-"].map(|prefix| graph.generate_name(prefix));
        if let Some(source) = existing {
            return source;
        }
        let [sink_name, filter_name, source_name] = if is_generated(&self.prefix) && !is_optimized {
            generated
        } else {
            ["sink", "filter", "source"].map(|part| format!("{topic}-{part}"))
        };
        let (Some(key), Some(value)) = (self.key, self.value) else {
            graph.report(TopologyError::NoSerde { node: sink_name, part: "keys and values" });
            return parent;
        };
        let passes = Arc::new(AtomicBool::new(false));
        let (node_passes, keys) = (Arc::clone(&passes), Arc::clone(&key));
        let role = stateless_role(move |mut run: Vec<Record<K, V>>| {
            run.retain(|record| node_passes.load(Ordering::Relaxed) || !keys.is_null(&record.key));
            run
        });
        let filter = graph.add_node(filter_name, role, &[parent]);
        graph.filter_null_keys(filter, passes);
        let topic = TopicName::Repartition { name: topic, partitions: self.partitions };
        let source = add_topic(graph, topic, [sink_name, source_name], filter, (key, value));
        if is_optimized {
            (filter..=source).for_each(|node| graph.rank_with(node, parent));
        }
        source
    }
}

/// Adds a sink behind `parent` and the source that reads what it wrote; returns the source.
pub(super) fn add_topic<K: Data, V: Data>(
    graph: &mut TopologyGraph,
    topic: TopicName,
    [sink_name, source_name]: [String; 2],
    parent: usize,
    (key, value): (Arc<dyn Serde<K>>, Arc<dyn Serde<V>>),
) -> usize {
    let serdes = SourceSerdes { key: Arc::clone(&key), value: Arc::clone(&value), extractor: None };
    let sink_topic = topic.clone();
    let processor = Arc::new(move |setup: &crate::topology::NodeSetup<'_>| {
        let topic = sink_topic.resolve(setup.application_id);
        erased(Sink::new(topic, Arc::clone(&key), Arc::clone(&value)))
    });
    graph.add_node(sink_name, NodeRole::Sink { topic: Some(topic.clone()), processor }, &[parent]);
    graph.add_node(source_name, source_role(vec![topic], serdes), &[])
}

/// Says whether a name looks like a generated one of a stream's node or store, in Kafka Streams' eyes: then its number does not
/// belong into other names.
fn is_generated(name: &str) -> bool {
    let number = name.rsplit_once('-').map(|(_, number)| number);
    name.starts_with("KSTREAM")
        && number.is_some_and(|number| number.len() == 10 && number.bytes().all(|byte| byte.is_ascii_digit()))
}
