//! Reads many ranges of a store with one iterator, whose creation costs more than a seek.
//!
//! A seek stops at the first live key, which may be far behind its range. A range before that key needs no seek at all. But
//! the seek also passes every deleted key on its way. If there are many, the remaining ranges get bounded iterators.

use std::ops::ControlFlow;

use rocksdb::{DBRawIterator, ErrorKind};

use super::RocksDbBackend;
use super::view::range_options;
use crate::state::StateError;
use crate::state::backend::{RangeScanner, StateBackend as _, Visit};

/// The most deleted or replaced keys that one step of the shared iterator passes.
const MAX_SKIPPED_KEYS: u64 = 256;

pub(super) struct IteratorScanner<'a> {
    backend: &'a RocksDbBackend,
    store: usize,
    /// `None` once it has met too many deleted keys.
    entries: Option<DBRawIterator<'a>>,
    is_positioned: bool,
}

impl<'a> IteratorScanner<'a> {
    pub(super) fn new(backend: &'a RocksDbBackend, store: usize, end: &[u8]) -> Self {
        let mut options = range_options(Some(end));
        options.set_max_skippable_internal_keys(MAX_SKIPPED_KEYS);
        let entries = backend.database.raw_iterator_cf_opt(backend.family(store), options);
        Self { backend, store, entries: Some(entries), is_positioned: false }
    }
}

impl RangeScanner for IteratorScanner<'_> {
    fn scan(&mut self, min: &[u8], end: &[u8], visit: Visit<'_>) -> Result<(), StateError> {
        let mut visited_count = 0_usize;
        if let Some(entries) = &mut self.entries {
            if !self.is_positioned || entries.key().is_some_and(|key| key < min) {
                entries.seek(min);
                self.is_positioned = true;
            }
            while let Some((key, value)) = entries.item() {
                if key >= end || visit(key, value).is_break() {
                    return Ok(());
                }
                visited_count += 1;
                entries.next();
            }
            match entries.status() {
                Err(error) if error.kind() == ErrorKind::Incomplete => self.entries = None,
                status => return status.map_err(self.backend.failed("scan", self.store)),
            }
        }
        self.backend.scan(self.store, min, Some(end), &mut |key, value| {
            if visited_count == 0 {
                return visit(key, value);
            }
            visited_count -= 1;
            ControlFlow::Continue(())
        })
    }
}
