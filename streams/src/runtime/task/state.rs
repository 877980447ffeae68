//! The state of a task: its stores, their backends and their changelog checkpoints.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use crate::operator::TaskStores;
use crate::state::{
    Changes, Emission, Expiry, MemoryBackend, PublishedStaleStores, PublishedState, PublishedStore,
    ScanSnapshots, StateBackend, StateError, StateMemory, StoreCheckpoint, StoreLayout, StoreMark,
    StoreSetup, StoreTimes, TaskDirectory,
};
use crate::task_id::TaskId;
use crate::topology::Topology;

/// Where a task's persistent stores are.
pub(crate) enum StateLocation<'a> {
    /// In memory, for tests.
    Memory,
    /// In the task directory.
    Disk {
        /// The locked task directory.
        directory: TaskDirectory,
        /// The memory budget that the database shares.
        memory: &'a StateMemory,
    },
}

/// The open backends of a task.
pub(crate) struct TaskState {
    task: TaskId,
    stores: Vec<OpenStore>,
    backends: Vec<Arc<dyn StateBackend>>,
    /// Dropped after the backends, so that no other thread opens the task before they are closed.
    directory: Option<TaskDirectory>,
}

struct OpenStore {
    index: usize,
    name: Arc<str>,
    has_changelog: bool,
    backend: usize,
    checkpoint: StoreCheckpoint,
    expiry: Option<Arc<Expiry>>,
    /// The changelog lag in records, while the store is restoring or a standby.
    lag: Arc<AtomicI64>,
}

impl TaskState {
    /// Opens the backends of `task`'s stores.
    ///
    /// # Errors
    /// [`StateError`] if a database cannot be opened or a checkpoint cannot be read.
    pub(crate) fn open(
        topology: &Topology,
        task: TaskId,
        location: StateLocation<'_>,
    ) -> Result<Self, StateError> {
        let specs: Vec<_> = topology.sub_topologies()[task.sub_topology]
            .stores
            .iter()
            .map(|index| (*index, &topology.stores()[*index]))
            .collect();
        let on_disk = cfg!(feature = "rocksdb") && matches!(location, StateLocation::Disk { .. });
        let (persistent, volatile): (Vec<_>, Vec<_>) = specs
            .iter()
            .map(|(index, _)| *index)
            .partition(|index| on_disk && topology.stores()[*index].persistent);
        let persistent: Vec<StoreLayout> =
            persistent.into_iter().map(|index| layout(topology, index)).collect();
        let volatile: Vec<StoreLayout> = volatile.into_iter().map(|index| layout(topology, index)).collect();
        let mut state = Self { task, stores: Vec::new(), backends: Vec::new(), directory: None };
        state.add_backend(topology, &volatile, Arc::new(MemoryBackend::new(volatile.clone())))?;
        if let StateLocation::Disk { directory, memory } = location {
            #[cfg(feature = "rocksdb")]
            if !persistent.is_empty() {
                let database = open_database(topology, &directory, &persistent, memory)?;
                state.add_backend(topology, &persistent, Arc::new(database))?;
            }
            state.directory = Some(directory);
        }
        Ok(state)
    }

    /// Uses `backend`, which others read too, for all stores of `task`.
    ///
    /// # Errors
    /// [`StateError`] if a checkpoint cannot be read.
    pub(super) fn on_backend(
        topology: &Topology,
        task: TaskId,
        backend: &Arc<dyn StateBackend>,
    ) -> Result<Self, StateError> {
        let stores = &topology.sub_topologies()[task.sub_topology].stores;
        let layouts: Vec<StoreLayout> = stores.iter().map(|index| layout(topology, *index)).collect();
        let mut state = Self { task, stores: Vec::new(), backends: Vec::new(), directory: None };
        state.add_backend(topology, &layouts, Arc::clone(backend))?;
        Ok(state)
    }

