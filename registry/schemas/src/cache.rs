//! A bounded cache for schemas and for values derived from them.

use std::borrow::Borrow;
use std::hash::Hash;

use hashlink::LruCache;

/// The maximum total size, in bytes, of the source of the schemas in one cache.
const MAX_TEXT_BYTES: usize = 16 << 20;

/// Keeps the most recently used values, up to a count and up to 16 MiB of schema text.
#[derive(Debug)]
pub struct SchemaCache<K: Hash + Eq, V> {
    entries: LruCache<K, (V, usize)>,
    capacity: usize,
    text_bytes: usize,
}

impl<K: Hash + Eq, V: Clone> SchemaCache<K, V> {
    /// Creates a cache for `capacity` values.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self { entries: LruCache::new_unbounded(), capacity, text_bytes: 0 }
    }

    /// Returns a cached value.
    pub fn get<Q: Hash + Eq + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.entries.get(key).map(|(value, _)| value.clone())
    }

    /// Adds a value that is derived from `text_bytes` of schema text. The newest value is never evicted.
    pub fn insert(&mut self, key: K, value: V, text_bytes: usize) {
        self.text_bytes += text_bytes;
        self.text_bytes -= self.entries.insert(key, (value, text_bytes)).map_or(0, |(_, replaced)| replaced);
        while self.entries.len() > 1
            && (self.entries.len() > self.capacity || self.text_bytes > MAX_TEXT_BYTES)
        {
            self.text_bytes -= self.entries.remove_lru().map_or(0, |(_, (_, evicted))| evicted);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_value_is_evicted_by_count_and_by_size() {
        let mut cache = SchemaCache::new(2);
        cache.insert(1, 'a', 1);
        cache.insert(2, 'b', 1);
        cache.get(&1);
        cache.insert(3, 'c', 1);
        assert_eq!([1, 2, 3].map(|key| cache.get(&key)), [Some('a'), None, Some('c')]);
        cache.insert(4, 'd', MAX_TEXT_BYTES);
        assert_eq!([3, 4].map(|key| cache.get(&key)), [None, Some('d')]);
    }
}
