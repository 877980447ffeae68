//! Loads, looks up and stores the checkpoints of a sink task's partitions.

use std::sync::Arc;
use std::time::Duration;

use tidemill_client::TopicPartition;
use tidemill_client::retention::TopicLog;
use tidemill_connect_api::{Record, TargetName};

use super::checkpoint::{
    PartitionCheckpoint, SinkCheckpoints, StoredTarget, TopicCheckpoint, partition_name,
};
use super::delivery::SinkDelivery;
use super::key_changes::KeyUse;
use super::new_topics::renew_preview;
use super::positions::SinkPositions;
use super::rules::LossAction;
use super::shared_targets::check_other_writers;
use super::targets::TargetIds;
use crate::transforms::Routing;
use crate::worker::task_error::TaskError;

impl SinkPositions {
    /// Returns the current checkpoint of a partition of this task, or the stored one of another task.
    pub(super) fn partition_checkpoint(&self, topic: &str, partition: i32) -> Option<PartitionCheckpoint> {
        match self.assigned.get(&TopicPartition::new(topic, partition)) {
            Some(assigned) => assigned.checkpoint.clone(),
            None => SinkCheckpoints::new(&self.job).partition(topic, partition),
        }
    }

    /// Returns the checkpoints of a topic's partitions in its current epoch.
    pub(super) fn partition_checkpoints(
        &self,
        log: &TopicLog,
        topic: &TopicCheckpoint,
    ) -> Vec<PartitionCheckpoint> {
        let checkpoint = |partition: &i32| self.partition_checkpoint(&log.name, *partition);
        log.offsets.keys().filter_map(checkpoint).filter(|partition| partition.epoch == topic.epoch).collect()
    }

    /// Returns the targets that the partitions of a topic have written to in its current epoch.
    pub(super) fn stored_targets(&self, log: &TopicLog, topic: &TopicCheckpoint) -> Vec<StoredTarget> {
        let current = self.partition_checkpoints(log, topic).into_iter();
        let mut targets: Vec<StoredTarget> = current.filter_map(|partition| partition.target).collect();
        targets.dedup();
        targets
    }

    pub(super) fn is_past_start(&self, log: &TopicLog, topic: &TopicCheckpoint) -> bool {
        log.offsets.keys().any(|partition| {
            let start = log.range(*partition).start;
            self.partition_checkpoint(&log.name, *partition)
                .is_some_and(|read| read.epoch == topic.epoch && read.is_past_start(start))
        })
    }

    pub(super) fn load_checkpoints(&mut self, delivery: &SinkDelivery) -> Result<(), TaskError> {
        if !self.has_new_partitions {
            return Ok(());
        }
        let offsets = &self.job.shared.offsets;
        // Another worker may have owned the partitions.
        delivery.calls.ask_cluster(async { Ok(offsets.catch_up().await?) })?;
        for (partition, assigned) in
            self.assigned.iter_mut().filter(|(_, assigned)| assigned.checkpoint.is_none())
        {
            let name = partition_name(&partition.topic, partition.partition);
            assigned.stored = offsets.checkpoint(&self.job.id.connector, &name);
            assigned.checkpoint.clone_from(&assigned.stored);
        }
        self.has_new_partitions = false;
        Ok(())
    }