    fn add_backend(
        &mut self,
        topology: &Topology,
        layouts: &[StoreLayout],
        backend: Arc<dyn StateBackend>,
    ) -> Result<(), StateError> {
        for layout in layouts {
            let checkpoint = backend.checkpoint(layout.index)?.unwrap_or_default();
            if let Some(expiry) = &layout.expiry {
                expiry.advance(checkpoint.times.last_row_ms);
            }
            self.stores.push(OpenStore {
                index: layout.index,
                name: Arc::clone(&layout.name),
                has_changelog: topology.stores()[layout.index].has_changelog(),
                backend: self.backends.len(),
                checkpoint,
                expiry: layout.expiry.clone(),
                lag: Arc::new(AtomicI64::new(i64::MAX)),
            });
        }
        self.backends.push(backend);
        Ok(())
    }

    /// Returns the task whose state it is.
    pub(crate) fn task(&self) -> TaskId {
        self.task
    }

    /// Publishes the sum of changelog offsets, which the assignor reports to the group leader.
    fn note_position(&self) {
        if let Some(directory) = &self.directory {
            let offsets = self.stores.iter().filter(|store| store.has_changelog);
            directory.note_position(offsets.map(|store| store.checkpoint.changelog_offset.max(0)).sum());
        }
    }

    /// Marks the state as up to date with its changelogs.
    pub(crate) fn note_current(&self) {
        self.directory.iter().for_each(TaskDirectory::note_current);
    }

    /// Flushes the committed state to disk and saves its changelog position.
    ///
    /// # Errors
    /// [`StateError`] if the flush or the write fails.
    pub(crate) fn save_position(&self) -> Result<(), StateError> {
        self.backends.iter().try_for_each(|backend| backend.flush())?;
        self.directory.as_ref().map_or(Ok(()), TaskDirectory::save_position)
    }

    /// Returns the task directory.
    ///
    /// # Panics
    /// If the state has none, as that of a global table or of the test driver.
    pub(crate) fn directory(&self) -> &TaskDirectory {
        self.directory.as_ref().expect("the state of a stream thread has a directory")
    }

    /// Closes the backends and returns the task directory.
    pub(crate) fn into_directory(self) -> Option<TaskDirectory> {
        self.directory
    }

    /// Returns the stores that have a changelog and the offset from which each must be read; -1 is the beginning.
    pub(crate) fn changelog_positions(&self) -> Vec<(usize, i64)> {
        let restored = self.stores.iter().filter(|store| store.has_changelog);
        restored.map(|store| (store.index, store.checkpoint.changelog_offset)).collect()
    }

    /// Returns the event times that a store has reached.
    pub(crate) fn times_of(&self, store: usize) -> StoreTimes {
        let open = self.stores.iter().find(|open| open.index == store);
        open.map_or_else(StoreTimes::default, |open| open.checkpoint.times)
    }

    /// Records the changelog lag of a store.
    pub(crate) fn note_lag(&self, store: usize, records: i64) {
        let stores = self.stores.iter().filter(|open| open.index == store);
        stores.for_each(|open| open.lag.store(records, Ordering::Relaxed));
    }

    /// See [`StateBackend::note_restore`].
    pub(crate) fn note_restore(&self, is_restoring: bool) {
        self.backends.iter().for_each(|backend| backend.note_restore(is_restoring));
    }

    /// Applies restored changes of one store, which reach up to `end_offset` (exclusive) and `times`.
    ///
    /// # Errors
    /// [`StateError`] if the backend write fails.
    pub(crate) fn restore(
        &mut self,
        store: usize,
        changes: &Changes,
        end_offset: i64,
        times: StoreTimes,
    ) -> Result<(), StateError> {
        let open = self.stores.iter_mut().find(|open| open.index == store);
        let open = open.expect("only the task's own changelogs are restored");
        open.checkpoint.changelog_offset = end_offset;
        open.checkpoint.times.advance(times);
        if let Some(expiry) = &open.expiry {
            expiry.advance(open.checkpoint.times.last_row_ms);
        }
        self.backends[open.backend].restore(store, changes, open.checkpoint)?;
        self.note_position();
        Ok(())
    }

