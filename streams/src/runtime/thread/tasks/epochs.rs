//! Connects the only task of a topology that runs in epochs to its progress, its cut topic and its readers.

use std::time::Duration;

use tidemill_client::{BlockingConsumer, OffsetAndMetadata, Polled};
use tidemill_cuts::Cut;

use super::ThreadTasks;
use crate::runtime::epochs::{CutOutput, EpochProgress};
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::task::partition_time;
use crate::runtime::task::stream_task::Task;
use crate::runtime::thread::decoding::Decoding;

impl ThreadTasks {
    pub(in crate::runtime::thread) fn runs_in_epochs(&self) -> bool {
        self.context.topology.epochs().is_some()
    }

    /// Starts the progress of a task that has got its partitions.
    pub(super) fn begin_epochs(&mut self, consumer: &BlockingConsumer) -> Result<(), ThreadError> {
        let context = &*self.context;
        let (Some(options), Some((id, task))) = (context.topology.epochs(), self.running.iter().next())
        else {
            return Ok(());
        };
        let committed = consumer.committed(&self.assigned.of(*id)).map_err(ThreadError::of_offsets)?;
        let is_cut = |next: &OffsetAndMetadata| partition_time::is_cut(&next.metadata);
        let is_at_cut = !committed.is_empty() && committed.values().all(is_cut);
        let output =
            CutOutput::start(&context.application_id, &options.output, &self.admin).map_err(|error| {
                ThreadError::Consumer {
                    action: "find the end of the output topic",
                    reason: error.to_string(),
                }
            })?;
        self.sender.cut_output = Some(output);
        let progress = EpochProgress::new(options, task, is_at_cut, &context.status, context.clock.now());
        let cut = progress.cut(true);
        self.epochs = Some(progress);
        self.report_epochs();
        if is_at_cut {
            self.publish_cut(cut, consumer, true);
        }
        Ok(())
    }

    /// Forgets the progress of a task that has ended or restarts.
    pub(super) fn end_epochs(&mut self) {
        self.sender.cut_output = None;
        if self.epochs.take().is_some() {
            self.context.published.clear_cuts();
        }
    }

    /// Returns the work of decoding polled records beside the task, if it runs in epochs. They must be pushed before the next
    /// poll.
    pub(in crate::runtime::thread) fn announce(&mut self, polled: &Polled) -> Option<Decoding> {
        let task = self.running.values_mut().next().filter(|_| self.epochs.is_some())?;
        Some(Decoding::new(polled, |partition| task.announce_records(partition)))
    }

    pub(super) fn set_epoch_limits(&mut self, consumer: &BlockingConsumer) -> Result<(), ThreadError> {
        let Some((progress, task)) = self.epochs.as_mut().zip(self.running.values_mut().next()) else {
            return Ok(());
        };
        progress.set_limits(task, consumer, self.context.clock.now())
    }

    /// Returns whether the task should commit now. `is_due` tells whether the commit interval has passed.
    pub(in crate::runtime::thread) fn wants_epoch_commit(
        &mut self,
        consumer: &BlockingConsumer,
        is_due: bool,
    ) -> Result<bool, ThreadError> {
        let Some((progress, task)) = self.epochs.as_mut().zip(self.running.values_mut().next()) else {
            return Ok(false);
        };
        let wants_commit =
            progress.wants_commit(task, consumer, is_due, self.context.clock.now().monotonic)?;
        if let Some(cut) = progress.unchanged_cut(task, consumer) {
            self.publish_cut(cut, consumer, false);
        }
        Ok(wants_commit)
    }

    /// Lets readers see the committed state, which is that at `cut`.
    pub(super) fn publish_cut(&self, cut: Cut, consumer: &BlockingConsumer, has_changed: bool) {
        let options = self.context.topology.epochs().filter(|options| !(options.is_output_incomplete)());
        let store = options.and_then(|options| options.store.as_deref());
        let inputs = self.running.values().flat_map(Task::inputs);
        let read_offsets =
            inputs.map(|input| (input.partition.clone(), input.read_offset(consumer))).collect();
        self.context.published.add_cut(store, cut, read_offsets, has_changed);
    }

    /// Returns how long the thread may wait for records and for cuts, given the time until a commit is due.
    pub(in crate::runtime::thread) fn time_until_step(
        &self,
        consumer: &BlockingConsumer,
        until_commit: Duration,
        is_paused: bool,
    ) -> Duration {
        let Some((progress, task)) = self.epochs.as_ref().zip(self.running.values().next()) else {
            return if self.are_busy() && !self.runs_in_epochs() { until_commit } else { Duration::MAX };
        };
        if !is_paused && progress.has_news(task, consumer) {
            Duration::ZERO
        } else if task.needs_commit() && !progress.awaits_cut() {
            until_commit
        } else {
            Duration::MAX
        }
    }

    pub(in crate::runtime::thread) fn report_epochs(&mut self) {
        if let Some(progress) = &mut self.epochs {
            if self.context.status.is_paused() {
                progress.note_pause(self.context.clock.now().monotonic);
            }
            self.context.published.set_epoch_status(progress.status(self.context.clock.now().monotonic));
        }
    }
}
