//! Checks the position of a sink in one partition, and starts, stops or rewinds the consumer accordingly.

use std::slice;

use tidemill_client::retention::{LogInspector, ReadPosition, TopicLog};
use tidemill_client::{AutoOffsetReset, BlockingConsumer, TopicPartition};
use tidemill_connect_api::{TargetKind, TargetName};

use super::checkpoint::{
    PartitionCheckpoint, RepairRequester, SinkCheckpoints, StoredTarget, TopicCheckpoint, partition_name,
};
use super::delivery::SinkDelivery;
use super::rules::{self, LossAction, RecordLoss};
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

/// The checkpoint of an idle partition is rewritten after this time.
const IDLE_CHECKPOINT_MS: i64 = 600_000;
/// A running task that has been behind for less than this is not checked for expired tombstones.
const MIN_LAG_MS: i64 = 600_000;

/// The state of an assigned partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PartitionPhase {
    /// The position must be checked. It is the group's offset, unless one is given here.
    Unchecked(Option<i64>),
    Reading,
    /// The partition is paused at this position, with the message for the status.
    Stopped {
        position: Option<i64>,
        message: String,
    },
}

pub(super) struct AssignedPartition {
    pub(super) phase: PartitionPhase,
    /// The current checkpoint, and the last one that was stored. Both are `None` for a new partition.
    pub(super) checkpoint: Option<PartitionCheckpoint>,
    pub(super) stored: Option<PartitionCheckpoint>,
    /// An end offset and the time at which it was read. Reaching it means having caught up with that time.
    goal: Option<ReadPosition>,
    /// When the unread records were last scanned for removed ones, in epoch milliseconds.
    scanned_ms: i64,
    /// The message about records that a reader of a stream may have skipped.
    pub(super) skipped: Option<String>,
}

impl AssignedPartition {
    /// `offset` is the position that the sink has stored in its target system.
    pub(super) fn new(offset: Option<i64>) -> Self {
        Self {
            phase: PartitionPhase::Unchecked(offset),
            checkpoint: None,
            stored: None,
            goal: None,
            scanned_ms: 0,
            skipped: None,
        }
    }

    /// Returns whether the checkpoint differs from the stored one in more than a recent time.
    pub(super) fn is_worth_storing(&self) -> bool {
        let Some(current) = &self.checkpoint else { return false };
        self.stored.as_ref().is_none_or(|stored| {
            current.caught_up_ms - stored.caught_up_ms >= IDLE_CHECKPOINT_MS
                || *current != PartitionCheckpoint { caught_up_ms: current.caught_up_ms, ..stored.clone() }
        })
    }
}

/// One check of one partition.
pub(super) struct PartitionReader<'a> {
    pub(super) job: &'a TaskJob,
    pub(super) inspector: &'a LogInspector,
    pub(super) action: LossAction,
    pub(super) reset: AutoOffsetReset,
    pub(super) consumer: &'a BlockingConsumer,
    pub(super) partition: &'a TopicPartition,
    pub(super) log: &'a TopicLog,
}

