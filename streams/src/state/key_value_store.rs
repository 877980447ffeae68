//! The key-value store that operators and processors read and write.
//!
//! ```text
//! key: the serialized key            value: i64 big-endian timestamp | serialized value
//! ```
//!
//! The keys of an embedded store follow its prefix. `serialized_keys` has the access for materialized views.

mod serialized_keys;

use std::sync::Arc;

pub use self::serialized_keys::KeyValueScanner;
use super::StateError;
use super::changes::Changes;
use super::entries::ChangeRule;
use super::overlay::{KeyBatch, Overlay};
use super::query::StoreEntry;
use super::store::{StateStore, StoreSerdes, StoreSetup, Update};
use crate::record::{Change, Data, Origin, Record};
use crate::serde::{Presence, Serde, StoredFormat};

/// A key-value store of one task.
///
/// Processors get it from their context: see [`KStream::process`](crate::KStream::process).
pub struct KeyValueStore<K, V> {
    name: Arc<str>,
    keys: Arc<dyn Serde<K>>,
    key_format: Option<StoredFormat>,
    overlay: Overlay<V>,
    rule: ChangeRule,
    key_prefix: Vec<u8>,
    /// The last stored key, with the prefix.
    key_bytes: Vec<u8>,
    is_shared: bool,
}

/// The position of a key in the store's cache, valid until the next commit.
pub(crate) type Place = usize;

impl<K: Data, V: Data> KeyValueStore<K, V> {
    /// Creates the store that `setup` describes.
    pub(crate) fn new(setup: StoreSetup, serdes: StoreSerdes<K, V>) -> Self {
        Self {
            key_format: serdes.key.stored_format(),
            keys: serdes.key,
            rule: setup.rule(),
            is_shared: setup.is_shared,
            overlay: Overlay::new(Arc::clone(&setup.name), setup.index, setup.backend, serdes.value),
            name: setup.name,
            key_prefix: setup.key_prefix,
            key_bytes: Vec::new(),
        }
    }

