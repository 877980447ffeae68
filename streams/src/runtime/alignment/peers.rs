//! The progress of tasks on other threads and instances, exchanged through the metadata of committed offsets.

use std::collections::{BTreeMap, HashMap};

use tidemill_client::{BlockingConsumer, TopicPartition};
use tidemill_environment::Now;

use super::stage::{AlignedInput, task_inputs};
use super::{CAUGHT_UP, Tasks, is_live};
use crate::runtime::Task;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::task::partition_time;
use crate::task_id::TaskId;

/// How far a task may run ahead of a peer: to the end of the peer's step, and `ahead_ms` further.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Drift {
    pub(super) ahead_ms: i64,
    pub(super) step_ms: i64,
}

impl Drift {
    fn limit(self, frontier: i64) -> i64 {
        let step_ms = self.step_ms.max(1);
        frontier.saturating_add(step_ms - 1 - frontier.rem_euclid(step_ms)).saturating_add(self.ahead_ms)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct PeerProgress {
    /// The greatest event time that is committed.
    time_ms: i64,
    /// The event time of the next record.
    frontier: i64,
}

/// The last known progress of the partitions that other threads and instances process.
pub(super) struct Peers {
    drift: Drift,
    progress: HashMap<TopicPartition, PeerProgress>,
    /// The frontiers that this thread has committed.
    published: HashMap<TopicPartition, i64>,
}

impl Peers {
    pub(super) fn new(drift: Drift) -> Self {
        Self { drift, progress: HashMap::new(), published: HashMap::new() }
    }

    /// Returns the event time of a peer's next record. A peer that has not started holds everything back.
    pub(super) fn frontier(&self, partition: &TopicPartition) -> i64 {
        self.progress.get(partition).map_or(i64::MIN, |progress| progress.frontier)
    }

    /// Returns the greatest event time that a peer lets this thread process.
    pub(super) fn limit(&self, partition: &TopicPartition, is_idle: bool) -> i64 {
        match self.progress.get(partition) {
            None => i64::MIN,
            Some(PeerProgress { frontier: CAUGHT_UP, time_ms }) if !is_idle => self.drift.limit(*time_ms),
            Some(progress) => self.drift.limit(progress.frontier),
        }
    }

    /// Reads the committed progress of these partitions, and returns those that have advanced.
    pub(super) fn refresh(
        &mut self,
        partitions: &[TopicPartition],
        consumer: &BlockingConsumer,
    ) -> Result<Vec<TopicPartition>, ThreadError> {
        let mut advanced = Vec::new();
        if partitions.is_empty() {
            return Ok(advanced);
        }
        for (partition, committed) in consumer.committed(partitions).map_err(ThreadError::of_offsets)? {
            if committed.metadata.is_empty() {
                continue;
            }
            // An instance that does not align its tasks commits no frontier, and is not waited for.
            let frontier = partition_time::decode_frontier(&committed.metadata).unwrap_or(CAUGHT_UP);
            let progress = PeerProgress { time_ms: partition_time::decode(&committed.metadata), frontier };
            if self.progress.insert(partition.clone(), progress) != Some(progress) {
                advanced.push(partition);
            }
        }
        Ok(advanced)
    }

    /// Marks the tasks whose frontier differs from the committed one for the next commit, and returns whether there are any.
    pub(super) fn mark_outdated(
        &self,
        tasks: &mut Tasks,
        consumer: &BlockingConsumer,
        now: Now,
    ) -> Result<bool, ThreadError> {
        let mut any = false;
        for (id, task) in tasks {
            let is_outdated = |input: &AlignedInput<'_>| {
                input.lag.is_some()
                    && self.published.get(&input.partition) != Some(&public_frontier(input, now))
            };
            let outdated = task_inputs(*id, task, consumer).into_iter().filter(is_outdated);
            let outdated: Vec<_> =
                outdated.map(|input| (input.queue.next_offset(), input.partition)).collect();
            for (offset, partition) in outdated {
                if offset.is_none() {
                    // An empty partition needs an offset to carry its frontier.
                    let position = consumer.position(&partition).map_err(ThreadError::of_offsets)?;
                    task.push(&partition.topic, &[], position).map_err(ThreadError::Task)?;
                }
                task.require_commit();
                any = true;
            }
        }
        Ok(any)
    }

    /// Returns the frontiers of a task that is being committed.
    pub(super) fn publish(
        &mut self,
        id: TaskId,
        task: &Task,
        consumer: &BlockingConsumer,
        now: Now,
    ) -> BTreeMap<TopicPartition, i64> {
        let inputs =
            task_inputs(id, task, consumer).into_iter().filter(|input| input.queue.next_offset().is_some());
        let frontiers: BTreeMap<_, _> =
            inputs.map(|input| (input.partition.clone(), public_frontier(&input, now))).collect();
        self.published.extend(frontiers.clone());
        frontiers
    }

    pub(super) fn forget_published(&mut self) {
        self.published.clear();
    }
}

/// Live traffic counts as caught up, or its frontier would need a commit for every record.
fn public_frontier(input: &AlignedInput<'_>, now: Now) -> i64 {
    Some(input.frontier()).filter(|frontier| !is_live(*frontier, now)).unwrap_or(CAUGHT_UP)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_may_reach_the_end_of_the_peers_step_plus_the_drift() {
        let drift = Drift { ahead_ms: 5, step_ms: 60 };
        assert_eq!([0, 59, 60].map(|frontier| drift.limit(frontier)), [64, 64, 124]);
        assert_eq!(drift.limit(CAUGHT_UP), CAUGHT_UP);
    }
}
