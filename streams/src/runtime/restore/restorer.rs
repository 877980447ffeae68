//! Consumes changelogs to restore active tasks before they process records, and to keep standby tasks up to
//! date.
//!
//! A store is restored from its checkpointed offset, or from the beginning, up to the changelog's end offset
//! at the start of the restore; the task is the changelog's only writer. A transaction that a previous owner
//! left open blocks the restore until it commits or aborts. State that is ahead of its changelog belongs to a
//! deleted changelog and is wiped. A standby is restored the same way without an end offset, except that a
//! table restored from its source topic stops at the committed offset of the active task.
//!
//! # Invariants
//!
//! * An active task is returned for processing only when all its changelogs have been read to their end
//!   offsets and the changes have been written to the stores.
//! * Changes are buffered, and written together with the offset that follows them. A task that is removed
//!   loses its buffer, and its next restore reads those records again.
//! * The restore consumer is assigned exactly the changelogs that have not been read to their end.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{BlockingConsumer, ConsumedBatch, TopicPartition};

use super::changelogs::Changelogs;
use super::expired_changelogs::ExpiryWatch;
use super::progress::{RestoreProgress, RestoringStore};
use super::restored_rows::{RestoredRows, SourceTable};
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::task::state::TaskState;
use crate::runtime::thread::overlay_memory::OverlayPart;
use crate::runtime::thread::shared_context::SharedTaskContext;
use crate::state::{PublishedStaleStores, StateError};
use crate::task_id::TaskId;

/// A restore of at least this many records is announced to the backend as a long one.
const LONG_RESTORE: i64 = 1_000_000;
/// With fewer records left in a changelog, its changes are written after each poll.
const MIN_BUFFERED_LAG: i64 = 20_000;
/// The limit on the unwritten changes of a thread, if its share of the cache memory is not lower.
const MAX_UNWRITTEN_BYTES: usize = 64 << 20;

/// The restoring and standby tasks of a thread, and their restore consumer.
pub(crate) struct Restorer {
    context: Arc<SharedTaskContext>,
    consumer: BlockingConsumer,
    changelogs: Changelogs,
    expiry: ExpiryWatch,
    tasks: BTreeMap<TaskId, RestoringTask>,
    /// The totals restored for active tasks since the current restore began.
    restored: RestoreProgress,
    /// The share of the cache memory for unwritten changes.
    overlay: OverlayPart,
}

struct RestoringTask {
    /// Declared before `state`, so that queries lose access before the state is closed.
    _stale_stores: PublishedStaleStores,
    state: TaskState,
    purpose: RestorePurpose,
    is_long: bool,
    /// The changelogs with records left to read.
    changelogs: HashMap<TopicPartition, RestoringChangelog>,
    /// The changelogs read to their end. A source topic's end advances while another member runs the task.
    done: HashMap<TopicPartition, RestoringChangelog>,
    /// The changes that were read but not written, by changelog. Large writes are cheaper.
    unwritten: HashMap<TopicPartition, RestoredRows>,
    restored_records: u64,
}

/// The reason for restoring a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RestorePurpose {
    /// The task is active here and runs as soon as it is restored.
    Active,
    /// The task is a standby; another member runs it.
    Standby,
}

#[derive(Clone, Copy)]
struct RestoringChangelog {
    store: usize,
    /// `i64::MAX` for a standby that reads indefinitely.
    end_offset: i64,
}

/// Whether existing state can be restored incrementally.
pub(crate) enum RestoreStart {
    /// It is being restored, or has nothing to restore.
    Started,
    /// It is ahead of its changelog and must be wiped first.
    Ahead(TaskState),
}

impl Restorer {
    /// Creates a restorer with a consumer of its own.
    pub(crate) fn new(
        context: Arc<SharedTaskContext>,
        consumer: BlockingConsumer,
        changelogs: Changelogs,
        expiry: ExpiryWatch,
    ) -> Self {
        let restored = RestoreProgress::default();
        let overlay = OverlayPart::of(&context.overlays);
        Self { context, consumer, changelogs, expiry, tasks: BTreeMap::new(), restored, overlay }
    }

