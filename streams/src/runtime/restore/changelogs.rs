//! Finds the changelog of each store and looks up its offsets, which determine how far local state lags.
//!
//! Most changelogs are internal topics. A table may instead reuse its source topic, which is then restored
//! only up to the application's committed offset, because later records are still to be processed.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::{AdminError, BlockingAdmin, OffsetSpec, TopicPartition};

use crate::task_id::TaskId;
use crate::topology::Topology;

/// The changelog topics of a topology.
#[derive(Debug, Clone)]
pub(crate) struct Changelogs {
    /// The consumer group whose committed offsets bound the source changelogs.
    application_id: String,
    all: Vec<ChangelogTopic>,
    admin: BlockingAdmin,
}

#[derive(Debug, Clone)]
struct ChangelogTopic {
    topic: Arc<str>,
    store: usize,
    sub_topology: usize,
    is_source: bool,
}

/// The offset range of a changelog partition that must be restored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct LogRange {
    pub(super) start_offset: i64,
    pub(crate) end_offset: i64,
    /// The end of the log, which in a source topic follows the unprocessed records.
    pub(super) log_end_offset: i64,
    /// A checkpoint beyond this offset means that the topic was recreated or the application was reset.
    pub(super) max_valid_offset: i64,
}

impl LogRange {
    /// Returns the range of a source topic whose log is `start_offset..log_end_offset`.
    fn of_source(start_offset: i64, log_end_offset: i64, committed: i64) -> Self {
        let end_offset = committed.min(log_end_offset);
        // State may be slightly ahead if a rebalance prevented the offset commit.
        let max_valid_offset = if committed > start_offset { log_end_offset } else { start_offset };
        Self { start_offset, end_offset, log_end_offset, max_valid_offset }
    }
}

impl Changelogs {
    /// Finds the changelogs of a topology.
    pub(crate) fn new(topology: &Topology, application_id: &str, admin: BlockingAdmin) -> Self {
        let mut all = Vec::new();
        for (number, sub_topology) in topology.sub_topologies().iter().enumerate() {
            for store in &sub_topology.stores {
                let spec = &topology.stores()[*store];
                if spec.has_changelog() {
                    all.push(ChangelogTopic {
                        topic: spec.changelog_topic(application_id).into(),
                        store: *store,
                        sub_topology: number,
                        is_source: spec.source.is_some(),
                    });
                }
            }
        }
        Self { application_id: application_id.to_owned(), all, admin }
    }

    /// Returns whether the tasks of a sub-topology have state that can be restored.
    pub(crate) fn has_any(&self, sub_topology: usize) -> bool {
        self.all.iter().any(|changelog| changelog.sub_topology == sub_topology)
    }

    /// Returns the changelog of a store in a partition, and whether that is a source topic.
    pub(super) fn of_store(&self, store: usize, partition: i32) -> (TopicPartition, bool) {
        let changelog = self.all.iter().find(|changelog| changelog.store == store);
        let changelog = changelog.expect("only stores with a changelog are restored");
        (TopicPartition::new(Arc::clone(&changelog.topic), partition), changelog.is_source)
    }

    /// Returns the offset range to restore from a changelog partition.
    ///
    /// # Errors
    /// [`AdminError`] if the cluster does not respond.
    pub(super) fn range(&self, partition: &TopicPartition, is_source: bool) -> Result<LogRange, AdminError> {
        let committed =
            if is_source { self.committed(std::slice::from_ref(partition))?.remove(partition) } else { None };
        if is_source && committed.is_none() {
            // Nothing was processed yet. The topic may also have fewer partitions than there are tasks.
            return Ok(LogRange::default());
        }
        let offset = |spec| {
            let wanted = BTreeMap::from([(partition.clone(), spec)]);
            let results = self.admin.list_offsets(&wanted)?;
            let found = results.into_iter().next().map(|(_, result)| result).transpose()?.flatten();
            Ok::<i64, AdminError>(found.map_or(0, |found| found.offset))
        };
        let start_offset = offset(OffsetSpec::Earliest)?;
        let end_offset = offset(OffsetSpec::Latest)?;
        Ok(match committed {
            Some(committed) => LogRange::of_source(start_offset, end_offset, committed),
            None => LogRange {
                start_offset,
                end_offset,
                log_end_offset: end_offset,
                max_valid_offset: end_offset,
            },
        })
    }

    /// Returns the application's committed offsets, omitting partitions that have none.
    ///
    /// # Errors
    /// [`AdminError`] if the cluster does not respond.
    pub(crate) fn committed(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, AdminError> {
        let found = self.admin.list_group_offsets(&self.application_id, Some(partitions))?;
        Ok(found.into_iter().map(|(partition, next)| (partition, next.offset)).collect())
    }

    /// Returns the sum of the changelog end offsets of each of `tasks`, omitting tasks without changelogs.
    ///
    /// # Errors
    /// [`AdminError`] if the cluster does not respond.
    pub(crate) fn ends(
        &self,
        tasks: impl Iterator<Item = TaskId>,
    ) -> Result<BTreeMap<TaskId, i64>, AdminError> {
        let mut ends = BTreeMap::new();
        let mut owners = BTreeMap::new();
        let mut logs = BTreeMap::new();
        let mut sources = Vec::new();
        for task in tasks {
            for changelog in self.all.iter().filter(|changelog| changelog.sub_topology == task.sub_topology) {
                let partition = TopicPartition::new(Arc::clone(&changelog.topic), task.partition);
                if changelog.is_source {
                    sources.push(partition.clone());
                } else {
                    logs.insert(partition.clone(), OffsetSpec::Latest);
                }
                owners.insert(partition, task);
                ends.insert(task, 0);
            }
        }
        let mut found = if sources.is_empty() { BTreeMap::new() } else { self.committed(&sources)? };
        if !logs.is_empty() {
            let answers = self.admin.list_offsets(&logs)?.into_iter();
            found.extend(answers.filter_map(|(partition, end)| Some((partition, end.ok()??.offset))));
        }
        for (partition, end) in found {
            if let Some(task) = owners.get(&partition) {
                *ends.entry(*task).or_default() += end;
            }
        }
        Ok(ends)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_topic_restore_range_ends_at_the_committed_offset() {
        let range = LogRange::of_source(3, 20, 12);
        assert_eq!(
            range,
            LogRange { start_offset: 3, end_offset: 12, log_end_offset: 20, max_valid_offset: 20 }
        );
    }

    #[test]
    fn local_state_is_invalid_after_application_reset() {
        assert_eq!(LogRange::of_source(3, 20, 3).max_valid_offset, 3);
        assert_eq!(LogRange::of_source(0, 20, 0).max_valid_offset, 0);
    }
}