    /// Creates the typed stores of the task and readers for the global stores in `globals`. With
    /// `is_guarded`, a stored value survives a panic in the code that updates it.
    pub(crate) fn make_stores(
        &self,
        topology: &Topology,
        emission: Emission,
        globals: &Arc<dyn StateBackend>,
        is_guarded: bool,
    ) -> TaskStores {
        let mut stores = TaskStores { slots: topology.stores().iter().map(|_| None).collect() };
        for (index, spec) in topology.stores().iter().enumerate() {
            let opened = spec.host.as_ref().map_or(index, |host| host.store);
            let Some(open) = self.stores.iter().find(|open| open.index == opened) else { continue };
            let is_followed = topology
                .nodes()
                .iter()
                .any(|node| node.stores().contains(&index) && !node.children.is_empty());
            // Coalescing is pointless if no downstream node receives the updates.
            let emission = if is_followed { emission } else { Emission::EveryUpdate };
            stores.slots[index] = Some((spec.factory)(StoreSetup {
                name: Arc::clone(&spec.name),
                index: open.index,
                key_prefix: spec.host.as_ref().map(|host| host.key_prefix.clone()).unwrap_or_default(),
                kind: spec.kind,
                old_values: spec.old_values.are_wanted(),
                backend: Arc::clone(&self.backends[open.backend]),
                emission: spec.emission.unwrap_or(emission),
                checkpoint: open.checkpoint,
                is_shared: false,
                is_guarded,
            }));
        }
        for (index, spec) in topology.stores().iter().enumerate() {
            if !spec.is_global || stores.slots[index].is_some() {
                continue;
            }
            stores.slots[index] = Some((spec.factory)(StoreSetup {
                name: Arc::clone(&spec.name),
                index,
                key_prefix: Vec::new(),
                kind: spec.kind,
                old_values: false,
                backend: Arc::clone(globals),
                emission: Emission::EveryUpdate,
                checkpoint: StoreCheckpoint::default(),
                is_shared: true,
                is_guarded,
            }));
        }
        stores
    }

    /// Applies a commit whose changelog records were acknowledged up to the given offsets (exclusive, by store).
    ///
    /// # Errors
    /// [`StateError`] if a backend write fails.
    pub(crate) fn commit(
        &mut self,
        changes: &Changes,
        times: &[(usize, StoreTimes)],
        end_offsets: &[(usize, i64)],
    ) -> Result<(), StateError> {
        for open in &mut self.stores {
            if let Some((_, times)) = times.iter().find(|(index, _)| *index == open.index) {
                open.checkpoint.times = *times;
                if let Some(expiry) = &open.expiry {
                    expiry.advance(times.last_row_ms);
                }
            }
            if let Some((_, end_offset)) = end_offsets.iter().find(|(index, _)| *index == open.index) {
                open.checkpoint.changelog_offset = *end_offset;
            }
        }
        for (position, backend) in self.backends.iter().enumerate() {
            let stores = self.stores.iter().filter(|open| open.backend == position);
            let checkpoints: Vec<_> = stores.map(|open| (open.index, open.checkpoint)).collect();
            if checkpoints.len() == self.stores.len() {
                backend.apply(changes, &checkpoints)?;
            } else if !checkpoints.is_empty() {
                let is_own = |store: usize| checkpoints.iter().any(|(own, _)| *own == store);
                backend.apply(&changes.of_stores(is_own), &checkpoints)?;
            }
        }
        self.note_position();
        Ok(())
    }

    /// Makes the committed state available to queries.
    pub(crate) fn publish(&self, published: &PublishedState) {
        for open in &self.stores {
            published.publish(&open.name, self.task.partition, self.published_store(open, None));
        }
    }

    /// Makes the stores available to queries that accept stale stores, until the result is dropped.
    pub(crate) fn publish_stale_stores(&self, published: &Arc<PublishedState>) -> PublishedStaleStores {
        let restored = self.stores.iter().filter(|open| open.has_changelog);
        let copy = |open: &OpenStore| {
            (Arc::clone(&open.name), self.published_store(open, Some(Arc::clone(&open.lag))))
        };
        published.publish_stale_stores(self.task.partition, restored.map(copy).collect())
    }

    fn published_store(&self, open: &OpenStore, lag: Option<Arc<AtomicI64>>) -> PublishedStore {
        let backend = Arc::clone(&self.backends[open.backend]);
        PublishedStore {
            index: open.index,
            backend,
            expiry: open.expiry.clone(),
            lag,
            views: ScanSnapshots::default(),
        }
    }

