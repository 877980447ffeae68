//! The tasks of a thread that do not run: those whose state is opened and restored, and those it only follows.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::progress::RestoreProgress;
use super::restorer::{Accepted, Purpose, Restorer};
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::task::state::{StateLocation, TaskState};
use crate::runtime::thread::shared_context::TaskSurroundings;
use crate::state::{StateError, TaskDirectory};
use crate::task_id::TaskId;

/// State that was not in use for so long is restored from the beginning: after a day (`delete.retention.ms`) a changelog may have
/// forgotten that a key was deleted.
const MAX_UNUSED: Duration = Duration::from_secs(12 * 3600);
/// How often it is looked how much copies lack.
const TIME_BETWEEN_LOOKS: Duration = Duration::from_secs(1);

/// See the module.
pub(crate) struct PendingTasks {
    surroundings: Arc<TaskSurroundings>,
    restorer: Restorer,
    /// Assigned tasks whose folder another thread has not left yet.
    unclaimed: BTreeSet<TaskId>,
    /// The tasks to follow.
    standbys: BTreeSet<TaskId>,
    /// Those of them that are to run here when they have caught up.
    warm_ups: BTreeSet<TaskId>,
    /// Those of them that have caught up.
    caught_up: BTreeSet<TaskId>,
    /// When it is next looked how much copies lack.
    next_look: Duration,
}

/// The state of a task that is to run.
enum Claimed {
    /// It is open, because this thread followed it.
    Followed(TaskState),
    Closed(TaskDirectory),
}

impl PendingTasks {
    pub(crate) fn new(surroundings: Arc<TaskSurroundings>, restorer: Restorer) -> Self {
        Self {
            surroundings,
            restorer,
            unclaimed: BTreeSet::new(),
            standbys: BTreeSet::new(),
            warm_ups: BTreeSet::new(),
            caught_up: BTreeSet::new(),
            next_look: Duration::ZERO,
        }
    }

    /// Takes tasks over that are to run.
    pub(crate) fn extend(&mut self, tasks: impl IntoIterator<Item = TaskId>) {
        self.unclaimed.extend(tasks);
    }

    /// Forgets a task that was to run.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if the consumer refuses.
    pub(crate) fn remove(&mut self, task: TaskId) -> Result<(), ThreadError> {
        self.unclaimed.remove(&task);
        self.restorer.remove(task)
    }

    /// Follows the state of `standbys`, which others run, and of no other tasks; `warm_ups` among them are to run here when they
    /// have caught up. A task that is to run now takes its state over.
    ///
    /// # Errors
    /// [`ThreadError`] if state cannot be closed.
    pub(crate) fn follow(
        &mut self,
        standbys: BTreeSet<TaskId>,
        warm_ups: BTreeSet<TaskId>,
    ) -> Result<(), ThreadError> {
        for task in self.restorer.standbys() {
            if !standbys.contains(&task) && !self.unclaimed.contains(&task) {
                self.close_standby(task)?;
            }
        }
        // The leader did not know yet what caught up meanwhile: it is told again.
        self.caught_up.retain(|task| standbys.contains(task) && !warm_ups.contains(task));
        (self.standbys, self.warm_ups) = (standbys, warm_ups);
        Ok(())
    }

    fn close_standby(&mut self, task: TaskId) -> Result<(), ThreadError> {
        match self.restorer.take_standby(task)? {
            Some(state) => state.save_position().map_err(|source| ThreadError::Open { task, source }),
            None => Ok(()),
        }
    }

    /// Closes what is followed.
    ///
    /// # Errors
    /// [`ThreadError`] if state cannot be closed.
    pub(crate) fn close(&mut self) -> Result<(), ThreadError> {
        self.follow(BTreeSet::new(), BTreeSet::new())
    }

