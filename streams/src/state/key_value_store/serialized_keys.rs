//! Access to a key-value store by keys that the caller has serialized. The operators of materialized views use it, because
//! they read many keys at once and need no copies of them.

use std::ops::ControlFlow;

use super::KeyValueStore;
use crate::record::Data;
use crate::state::StateError;
use crate::state::overlay::{KeyBatch, OverlayScanner};

/// Reads ranges of a store in ascending order.
#[doc(hidden)]
pub struct KeyValueScanner<'a, V> {
    overlay: OverlayScanner<'a, V>,
    key_prefix: &'a [u8],
    /// The bounds of the current range, with the prefix.
    min: Vec<u8>,
    end: Vec<u8>,
}

fn set_stored_key(stored: &mut Vec<u8>, prefix: &[u8], key: &[u8]) {
    stored.clear();
    stored.extend_from_slice(prefix);
    stored.extend_from_slice(key);
}

#[doc(hidden)]
impl<K: Data, V: Data> KeyValueStore<K, V> {
    /// Loads the keys that are not cached with one sorted read. They stay cached until the next commit.
    ///
    /// # Errors
    /// [`StateError`] if the store is global or cannot be read.
    pub fn prefetch<'k>(&mut self, keys: impl IntoIterator<Item = &'k [u8]>) -> Result<(), StateError> {
        self.check_writable()?;
        let mut batch = KeyBatch::default();
        for key in keys {
            batch.bytes.extend_from_slice(&self.key_prefix);
            batch.bytes.extend_from_slice(key);
            batch.ends.push(Some(batch.bytes.len()));
        }
        self.overlay.locate_all(&batch).map(drop)
    }

    /// Returns the value of a key.
    ///
    /// # Errors
    /// As [`prefetch`](Self::prefetch).
    pub fn get_serialized(&mut self, key: &[u8]) -> Result<Option<&V>, StateError> {
        let place = self.locate(key)?;
        Ok(self.overlay.value(place).map(|(value, _)| value))
    }

    /// Sets or deletes the value of a key, and returns the previous one. `timestamp` is in milliseconds.
    ///
    /// # Errors
    /// As [`prefetch`](Self::prefetch).
    pub fn replace_serialized(
        &mut self,
        key: &[u8],
        value: Option<V>,
        timestamp: i64,
    ) -> Result<Option<V>, StateError> {
        let place = self.locate(key)?;
        Ok(self.replace_at(place, value, timestamp))
    }

    /// Sets or deletes the value of a key without reading the previous one. A deletion is then written even if the key was
    /// never stored.
    ///
    /// # Errors
    /// [`StateError::ReadOnly`] if the store is global.
    pub fn overwrite_serialized(
        &mut self,
        key: &[u8],
        value: Option<V>,
        timestamp: i64,
    ) -> Result<(), StateError> {
        self.check_writable()?;
        set_stored_key(&mut self.key_bytes, &self.key_prefix, key);
        let place = self.overlay.locate_unread(&self.key_bytes);
        self.replace_at(place, value, timestamp);
        Ok(())
    }

    /// Returns a reader of ranges that are all before the key `end`.
    pub fn scanner(&mut self, end: &[u8]) -> KeyValueScanner<'_, V> {
        set_stored_key(&mut self.key_bytes, &self.key_prefix, end);
        KeyValueScanner {
            overlay: self.overlay.scanner(&self.key_bytes),
            key_prefix: &self.key_prefix,
            min: Vec::new(),
            end: Vec::new(),
        }
    }

    fn locate(&mut self, key: &[u8]) -> Result<super::Place, StateError> {
        self.check_writable()?;
        set_stored_key(&mut self.key_bytes, &self.key_prefix, key);
        self.overlay.locate(&self.key_bytes)
    }
}

impl<V: Data> KeyValueScanner<'_, V> {
    /// Visits the entries with `min <= key < end`. The range must follow that of the previous call.
    ///
    /// # Errors
    /// [`StateError`] if the store cannot be read.
    pub fn scan(
        &mut self,
        min: &[u8],
        end: &[u8],
        mut visit: impl FnMut(&[u8], V) -> ControlFlow<()>,
    ) -> Result<(), StateError> {
        set_stored_key(&mut self.min, self.key_prefix, min);
        set_stored_key(&mut self.end, self.key_prefix, end);
        let prefix_bytes = self.key_prefix.len();
        self.overlay.scan(&self.min, &self.end, |key, value| visit(&key[prefix_bytes..], value))
    }
}

