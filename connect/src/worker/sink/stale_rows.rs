//! Finds the causes of stale rows that need no rewind, and decides whether a cleanup may delete rows.
//!
//! A cleanup that the user has not requested must not delete the rows of another sink.

use tidemill_client::TopicPartition;
use tidemill_client::retention::TopicLog;
use tidemill_connect_api::TargetKind;

use super::checkpoint::{CleanupMode, SinkCheckpoints, StoredTarget, TopicCheckpoint};
use super::delivery::Delivery;
use super::key_changes::has_gained_key;
use super::positions::Positions;
use super::rules::{self, LossAction};
use super::targets::TargetIds;
use crate::worker::task_error::TaskError;

/// A topic that a sink no longer reads, with a target that it has written to.
pub(super) struct FormerTopic {
    name: String,
    target: StoredTarget,
}

impl Positions {
    /// Advances the deletion of stale rows. Returns the message about them, if some may remain.
    pub(super) fn clean_up(
        &mut self,
        delivery: &mut Delivery,
        log: &TopicLog,
        mut checkpoint: TopicCheckpoint,
        targets: &TargetIds,
    ) -> Result<Option<String>, TaskError> {
        if checkpoint.cleanup.is_none() && delivery.kind(&log.name) == TargetKind::Table {
            self.find_stale_rows(delivery, log, &mut checkpoint)?;
        }
        let stored = checkpoint.clone();
        if checkpoint.cleanup == Some(CleanupMode::Automatic) && self.shares_target(delivery, log, targets) {
            checkpoint.cleanup = None;
        }
        if checkpoint.cleanup.is_some()
            && let Some(outcome) = self.cleanups.advance(&self.job, &delivery.calls, log, &checkpoint)?
        {
            checkpoint.stale_rows.take_if(|_| !outcome.has_extra_rows);
            checkpoint.cleanup = None;
        }
        if checkpoint != stored {
            delivery.calls.ask_cluster(SinkCheckpoints::new(&self.job).put(&log.name, &checkpoint))?;
        }
        let error =
            self.cleanups.errors.get(&log.name).map(|error| format!("; the last attempt failed: {error}"));
        let message = rules::stale_rows_message(&self.job, &log.name, &checkpoint);
        Ok(message.map(|message| message + &error.unwrap_or_default()))
    }

    /// Stores a cause that the records and the target of the current epoch reveal.
    fn find_stale_rows(
        &mut self,
        delivery: &mut Delivery,
        log: &TopicLog,
        checkpoint: &mut TopicCheckpoint,
    ) -> Result<(), TaskError> {
        let repairs = self.action == LossAction::Repair;
        if repairs && has_gained_key(&self.partition_checkpoints(log, checkpoint)) {
            checkpoint.stale_rows = Some("its table has gained a key".to_owned());
            checkpoint.cleanup = Some(CleanupMode::Automatic);
            delivery.calls.ask_cluster(SinkCheckpoints::new(&self.job).put(&log.name, checkpoint))?;
            let first = self.assigned.get_mut(&TopicPartition::new(log.name.as_str(), 0));
            if let Some(first) = first.and_then(|assigned| assigned.checkpoint.as_mut()) {
                first.keys.keyless_ms = None;
            }
        } else if checkpoint.predecessor.is_none()
            && let Some(predecessor) = self.predecessor(delivery, log, checkpoint)?
        {
            checkpoint.stale_rows = Some(format!("it was the target of topic {predecessor}"));
            checkpoint.cleanup = repairs.then_some(CleanupMode::Compare);
            checkpoint.predecessor = Some(predecessor);
            delivery.calls.ask_cluster(SinkCheckpoints::new(&self.job).put(&log.name, checkpoint))?;
        }
        Ok(())
    }

    /// Returns a topic that the sink has written to the same target, and no longer reads.
    fn predecessor(
        &mut self,
        delivery: &mut Delivery,
        log: &TopicLog,
        checkpoint: &TopicCheckpoint,
    ) -> Result<Option<String>, TaskError> {
        if self.former_topics.is_none() {
            let subscribed =
                delivery.calls.ask_cluster(super::subscribed_topics(&self.job, &self.inspector))?;
            let mut written = SinkCheckpoints::new(&self.job).targets_by_topic();
            written.retain(|topic, _| !subscribed.contains(topic));
            self.former_topics =
                Some(written.into_iter().map(|(name, target)| FormerTopic { name, target }).collect());
        }
        let targets = self.stored_targets(log, checkpoint);
        let is_predecessor = |former: &&FormerTopic| {
            former.name != log.name && targets.iter().any(|target| target.is_same(&former.target))
        };
        Ok(self.former_topics.iter().flatten().find(is_predecessor).map(|former| former.name.clone()))
    }

    /// Returns whether another sink has written to the target of a topic, or to one that it had before.
    fn shares_target(&self, delivery: &mut Delivery, log: &TopicLog, targets: &TargetIds) -> bool {
        let checkpoints = SinkCheckpoints::new(&self.job);
        let current = delivery.task.target().and_then(|target| targets.current(target, &log.name, None));
        let partitions =
            log.offsets.keys().filter_map(|partition| checkpoints.partition(&log.name, *partition));
        let earlier = partitions.flat_map(|partition| [partition.target, partition.earlier_target]);
        let others = checkpoints.targets_of_others();
        earlier.chain([current]).flatten().any(|target| others.iter().any(|other| other.is_same(&target)))
    }
}
