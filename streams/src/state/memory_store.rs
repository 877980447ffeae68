//! A backend in memory: for in-memory stores and for the test driver.
//!
//! Nothing is persisted: after a restart its stores are rebuilt from their whole changelogs.

use std::collections::{BTreeMap, HashMap, btree_map};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::RwLock;

use super::StateError;
use super::backend::{PageRange, StateBackend, StateView, StoreCheckpoint, StoreLayout, Visit};
use super::changes::Changes;

/// Committed state in ordered maps.
pub(crate) struct MemoryBackend {
    layouts: Vec<StoreLayout>,
    state: RwLock<MemoryContents>,
}

type Entries = BTreeMap<Bytes, Bytes>;

#[derive(Default)]
struct MemoryContents {
    stores: HashMap<usize, Entries>,
    checkpoints: HashMap<usize, StoreCheckpoint>,
}

/// A copy of a range, whose keys and values are shared.
#[derive(Default)]
pub(super) struct MemoryView(Entries);

/// Returns the entries with `min <= key < end`.
fn range<'a>(entries: &'a Entries, min: &[u8], end: Option<&[u8]>) -> btree_map::Range<'a, Bytes, Bytes> {
    // An inverted range is empty.
    let end = end.map_or(Bound::Unbounded, |end| Bound::Excluded(end.max(min)));
    entries.range::<[u8], _>((Bound::Included(min), end))
}

fn visit_range(entries: &Entries, min: &[u8], end: Option<&[u8]>, visit: Visit<'_>) {
    for (key, value) in range(entries, min, end) {
        if visit(key, value).is_break() {
            break;
        }
    }
}

impl StateView for MemoryView {
    fn scan(&self, min: &[u8], end: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StateError> {
        visit_range(&self.0, min, end, visit);
        Ok(())
    }

    fn scan_range(&self, page: &PageRange<'_>, visit: Visit<'_>) -> Result<(), StateError> {
        if !page.is_reversed {
            return self.scan(page.min, Some(page.end), visit);
        }
        range(&self.0, page.min, Some(page.end)).rev().find(|(key, value)| visit(key, value).is_break());
        Ok(())
    }
}

impl MemoryBackend {
    /// Creates an empty backend for `layouts`.
    pub(crate) fn new(layouts: Vec<StoreLayout>) -> Self {
        Self { layouts, state: RwLock::default() }
    }
}

impl StateBackend for MemoryBackend {
    fn get(&self, store: usize, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        let state = self.state.read();
        Ok(state.stores.get(&store).and_then(|entries| entries.get(key)).map(|value| value.to_vec()))
    }

    fn scan(&self, store: usize, min: &[u8], end: Option<&[u8]>, visit: Visit<'_>) -> Result<(), StateError> {
        let state = self.state.read();
        state.stores.get(&store).into_iter().for_each(|entries| visit_range(entries, min, end, visit));
        Ok(())
    }

    fn view(&self, store: usize, min: &[u8], end: Option<&[u8]>) -> Arc<dyn StateView> {
        let state = self.state.read();
        let entries = state.stores.get(&store).into_iter().flat_map(|entries| range(entries, min, end));
        Arc::new(MemoryView(entries.map(|(key, value)| (key.clone(), value.clone())).collect()))
    }

    fn checkpoint(&self, store: usize) -> Result<Option<StoreCheckpoint>, StateError> {
        Ok(self.state.read().checkpoints.get(&store).copied())
    }

    fn apply(&self, changes: &Changes, checkpoints: &[(usize, StoreCheckpoint)]) -> Result<(), StateError> {
        let mut state = self.state.write();
        for change in changes.iter() {
            let entries = state.stores.entry(change.store).or_default();
            match change.stored {
                Some(stored) => {
                    entries.insert(Bytes::copy_from_slice(change.key), Bytes::copy_from_slice(stored))
                }
                None => entries.remove(change.key),
            };
        }
        state.checkpoints.extend(checkpoints.iter().copied());
        for layout in &self.layouts {
            if let (Some(expiry), Some(entries)) = (&layout.expiry, state.stores.get_mut(&layout.index)) {
                entries.retain(|key, _| !expiry.is_expired(key));
            }
        }
        Ok(())
    }

    fn flush(&self) -> Result<(), StateError> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;

    use super::*;

    #[test]
    fn snapshot_contains_only_its_range() {
        let backend = MemoryBackend::new(Vec::new());
        let mut changes = Changes::default();
        ["a", "b", "c"].iter().for_each(|key| changes.add(0, key.as_bytes(), 7, Some(b"1")));
        backend.apply(&changes, &[]).unwrap();
        let keys = |min: &[u8], end: Option<&[u8]>| {
            let mut keys = Vec::new();
            let view = backend.view(0, min, end);
            let mut visit = |key: &[u8], _: &[u8]| {
                keys.extend_from_slice(key);
                ControlFlow::Continue(())
            };
            view.scan(b"", None, &mut visit).unwrap();
            keys
        };
        assert_eq!(keys(b"b", Some(b"c")), b"b");
        assert_eq!(keys(b"b", None), b"bc");
        assert_eq!(keys(b"b", Some(b"a")), b"");
    }
}
