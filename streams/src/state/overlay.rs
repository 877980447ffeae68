//! The overlay (write-back cache) of a key-value store.
//!
//! Cache misses of several keys are read from the backend in one batch. A range read merges the backend's
//! entries with the uncommitted changes, which are kept sorted from the first range read on.

use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;
use hashbrown::{DefaultHashBuilder, HashTable};

use super::StateError;
use super::backend::{RangeScanner, StateBackend};
use super::backend_range::BackendRange;
use super::changes::Changes;
use super::entries::{ChangeRule, Changed, Entries, HeldBackUpdate};
use super::merged_range::MergedRange;
use crate::record::Origin;
use crate::serde::Serde;

/// The cached entries of a store, indexed by key.
pub(super) struct Overlay<V> {
    backend: Arc<dyn StateBackend>,
    entries: Entries<V>,
    positions: HashTable<Slot>,
    hasher: DefaultHashBuilder,
    /// The entries that changed since the last commit, by key; `None` until the first scan after that commit.
    ordered: Option<BTreeMap<Bytes, usize>>,
}

/// An entry's position and key hash. Storing the hash lets lookups and resizing avoid reading other entries.
#[derive(Clone, Copy)]
struct Slot {
    hash: u32,
    position: u32,
}

impl Slot {
    /// Creates a slot for a key whose position is not known yet.
    fn of(key: &[u8], hasher: &DefaultHashBuilder) -> Self {
        Self { hash: hasher.hash_one(key) as u32, position: 0 }
    }

    fn position(self) -> usize {
        self.position as usize
    }

    /// Widens the hash for the table, which uses both its highest and its lowest bits.
    fn table_hash(self) -> u64 {
        u64::from(self.hash) << 32 | u64::from(self.hash)
    }
}

/// The serialized keys of a run, concatenated.
#[derive(Debug, Default)]
pub(super) struct KeyBatch {
    /// The bytes of all keys.
    pub(super) bytes: Vec<u8>,
    /// Where each key ends; `None` for a null key, which has no bytes.
    pub(super) ends: Vec<Option<usize>>,
}

impl KeyBatch {
    fn iter(&self) -> impl Iterator<Item = Option<&[u8]>> {
        let mut start = 0;
        self.ends.iter().map(move |end| {
            let key = end.map(|end| &self.bytes[start..end]);
            start = end.unwrap_or(start);
            key
        })
    }
}