    /// Makes the stores unavailable to queries.
    pub(crate) fn withdraw(&self, published: &PublishedState) {
        for open in &self.stores {
            published.withdraw(&open.name, self.task.partition);
        }
    }
}

/// Opens the database of a task. A corrupt one is deleted, to be restored, if all its stores have a changelog.
#[cfg(feature = "rocksdb")]
fn open_database(
    topology: &Topology,
    directory: &TaskDirectory,
    layouts: &[StoreLayout],
    memory: &StateMemory,
) -> Result<crate::state::LazyDatabase, StateError> {
    let path = directory.database_path()?;
    let open = || {
        for layout in layouts.iter().filter(|layout| directory.has_mark(&layout.name, StoreMark::Outdated)) {
            if topology.stores()[layout.index].has_changelog() {
                crate::state::RocksDbBackend::open(&path, layouts, memory)?.delete_store(layout.index)?;
            }
            directory.unmark(&layout.name, StoreMark::Outdated)?;
        }
        let database = crate::state::LazyDatabase::open(path.clone(), layouts.to_vec(), memory)?;
        layouts.iter().try_for_each(|layout| database.checkpoint(layout.index).map(drop))?;
        Ok::<_, StateError>(database)
    };
    let error = match open() {
        Err(error) if error.is_corrupt_database() => error,
        opened => return opened,
    };
    if let Some(unlogged) = layouts.iter().find(|layout| !topology.stores()[layout.index].has_changelog()) {
        let reason = format!(
            "{error}; the store has no changelog to restore from: restore {} from a backup, or delete it to start empty",
            path.display()
        );
        return Err(StateError::Corrupt { store: unlogged.name.to_string(), reason });
    }
    tracing::warn!(path = %path.display(), %error, "local state is corrupt: restoring it from the changelog");
    directory.wipe()?;
    open()
}

/// Returns the backend layout of the store at `index` in the topology.
pub(super) fn layout(topology: &Topology, index: usize) -> StoreLayout {
    let spec = &topology.stores()[index];
    let expiry = spec.kind.retention_ms().zip(spec.kind.row_format());
    let expiry = expiry.map(|(retention_ms, format)| Arc::new(Expiry::new(format, retention_ms)));
    let hosts = topology.stores().iter().filter_map(|other| other.host.as_ref());
    let embedded_stores = hosts.filter(|host| host.store == index).count();
    StoreLayout { index, name: Arc::clone(&spec.name), expiry, embedded_stores }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::serde::string;
    use crate::state::StateDirectory;
    use crate::{Consumed, Grouped, Materialized, StreamsBuilder};

    #[test]
    fn saved_checkpoint_survives_a_crash() {
        let builder = StreamsBuilder::new();
        let words = builder.stream("words", Consumed::with(string(), string()));
        words.group_by_key(Grouped::inherited()).count(Materialized::named("counts"));
        let topology = builder.build().unwrap();
        let task = TaskId { sub_topology: 0, partition: 0 };
        let memory = StateMemory::new(1024 * 1024);
        let open = |folder: &Path| {
            let directory = Arc::new(StateDirectory::open(folder, "counting").unwrap());
            let location = StateLocation::Disk { directory: directory.claim(task).unwrap(), memory: &memory };
            TaskState::open(&topology, task, location).unwrap()
        };
        let folder = tempfile::tempdir().unwrap();
        let crashed = tempfile::tempdir().unwrap();
        let mut state = open(folder.path());
        state.restore(0, &Changes::of(0, [(b"ebb", Some(b"1"))]), 7, StoreTimes::default()).unwrap();
        state.save_position().unwrap();
        // The files as a killed process leaves them: closing the database would flush.
        let [database, copy] = [&folder, &crashed].map(|folder| folder.path().join("counting/0_0/rocksdb"));
        std::fs::create_dir_all(&copy).unwrap();
        for file in std::fs::read_dir(database).unwrap().map(Result::unwrap) {
            std::fs::copy(file.path(), copy.join(file.file_name())).unwrap();
        }
        assert_eq!(open(crashed.path()).changelog_positions(), [(0, 7)]);
    }
}
