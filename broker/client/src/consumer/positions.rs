//! The consumer's methods for seeking, pausing and resuming assigned partitions.

use crate::TopicPartition;

use super::errors::OffsetError;
use super::handle::Consumer;
use super::partition_state::Position;
use super::state::ConsumerState;
use crate::OffsetAndMetadata;
use crate::list_offsets::{EARLIEST, LATEST};

impl Consumer {
    /// Returns the assigned partitions.
    #[must_use]
    pub fn assignment(&self) -> Vec<TopicPartition> {
        self.shared.state.lock().fetcher.assignment().cloned().collect()
    }

    /// Sets the position of `partition` to `offset`.
    ///
    /// # Errors
    /// [`OffsetError`] if the partition is not assigned or the offset is negative.
    pub fn seek(&self, partition: &TopicPartition, offset: i64) -> Result<(), OffsetError> {
        self.seek_with(partition, &OffsetAndMetadata::new(offset))
    }

    /// Sets the position of `partition` to a committed offset, whose leader epoch lets the broker detect log
    /// truncation.
    ///
    /// # Errors
    /// As [`Consumer::seek`].
    pub fn seek_with(
        &self,
        partition: &TopicPartition,
        position: &OffsetAndMetadata,
    ) -> Result<(), OffsetError> {
        let offset = position.offset;
        if offset < 0 {
            return Err(OffsetError::Negative { partition: partition.clone(), offset });
        }
        let epoch = position.leader_epoch.unwrap_or(-1);
        self.on_assigned(partition, |state| state.fetcher.seek(partition, Position { offset, epoch }))
    }

    /// Seeks each partition to its log start offset.
    ///
    /// # Errors
    /// [`OffsetError::NotAssigned`] for the first partition that is not assigned.
    pub fn seek_to_beginning(&self, partitions: &[TopicPartition]) -> Result<(), OffsetError> {
        self.seek_each(partitions, EARLIEST)
    }

    /// Seeks each partition to its end offset.
    ///
    /// # Errors
    /// [`OffsetError::NotAssigned`] for the first partition that is not assigned.
    pub fn seek_to_end(&self, partitions: &[TopicPartition]) -> Result<(), OffsetError> {
        self.seek_each(partitions, LATEST)
    }

    fn seek_each(&self, partitions: &[TopicPartition], timestamp: i64) -> Result<(), OffsetError> {
        partitions.iter().try_for_each(|partition| {
            self.on_assigned(partition, |state| state.fetcher.seek_to_time(partition, timestamp))
        })
    }

    /// Stops returning records of the partitions; they stay assigned.
    ///
    /// # Errors
    /// [`OffsetError::NotAssigned`] for the first partition that is not assigned.
    pub fn pause(&self, partitions: &[TopicPartition]) -> Result<(), OffsetError> {
        self.set_paused(partitions, true)
    }

    /// Resumes paused partitions.
    ///
    /// # Errors
    /// [`OffsetError::NotAssigned`] for the first partition that is not assigned.
    pub fn resume(&self, partitions: &[TopicPartition]) -> Result<(), OffsetError> {
        self.set_paused(partitions, false)
    }

    fn set_paused(&self, partitions: &[TopicPartition], paused: bool) -> Result<(), OffsetError> {
        let changed = partitions.iter().try_for_each(|partition| {
            self.on_assigned(partition, |state| state.fetcher.set_paused(partition, paused))
        });
        self.shared.ready.notify_one();
        changed
    }

    /// Returns the paused partitions.
    #[must_use]
    pub fn paused(&self) -> Vec<TopicPartition> {
        self.shared.state.lock().fetcher.paused()
    }

    /// Makes `poll` return [`PollError::OffsetOutOfRange`](crate::PollError::OffsetOutOfRange) for a position that
    /// is outside of the log or belongs to a deleted topic of the same name. A seek restarts the partition.
    ///
    /// `auto.offset.reset` then applies only to partitions without a position.
    pub fn report_lost_positions(&self) {
        self.shared.state.lock().fetcher.reports_lost_positions = true;
    }

    /// Returns whether compaction has removed any record that the consumer would have fetched since its last seek.
    pub(crate) fn has_fetched_compacted_records(&self, partition: &TopicPartition) -> bool {
        let state = self.shared.state.lock();
        state.fetcher.partitions.get(partition).is_some_and(|partition| partition.compaction_end.is_some())
    }

    /// Returns the partitions in which the consumer has fetched offsets without a record since its last seek, each with its high
    /// watermark at that time. Compaction has removed those records in favour of later ones before that offset.
    #[must_use]
    pub fn compaction_ends(&self) -> Vec<(TopicPartition, i64)> {
        let state = self.shared.state.lock();
        let partitions = state.fetcher.partitions.iter();
        partitions
            .filter_map(|(partition, state)| state.compaction_end.map(|end| (partition.clone(), end)))
            .collect()
    }

    fn on_assigned(
        &self,
        partition: &TopicPartition,
        change: impl FnOnce(&mut ConsumerState) -> bool,
    ) -> Result<(), OffsetError> {
        if self.shared.change(change) {
            Ok(())
        } else {
            Err(OffsetError::NotAssigned { partition: partition.clone() })
        }
    }
}