impl<V: Clone + 'static> Overlay<V> {
    /// Creates an empty overlay over `store` of `backend`.
    pub(super) fn new(
        name: Arc<str>,
        store: usize,
        backend: Arc<dyn StateBackend>,
        values: Arc<dyn Serde<V>>,
    ) -> Self {
        Self {
            backend,
            entries: Entries::new(name, store, values),
            positions: HashTable::new(),
            hasher: DefaultHashBuilder::default(),
            ordered: None,
        }
    }

    /// Returns the position of `key`, which is read if it is not in memory.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(super) fn locate(&mut self, key: &[u8]) -> Result<usize, StateError> {
        let (position, is_new) = self.find_or_add(key);
        if is_new && let Some(stored) = self.backend.get(self.entries.store(), key)? {
            self.entries.fill(position, &stored)?;
        }
        Ok(position)
    }

    /// Returns the position of `key` without reading the backend. The caller must replace its value.
    pub(super) fn locate_unread(&mut self, key: &[u8]) -> usize {
        let (position, is_new) = self.find_or_add(key);
        if is_new {
            self.entries.assume_stored(position);
        }
        position
    }

    /// Returns the position of each key, none for null. Those that are not in memory are read together.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(super) fn locate_all(&mut self, keys: &KeyBatch) -> Result<Vec<Option<usize>>, StateError> {
        let mut missing: Vec<(&[u8], usize)> = Vec::new();
        let mut positions = Vec::with_capacity(keys.ends.len());
        for key in keys.iter() {
            positions.push(key.map(|key| {
                let (position, is_new) = self.find_or_add(key);
                if is_new {
                    missing.push((key, position));
                }
                position
            }));
        }
        if !missing.is_empty() {
            let wanted: Vec<&[u8]> = missing.iter().map(|(key, _)| *key).collect();
            let entries = &mut self.entries;
            self.backend.get_many(entries.store(), &wanted, &mut |index, stored| {
                entries.fill(missing[index].1, stored)
            })?;
        }
        Ok(positions)
    }

    /// Reads value and timestamp directly from the backend, without caching them.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(super) fn read_stored(&self, key: &[u8]) -> Result<Option<(V, i64)>, StateError> {
        let stored = self.backend.get(self.entries.store(), key)?;
        stored.map(|stored| self.entries.read(&stored)).transpose()
    }

    fn find_or_add(&mut self, key: &[u8]) -> (usize, bool) {
        let sought = Slot::of(key, &self.hasher);
        let entries = &mut self.entries;
        let is_sought = |slot: &Slot| slot.hash == sought.hash && entries.key(slot.position()) == key;
        if let Some(slot) = self.positions.find(sought.table_hash(), is_sought) {
            entries.note_use(slot.position());
            return (slot.position(), false);
        }
        let position = entries.add(key);
        let slot =
            Slot { position: position.try_into().expect("fewer than 2^32 entries fit in memory"), ..sought };
        self.positions.insert_unique(slot.table_hash(), slot, |slot| slot.table_hash());
        (position, true)
    }

    /// Returns value and timestamp at a position.
    pub(super) fn value(&self, position: usize) -> Option<(&V, i64)> {
        self.entries.value(position)
    }

    /// Changes the value at a position, see [`Entries::change`].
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
        if let Some(ordered) = &mut self.ordered
            && !self.entries.is_dirty(position)
        {
            ordered.insert(Bytes::copy_from_slice(self.entries.key(position)), position);
        }
        self.entries.change(position, rule, origin, change)
    }

    /// See [`Entries::held_back_count`].
    pub(super) fn held_back_count(&self) -> usize {
        self.entries.held_back_count()
    }

    /// See [`Entries::take_held_back`].
    ///
    /// # Errors
    /// The first error of `take`.
    pub(super) fn take_held_back<E>(
        &mut self,
        take: impl FnMut(HeldBackUpdate<'_, V>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.entries.take_held_back(take)
    }

    /// See [`Entries::stage`].
    ///
    /// # Errors
    /// [`StateError::Serde`] if a value cannot be serialized.
    pub(super) fn stage(&mut self, changes: &mut Changes) -> Result<(), StateError> {
        self.ordered = None;
        self.entries.stage(changes, |_| true)
    }

    /// Returns the entries with `min <= key < end` (no `end`: to the last), in the order of their keys.
    pub(super) fn range(
        &mut self,
        min: &[u8],
        end: Option<&[u8]>,
    ) -> impl Iterator<Item = Result<(Bytes, V, i64), StateError>> + use<'_, V> {
        let entries = &self.entries;
        let ordered = self.ordered.get_or_insert_with(|| ordered_changes(entries));
        let is_empty = end.is_some_and(|end| end <= min);
        let last =
            if is_empty { Bound::Excluded(min) } else { end.map_or(Bound::Unbounded, Bound::Excluded) };
        let changed = ordered.range::<[u8], _>((Bound::Included(min), last));
        let stored = BackendRange::new(self.backend.as_ref(), entries.store(), min, end);
        MergedRange::new(entries, changed.map(|(key, position)| (key.clone(), *position)), stored)
    }

    /// Returns a reader of ascending, disjoint ranges that are all before `end`.
    pub(super) fn scanner(&mut self, end: &[u8]) -> OverlayScanner<'_, V> {
        let entries = &self.entries;
        OverlayScanner {
            entries,
            changed: self.ordered.get_or_insert_with(|| ordered_changes(entries)),
            stored: self.backend.scanner(entries.store(), end),
        }
    }

    /// Returns the estimated size of the overlay in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        self.entries.size_bytes()
    }

    /// Evicts the least recently used entries down to `limit_bytes`. Call it only right after a commit.
    pub(super) fn evict(&mut self, limit_bytes: usize) {
        let positions = &mut self.positions;
        let hasher = &self.hasher;
        self.entries.evict(limit_bytes, |key, position| {
            let is_sought = |slot: &Slot| slot.position() == position;
            if let Ok(found) = positions.find_entry(Slot::of(key, hasher).table_hash(), is_sought) {
                found.remove();
            }
        });
    }
}

