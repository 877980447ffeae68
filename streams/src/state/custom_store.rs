//! User-defined state stores: in-memory structures whose entries are persisted and logged like those of any
//! other store.

use std::ops::ControlFlow;
use std::sync::Arc;

use super::StateError;
use super::backend::{StateBackend, TIMESTAMP_BYTES};
use super::changes::Changes;
use super::store::{StateStore, StoreSetup};
use crate::serde::SerdeError;

/// A changed entry: its key, and its value or `None` if it was removed.
pub type CustomChange = (Vec<u8>, Option<Vec<u8>>);

/// An in-memory data structure that can be persisted as key-value entries.
///
/// Processors modify it through its own methods. Each commit writes its changes to the changelog and the
/// database. When its task is reopened, on any instance, all entries are loaded back. Its memory does not
/// count towards the state memory budget. See [`StoreBuilder::custom`](crate::StoreBuilder::custom).
pub trait CustomStore: Send + 'static {
    /// Loads a committed entry. Called for each entry, in key order, before the first use.
    ///
    /// # Errors
    /// [`SerdeError`] if the entry cannot be deserialized, which fails the task.
    fn load(&mut self, key: &[u8], value: &[u8]) -> Result<(), SerdeError>;

    /// Returns the entries that changed since the last call.
    fn take_changes(&mut self) -> Vec<CustomChange>;
}

/// Adapts a [`CustomStore`] to the task's store interface.
pub(crate) struct CustomStateStore<S> {
    store: S,
    name: Arc<str>,
    index: usize,
    backend: Arc<dyn StateBackend>,
    is_loaded: bool,
    /// The time of the last use, which becomes the timestamp of its changes.
    time_ms: i64,
}

impl<S: CustomStore> CustomStateStore<S> {
    /// Creates the store that `setup` describes; `store` is empty.
    pub(crate) fn new(setup: StoreSetup, store: S) -> Self {
        let StoreSetup { name, index, backend, .. } = setup;
        Self { store, name, index, backend, is_loaded: false, time_ms: 0 }
    }

    /// Returns the user's store, loading it on first use. `time_ms` is the time of this use.
    ///
    /// # Errors
    /// [`StateError`] if the committed entries cannot be read.
    pub(crate) fn open(&mut self, time_ms: i64) -> Result<&mut S, StateError> {
        if !self.is_loaded {
            self.load()?;
            self.is_loaded = true;
        }
        self.time_ms = self.time_ms.max(time_ms);
        Ok(&mut self.store)
    }

    fn load(&mut self) -> Result<(), StateError> {
        let store = &mut self.store;
        let mut failure = None;
        self.backend.scan(self.index, &[], None, &mut |key, stored| {
            let value = stored.get(TIMESTAMP_BYTES..).unwrap_or_default();
            match store.load(key, value) {
                Ok(()) => ControlFlow::Continue(()),
                Err(source) => {
                    failure = Some(source);
                    ControlFlow::Break(())
                }
            }
        })?;
        let serde_error = |source| StateError::Serde { store: self.name.to_string(), source };
        failure.map_or(Ok(()), |source| Err(serde_error(source)))
    }
}

impl<S: CustomStore> StateStore for CustomStateStore<S> {
    fn stage(&mut self, changes: &mut Changes) -> Result<(), StateError> {
        for (key, value) in self.store.take_changes() {
            changes.add(self.index, &key, self.time_ms, value.as_deref());
        }
        Ok(())
    }

    fn size_bytes(&self) -> usize {
        0
    }

    fn evict(&mut self, _limit_bytes: usize) {}
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::state::store::{Emission, StoreKind};
    use crate::state::{MemoryBackend, StoreCheckpoint};

    #[derive(Default)]
    struct Seen {
        names: BTreeSet<Vec<u8>>,
        changes: Vec<CustomChange>,
    }

    impl CustomStore for Seen {
        fn load(&mut self, key: &[u8], value: &[u8]) -> Result<(), SerdeError> {
            if value != b"seen" {
                return Err(SerdeError::Null { type_name: "a mark" });
            }
            self.names.insert(key.to_vec());
            Ok(())
        }

        fn take_changes(&mut self) -> Vec<CustomChange> {
            std::mem::take(&mut self.changes)
        }
    }

    #[test]
    fn committed_entries_are_loaded_before_first_use() {
        let backend = Arc::new(MemoryBackend::new(Vec::new()));
        let open = || {
            let setup = StoreSetup {
                key_prefix: Vec::new(),
                name: "names".into(),
                index: 3,
                kind: StoreKind::KeyValue,
                backend: Arc::clone(&backend) as Arc<dyn StateBackend>,
                emission: Emission::EveryUpdate,
                old_values: false,
                checkpoint: StoreCheckpoint::default(),
                is_shared: false,
                is_guarded: false,
            };
            CustomStateStore::new(setup, Seen::default())
        };
        let commit = |changes: &[(&[u8], Option<&[u8]>)]| {
            let mut store = open();
            let changes = changes.iter().map(|(key, value)| (key.to_vec(), value.map(<[u8]>::to_vec)));
            store.open(7).unwrap().changes = changes.collect();
            let mut staged = Changes::default();
            store.stage(&mut staged).unwrap();
            assert!(staged.iter().all(|change| change.timestamp == 7));
            backend.apply(&staged, &[]).unwrap();
        };
        commit(&[(b"ada", Some(b"seen")), (b"bob", Some(b"seen"))]);
        commit(&[(b"bob", None)]);
        assert_eq!(open().open(0).unwrap().names, BTreeSet::from([b"ada".to_vec()]));
        commit(&[(b"eve", Some(b"?"))]);
        let error = open().open(0).err().map(|error| error.to_string());
        assert!(error.as_deref().is_some_and(|error| error.contains("store names")), "{error:?}");
    }
}
