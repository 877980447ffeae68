//! Estimates when records were last appended to the partitions of a reader that waits for a cut.
//!
//! A record that is much later than the last cut of its connector has another writer. A waiting reader stops fetching, so it
//! also compares end offsets: a partition that has grown has a record from after the earlier lookup.

use std::collections::BTreeMap;

use tidemill_client::TopicPartition;

use crate::follower::{CutFollower, SyncTicket};

/// The times of the last known records, in epoch milliseconds.
type PartitionTimes = BTreeMap<TopicPartition, i64>;

/// The timestamps of the latest records in the partitions of one reader.
#[derive(Debug, Default)]
pub struct AppendTimes {
    current: PartitionTimes,
    /// The times as of a sync that is not complete yet, and as of the last complete one.
    requested: Option<(SyncTicket, PartitionTimes)>,
    synced: PartitionTimes,
    /// The last end offsets, and when they were looked up.
    ends: BTreeMap<TopicPartition, i64>,
    ends_ms: i64,
}

impl AppendTimes {
    /// Notes the timestamp of a fetched record.
    pub fn note_record(&mut self, partition: &TopicPartition, time_ms: i64) {
        let latest = self.current.entry(partition.clone()).or_insert(time_ms);
        *latest = time_ms.max(*latest);
    }

    /// Notes the current end offsets of some partitions.
    pub fn note_ends(&mut self, ends: BTreeMap<TopicPartition, i64>, now_ms: i64) {
        for (partition, end) in &ends {
            if self.ends.get(partition).is_some_and(|earlier| earlier < end) {
                self.note_record(partition, self.ends_ms);
            }
        }
        self.ends = ends;
        self.ends_ms = now_ms;
    }

    /// Requests a sync. The times so far count once it is complete, because the cuts before them have been read then.
    pub fn request_sync(&mut self, follower: &CutFollower) {
        self.requested = Some((follower.request_sync(), self.current.clone()));
    }

    /// Returns what [`complete_sync`](Self::complete_sync) would.
    #[must_use]
    pub fn is_sync_complete(&self, follower: &CutFollower) -> bool {
        self.requested.as_ref().is_some_and(|(ticket, _)| follower.is_synced(*ticket))
    }

    /// Returns whether a requested sync has completed since the last call.
    pub fn complete_sync(&mut self, follower: &CutFollower) -> bool {
        let completed = self.requested.take_if(|(ticket, _)| follower.is_synced(*ticket));
        completed.map(|(_, times)| self.synced = times).is_some()
    }

    /// Returns whether [`complete_sync`](Self::complete_sync) has yet to report a requested sync.
    #[must_use]
    pub fn awaits_sync(&self) -> bool {
        self.requested.is_some()
    }

    /// Returns the value for [`ReadPartition::record_ms`](crate::ReadPartition::record_ms).
    #[must_use]
    pub fn synced_ms(&self, partition: &TopicPartition) -> i64 {
        self.synced.get(partition).copied().unwrap_or(-1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_that_has_grown_has_a_record_after_the_earlier_lookup() {
        let [growing, idle] = [0, 1].map(|number| TopicPartition::new("t", number));
        let mut times = AppendTimes::default();
        times.note_ends([(growing.clone(), 5), (idle.clone(), 5)].into(), 100);
        times.note_ends([(growing.clone(), 6), (idle, 5)].into(), 200);
        assert_eq!(times.current, [(growing, 100)].into());
    }
}
