//! [`TestState`]: the content with which the stores of a test driver start.

use super::driver::TestDriverError;
use crate::record::Data;
use crate::serde::{Presence, Serde};
use crate::state::{
    ChangelogRecord, Changes, RowFormat, RowTime, StateError, StoreKind, StoreSerdes, StoreTimes,
    restore_change,
};
use crate::topology::Topology;
use crate::windows::Windowed;

/// Entries that a [`TopologyTestDriver`](crate::TopologyTestDriver) restores before its processors start, as from a
/// changelog. Nothing is forwarded, so tables that are derived from a store need their own entries.
///
/// ```
/// use tidemill_streams::prelude::*;
/// use tidemill_streams::{TestDriverOptions, TestState};
///
/// let builder = StreamsBuilder::new();
/// let words = builder.stream("words", Consumed::with(string(), string()));
/// words.group_by_key(Grouped::inherited()).count(Materialized::named("counts"));
/// let topology = builder.build()?;
///
/// let mut state = TestState::new(&topology);
/// state.put("counts", &"tide".to_owned(), &41_i64, 0)?;
/// let driver = TopologyTestDriver::with_state(state, TestDriverOptions::default())?;
/// driver.input_topic("words", string(), string()).pipe("tide".to_owned(), "high".to_owned(), 1)?;
/// let count = driver.key_value_store::<String, i64>("counts")?.get(&"tide".to_owned())?;
/// assert_eq!(count.map(|entry| entry.value), Some(42));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct TestState {
    pub(super) topology: Topology,
    /// By the position of each store in the topology.
    pub(super) stores: Vec<InitialStore>,
}

#[derive(Default)]
pub(super) struct InitialStore {
    pub(super) changes: Changes,
    pub(super) times: StoreTimes,
}

impl TestState {
    /// Creates the state of `topology` with empty stores.
    #[must_use]
    pub fn new(topology: &Topology) -> Self {
        Self {
            topology: topology.clone(),
            stores: topology.stores().iter().map(|_| InitialStore::default()).collect(),
        }
    }

    /// Adds an entry to a key-value store, or a version to a versioned store. `timestamp` is in milliseconds.
    ///
    /// # Errors
    /// [`TestDriverError::State`] if there is no such store of these types, or the entry cannot be serialized.
    pub fn put<K: Data, V: Data>(
        &mut self,
        store: &str,
        key: &K,
        value: &V,
        timestamp: i64,
    ) -> Result<(), TestDriverError> {
        let is_table = |kind| matches!(kind, StoreKind::KeyValue | StoreKind::Versioned { .. });
        let (serdes, _) = self.topology.store_serdes::<K, V>(store, "key-value", is_table)?;
        let key = serialized_key(store, &serdes, key)?;
        let value = serialized(store, &*serdes.value, value)?;
        self.add(
            store,
            &key,
            value.as_deref(),
            StoreTimes { stream_time_ms: timestamp, last_row_ms: timestamp },
        );
        Ok(())
    }

    /// Adds an entry to a window or session store. The store's stream time advances to `timestamp`.
    ///
    /// # Errors
    /// As [`put`](Self::put).
    pub fn put_window<K: Data, V: Data>(
        &mut self,
        store: &str,
        key: &Windowed<K>,
        value: &V,
        timestamp: i64,
    ) -> Result<(), TestDriverError> {
        let has_windows = |kind: StoreKind| kind.is_window() || kind.is_session();
        let (serdes, spec) = self.topology.store_serdes::<K, V>(store, "window or session", has_windows)?;
        let mut row = serialized_key(store, &serdes, &key.key)?;
        let window = key.window;
        let last_row_ms = if spec.kind.is_session() {
            RowFormat::Session.write(RowTime::of_session(window), &mut row);
            window.end_ms
        } else {
            RowFormat::Window.write(RowTime::at(window.start_ms), &mut row);
            window.start_ms
        };
        let value = serialized(store, &*serdes.value, value)?;
        self.add(store, &row, value.as_deref(), StoreTimes { stream_time_ms: timestamp, last_row_ms });
        Ok(())
    }

    fn add(&mut self, store: &str, key: &[u8], value: Option<&[u8]>, times: StoreTimes) {
        let specs = self.topology.stores();
        let index = specs.iter().position(|spec| *spec.name == *store).expect("its serdes were found");
        let initial = &mut self.stores[index];
        let record = ChangelogRecord { key, value, timestamp: times.stream_time_ms };
        restore_change(&mut initial.changes, index, specs[index].kind, record);
        initial.times.advance(times);
    }
}

fn serialized_key<K: Data, V>(
    store: &str,
    serdes: &StoreSerdes<K, V>,
    key: &K,
) -> Result<Vec<u8>, StateError> {
    serialized(store, &*serdes.key, key)?.ok_or_else(|| StateError::NullKey { store: store.to_owned() })
}

fn serialized<T: Data>(store: &str, serde: &dyn Serde<T>, value: &T) -> Result<Option<Vec<u8>>, StateError> {
    let mut bytes = Vec::new();
    let presence = serde.serialize(value, &mut bytes);
    let presence = presence.map_err(|source| StateError::Serde { store: store.to_owned(), source })?;
    Ok((presence == Presence::Present).then_some(bytes))
}
