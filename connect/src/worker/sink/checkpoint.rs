//! The worker's stored knowledge of the log and the target that a sink's offsets belong to.
//!
//! ```text
//! TOPIC     {"epoch":"","topic_id":"hM3..","stale_rows":null}
//! TOPIC/2   {"epoch":"","offset":42,"delivered_end":41,"caught_up_ms":1767225600000,"target":{"name":..,"id":..}}
//! TOPIC/repair   {"id":1767225600000,"requester":"user"}
//! ```
//!
//! The task that owns partition 0 writes the checkpoint of a topic. It starts a new epoch when the offsets have
//! become void. Each task then rewinds its partitions, and copies the epoch to their checkpoints. Anyone can
//! ask for an epoch with a repair request.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tidemill_client::TopicPartition;
use tidemill_client::retention::TopicLog;
use tidemill_connect_api::SinkTarget;

use super::input::subscription;
use super::key_changes::KeyUse;
use super::order_warnings::OrderWarnings;
use super::rules;
use crate::storage::TaskState;
use crate::storage::{OffsetTopic, StorageError};
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

/// The checkpoint of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TopicCheckpoint {
    /// Empty until the topic is first rewound.
    pub(super) epoch: String,
    pub(super) topic_id: Option<String>,
    /// The start of the first epoch of a recreated topic, in epoch milliseconds; 0 if it was never recreated.
    pub(super) recreated_ms: i64,
    /// When the sink first read the topic, in epoch milliseconds; 0 if that is unknown.
    pub(super) first_read_ms: i64,
    /// Why the target may have rows that the topic does not have.
    pub(super) stale_rows: Option<String>,
    /// The pending cleanup of those rows, which starts once the topic is read; `None` if they are only reported.
    pub(super) cleanup: Option<CleanupMode>,
    /// The digest of the [settings](super::row_settings) under which the target is written.
    pub(super) row_settings: Option<String>,
    /// The [address](tidemill_connect_api::SinkTarget::address) at which the target is written.
    pub(super) address: Option<String>,
    /// The [id](tidemill_connect_api::SinkTarget::system_id) of the system at that address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) system_id: Option<String>,
    /// Whether the target may have rows of another writer, which only a requested cleanup deletes.
    pub(super) may_have_foreign_rows: bool,
    /// Whether the task has acted on [`PartitionCheckpoint::has_found_rows`].
    pub(super) has_noted_earlier_rows: bool,
    /// Whether the rows of this topic may be gone, because the sink has written another one to the target instead, or
    /// has repaired the target without it.
    pub(super) is_overwritten: bool,
    /// The topics that the sink has written to the same target before this one, once they are noted in `stale_rows`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) predecessors: BTreeSet<String>,
    /// The last repair request that has started an epoch.
    pub(super) repair_id: i64,
    /// The last [`lost_deletes_ms`](tidemill_client::retention::CompleteMarks::lost_deletes_ms) that the sink has seen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) lost_deletes_ms: Option<i64>,
}

impl TopicCheckpoint {
    /// Returns the start of the epoch in epoch milliseconds, which is the first read if the topic was never rewound.
    pub(super) fn epoch_start_ms(&self) -> i64 {
        self.epoch.parse().unwrap_or(self.first_read_ms)
    }

    /// Returns whether the target is certainly in another system than `target`. One system can have several addresses,
    /// and an upgrade can change its id, so both must differ.
    fn is_in_other_system(&self, target: &dyn SinkTarget) -> bool {
        let has_other_id =
            self.system_id.as_ref().zip(target.system_id()).is_some_and(|(own, other)| *own != other);
        has_other_id && self.address != target.address()
    }

    /// Schedules an unrequested cleanup. It only compares if the target may have rows of another writer.
    pub(super) fn schedule_cleanup(&mut self) {
        let mode = if self.may_have_foreign_rows { CleanupMode::Compare } else { CleanupMode::Automatic };
        self.cleanup = self.cleanup.filter(|pending| *pending == CleanupMode::Requested).or(Some(mode));
    }

    /// Schedules a comparison. Until one finds no extra rows, unrequested cleanups delete none.
    pub(super) fn schedule_comparison(&mut self) {
        self.may_have_foreign_rows = true;
        self.cleanup = Some(CleanupMode::Compare);
    }
}

/// The modes of a cleanup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum CleanupMode {
    /// It deletes nothing, because the rows may be those of another writer. The report ends if there are none.
    Compare,
    /// It deletes the extra rows, unless it finds that the target may have another writer.
    Automatic,
    /// It deletes them, because the user has asked for that.
    Requested,
}

/// Who has asked for the repair of a target.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::worker) enum RepairRequester {
    #[default]
    User,
    /// A task that has missed records.
    Task,
    /// A task whose target system was restored to a state of an earlier epoch.
    RestoredTarget,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct RepairRequest {
    pub(super) id: i64,
    pub(super) requester: RepairRequester,
}

