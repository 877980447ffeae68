//! The versioned key-value store, which keeps the history of each key for timestamped lookups.
//!
//! ```text
//! key: the serialized key | i64 timestamp, ms     value: i64 timestamp | u8 1, serialized value; or u8 0, deleted
//! ```
//!
//! A version is valid from its timestamp until that of the next one. Versions that ended before the history
//! retention are removed when their key is next written.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::StateError;
use super::changes::Changes;
use super::entries::{ChangeRule, read_stored};
use super::row::{RowFormat, RowTime};
use super::series::SeriesOverlay;
use super::store::{StateStore, StoreSerdes, StoreSetup, StoreTimes};
use crate::record::{Data, Origin};
use crate::serde::{Presence, Serde, SerdeError};

/// First byte of a version that has a value.
pub(super) const PRESENT: u8 = 1;
/// The only byte of a version that is a deletion.
pub(super) const DELETED: u8 = 0;

/// The value of one version; `None` is a tombstone.
#[derive(Debug, Clone)]
struct Version<V>(Option<V>);

struct VersionSerde<V>(Arc<dyn Serde<V>>);

impl<V: 'static> Serde<Version<V>> for VersionSerde<V> {
    fn serialize(&self, version: &Version<V>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        let start = output.len();
        output.push(PRESENT);
        let presence = match &version.0 {
            Some(value) => self.0.serialize(value, output)?,
            None => Presence::Null,
        };
        if presence == Presence::Null {
            output.truncate(start);
            output.push(DELETED);
        }
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Version<V>, SerdeError> {
        match bytes {
            Some([DELETED]) => Ok(Version(None)),
            Some([PRESENT, value @ ..]) => self.0.deserialize(Some(value)).map(|value| Version(Some(value))),
            _ => {
                Err(SerdeError::Invalid { type_name: "a version", reason: "unknown marker byte".to_owned() })
            }
        }
    }
}

/// Decodes a stored version into its value (`None` for a tombstone) and timestamp. `name` is the store, for
/// errors.
pub(super) fn read_version<V: Clone + 'static>(
    name: &str,
    values: &Arc<dyn Serde<V>>,
    stored: &[u8],
) -> Result<(Option<V>, i64), StateError> {
    let (Version(value), timestamp) = read_stored(name, &VersionSerde(Arc::clone(values)), stored)?;
    Ok((value, timestamp))
}

/// The outcome of a put.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PutOutcome<V> {
    /// The key is null; nothing changed.
    NoKey,
    /// The version is before the history retention; nothing changed.
    TooOld,
    /// It is stored.
    Stored {
        /// The previous latest value.
        old: Option<V>,
        /// Whether the version is the latest of its key.
        is_latest: bool,
    },
}

/// A versioned store of one task.
pub(crate) struct VersionedStore<K, V> {
    keys: Arc<dyn Serde<K>>,
    rows: SeriesOverlay<Version<V>>,
    history_ms: i64,
    times: StoreTimes,
    key_bytes: Vec<u8>,
    /// The keys that have got a version before their latest one since the last commit.
    out_of_order: BTreeSet<Vec<u8>>,
}

impl<K: Data, V: Data> VersionedStore<K, V> {
    /// Creates the store that `setup` describes, which keeps `history_ms`.
    pub(crate) fn new(setup: StoreSetup, serdes: StoreSerdes<K, V>, history_ms: i64) -> Self {
        let values = Arc::new(VersionSerde(serdes.value));
        let entries = SeriesOverlay::entries(setup.name, setup.index, values);
        let times = setup.checkpoint.times;
        let last_row_ms = times.last_row_ms;
        Self {
            keys: serdes.key,
            rows: SeriesOverlay::new(entries, setup.backend, RowFormat::Version, last_row_ms),
            history_ms,
            times,
            key_bytes: Vec::new(),
            out_of_order: BTreeSet::new(),
        }
    }

    /// Returns the name.
    pub(super) fn name(&self) -> &str {
        self.rows.name()
    }

    /// Writes the key into the buffer; returns false if it is null.
    fn select(&mut self, key: &K) -> Result<bool, StateError> {
        self.key_bytes.clear();
        let presence = self
            .keys
            .serialize(key, &mut self.key_bytes)
            .map_err(|source| StateError::Serde { store: self.rows.name().to_string(), source })?;
        Ok(presence == Presence::Present)
    }

    fn history_start_ms(&self) -> i64 {
        self.times.last_row_ms.saturating_sub(self.history_ms)
    }

    /// Returns the latest value of `key` and its timestamp.
    ///
    /// # Errors
    /// [`StateError`] if the key cannot be serialized or the store cannot be read.
    pub(crate) fn get(&mut self, key: &K) -> Result<Option<(V, i64)>, StateError> {
        if !self.select(key)? {
            return Ok(None);
        }
        let latest = self.rows.fetch(&self.key_bytes, 0, i64::MAX, i64::MIN)?.next_back();
        Ok(latest.and_then(|(_, version, timestamp)| Some((version.0.clone()?, timestamp))))
    }

