//! A RocksDB snapshot that owns its database, for scans that outlive a call.

use std::sync::Arc;

use rocksdb::{DB, DBRawIterator, ReadOptions, Snapshot};
use self_cell::self_cell;

use super::{family_name, noted};
use crate::state::StateError;
use crate::state::backend::{Found, PageRange, StateView, Visit};

self_cell!(
    struct HeldSnapshot {
        owner: Arc<DB>,
        #[covariant]
        dependent: Snapshot,
    }
);

/// A snapshot of one store.
pub(super) struct RocksDbView {
    snapshot: HeldSnapshot,
    store: Arc<str>,
}

impl RocksDbView {
    /// Takes a snapshot of a store.
    pub(super) fn new(database: &Arc<DB>, store: &Arc<str>) -> Self {
        let snapshot = HeldSnapshot::new(Arc::clone(database), |database| database.snapshot());
        Self { snapshot, store: Arc::clone(store) }
    }
}

impl StateView for RocksDbView {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        let family = self.snapshot.borrow_owner().cf_handle(family_name(&self.store));
        let family = family.expect("open created a family for every store");
        self.snapshot.borrow_dependent().get_cf(family, key).map_err(|source| {
            noted(self.snapshot.borrow_owner(), StateError::rocksdb("read", self.store.to_string(), source))
        })
    }

    fn get_many(&self, keys: &[&[u8]], found: Found<'_>) -> Result<(), StateError> {
        let database = self.snapshot.borrow_owner();
        let family =
            database.cf_handle(family_name(&self.store)).expect("open created a family for every store");
        let mut options = ReadOptions::default();
        options.set_snapshot(self.snapshot.borrow_dependent());
        for (position, value) in
            database.batched_multi_get_cf_opt(family, keys, false, &options).into_iter().enumerate()
        {
            let failed =
                |source| noted(database, StateError::rocksdb("read", self.store.to_string(), source));
            value.map_err(failed)?.map_or(Ok(()), |stored| found(position, &stored))?;
        }
        Ok(())
    }

    fn scan(&self, min: &[u8], end: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StateError> {
        let family = self.snapshot.borrow_owner().cf_handle(family_name(&self.store));
        let family = family.expect("open created a family for every store");
        let entries = self.snapshot.borrow_dependent().raw_iterator_cf_opt(family, range_options(end));
        visit_entries(entries, min, visit).map_err(|source| {
            noted(self.snapshot.borrow_owner(), StateError::rocksdb("scan", self.store.to_string(), source))
        })
    }

    fn scan_range(&self, range: &PageRange<'_>, visit: Visit<'_>) -> Result<(), StateError> {
        let family = self.snapshot.borrow_owner().cf_handle(family_name(&self.store));
        let family = family.expect("open created a family for every store");
        let mut options = range_options(Some(range.end));
        options.set_iterate_lower_bound(range.min);
        // Zero means no limit.
        options.set_max_skippable_internal_keys(range.max_skipped_entries.unwrap_or(0));
        let entries = self.snapshot.borrow_dependent().raw_iterator_cf_opt(family, options);
        let visited = if range.is_reversed {
            visit_entries_back(entries, visit)
        } else {
            visit_entries(entries, range.min, visit)
        };
        visited.map_err(|source| {
            noted(self.snapshot.borrow_owner(), StateError::rocksdb("scan", self.store.to_string(), source))
        })
    }
}

/// Returns read options with an exclusive upper bound.
pub(super) fn range_options(end: Option<&[u8]>) -> ReadOptions {
    let mut options = ReadOptions::default();
    end.into_iter().for_each(|end| options.set_iterate_upper_bound(end));
    options
}

/// Visits the entries of an iterator from a key on.
pub(super) fn visit_entries(
    mut entries: DBRawIterator<'_>,
    min: &[u8],
    visit: Visit<'_>,
) -> Result<(), rocksdb::Error> {
    entries.seek(min);
    while let Some((key, value)) = entries.item() {
        if visit(key, value).is_break() {
            return Ok(());
        }
        entries.next();
    }
    entries.status()
}

fn visit_entries_back(mut entries: DBRawIterator<'_>, visit: Visit<'_>) -> Result<(), rocksdb::Error> {
    entries.seek_to_last();
    while entries.item().is_some_and(|(key, value)| visit(key, value).is_continue()) {
        entries.prev();
    }
    entries.status()
}
