//! The grouped and windowed stream types, which are the input of aggregations.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use super::builder::GraphHandle;
use super::options::Materialized;
use super::repartition::Repartition;
use crate::record::Data;
use crate::serde::Serde;
use crate::topology::TopologyGraph;
use crate::windows::{SessionWindows, SlidingWindows, TimeWindows};

/// A stream whose records are grouped by key.
#[must_use = "grouping does nothing until an aggregation follows"]
pub struct KGroupedStream<K, V> {
    pub(super) graph: GraphHandle,
    pub(super) node: usize,
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    pub(super) sources: Rc<BTreeSet<usize>>,
    pub(super) key_changed: bool,
    /// The user's name of the repartition topic.
    pub(super) topic_name: Option<String>,
    /// The source of that topic, once there is one.
    pub(super) repartitioned: Rc<Cell<Option<usize>>>,
    pub(super) next_name: Option<String>,
}

/// The windows of a time-windowed stream.
#[derive(Debug, Clone, Copy)]
pub(super) enum TimeOrSliding {
    Time(TimeWindows),
    Sliding(SlidingWindows),
}

/// When a windowed aggregation emits results (KIP-825).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum EmitStrategy {
    /// With every update of a window.
    #[default]
    OnWindowUpdate,
    /// Once per window, when it closes.
    OnWindowClose,
}

/// A stream whose records are grouped by key and time window.
#[must_use = "windowing does nothing until an aggregation follows"]
pub struct TimeWindowedKStream<K, V> {
    pub(super) grouped: KGroupedStream<K, V>,
    pub(super) windows: TimeOrSliding,
    pub(super) emit: EmitStrategy,
}

/// A stream whose records are grouped by key and session.
#[must_use = "windowing does nothing until an aggregation follows"]
pub struct SessionWindowedKStream<K, V> {
    pub(super) grouped: KGroupedStream<K, V>,
    pub(super) windows: SessionWindows,
    pub(super) emit: EmitStrategy,
}

impl<K, V> Clone for KGroupedStream<K, V> {
    fn clone(&self) -> Self {
        Self {
            graph: Rc::clone(&self.graph),
            node: self.node,
            key: self.key.clone(),
            value: self.value.clone(),
            sources: Rc::clone(&self.sources),
            key_changed: self.key_changed,
            topic_name: self.topic_name.clone(),
            repartitioned: Rc::clone(&self.repartitioned),
            next_name: self.next_name.clone(),
        }
    }
}

/// The names of an aggregation.
pub(super) struct AggregationNames {
    pub(super) store: String,
    pub(super) node: String,
}

impl AggregationNames {
    /// Generates the missing names, in the same order as Kafka Streams.
    pub(super) fn new<A>(
        graph: &mut TopologyGraph,
        materialized: &Materialized<A>,
        name: Option<&str>,
        prefix: &str,
    ) -> Self {
        let store = materialized.name.clone().unwrap_or_else(|| graph.generate_store_name(prefix));
        Self { store, node: graph.name_or_generate(name, prefix) }
    }
}

/// Consumes a name index, as Kafka Streams does for a count with an explicit but unnamed `Materialized`.
pub(super) fn skip_number_of_count(graph: &mut TopologyGraph, materialized: &Materialized<i64>) {
    if materialized.is_explicit && materialized.name.is_none() {
        graph.generate_store_name("KSTREAM-AGGREGATE-");
    }
}

impl<K: Data, V: Data> KGroupedStream<K, V> {
    /// Names the node that the next aggregation adds, instead of a generated name (Java: `Named.as`).
    pub fn named(&self, name: &str) -> Self {
        Self { next_name: Some(name.to_owned()), ..self.clone() }
    }

    /// Returns the node whose output is partitioned by key, and its sources. If the key was changed, this
    /// adds a repartition topic, named by the user or after the store.
    pub(super) fn repartition_if_needed(
        &self,
        graph: &mut TopologyGraph,
        store_name: &str,
    ) -> (usize, Rc<BTreeSet<usize>>) {
        if !self.key_changed {
            return (self.node, Rc::clone(&self.sources));
        }
        // Aggregations share a repartition topic only if it is named.
        let existing = if self.topic_name.is_some() { self.repartitioned.get() } else { None };
        let repartition = Repartition {
            prefix: self.topic_name.clone().unwrap_or_else(|| store_name.to_owned()),
            key: self.key.clone(),
            value: self.value.clone(),
            partitions: None,
        };
        let source = repartition.add(graph, self.node, existing);
        self.repartitioned.set(Some(source));
        (source, Rc::new(BTreeSet::from([source])))
    }
}
