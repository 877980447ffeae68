//! The cached entries of one store: values that changed since the last commit, and values that were read.
//!
//! ```text
//! stored key -> (found by `overlay` or `series`) -> position -> entry { value, timestamp, dirty?, held back? }
//! ```
//!
//! Values stay deserialized, so an update only calls user code, and each key is serialized once per commit.
//! An entry that changed since the last commit is *dirty*. Independently, its update can be *held back*: not
//! forwarded downstream yet, because emission is coalesced.

use std::sync::Arc;

use smallvec::SmallVec;

use super::StateError;
use super::backend::TIMESTAMP_BYTES;
use super::changes::Changes;
use crate::record::Origin;
use crate::serde::{Serde, SerdeError};

/// Estimated bytes of an entry's share of the index.
const INDEX_BYTES: usize = 16;
/// The estimated commit overhead per change besides key and value: its index entry and the backend's copy.
const CHANGE_BYTES: usize = 80;

/// A stored key. Typical keys (a number, possibly with a window time) fit inline.
type StoredKey = SmallVec<u8, 24>;

/// The options for applying a change.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChangeRule {
    /// Keep the update for [`Entries::take_held_back`].
    pub(crate) hold_back: bool,
    /// Include the previous value in the update.
    pub(crate) old_values: bool,
    /// Preserve the value if the code that updates it panics.
    pub(crate) is_guarded: bool,
}

impl ChangeRule {
    /// For changes that are not forwarded.
    pub(crate) const SILENT: Self = Self { hold_back: false, old_values: false, is_guarded: false };
}

/// The values of one store by position.
pub(super) struct Entries<V> {
    name: Arc<str>,
    store: usize,
    values: Arc<dyn Serde<V>>,
    entries: Vec<CachedEntry<V>>,
    free: Vec<usize>,
    /// Slots that become reusable at the next commit; until then `dirty` still refers to them.
    freed: Vec<usize>,
    dirty: Vec<usize>,
    held_back: Vec<HeldBack<V>>,
    next_sequence: u64,
    size_bytes: usize,
    /// The estimated size of a value that has not been serialized yet: that of the last serialized one.
    typical_stored_bytes: usize,
    /// The clock hand of [`Entries::evict`].
    hand: usize,
}

struct CachedEntry<V> {
    key: StoredKey,
    value: Option<V>,
    timestamp: i64,
    size_bytes: usize,
    /// Whether the backend has a value for the key. If not, a deletion is not written.
    is_stored: bool,
    dirty: bool,
    /// Whether the entry was accessed since [`Entries::evict`] last passed it.
    used: bool,
    /// The position in the list of updates that are held back.
    held_back: Option<usize>,
}

impl<V: 'static> CachedEntry<V> {
    /// Re-estimates the entry's size, given its value's serialized size, and updates the total in `sum`.
    fn weigh(&mut self, sum: &mut usize, values: &dyn Serde<V>, stored_bytes: usize) {
        let key_bytes = if self.key.spilled() { self.key.len() } else { 0 };
        // A value without heap data is already counted in the entry.
        let owner = self.value.as_ref().filter(|_| std::mem::needs_drop::<V>());
        let value_bytes = owner.map_or(0, |value| values.owned_bytes(value, stored_bytes));
        *sum -= self.size_bytes;
        // The list grows by doubling.
        self.size_bytes = size_of::<Self>() * 3 / 2 + INDEX_BYTES + key_bytes + value_bytes;
        *sum += self.size_bytes;
    }
}

struct HeldBack<V> {
    position: usize,
    /// The order of the last update.
    sequence: u64,
    existed: bool,
    old: Option<V>,
    origin: Origin,
}

/// The result of a change.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Changed<'a, V> {
    /// The value now; `None` if it was deleted.
    pub(crate) new: Option<&'a V>,
    /// The previous value, if the rule requested it.
    pub(crate) old: Option<V>,
    /// The timestamp of the new value, milliseconds.
    pub(crate) timestamp: i64,
}

