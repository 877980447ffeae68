//! The optimized self-join of a stream, which needs only one store (Kafka Streams: `single.store.self.join`).

use std::any::Any;
use std::sync::Arc;

use super::join_names::Names;
use super::stream_join::{JoinSerdes, Joiner, StoreOptions, add_window_store};
use crate::drop_reason::DropReason;
use crate::dsl::roles::{forwarding_role, operator_role};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Data, Record};
use crate::serde::Serde;
use crate::state::{SeriesStore, StoreSerdes};
use crate::topology::TopologyGraph;
use crate::windows::JoinWindows;

/// Adds the join of the stream at `parent` with itself.
pub(super) fn add_self_join<K: Data, V: Data, V2: Data, R: Data>(
    graph: &mut TopologyGraph,
    names: Names,
    parent: usize,
    (keys, values, _): JoinSerdes<K, V, V2>,
    (joiner, options): (Joiner<V, V2, R>, StoreOptions),
) -> usize {
    let serdes = StoreSerdes { key: Arc::clone(&keys), value: Arc::clone(&values) };
    let store = add_window_store(graph, names.left_store, serdes, options);
    let join = SelfJoin { store, windows: options.0, joiner, keys, values };
    // This node only mirrors Kafka Streams' topology; the join node stores each record after joining it.
    let windowed = graph.add_node(names.left_windowed, forwarding_role::<K, V>(), &[parent]);
    graph.lend_store(windowed, store);
    graph.add_node(names.merge, operator_role(vec![store], move |_| join.clone()), &[windowed])
}

/// Joins each record with the stored records in both directions, and with itself. The results and their order
/// match a two-store join.
struct SelfJoin<K, V, V2, R> {
    store: usize,
    windows: JoinWindows,
    /// `V2` is the same type as `V`.
    joiner: Joiner<V, V2, R>,
    keys: Arc<dyn Serde<K>>,
    values: Arc<dyn Serde<V>>,
}

impl<K, V, V2, R> Clone for SelfJoin<K, V, V2, R> {
    fn clone(&self) -> Self {
        Self {
            store: self.store,
            windows: self.windows,
            joiner: Arc::clone(&self.joiner),
            keys: Arc::clone(&self.keys),
            values: Arc::clone(&self.values),
        }
    }
}

impl<K: Data, V: Data, V2: Data, R: Data> Operator for SelfJoin<K, V, V2, R> {
    type InKey = K;
    type InValue = V;

    fn process(
        &mut self,
        run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let before_ms = self.windows.before_ms();
        let after_ms = self.windows.after_ms();
        let store = context.stores.get::<SeriesStore<K, V>>(self.store);
        let mut results = Vec::new();
        for record in run {
            let (key, value, timestamp, origin) = record.into_parts();
            if self.keys.is_null(&key) || self.values.is_null(&value) {
                let reason =
                    if self.keys.is_null(&key) { DropReason::NullKey } else { DropReason::NullValue };
                context.drops.add(context.metrics, reason, origin.offset);
                continue;
            }
            store.select(&key)?;
            let mut join = |left: &V, right: &V, timestamp: i64| {
                let right: &dyn Any = right;
                let joined = (self.joiner)(Some(left), right.downcast_ref());
                let record = |joined| Record::caused_by(origin.clone(), key.clone(), joined, timestamp);
                results.extend(joined.map(record));
            };
            let between = |before_ms: i64, after_ms: i64| {
                (timestamp.saturating_sub(before_ms).max(0), timestamp.saturating_add(after_ms))
            };
            let (min_ms, last_ms) = between(before_ms, after_ms);
            for (row, other, _) in store.fetch(min_ms, last_ms)? {
                join(&value, other, timestamp.max(row.0));
            }
            // A record at or past the retention boundary does not join itself.
            let oldest_ms = store.observe(timestamp).saturating_sub(self.windows.retention_ms()) + 1;
            let mut itself = (timestamp > oldest_ms).then_some(());
            let (min_ms, last_ms) = between(after_ms, before_ms);
            for (row, other, _) in store.fetch(min_ms, last_ms)? {
                if row.0 > timestamp && itself.take().is_some() {
                    join(&value, &value, timestamp);
                }
                join(other, &value, timestamp.max(row.0));
            }
            if itself.is_some() {
                join(&value, &value, timestamp);
            }
            store.add(timestamp, value)?;
        }
        context.forward(results);
        Ok(())
    }
}
