//! The optimized self-join of a stream, which needs only one store (Kafka Streams: `single.store.self.join`).
//!
//! Each record is joined with the stored records of its key twice, as the left and as the right side, and
//! once with itself unless it has reached the retention boundary. It is stored afterwards, so each ordered pair
//! is emitted once.

use std::any::Any;
use std::sync::Arc;

use super::join_names::StreamJoinNames;
use super::join_spec::{Joiner, StreamJoinSpec};
use crate::drop_reason::DropReason;
use crate::dsl::roles::{forwarding_role, operator_role};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Data, Record};
use crate::serde::Serde;
use crate::state::SeriesStore;
use crate::topology::TopologyGraph;
use crate::windows::JoinWindows;

/// Adds the join of the stream at `parent` with itself.
pub(super) fn add_self_join<K: Data, V: Data, V2: Data, R: Data>(
    graph: &mut TopologyGraph,
    names: StreamJoinNames,
    parent: usize,
    spec: StreamJoinSpec<K, V, V2, R>,
) -> usize {
    let store = spec.add_window_store(graph, names.left_store, &spec.left_values);
    let StreamJoinSpec { rule, keys, left_values: values, .. } = spec;
    let join = SelfJoin { store, windows: rule.windows, joiner: rule.joiner, keys, values };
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
                join(&value, other, timestamp.max(row.time_ms));
            }
            // A record at or past the retention boundary does not join itself.
            let oldest_ms = store.observe(timestamp).saturating_sub(self.windows.retention_ms()) + 1;
            let mut joins_itself = timestamp > oldest_ms;
            let (min_ms, last_ms) = between(after_ms, before_ms);
            for (row, other, _) in store.fetch(min_ms, last_ms)? {
                if row.time_ms > timestamp && joins_itself {
                    joins_itself = false;
                    join(&value, &value, timestamp);
                }
                join(other, &value, timestamp.max(row.time_ms));
            }
            if joins_itself {
                join(&value, &value, timestamp);
            }
            store.add(timestamp, value)?;
        }
        context.forward(results);
        Ok(())
    }
}
