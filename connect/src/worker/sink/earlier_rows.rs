//! Reports the rows that a keyed target has before a sink first writes a topic to it.
//!
//! The task that delivers the topic's first record looks at the target. If that has rows, the owner of partition 0
//! compares it with the topic. The extra rows may be those of another writer, so they are only reported.

use tidemill_client::TopicPartition;
use tidemill_client::retention::TopicLog;
use tidemill_connect_api::{Record, TargetKind, TargetName};

use super::checkpoint::{CleanupMode, PartitionCheckpoint, SinkCheckpoints, TopicCheckpoint};
use super::delivery::SinkDelivery;
use super::positions::SinkPositions;
use super::rules::EARLIER_ROWS;
use super::targets::TargetIds;
use crate::transforms::Routing;
use crate::worker::task_error::TaskError;

impl SinkPositions {
    /// Returns whether `records` are the first of their topic, and their target has rows that the sink has not written.
    pub(super) fn finds_earlier_rows(
        &self,
        delivery: &mut SinkDelivery,
        partition: &TopicPartition,
        records: &[Record],
    ) -> Result<bool, TaskError> {
        let is_table =
            self.routing != Routing::ByRecord && delivery.kind(&partition.topic) == TargetKind::Table;
        let own = self.assigned.get(partition).and_then(|assigned| assigned.checkpoint.as_ref());
        if !is_table
            || !own.is_some_and(PartitionCheckpoint::is_unwritten)
            || !self.is_unwritten(&partition.topic)
        {
            return Ok(false);
        }
        // A tombstone may not name its table.
        let record = records.iter().find(|record| !record.value.value.is_null()).or(records.first());
        let (Some(record), Some(target)) = (record, delivery.task.target()) else { return Ok(false) };
        let Some(name) = delivery.calls.call("locate", target.locate(record))? else { return Ok(false) };
        let own_name = TargetName::One(name.clone());
        let is_written = |topic: &str| target.has_written(topic) && target.name(topic) == own_name;
        if self.assigned.keys().any(|other| is_written(&other.topic)) {
            return Ok(false);
        }
        let targets = TargetIds::look_up(delivery, vec![name.clone()])?;
        if targets.is_empty(delivery, &name)? != Some(false) {
            return Ok(false);
        }
        // Another task may have written the first rows meanwhile.
        delivery.calls.ask_cluster(async { Ok(self.job.shared.offsets.catch_up().await?) })?;
        let written = SinkCheckpoints::new(&self.job).targets_by_topic();
        Ok(self.is_unwritten(&partition.topic) && !written.values().any(|written| targets.contains(written)))
    }

    /// Returns whether no record of a topic has ever reached the connector.
    pub(super) fn is_unwritten(&self, topic: &str) -> bool {
        let checkpoint = |partition: i32| self.partition_checkpoint(topic, partition);
        (0..).map_while(checkpoint).all(|partition| partition.is_unwritten())
    }

    /// Returns whether the group has offsets that no task has committed, for a topic without a checkpoint.
    ///
    /// The owners of partitions other than 0 may have begun already. Each stores a checkpoint before its first write.
    pub(super) fn has_inherited_offsets(
        &self,
        delivery: &SinkDelivery,
        log: &TopicLog,
    ) -> Result<bool, TaskError> {
        let committed = self.committed_partitions(delivery, log)?;
        if committed.is_empty() {
            return Ok(false);
        }
        delivery.calls.ask_cluster(async { Ok(self.job.shared.offsets.catch_up().await?) })?;
        let is_written = |partition: i32| {
            let checkpoint = self.partition_checkpoint(&log.name, partition);
            checkpoint.is_some_and(|checkpoint| checkpoint.is_first_write || checkpoint.target.is_some())
        };
        Ok(committed.into_iter().any(|partition| !is_written(partition)))
    }

    /// Starts the report about earlier rows. It is suspended while the target is known to have another writer.
    pub(super) fn note_earlier_rows(
        &self,
        delivery: &mut SinkDelivery,
        log: &TopicLog,
        checkpoint: &mut TopicCheckpoint,
        targets: &TargetIds,
    ) -> Result<(), TaskError> {
        let stored = checkpoint.clone();
        if checkpoint.stale_rows.as_deref() == Some(EARLIER_ROWS) {
            if self.shares_target(delivery, log, targets) {
                checkpoint.has_noted_earlier_rows = false;
                checkpoint.stale_rows = None;
                checkpoint.cleanup.take_if(|mode| *mode == CleanupMode::Compare);
            }
        } else if !checkpoint.has_noted_earlier_rows
            && self.partition_checkpoints(log, checkpoint).iter().any(|partition| partition.has_found_rows)
        {
            checkpoint.may_have_foreign_rows = true;
            if !self.shares_target(delivery, log, targets) {
                checkpoint.has_noted_earlier_rows = true;
                // A comparison must not end the report of another cause.
                let may_compare = checkpoint.stale_rows.is_none() || checkpoint.cleanup.is_some();
                checkpoint.stale_rows.get_or_insert_with(|| EARLIER_ROWS.to_owned());
                if may_compare && !self.has_lost_rows(delivery, log)? {
                    checkpoint.schedule_cleanup();
                }
            }
        }
        if *checkpoint != stored {
            delivery.calls.ask_cluster(SinkCheckpoints::new(&self.job).put(&log.name, checkpoint))?;
        }
        Ok(())
    }
}
