//! The topics that stores are restored from, and where they end: that says how far state is behind.
//!
//! Most are changelogs of the application's own. That of a table may be the topic it is read from; such a one counts up to the
//! offset that the application has committed, because what comes behind is still to be processed.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::{AdminError, BlockingAdmin, OffsetSpec, TopicPartition};

use crate::task_id::TaskId;
use crate::topology::Topology;

/// See the module.
#[derive(Debug, Clone)]
pub(crate) struct Changelogs {
    /// The name of the group whose offsets count.
    application_id: String,
    all: Vec<Changelog>,
    admin: BlockingAdmin,
}

#[derive(Debug, Clone)]
struct Changelog {
    topic: Arc<str>,
    store: usize,
    sub_topology: usize,
    is_source: bool,
}

/// What of a partition belongs to the state of its task.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct LogRange {
    pub(super) start_offset: i64,
    pub(crate) end_offset: i64,
    /// State that claims to reflect more than this is of another topic, or of an application that was reset.
    pub(super) last_credible: i64,
}

impl LogRange {
    /// Returns the range of a source topic whose log is `start_offset..log_end_offset`.
    fn of_source(start_offset: i64, log_end_offset: i64, committed: i64) -> Self {
        let end_offset = committed.min(log_end_offset);
        // State may be a little ahead: its offsets could not be committed because the group was rebalancing.
        let last_credible = if committed > start_offset { log_end_offset } else { start_offset };
        Self { start_offset, end_offset, last_credible }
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
                    all.push(Changelog {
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

    /// Says whether the tasks of a sub-topology have state that can be restored.
    pub(crate) fn has_any(&self, sub_topology: usize) -> bool {
        self.all.iter().any(|changelog| changelog.sub_topology == sub_topology)
    }

    /// Returns the changelog of a store in a partition, and whether that is a source topic.
    pub(super) fn of_store(&self, store: usize, partition: i32) -> (TopicPartition, bool) {
        let changelog = self.all.iter().find(|changelog| changelog.store == store);
        let changelog = changelog.expect("only what has a changelog is restored");
        (TopicPartition::new(Arc::clone(&changelog.topic), partition), changelog.is_source)
    }

    /// Returns what of a changelog belongs to the state of its task.
    ///
    /// # Errors
    /// [`AdminError`] if the cluster does not answer.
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
        let (start_offset, end_offset) = (offset(OffsetSpec::Earliest)?, offset(OffsetSpec::Latest)?);
        Ok(match committed {
            Some(committed) => LogRange::of_source(start_offset, end_offset, committed),
            None => LogRange { start_offset, end_offset, last_credible: end_offset },
        })
    }

    /// Returns the offsets that the application has committed; partitions without are left out.
    ///
    /// # Errors
    /// [`AdminError`] if the cluster does not answer.
    pub(crate) fn committed(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, i64>, AdminError> {
        let found = self.admin.list_group_offsets(&self.application_id, Some(partitions))?;
        Ok(found.into_iter().map(|(partition, next)| (partition, next.offset)).collect())
    }

    /// Returns the ends of the changelogs of each of `tasks`, as one sum; nothing for tasks without.
    ///
    /// # Errors
    /// [`AdminError`] if the cluster does not answer.
    pub(crate) fn ends(
        &self,
        tasks: impl Iterator<Item = TaskId>,
    ) -> Result<BTreeMap<TaskId, i64>, AdminError> {
        let (mut ends, mut owners) = (BTreeMap::new(), BTreeMap::new());
        let (mut logs, mut sources) = (BTreeMap::new(), Vec::new());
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
    fn a_source_topic_counts_up_to_the_committed_offset() {
        let range = LogRange::of_source(3, 20, 12);
        assert_eq!(range, LogRange { start_offset: 3, end_offset: 12, last_credible: 20 });
    }

    #[test]
    fn state_is_not_believed_when_its_application_begins_anew() {
        assert_eq!(LogRange::of_source(3, 20, 3).last_credible, 3);
        assert_eq!(LogRange::of_source(0, 20, 0).last_credible, 0);
    }
}