    /// Begins to restore the state of `task`.
    ///
    /// # Errors
    /// [`ThreadError::Changelog`] if the ends of its changelogs cannot be found.
    pub(crate) fn add(
        &mut self,
        task: TaskId,
        state: TaskState,
        purpose: RestorePurpose,
    ) -> Result<RestoreStart, ThreadError> {
        let mut changelogs = HashMap::new();
        let mut done = HashMap::new();
        let mut positions = Vec::new();
        for (store, position) in state.changelog_positions() {
            let (partition, is_source) = self.changelogs.of_store(store, task.partition);
            let range = self.changelogs.range(&partition, is_source).map_err(ThreadError::Changelog)?;
            if position > range.max_valid_offset {
                return Ok(RestoreStart::Ahead(state));
            }
            self.expiry.check_start(store, &partition, range.start_offset);
            self.expiry
                .begin(&state, store, &partition, position..range.end_offset)
                .map_err(state_error(task))?;
            let position = position.max(range.start_offset);
            let has_end = purpose == RestorePurpose::Active || is_source;
            let end_offset = if has_end { range.end_offset } else { i64::MAX };
            if position < end_offset {
                changelogs.insert(partition.clone(), RestoringChangelog { store, end_offset });
                positions.push((partition, position));
            } else {
                state.note_lag(store, 0);
                done.insert(partition, RestoringChangelog { store, end_offset: position });
            }
        }
        if purpose == RestorePurpose::Active {
            if self.is_idle() {
                self.restored = RestoreProgress::default();
            }
            if !positions.is_empty() {
                tracing::info!(%task, stores = positions.len(), "restoring state");
            }
        }
        let count =
            |(partition, position): &(TopicPartition, i64)| changelogs[partition].end_offset - position;
        let is_long =
            purpose == RestorePurpose::Active && positions.iter().map(count).sum::<i64>() >= LONG_RESTORE;
        if is_long {
            state.note_restore(true);
        }
        let restoring = RestoringTask {
            _stale_stores: state.publish_stale_stores(&self.context.published),
            state,
            purpose,
            is_long,
            changelogs,
            done,
            unwritten: HashMap::new(),
            restored_records: 0,
        };
        self.tasks.insert(task, restoring);
        self.read_from(positions)?;
        Ok(RestoreStart::Started)
    }

    /// Returns the stores that have restored or written a part of their changelog, but not the rest.
    ///
    /// # Errors
    /// [`ThreadError::Changelog`] if the end of a changelog cannot be found.
    pub(super) fn stores_behind(&self, state: &TaskState) -> Result<Vec<usize>, ThreadError> {
        let mut stores = Vec::new();
        for (store, position) in state.changelog_positions() {
            let (partition, is_source) = self.changelogs.of_store(store, state.task().partition);
            let range = self.changelogs.range(&partition, is_source).map_err(ThreadError::Changelog)?;
            // The unprocessed records of a source topic count too, and its last offset need not be a marker.
            let is_behind = if is_source {
                position < range.log_end_offset
            } else {
                self.expiry.is_behind(position, range.end_offset)
            };
            if position >= 0 && is_behind {
                stores.push(store);
            }
        }
        Ok(stores)
    }

    /// Assigns the unfinished changelogs to the consumer and seeks to `positions`.
    fn read_from(&self, positions: Vec<(TopicPartition, i64)>) -> Result<(), ThreadError> {
        self.assign()?;
        positions.into_iter().try_for_each(|(partition, position)| {
            self.consumer.seek(&partition, position).map_err(consumer_error("seek in a changelog"))
        })
    }

    /// Cancels the restore of an active task.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if a consumer operation fails.
    pub(crate) fn remove(&mut self, task: TaskId) -> Result<(), ThreadError> {
        self.take(task, RestorePurpose::Active).map(drop)
    }

