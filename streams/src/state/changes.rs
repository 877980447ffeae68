//! A batch of store changes from a commit or a restore, serialized once into a buffer that the changelog and
//! the backend both read.
//!
//! ```text
//! key as stored | i64 big-endian timestamp, ms | value bytes        a deletion ends with its timestamp
//!               |<-------- value as stored ------->|
//! ```

use super::backend::TIMESTAMP_BYTES;
use crate::serde::Presence;

/// Store changes in insertion order.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    bytes: Vec<u8>,
    places: Vec<ChangeLocation>,
}

#[derive(Debug)]
struct ChangeLocation {
    store: usize,
    start: usize,
    key_end: usize,
    is_deletion: bool,
}

/// One change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct StoredChange<'a> {
    /// The store, as its position in the topology's list.
    pub(crate) store: usize,
    /// The key as stored.
    pub(crate) key: &'a [u8],
    /// The timestamp of the value or of the deletion, milliseconds.
    pub(crate) timestamp: i64,
    /// Timestamp and value as stored; `None` deletes.
    pub(crate) stored: Option<&'a [u8]>,
}

impl<'a> StoredChange<'a> {
    /// Returns the value alone.
    pub(crate) fn value(&self) -> Option<&'a [u8]> {
        self.stored.map(|stored| &stored[TIMESTAMP_BYTES..])
    }
}

impl Changes {
    /// Reserves space for `count` changes of about `size_bytes` each.
    pub(crate) fn reserve(&mut self, count: usize, size_bytes: usize) {
        self.places.reserve(count);
        self.bytes.reserve(count * size_bytes);
    }

    /// Adds a value that `write` appends, and returns its size including the timestamp. A null adds nothing.
    ///
    /// # Errors
    /// The error of `write`, in which case nothing is added.
    pub(crate) fn put<E>(
        &mut self,
        store: usize,
        key: &[u8],
        timestamp: i64,
        write: impl FnOnce(&mut Vec<u8>) -> Result<Presence, E>,
    ) -> Result<Option<usize>, E> {
        let (start, key_end) = self.begin(key, timestamp);
        let written = write(&mut self.bytes);
        if !matches!(written, Ok(Presence::Present)) {
            self.bytes.truncate(start);
            return written.map(|_| None);
        }
        self.places.push(ChangeLocation { store, start, key_end, is_deletion: false });
        Ok(Some(self.bytes.len() - key_end))
    }

    /// Adds a value, or the deletion of a key.
    pub(crate) fn add(&mut self, store: usize, key: &[u8], timestamp: i64, value: Option<&[u8]>) {
        let (start, key_end) = self.begin(key, timestamp);
        self.bytes.extend_from_slice(value.unwrap_or_default());
        self.places.push(ChangeLocation { store, start, key_end, is_deletion: value.is_none() });
    }