/// A target to which another sink has written a topic.
pub(super) struct OtherSinkTarget {
    pub(super) topic: String,
    pub(super) target: StoredTarget,
    /// Whether the sink still reads the topic, and this is the last target of one of its partitions.
    pub(super) is_in_use: bool,
}

/// The stored checkpoints of a sink.
pub(in crate::worker) struct SinkCheckpoints<'a>(&'a TaskJob);

impl<'a> SinkCheckpoints<'a> {
    pub(in crate::worker) fn new(job: &'a TaskJob) -> Self {
        Self(job)
    }

    fn get<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        self.0.shared.offsets.checkpoint(&self.0.id.connector, name)
    }

    pub(super) fn topic(&self, topic: &str) -> Option<TopicCheckpoint> {
        self.get(topic)
    }

    pub(super) fn partition(&self, topic: &str, partition: i32) -> Option<PartitionCheckpoint> {
        self.get(&partition_name(topic, partition))
    }

    pub(super) async fn put(
        &self,
        name: &str,
        checkpoint: &(impl Serialize + Sync),
    ) -> Result<(), TaskError> {
        let offsets = &self.0.shared.offsets;
        Ok(offsets.put(vec![offsets.checkpoint_entry(&self.0.id.connector, name, checkpoint)]).await?)
    }

    /// Returns the checkpoints of a topic's partitions, of any epoch.
    pub(super) fn partitions(&self, log: &TopicLog) -> Vec<PartitionCheckpoint> {
        log.offsets.keys().filter_map(|partition| self.partition(&log.name, *partition)).collect()
    }

    /// Returns whether the sink has begun to read a topic.
    pub(super) fn has_read(&self, log: &TopicLog) -> bool {
        !self.partitions(log).is_empty()
    }

    /// Returns the last target of each partition of a topic that has one.
    pub(super) fn last_targets(&self, log: &TopicLog) -> Vec<StoredTarget> {
        self.partitions(log).iter().filter_map(PartitionCheckpoint::last_target).collect()
    }

    /// Returns the name of the target that the sink has last written a topic to.
    pub(in crate::worker) fn last_target_name(&self, log: &TopicLog) -> Option<String> {
        self.last_targets(log).into_iter().map(|target| target.name).find(|name| !name.is_empty())
    }

    /// Returns the targets that the other connectors of the cluster have written to in the system of `own`.
    pub(super) fn targets_of_others(&self, own: &dyn SinkTarget) -> Vec<OtherSinkTarget> {
        let TaskJob { id, shared, .. } = self.0;
        let mut targets = Vec::new();
        for other in shared.configs.names().iter().filter(|name| **name != id.connector) {
            let Some(connector) = shared.configs.get(other) else { continue };
            let is_subscribed = subscription(&connector.config);
            for name in shared.offsets.checkpoint_names(other) {
                let Some((topic, _)) = name.split_once('/') else { continue };
                let Some(checkpoint) = shared.offsets.checkpoint::<PartitionCheckpoint>(other, &name) else {
                    continue;
                };
                let written = shared.offsets.checkpoint::<TopicCheckpoint>(other, topic);
                if written.is_some_and(|written| written.is_in_other_system(own)) {
                    continue;
                }
                let used = |target, is_in_use| OtherSinkTarget { topic: topic.to_owned(), target, is_in_use };
                targets.extend(checkpoint.last_target().map(|target| used(target, is_subscribed(topic))));
                targets.extend(checkpoint.earlier_target.map(|target| used(target, false)));
            }
        }
        targets
    }

    /// Returns a target of each topic that the sink has ever written.
    pub(super) fn targets_by_topic(&self) -> BTreeMap<String, StoredTarget> {
        let names = self.0.shared.offsets.checkpoint_names(&self.0.id.connector);
        let target = |name: &String| {
            let (topic, _) = name.split_once('/')?;
            Some((topic.to_owned(), self.get::<PartitionCheckpoint>(name)?.last_target()?))
        };
        names.iter().filter_map(target).collect()
    }

    /// Stores that a target has no rows but those of `topics`, so that none of the sink's other topics is in it.
    pub(in crate::worker) async fn note_only_topics(
        &self,
        target: &str,
        topics: &[String],
    ) -> Result<(), TaskError> {
        for (topic, written) in self.targets_by_topic() {
            if written.name == target
                && !topics.contains(&topic)
                && let Some(mut checkpoint) = self.topic(&topic).filter(|stored| !stored.is_overwritten)
            {
                checkpoint.is_overwritten = true;
                self.put(&topic, &checkpoint).await?;
            }
        }
        Ok(())
    }

    /// Returns the request for a repair that has not begun.
    pub(super) fn pending_repair(&self, topic: &str) -> Option<RepairRequest> {
        let request: RepairRequest = self.get(&format!("{topic}/repair"))?;
        (request.id != self.topic(topic).unwrap_or_default().repair_id).then_some(request)
    }

    /// Asks the tasks to read a topic again, and then to delete the extra rows of its target.
    pub(in crate::worker) async fn request_repair(
        &self,
        topic: &str,
        requester: RepairRequester,
    ) -> Result<(), TaskError> {
        if self
            .pending_repair(topic)
            .is_some_and(|pending| [requester, RepairRequester::User].contains(&pending.requester))
        {
            return Ok(());
        }
        let request = RepairRequest { id: self.0.shared.clock.now().wall_ms, requester };
        self.put(&format!("{topic}/repair"), &request).await
    }

    pub(in crate::worker) fn is_repairing(&self, topic: &str) -> bool {
        self.pending_repair(topic).is_some() || self.topic(topic).is_some_and(|topic| topic.cleanup.is_some())
    }

    /// Returns whether the sink's status says that the target of a topic may be wrong.
    pub(in crate::worker) fn is_reported(&self, topic: &str) -> bool {
        let mut partitions = (0..).map_while(|partition| self.partition(topic, partition));
        self.topic(topic).is_some_and(|topic| topic.stale_rows.is_some())
            || partitions.any(|partition| partition.skipped.is_some())
            || self.is_stopped(topic)
    }

    /// Returns whether the status of a task says that it has stopped, or that it has stopped reading a topic.
    pub(in crate::worker) fn is_stopped(&self, topic: &str) -> bool {
        let TaskJob { id, shared, .. } = self.0;
        let tasks = shared.configs.get(&id.connector).map_or(0, |connector| connector.tasks.len());
        (0..tasks).map(|task| shared.statuses.get(&id.connector, Some(task))).any(|status| {
            let has_ended = status.state == TaskState::Failed
                && !status.trace.as_deref().is_some_and(|trace| trace.starts_with(rules::STOPPED));
            let mut messages = status
                .trace
                .iter()
                .flat_map(|trace| trace.lines())
                .chain(status.warnings.iter().map(String::as_str));
            has_ended || messages.any(|message| message.starts_with(&format!("{}{topic},", rules::STOPPED)))
        })
    }

    /// Returns the number of offsets in a log that the sink has yet to write in its current epoch.
    pub(in crate::worker) fn unwritten(&self, log: &TopicLog) -> i64 {
        let epoch = self.topic(&log.name).unwrap_or_default().epoch;
        let unwritten = |(partition, range): (&i32, &Range<i64>)| {
            let checkpoint =
                self.partition(&log.name, *partition).filter(|checkpoint| checkpoint.epoch == epoch);
            (range.end - checkpoint.map_or(range.start, |checkpoint| checkpoint.offset)).max(0)
        };
        log.offsets.iter().map(unwritten).sum()
    }
}