/// An update that was held back.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct HeldBackUpdate<'a, V> {
    /// The stored key.
    pub(crate) key: &'a [u8],
    /// The latest value; `None` if the key was deleted.
    pub(crate) new: Option<V>,
    /// The last forwarded value, if the rule requested it.
    pub(crate) old: Option<V>,
    /// The timestamp of the latest value, milliseconds.
    pub(crate) timestamp: i64,
    /// The input record of the last change.
    pub(crate) origin: Origin,
}

impl<V: Clone + 'static> Entries<V> {
    /// Creates an empty list for the store at position `store` of the topology.
    pub(super) fn new(name: Arc<str>, store: usize, values: Arc<dyn Serde<V>>) -> Self {
        Self {
            name,
            store,
            values,
            entries: Vec::new(),
            free: Vec::new(),
            freed: Vec::new(),
            dirty: Vec::new(),
            held_back: Vec::new(),
            next_sequence: 0,
            size_bytes: 0,
            typical_stored_bytes: TIMESTAMP_BYTES + size_of::<V>(),
            hand: 0,
        }
    }

    /// Returns the name of the store.
    pub(super) fn name(&self) -> &Arc<str> {
        &self.name
    }

    /// Returns the position of the store in the topology's list.
    pub(super) fn store(&self) -> usize {
        self.store
    }

    /// Adds an entry without a value; [`fill`](Self::fill) loads the stored one.
    pub(super) fn add(&mut self, key: &[u8]) -> usize {
        let mut entry = CachedEntry {
            size_bytes: 0,
            key: StoredKey::from(key),
            value: None,
            timestamp: -1,
            is_stored: false,
            dirty: false,
            used: false,
            held_back: None,
        };
        entry.weigh(&mut self.size_bytes, self.values.as_ref(), 0);
        match self.free.pop() {
            Some(position) => {
                self.entries[position] = entry;
                position
            }
            None => {
                self.entries.push(entry);
                self.entries.len() - 1
            }
        }
    }

    /// Fills a new entry with its stored timestamp and value.
    ///
    /// # Errors
    /// [`StateError`] if the bytes cannot be read.
    pub(super) fn fill(&mut self, position: usize, stored: &[u8]) -> Result<(), StateError> {
        let (value, timestamp) = self.read(stored)?;
        let entry = &mut self.entries[position];
        entry.value = Some(value);
        entry.timestamp = timestamp;
        entry.is_stored = true;
        entry.weigh(&mut self.size_bytes, self.values.as_ref(), stored.len());
        Ok(())
    }

    /// Marks a new entry whose stored value has not been read, so that a deletion is written.
    pub(super) fn assume_stored(&mut self, position: usize) {
        self.entries[position].is_stored = true;
    }

    /// Reads value and timestamp as stored.
    ///
    /// # Errors
    /// [`StateError`] if the bytes cannot be read.
    pub(super) fn read(&self, stored: &[u8]) -> Result<(V, i64), StateError> {
        read_stored(&self.name, self.values.as_ref(), stored)
    }

    /// Returns the stored key of an entry.
    pub(super) fn key(&self, position: usize) -> &[u8] {
        &self.entries[position].key
    }

    /// Marks an entry as recently used, so that [`Entries::evict`] skips it once.
    pub(super) fn note_use(&mut self, position: usize) {
        self.entries[position].used = true;
    }

    /// Returns value and timestamp of an entry, if it has a value.
    pub(super) fn value(&self, position: usize) -> Option<(&V, i64)> {
        let entry = &self.entries[position];
        entry.value.as_ref().map(|value| (value, entry.timestamp))
    }

    /// Returns whether an entry changed since the last commit.
    pub(super) fn is_dirty(&self, position: usize) -> bool {
        self.entries[position].dirty
    }

    /// Returns the entries that changed since the last commit.
    pub(super) fn dirty(&self) -> &[usize] {
        &self.dirty
    }

    /// Replaces value and timestamp with the result of `change`, which receives the old ones (`None` and -1
    /// for a new key).
    pub(super) fn change<F>(
        &mut self,
        position: usize,
        rule: ChangeRule,
        origin: &Origin,
        change: F,
    ) -> Changed<'_, V>
    where
        F: FnOnce(Option<V>, i64) -> (Option<V>, i64),
    {
        let entry = &mut self.entries[position];
        let existed = entry.value.is_some();
        let needs_old = rule.old_values && (!rule.hold_back || entry.held_back.is_none());
        let mut old = if needs_old { entry.value.clone() } else { None };
        // A deleted value has no timestamp.
        let old_timestamp = if existed { entry.timestamp } else { -1 };
        let value = if rule.is_guarded { entry.value.clone() } else { entry.value.take() };
        let (value, timestamp) = change(value, old_timestamp);
        // A null value is a deletion.
        entry.value = value.filter(|value| !self.values.is_null(value));
        entry.timestamp = timestamp;
        if !entry.dirty {
            entry.dirty = true;
            self.dirty.push(position);
        }
        if !existed && entry.value.is_some() {
            entry.weigh(&mut self.size_bytes, self.values.as_ref(), self.typical_stored_bytes);
        }
        if rule.hold_back {
            let sequence = self.next_sequence;
            self.next_sequence += 1;
            if let Some(held_back) = entry.held_back {
                let held_back = &mut self.held_back[held_back];
                held_back.sequence = sequence;
                held_back.origin = origin.clone();
            } else {
                entry.held_back = Some(self.held_back.len());
                let old = old.take();
                let origin = origin.clone();
                self.held_back.push(HeldBack { position, sequence, existed, old, origin });
            }
        }
        Changed { new: entry.value.as_ref(), old, timestamp: entry.timestamp }
    }

    /// Returns how many updates are held back.
    pub(super) fn held_back_count(&self) -> usize {
        self.held_back.len()
    }

    /// Passes the held-back updates to `take`, in the order of each key's last update. A key that was both
    /// created and deleted in the meantime is omitted.
    ///
    /// # Errors
    /// The first error of `take`.
    pub(super) fn take_held_back<E>(
        &mut self,
        mut take: impl FnMut(HeldBackUpdate<'_, V>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut held_back = std::mem::take(&mut self.held_back);
        held_back.sort_unstable_by_key(|update| update.sequence);
        for HeldBack { position, existed, old, origin, .. } in held_back {
            let entry = &mut self.entries[position];
            entry.held_back = None;
            if entry.value.is_some() || existed {
                let new = entry.value.clone();
                // As in Kafka Streams, a deletion has the time of the record that caused it.
                let timestamp = if new.is_some() { entry.timestamp } else { origin.timestamp };
                take(HeldBackUpdate { key: &entry.key, new, old, timestamp, origin })?;
            }
        }
        Ok(())
    }

    /// Adds the dirty entries to `changes`, in the order of each key's first change, and marks them clean. If
    /// the commit then fails, the store must be dropped. Keys that `is_kept` rejects are not written.
    ///
    /// # Errors
    /// [`StateError::Serde`] if a value cannot be serialized.
    pub(super) fn stage(
        &mut self,
        changes: &mut Changes,
        is_kept: impl Fn(&[u8]) -> bool,
    ) -> Result<(), StateError> {
        let key_bytes = self.dirty.last().map_or(0, |position| self.entries[*position].key.len());
        changes.reserve(self.dirty.len(), key_bytes + self.typical_stored_bytes);
        for position in self.dirty.drain(..) {
            let entry = &mut self.entries[position];
            // Skip entries that were evicted in the meantime.
            if !std::mem::take(&mut entry.dirty) || !is_kept(&entry.key) {
                continue;
            }
            let stored_bytes = match &entry.value {
                Some(value) => changes
                    .put(self.store, &entry.key, entry.timestamp, |bytes| self.values.serialize(value, bytes))
                    .map_err(|source| StateError::Serde { store: self.name.to_string(), source })?,
                None => None,
            };
            if stored_bytes.is_none() && entry.is_stored {
                changes.add(self.store, &entry.key, entry.timestamp, None);
            }
            entry.is_stored = stored_bytes.is_some();
            self.typical_stored_bytes = stored_bytes.unwrap_or(self.typical_stored_bytes);
            entry.weigh(&mut self.size_bytes, self.values.as_ref(), stored_bytes.unwrap_or_default());
        }
        self.free.append(&mut self.freed);
        Ok(())
    }

    /// Returns the estimated size of all entries, plus the memory needed to commit the dirty ones.
    pub(super) fn size_bytes(&self) -> usize {
        // Changes are written for the changelog, and once more for the backend.
        let change_bytes = CHANGE_BYTES + 2 * (size_of::<StoredKey>() + self.typical_stored_bytes);
        // A held-back update becomes a record, and then an outgoing record.
        let update_bytes = 4 * size_of::<HeldBack<V>>();
        self.size_bytes + self.dirty.len() * change_bytes + self.held_back.len() * update_bytes
    }

    /// Returns whether an entry has a value neither in the cache nor in the backend.
    pub(super) fn is_gone(&self, position: usize) -> bool {
        let entry = &self.entries[position];
        entry.value.is_none() && !entry.is_stored
    }

    /// Returns whether an update of an entry is held back.
    pub(super) fn is_held_back(&self, position: usize) -> bool {
        self.entries[position].held_back.is_some()
    }

    /// Evicts an entry, whose update must not be held back. An uncommitted change is discarded.
    pub(super) fn forget(&mut self, position: usize) {
        let entry = &mut self.entries[position];
        debug_assert!(entry.held_back.is_none(), "an update would be lost");
        let is_listed = std::mem::take(&mut entry.dirty);
        self.size_bytes -= std::mem::take(&mut entry.size_bytes);
        entry.key = StoredKey::new();
        entry.value = None;
        if is_listed { self.freed.push(position) } else { self.free.push(position) }
    }

    /// Evicts entries down to `limit_bytes` with the CLOCK approximation of LRU. No entry may be dirty or
    /// held back. `forgotten` receives the key and position of each evicted entry.
    pub(super) fn evict(&mut self, limit_bytes: usize, mut forgotten: impl FnMut(&[u8], usize)) {
        debug_assert!(self.dirty.is_empty() && self.held_back.is_empty(), "changes would be lost");
        for _ in 0..2 * self.entries.len() {
            if self.size_bytes <= limit_bytes {
                break;
            }
            let position = self.hand;
            self.hand = (position + 1) % self.entries.len();
            let entry = &mut self.entries[position];
            let is_free = entry.size_bytes == 0;
            if !is_free && !std::mem::take(&mut entry.used) {
                forgotten(&entry.key, position);
                self.forget(position);
            }
        }
    }
}

