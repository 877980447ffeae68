//! Commits the tasks of one stream thread.
//!
//! A commit has three steps: wait until all output and changelog records are acknowledged; commit the input
//! offsets; write each task's state and changelog offsets in one batch, which makes them visible. With
//! transactions the first two steps are atomic. After a failed transaction the stores still hold the last
//! commit, so the tasks restart from there.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use tidemill_client::{BlockingConsumer, Delivery, OffsetAndMetadata, TopicPartition};

use super::ThreadTasks;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::task::partition_time;
use crate::runtime::task::stream_task::{PreparedCommit, Task};
use crate::runtime::topics::offset_backup::{CommitBackup, OffsetBackup, Offsets};
use crate::task_id::TaskId;

/// Estimated overlay bytes per changed byte: the deserialized value, the change and the resulting update.
const OVERLAY_BYTES_PER_CHANGED: usize = 6;

/// A task whose changes have been sent.
struct SentTask {
    id: TaskId,
    commit: PreparedCommit,
    /// The last changelog record of each store that has changed.
    last_changes: HashMap<usize, Delivery>,
}

/// Warns that tasks without transactions end with uncommitted work, because of a rebalance.
pub(in crate::runtime::thread) fn warn_of_abandoned_commit() {
    tidemill_config::warn(
        &"a rebalance has prevented the last commit of a task, so some records may be processed twice; to keep state and \
          output exact, set processing.guarantee=exactly_once_v2",
    );
}

impl ThreadTasks {
    /// Commits every task with uncommitted work.
    ///
    /// # Errors
    /// [`ThreadError`] if any step fails; the tasks must then be restarted or discarded.
    pub(crate) fn commit(&mut self, consumer: &BlockingConsumer) -> Result<(), ThreadError> {
        self.commit_with(Offsets::new(), consumer).map(drop)
    }

    /// Commits, and returns whether a rebalance has deferred the offsets. An aborted transaction is not deferred.
    ///
    /// # Errors
    /// [`ThreadError`] if the commit fails, and the tasks cannot restart at the last one.
    pub(crate) fn commit_is_deferred(&mut self, consumer: &BlockingConsumer) -> Result<bool, ThreadError> {
        match self.commit_with(Offsets::new(), consumer) {
            Ok(is_committed) => Ok(!is_committed),
            Err(error) => self.undo(error, consumer).map(|()| false),
        }
    }

    /// Commits, together with the offsets of partitions that no task reads yet. Returns false if a rebalance defers the
    /// offsets.
    fn commit_with(
        &mut self,
        start_offsets: Offsets,
        consumer: &BlockingConsumer,
    ) -> Result<bool, ThreadError> {
        let began = self.context.clock.now().monotonic;
        let mut prepared: Vec<SentTask> = Vec::new();
        let mut offsets = BTreeMap::new();
        // Without a transaction, a task whose changes are written but whose offsets are not restores the changes and
        // applies its input again. So no change is sent before the user code and the output of all tasks have succeeded.
        let mut unsent = Vec::new();
        for (id, task) in self.running.iter_mut().filter(|(_, task)| task.needs_commit()) {
            let commit = task.prepare_commit().map_err(ThreadError::Task)?;
            unsent.push((id, task, commit));
        }
        for (_, task, _) in &mut unsent {
            self.sender.send_all(task.take_output())?;
        }
        let has_changes = unsent.iter().any(|(_, _, commit)| commit.changelog().next().is_some());
        if has_changes && !self.sender.is_transactional() {
            self.sender.confirm()?;
        }
        let mut cut = None;
        for (id, task, commit) in unsent {
            cut = self.epochs.as_ref().map(|progress| progress.commit_cut(task, consumer));
            let last_changes =
                self.sender.send_changes(&self.changelog_topics, id.partition, commit.changelog())?;
            let frontiers = self.scheduler.alignment.publish(*id, task, consumer, self.context.clock.now());
            for (partition, offset, time_ms) in task.offsets() {
                let metadata = match &cut {
                    Some(cut) if cut.is_settled => partition_time::encode_cut(time_ms),
                    _ => partition_time::encode(time_ms, frontiers.get(partition).copied()),
                };
                offsets.insert(
                    partition.clone(),
                    OffsetAndMetadata { metadata, ..OffsetAndMetadata::new(offset) },
                );
            }
            prepared.push(SentTask { id: *id, commit, last_changes });
        }
        if prepared.is_empty() && start_offsets.is_empty() {
            // The share may have shrunk because other threads now need memory.
            let overlay_limit_bytes = self.overlay_limit_bytes(std::iter::empty());
            self.running.values_mut().for_each(|task| task.evict(overlay_limit_bytes));
            return Ok(true);
        }
        self.assigned.remove_deleted_topics(&mut offsets, &self.committed, consumer);
        let starts_tasks = !start_offsets.is_empty();
        offsets.extend(start_offsets);
        let next: Vec<_> = offsets.iter().map(|(partition, next)| (partition.clone(), next.offset)).collect();
        let backup = self.backup_of(&offsets, &prepared, starts_tasks, consumer)?;
        let offsets_are_committed = self.sender.commit(consumer, offsets, backup, cut.as_ref())?;
        if offsets_are_committed {
            self.committed.extend(next);
        }
        self.undone = 0;
        let took = self.context.clock.now().monotonic.saturating_sub(began);
        self.context.latencies.commit.observe(took.as_secs_f64());
        let overlay_limit_bytes = self.overlay_limit_bytes(prepared.iter().map(|task| &task.commit));
        for SentTask { id, commit, last_changes } in prepared {
            let mut end_offsets = Vec::with_capacity(last_changes.len());
            for (store, delivery) in last_changes {
                let metadata = delivery.wait().map_err(ThreadError::Delivery)?;
                end_offsets.push((store, metadata.offset + 1));
            }
            if let Some(task) = self.running.get_mut(&id) {
                task.finish_commit(&commit, &end_offsets, overlay_limit_bytes).map_err(ThreadError::Task)?;
                if !offsets_are_committed {
                    task.require_commit();
                }
            }
        }
        if let Some((cut, progress)) = cut.zip(self.epochs.as_mut()) {
            progress.note_commit(&cut);
            if cut.is_settled {
                self.publish_cut(cut.cut, consumer, true);
            }
        }
        if offsets_are_committed {
            self.purge.run(&self.committed, self.running.values().map(Task::state));
        }
        Ok(offsets_are_committed)
    }

