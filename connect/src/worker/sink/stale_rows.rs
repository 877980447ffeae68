//! Finds the causes of stale rows that need no rewind, and decides whether a cleanup may delete rows.
//!
//! A cleanup that the user has not requested must not delete the rows of another writer.

use std::collections::BTreeMap;

use tidemill_client::TopicPartition;
use tidemill_client::retention::TopicLog;
use tidemill_connect_api::{SinkTarget, TargetKind};

use super::checkpoint::{CleanupMode, OtherSinkTarget, SinkCheckpoints, StoredTarget, TopicCheckpoint};
use super::delivery::SinkDelivery;
use super::input::subscription;
use super::key_changes::has_gained_key;
use super::positions::SinkPositions;
use super::rules::{self, LossAction};
use super::targets::TargetIds;
use crate::worker::task_error::TaskError;

impl SinkPositions {
    /// Advances the deletion of stale rows. Returns the message about them, if some may remain.
    pub(super) fn clean_up(
        &mut self,
        delivery: &mut SinkDelivery,
        log: &TopicLog,
        mut checkpoint: TopicCheckpoint,
        targets: &TargetIds,
    ) -> Result<Option<String>, TaskError> {
        if delivery.kind(&log.name) == TargetKind::Table {
            self.note_earlier_rows(delivery, log, &mut checkpoint, targets)?;
            self.note_predecessors(delivery, log, &mut checkpoint, targets)?;
            self.note_gained_key(delivery, log, &mut checkpoint)?;
        }
        let stored = checkpoint.clone();
        let has_findings = checkpoint.cleanup.is_some() || checkpoint.stale_rows.is_some();
        let keeps_extra_rows =
            has_findings && (self.has_other_writers || self.is_merged(delivery, log, targets));
        if checkpoint.cleanup == Some(CleanupMode::Requested) && keeps_extra_rows {
            // The verification lists the extra rows, and only the user can tell which are stale.
            checkpoint.cleanup = None;
            checkpoint.stale_rows = None;
        }
        if checkpoint.cleanup == Some(CleanupMode::Automatic) {
            if self.shares_target(delivery, log, targets) {
                checkpoint.cleanup = None;
            } else if self.is_unwritten(&log.name) {
                // None of the target's rows is from this topic. Its first write looks for those of others.
                checkpoint.cleanup = None;
                checkpoint.stale_rows = None;
            } else if self.has_protected_sibling(log) {
                checkpoint.schedule_comparison();
            }
        }
        if checkpoint.cleanup.is_some()
            && let Some(outcome) = self.cleanups.advance(&self.job, log, &checkpoint)
        {
            checkpoint.stale_rows.take_if(|_| !outcome.has_extra_rows);
            checkpoint.may_have_foreign_rows = outcome.has_extra_rows;
            checkpoint.cleanup = None;
        }
        if checkpoint != stored {
            delivery.calls.ask_cluster(SinkCheckpoints::new(&self.job).put(&log.name, &checkpoint))?;
        }
        let error = self.cleanups.error(&log.name).map(|error| format!("; the last attempt failed: {error}"));
        let message = rules::stale_rows_message(&self.job, &log.name, &checkpoint, keeps_extra_rows);
        Ok(message.map(|message| message + &error.unwrap_or_default()))
    }

    /// Schedules a cleanup if keyed rows have followed keyless ones in the current epoch.
    fn note_gained_key(
        &mut self,
        delivery: &mut SinkDelivery,
        log: &TopicLog,
        checkpoint: &mut TopicCheckpoint,
    ) -> Result<(), TaskError> {
        let can_start = self.action == LossAction::Repair && checkpoint.cleanup.is_none();
        if !can_start || !has_gained_key(&self.partition_checkpoints(log, checkpoint)) {
            return Ok(());
        }
        checkpoint.stale_rows = Some("its table has gained a key".to_owned());
        checkpoint.schedule_cleanup();
        delivery.calls.ask_cluster(SinkCheckpoints::new(&self.job).put(&log.name, checkpoint))?;
        let first = self.assigned.get_mut(&TopicPartition::new(log.name.as_str(), 0));
        if let Some(first) = first.and_then(|assigned| assigned.checkpoint.as_mut()) {
            first.keys.keyless_ms = None;
        }
        Ok(())
    }