    fn begin(&mut self, key: &[u8], timestamp: i64) -> (usize, usize) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(&timestamp.to_be_bytes());
        (start, start + key.len())
    }

    /// Returns a copy of the changes of the stores that `is_wanted` selects.
    pub(crate) fn of_stores(&self, is_wanted: impl Fn(usize) -> bool) -> Self {
        let mut wanted = Self::default();
        for change in self.iter().filter(|change| is_wanted(change.store)) {
            wanted.add(change.store, change.key, change.timestamp, change.value());
        }
        wanted
    }

    pub(crate) fn len(&self) -> usize {
        self.places.len()
    }

    /// Returns the bytes of all keys and values.
    pub(crate) fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Estimates the memory of the changes while they are sorted.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes.len() + self.places.len() * 2 * size_of::<ChangeLocation>()
    }

    /// Returns all changes in insertion order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = StoredChange<'_>> {
        (0..self.len()).map(|index| self.at(index))
    }

    fn at(&self, index: usize) -> StoredChange<'_> {
        let &ChangeLocation { store, start, key_end, is_deletion } = &self.places[index];
        let end = self.places.get(index + 1).map_or(self.bytes.len(), |next| next.start);
        let stored = &self.bytes[key_end..end];
        let timestamp = stored.first_chunk().copied().map_or(-1, i64::from_be_bytes);
        let stored = (!is_deletion).then_some(stored);
        StoredChange { store, key: &self.bytes[start..key_end], timestamp, stored }
    }

    /// Returns the last change of each key, in the order of stores and keys.
    pub(crate) fn latest_in_order(&self) -> impl Iterator<Item = StoredChange<'_>> {
        // Sort by an inlined 8-byte prefix, which decides most comparisons without reading the key.
        let mut order: Vec<(usize, u64, usize)> = (0..self.len())
            .map(|index| {
                let ChangeLocation { store, start, key_end, .. } = self.places[index];
                let mut first = [0; size_of::<u64>()];
                let key = &self.bytes[start..key_end];
                let count = key.len().min(first.len());
                first[..count].copy_from_slice(&key[..count]);
                (store, u64::from_be_bytes(first), index)
            })
            .collect();
        let key = |index: usize| &self.bytes[self.places[index].start..self.places[index].key_end];
        order.sort_unstable_by(|left, right| {
            let first = (left.0, left.1).cmp(&(right.0, right.1));
            first.then_with(|| key(left.2).cmp(key(right.2))).then(left.2.cmp(&right.2))
        });
        let mut order = order.into_iter().peekable();
        std::iter::from_fn(move || {
            loop {
                let (store, first, index) = order.next()?;
                let is_replaced = |next: &(usize, u64, usize)| {
                    (next.0, next.1) == (store, first) && key(next.2) == key(index)
                };
                if !order.peek().is_some_and(is_replaced) {
                    return Some(self.at(index));
                }
            }
        })
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::convert::Infallible;

    use super::*;

    impl Changes {
        /// Creates changes of one store from keys and values; `None` deletes.
        pub(crate) fn of<const N: usize>(store: usize, changes: [(&[u8], Option<&[u8]>); N]) -> Self {
            let mut all = Self::default();
            changes.into_iter().for_each(|(key, value)| all.set(store, key, value));
            all
        }

        /// Adds a value or a deletion with timestamp 0.
        pub(crate) fn set(&mut self, store: usize, key: &[u8], value: Option<&[u8]>) {
            self.add(store, key, 0, value);
        }
    }

    #[test]
    fn changes_keep_insertion_order_and_skip_null_serializations() {
        let mut changes = Changes::of(3, [(b"b", Some(b"1")), (b"a", None)]);
        let null = changes.put(3, b"c", 7, |bytes| {
            bytes.push(1);
            Ok::<_, Infallible>(Presence::Null)
        });
        assert_eq!(null, Ok(None));
        changes.set(2, b"a", Some(b""));
        let read: Vec<_> = changes.iter().map(|change| (change.store, change.key, change.value())).collect();
        assert_eq!(
            read,
            [(3, b"b".as_slice(), Some(b"1".as_slice())), (3, b"a", None), (2, b"a", Some(b""))]
        );
    }

    #[test]
    fn latest_change_of_each_key_is_returned_in_key_order() {
        let long = b"12345678b".as_slice();
        let mut changes = Changes::of(1, [(long, Some(b"1")), (b"12345678a", Some(b"2")), (long, None)]);
        changes.set(0, b"z", Some(b"3"));
        changes.set(0, b"z\0", Some(b"4"));
        changes.set(0, b"z", Some(b"5"));
        let latest: Vec<_> = changes.latest_in_order().map(|change| (change.key, change.value())).collect();
        let expected: [(&[u8], Option<&[u8]>); 4] =
            [(b"z", Some(b"5")), (b"z\0", Some(b"4")), (b"12345678a", Some(b"2")), (long, None)];
        assert_eq!(latest, expected);
    }
}
