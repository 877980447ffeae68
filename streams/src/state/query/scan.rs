//! Iterates in chunks over a snapshot of a store, while commits continue.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::{PublishedState, PublishedStore, StateError, StoreReader};
use crate::record::Data;
use crate::state::backend::StateView;

/// The number of entries per chunk. A closing task waits for at most one chunk.
const PORTION: usize = 1_024;

/// The snapshots of a store's open scans. They are dropped with the store, because a remaining one would keep
/// the next owner from opening the database.
#[derive(Default)]
pub(crate) struct ScanSnapshots(Mutex<Vec<Arc<dyn StateView>>>);

impl ScanSnapshots {
    pub(super) fn hold(&self, view: Arc<dyn StateView>) -> Weak<dyn StateView> {
        let held = Arc::downgrade(&view);
        self.0.lock().push(view);
        held
    }

    pub(super) fn release(&self, view: &Weak<dyn StateView>) {
        self.0.lock().retain(|held| !std::ptr::addr_eq(Arc::as_ptr(held), view.as_ptr()));
    }
}

/// Decodes a stored key and value; `None` skips the entry.
type ReadEntry<E> = Box<dyn Fn(&PublishedStore, &[u8], &[u8]) -> Result<Option<E>, StateError> + Send>;

/// An iterator over a snapshot of a key range, partition by partition, each in stored key order.
///
/// While it exists, overwritten data cannot be removed from disk. An error ends the iteration; it is
/// [`StateError::NotOpen`] if a partition was closed in the meantime.
pub struct StoreScan<E> {
    store: String,
    state: Arc<PublishedState>,
    range: (Vec<u8>, Option<Vec<u8>>),
    partitions: VecDeque<(i32, Weak<dyn StateView>)>,
    /// The first key of the next chunk of the current partition.
    next_min: Vec<u8>,
    read: ReadEntry<E>,
    entries: VecDeque<E>,
}