    /// Removes a standby task and returns its state.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if a consumer operation fails.
    pub(super) fn take_standby(&mut self, task: TaskId) -> Result<Option<TaskState>, ThreadError> {
        self.take(task, RestorePurpose::Standby)
    }

    fn take(&mut self, task: TaskId, purpose: RestorePurpose) -> Result<Option<TaskState>, ThreadError> {
        if self.tasks.get(&task).is_none_or(|task| task.purpose != purpose) {
            return Ok(None);
        }
        let taken = self.tasks.remove(&task);
        self.overlay.is_exceeded_by(self.tasks.values().map(|task| task.unwritten.len()).sum());
        self.assign()?;
        Ok(taken.map(|task| task.state))
    }

    /// Returns the standby tasks.
    pub(crate) fn standbys(&self) -> BTreeSet<TaskId> {
        self.standby_tasks().map(|(task, _)| *task).collect()
    }

    fn standby_tasks(&self) -> impl Iterator<Item = (&TaskId, &RestoringTask)> {
        self.tasks.iter().filter(|(_, task)| task.purpose == RestorePurpose::Standby)
    }

    /// Returns the standbys that lag by at most `acceptable_lag` records, and marks their state as current.
    pub(super) fn note_caught_up(&self, acceptable_lag: i64) -> BTreeSet<TaskId> {
        let lag = |task: &RestoringTask| {
            let lags = task.changelogs.iter().map(|(partition, changelog)| self.lag(partition, changelog));
            lags.sum::<Option<i64>>()
        };
        let caught_up =
            self.standby_tasks().filter(|(_, task)| lag(task).is_some_and(|lag| lag <= acceptable_lag));
        let noted = caught_up.inspect(|(_, task)| task.state.note_current());
        noted.map(|(task, _)| *task).collect()
    }

    /// Returns how many records of a changelog are left to read; `None` before the first fetch response.
    fn lag(&self, partition: &TopicPartition, changelog: &RestoringChangelog) -> Option<i64> {
        if changelog.end_offset == i64::MAX {
            return self.consumer.lag(partition);
        }
        let position = self.consumer.position(partition).ok()?;
        Some((changelog.end_offset - position).max(0))
    }

    /// Publishes the lag of each store to queries, and advances standbys of source topics to the committed
    /// offsets.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if a consumer operation fails.
    pub(super) fn refresh_lags(&mut self) -> Result<(), ThreadError> {
        for task in self.tasks.values() {
            for (partition, changelog) in &task.changelogs {
                if let Some(lag) = self.lag(partition, changelog) {
                    task.state.note_lag(changelog.store, lag);
                }
            }
        }
        let waiting = self.standby_tasks().flat_map(|(_, task)| task.done.keys().cloned());
        let waiting: Vec<TopicPartition> = waiting.collect();
        if waiting.is_empty() {
            return Ok(());
        }
        let committed = match self.changelogs.committed(&waiting) {
            Ok(committed) => committed,
            Err(error) => {
                tracing::warn!(%error, "cannot fetch committed offsets; standby source tables will catch up later");
                return Ok(());
            }
        };
        let mut positions = Vec::new();
        for RestoringTask { changelogs, done, .. } in self.tasks.values_mut() {
            done.retain(|partition, changelog| {
                let end_offset = committed.get(partition).copied().unwrap_or_default();
                let is_behind = changelog.end_offset < end_offset;
                if is_behind {
                    positions.push((partition.clone(), changelog.end_offset));
                    changelogs.insert(partition.clone(), RestoringChangelog { end_offset, ..*changelog });
                }
                !is_behind
            });
        }
        if positions.is_empty() { Ok(()) } else { self.read_from(positions) }
    }

    /// Flushes and checkpoints the state of all tasks.
    ///
    /// # Errors
    /// [`ThreadError::Open`].
    pub(crate) fn save_positions(&self) -> Result<(), ThreadError> {
        self.tasks
            .iter()
            .try_for_each(|(task, restoring)| restoring.state.save_position().map_err(state_error(*task)))
    }

