//! Global tables and global stores, which are fully replicated in every instance.

use std::rc::Rc;
use std::sync::Arc;

use super::builder::GraphHandle;
use super::operators::processor_role;
use super::options::{Consumed, Materialized};
use super::processor::Processor;
use super::roles::{forwarding_role, source_role};
use super::state_store::StoreBuilder;
use crate::operator::SourceSerdes;
use crate::record::Data;
use crate::state::{StoreKind, StoreSerdes, TableStore};
use crate::topology::{StoreSpec, TopicName, TopologyError, TopologyGraph};

/// A table that is fully replicated in every instance, so that a stream can join it by any key. Its updates
/// are not synchronized with the stream by timestamp: a join may see an update earlier or later than with a
/// partitioned table.
pub struct GlobalKTable<K, V> {
    graph: GraphHandle,
    pub(super) store: usize,
    pub(super) serdes: StoreSerdes<K, V>,
}

impl<K, V> Clone for GlobalKTable<K, V> {
    fn clone(&self) -> Self {
        Self { graph: Rc::clone(&self.graph), store: self.store, serdes: self.serdes.clone() }
    }
}

/// Adds a global table. Its nodes exist only for `describe`; the runtime copies the topic directly into the
/// store.
pub(super) fn add_global_table<K: Data, V: Data>(
    handle: &GraphHandle,
    topic: &str,
    consumed: Consumed<K, V>,
    materialized: Materialized<V>,
) -> GlobalKTable<K, V> {
    let mut graph = handle.borrow_mut();
    let store_name =
        materialized.name.clone().unwrap_or_else(|| graph.generate_store_name(&format!("{topic}-")));
    let consumed = Consumed { value: materialized.value.unwrap_or(consumed.value), ..consumed };
    let serdes = StoreSerdes { key: Arc::clone(&consumed.key), value: Arc::clone(&consumed.value) };
    let store = graph.add_store(StoreSpec {
        persistent: materialized.persistent,
        logged: false,
        is_global: true,
        ..StoreSpec::new(store_name, StoreKind::KeyValue, serdes.clone(), TableStore::new)
    });
    let (source, table_name) = add_global_source(&mut graph, topic, consumed);
    let node = graph.add_node(table_name, forwarding_role::<K, V>(), &[source]);
    graph.connect_store(node, store);
    drop(graph);
    GlobalKTable { graph: Rc::clone(handle), store, serdes }
}

/// Adds a global store that a user processor updates.
pub(super) fn add_global_store<K, V, K2, V2, P, S>(
    handle: &GraphHandle,
    store: StoreBuilder<K2, V2>,
    topic: &str,
    consumed: Consumed<K, V>,
    supplier: S,
) where
    K: Data,
    V: Data,
    K2: Data,
    V2: Data,
    P: Processor<K, V, (), ()>,
    S: Fn() -> P + Send + Sync + 'static,
{
    let mut graph = handle.borrow_mut();
    let store_name = store.name().to_owned();
    if !store.can_be_shared() {
        graph.report(TopologyError::NotGlobal { store: store_name.clone() });
    }
    let spec = StoreSpec { logged: false, is_global: true, is_processed: true, ..store.build() };
    let position = graph.add_store(spec);
    let (source, name) = add_global_source(&mut graph, topic, consumed);
    let role = processor_role(&mut graph, &name, supplier, &[&store_name]);
    let node = graph.add_node(name, role, &[source]);
    graph.connect_store(node, position);
}

/// Adds the source of a global table or store, and returns it with the name for its processor node.
fn add_global_source<K: Data, V: Data>(
    graph: &mut TopologyGraph,
    topic: &str,
    consumed: Consumed<K, V>,
) -> (usize, String) {
    let source_name = graph.suffix_or_generate(consumed.name.as_deref(), "-source", "KSTREAM-SOURCE-");
    let next_name = graph.name_or_generate(consumed.name.as_deref(), "KTABLE-SOURCE-");
    let Consumed { key, value, extractor, .. } = consumed;
    let topics = vec![TopicName::External(topic.to_owned())];
    let source =
        graph.add_node(source_name, source_role(topics, SourceSerdes { key, value, extractor }), &[]);
    graph.make_global(source);
    (source, next_name)
}
