//! The layout and locking of the state directory and its task directories.
//!
//! ```text
//! <state.dir>/<application.id>/.lock            locked by the process that uses the directory
//! <state.dir>/<application.id>/format           "tidemill-streams-state 1\n": the version of this layout
//! <state.dir>/<application.id>/process-id       32 hexadecimal digits that identify the process across restarts
//! <state.dir>/<application.id>/stores           "<store> <kind>\n" for each store
//! <state.dir>/<application.id>/changelog-ids    "<store> <topic id>\n" for each store that a topic restores; optional
//! <state.dir>/<application.id>/<task>/rocksdb   the database of a task
//! <state.dir>/<application.id>/<task>/position  a lower bound of its changelog offset sum; rewritten while in use
//! <state.dir>/<application.id>/<task>/gap-<n>   while store n is restored past missing records: the next one's timestamp
//! <state.dir>/<application.id>/<task>/outdated-<store>  empty; the store's checkpoint in the database is void
//! <state.dir>/<application.id>/<task>/absent-<store>    empty; a topology has run without the store in this database
//! <state.dir>/<application.id>/global/rocksdb   the database of the global tables
//! ```

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs::{self, File, OpenOptions, TryLockError};
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::StateError;
use super::files::{failed, read_if_present, remove_file, remove_folder, write_atomically, write_durably};
use crate::task_id::TaskId;

const FORMAT_NAME: &str = "tidemill-streams-state";
const FORMAT_VERSION: u32 = 1;
const CHANGELOG_IDS: &str = "changelog-ids";
const DATABASE: &str = "rocksdb";

/// The state directory of one application in this process; locked until dropped.
#[derive(Debug)]
pub(crate) struct StateDirectory {
    path: PathBuf,
    process_id: String,
    open_tasks: Mutex<HashSet<TaskId>>,
    /// The sum of the changelog offsets of each task that has state here.
    positions: Mutex<BTreeMap<TaskId, i64>>,
    /// The open tasks whose state is up to date: active tasks and caught-up standbys.
    current: Mutex<BTreeSet<TaskId>>,
    /// The lock lives as long as the open file.
    _lock: File,
}

/// The directory of one task, locked against the other threads of the process until dropped.
#[derive(Debug)]
pub(crate) struct TaskDirectory {
    directory: Arc<StateDirectory>,
    task: TaskId,
}

/// A doubt about one store in a task's database.
#[derive(Debug, Clone, Copy)]
pub(crate) enum StoreMark {
    /// It has been unused for an unknown time, so it is outdated if it lacks changes.
    Absent,
    /// It must be restored from the start of its changelog.
    Outdated,
}

