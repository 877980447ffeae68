//! Loads and stores the checkpoints of a sink task's partitions.

use std::time::Duration;

use tidemill_connect_api::TargetName;

use super::checkpoint::partition_name;
use super::delivery::Delivery;
use super::positions::Positions;
use super::targets::TargetIds;
use crate::transforms::Routing;
use crate::worker::task_error::TaskError;

impl Positions {
    pub(super) fn load_checkpoints(&mut self, delivery: &Delivery) -> Result<(), TaskError> {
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

    /// Stores the identity of the targets that were created since the last check, before the task ends.
    pub(super) fn store_new_targets(&mut self, delivery: &mut Delivery) -> Result<(), TaskError> {
        /// An outage must not keep the task from stopping.
        const LIMIT: Duration = Duration::from_secs(2);
        if self.routing == Routing::ByRecord || delivery.calls.is_abandoned() {
            return Ok(());
        }
        for (partition, assigned) in &mut self.assigned {
            let stored = assigned.stored.as_ref();
            let is_new = stored.is_none_or(|stored| stored.target.is_none() && stored.delivered_end == 0);
            let checkpoint =
                assigned.checkpoint.as_mut().filter(|checkpoint| is_new && checkpoint.delivered_end > 0);
            let name = delivery.task.target().map(|target| target.name(&partition.topic));
            let (Some(checkpoint), Some(TargetName::One(name))) = (checkpoint, name) else { continue };
            let targets = TargetIds::look_up(delivery, vec![name])?;
            checkpoint.target =
                delivery.task.target().and_then(|target| targets.current(target, &partition.topic, None));
            let offsets = &self.job.shared.offsets;
            let entry = offsets.checkpoint_entry(
                &self.job.id.connector,
                &partition_name(&partition.topic, partition.partition),
                checkpoint,
            );
            let written =
                delivery.calls.wait(async { tokio::time::timeout(LIMIT, offsets.write(vec![entry])).await });
            written.map_err(|_| TaskError::ClusterTimeout { limit: LIMIT })??;
        }
        Ok(())
    }

    pub(super) fn store_checkpoints(&mut self, delivery: &Delivery) -> Result<(), TaskError> {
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
