//! The tasks of a thread that are not processing: active tasks that are being opened or restored, and
//! standbys.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::progress::{RestoreProgress, RestoringStore};
use super::restorer::{RestorePurpose, RestoreStart, Restorer, state_error};
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::local_state::{is_on_disk, warn_of_wipe};
use crate::runtime::task::state::{StateLocation, TaskState};
use crate::runtime::thread::shared_context::SharedTaskContext;
use crate::state::{StoreMark, TaskDirectory};
use crate::task_id::TaskId;

/// State that was unused for this long is restored from scratch if it lacks changes, because after a day
/// (`delete.retention.ms`) compaction may have removed tombstones from the changelog.
const MAX_UNUSED: Duration = Duration::from_secs(12 * 3600);
/// How often the lag of standbys is refreshed.
const LAG_REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// The restoring and standby tasks of one thread.
pub(crate) struct PendingTasks {
    context: Arc<SharedTaskContext>,
    restorer: Restorer,
    /// Assigned tasks whose directory another thread has not released yet.
    unclaimed: BTreeSet<TaskId>,
    /// The standby tasks, including warm-ups.
    standbys: BTreeSet<TaskId>,
    /// The standbys that become active here once they have caught up.
    warm_ups: BTreeSet<TaskId>,
    /// The standbys that have caught up.
    caught_up: BTreeSet<TaskId>,
    /// When the lag of standbys is next refreshed.
    next_lag_refresh: Duration,
}

/// The state of a newly assigned active task.
enum ClaimedState {
    /// Already open, because the task was a standby on this thread.
    Standby(TaskState),
    Closed(TaskDirectory),
}

impl PendingTasks {
    pub(crate) fn new(context: Arc<SharedTaskContext>, restorer: Restorer) -> Self {
        Self {
            context,
            restorer,
            unclaimed: BTreeSet::new(),
            standbys: BTreeSet::new(),
            warm_ups: BTreeSet::new(),
            caught_up: BTreeSet::new(),
            next_lag_refresh: Duration::ZERO,
        }
    }

    /// Adds newly assigned active tasks.
    pub(crate) fn extend(&mut self, tasks: impl IntoIterator<Item = TaskId>) {
        self.unclaimed.extend(tasks);
    }

    /// Removes a revoked active task.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if a consumer operation fails.
    pub(crate) fn remove(&mut self, task: TaskId) -> Result<(), ThreadError> {
        self.unclaimed.remove(&task);
        self.restorer.remove(task)
    }

    /// Replaces the set of standby tasks. `warm_ups` is the subset that becomes active here once caught up. A
    /// standby that was just promoted keeps its state open.
    ///
    /// # Errors
    /// [`ThreadError`] if state cannot be closed.
    pub(crate) fn set_standbys(
        &mut self,
        standbys: BTreeSet<TaskId>,
        warm_ups: BTreeSet<TaskId>,
    ) -> Result<(), ThreadError> {
        for task in self.restorer.standbys() {
            if !standbys.contains(&task) && !self.unclaimed.contains(&task) {
                self.close_standby(task)?;
            }
        }
        // Report caught-up warm-ups again: the leader computed this assignment before it knew about them.
        self.caught_up.retain(|task| standbys.contains(task) && !warm_ups.contains(task));
        self.standbys = standbys;
        self.warm_ups = warm_ups;
        Ok(())
    }

    fn close_standby(&mut self, task: TaskId) -> Result<(), ThreadError> {
        match self.restorer.take_standby(task)? {
            Some(state) => state.save_position().map_err(state_error(task)),
            None => Ok(()),
        }
    }

    /// Closes all standbys.
    ///
    /// # Errors
    /// [`ThreadError`] if state cannot be closed.
    pub(crate) fn close(&mut self) -> Result<(), ThreadError> {
        self.set_standbys(BTreeSet::new(), BTreeSet::new())
    }

    /// Returns whether a warm-up task has caught up since the last call.
    pub(crate) fn has_warm_up_caught_up(&mut self) -> bool {
        if self.standbys.is_subset(&self.caught_up) {
            return false;
        }
        let caught_up = self.restorer.note_caught_up(self.context.standby_rules.acceptable_lag);
        let newly_caught_up: Vec<TaskId> = caught_up.difference(&self.caught_up).copied().collect();
        self.caught_up.extend(&newly_caught_up);
        newly_caught_up.iter().any(|task| self.warm_ups.contains(task))
    }

    /// Returns whether no active task is waiting to be opened or restored.
    pub(crate) fn is_empty(&self) -> bool {
        self.unclaimed.is_empty() && self.restorer.is_idle()
    }

    /// Returns whether the thread has standby tasks.
    pub(crate) fn has_standbys(&self) -> bool {
        !self.standbys.is_empty()
    }

    /// Returns whether an active task is being restored.
    pub(crate) fn is_restoring(&self) -> bool {
        !self.restorer.is_idle()
    }

    /// See [`Restorer::progress`].
    pub(crate) fn progress(&self) -> RestoreProgress {
        self.restorer.progress()
    }

    /// See [`Restorer::restoring_stores`].
    pub(crate) fn restoring_stores(&self) -> Vec<RestoringStore> {
        self.restorer.restoring_stores()
    }