    /// Returns the name.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the cache position of each key, or `None` for a null key. Cache misses are read in one batch.
    ///
    /// # Errors
    /// [`StateError`] if a key cannot be serialized or the backend cannot be read.
    pub(crate) fn places<'k>(
        &mut self,
        keys: impl Iterator<Item = &'k K>,
    ) -> Result<Vec<Option<Place>>, StateError> {
        let mut batch = KeyBatch { bytes: std::mem::take(&mut self.key_bytes), ends: Vec::new() };
        batch.bytes.clear();
        for key in keys {
            let start = batch.bytes.len();
            batch.bytes.extend_from_slice(&self.key_prefix);
            let presence = self
                .keys
                .serialize(key, &mut batch.bytes)
                .map_err(|source| StateError::Serde { store: self.name.to_string(), source })?;
            if presence != Presence::Present {
                batch.bytes.truncate(start);
            }
            batch.ends.push((presence == Presence::Present).then_some(batch.bytes.len()));
        }
        let places = self.overlay.locate_all(&batch);
        self.key_bytes = batch.bytes;
        places
    }

    /// Returns the cache position of a key, or `None` if it is null.
    ///
    /// # Errors
    /// As [`places`](Self::places).
    pub(crate) fn place(&mut self, key: &K) -> Result<Option<Place>, StateError> {
        if !self.serialize(key)? {
            return Ok(None);
        }
        self.overlay.locate(&self.key_bytes).map(Some)
    }

    /// Replaces the value and timestamp at `place` with the result of `change`, which receives the old ones
    /// (`None` and -1 for a new key).
    pub(crate) fn update<F>(&mut self, place: Place, origin: &Origin, change: F) -> Update<V>
    where
        F: FnOnce(Option<V>, i64) -> (Option<V>, i64),
    {
        Update::new(self.rule, self.overlay.change(place, self.rule, origin, change))
    }

    /// Returns the updates that were held back, in the order of each key's last update.
    ///
    /// # Errors
    /// [`StateError::Serde`] if a stored key cannot be read back.
    pub(crate) fn take_held_back(&mut self) -> Result<Vec<Record<K, Change<V>>>, StateError> {
        let keys = &self.keys;
        let name = &self.name;
        let prefix_bytes = self.key_prefix.len();
        let mut records = Vec::with_capacity(self.overlay.held_back_count());
        self.overlay.take_held_back(|update| {
            let key = keys
                .deserialize(Some(&update.key[prefix_bytes..]))
                .map_err(|source| StateError::Serde { store: name.to_string(), source })?;
            let change = Change { new: update.new, old: update.old, is_latest: true };
            records.push(Record::caused_by(update.origin, key, change, update.timestamp));
            Ok(())
        })?;
        Ok(records)
    }

    /// Writes the key into the buffer; returns false if it is null.
    fn serialize(&mut self, key: &K) -> Result<bool, StateError> {
        self.key_bytes.clone_from(&self.key_prefix);
        let presence = self
            .keys
            .serialize(key, &mut self.key_bytes)
            .map_err(|source| StateError::Serde { store: self.name.to_string(), source })?;
        Ok(presence == Presence::Present)
    }

    /// Returns value and timestamp of a key, if it has a value; `None` for a null key.
    ///
    /// # Errors
    /// As [`places`](Self::places).
    pub(crate) fn find(&mut self, key: &K) -> Result<Option<(V, i64)>, StateError> {
        if self.serialize(key)? { self.read() } else { Ok(None) }
    }

    /// Reads the key in the buffer. A global store bypasses the cache, because another thread writes it.
    fn read(&mut self) -> Result<Option<(V, i64)>, StateError> {
        if self.is_shared {
            return self.overlay.read_stored(&self.key_bytes);
        }
        let place = self.overlay.locate(&self.key_bytes)?;
        Ok(self.overlay.value(place).map(|(value, timestamp)| (value.clone(), timestamp)))
    }

    /// Returns the cache position of a key that is about to be written.
    fn changeable(&mut self, key: &K) -> Result<Place, StateError> {
        self.check_writable()?;
        self.place(key)?.ok_or_else(|| self.null_key())
    }

    fn check_writable(&self) -> Result<(), StateError> {
        if self.is_shared {
            return Err(StateError::ReadOnly { store: self.name.to_string() });
        }
        Ok(())
    }

    /// Sets the value at a cache position without forwarding the update, and returns the previous value.
    fn replace_at(&mut self, place: Place, value: Option<V>, timestamp: i64) -> Option<V> {
        let mut previous = None;
        self.overlay.change(place, ChangeRule::SILENT, &Origin::default(), |old, _| {
            previous = old;
            (value, timestamp)
        });
        previous
    }

    fn null_key(&self) -> StateError {
        StateError::NullKey { store: self.name.to_string() }
    }

    /// Returns the value of `key`.
    ///
    /// # Errors
    /// [`StateError`] if the key is null or cannot be serialized, or the store cannot be read.
    pub fn get(&mut self, key: &K) -> Result<Option<V>, StateError> {
        Ok(self.get_with_timestamp(key)?.map(|(value, _)| value))
    }

    /// Returns the value of `key` and its timestamp in milliseconds.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn get_with_timestamp(&mut self, key: &K) -> Result<Option<(V, i64)>, StateError> {
        if self.serialize(key)? { self.read() } else { Err(self.null_key()) }
    }

    /// Stores `value` under `key`; `timestamp` is in milliseconds.
    ///
    /// # Errors
    /// As [`get`](Self::get), and [`StateError::ReadOnly`] if the store is global.
    pub fn put(&mut self, key: &K, value: V, timestamp: i64) -> Result<(), StateError> {
        let place = self.changeable(key)?;
        self.replace_at(place, Some(value), timestamp);
        Ok(())
    }

    /// Removes `key` and returns the value it had; `timestamp`, in milliseconds, is that of the deletion.
    ///
    /// # Errors
    /// As [`put`](Self::put).
    pub fn delete(&mut self, key: &K, timestamp: i64) -> Result<Option<V>, StateError> {
        let place = self.changeable(key)?;
        Ok(self.replace_at(place, None, timestamp))
    }

    /// Iterates over all entries in the order of their serialized keys.
    pub fn all(&mut self) -> impl Iterator<Item = Result<StoreEntry<K, V>, StateError>> {
        self.prefix_scan(&[])
    }

    /// Iterates over the entries with `min <= key <= last` in the order of their serialized keys.
    ///
    /// # Errors
    /// [`StateError::Serde`] if a bound cannot be serialized.
    pub fn range(
        &mut self,
        min: &K,
        last: &K,
    ) -> Result<impl Iterator<Item = Result<StoreEntry<K, V>, StateError>>, StateError> {
        self.serialize(min)?;
        let min = self.key_bytes.clone();
        self.serialize(last)?;
        if let Some(format) = &self.key_format {
            format.warn_of_range(&self.name, &min, &self.key_bytes);
        }
        // The smallest key after the last one.
        self.key_bytes.push(0);
        let end = self.key_bytes.clone();
        Ok(self.between(&min, Some(&end)))
    }

    /// Iterates over the entries whose serialized keys begin with `prefix`, in their order.
    pub fn prefix_scan(
        &mut self,
        prefix: &[u8],
    ) -> impl Iterator<Item = Result<StoreEntry<K, V>, StateError>> {
        let min = [&self.key_prefix, prefix].concat();
        let end = end_of_prefix(&min);
        self.between(&min, end.as_deref())
    }

    fn between(
        &mut self,
        min: &[u8],
        end: Option<&[u8]>,
    ) -> impl Iterator<Item = Result<StoreEntry<K, V>, StateError>> + use<'_, K, V> {
        let keys = &self.keys;
        let name = &self.name;
        let prefix_bytes = self.key_prefix.len();
        self.overlay.range(min, end).map(move |entry| {
            let (key, value, timestamp) = entry?;
            let key = keys
                .deserialize(Some(&key[prefix_bytes..]))
                .map_err(|source| StateError::Serde { store: name.to_string(), source })?;
            Ok(StoreEntry { key, value, timestamp })
        })
    }
}

