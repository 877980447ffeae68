//! Brings the state of tasks up to the end of their changelogs before they process anything, and follows the changelogs of
//! tasks that others run.
//!
//! A store is read from the offset that was committed with it, or from the beginning if there is none, up to the end the
//! changelog had when the restore began; the task is the changelog's only writer. With transactions, one that an earlier
//! owner left open holds the restore up until it is ended: its records count or do not count. State that claims to be ahead of
//! its changelog belongs to a changelog that is gone, and is wiped. A standby is the same without an end; but a table that is
//! restored from its source topic is followed no further than its task has come.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::{BlockingConsumer, ConsumedBatch, TopicPartition};

use super::changelogs::Changelogs;
use super::progress::RestoreProgress;
use super::restored_rows::{RestoredRows, SourceTable};
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::task::state::TaskState;
use crate::runtime::thread::shared_context::TaskSurroundings;
use crate::state::PublishedCopies;
use crate::task_id::TaskId;

/// A restore of so many records is a long one.
const LONG_RESTORE: i64 = 1_000_000;

/// The tasks of a thread that are being restored or followed.
pub(crate) struct Restorer {
    surroundings: Arc<TaskSurroundings>,
    consumer: BlockingConsumer,
    changelogs: Changelogs,
    tasks: BTreeMap<TaskId, RestoringTask>,
    /// What was read since tasks wait to run.
    restored: RestoreProgress,
}

struct RestoringTask {
    /// In front of the state, which is closed when nobody reads it any more.
    _copies: PublishedCopies,
    state: TaskState,
    purpose: Purpose,
    is_long: bool,
    /// What is left to read.
    changelogs: HashMap<TopicPartition, Changelog>,
    /// What was read to its end. That of a source topic moves, as long as another member runs the task.
    done: HashMap<TopicPartition, Changelog>,
    restored_records: u64,
}

/// What state is restored for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The task runs here as soon as it is restored.
    Run,
    /// Another member runs the task.
    Follow,
}

#[derive(Clone, Copy)]
struct Changelog {
    store: usize,
    /// The greatest number if there is no end.
    end_offset: i64,
}

/// Whether state can be brought up to its changelog.
pub(crate) enum Accepted {
    /// It is being restored, or has nothing to restore.
    Yes,
    /// It is ahead of its changelog and must be wiped first.
    Ahead(TaskState),
}

impl Restorer {
    /// Makes a restorer with a consumer of its own.
    pub(crate) fn new(
        surroundings: Arc<TaskSurroundings>,
        consumer: BlockingConsumer,
        changelogs: Changelogs,
    ) -> Self {
        let restored = RestoreProgress::default();
        Self { surroundings, consumer, changelogs, tasks: BTreeMap::new(), restored }
    }

    /// Begins to restore the state of `task`.
    ///
    /// # Errors
    /// [`ThreadError::Changelog`] if the ends of its changelogs cannot be found.
    pub(crate) fn add(
        &mut self,
        task: TaskId,
        state: TaskState,
        purpose: Purpose,
    ) -> Result<Accepted, ThreadError> {
        let (mut changelogs, mut done) = (HashMap::new(), HashMap::new());
        let mut positions = Vec::new();
        for (store, position) in state.changelog_positions() {
            let (partition, is_source) = self.changelogs.of_store(store, task.partition);
            let range = self.changelogs.range(&partition, is_source).map_err(ThreadError::Changelog)?;
            if position > range.last_credible {
                return Ok(Accepted::Ahead(state));
            }
            let position = position.max(range.start_offset);
            let has_end = purpose == Purpose::Run || is_source;
            let end_offset = if has_end { range.end_offset } else { i64::MAX };
            if position < end_offset {
                changelogs.insert(partition.clone(), Changelog { store, end_offset });
                positions.push((partition, position));
            } else {
                state.note_lag(store, 0);
                done.insert(partition, Changelog { store, end_offset: position });
            }
        }
        if purpose == Purpose::Run {
            if self.is_idle() {
                self.restored = RestoreProgress::default();
            }
            if !positions.is_empty() {
                tracing::info!(%task, stores = positions.len(), "restoring state");
            }
        }
        let count =
            |(partition, position): &(TopicPartition, i64)| changelogs[partition].end_offset - position;
        let is_long = purpose == Purpose::Run && positions.iter().map(count).sum::<i64>() >= LONG_RESTORE;
        if is_long {
            state.note_restore(true);
        }
        let restoring = RestoringTask {
            _copies: state.publish_copies(&self.surroundings.published),
            state,
            purpose,
            is_long,
            changelogs,
            done,
            restored_records: 0,
        };
        self.tasks.insert(task, restoring);
        self.read_from(positions)?;
        Ok(Accepted::Yes)
    }