impl StateDirectory {
    /// Opens or creates the directory of `application_id` under `state_dir` and locks it.
    pub(crate) fn open(state_dir: &Path, application_id: &str) -> Result<Self, StateError> {
        let path = state_dir.join(application_id);
        fs::create_dir_all(&path).map_err(failed("create", &path))?;
        let lock_path = path.join(".lock");
        let lock = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .open(&lock_path)
            .map_err(failed("open", &lock_path))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(StateError::Locked { path }),
            Err(TryLockError::Error(source)) => return Err(failed("lock", &lock_path)(source)),
        }
        check_format(&path.join("format"))?;
        let process_id = process_id(&path.join("process-id"))?;
        let open_tasks = Mutex::default();
        let positions = Mutex::default();
        let current = Mutex::default();
        let directory = Self { path, process_id, open_tasks, positions, current, _lock: lock };
        for task in directory.tasks_with_state()? {
            let written = read_if_present(&directory.position_path(task))?;
            // The position only affects assignment, so an unreadable one safely counts as 0.
            let position = written.and_then(|text| text.trim_end().parse().ok()).unwrap_or(0);
            directory.positions.lock().insert(task, position);
        }
        Ok(directory)
    }

    fn task_path(&self, task: TaskId) -> PathBuf {
        self.path.join(task.to_string())
    }

    fn position_path(&self, task: TaskId) -> PathBuf {
        self.task_path(task).join("position")
    }

    fn has_database(&self, task: TaskId) -> bool {
        self.task_path(task).join(DATABASE).exists()
    }

    /// Returns the changelog offset sum of each task with local state, or `i64::MAX` for a task that is kept
    /// up to date.
    pub(crate) fn positions(&self) -> BTreeMap<TaskId, i64> {
        let mut positions = self.positions.lock().clone();
        positions.extend(self.current.lock().iter().map(|task| (*task, i64::MAX)));
        positions
    }

    /// Returns the id of this process, the same after a restart.
    pub(crate) fn process_id(&self) -> &str {
        &self.process_id
    }

    /// Returns the sum of the changelog offsets that the state of each task reflects.
    pub(crate) fn changelog_offsets(&self) -> BTreeMap<TaskId, i64> {
        self.positions.lock().clone()
    }

    /// Checks that each store has the same kind as its existing state, unless that `is_discarded`, and records new stores.
    ///
    /// # Errors
    /// [`StateError::ChangedStore`] for the first store whose kind changed, since its rows would be misread.
    pub(crate) fn check_stores<'a>(
        &self,
        stores: impl IntoIterator<Item = (&'a str, &'static str)>,
        is_discarded: impl Fn(&str) -> bool,
    ) -> Result<(), StateError> {
        let path = self.path.join("stores");
        let written = read_if_present(&path)?.unwrap_or_default();
        let mut kinds: BTreeMap<&str, &str> =
            written.lines().filter_map(|line| line.split_once(' ')).collect();
        let mut unused = kinds.clone();
        for (store, wanted) in stores {
            unused.remove(store);
            let found = kinds.insert(store, wanted).unwrap_or(wanted);
            // A source topic is no new changelog: it need not have the rows of the store.
            let is_topic_backed = [found, wanted].iter().any(|kind| kind.starts_with("topic-backed"));
            if found != wanted && (is_topic_backed || !is_discarded(store)) {
                let difference =
                    format!("{store} (a {found} store on disk, a {wanted} store in the topology)");
                return Err(StateError::ChangedStore { path: self.path.clone(), difference });
            }
        }
        for store in unused.keys() {
            tidemill_config::warn(&format_args!(
                "{} holds the state of store {store}, which the topology no longer has; a renamed store starts empty. \
                 To free that space, call Application::clean_up or delete the directory, which restores the other stores from \
                 their changelogs",
                self.path.display()
            ));
        }
        let lines: String = kinds.iter().map(|(store, kind)| format!("{store} {kind}\n")).collect();
        if lines == written { Ok(()) } else { write_durably(&path, &lines) }
    }

    /// Returns the id of the topic that each store's checkpoints refer to, by store. Release 0.2 has saved none.
    pub(crate) fn changelog_ids(&self) -> Result<BTreeMap<String, String>, StateError> {
        let written = read_if_present(&self.path.join(CHANGELOG_IDS))?.unwrap_or_default();
        let ids = written.lines().filter_map(|line| line.split_once(' '));
        Ok(ids.map(|(store, id)| (store.to_owned(), id.to_owned())).collect())
    }

    pub(crate) fn save_changelog_ids(&self, ids: &BTreeMap<String, String>) -> Result<(), StateError> {
        let lines: String = ids.iter().map(|(store, id)| format!("{store} {id}\n")).collect();
        write_durably(&self.path.join(CHANGELOG_IDS), &lines)
    }

    /// Locks the directory of `task`; `None` while another thread holds it.
    pub(crate) fn claim(self: &Arc<Self>, task: TaskId) -> Option<TaskDirectory> {
        let claimed = self.open_tasks.lock().insert(task);
        claimed.then(|| TaskDirectory { directory: Arc::clone(self), task })
    }

    /// Wipes and returns the database path of the global tables, which are reloaded at every start.
    pub(crate) fn new_global_path(&self) -> Result<PathBuf, StateError> {
        let path = self.path.join("global");
        remove_folder(&path)?;
        fs::create_dir_all(&path).map_err(failed("create", &path))?;
        Ok(path.join(DATABASE))
    }

    /// Deletes the state of every task, but keeps the process id.
    pub(crate) fn delete_state(&self) -> Result<(), StateError> {
        for task in self.tasks()? {
            remove_folder(&self.task_path(task))?;
        }
        remove_folder(&self.path.join("global"))?;
        remove_file(&self.path.join(CHANGELOG_IDS))?;
        remove_file(&self.path.join("stores"))
    }

    /// Deletes the state of closed tasks that has been unused for `max_age` and is therefore too old to
    /// reuse.
    pub(crate) fn delete_unused(self: &Arc<Self>, max_age: Duration) -> Result<(), StateError> {
        for task in self.tasks_with_state()? {
            if let Some(unused) = self.claim(task).filter(|unused| unused.is_old(max_age)) {
                unused.wipe()?;
            }
        }
        Ok(())
    }

    /// Returns the tasks that have state in this directory, in order.
    pub(crate) fn tasks_with_state(&self) -> Result<Vec<TaskId>, StateError> {
        let mut tasks = self.tasks()?;
        tasks.retain(|task| self.has_database(*task));
        Ok(tasks)
    }

    /// Returns the tasks that have a subdirectory here, in order.
    fn tasks(&self) -> Result<Vec<TaskId>, StateError> {
        let mut tasks = Vec::new();
        for entry in fs::read_dir(&self.path).map_err(failed("list", &self.path))? {
            let entry = entry.map_err(failed("list", &self.path))?;
            tasks.extend(entry.file_name().to_str().and_then(|name| name.parse::<TaskId>().ok()));
        }
        tasks.sort_unstable();
        Ok(tasks)
    }
}