    /// Returns the backup records of one commit, if the application has a backup.
    fn backup_of(
        &self,
        offsets: &Offsets,
        sent_tasks: &[SentTask],
        starts_tasks: bool,
        consumer: &BlockingConsumer,
    ) -> Result<Option<CommitBackup>, ThreadError> {
        let Some(backup) = &self.backup else { return Ok(None) };
        let mut commit = backup.of_commit(offsets, consumer);
        if starts_tasks {
            // An earlier owner may have written to the changelogs without a backup.
            let waiting = self.assigned.tasks().into_iter().filter(|id| !self.running.contains_key(id));
            for (changelog, end) in backup.end_offsets(waiting.flat_map(|id| self.changelogs_of(id)))? {
                commit.add_changelog_end(&changelog, end);
            }
        }
        for task in sent_tasks {
            for (store, delivery) in &task.last_changes {
                commit.add_last_change(self.changelog(*store, task.id), delivery.clone());
            }
        }
        Ok(Some(commit))
    }

    /// Returns the changelog partitions that a task writes.
    fn changelogs_of(&self, task: TaskId) -> impl Iterator<Item = TopicPartition> {
        let topology = &self.context.topology;
        let stores = topology.sub_topologies()[task.sub_topology].stores.iter();
        stores
            .filter(|store| topology.stores()[**store].logged)
            .map(move |store| self.changelog(*store, task))
    }

    fn changelog(&self, store: usize, task: TaskId) -> TopicPartition {
        TopicPartition::new(Arc::clone(&self.changelog_topics[store]), task.partition)
    }

    /// Gives the group and the backup the same offsets for newly assigned partitions. Returns false if a rebalance
    /// defers that; the partitions must then wait.
    pub(super) fn commit_start_offsets(&mut self, consumer: &BlockingConsumer) -> Result<bool, ThreadError> {
        let Some(backup) = &mut self.backup else { return Ok(true) };
        let offsets = backup.start_offsets(consumer)?;
        let is_committed = offsets.is_empty()
            || self
                .commit_with(offsets, consumer)
                .or_else(|error| self.undo(error, consumer).map(|()| false))?;
        if is_committed {
            self.backup.iter_mut().for_each(OffsetBackup::note_started);
        }
        Ok(is_committed)
    }

    /// Returns how many bytes each task's overlay may keep after a commit, leaving room for a similar volume
    /// of changes.
    fn overlay_limit_bytes<'a>(&self, commits: impl Iterator<Item = &'a PreparedCommit>) -> usize {
        let thread_bytes = self.overlay.size_bytes();
        let changes_bytes: usize = commits.map(PreparedCommit::size_bytes).sum();
        let room_bytes =
            (OVERLAY_BYTES_PER_CHANGED * changes_bytes).clamp(thread_bytes / 8, thread_bytes / 2);
        (thread_bytes - room_bytes) / self.running.len().max(1)
    }
}
