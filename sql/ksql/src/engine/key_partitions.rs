//! Finds out whether a key of a table is in several partitions, while a scan reads all of its topic.
//!
//! The check is exact as long as the keys fit in its memory. After that, any misplaced key causes a warning.

use std::collections::HashMap;
use std::hash::BuildHasher;

use super::key::{Key, KeySerde};
use super::key_placement::{KeyPlacement, spread_warning};
use super::tally::Tally;
use super::{LoweringError, QueryError};
use crate::catalog::Source;

/// An entry and its control byte, with the unused slots and the copy that a growing map needs.
const BYTES_PER_SLOT: usize = 2 * size_of::<(u64, i32)>();
/// The exact check leaves most of the default batch memory to other queries.
const MAX_KEYS: usize = 900_000;

/// The partitions of the keys that a scan has read.
pub struct KeyPartitions {
    /// By the hash of the key; `None` if they have not fitted in memory.
    partitions: Option<HashMap<u64, i32>>,
    placement: KeyPlacement,
    has_misplaced_key: bool,
    has_spread_key: bool,
}

impl KeyPartitions {
    /// Returns the check of a table, if it needs one.
    ///
    /// # Errors
    /// [`LoweringError`] if the key format does not fit the table.
    pub fn of(table: &Source, partition_count: usize) -> Result<Option<Self>, LoweringError> {
        if partition_count <= 1 || !table.may_move_keys() {
            return Ok(None);
        }
        let serde = KeySerde::new(&table.schema, &table.topic.key)?;
        let partition_count = i32::try_from(partition_count).unwrap_or(i32::MAX);
        Ok(Some(Self {
            partitions: Some(HashMap::new()),
            placement: KeyPlacement::new(table, serde, partition_count, &spread_warning(table)),
            has_misplaced_key: false,
            has_spread_key: false,
        }))
    }

    /// Notes a key that was read as the `original` bytes. Equal keys have equal `internal` bytes.
    pub(super) fn note(&mut self, mut key: Key, original: &[u8], internal: &[u8], partition: i32) {
        key.original_partition = self.placement.original_partition(original);
        self.has_misplaced_key = self.has_misplaced_key || self.placement.is_misplaced(&key, partition);
        self.partitions.take_if(|partitions| partitions.len() >= MAX_KEYS);
        if let Some(partitions) = &mut self.partitions {
            let hash = partitions.hasher().hash_one(internal);
            self.has_spread_key |= *partitions.entry(hash).or_insert(partition) != partition;
        }
    }

    /// Reserves memory for the check and for `row_bytes`, or else for the rows alone.
    ///
    /// # Errors
    /// The error of `take_memory` for the rows alone.
    pub(super) fn reserve(
        &mut self,
        row_bytes: usize,
        take_memory: &impl Fn(usize) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        if let Some(partitions) = &self.partitions
            && take_memory(row_bytes + partitions.capacity() * BYTES_PER_SLOT).is_ok()
        {
            return Ok(());
        }
        self.partitions = None;
        take_memory(row_bytes)
    }

    /// Ends the check, and notes its warning in `tally`.
    pub(super) fn finish(self, table: &Source, tally: &Tally) {
        if self.has_spread_key {
            tally.note(&format!(
                "the result may have outdated or deleted rows of {}, because a key is in several partitions of topic {}; \
                 a materialized view of the table has only the latest row of each key",
                table.name, table.topic.name
            ));
        } else if self.partitions.is_none() && self.has_misplaced_key {
            tally.note(&self.placement.warning);
        }
    }
}