/// The checkpoint of a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct PartitionCheckpoint {
    pub(super) epoch: String,
    /// The consumer's position.
    pub(super) offset: i64,
    /// The offset after the last record that reached the connector. Up to `offset`, only transaction markers and
    /// filtered records follow.
    pub(super) delivered_end: i64,
    /// See [`ReadPosition::caught_up_ms`](tidemill_client::retention::ReadPosition::caught_up_ms).
    pub(super) caught_up_ms: i64,
    pub(super) target: Option<StoredTarget>,
    /// The target of the previous epoch, by which other sinks recognise that they share it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) earlier_target: Option<StoredTarget>,
    /// Whether records after `offset` may have reached a target whose identity is not stored yet.
    pub(super) is_first_write: bool,
    /// Whether records have reached the connector in an earlier epoch.
    pub(super) was_written: bool,
    /// Whether the target had rows when the sink wrote the topic's first record, from this partition.
    pub(super) has_found_rows: bool,
    /// The message about a gap that the sink has skipped on request, or a record that its target has rejected.
    pub(super) skipped: Option<String>,
    pub(super) keys: KeyUse,
    #[serde(skip_serializing_if = "OrderWarnings::is_empty")]
    pub(super) order_warnings: OrderWarnings,
    /// The position from which the sink has stored its offsets in the target system; `None` if it stores none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) stored_from: Option<i64>,
    /// Whether the target system has stored an offset with the epoch.
    pub(super) is_epoch_stored: bool,
}

/// A table or index that has received records. An empty name or id is unknown, and equals that of no target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredTarget {
    pub(super) name: String,
    pub(super) id: String,
}

impl StoredTarget {
    /// Returns whether two sinks mean the same target. One may name it with its schema, and the other without.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        let is_named_alike = self.name.ends_with(&other.name) || other.name.ends_with(&self.name);
        !self.id.is_empty() && self.id == other.id && is_named_alike
    }
}

