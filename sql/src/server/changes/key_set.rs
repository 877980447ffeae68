//! The primary keys of a table that SQL owns, for the check that a new one is unique.
//!
//! A key is kept as 128 bits of a keyed hash. The keys of the open transaction are kept apart, so a failed statement
//! leaves nothing to undo.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;

use tidemill_sql_ksql::engine::QueryError;

/// An upper bound of the memory for one key, also while a hash table grows.
const BYTES_PER_KEY: usize = 64;
const KEYS_PER_RESERVATION: usize = 1_024;

/// Sets the bytes of batch memory that the keys take.
pub(super) type Reservation = Box<dyn Fn(usize) -> Result<(), QueryError> + Send>;

pub(super) struct KeySet {
    hashers: [RandomState; 2],
    committed: HashSet<u128>,
    /// Whether each key that the open transaction has written exists.
    pending: HashMap<u128, bool>,
    /// The offset up to which `committed` has the topic.
    pub(super) end_offset: i64,
    /// Whether the open transaction has read all earlier keys.
    pub(super) is_current: bool,
    reserved_keys: usize,
    reserve: Reservation,
}

impl KeySet {
    pub(super) fn new(reserve: Reservation) -> Self {
        Self {
            hashers: [RandomState::new(), RandomState::new()],
            committed: HashSet::new(),
            pending: HashMap::new(),
            end_offset: 0,
            is_current: false,
            reserved_keys: 0,
            reserve,
        }
    }

    fn hash(&self, key: &[u8]) -> u128 {
        let [high, low] = self.hashers.each_ref().map(|hasher| u128::from(hasher.hash_one(key)));
        high << 64 | low
    }

    fn make_room(&mut self) -> Result<(), QueryError> {
        let count = self.committed.len() + self.pending.len();
        if count >= self.reserved_keys {
            (self.reserve)((count + KEYS_PER_RESERVATION) * BYTES_PER_KEY)?;
            self.reserved_keys = count + KEYS_PER_RESERVATION;
        }
        Ok(())
    }

    /// Applies a record of the topic.
    pub(super) fn read(&mut self, key: &[u8], exists: bool) -> Result<(), QueryError> {
        let hash = self.hash(key);
        if exists {
            self.committed.insert(hash);
        } else {
            self.committed.remove(&hash);
        }
        self.make_room()
    }

    /// Applies a record of the open transaction.
    pub(super) fn write(&mut self, key: &[u8], exists: bool) -> Result<(), QueryError> {
        self.pending.insert(self.hash(key), exists);
        self.make_room()
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        let hash = self.hash(key);
        self.pending.get(&hash).copied().unwrap_or_else(|| self.committed.contains(&hash))
    }

    /// Returns whether the open transaction has written a key.
    pub(super) fn is_pending(&self, key: &[u8]) -> bool {
        self.pending.contains_key(&self.hash(key))
    }

    /// Applies the keys of a committed transaction, which occupies `offsets`. If earlier records are unread, it is later read
    /// from the topic with them.
    pub(super) fn commit(&mut self, offsets: Range<i64>) {
        if self.end_offset != offsets.start {
            return;
        }
        for (hash, exists) in self.pending.drain() {
            if exists {
                self.committed.insert(hash);
            } else {
                self.committed.remove(&hash);
            }
        }
        self.end_offset = offsets.end;
    }

    pub(super) fn forget_pending(&mut self) {
        self.pending = HashMap::new();
        self.is_current = false;
    }
}