/// Returns the smallest byte string after all that start with `prefix`; `None` if there is none.
pub(super) fn end_of_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

impl<K: Data, V: Data> StateStore for KeyValueStore<K, V> {
    fn stage(&mut self, changes: &mut Changes) -> Result<(), StateError> {
        self.overlay.stage(changes)
    }

    fn size_bytes(&self) -> usize {
        self.overlay.size_bytes()
    }

    fn evict(&mut self, limit_bytes: usize) {
        self.overlay.evict(limit_bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::{i64, string};
    use crate::state::MemoryBackend;
    use crate::state::backend::StoreCheckpoint;
    use crate::state::store::{Emission, StoreKind};

    fn store() -> KeyValueStore<String, i64> {
        let setup = StoreSetup {
            name: "counts".into(),
            index: 0,
            key_prefix: Vec::new(),
            kind: StoreKind::KeyValue,
            backend: Arc::new(MemoryBackend::new(Vec::new())),
            emission: Emission::EveryUpdate,
            old_values: false,
            checkpoint: StoreCheckpoint::default(),
            is_shared: false,
            is_guarded: false,
        };
        KeyValueStore::new(setup, StoreSerdes { key: Arc::new(string()), value: Arc::new(i64()) })
    }

    #[test]
    fn a_processor_puts_gets_deletes_and_scans() {
        let mut store = store();
        for (key, value) in [("ab", 1), ("b", 2), ("aa", 3)] {
            store.put(&key.to_owned(), value, 7).unwrap();
        }
        assert_eq!(store.get_with_timestamp(&"b".to_owned()).unwrap(), Some((2, 7)));
        assert_eq!(store.delete(&"b".to_owned(), 8).unwrap(), Some(2));
        assert_eq!(store.get(&"b".to_owned()).unwrap(), None);
        let values = |entries: &mut dyn Iterator<Item = Result<StoreEntry<String, i64>, StateError>>| {
            entries.map(|entry| entry.unwrap().value).collect::<Vec<i64>>()
        };
        assert_eq!(values(&mut store.all()), [3, 1]);
        assert_eq!(values(&mut store.prefix_scan(b"ab")), [1]);
        assert_eq!(values(&mut store.range(&"a".to_owned(), &"aa".to_owned()).unwrap()), [3]);
    }

    #[test]
    fn prefix_of_0xff_bytes_has_no_upper_bound() {
        assert_eq!(end_of_prefix(b"a\xff").as_deref(), Some(b"b".as_slice()));
        assert_eq!(end_of_prefix(b"\xff"), None);
    }
}
