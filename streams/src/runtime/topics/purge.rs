//! Deletes processed records from repartition topics, which have unlimited retention.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use tidemill_client::{BlockingAdmin, TopicPartition};

/// The purge schedule of one thread, which deletes only records that its own tasks have committed.
pub(crate) struct Purge {
    admin: BlockingAdmin,
    topics: BTreeSet<String>,
    interval: Duration,
    due: Duration,
}

impl Purge {
    /// Creates a purge of `topics` that is due for the first time an interval after `now`.
    pub(crate) fn new(
        admin: BlockingAdmin,
        topics: BTreeSet<String>,
        interval: Duration,
        now: Duration,
    ) -> Self {
        Self { admin, topics, interval, due: now.saturating_add(interval) }
    }

    /// Deletes the records before the committed offsets if a purge is due. Failures are retried at the next
    /// purge.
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
                    tracing::debug!(%partition, %error, "cannot purge repartition records; will retry");
                }
            }
            Err(error) => tracing::debug!(%error, "cannot purge repartition records; will retry"),
        }
    }
}
