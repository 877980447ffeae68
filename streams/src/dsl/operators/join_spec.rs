//! The definition of a stream-stream join, which the two-store join and the self-join share.

use std::sync::Arc;

use crate::record::Data;
use crate::serde::Serde;
use crate::state::{SeriesStore, StoreKind, StoreSerdes};
use crate::topology::{StoreSpec, TopologyGraph};
use crate::windows::JoinWindows;

/// Joins two values; one may be absent in a left or outer join.
pub(super) type Joiner<V, V2, R> = Arc<dyn Fn(Option<&V>, Option<&V2>) -> Option<R> + Send + Sync>;

/// Which sides emit unmatched records.
#[derive(Debug, Clone, Copy)]
pub(super) struct OuterSides {
    pub(super) left: bool,
    pub(super) right: bool,
}

/// Which records of two streams produce results, and how a result is computed.
pub(super) struct JoinRule<V, V2, R> {
    pub(super) joiner: Joiner<V, V2, R>,
    pub(super) windows: JoinWindows,
    pub(super) outer: OuterSides,
}

/// A stream-stream join whose serdes are known.
pub(super) struct StreamJoinSpec<K, V, V2, R> {
    pub(super) rule: JoinRule<V, V2, R>,
    pub(super) keys: Arc<dyn Serde<K>>,
    pub(super) left_values: Arc<dyn Serde<V>>,
    pub(super) right_values: Arc<dyn Serde<V2>>,
    /// Whether its stores are on disk.
    pub(super) persistent: bool,
    /// Whether its stores have changelogs.
    pub(super) logged: bool,
}

impl<K: Data, V, V2, R> StreamJoinSpec<K, V, V2, R> {
    /// Adds the store for the records of the side whose value serde is `values`.
    pub(super) fn add_window_store<T: Data>(
        &self,
        graph: &mut TopologyGraph,
        name: String,
        values: &Arc<dyn Serde<T>>,
    ) -> usize {
        let windows = self.rule.windows;
        let kind = StoreKind::JoinWindow { retention_ms: windows.retention_ms() };
        let serdes = StoreSerdes { key: Arc::clone(&self.keys), value: Arc::clone(values) };
        graph.add_store(StoreSpec {
            persistent: self.persistent,
            logged: self.logged,
            window_size_ms: Some(windows.before_ms().saturating_add(windows.after_ms())),
            ..StoreSpec::new(name, kind, serdes, SeriesStore::new)
        })
    }
}
