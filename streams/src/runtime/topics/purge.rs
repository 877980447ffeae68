//! Deletes what was processed of repartition topics, which keep their records without limit of time.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use tidemill_client::{BlockingAdmin, TopicPartition};

/// See the module. Each thread deletes what its own tasks have committed.
pub(crate) struct Purge {
    admin: BlockingAdmin,
    topics: BTreeSet<String>,
    interval: Duration,
    due: Duration,
}

impl Purge {
    /// Makes a purge of `topics` that is due for the first time an interval after `now`.
    pub(crate) fn new(
        admin: BlockingAdmin,
        topics: BTreeSet<String>,
        interval: Duration,
        now: Duration,
    ) -> Self {
        Self { admin, topics, interval, due: now.saturating_add(interval) }
    }

    /// Deletes everything in front of the committed offsets, if it is time. What cannot be deleted now is deleted later.
    pub(crate) fn run(&mut self, now: Duration, committed: &HashMap<TopicPartition, i64>) {
        if now < self.due {
            return;
        }
        self.due = now.saturating_add(self.interval);
        let is_purged = |partition: &TopicPartition| self.topics.contains(&*partition.topic);
        let offsets: BTreeMap<TopicPartition, i64> = committed
            .iter()
            .filter(|(partition, _)| is_purged(partition))
            .map(|(partition, offset)| (partition.clone(), *offset))
            .collect();
        if offsets.is_empty() {
            return;
        }
        match self.admin.delete_records(&offsets) {
            Ok(results) => {
                for (partition, error) in
                    results.into_iter().filter_map(|(partition, result)| Some((partition, result.err()?)))
                {
                    tracing::debug!(%partition, %error, "committed records are not deleted for now");
                }
            }
            Err(error) => tracing::debug!(%error, "committed records are not deleted for now"),
        }
    }
}