/// Returns the positions of the entries that changed since the last commit, by key.
fn ordered_changes<V: Clone + 'static>(entries: &Entries<V>) -> BTreeMap<Bytes, usize> {
    let key = |position: usize| Bytes::copy_from_slice(entries.key(position));
    entries.dirty().iter().map(|position| (key(*position), *position)).collect()
}

/// Merges ranges of the backend with the uncommitted changes. Unlike [`Overlay::range`], it copies no key and reads no
/// entry ahead.
pub(super) struct OverlayScanner<'a, V> {
    entries: &'a Entries<V>,
    changed: &'a BTreeMap<Bytes, usize>,
    stored: Box<dyn RangeScanner + 'a>,
}

impl<V: Clone + 'static> OverlayScanner<'_, V> {
    /// Visits the entries with `min <= key < end`, in the order of their keys.
    ///
    /// # Errors
    /// [`StateError`] if the backend cannot be read.
    pub(super) fn scan(
        &mut self,
        min: &[u8],
        end: &[u8],
        mut visit: impl FnMut(&[u8], V) -> ControlFlow<()>,
    ) -> Result<(), StateError> {
        if end <= min {
            return Ok(());
        }
        let entries = self.entries;
        let mut changed =
            self.changed.range::<[u8], _>((Bound::Included(min), Bound::Excluded(end))).peekable();
        // A visit ends with `None` if the caller has read enough, and otherwise with its error.
        let mut visit_up_to = |last: &[u8], stored: Option<&[u8]>| -> ControlFlow<Option<StateError>> {
            while let Some((key, position)) = changed.next_if(|(key, _)| key[..] <= *last) {
                if let Some((value, _)) = entries.value(*position) {
                    visit(key, value.clone()).map_break(|()| None)?;
                }
                // A change hides the stored entry of its key.
                if key[..] == *last {
                    return ControlFlow::Continue(());
                }
            }
            match stored.map(|stored| entries.read(stored)) {
                Some(Ok((value, _))) => visit(last, value).map_break(|()| None),
                Some(Err(error)) => ControlFlow::Break(Some(error)),
                None => ControlFlow::Continue(()),
            }
        };
        let mut outcome = ControlFlow::Continue(());
        self.stored.scan(min, end, &mut |key, stored| {
            outcome = visit_up_to(key, Some(stored));
            if outcome.is_break() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        if outcome.is_continue() {
            outcome = visit_up_to(end, None);
        }
        outcome.break_value().flatten().map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::i64;
    use crate::state::MemoryBackend;

    const IMMEDIATE: ChangeRule = ChangeRule::SILENT;

    fn overlay(backend: &Arc<MemoryBackend>) -> Overlay<i64> {
        Overlay::new("counts".into(), 0, Arc::clone(backend) as Arc<dyn StateBackend>, Arc::new(i64()))
    }

    fn set(overlay: &mut Overlay<i64>, key: &[u8], value: Option<i64>) {
        let position = overlay.locate(key).unwrap();
        overlay.change(position, IMMEDIATE, &Origin::default(), |_, _| (value, 1));
    }

    fn commit(overlay: &mut Overlay<i64>, backend: &MemoryBackend) {
        let mut changes = Changes::default();
        overlay.stage(&mut changes).unwrap();
        backend.apply(&changes, &[]).unwrap();
    }

    fn range(overlay: &mut Overlay<i64>, min: &[u8], end: Option<&[u8]>) -> Vec<(Vec<u8>, i64)> {
        overlay
            .range(min, end)
            .map(|entry| entry.map(|(key, value, _)| (key.to_vec(), value)).unwrap())
            .collect()
    }

    #[test]
    fn evicted_values_are_reloaded_and_deletions_persist() {
        let backend = Arc::new(MemoryBackend::new(Vec::new()));
        let mut overlay = overlay(&backend);
        set(&mut overlay, b"a", Some(7));
        commit(&mut overlay, &backend);
        overlay.evict(0);
        let position = overlay.locate(b"a").unwrap();
        assert_eq!(overlay.value(position), Some((&7, 1)));
        set(&mut overlay, b"a", None);
        commit(&mut overlay, &backend);
        overlay.evict(0);
        let position = overlay.locate(b"a").unwrap();
        assert_eq!(overlay.value(position), None);
    }

    #[test]
    fn batch_lookup_gives_equal_keys_one_position() {
        let backend = Arc::new(MemoryBackend::new(Vec::new()));
        let mut overlay = overlay(&backend);
        set(&mut overlay, b"b", Some(2));
        commit(&mut overlay, &backend);
        overlay.evict(0);
        let keys = KeyBatch { bytes: b"abb".to_vec(), ends: vec![Some(1), None, Some(2), Some(3)] };
        let positions = overlay.locate_all(&keys).unwrap();
        assert_eq!((positions[1], positions[2]), (None, positions[3]));
        let values: Vec<_> = positions.iter().flatten().map(|position| overlay.value(*position)).collect();
        assert_eq!(values, [None, Some((&2, 1)), Some((&2, 1))]);
    }

    #[test]
    fn a_range_merges_uncommitted_changes_with_stored_entries() {
        let backend = Arc::new(MemoryBackend::new(Vec::new()));
        let mut overlay = overlay(&backend);
        for (key, value) in [(b"a", 1), (b"c", 3), (b"e", 5)] {
            set(&mut overlay, key, Some(value));
        }
        commit(&mut overlay, &backend);
        set(&mut overlay, b"b", Some(2));
        set(&mut overlay, b"c", None);
        let expected = |pairs: &[(&[u8], i64)]| -> Vec<_> {
            pairs.iter().map(|(key, value)| (key.to_vec(), *value)).collect()
        };
        assert_eq!(range(&mut overlay, b"", None), expected(&[(b"a", 1), (b"b", 2), (b"e", 5)]));
        set(&mut overlay, b"e", Some(6));
        assert_eq!(range(&mut overlay, b"b", None), expected(&[(b"b", 2), (b"e", 6)]));
        assert_eq!(range(&mut overlay, b"a", Some(b"b")), expected(&[(b"a", 1)]));
        assert_eq!(range(&mut overlay, b"c", Some(b"a")), []);
        commit(&mut overlay, &backend);
        assert_eq!(range(&mut overlay, b"", None), expected(&[(b"a", 1), (b"b", 2), (b"e", 6)]));
    }

    #[test]
    fn recently_used_entries_are_evicted_last() {
        let backend = Arc::new(MemoryBackend::new(Vec::new()));
        let mut overlay = overlay(&backend);
        for key in [b"a", b"b", b"c", b"d"] {
            set(&mut overlay, key, Some(1));
        }
        commit(&mut overlay, &backend);
        overlay.locate(b"a").unwrap();
        let half = overlay.size_bytes() / 2;
        overlay.evict(half);
        assert_eq!(overlay.size_bytes(), half);
        let is_in_memory = |overlay: &Overlay<i64>, key: &[u8]| {
            overlay.positions.iter().any(|slot| overlay.entries.key(slot.position()) == key)
        };
        let kept = [b"a", b"b", b"c", b"d"].map(|key| is_in_memory(&overlay, key));
        assert_eq!(kept, [true, false, false, true]);
    }
}
