//! The grace-period buffer of a stream-table join: delays stream records so that out-of-order table updates
//! can arrive first.

use std::sync::Arc;

use crate::dsl::buffered::{Buffered, BufferedSerde};
use crate::dsl::kstream::KnownSerdes;
use crate::operator::OperatorContext;
use crate::operator::ProcessError;
use crate::record::{Data, Origin, Record};
use crate::serde::Serde;
use crate::state::{DueRow, SeriesStore, StoreKind, StoreSerdes};
use crate::topology::{StoreSpec, TopologyError, TopologyGraph};

/// The retention beyond the grace period, so that no record expires before it is released.
const MARGIN_MS: i64 = 24 * 60 * 60 * 1_000;

/// The buffer store and grace period of one join.
#[derive(Debug, Clone)]
pub(super) struct JoinBuffer {
    pub(super) store: usize,
    grace_ms: i64,
}

impl JoinBuffer {
    /// Adds the store of join `name`; a missing serde is reported to the graph.
    pub(super) fn add<K: Data, V: Data>(
        graph: &mut TopologyGraph,
        name: &str,
        grace_ms: i64,
        serdes: KnownSerdes<K, V>,
    ) -> Option<Self> {
        let KnownSerdes { key: Some(key), value: Some(value) } = serdes else {
            graph.report(TopologyError::NoSerde { node: name.to_owned(), part: "keys or values" });
            return None;
        };
        let value: Arc<dyn Serde<Buffered<V>>> = Arc::new(BufferedSerde(value));
        let serdes = StoreSerdes { key, value };
        let store = graph.add_store(StoreSpec::new(
            format!("{name}-Buffer"),
            StoreKind::Window { retention_ms: grace_ms.saturating_mul(2).saturating_add(MARGIN_MS) },
            serdes,
            SeriesStore::new,
        ));
        Some(Self { store, grace_ms })
    }

    /// Indexes the buffered records after a restart.
    pub(super) fn init<K: Data, V: Data>(
        &mut self,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let store = context.stores.get::<SeriesStore<K, Buffered<V>>>(self.store);
        // A record past the retention has been released, but its tombstone may have expired before the restore.
        Ok(store.await_time(store.min_live_ms())?)
    }

    /// Buffers a record and returns the records that are now due, in timestamp order. A late record or one
    /// with a null key is returned immediately.
    pub(super) fn exchange<K: Data, V: Data>(
        &mut self,
        record: Record<K, V>,
        context: &mut OperatorContext<'_>,
    ) -> Result<Vec<Record<K, V>>, ProcessError> {
        let timestamp = record.timestamp;
        let store = context.stores.get::<SeriesStore<K, Buffered<V>>>(self.store);
        let is_late = store.stream_time_ms().saturating_sub(self.grace_ms) > timestamp;
        if is_late || !store.select(&record.key)? {
            return Ok(vec![record]);
        }
        let due_ms = store.observe(timestamp).saturating_sub(self.grace_ms);
        let (_, value, timestamp, origin) = record.into_parts();
        let buffered = Buffered::new(Some(value), timestamp, origin, timestamp, context);
        let store = context.stores.get::<SeriesStore<K, Buffered<V>>>(self.store);
        store.add(timestamp, buffered)?;
        let mut due = Vec::new();
        for DueRow { key, row, value: buffered, .. } in store.take_due(due_ms)? {
            store.select(&key)?;
            store.update(row, &Origin::default(), |_, timestamp| (None, timestamp))?;
            due.extend(buffered.into_record(key, |new, _| new));
        }
        Ok(due)
    }
}