    /// Stores that the sink has written other topics to the same target, and no longer reads them.
    ///
    /// Each topic may have replaced rows of the other. A predecessor is therefore read again when the sink returns to
    /// it, and this topic too unless it was rewound after the edit. A first read does not suffice, because the
    /// documents of a predecessor may have higher versions.
    fn note_predecessors(
        &self,
        delivery: &mut SinkDelivery,
        log: &TopicLog,
        checkpoint: &mut TopicCheckpoint,
        targets: &TargetIds,
    ) -> Result<(), TaskError> {
        let mut own_targets = self.stored_targets(log, checkpoint);
        // An empty topic has no stored target.
        own_targets
            .extend(delivery.task.target().and_then(|target| targets.current(target, &log.name, None)));
        let predecessors = self.new_predecessors(checkpoint, &own_targets);
        let Some((first, _)) = predecessors.first_key_value() else { return Ok(()) };
        checkpoint.stale_rows = Some(format!("it was the target of topic {first}"));
        checkpoint.predecessors.extend(predecessors.keys().cloned());
        if self.action == LossAction::Repair {
            checkpoint.may_have_foreign_rows = true;
            checkpoint.schedule_cleanup();
            checkpoint.is_overwritten |=
                checkpoint.epoch.is_empty() || checkpoint.epoch_start_ms() < self.started_ms;
        }
        let checkpoints = SinkCheckpoints::new(&self.job);
        delivery.calls.ask_cluster(checkpoints.put(&log.name, checkpoint))?;
        for (name, mut predecessor) in predecessors {
            predecessor.is_overwritten = true;
            delivery.calls.ask_cluster(checkpoints.put(&name, &predecessor))?;
        }
        Ok(())
    }

    /// Returns the checkpoints of the predecessors that have not been noted yet, by topic.
    fn new_predecessors(
        &self,
        checkpoint: &TopicCheckpoint,
        targets: &[StoredTarget],
    ) -> BTreeMap<String, TopicCheckpoint> {
        let checkpoints = SinkCheckpoints::new(&self.job);
        let former_topics = self.former_topics.get_or_init(|| {
            let is_subscribed = subscription(&self.job.connector_config);
            let mut written = checkpoints.targets_by_topic();
            written.retain(|topic, _| !is_subscribed(topic));
            written
        });
        let mut predecessors = BTreeMap::new();
        for (topic, former_target) in former_topics {
            if targets.iter().any(|target| target.is_same(former_target))
                && let Some(stored) = checkpoints.topic(topic)
                && !(stored.is_overwritten && checkpoint.predecessors.contains(topic))
            {
                predecessors.insert(topic.clone(), stored);
            }
        }
        predecessors
    }

    /// Returns whether the sink has found rows of another writer when it wrote another topic to the same target.
    fn has_protected_sibling(&self, log: &TopicLog) -> bool {
        let checkpoints = SinkCheckpoints::new(&self.job);
        let written = self.own_targets.get_or_init(|| checkpoints.targets_by_topic());
        let Some(own_target) = written.get(&log.name) else { return false };
        let is_protected = |topic: &str| {
            checkpoints.topic(topic).is_some_and(|other| other.may_have_foreign_rows && !other.is_overwritten)
        };
        written.iter().any(|(topic, target)| {
            *topic != log.name && target.name == own_target.name && is_protected(topic)
        })
    }

    /// Returns whether the configuration declares other writers, or another sink has written to the target of a topic
    /// or to one that it had before.
    pub(super) fn shares_target(
        &self,
        delivery: &mut SinkDelivery,
        log: &TopicLog,
        targets: &TargetIds,
    ) -> bool {
        if self.has_other_writers {
            return true;
        }
        let Some(target) = delivery.task.target() else { return false };
        let stored = SinkCheckpoints::new(&self.job).partitions(log);
        let earlier = stored.into_iter().flat_map(|partition| [partition.target, partition.earlier_target]);
        let mut own = earlier.chain([targets.current(target, &log.name, None)]).flatten();
        own.any(|own| self.other_sinks(target).iter().any(|other| other.target.is_same(&own)))
    }

    /// Returns whether another sink writes another topic to the target of a topic.
    fn is_merged(&self, delivery: &mut SinkDelivery, log: &TopicLog, targets: &TargetIds) -> bool {
        let Some(target) = delivery.task.target() else { return false };
        let own: Vec<StoredTarget> = match targets.current(target, &log.name, None) {
            Some(current) => vec![current],
            // A task that has received no record may not know the name.
            None => SinkCheckpoints::new(&self.job).last_targets(log),
        };
        let mut others =
            self.other_sinks(target).iter().filter(|other| other.is_in_use && other.topic != log.name);
        others.any(|other| own.iter().any(|own| other.target.is_same(own)))
    }

    fn other_sinks(&self, target: &dyn SinkTarget) -> &[OtherSinkTarget] {
        self.targets_of_others.get_or_init(|| SinkCheckpoints::new(&self.job).targets_of_others(target))
    }
}