    /// Returns whether no active task is being restored.
    pub(crate) fn is_idle(&self) -> bool {
        self.tasks.values().all(|task| task.purpose == RestorePurpose::Standby)
    }

    /// Returns the restore progress of the active tasks.
    pub(crate) fn progress(&self) -> RestoreProgress {
        let mut progress = RestoreProgress::default();
        for task in self.tasks.values().filter(|task| task.purpose == RestorePurpose::Active) {
            progress.tasks += 1;
            for (partition, changelog) in &task.changelogs {
                let left = self.lag(partition, changelog).unwrap_or_default();
                progress.remaining_records += u64::try_from(left).unwrap_or_default();
            }
        }
        if progress.tasks > 0 {
            progress.restored_records = self.restored.restored_records;
            progress.restored_bytes = self.restored.restored_bytes;
        }
        progress
    }

    /// Returns the stores of active tasks that have records left to restore.
    pub(crate) fn restoring_stores(&self) -> Vec<RestoringStore> {
        let active = self.tasks.values().filter(|task| task.purpose == RestorePurpose::Active);
        let stores = active.flat_map(|task| &task.changelogs).map(|(partition, changelog)| RestoringStore {
            store: Arc::clone(&self.context.topology.stores()[changelog.store].name),
            partition: partition.partition,
            offset: changelog.end_offset - self.lag(partition, changelog).unwrap_or(changelog.end_offset),
            end_offset: changelog.end_offset,
        });
        stores.collect()
    }

    /// Polls the changelogs and returns the fully restored active tasks. Waits at most `timeout`, and only
    /// while an active task is restoring.
    ///
    /// # Errors
    /// [`ThreadError`] if changelogs cannot be read or state cannot be written.
    pub(crate) fn restore(&mut self, timeout: Duration) -> Result<Vec<(TaskId, TaskState)>, ThreadError> {
        if self.tasks.values().any(|task| !task.changelogs.is_empty()) {
            let timeout = if self.is_idle() { Duration::ZERO } else { timeout };
            let polled = self.consumer.poll(timeout).map_err(ThreadError::Poll)?;
            let mut by_changelog: BTreeMap<&TopicPartition, Vec<&ConsumedBatch>> = BTreeMap::new();
            for batch in polled.batches() {
                by_changelog.entry(batch.topic_partition()).or_default().push(batch);
            }
            for (partition, batches) in by_changelog {
                self.read(partition, &batches)?;
            }
            self.write()?;
            self.finish_changelogs()?;
        }
        let done =
            |task: &RestoringTask| task.purpose == RestorePurpose::Active && task.changelogs.is_empty();
        let finished: Vec<TaskId> =
            self.tasks.iter().filter(|(_, task)| done(task)).map(|(task, _)| *task).collect();
        let mut restored = Vec::new();
        for id in finished {
            if let Some(task) = self.tasks.remove(&id) {
                tracing::info!(task = %id, records = task.restored_records, "state restored");
                if task.is_long {
                    task.state.note_restore(false);
                }
                for changelog in task.done.keys() {
                    self.expiry.finish(&task.state, changelog).map_err(state_error(id))?;
                }
                restored.push((id, task.state));
            }
        }
        Ok(restored)
    }

    /// Unassigns the changelogs that were read to their end offsets.
    fn finish_changelogs(&mut self) -> Result<(), ThreadError> {
        let consumer = &self.consumer;
        let mut any = false;
        for RestoringTask { state, changelogs, done, unwritten, .. } in self.tasks.values_mut() {
            changelogs.retain(|partition, changelog| {
                if unwritten.contains_key(partition) {
                    return true;
                }
                // Use the consumer position, which also passes trailing transaction markers. An unknown
                // position (the leader does not respond) counts as unfinished.
                let is_read = |position| position >= changelog.end_offset;
                if changelog.end_offset == i64::MAX || !consumer.position(partition).is_ok_and(is_read) {
                    return true;
                }
                any = true;
                state.note_lag(changelog.store, 0);
                done.insert(partition.clone(), *changelog);
                false
            });
        }
        if any { self.assign() } else { Ok(()) }
    }

