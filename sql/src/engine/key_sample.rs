//! Finds out whether the keys of a table are in several partitions, in any order of reading and in bounded memory.
//!
//! The sample has the keys with the smallest hashes. A key that is in it at the end has been in it since its first record.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};

use crate::catalog::Source;

const MAX_KEYS: usize = 16_384;

/// The partitions of some of the keys that were read.
#[derive(Clone, Default)]
pub(crate) struct KeySample {
    hasher: RandomState,
    /// By the hash of the key.
    partitions: BTreeMap<u64, i32>,
}

impl KeySample {
    /// Notes a record, and returns whether its key is known from another partition.
    pub(crate) fn is_spread(&mut self, key: &[u8], partition: i32) -> bool {
        let hash = self.hasher.hash_one(key);
        let is_full = self.partitions.len() == MAX_KEYS;
        if is_full && self.partitions.last_key_value().is_some_and(|(largest, _)| hash > *largest) {
            return false;
        }
        let first_partition = *self.partitions.entry(hash).or_insert(partition);
        if self.partitions.len() > MAX_KEYS {
            self.partitions.pop_last();
        }
        first_partition != partition
    }
}

/// Returns the warning of a query that reads each partition of a table separately, and has found a key in several.
pub(super) fn spread_key_warning(table: &Source) -> String {
    format!(
        "the result may have outdated or deleted rows of {}, because a key is in several partitions of topic {}; \
         a materialized view of the table has only the latest row of each key",
        table.name, table.topic.name
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_sample_finds_its_keys_in_another_partition() {
        let mut sample = KeySample::default();
        let mut count_spread = |partition| {
            (0..2 * MAX_KEYS).filter(|key| sample.is_spread(&key.to_be_bytes(), partition)).count()
        };
        assert_eq!([0, 0, 1].map(&mut count_spread), [0, 0, MAX_KEYS]);
    }
}