    /// Returns the value of `key` at `as_of_ms` and its timestamp. Before the history retention, only the
    /// latest value can be found.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub(crate) fn get_as_of(&mut self, key: &K, as_of_ms: i64) -> Result<Option<(V, i64)>, StateError> {
        if as_of_ms < self.history_start_ms() {
            return Ok(self.get(key)?.filter(|(_, timestamp)| *timestamp <= as_of_ms));
        }
        if !self.select(key)? {
            return Ok(None);
        }
        let valid = self.rows.fetch(&self.key_bytes, 0, as_of_ms, i64::MIN)?.next_back();
        Ok(valid.and_then(|(_, version, timestamp)| Some((version.0.clone()?, timestamp))))
    }

    /// Stores a version of `key` that is valid from `timestamp`; `None` is a tombstone.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub(crate) fn put(
        &mut self,
        key: &K,
        value: Option<V>,
        timestamp: i64,
    ) -> Result<PutOutcome<V>, StateError> {
        if timestamp < self.history_start_ms() {
            return Ok(PutOutcome::TooOld);
        }
        if !self.select(key)? {
            return Ok(PutOutcome::NoKey);
        }
        self.times.last_row_ms = self.times.last_row_ms.max(timestamp);
        let latest = self.rows.fetch(&self.key_bytes, 0, i64::MAX, i64::MIN)?.next_back();
        let (old, is_latest) =
            latest.map_or((None, true), |(row, version, _)| (version.0.clone(), timestamp >= row.time_ms));
        self.set(RowTime::at(timestamp), Some(Version(value)))?;
        self.forget_history()?;
        if !is_latest {
            self.out_of_order.insert(self.key_bytes.clone());
        }
        Ok(PutOutcome::Stored { old, is_latest })
    }

    fn set(&mut self, row: RowTime, version: Option<Version<V>>) -> Result<(), StateError> {
        let position = self.rows.locate(&self.key_bytes, row)?;
        self.rows.change(position, ChangeRule::SILENT, &Origin::default(), |_, _| (version, row.time_ms));
        Ok(())
    }

    /// Removes the versions of the selected key that ended before the history retention.
    fn forget_history(&mut self) -> Result<(), StateError> {
        let start_ms = self.history_start_ms();
        if start_ms <= 0 {
            return Ok(());
        }
        let begun_before = self.rows.fetch(&self.key_bytes, 0, start_ms, i64::MIN)?;
        let mut ended: Vec<RowTime> = begun_before.map(|(row, _, _)| row).collect();
        // The last of them is valid at the beginning of the history.
        ended.pop();
        ended.into_iter().try_for_each(|row| self.set(row, None))
    }
}

impl<K: Data, V: Data> StateStore for VersionedStore<K, V> {
    fn stage(&mut self, changes: &mut Changes) -> Result<(), StateError> {
        self.rows.stage(changes, i64::MIN)?;
        // Compaction keeps the last record of a key, so that must be its latest version.
        for key in std::mem::take(&mut self.out_of_order) {
            self.key_bytes = key;
            let latest = self.rows.fetch(&self.key_bytes, 0, i64::MAX, i64::MIN)?.next_back();
            if let Some((row, version)) = latest.map(|(row, version, _)| (row, version.clone())) {
                self.set(row, Some(version))?;
            }
        }
        self.rows.stage(changes, i64::MIN)
    }

    fn times(&self) -> StoreTimes {
        self.times
    }

    fn size_bytes(&self) -> usize {
        self.rows.size_bytes()
    }

    fn evict(&mut self, limit_bytes: usize) {
        if self.rows.size_bytes() > limit_bytes {
            self.rows.evict(i64::MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::{i64, string};
    use crate::state::store::StoreKind;
    use crate::state::{Emission, MemoryBackend, StoreCheckpoint};

    fn store(history_ms: i64) -> VersionedStore<String, i64> {
        let setup = StoreSetup {
            name: "prices".into(),
            index: 0,
            key_prefix: Vec::new(),
            kind: StoreKind::Versioned { history_ms },
            backend: Arc::new(MemoryBackend::new(Vec::new())),
            emission: Emission::EveryUpdate,
            old_values: true,
            checkpoint: StoreCheckpoint::default(),
            is_shared: false,
            is_guarded: false,
        };
        let serdes = StoreSerdes { key: Arc::new(string()), value: Arc::new(i64()) };
        VersionedStore::new(setup, serdes, history_ms)
    }

    #[test]
    fn get_as_of_returns_the_version_valid_at_the_timestamp() {
        let mut store = store(100);
        let key = "tea".to_owned();
        assert_eq!(store.put(&key, Some(3), 30).unwrap(), PutOutcome::Stored { old: None, is_latest: true });
        assert_eq!(store.put(&key, None, 50).unwrap(), PutOutcome::Stored { old: Some(3), is_latest: true });
        assert_eq!(store.put(&key, Some(1), 10).unwrap(), PutOutcome::Stored { old: None, is_latest: false });
        let as_of = |store: &mut VersionedStore<_, _>, time| store.get_as_of(&key, time).unwrap();
        assert_eq!(as_of(&mut store, 9), None);
        assert_eq!(as_of(&mut store, 29), Some((1, 10)));
        assert_eq!(as_of(&mut store, 49), Some((3, 30)));
        assert_eq!(as_of(&mut store, 50), None);
        assert_eq!(store.get(&key).unwrap(), None);
    }

    #[test]
    fn versions_past_history_retention_expire_except_the_latest() {
        let mut store = store(10);
        let key = "tea".to_owned();
        for (value, time) in [(1, 10), (2, 20), (3, 40)] {
            store.put(&key, Some(value), time).unwrap();
        }
        assert_eq!(store.put(&key, Some(9), 29).unwrap(), PutOutcome::TooOld);
        assert_eq!(store.get_as_of(&key, 30).unwrap(), Some((2, 20)));
        assert_eq!(store.get_as_of(&key, 29).unwrap(), None);
        store.put(&"coffee".to_owned(), Some(7), 90).unwrap();
        assert_eq!(store.get_as_of(&key, 50).unwrap(), Some((3, 40)));
    }
}