    /// Opens the tasks whose directories are free, restores for at most `timeout`, and returns the tasks that
    /// are ready. `before_open` is called for each active task before its changelog offsets are looked up.
    ///
    /// # Errors
    /// [`ThreadError`] if state cannot be opened or restored.
    pub(crate) fn open_and_restore(
        &mut self,
        timeout: Duration,
        mut before_open: impl FnMut(TaskId) -> Result<(), ThreadError>,
    ) -> Result<Vec<(TaskId, TaskState)>, ThreadError> {
        for task in self.unclaimed.clone() {
            let Some(claimed) = self.claim(task)? else { continue };
            self.unclaimed.remove(&task);
            before_open(task)?;
            let state = match claimed {
                ClaimedState::Standby(state) => state,
                ClaimedState::Closed(directory) => self.open(task, directory)?,
            };
            self.restore(task, state, RestorePurpose::Active)?;
        }
        let open = self.restorer.standbys();
        for task in self.standbys.difference(&open).copied().collect::<Vec<_>>() {
            if let Some(directory) = self.context.directory.claim(task) {
                let state = self.open(task, directory)?;
                self.restore(task, state, RestorePurpose::Standby)?;
            }
        }
        let now = self.context.clock.now().monotonic;
        if now >= self.next_lag_refresh {
            self.next_lag_refresh = now + LAG_REFRESH_INTERVAL;
            self.restorer.refresh_lags()?;
        }
        self.restorer.restore(timeout)
    }

    /// Claims the state of a task, unless another thread still holds it.
    fn claim(&mut self, task: TaskId) -> Result<Option<ClaimedState>, ThreadError> {
        if let Some(state) = self.restorer.take_standby(task)? {
            return Ok(Some(ClaimedState::Standby(state)));
        }
        Ok(self.context.directory.claim(task).map(ClaimedState::Closed))
    }

    /// Starts restoring a task, wiping its state first if the changelog was recreated.
    ///
    /// # Errors
    /// [`ThreadError`] if the state cannot be opened or the changelog offsets cannot be listed.
    pub(crate) fn restore(
        &mut self,
        task: TaskId,
        state: TaskState,
        purpose: RestorePurpose,
    ) -> Result<(), ThreadError> {
        let RestoreStart::Ahead(state) = self.restorer.add(task, state, purpose)? else {
            return Ok(());
        };
        tracing::warn!(
            application = self.context.application_id,
            %task,
            "local state is ahead of its changelog; wiping it and restoring from scratch. Unless the application was \
             reset, the changelog has lost records and the result may be wrong"
        );
        let state = self.wipe(state)?;
        self.restorer.add(task, state, purpose).map(drop)
    }

    /// Flushes and checkpoints the state of these tasks. With `is_assigned`, also deletes the old state of other tasks.
    ///
    /// # Errors
    /// [`ThreadError::Open`].
    pub(crate) fn save_positions(&self, is_assigned: bool) -> Result<(), ThreadError> {
        if is_assigned && let Err(error) = self.context.directory.delete_unused(MAX_UNUSED) {
            tracing::warn!(%error, "cannot delete the state of unassigned tasks");
        }
        self.restorer.save_positions()
    }

    fn open(&self, task: TaskId, directory: TaskDirectory) -> Result<TaskState, ThreadError> {
        let is_old = directory.is_old(MAX_UNUSED);
        let state = self.check_returning_stores(self.open_as_it_is(task, directory)?)?;
        if !is_old {
            return Ok(state);
        }
        if !self.restorer.stores_behind(&state)?.is_empty() {
            return self.wipe(state);
        }
        // State that has every change stays, because a changelog may have expired or be disabled. Saving renews its age.
        state.save_position().map_err(state_error(task))?;
        Ok(state)
    }

    /// Empties each store that has been absent and lacks changes, because its changelog may have lost tombstones since.
    fn check_returning_stores(&self, state: TaskState) -> Result<TaskState, ThreadError> {
        let task = state.task();
        let specs = self.context.topology.stores();
        let mut returning = self.context.topology.sub_topologies()[task.sub_topology].stores.clone();
        returning.retain(|store| {
            is_on_disk(&specs[*store]) && state.directory().has_mark(&specs[*store].name, StoreMark::Absent)
        });
        if returning.is_empty() {
            return Ok(state);
        }
        let behind = self.restorer.stores_behind(&state)?;
        let directory = state.into_directory().expect("a pending task has a directory");
        for store in returning {
            if behind.contains(&store) {
                directory.mark(&specs[store].name, StoreMark::Outdated).map_err(state_error(task))?;
            }
            directory.unmark(&specs[store].name, StoreMark::Absent).map_err(state_error(task))?;
        }
        self.open_as_it_is(task, directory)
    }

    /// Replaces the state of a task with empty stores.
    fn wipe(&self, state: TaskState) -> Result<TaskState, ThreadError> {
        let task = state.task();
        warn_of_wipe(&self.context.topology, &self.context.application_id, task);
        let directory = state.into_directory().expect("a pending task has a directory");
        directory.wipe().map_err(state_error(task))?;
        self.open_as_it_is(task, directory)
    }

    fn open_as_it_is(&self, task: TaskId, directory: TaskDirectory) -> Result<TaskState, ThreadError> {
        let location = StateLocation::Disk { directory, memory: &self.context.memory };
        TaskState::open(&self.context.topology, task, location).map_err(state_error(task))
    }
}
