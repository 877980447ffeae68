//! Gives downstream operators access to a table's current values and to the old value of each update.
//!
//! Both are requested while the topology is built, and tables are materialized only on demand. A source table
//! gets a store when its values are needed; a filtered or mapped table computes them from its parent.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};

use super::builder::GraphHandle;
use super::options::Materialized;
use crate::operator::TaskStores;
use crate::record::Data;
use crate::state::{OldValues, StateError, StoreKind, StoreSerdes, TableStore};
use crate::topology::{StoreSpec, TopologyError};

/// Looks up the values of a table at run time, like Kafka Streams' `KTableValueGetter`.
pub(crate) trait Lookup<K, V>: Send + Sync {
    /// Loads the values of `keys` into the cache ahead of their lookups.
    fn prefetch(
        &self,
        _stores: &mut TaskStores,
        _keys: &mut dyn Iterator<Item = &K>,
    ) -> Result<(), StateError> {
        Ok(())
    }

    /// Returns the value of `key` and its timestamp.
    fn get(&self, stores: &mut TaskStores, key: &K) -> Result<Option<(V, i64)>, StateError>;

    /// Returns the value of `key` at `as_of_ms` if the table is versioned, and otherwise the current one.
    fn get_as_of(
        &self,
        stores: &mut TaskStores,
        key: &K,
        _as_of_ms: i64,
    ) -> Result<Option<(V, i64)>, StateError> {
        self.get(stores, key)
    }
}

/// The lookup for a table and the stores that it reads.
pub(super) struct TableValues<K, V> {
    /// The stores that the calling node must be connected to.
    pub(super) stores: Vec<usize>,
    pub(super) lookup: Arc<dyn Lookup<K, V>>,
}

/// The build-time interface of a table towards its downstream operators.
pub(super) trait TableView<K, V> {
    /// Returns the table's lookup, materializing the table if necessary.
    fn values(&self) -> TableValues<K, V>;

    /// Requests old values in updates, and returns whether they will be sent. Only `force` materializes the
    /// table for this.
    fn send_old_values(&self, force: bool) -> bool;

    /// Returns whether the table is versioned, so that out-of-order updates are marked.
    fn is_versioned(&self) -> bool;

    /// Returns the grace period of a windowed table, in milliseconds.
    fn grace_ms(&self) -> Option<i64> {
        None
    }
}

/// State shared by a table's node and its view: the store, if any, and whether old values are wanted.
#[derive(Clone, Default)]
pub(super) struct TableState {
    store: Arc<OnceLock<usize>>,
    pub(super) old_values: OldValues,
}

impl TableState {
    /// Returns the position of the store.
    pub(super) fn store(&self) -> Option<usize> {
        self.store.get().copied()
    }

    /// Returns the position of the store of a table that always has one.
    pub(super) fn stored(&self) -> usize {
        self.store().expect("the table was materialized when it was created")
    }
}

/// The definition of the store of a non-windowed table.
pub(super) struct TableStoreSetup<'a, K, V> {
    pub(super) name: String,
    /// `None` if the key or value serde is unknown; materializing the table then reports an error.
    pub(super) serdes: Option<StoreSerdes<K, V>>,
    pub(super) materialized: &'a Materialized<V>,
}

/// The store of a non-windowed table, which is added to the topology on demand.
pub(super) struct TableStorage<K, V> {
    graph: GraphHandle,
    node: usize,
    state: TableState,
    spec: RefCell<Option<StoreSpec>>,
    /// The part without a serde, if there is no `spec`.
    missing: &'static str,
    is_versioned: bool,
    types: std::marker::PhantomData<fn(K, V)>,
}

impl<K: Data, V: Data> TableStorage<K, V> {
    /// Prepares the store for the table at `node`.
    pub(super) fn new(
        graph: &GraphHandle,
        node: usize,
        state: TableState,
        setup: TableStoreSetup<'_, K, V>,
    ) -> Rc<Self> {
        let TableStoreSetup { name, serdes, materialized } = setup;
        let kind = materialized
            .history_ms
            .map_or(StoreKind::KeyValue, |history_ms| StoreKind::Versioned { history_ms });
        let missing = if materialized.value.is_some() { "keys" } else { "values" };
        let spec = serdes.map(|serdes| StoreSpec {
            persistent: materialized.persistent,
            logged: materialized.logged && materialized.source.is_none(),
            changelog_configs: materialized.changelog_configs.clone(),
            source: materialized.source.clone(),
            emission: materialized.emission,
            old_values: state.old_values.clone(),
            ..StoreSpec::new(name, kind, serdes, TableStore::new)
        });
        Rc::new(Self {
            graph: Rc::clone(graph),
            node,
            state,
            spec: RefCell::new(spec),
            missing,
            is_versioned: kind != StoreKind::KeyValue,
            types: std::marker::PhantomData,
        })
    }

    /// Adds the store to the topology, unless it was already added, and returns its position.
    pub(super) fn materialize(&self) -> usize {
        *self.state.store.get_or_init(|| {
            let mut graph = self.graph.borrow_mut();
            match self.spec.take() {
                Some(spec) => {
                    let store = graph.add_store(spec);
                    graph.connect_store(self.node, store);
                    store
                }
                None => {
                    let node = graph.node_name(self.node).to_owned();
                    graph.report(TopologyError::NoSerde { node, part: self.missing });
                    // Never used: the topology cannot be built.
                    usize::MAX
                }
            }
        })
    }
}

impl<K: Data, V: Data> TableView<K, V> for TableStorage<K, V> {
    fn values(&self) -> TableValues<K, V> {
        let store = self.materialize();
        TableValues { stores: vec![store], lookup: Arc::new(StoredValues { store }) }
    }

    fn send_old_values(&self, force: bool) -> bool {
        if !force && self.state.store().is_none() {
            return false;
        }
        self.materialize();
        self.state.old_values.request();
        true
    }

    fn is_versioned(&self) -> bool {
        self.is_versioned
    }
}

/// Values in a store of the task.
struct StoredValues {
    store: usize,
}

impl<K: Data, V: Data> Lookup<K, V> for StoredValues {
    fn prefetch(
        &self,
        stores: &mut TaskStores,
        keys: &mut dyn Iterator<Item = &K>,
    ) -> Result<(), StateError> {
        stores.get::<TableStore<K, V>>(self.store).prefetch(keys)
    }

    fn get(&self, stores: &mut TaskStores, key: &K) -> Result<Option<(V, i64)>, StateError> {
        stores.get::<TableStore<K, V>>(self.store).get(key)
    }

    fn get_as_of(
        &self,
        stores: &mut TaskStores,
        key: &K,
        as_of_ms: i64,
    ) -> Result<Option<(V, i64)>, StateError> {
        stores.get::<TableStore<K, V>>(self.store).get_as_of(key, as_of_ms)
    }
}
