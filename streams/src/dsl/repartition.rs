//! Adds repartition topics, which partition a stream by its new key.
//!
//! Node and topic names match those of Kafka Streams, which consumes three name indexes whenever it might add
//! a repartition topic, even if the topic is named or already exists. Records with null keys are dropped
//! before the topic, unless a downstream left or outer join processes them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::operators::Sink;
use super::roles::{source_role, stateless_role};
use crate::operator::{SourceSerdes, erased};
use crate::record::{Data, Record};
use crate::serde::Serde;
use crate::topology::{NodeRole, TopicName, TopologyError, TopologyGraph};

/// The definition of a repartition topic.
pub(super) struct Repartition<K, V> {
    /// The name prefix of its topic and nodes.
    pub(super) prefix: String,
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    /// The partition count; `None` derives it from the upstream source topics.
    pub(super) partitions: Option<i32>,
}

impl<K: Data, V: Data> Repartition<K, V> {
    /// Adds the topic after `parent`, or reuses a shareable one, and returns its source.
    ///
    /// A missing serde is reported to the graph.
    pub(super) fn add(self, graph: &mut TopologyGraph, parent: usize, existing: Option<usize>) -> usize {
        let existing = existing.or_else(|| graph.shared_repartition(parent));
        let is_optimized = graph.is_optimized_after(parent);
        let source = self.add_own(graph, parent, existing, is_optimized);
        graph.note_repartition(parent, source);
        source
    }

    /// Adds the filter, sink and source after `parent`, unless `existing` is given, and returns the source.
    /// `is_optimized` reproduces the names and order of a topic that the Kafka Streams optimizer recreates.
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
        let node_passes = Arc::clone(&passes);
        let keys = Arc::clone(&key);
        let role = stateless_role(move |mut run: Vec<Record<K, V>>| {
            run.retain(|record| node_passes.load(Ordering::Relaxed) || !keys.is_null(&record.key));
            run
        });
        let filter = graph.add_node(filter_name, role, &[parent]);
        graph.filter_null_keys(filter, passes);
        let topic = TopicName::Repartition { name: topic, partitions: self.partitions };
        let source = RepartitionNodes { topic, sink_name, source_name }.add(graph, filter, key, value);
        if is_optimized {
            (filter..=source).for_each(|node| graph.rank_with(node, parent));
        }
        source
    }
}

/// The sink that writes a repartition topic and the source that reads it.
pub(super) struct RepartitionNodes {
    pub(super) topic: TopicName,
    pub(super) sink_name: String,
    pub(super) source_name: String,
}

impl RepartitionNodes {
    /// Adds the sink after `parent`, then the source, and returns the source.
    pub(super) fn add<K: Data, V: Data>(
        self,
        graph: &mut TopologyGraph,
        parent: usize,
        key: Arc<dyn Serde<K>>,
        value: Arc<dyn Serde<V>>,
    ) -> usize {
        let Self { topic, sink_name, source_name } = self;
        let serdes = SourceSerdes { key: Arc::clone(&key), value: Arc::clone(&value), extractor: None };
        let sink_topic = topic.clone();
        let processor = Arc::new(move |setup: &crate::topology::NodeSetup<'_>| {
            let topic = sink_topic.resolve(setup.application_id);
            erased(Sink::new(topic, Arc::clone(&key), Arc::clone(&value)))
        });
        graph.add_node(sink_name, NodeRole::Sink { topic: Some(topic.clone()), processor }, &[parent]);
        graph.add_node(source_name, source_role(vec![topic], serdes), &[])
    }
}

/// Returns whether Kafka Streams would treat a name as generated, in which case it does not derive node names
/// from it.
fn is_generated(name: &str) -> bool {
    let number = name.rsplit_once('-').map(|(_, number)| number);
    name.starts_with("KSTREAM")
        && number.is_some_and(|number| number.len() == 10 && number.bytes().all(|byte| byte.is_ascii_digit()))
}