/// Reads a value as stored; `name` is the store's, for the error.
pub(super) fn read_stored<V: 'static>(
    name: &str,
    values: &dyn Serde<V>,
    stored: &[u8],
) -> Result<(V, i64), StateError> {
    let Some((timestamp, value)) = stored.split_first_chunk::<TIMESTAMP_BYTES>() else {
        let reason = format!("a value of {} bytes has no timestamp", stored.len());
        return Err(StateError::Corrupt { store: name.to_owned(), reason });
    };
    let value = values
        .deserialize(Some(value))
        .map_err(|source| StateError::Serde { store: name.to_owned(), source: with_remedy(source) })?;
    Ok((value, i64::from_be_bytes(*timestamp)))
}

/// A stored value that its serde cannot read was usually written by an earlier deployment.
fn with_remedy(mut error: SerdeError) -> SerdeError {
    if !error.is_unavailable()
        && let SerdeError::Invalid { reason, .. } = &mut error
    {
        reason.push_str("; if the type of the stored values has changed, give each new field a default, or rename the store");
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::i64;

    const HOLD_BACK: ChangeRule = ChangeRule { hold_back: true, ..IMMEDIATE };
    const IMMEDIATE: ChangeRule = ChangeRule { old_values: true, ..ChangeRule::SILENT };

    fn entries() -> Entries<i64> {
        Entries::new("counts".into(), 3, Arc::new(i64()))
    }

    fn set(
        entries: &mut Entries<i64>,
        position: usize,
        rule: ChangeRule,
        value: Option<i64>,
        timestamp: i64,
    ) {
        entries.change(position, rule, &Origin::default(), |_, _| (value, timestamp));
    }

    fn staged(entries: &mut Entries<i64>) -> Vec<(Option<Vec<u8>>, i64)> {
        let mut changes = Changes::default();
        entries.stage(&mut changes, |_| true).unwrap();
        changes.iter().map(|change| (change.stored.map(<[u8]>::to_vec), change.timestamp)).collect()
    }

    fn taken(entries: &mut Entries<i64>) -> Vec<(Vec<u8>, Option<i64>, Option<i64>)> {
        let mut updates = Vec::new();
        let taken = entries.take_held_back(|update| {
            updates.push((update.key.to_vec(), update.old, update.new));
            Ok::<_, StateError>(())
        });
        taken.unwrap();
        updates
    }

    #[test]
    fn changed_key_is_written_once_per_commit() {
        let mut entries = entries();
        let key = entries.add(b"a");
        for (value, timestamp) in [(1, 5), (2, 9)] {
            set(&mut entries, key, IMMEDIATE, Some(value), timestamp);
        }
        let stored = vec![0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 2];
        assert_eq!(staged(&mut entries), [(Some(stored), 9)]);
        assert!(staged(&mut entries).is_empty());
    }

    #[test]
    fn held_back_updates_are_coalesced_in_last_update_order_with_old_values() {
        let mut entries = entries();
        let [a, b] = [b"a", b"b"].map(|key| entries.add(key));
        for (key, value) in [(a, 1), (b, 2), (a, 3)] {
            set(&mut entries, key, HOLD_BACK, Some(value), value);
        }
        let expected = [(b"b".to_vec(), None, Some(2)), (b"a".to_vec(), None, Some(3))];
        assert_eq!(taken(&mut entries), expected);
        set(&mut entries, a, HOLD_BACK, Some(4), 4);
        set(&mut entries, a, HOLD_BACK, None, 5);
        assert_eq!(taken(&mut entries), [(b"a".to_vec(), Some(3), None)]);
    }

    #[test]
    fn key_created_and_deleted_between_commits_is_not_emitted() {
        let mut entries = entries();
        let key = entries.add(b"a");
        set(&mut entries, key, HOLD_BACK, Some(1), 1);
        set(&mut entries, key, HOLD_BACK, None, 2);
        assert_eq!(taken(&mut entries), []);
        assert_eq!(staged(&mut entries), []);
    }

    #[test]
    fn size_estimate_uses_the_last_serialized_value() {
        let mut entries =
            Entries::new("texts".into(), 3, Arc::new(crate::serde::string()) as Arc<dyn Serde<String>>);
        let add = |entries: &mut Entries<String>, key: &[u8]| {
            let position = entries.add(key);
            let text = "x".repeat(1_000_000);
            entries.change(position, IMMEDIATE, &Origin::default(), |_, _| (Some(text), 1));
        };
        add(&mut entries, b"a");
        entries.stage(&mut Changes::default(), |_| true).unwrap();
        assert!(entries.size_bytes() > 1_000_000);
        add(&mut entries, b"b");
        assert!(entries.size_bytes() > 2_000_000);
    }

    #[test]
    fn slot_reuse_preserves_change_order() {
        let mut entries = entries();
        let [a, b] = [b"a", b"b"].map(|key| entries.add(key));
        set(&mut entries, a, IMMEDIATE, Some(1), 10);
        set(&mut entries, b, IMMEDIATE, Some(2), 20);
        entries.forget(a);
        let c = entries.add(b"c");
        set(&mut entries, c, IMMEDIATE, Some(3), 30);
        let timestamps: Vec<i64> = staged(&mut entries).into_iter().map(|(_, timestamp)| timestamp).collect();
        assert_eq!(timestamps, [20, 30]);
    }

    #[test]
    fn eviction_frees_memory_and_slot() {
        let mut entries = entries();
        let first = entries.add(b"a");
        entries.forget(first);
        assert_eq!(entries.size_bytes(), 0);
        assert_eq!(entries.add(b"b"), first);
    }

    #[test]
    fn a_stored_value_without_timestamp_is_an_error_that_names_the_store() {
        let mut entries = entries();
        let key = entries.add(b"a");
        let error = entries.fill(key, b"123").unwrap_err();
        assert!(error.to_string().contains("store counts"), "{error}");
    }
}
