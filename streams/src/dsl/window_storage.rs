//! The store and lookups of a windowed or session-windowed table.

use std::rc::Rc;
use std::sync::Arc;

use super::builder::GraphHandle;
use super::options::Materialized;
use super::table_view::{Lookup, TableValues, TableView};
use crate::operator::TaskStores;
use crate::record::Data;
use crate::serde::Serde;
use crate::state::{Emission, OldValues, RowTime, SeriesStore, StateError, StoreKind, StoreSerdes};
use crate::topology::{StoreSpec, TopologyError, TopologyGraph};
use crate::windows::Windowed;

/// The view of a windowed table, which is always materialized.
pub(super) struct WindowStorage {
    pub(super) store: usize,
    pub(super) old_values: OldValues,
    is_session: bool,
    grace_ms: i64,
}

/// The definition of a window or session store.
pub(super) struct WindowStoreSetup<'a, K, A> {
    pub(super) name: String,
    pub(super) kind: StoreKind,
    /// The window size in milliseconds; `None` for sessions.
    pub(super) size_ms: Option<i64>,
    /// The time between window starts in milliseconds; `None` for sessions and sliding windows.
    pub(super) advance_ms: Option<i64>,
    pub(super) grace_ms: i64,
    pub(super) materialized: &'a Materialized<A>,
    pub(super) key: Option<Arc<dyn Serde<K>>>,
    /// Whether only final results are emitted.
    pub(super) emits_on_close: bool,
}

impl WindowStorage {
    /// Adds the store, which the caller then connects to its nodes. A missing serde is reported to the graph.
    pub(super) fn add<K: Data, A: Data>(
        graph: &mut TopologyGraph,
        setup: WindowStoreSetup<'_, K, A>,
    ) -> Rc<Self> {
        let WindowStoreSetup { name, kind, size_ms, advance_ms, grace_ms, materialized, key, emits_on_close } =
            setup;
        let old_values = OldValues::default();
        let is_session = matches!(kind, StoreKind::Session { .. });
        let serdes = key.zip(materialized.value.clone()).map(|(key, value)| StoreSerdes { key, value });
        let Some(serdes) = serdes else {
            graph.report(TopologyError::NoSerde {
                node: name,
                part: if materialized.value.is_some() { "keys" } else { "values" },
            });
            return Rc::new(Self { store: usize::MAX, old_values, is_session, grace_ms });
        };
        let store = graph.add_store(StoreSpec {
            persistent: materialized.persistent,
            logged: materialized.logged,
            changelog_configs: materialized.changelog_configs.clone(),
            emission: if emits_on_close { Some(Emission::EveryUpdate) } else { materialized.emission },
            old_values: old_values.clone(),
            window_size_ms: size_ms,
            window_advance_ms: advance_ms,
            ..StoreSpec::new(name, kind, serdes, SeriesStore::new)
        });
        Rc::new(Self { store, old_values, is_session, grace_ms })
    }

    /// Connects the store with a node.
    pub(super) fn connect(&self, graph: &GraphHandle, node: usize) {
        if self.store != usize::MAX {
            graph.borrow_mut().connect_store(node, self.store);
        }
    }
}

impl<K: Data, A: Data> TableView<Windowed<K>, A> for WindowStorage {
    fn values(&self) -> TableValues<Windowed<K>, A> {
        let lookup = Arc::new(StoredWindows { store: self.store, is_session: self.is_session });
        TableValues { stores: vec![self.store], lookup }
    }

    fn send_old_values(&self, _force: bool) -> bool {
        self.old_values.request();
        true
    }

    fn is_versioned(&self) -> bool {
        false
    }

    fn grace_ms(&self) -> Option<i64> {
        Some(self.grace_ms)
    }
}

struct StoredWindows {
    store: usize,
    is_session: bool,
}

impl<K: Data, A: Data> Lookup<Windowed<K>, A> for StoredWindows {
    fn get(&self, stores: &mut TaskStores, key: &Windowed<K>) -> Result<Option<(A, i64)>, StateError> {
        let store = stores.get::<SeriesStore<K, A>>(self.store);
        if !store.select(&key.key)? {
            return Ok(None);
        }
        let window = key.window;
        let row = if self.is_session { RowTime::of_session(window) } else { RowTime::at(window.start_ms) };
        let mut rows = store.fetch(row.time_ms, row.time_ms)?;
        Ok(rows.find(|(found, _, _)| *found == row).map(|(_, value, timestamp)| (value.clone(), timestamp)))
    }
}
