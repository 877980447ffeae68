//! [`KStream`], a stream of independent records, and the helpers that its operators share.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use super::builder::GraphHandle;
use super::repartition::Repartition;
use super::roles::stateless_role;
use crate::record::{Data, Record};
use crate::serde::Serde;
use crate::state::StoreSerdes;

/// A stream of records with keys `K` and values `V`. Each method adds a node to the topology; nothing runs yet.
///
/// Nullable keys and values have `Option` types.
#[must_use = "a stream does nothing until an operator ends it, such as `to`"]
pub struct KStream<K, V> {
    pub(super) graph: GraphHandle,
    pub(super) node: usize,
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    /// The source nodes that determine its partitioning.
    pub(super) sources: Rc<BTreeSet<usize>>,
    /// Whether the key may have changed, so that grouping or joining requires a repartition.
    pub(super) key_changed: bool,
    /// The source of the repartition topic that a join added for this stream.
    pub(super) repartitioned: Rc<Cell<Option<usize>>>,
    pub(super) next_name: Option<String>,
}

/// The key and value serdes, if known.
pub(super) struct KnownSerdes<K, V> {
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
}

impl<K, V> KnownSerdes<K, V> {
    pub(super) fn none() -> Self {
        Self { key: None, value: None }
    }

    /// Returns the serdes of a store, or `None` unless both are known.
    pub(super) fn for_store(&self) -> Option<StoreSerdes<K, V>> {
        Some(StoreSerdes { key: self.key.clone()?, value: self.value.clone()? })
    }
}

impl<K, V> Clone for KStream<K, V> {
    fn clone(&self) -> Self {
        Self {
            graph: Rc::clone(&self.graph),
            node: self.node,
            key: self.key.clone(),
            value: self.value.clone(),
            sources: Rc::clone(&self.sources),
            key_changed: self.key_changed,
            repartitioned: Rc::clone(&self.repartitioned),
            next_name: self.next_name.clone(),
        }
    }
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Creates the output stream of `node`, which is partitioned by key.
    pub(super) fn new(
        graph: GraphHandle,
        node: usize,
        serdes: KnownSerdes<K, V>,
        sources: Rc<BTreeSet<usize>>,
    ) -> Self {
        Self {
            graph,
            node,
            key: serdes.key,
            value: serdes.value,
            sources,
            key_changed: false,
            repartitioned: Rc::default(),
            next_name: None,
        }
    }

    /// Creates the output stream of a source node.
    pub(super) fn of_source(graph: GraphHandle, source: usize, serdes: KnownSerdes<K, V>) -> Self {
        Self::new(graph, source, serdes, Rc::new(BTreeSet::from([source])))
    }

    /// Names the node that the next operator adds, instead of a generated name (Java: `Named.as`).
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, serde::string};
    /// let builder = StreamsBuilder::new();
    /// let words = builder.stream("words", Consumed::with(string(), string()));
    /// words.named("long-words").filter(|_, word| word.len() > 8).to("long", Produced::inherited());
    /// assert!(builder.build()?.describe().contains("Processor: long-words (stores: [])"));
    /// # Ok::<(), tidemill_streams::TopologyError>(())
    /// ```
    pub fn named(&self, name: &str) -> Self {
        Self { next_name: Some(name.to_owned()), ..self.clone() }
    }

    /// Sets the key serde. After a key change, [`to_table`](Self::to_table) and joins need one.
    pub fn key_serde(&self, serde: impl Serde<K>) -> Self {
        Self { key: Some(Arc::new(serde)), ..self.clone() }
    }

    /// Labels the last operator for [`Application::node_records`](crate::Application::node_records). The
    /// names of nodes, topics and stores are not affected.
    pub fn counted_as(self, label: &'static str) -> Self {
        self.graph.borrow_mut().label_node(self.node, label);
        self
    }

    /// Adds a node that applies `transform` to every run and returns its position.
    pub(super) fn add_stateless<K2, V2, F>(&self, prefix: &str, transform: F) -> usize
    where
        K2: Data,
        V2: Data,
        F: Fn(Vec<Record<K, V>>) -> Vec<Record<K2, V2>> + Send + Sync + 'static,
    {
        let mut graph = self.graph.borrow_mut();
        let name = graph.name_or_generate(self.next_name.as_deref(), prefix);
        graph.add_node(name, stateless_role(transform), &[self.node])
    }

    /// Returns the output stream of `node`, which preserves keys.
    pub(super) fn with_node<V2: Data>(
        &self,
        node: usize,
        value: Option<Arc<dyn Serde<V2>>>,
    ) -> KStream<K, V2> {
        let graph = Rc::clone(&self.graph);
        let sources = Rc::clone(&self.sources);
        let stream = KStream::new(graph, node, KnownSerdes { key: self.key.clone(), value }, sources);
        KStream { key_changed: self.key_changed, ..stream }
    }

    /// Returns the output stream of `node`, which changes keys.
    pub(super) fn with_new_keys<K2: Data, V2: Data>(
        &self,
        node: usize,
        value: Option<Arc<dyn Serde<V2>>>,
    ) -> KStream<K2, V2> {
        let graph = Rc::clone(&self.graph);
        let sources = Rc::clone(&self.sources);
        graph.borrow_mut().note_new_keys(node);
        KStream { key_changed: true, ..KStream::new(graph, node, KnownSerdes { key: None, value }, sources) }
    }

    /// Returns this stream partitioned by key for a join, repartitioning it if necessary. `name` is the
    /// user's name for the repartition topic.
    pub(super) fn copartitioned(
        &self,
        name: Option<String>,
        key: Option<Arc<dyn Serde<K>>>,
        value: Option<Arc<dyn Serde<V>>>,
    ) -> Self {
        if !self.key_changed {
            return self.clone();
        }
        let key = key.or_else(|| self.key.clone());
        let value = value.or_else(|| self.value.clone());
        let mut graph = self.graph.borrow_mut();
        // Joins without a name share one topic.
        let existing = if name.is_none() { self.repartitioned.get() } else { None };
        let prefix = name.unwrap_or_else(|| graph.node_name(self.node).to_owned());
        let repartition = Repartition { prefix, key: key.clone(), value: value.clone(), partitions: None };
        let source = repartition.add(&mut graph, self.node, existing);
        drop(graph);
        self.repartitioned.set(Some(source));
        Self::of_source(Rc::clone(&self.graph), source, KnownSerdes { key, value })
    }

    /// Requires this stream to be co-partitioned with `others`, and returns the sources of both.
    pub(super) fn join_sources(&self, others: &BTreeSet<usize>) -> Rc<BTreeSet<usize>> {
        let all: BTreeSet<usize> = self.sources.union(others).copied().collect();
        self.graph.borrow_mut().copartition(all.clone());
        Rc::new(all)
    }
}