    /// Writes the changes of the changelogs that are nearly read, and the largest ones while all exceed their memory.
    fn write(&mut self) -> Result<(), ThreadError> {
        let mut buffers = Vec::new();
        for (id, task) in &self.tasks {
            for (partition, rows) in &task.unwritten {
                let is_near_end =
                    self.lag(partition, &task.changelogs[partition]).is_none_or(|lag| lag < MIN_BUFFERED_LAG);
                buffers.push((is_near_end, rows.changes.memory_bytes(), *id, partition.clone()));
            }
        }
        buffers.sort_unstable();
        let limit_bytes = self.overlay.size_bytes().min(MAX_UNWRITTEN_BYTES);
        let mut total_bytes: usize = buffers.iter().map(|(_, bytes, ..)| bytes).sum();
        while let Some((_, bytes, id, partition)) =
            buffers.pop_if(|(is_near_end, ..)| *is_near_end || total_bytes > limit_bytes)
        {
            total_bytes -= bytes;
            let task = self.tasks.get_mut(&id).expect("the task was just listed");
            let rows = task.unwritten.remove(&partition).unwrap_or_default();
            let written = task.state.restore(
                task.changelogs[&partition].store,
                &rows.changes,
                rows.next_offset,
                rows.times,
            );
            written.map_err(state_error(id))?;
            if task.purpose == RestorePurpose::Standby {
                self.expiry
                    .check_standby(&task.state, &partition, rows.next_offset)
                    .map_err(state_error(id))?;
            }
        }
        self.overlay.is_exceeded_by(total_bytes);
        Ok(())
    }

    /// Decodes the polled batches of one changelog.
    fn read(&mut self, partition: &TopicPartition, batches: &[&ConsumedBatch]) -> Result<(), ThreadError> {
        let found = self.tasks.values_mut().find_map(|task| {
            let changelog = task.changelogs.get(partition).copied()?;
            Some((task, changelog))
        });
        let Some((task, RestoringChangelog { store, end_offset })) = found else { return Ok(()) };
        let spec = &self.context.topology.stores()[store];
        let empty = || RestoredRows { times: task.state.times_of(store), ..RestoredRows::default() };
        let rows = task.unwritten.entry(partition.clone()).or_insert_with(empty);
        let before = rows.changes.len();
        match &spec.source {
            None => rows.add_changelog(store, spec.kind, batches)?,
            Some(source) => {
                let task = task.state.task();
                let undecodable = &self.context.undecodable;
                SourceTable { task, store, kind: spec.kind, source, end_offset, undecodable }
                    .read(batches, rows)?;
            }
        }
        let records = (rows.changes.len() - before) as u64;
        self.expiry.note_batches(&task.state, partition, batches).map_err(state_error(task.state.task()))?;
        task.restored_records += records;
        if task.purpose == RestorePurpose::Active {
            self.restored.restored_records += records;
            let sizes = batches.iter().map(|batch| batch.payload().len() as u64);
            self.restored.restored_bytes += sizes.sum::<u64>();
        }
        Ok(())
    }

    fn assign(&self) -> Result<(), ThreadError> {
        let partitions = self.tasks.values().flat_map(|task| task.changelogs.keys().cloned());
        let partitions: Vec<TopicPartition> = partitions.collect();
        // A consumer that never reads anything makes no connections.
        if partitions.is_empty() && self.consumer.assignment().is_empty() {
            return Ok(());
        }
        self.consumer.assign(partitions).map_err(consumer_error("read changelogs"))
    }
}

/// Returns a function that wraps the error of a task's state.
pub(super) fn state_error(task: TaskId) -> impl Fn(StateError) -> ThreadError {
    move |source| ThreadError::Open { task, source }
}

/// Returns a function that wraps the error of a consumer operation.
pub(crate) fn consumer_error<E: std::error::Error>(action: &'static str) -> impl Fn(E) -> ThreadError {
    move |error| ThreadError::Consumer { action, reason: error.to_string() }
}