    /// Notes that records are about to reach the connector.
    ///
    /// A connector can commit offsets together with its records, and checkpoints are stored only at the next check.
    /// The checkpoint is therefore stored before records that create the target, find rows in it, change the use
    /// of keys, or cause a warning.
    pub(super) fn prepare_delivery(
        &mut self,
        delivery: &mut SinkDelivery,
        partition: &TopicPartition,
        records: &[Record],
    ) -> Result<(), TaskError> {
        let Some(origin) = records.last().and_then(|record| record.origin.as_ref()) else { return Ok(()) };
        self.shared_targets.check(&partition.topic, records)?;
        if self.has_other_writers {
            check_other_writers(delivery, &partition.topic, records)?;
        }
        renew_preview(&self.job, &self.inspector, delivery, &partition.topic, records)?;
        let keys = if self.action == LossAction::Repair { KeyUse::of(records) } else { KeyUse::default() };
        let topic_keyless_ms = self.keyless_ms(partition);
        let has_target = self.routing != Routing::ByRecord && delivery.task.target().is_some();
        let has_found_rows = self.finds_earlier_rows(delivery, partition, records)?;
        let warning =
            delivery.task.target().and_then(|target| target.order_warning(&partition.topic, records));
        let Some(assigned) = self.assigned.get_mut(partition) else { return Ok(()) };
        let Some(checkpoint) = &mut assigned.checkpoint else { return Ok(()) };
        let earlier = assigned.stored.as_ref().unwrap_or(checkpoint);
        let mut ahead = earlier.clone();
        if has_target && checkpoint.target.is_none() && checkpoint.delivered_end == 0 {
            checkpoint.is_first_write = true;
            checkpoint.has_found_rows |= has_found_rows;
            // The identity of the target must be read before anyone can drop it.
            self.next_check = Duration::ZERO;
        }
        checkpoint.delivered_end = origin.offset + 1;
        checkpoint.keys.extend(keys);
        checkpoint.order_warnings.note(warning);
        if checkpoint.is_first_write == ahead.is_first_write
            && checkpoint.order_warnings == ahead.order_warnings
            && !checkpoint.keys.affects_key_detection(ahead.keys, topic_keyless_ms)
        {
            return Ok(());
        }
        ahead.is_first_write = checkpoint.is_first_write;
        ahead.has_found_rows = checkpoint.has_found_rows;
        ahead.keys = checkpoint.keys;
        ahead.order_warnings.clone_from(&checkpoint.order_warnings);
        let name = partition_name(&partition.topic, partition.partition);
        delivery.calls.ask_cluster(SinkCheckpoints::new(&self.job).put(&name, &ahead))?;
        assigned.stored = Some(ahead);
        Ok(())
    }

    /// Returns the time of the last keyless row in the topic of a partition. A source writes these rows to partition 0.
    fn keyless_ms(&self, partition: &TopicPartition) -> Option<i64> {
        if self.action != LossAction::Repair {
            return None;
        }
        match self.assigned.get(&TopicPartition { topic: Arc::clone(&partition.topic), partition: 0 }) {
            Some(first) => first.checkpoint.as_ref()?.keys.keyless_ms,
            None => SinkCheckpoints::new(&self.job).partition(&partition.topic, 0)?.keys.keyless_ms,
        }
    }

    /// Stores the identity of the targets that were created since the last check, before their partitions are revoked.
    pub(super) fn store_new_targets(&mut self, delivery: &mut SinkDelivery) -> Result<(), TaskError> {
        /// An outage must not keep the task from stopping.
        const LIMIT: Duration = Duration::from_secs(2);
        if delivery.calls.is_abandoned() {
            return Ok(());
        }
        for (partition, assigned) in &mut self.assigned {
            // The stop may have interrupted the check that identified the target, before that was stored.
            let is_unidentified = assigned.stored.as_ref().is_some_and(|stored| stored.is_first_write);
            let checkpoint = assigned.checkpoint.as_mut().filter(|_| is_unidentified);
            let name = delivery.task.target().map(|target| target.name(&partition.topic));
            let (Some(checkpoint), Some(TargetName::One(name))) = (checkpoint, name) else { continue };
            if checkpoint.is_first_write {
                let targets = TargetIds::look_up(delivery, vec![name])?;
                let target =
                    delivery.task.target().and_then(|target| targets.current(target, &partition.topic, None));
                if target.is_none() || checkpoint.delivered_end == 0 {
                    continue;
                }
                checkpoint.target = target;
                checkpoint.is_first_write = false;
            }
            let checkpoints = SinkCheckpoints::new(&self.job);
            let name = partition_name(&partition.topic, partition.partition);
            let written = delivery
                .calls
                .wait(async { tokio::time::timeout(LIMIT, checkpoints.put(&name, checkpoint)).await });
            written.map_err(|_| TaskError::ClusterTimeout { limit: LIMIT })??;
            assigned.stored = Some(checkpoint.clone());
        }
        Ok(())
    }

    pub(super) fn store_checkpoints(&mut self, delivery: &SinkDelivery) -> Result<(), TaskError> {
        let offsets = &self.job.shared.offsets;
        let mut entries = Vec::new();
        for (partition, assigned) in self.assigned.iter().filter(|(_, assigned)| assigned.is_worth_storing())
        {
            let name = partition_name(&partition.topic, partition.partition);
            entries.push(offsets.checkpoint_entry(&self.job.id.connector, &name, &assigned.checkpoint));
        }
        if entries.is_empty() || delivery.calls.is_abandoned() {
            return Ok(());
        }
        delivery.calls.ask_cluster(async { Ok(offsets.write(entries).await?) })?;
        for assigned in self.assigned.values_mut().filter(|assigned| assigned.is_worth_storing()) {
            assigned.stored.clone_from(&assigned.checkpoint);
        }
        Ok(())
    }
}