    /// Reads what is left to read, some of it from these positions on.
    fn read_from(&self, positions: Vec<(TopicPartition, i64)>) -> Result<(), ThreadError> {
        self.assign()?;
        positions.into_iter().try_for_each(|(partition, position)| {
            self.consumer.seek(&partition, position).map_err(consumer_refused("seek in a changelog"))
        })
    }

    /// Gives up the restore of a task that was to run here.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if the consumer refuses.
    pub(crate) fn remove(&mut self, task: TaskId) -> Result<(), ThreadError> {
        self.take(task, Purpose::Run).map(drop)
    }

    /// Returns the state of a task that was followed, and follows it no more.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if the consumer refuses.
    pub(super) fn take_standby(&mut self, task: TaskId) -> Result<Option<TaskState>, ThreadError> {
        self.take(task, Purpose::Follow)
    }

    fn take(&mut self, task: TaskId, purpose: Purpose) -> Result<Option<TaskState>, ThreadError> {
        if self.tasks.get(&task).is_none_or(|task| task.purpose != purpose) {
            return Ok(None);
        }
        let taken = self.tasks.remove(&task);
        self.assign()?;
        Ok(taken.map(|task| task.state))
    }

    /// Returns the tasks that are followed.
    pub(crate) fn standbys(&self) -> BTreeSet<TaskId> {
        self.followed().map(|(task, _)| *task).collect()
    }

    fn followed(&self) -> impl Iterator<Item = (&TaskId, &RestoringTask)> {
        self.tasks.iter().filter(|(_, task)| task.purpose == Purpose::Follow)
    }

    /// Returns the followed tasks of which at most `acceptable_lag` records are missing; they count as up to date from now on.
    pub(super) fn note_caught_up(&self, acceptable_lag: i64) -> BTreeSet<TaskId> {
        let lag = |task: &RestoringTask| {
            let lags = task.changelogs.iter().map(|(partition, changelog)| self.lag(partition, changelog));
            lags.sum::<Option<i64>>()
        };
        let followed = self.followed().filter(|(_, task)| lag(task).is_some_and(|lag| lag <= acceptable_lag));
        let noted = followed.inspect(|(_, task)| task.state.note_current());
        noted.map(|(task, _)| *task).collect()
    }

    /// Returns how many records of a changelog are left to read; nothing before the first answer.
    fn lag(&self, partition: &TopicPartition, changelog: &Changelog) -> Option<i64> {
        if changelog.end_offset == i64::MAX {
            return self.consumer.lag(partition);
        }
        let position = self.consumer.position(partition).ok()?;
        Some((changelog.end_offset - position).max(0))
    }