    /// Says whether a task that is to run here has caught up since the last call.
    pub(crate) fn has_news(&mut self) -> bool {
        if self.standbys.is_subset(&self.caught_up) {
            return false;
        }
        let caught_up = self.restorer.note_caught_up(self.surroundings.standby_rules.acceptable_lag);
        let news: Vec<TaskId> = caught_up.difference(&self.caught_up).copied().collect();
        self.caught_up.extend(&news);
        news.iter().any(|task| self.warm_ups.contains(task))
    }

    /// Says whether no task waits to run.
    pub(crate) fn is_empty(&self) -> bool {
        self.unclaimed.is_empty() && self.restorer.is_idle()
    }

    /// Says whether tasks of others are followed.
    pub(crate) fn follow_any(&self) -> bool {
        !self.standbys.is_empty()
    }

    /// Says whether state is being restored for a task that is to run.
    pub(crate) fn is_restoring(&self) -> bool {
        !self.restorer.is_idle()
    }

    /// See [`Restorer::progress`].
    pub(crate) fn progress(&self) -> RestoreProgress {
        self.restorer.progress()
    }

    /// Opens what can be opened, restores for at most `timeout`, and returns the tasks that can run. `before_open` is called
    /// for each that is to run before its changelogs are looked at.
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
                Claimed::Followed(state) => state,
                Claimed::Closed(directory) => self.open(task, directory)?,
            };
            self.restore(task, state, Purpose::Run)?;
        }
        let open = self.restorer.standbys();
        for task in self.standbys.difference(&open).copied().collect::<Vec<_>>() {
            if let Some(directory) = self.surroundings.directory.claim(task) {
                let state = self.open(task, directory)?;
                self.restore(task, state, Purpose::Follow)?;
            }
        }
        let now = self.surroundings.clock.now().monotonic;
        if now >= self.next_look {
            self.next_look = now + TIME_BETWEEN_LOOKS;
            self.restorer.look_around()?;
        }
        self.restorer.restore(timeout)
    }

    /// Takes the state of a task over, unless another thread still has it.
    fn claim(&mut self, task: TaskId) -> Result<Option<Claimed>, ThreadError> {
        if let Some(state) = self.restorer.take_standby(task)? {
            return Ok(Some(Claimed::Followed(state)));
        }
        Ok(self.surroundings.directory.claim(task).map(Claimed::Closed))
    }

    /// Restores the state of a task; wipes it first if it belongs to a changelog that is gone.
    ///
    /// # Errors
    /// [`ThreadError`] if state cannot be opened or the changelogs not be found.
    pub(crate) fn restore(
        &mut self,
        task: TaskId,
        state: TaskState,
        purpose: Purpose,
    ) -> Result<(), ThreadError> {
        let Accepted::Ahead(state) = self.restorer.add(task, state, purpose)? else {
            return Ok(());
        };
        tracing::warn!(%task, "state is ahead of its changelog, which was replaced: restoring all of it");
        let Some(directory) = state.into_directory() else {
            return Ok(());
        };
        directory.wipe().map_err(|source| ThreadError::Open { task, source })?;
        let state = self.open(task, directory)?;
        self.restorer.add(task, state, purpose).map(drop)
    }

    /// Makes the state durable that is followed, writes down how far it has come, and deletes what is too old to be used again.
    ///
    /// # Errors
    /// [`ThreadError::Open`].
    pub(crate) fn save_positions(&self) -> Result<(), ThreadError> {
        if let Err(error) = self.surroundings.directory.delete_unused(MAX_UNUSED) {
            tracing::warn!(%error, "the state of tasks that are elsewhere is not deleted");
        }
        self.restorer.save_positions()
    }

    fn open(&self, task: TaskId, directory: TaskDirectory) -> Result<TaskState, ThreadError> {
        directory.wipe_if_old(MAX_UNUSED).map_err(|source| ThreadError::Open { task, source })?;
        let location = StateLocation::Disk { directory, memory: &self.surroundings.memory };
        let state: Result<TaskState, StateError> =
            TaskState::open(&self.surroundings.topology, task, location);
        state.map_err(|source| ThreadError::Open { task, source })
    }
}