impl<E> StoreScan<E> {
    /// Takes snapshots of `min <= stored key < end` in the partitions that `reader` covers.
    pub(super) fn new<K: Data, V: Data>(
        reader: &StoreReader<K, V>,
        min: &[u8],
        end: Option<&[u8]>,
        read: impl Fn(&PublishedStore, &[u8], &[u8]) -> Result<Option<E>, StateError> + Send + 'static,
    ) -> Result<Self, StateError> {
        let mut partitions = VecDeque::new();
        reader.state.each(&reader.name, reader.partition, reader.with_stale_stores, |partition, store| {
            // The scan releases its own reference to a shared snapshot.
            let view = match reader.snapshot_view()? {
                Some(shared) => Arc::new(shared),
                None => store.backend.view(store.index, min, end),
            };
            partitions.push_back((partition, store.views.hold(view)));
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(Self {
            store: reader.name.clone(),
            state: Arc::clone(&reader.state),
            range: (min.to_vec(), end.map(<[u8]>::to_vec)),
            partitions,
            next_min: min.to_vec(),
            read: Box::new(read),
            entries: VecDeque::new(),
        })
    }

    fn read_portion(&mut self) -> Result<(), StateError> {
        let Self { store: name, state, range: (min, end), partitions, next_min, read, entries } = self;
        let Some((partition, view)) = partitions.front() else { return Ok(()) };
        // The read lock keeps the store from being withdrawn during this chunk.
        let stores = state.stores.read();
        let store = stores.get(&(name.clone(), *partition));
        let held = store.and_then(|store| Some((store, view.upgrade()?)));
        let (store, held) = held.ok_or_else(|| StateError::NotOpen { store: name.clone() })?;
        let mut count = 0;
        let mut last = None;
        let mut failure = None;
        held.scan(next_min, end.as_deref(), &mut |key, stored| {
            match read(store, key, stored) {
                Ok(entry) => entries.extend(entry),
                Err(error) => failure = Some(error),
            }
            count += 1;
            if count < PORTION && failure.is_none() {
                return ControlFlow::Continue(());
            }
            last = Some(key.to_vec());
            ControlFlow::Break(())
        })?;
        if let Some(error) = failure {
            return Err(error);
        }
        if let Some(mut last) = last {
            // The smallest key after it.
            last.push(0);
            *next_min = last;
        } else {
            store.views.release(view);
            partitions.pop_front();
            next_min.clone_from(min);
        }
        Ok(())
    }

    fn end(&mut self) {
        self.entries.clear();
        let stores = self.state.stores.read();
        for (partition, view) in self.partitions.drain(..) {
            let store = stores.get(&(self.store.clone(), partition));
            store.into_iter().for_each(|store| store.views.release(&view));
        }
    }
}

impl<E> Iterator for StoreScan<E> {
    type Item = Result<E, StateError>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.entries.is_empty() && !self.partitions.is_empty() {
            if let Err(error) = self.read_portion() {
                self.end();
                return Some(Err(error));
            }
        }
        self.entries.pop_front().map(Ok)
    }
}

impl<E> Drop for StoreScan<E> {
    fn drop(&mut self) {
        self.end();
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::serde::string;
    use crate::state::{
        Changes, MemoryBackend, RocksDbBackend, StateBackend, StateMemory, StoreLayout, StoreSerdes,
    };

    const KEYS: u32 = 3_000;

    fn database(path: &Path) -> Arc<dyn StateBackend> {
        let layout = StoreLayout { index: 0, name: "names".into(), expiry: None, embedded_stores: 0 };
        Arc::new(RocksDbBackend::open(path, &[layout], &StateMemory::new(1024 * 1024)).unwrap())
    }

    fn write(backend: &dyn StateBackend, numbers: std::ops::Range<u32>, value: &[u8]) {
        let mut changes = Changes::default();
        numbers.for_each(|number| changes.add(0, format!("{number:04}").as_bytes(), 7, Some(value)));
        backend.apply(&changes, &[]).unwrap();
    }

    fn reader(state: &Arc<PublishedState>) -> StoreReader<String, String> {
        let serdes = StoreSerdes { key: Arc::new(string()), value: Arc::new(string()) };
        StoreReader::new("names", Arc::clone(state), serdes)
    }

    fn scan(reader: &StoreReader<String, String>) -> StoreScan<String> {
        let entry = reader.clone();
        let read =
            move |_: &PublishedStore, key: &[u8], stored: &[u8]| Ok(Some(entry.entry(key, stored)?.value));
        StoreScan::new(reader, b"0010", None, read).unwrap()
    }

    fn publish(state: &PublishedState, backend: &Arc<dyn StateBackend>) {
        let backend = Arc::clone(backend);
        let views = ScanSnapshots::default();
        state.publish("names", 0, PublishedStore { index: 0, backend, expiry: None, lag: None, views });
    }

    #[test]
    fn scan_reads_a_snapshot_and_releases_it() {
        let folder = tempfile::tempdir().unwrap();
        let memory: Arc<dyn StateBackend> = Arc::new(MemoryBackend::new(Vec::new()));
        for backend in [memory, database(folder.path())] {
            let state = Arc::new(PublishedState::default());
            write(&*backend, 0..KEYS, b"old");
            publish(&state, &backend);
            let reader = reader(&state);
            let mut begun = scan(&reader);
            assert_eq!(begun.next().unwrap().unwrap(), "old");
            write(&*backend, 0..2 * KEYS, b"new");
            let rest: Vec<String> = begun.map(Result::unwrap).collect();
            assert_eq!((rest.len(), rest.iter().all(|value| value == "old")), (KEYS as usize - 11, true));
            let mut abandoned = scan(&reader);
            assert_eq!(abandoned.next().unwrap().unwrap(), "new");
            drop(abandoned);
            assert!(state.stores.read()[&("names".to_owned(), 0)].views.0.lock().is_empty());
        }
    }

    #[test]
    fn a_scan_fails_once_its_store_is_closed_and_keeps_no_database_open() {
        let folder = tempfile::tempdir().unwrap();
        let state = Arc::new(PublishedState::default());
        let backend = database(folder.path());
        write(&*backend, 0..KEYS, b"old");
        publish(&state, &backend);
        let mut begun = scan(&reader(&state));
        assert!(begun.next().unwrap().is_ok());
        state.withdraw("names", 0);
        drop(backend);
        publish(&state, &database(folder.path()));
        assert!(matches!(begun.by_ref().last().unwrap(), Err(StateError::NotOpen { .. })));
        assert!(begun.next().is_none());
    }
}