impl PartitionReader<'_> {
    /// Brings the partition into the topic's `epoch`, and updates its phase and its checkpoint.
    pub(super) fn check(
        &self,
        delivery: &mut SinkDelivery,
        assigned: &mut AssignedPartition,
        topic: &TopicCheckpoint,
    ) -> Result<(), TaskError> {
        let is_keyed = delivery.kind(&self.log.name) != TargetKind::Stream;
        // An appending target has the records before its offset, unless that is an offset of another log.
        let oldest_valid_ms = if is_keyed { topic.epoch_start_ms() } else { topic.recreated_ms };
        if has_comparable_offset(delivery, assigned, &topic.epoch)
            && delivery.has_earlier_epoch(self.partition, oldest_valid_ms)?
        {
            if !is_keyed {
                return self.start_at_beginning(delivery, assigned, &topic.epoch);
            }
            let checkpoints = SinkCheckpoints::new(self.job);
            let request = checkpoints.request_repair(&self.log.name, RepairRequester::RestoredTarget);
            return delivery.calls.ask_cluster(request);
        }
        let stores_offsets = delivery.stores_offsets();
        if let (PartitionPhase::Unchecked(position), Some(checkpoint)) =
            (&mut assigned.phase, &mut assigned.checkpoint)
            && stores_offsets
        {
            if is_keyed {
                *position = checkpoint.restore(*position, topic);
            } else if position.is_none()
                && checkpoint.epoch == topic.epoch
                && let Some(first_stored) = checkpoint.first_maybe_stored()
                && self.committed()?.is_some_and(|committed| committed > first_stored)
            {
                // Only the offsets may be gone, in which case a second delivery would duplicate the rows.
                assigned.skipped = Some(rules::lost_offset_message(&self.log.name));
                checkpoint.stored_from = None;
            }
        }
        self.check_position(delivery, assigned, &topic.epoch)?;
        let checkpoint = assigned.checkpoint.as_mut().filter(|_| assigned.phase == PartitionPhase::Reading);
        let Some(checkpoint) = checkpoint else { return Ok(()) };
        checkpoint.stored_from = stores_offsets.then(|| checkpoint.stored_from.unwrap_or(checkpoint.offset));
        if stores_offsets && !topic.epoch.is_empty() && !checkpoint.is_epoch_stored {
            // A later backup without the epoch would be taken for one that precedes it.
            delivery.move_to(self.consumer, self.partition, checkpoint.offset)?;
            checkpoint.is_epoch_stored = true;
        }
        Ok(())
    }

    fn check_position(
        &self,
        delivery: &mut SinkDelivery,
        assigned: &mut AssignedPartition,
        epoch: &str,
    ) -> Result<(), TaskError> {
        if assigned.checkpoint.as_ref().map_or("", |checkpoint| &checkpoint.epoch) != epoch {
            return self.start_at_beginning(delivery, assigned, epoch);
        }
        let position = match &assigned.phase {
            PartitionPhase::Reading => return self.follow(delivery, assigned),
            PartitionPhase::Unchecked(Some(position)) => Some(*position),
            PartitionPhase::Unchecked(None) => self.committed()?,
            PartitionPhase::Stopped { position, .. } => *position,
        };
        if let Some(checkpoint) = &mut assigned.checkpoint
            && checkpoint.is_first_write
            && position.is_some_and(|position| position > checkpoint.offset)
        {
            // An earlier task ended before it could identify its target, which may have been replaced since.
            checkpoint.is_first_write = false;
            let name = match delivery.task.target().map(|target| target.name(&self.log.name)) {
                Some(TargetName::One(name)) => name,
                _ => String::new(),
            };
            checkpoint.target = Some(StoredTarget { name, id: String::new() });
            assigned.phase = PartitionPhase::Unchecked(position);
            return Ok(());
        }
        match (position, assigned.checkpoint.as_ref()) {
            (Some(position), Some(checkpoint)) => {
                self.resume(delivery, assigned, checkpoint.position(position))
            }
            (Some(position), None) => self.resume(delivery, assigned, position),
            (None, Some(checkpoint)) => self.resume_without_offset(delivery, assigned, &checkpoint.clone()),
            (None, None) if self.reset == AutoOffsetReset::Earliest => {
                self.start_at_beginning(delivery, assigned, epoch)
            }
            (None, None) => self.reset(assigned),
        }
    }

    fn now_ms(&self) -> i64 {
        self.job.shared.clock.now().wall_ms
    }

    fn has_lost_rows(&self, delivery: &SinkDelivery) -> Result<bool, TaskError> {
        delivery
            .calls
            .ask_cluster(async { self.inspector.has_lost_rows(self.log).await.map_err(TaskError::Topics) })
    }

    fn committed(&self) -> Result<Option<i64>, TaskError> {
        let committed = self.consumer.committed(slice::from_ref(self.partition)).map_err(TaskError::Seek)?;
        Ok(committed.get(self.partition).map(|committed| committed.offset))
    }

    /// Starts a new reader, or one whose offsets are void, at the log start offset.
    fn start_at_beginning(
        &self,
        delivery: &mut SinkDelivery,
        assigned: &mut AssignedPartition,
        epoch: &str,
    ) -> Result<(), TaskError> {
        let kind = delivery.kind(&self.log.name);
        let is_incomplete = kind != TargetKind::Stream && self.has_lost_rows(delivery)?;
        if is_incomplete && self.action.stops_at(&RecordLoss::Beginning, kind) {
            return self.stop(assigned, None, &RecordLoss::Beginning, kind);
        }
        let start = self.log.range(self.partition.partition).start;
        let checkpoint = PartitionCheckpoint {
            epoch: epoch.to_owned(),
            offset: start,
            caught_up_ms: self.now_ms(),
            earlier_target: assigned.checkpoint.as_ref().and_then(PartitionCheckpoint::last_target),
            was_written: assigned.checkpoint.as_ref().is_some_and(|earlier| !earlier.is_unwritten()),
            is_epoch_stored: !epoch.is_empty() && delivery.stores_offsets(),
            skipped: is_incomplete.then(|| rules::skip_message(&self.log.name, &RecordLoss::Beginning)),
            ..PartitionCheckpoint::default()
        };
        if !epoch.is_empty() {
            // The old offsets must be gone before the checkpoint validates them, and it must be stored before
            // a record is delivered.
            delivery.move_to(self.consumer, self.partition, start)?;
            let offsets = &self.job.shared.offsets;
            let name = partition_name(&self.log.name, self.partition.partition);
            let entry = offsets.checkpoint_entry(&self.job.id.connector, &name, &checkpoint);
            delivery.calls.ask_cluster(async { Ok(offsets.write(vec![entry]).await?) })?;
            assigned.stored = Some(checkpoint.clone());
        }
        assigned.checkpoint = Some(checkpoint);
        self.read_from(assigned, start)
    }

    /// Starts where `auto.offset.reset` says.
    fn reset(&self, assigned: &mut AssignedPartition) -> Result<(), TaskError> {
        let position = self.consumer.position(self.partition).map_err(TaskError::Seek)?;
        self.read_from(assigned, position)
    }

    /// Continues a partition whose offset in the group has expired or was deleted.
    ///
    /// As in Kafka Connect, `auto.offset.reset` applies. A keyed target may get records again, but must miss none.
    fn resume_without_offset(
        &self,
        delivery: &mut SinkDelivery,
        assigned: &mut AssignedPartition,
        checkpoint: &PartitionCheckpoint,
    ) -> Result<(), TaskError> {
        if self.find_loss(delivery, checkpoint.offset, checkpoint.caught_up_ms)?.is_some() {
            return self.resume(delivery, assigned, checkpoint.offset);
        }
        let position = self.consumer.position(self.partition).map_err(TaskError::Seek)?;
        if delivery.kind(&self.log.name) != TargetKind::Stream {
            return self.read_from(assigned, position.min(checkpoint.offset));
        }
        // The checkpoint's offset is that of the last check, after which records may have been delivered.
        let reached = checkpoint.offset.max(checkpoint.delivered_end);
        if !(checkpoint.delivered_end..=reached).contains(&position) {
            assigned.skipped = Some(rules::reset_message(self.partition, reached, position));
        }
        self.read_from(assigned, position)
    }

    /// Continues at `position`, unless records after it are lost.
    fn resume(
        &self,
        delivery: &mut SinkDelivery,
        assigned: &mut AssignedPartition,
        position: i64,
    ) -> Result<(), TaskError> {
        let caught_up_ms =
            assigned.checkpoint.as_ref().map_or(self.now_ms(), |checkpoint| checkpoint.caught_up_ms);
        let Some(loss) = self.find_loss(delivery, position, caught_up_ms)? else {
            return self.read_from(assigned, position);
        };
        let kind = delivery.kind(&self.log.name);
        if self.action.stops_at(&loss, kind) || self.reset == AutoOffsetReset::None {
            if self.action == LossAction::Repair && !self.has_lost_rows(delivery)? {
                let checkpoints = SinkCheckpoints::new(self.job);
                delivery
                    .calls
                    .ask_cluster(checkpoints.request_repair(&self.log.name, RepairRequester::Task))?;
            }
            return self.stop(assigned, Some(position), &loss, kind);
        }
        let range = self.log.range(self.partition.partition);
        let next = match self.reset {
            _ if range.contains(&position) => position,
            AutoOffsetReset::Latest => range.end,
            _ => range.start,
        };
        delivery.move_to(self.consumer, self.partition, next)?;
        self.read_from(assigned, next)?;
        let message = Some(rules::skip_message(&self.log.name, &loss));
        match assigned.checkpoint.as_mut().filter(|_| kind != TargetKind::Stream) {
            Some(checkpoint) => {
                checkpoint.skipped = message;
                checkpoint.caught_up_ms = self.now_ms();
            }
            None => assigned.skipped = message,
        }
        Ok(())
    }

    fn find_loss(
        &self,
        delivery: &mut SinkDelivery,
        offset: i64,
        caught_up_ms: i64,
    ) -> Result<Option<RecordLoss>, TaskError> {
        // Only a sink that applies deletes needs tombstones.
        if delivery.kind(&self.log.name) != TargetKind::Table {
            return Ok(self.log.out_of_range(self.partition.partition, offset).map(RecordLoss::Gap));
        }
        let position = ReadPosition::new(self.partition.partition, offset, caught_up_ms);
        let found =
            delivery.calls.until_stopped(self.inspector.find_gap(self.log, position, self.now_ms()))?;
        Ok(found.map_err(TaskError::Inspect)?.map(RecordLoss::Gap))
    }

    /// Records the progress of a partition that is being read.
    fn follow(&self, delivery: &mut SinkDelivery, assigned: &mut AssignedPartition) -> Result<(), TaskError> {
        if delivery.has_unflushed(self.partition) {
            return Ok(());
        }
        let position = self.consumer.position(self.partition).map_err(TaskError::Seek)?;
        let Some(checkpoint) = &mut assigned.checkpoint else { return Ok(()) };
        checkpoint.offset = position;
        let number = self.partition.partition;
        let latest = ReadPosition::new(number, self.log.range(number).end, self.now_ms());
        for goal in assigned.goal.take().into_iter().chain([latest]) {
            if position >= goal.offset {
                checkpoint.caught_up_ms = goal.caught_up_ms;
            } else {
                assigned.goal.get_or_insert(goal);
            }
        }
        // Compaction can overtake a slow reader.
        let lag_ms = self.now_ms() - checkpoint.caught_up_ms;
        let tombstone_ms = self
            .log
            .retention
            .filter(|retention| retention.is_compacted)
            .map(|retention| retention.tombstone_ms);
        let is_late = tombstone_ms.is_some_and(|tombstone_ms| lag_ms > tombstone_ms.max(MIN_LAG_MS));
        if is_late && self.now_ms() - assigned.scanned_ms > MIN_LAG_MS {
            assigned.scanned_ms = self.now_ms();
            return self.resume(delivery, assigned, position);
        }
        Ok(())
    }

    fn read_from(&self, assigned: &mut AssignedPartition, offset: i64) -> Result<(), TaskError> {
        self.consumer.seek(self.partition, offset).map_err(TaskError::Seek)?;
        self.consumer.resume(slice::from_ref(self.partition)).map_err(TaskError::Seek)?;
        let new = || PartitionCheckpoint {
            delivered_end: offset,
            caught_up_ms: self.now_ms(),
            ..Default::default()
        };
        let checkpoint = assigned.checkpoint.get_or_insert_with(new);
        // Records between the checkpoint and the committed offset may have been delivered.
        if offset != checkpoint.offset {
            checkpoint.delivered_end = offset;
        }
        checkpoint.offset = offset;
        assigned.goal = None;
        assigned.phase = PartitionPhase::Reading;
        Ok(())
    }

    fn stop(
        &self,
        assigned: &mut AssignedPartition,
        position: Option<i64>,
        loss: &RecordLoss,
        kind: TargetKind,
    ) -> Result<(), TaskError> {
        assigned.phase = PartitionPhase::Stopped {
            position,
            message: rules::stop_message(self.job, &self.log.name, loss, kind),
        };
        self.consumer.pause(slice::from_ref(self.partition)).map_err(TaskError::Seek)
    }
}

/// Returns whether a new partition's offset in the target system is of `epoch`, unless it is from a backup.
fn has_comparable_offset(delivery: &mut SinkDelivery, assigned: &mut AssignedPartition, epoch: &str) -> bool {
    let PartitionPhase::Unchecked(stored) = assigned.phase else { return false };
    let is_comparable =
        |checkpoint: &&mut PartitionCheckpoint| checkpoint.is_epoch_stored && checkpoint.epoch == epoch;
    let Some(checkpoint) = assigned.checkpoint.as_mut().filter(is_comparable) else { return false };
    // A target system without an offset continues from the checkpoint, and no longer knows the epoch.
    checkpoint.is_epoch_stored = stored.is_some() && delivery.stores_offsets();
    checkpoint.is_epoch_stored
}