impl TaskDirectory {
    /// Returns the path of the task's database; its parent exists.
    pub(crate) fn database_path(&self) -> Result<PathBuf, StateError> {
        let folder = self.directory.task_path(self.task);
        fs::create_dir_all(&folder).map_err(failed("create", &folder))?;
        Ok(folder.join(DATABASE))
    }

    /// Records the changelog offset sum of the task's state.
    pub(crate) fn note_position(&self, position: i64) {
        self.directory.positions.lock().insert(self.task, position);
    }

    /// Marks the task's state as up to date until it is closed.
    pub(crate) fn note_current(&self) {
        self.directory.current.lock().insert(self.task);
    }

    /// Returns whether the task's closed database was unused for `max_age`.
    pub(crate) fn is_old(&self, max_age: Duration) -> bool {
        let position = self.directory.position_path(self.task);
        // A crash before the first position was written still leaves a database.
        let last_used = fs::metadata(&position).or_else(|_| fs::metadata(position.with_file_name(DATABASE)));
        let written = last_used.and_then(|file| file.modified());
        written.is_ok_and(|written| written.elapsed().is_ok_and(|age| age > max_age))
    }

    /// Saves the task's changelog position for the next start.
    pub(crate) fn save_position(&self) -> Result<(), StateError> {
        let position = self.directory.positions.lock().get(&self.task).copied();
        let path = self.directory.position_path(self.task);
        match position.filter(|_| self.directory.has_database(self.task)) {
            Some(position) => write_atomically(&path, &format!("{position}\n")),
            None => Ok(()),
        }
    }

    /// Returns the timestamp that [`save_gap`](Self::save_gap) has saved for a store.
    pub(crate) fn saved_gap(&self, store: usize) -> Result<Option<i64>, StateError> {
        Ok(read_if_present(&self.gap_path(store))?.and_then(|text| text.trim_end().parse().ok()))
    }

    /// Saves the timestamp of the record after a gap in the changelog of a store, for a restore that is interrupted.
    pub(crate) fn save_gap(&self, store: usize, next_ms: i64) -> Result<(), StateError> {
        self.database_path()?;
        write_durably(&self.gap_path(store), &format!("{next_ms}\n"))
    }

    pub(crate) fn remove_gap(&self, store: usize) -> Result<(), StateError> {
        remove_file(&self.gap_path(store))
    }