impl PartitionCheckpoint {
    /// Returns whether no record of the partition has ever reached the connector.
    pub(super) fn is_unwritten(&self) -> bool {
        !self.was_written && self.delivered_end == 0 && !self.is_first_write && self.target.is_none()
    }

    /// Returns whether the position is after a record that has reached the connector in this epoch.
    pub(super) fn is_past_start(&self, log_start: i64) -> bool {
        self.offset.min(self.delivered_end) > self.stored_from.unwrap_or(log_start)
    }

    /// Returns the target that has last received records, in any epoch.
    pub(super) fn last_target(&self) -> Option<StoredTarget> {
        self.target.as_ref().or(self.earlier_target.as_ref()).cloned()
    }

    /// Returns the position that is equivalent to a committed offset.
    ///
    /// A committed offset stops before trailing markers and filtered records, whose expiry is no loss.
    pub(super) fn position(&self, committed: i64) -> i64 {
        if (self.delivered_end..self.offset).contains(&committed) { self.offset } else { committed }
    }

    /// Returns the position from which the sink has stored its offsets in the target system, if it has stored any.
    pub(super) fn first_stored(&self) -> Option<i64> {
        self.stored_from.filter(|from| *from < self.delivered_end)
    }

    /// Like [`Self::first_stored`], but also for a task that has ended between its first write and its next checkpoint.
    pub(super) fn first_maybe_stored(&self) -> Option<i64> {
        if self.is_first_write { self.stored_from } else { self.first_stored() }
    }

    /// Returns the position of a sink that has `stored` in its target system; `None` for that of its group.
    ///
    /// A target that was restored from a backup has an earlier offset, or none if the backup precedes the first write.
    /// It is then only known to have been caught up when the sink first read the topic.
    pub(super) fn restore(&mut self, stored: Option<i64>, topic: &TopicCheckpoint) -> Option<i64> {
        let position = stored.or(self.first_stored())?;
        if self.position(position) < self.offset {
            self.caught_up_ms = self.caught_up_ms.min(topic.first_read_ms);
        }
        Some(position)
    }
}

/// Returns the name of a partition's checkpoint. No topic name contains a slash.
pub(super) fn partition_name(topic: &str, partition: i32) -> String {
    format!("{topic}/{partition}")
}

/// Makes a stopped sink resume at the offsets that the user has set for the `altered` partitions. Without a list,
/// all offsets were reset.
pub(in crate::worker) async fn accept_offsets(
    offsets: &OffsetTopic,
    connector: &str,
    altered: Option<&[TopicPartition]>,
) -> Result<(), StorageError> {
    let is_void = |name: &str| {
        let topic = name.split('/').next().unwrap_or(name);
        altered.is_none_or(|altered| altered.iter().any(|partition| *partition.topic == *topic))
    };
    // Rows of another writer stay protected. After an altered offset there is no first write that would look for them,
    // so the target counts as having some, and keeps its report.
    let stored = |topic: &str| offsets.checkpoint::<TopicCheckpoint>(connector, topic).unwrap_or_default();
    let protected: BTreeSet<String> = match altered {
        Some(altered) => altered.iter().map(|partition| partition.topic.to_string()).collect(),
        None => offsets
            .checkpoint_names(connector)
            .into_iter()
            .filter(|name| stored(name).may_have_foreign_rows)
            .collect(),
    };
    let mut entries = Vec::new();
    for topic in &protected {
        let stale_rows = stored(topic).stale_rows.filter(|_| altered.is_some());
        let checkpoint =
            TopicCheckpoint { may_have_foreign_rows: true, stale_rows, ..TopicCheckpoint::default() };
        entries.push(offsets.checkpoint_entry(connector, topic, &checkpoint));
    }
    offsets.put(entries).await?;
    offsets.delete_checkpoints(connector, |name| is_void(name) && !protected.contains(name)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_consumed_records_move_a_partition_past_its_start() {
        let checkpoint = |offset, delivered_end| PartitionCheckpoint {
            offset,
            delivered_end,
            stored_from: Some(5),
            ..Default::default()
        };
        assert!(!checkpoint(5, 9).is_past_start(5), "the first write has failed");
        assert!(!checkpoint(9, 0).is_past_start(5), "all records were filtered");
        assert!(checkpoint(9, 9).is_past_start(9), "the consumed records have expired");
    }

    #[test]
    fn a_committed_offset_advances_only_over_undelivered_offsets() {
        let checkpoint = PartitionCheckpoint { offset: 12, delivered_end: 10, ..Default::default() };
        assert_eq!([9, 10, 11, 12, 13].map(|offset| checkpoint.position(offset)), [9, 12, 12, 12, 13]);
    }
}