#[cfg(test)]
#[cfg(feature = "rocksdb")]
mod tests {
    use std::collections::BTreeMap;
    use std::ops::Range;
    use std::sync::Arc;

    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;
    use crate::serde::{bytes, i64};
    use crate::state::{
        Changes, Emission, MemoryBackend, RocksDbBackend, StateBackend, StateMemory, StateStore as _,
        StoreCheckpoint, StoreKind, StoreLayout, StoreSerdes, StoreSetup,
    };

    fn embedded(backend: &Arc<dyn StateBackend>, prefix: u8) -> KeyValueStore<Bytes, i64> {
        let setup = StoreSetup {
            name: "embedded".into(),
            index: 0,
            key_prefix: vec![prefix],
            kind: StoreKind::KeyValue,
            backend: Arc::clone(backend),
            emission: Emission::EveryUpdate,
            old_values: false,
            checkpoint: StoreCheckpoint::default(),
            is_shared: false,
            is_guarded: false,
        };
        KeyValueStore::new(setup, StoreSerdes { key: Arc::new(bytes()), value: Arc::new(i64()) })
    }

    fn commit(store: &mut KeyValueStore<Bytes, i64>, backend: &dyn StateBackend) {
        let mut changes = Changes::default();
        store.stage(&mut changes).unwrap();
        backend.apply(&changes, &[]).unwrap();
        store.evict(0);
    }

    #[test]
    fn an_overwritten_key_is_deleted_from_the_backend() {
        let backend: Arc<dyn StateBackend> = Arc::new(MemoryBackend::new(Vec::new()));
        let mut store = embedded(&backend, 1);
        for values in [&[Some(1)][..], &[Some(2)], &[None], &[Some(3)], &[Some(4), None]] {
            for value in values {
                store.overwrite_serialized(b"key", *value, 0).unwrap();
            }
            commit(&mut store, &*backend);
            assert_eq!(store.get_serialized(b"key").unwrap().copied(), values[values.len() - 1]);
            store.evict(0);
        }
    }

    /// Long runs of deleted keys exceed what the shared iterator skips.
    fn run() -> impl Strategy<Value = Range<u16>> {
        (0..1_000_u16, prop_oneof![1..5_u16, 1..600_u16]).prop_map(|(start, length)| start..start + length)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(40))]

        #[test]
        fn scans_of_an_embedded_store_equal_a_map(
            writes in prop::collection::vec((run(), any::<Option<i64>>(), any::<bool>()), 1..12),
            bounds in prop::collection::btree_set(0..1_600_u16, 2..12),
            limit in prop_oneof![Just(usize::MAX), 1..4_usize],
        ) {
            let folder = tempfile::tempdir().unwrap();
            let layout = StoreLayout { index: 0, name: "host".into(), expiry: None, embedded_stores: 0 };
            let backend: Arc<dyn StateBackend> = Arc::new(RocksDbBackend::open(folder.path(), &[layout], &StateMemory::new(1 << 24)).unwrap());
            for prefix in [1, 3] {
                let mut neighbour = embedded(&backend, prefix);
                neighbour.put(&Bytes::from_static(&[0, 5]), -1, 0).unwrap();
                commit(&mut neighbour, &*backend);
            }
            let mut store = embedded(&backend, 2);
            let mut model = BTreeMap::new();
            for (keys, value, commits) in [(0..1_000, Some(0), true)].into_iter().chain(writes) {
                let keys: Vec<[u8; 2]> = keys.map(u16::to_be_bytes).collect();
                store.prefetch(keys.iter().map(|key| &key[..])).unwrap();
                for key in keys {
                    let previous = if let Some(value) = value { model.insert(key.to_vec(), value) } else { model.remove(&key[..]) };
                    prop_assert_eq!(store.replace_serialized(&key, value, 0).unwrap(), previous);
                }
                if commits {
                    commit(&mut store, &*backend);
                }
            }
            let all: BTreeMap<_, _> = store.all().map(|entry| entry.map(|entry| (entry.key.to_vec(), entry.value)).unwrap()).collect();
            prop_assert_eq!(&all, &model);
            let bounds: Vec<Vec<u8>> = bounds.into_iter().map(|bound| bound.to_be_bytes().to_vec()).collect();
            let mut scanner = store.scanner(bounds.last().unwrap());
            for [min, end] in bounds.array_windows() {
                let mut found = Vec::new();
                scanner.scan(min, end, |key, value| {
                    found.push((key.to_vec(), value));
                    if found.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
                }).unwrap();
                let expected = model.range(min.clone()..end.clone()).take(limit).map(|(key, value)| (key.clone(), *value));
                prop_assert_eq!(found, Vec::from_iter(expected));
            }
        }
    }
}