    /// Tells those who read copies how much these lack, and goes on with source topics as far as their tasks have come.
    ///
    /// # Errors
    /// [`ThreadError::Consumer`] if the consumer refuses.
    pub(super) fn look_around(&mut self) -> Result<(), ThreadError> {
        for task in self.tasks.values() {
            for (partition, changelog) in &task.changelogs {
                if let Some(lag) = self.lag(partition, changelog) {
                    task.state.note_lag(changelog.store, lag);
                }
            }
        }
        let waiting = self.followed().flat_map(|(_, task)| task.done.keys().cloned());
        let waiting: Vec<TopicPartition> = waiting.collect();
        if waiting.is_empty() {
            return Ok(());
        }
        let committed = match self.changelogs.committed(&waiting) {
            Ok(committed) => committed,
            Err(error) => {
                tracing::warn!(%error, "copies of tables are not brought up to date for the moment");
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
                    changelogs.insert(partition.clone(), Changelog { end_offset, ..*changelog });
                }
                !is_behind
            });
        }
        if positions.is_empty() { Ok(()) } else { self.read_from(positions) }
    }

    /// Makes the state of all tasks durable and writes down how far it has come.
    ///
    /// # Errors
    /// [`ThreadError::Open`].
    pub(crate) fn save_positions(&self) -> Result<(), ThreadError> {
        self.tasks.iter().try_for_each(|(task, restoring)| {
            restoring.state.save_position().map_err(|source| ThreadError::Open { task: *task, source })
        })
    }

    /// Says whether nothing is being restored that is to run here.
    pub(crate) fn is_idle(&self) -> bool {
        self.tasks.values().all(|task| task.purpose == Purpose::Follow)
    }

    /// Returns how much was restored since tasks wait to run here, and how much is left.
    pub(crate) fn progress(&self) -> RestoreProgress {
        let mut progress = RestoreProgress::default();
        for task in self.tasks.values().filter(|task| task.purpose == Purpose::Run) {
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

    /// Reads changelogs, waiting at most `timeout` for records that a task needs to run, and returns the tasks that are done.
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
                self.apply(partition, &batches)?;
            }
            self.finish_changelogs()?;
        }
        let done = |task: &RestoringTask| task.purpose == Purpose::Run && task.changelogs.is_empty();
        let finished: Vec<TaskId> =
            self.tasks.iter().filter(|(_, task)| done(task)).map(|(task, _)| *task).collect();
        let mut restored = Vec::new();
        for id in finished {
            if let Some(task) = self.tasks.remove(&id) {
                tracing::info!(task = %id, records = task.restored_records, "state restored");
                if task.is_long {
                    task.state.note_restore(false);
                }
                restored.push((id, task.state));
            }
        }
        Ok(restored)
    }

    /// Reads no more of the changelogs that were read to their ends.
    fn finish_changelogs(&mut self) -> Result<(), ThreadError> {
        let (consumer, mut any) = (&self.consumer, false);
        for RestoringTask { state, changelogs, done, .. } in self.tasks.values_mut() {
            changelogs.retain(|partition, changelog| {
                // Behind the last record there may be markers of transactions, which a position steps over. A position that is not
                // known, because its leader does not answer, says nothing.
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

    /// Applies the polled batches of one changelog, in one write.
    fn apply(&mut self, partition: &TopicPartition, batches: &[&ConsumedBatch]) -> Result<(), ThreadError> {
        let found = self.tasks.values_mut().find_map(|task| {
            let changelog = task.changelogs.get(partition).copied()?;
            Some((task, changelog))
        });
        let (Some((task, changelog)), Some(last)) = (found, batches.last()) else {
            return Ok(());
        };
        let Changelog { store, end_offset } = changelog;
        let spec = &self.surroundings.topology.stores()[store];
        let (rows, next_offset) = match &spec.source {
            None => (RestoredRows::of_changelog((store, spec.kind), batches)?, last.next_offset()),
            Some(source) => {
                let (task, times) = (task.state.task(), task.state.times_of(store));
                let undecodable = &self.surroundings.undecodable;
                let table = SourceTable { task, store: (store, spec.kind), source, end_offset, undecodable };
                (table.read(batches, times)?, last.next_offset().min(end_offset))
            }
        };
        let records = rows.changes.len() as u64;
        task.restored_records += records;
        if task.purpose == Purpose::Run {
            self.restored.restored_records += records;
            let sizes = batches.iter().map(|batch| batch.payload().len() as u64);
            self.restored.restored_bytes += sizes.sum::<u64>();
        }
        task.state
            .restore(store, &rows.changes, next_offset, rows.times)
            .map_err(|source| ThreadError::Open { task: task.state.task(), source })
    }

    fn assign(&self) -> Result<(), ThreadError> {
        let partitions = self.tasks.values().flat_map(|task| task.changelogs.keys().cloned());
        let partitions: Vec<TopicPartition> = partitions.collect();
        // A consumer that never reads anything makes no connections.
        if partitions.is_empty() && self.consumer.assignment().is_empty() {
            return Ok(());
        }
        self.consumer.assign(partitions).map_err(consumer_refused("read changelogs"))
    }
}

/// Makes an error of what a consumer said.
pub(crate) fn consumer_refused<E: std::error::Error>(action: &'static str) -> impl Fn(E) -> ThreadError {
    move |error| ThreadError::Consumer { action, reason: error.to_string() }
}