    fn gap_path(&self, store: usize) -> PathBuf {
        self.directory.task_path(self.task).join(format!("gap-{store}"))
    }

    pub(crate) fn mark(&self, store: &str, mark: StoreMark) -> Result<(), StateError> {
        if self.has_mark(store, mark) { Ok(()) } else { write_durably(&self.mark_path(store, mark), "") }
    }

    pub(crate) fn has_mark(&self, store: &str, mark: StoreMark) -> bool {
        self.mark_path(store, mark).exists()
    }

    pub(crate) fn unmark(&self, store: &str, mark: StoreMark) -> Result<(), StateError> {
        remove_file(&self.mark_path(store, mark))
    }

    fn mark_path(&self, store: &str, mark: StoreMark) -> PathBuf {
        let prefix = match mark {
            StoreMark::Absent => "absent",
            StoreMark::Outdated => "outdated",
        };
        self.directory.task_path(self.task).join(format!("{prefix}-{store}"))
    }

    /// Deletes the task's database, which must be closed.
    pub(crate) fn wipe(&self) -> Result<(), StateError> {
        self.directory.positions.lock().remove(&self.task);
        remove_folder(&self.database_path()?)
    }
}

impl Drop for TaskDirectory {
    fn drop(&mut self) {
        self.directory.current.lock().remove(&self.task);
        // State that was only in memory is lost on close.
        if !self.directory.has_database(self.task) {
            self.directory.positions.lock().remove(&self.task);
        }
        self.directory.open_tasks.lock().remove(&self.task);
    }
}

fn check_format(path: &Path) -> Result<(), StateError> {
    let expected = format!("{FORMAT_NAME} {FORMAT_VERSION}\n");
    match read_if_present(path)? {
        Some(found) if found == expected => Ok(()),
        Some(found) if !found.is_empty() => {
            Err(StateError::Format { path: path.to_path_buf(), found, readable: FORMAT_VERSION })
        }
        // A power loss soon after the first start can leave the file empty.
        _ => write_atomically(path, &expected),
    }
}

