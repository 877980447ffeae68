//! Tells a sink task how far it has read its partitions, which settles the records that its target has rejected.

use std::collections::BTreeMap;

use tidemill_client::BlockingConsumer;
use tidemill_client::retention::TopicLog;

use super::delivery::SinkDelivery;
use super::partition::PartitionPhase;
use super::positions::SinkPositions;
use super::rules;
use crate::worker::task_error::TaskError;

impl SinkPositions {
    /// Tells the task its positions, and lets it write the records that have waited for them. `logs` must have been described
    /// after the last flush.
    pub(super) fn tell_progress(
        &mut self,
        delivery: &mut SinkDelivery,
        consumer: &BlockingConsumer,
        logs: &BTreeMap<String, TopicLog>,
    ) -> Result<(), TaskError> {
        let mut has_rejection = false;
        for (partition, assigned) in &mut self.assigned {
            let log = logs.get(&*partition.topic).filter(|_| assigned.phase == PartitionPhase::Reading);
            let Some((log, checkpoint)) = log.zip(assigned.checkpoint.as_mut()) else { continue };
            let position = consumer.position(partition).map_err(TaskError::Seek)?;
            if let Some(cause) =
                delivery.note_progress(partition, position, log.range(partition.partition).end)
            {
                checkpoint
                    .skipped
                    .get_or_insert_with(|| rules::rejection_message(&self.job, &log.name, &cause));
                has_rejection = true;
            }
        }
        if has_rejection {
            // The flush commits the offset of the rejected record.
            self.store_checkpoints(delivery)?;
        }
        delivery.flush(consumer)
    }
}
