//! [`KTable`], a changelog stream interpreted as the latest value of each key.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use super::builder::GraphHandle;
use super::table_view::TableView;
use crate::dsl::kstream::KnownSerdes;
use crate::record::Data;
use crate::serde::Serde;

/// A continuously updated table with keys `K` and values `V`. Each method adds a node to the topology.
pub struct KTable<K, V> {
    pub(super) graph: GraphHandle,
    pub(super) node: usize,
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    pub(super) value: Option<Arc<dyn Serde<V>>>,
    /// The source nodes that determine its partitioning.
    pub(super) sources: Rc<BTreeSet<usize>>,
    pub(super) view: Rc<dyn TableView<K, V>>,
    pub(super) next_name: Option<String>,
}

impl<K, V> Clone for KTable<K, V> {
    fn clone(&self) -> Self {
        Self {
            graph: Rc::clone(&self.graph),
            node: self.node,
            key: self.key.clone(),
            value: self.value.clone(),
            sources: Rc::clone(&self.sources),
            view: Rc::clone(&self.view),
            next_name: self.next_name.clone(),
        }
    }
}

impl<K: Data, V: Data> KTable<K, V> {
    /// Creates the table whose updates `node` forwards.
    pub(super) fn new(
        graph: GraphHandle,
        node: usize,
        serdes: KnownSerdes<K, V>,
        sources: Rc<BTreeSet<usize>>,
        view: Rc<dyn TableView<K, V>>,
    ) -> Self {
        Self { graph, node, key: serdes.key, value: serdes.value, sources, view, next_name: None }
    }

    /// Names the node that the next operator adds, instead of a generated name (Java: `Named.as`).
    #[must_use]
    pub fn named(&self, name: &str) -> Self {
        Self { next_name: Some(name.to_owned()), ..self.clone() }
    }

    /// Labels the last operator for [`Application::node_records`](crate::Application::node_records). The
    /// names of nodes, topics and stores are not affected.
    #[must_use]
    pub fn counted_as(self, label: &'static str) -> Self {
        self.graph.borrow_mut().label_node(self.node, label);
        self
    }

    /// Sets the key serde, which a foreign-key join needs.
    #[must_use]
    pub fn key_serde(&self, serde: impl Serde<K>) -> Self {
        Self { key: Some(Arc::new(serde)), ..self.clone() }
    }

    /// Sets the value serde, for a table that does not get one from a store.
    #[must_use]
    pub fn value_serde(&self, serde: impl Serde<V>) -> Self {
        Self { value: Some(Arc::new(serde)), ..self.clone() }
    }
}