fn process_id(path: &Path) -> Result<String, StateError> {
    if let Some(found) = read_if_present(path)? {
        let id = found.trim_end();
        if id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Ok(id.to_owned());
        }
    }
    // The keys of a new `RandomState` come from the operating system.
    let random = || RandomState::new().hash_one(FORMAT_NAME);
    let id = format!("{:016x}{:016x}", random(), random());
    write_atomically(path, &id)?;
    Ok(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_directory_is_locked_until_dropped() {
        let folder = tempfile::tempdir().unwrap();
        let first = StateDirectory::open(folder.path(), "flights").unwrap();
        let refused = StateDirectory::open(folder.path(), "flights").unwrap_err();
        assert!(matches!(refused, StateError::Locked { .. }), "{refused}");
        assert!(StateDirectory::open(folder.path(), "another").is_ok());
        let process_id = first.process_id().to_owned();
        drop(first);
        assert_eq!(StateDirectory::open(folder.path(), "flights").unwrap().process_id(), process_id);
    }

    #[test]
    fn a_task_has_one_owner_at_a_time() {
        let folder = tempfile::tempdir().unwrap();
        let directory = Arc::new(StateDirectory::open(folder.path(), "flights").unwrap());
        let task = TaskId { sub_topology: 1, partition: 0 };
        let owned = directory.claim(task).unwrap();
        assert!(directory.claim(task).is_none());
        fs::create_dir_all(owned.database_path().unwrap()).unwrap();
        drop(owned);
        assert!(directory.claim(task).is_some());
        assert_eq!(directory.tasks_with_state().unwrap(), [task]);
    }

    #[test]
    fn long_unused_task_state_is_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let directory = Arc::new(StateDirectory::open(folder.path(), "flights").unwrap());
        let task = directory.claim(TaskId { sub_topology: 0, partition: 0 }).unwrap();
        let database = task.database_path().unwrap();
        fs::create_dir_all(&database).unwrap();
        task.note_position(42);
        task.save_position().unwrap();
        assert!(!task.is_old(Duration::from_secs(3600)));
        let file = File::options().write(true).open(database.with_file_name("position")).unwrap();
        file.set_modified(std::time::SystemTime::UNIX_EPOCH).unwrap();
        directory.delete_unused(Duration::from_secs(3600)).unwrap();
        assert!(database.exists(), "it is open");
        drop(task);
        directory.delete_unused(Duration::from_secs(3600)).unwrap();
        assert!(!database.exists());
        assert_eq!(directory.positions(), BTreeMap::new());
    }

    #[test]
    fn state_without_a_position_file_has_the_age_of_its_database() {
        let folder = tempfile::tempdir().unwrap();
        let directory = Arc::new(StateDirectory::open(folder.path(), "flights").unwrap());
        let task = directory.claim(TaskId { sub_topology: 0, partition: 0 }).unwrap();
        let database = task.database_path().unwrap();
        fs::create_dir_all(&database).unwrap();
        assert!(!task.is_old(Duration::from_secs(3600)));
        let opened = File::options().read(true).open(&database).unwrap();
        opened.set_modified(std::time::SystemTime::UNIX_EPOCH).unwrap();
        assert!(task.is_old(Duration::from_secs(3600)));
    }

    #[test]
    fn changed_store_kind_is_rejected_until_state_is_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let directory = StateDirectory::open(folder.path(), "flights").unwrap();
        directory.check_stores([("by-hour", "window"), ("counts", "key-value")], |_| false).unwrap();
        directory.check_stores([("counts", "key-value"), ("delays", "window")], |_| false).unwrap();
        let refused = directory.check_stores([("by-hour", "session")], |_| false).unwrap_err();
        assert!(matches!(refused, StateError::ChangedStore { .. }), "{refused}");
        directory.delete_state().unwrap();
        directory.check_stores([("by-hour", "session")], |_| false).unwrap();
    }

    #[test]
    fn position_survives_restart_unless_state_was_in_memory() {
        let folder = tempfile::tempdir().unwrap();
        let [on_disk, in_memory] = [0, 1].map(|partition| TaskId { sub_topology: 0, partition });
        let directory = Arc::new(StateDirectory::open(folder.path(), "flights").unwrap());
        let tasks = [on_disk, in_memory].map(|task| directory.claim(task).unwrap());
        fs::create_dir_all(tasks[0].database_path().unwrap()).unwrap();
        for task in tasks {
            task.note_position(42);
            task.save_position().unwrap();
        }
        assert_eq!(directory.positions(), BTreeMap::from([(on_disk, 42)]));
        drop(directory);
        let directory = StateDirectory::open(folder.path(), "flights").unwrap();
        assert_eq!(directory.positions(), BTreeMap::from([(on_disk, 42)]));
    }

    #[test]
    fn the_optional_files_of_version_1_are_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("flights");
        fs::create_dir_all(path.join("0_0")).unwrap();
        fs::write(path.join("changelog-ids"), "counts 4L6g3nShT-eMCtK--X86sw\n").unwrap();
        fs::write(path.join("0_0/absent-counts"), "").unwrap();
        fs::write(path.join("0_0/outdated-delays"), "").unwrap();
        let directory = Arc::new(StateDirectory::open(folder.path(), "flights").unwrap());
        assert_eq!(directory.changelog_ids().unwrap()["counts"], "4L6g3nShT-eMCtK--X86sw");
        let task = directory.claim(TaskId { sub_topology: 0, partition: 0 }).unwrap();
        assert!(task.has_mark("counts", StoreMark::Absent));
        assert!(task.has_mark("delays", StoreMark::Outdated));
        assert!(!task.has_mark("counts", StoreMark::Outdated));
    }

    #[test]
    fn a_directory_of_another_format_is_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir_all(folder.path().join("flights")).unwrap();
        fs::write(folder.path().join("flights/format"), "tidemill-streams-state 2\n").unwrap();
        let refused = StateDirectory::open(folder.path(), "flights").unwrap_err();
        assert!(matches!(refused, StateError::Format { .. }), "{refused}");
    }
}
