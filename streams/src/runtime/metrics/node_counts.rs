//! Counts the input records of each processor node in the tasks of this process.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::task_id::TaskId;
use crate::topology::{NodeRole, TopicName, Topology};

/// The records that an application has read and written in this process since it started. Repartition topics do not count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicRecords {
    /// Records read from source topics.
    pub read: u64,
    /// Records written to sink topics, including those of aborted transactions.
    pub written: u64,
}

/// The counts of one task, by position in the topology's list of nodes.
#[derive(Debug)]
pub(crate) struct NodeCounts(Vec<AtomicU64>);

impl NodeCounts {
    /// Creates the counts of `nodes` nodes.
    pub(crate) fn new(nodes: usize) -> Self {
        Self((0..nodes).map(|_| AtomicU64::new(0)).collect())
    }

    /// Adds to the input count of a node.
    pub(crate) fn add(&self, node: usize, records: usize) {
        self.0[node].fetch_add(records as u64, Ordering::Relaxed);
    }

    fn by_node(&self) -> impl Iterator<Item = (usize, u64)> {
        self.0.iter().map(|count| count.load(Ordering::Relaxed)).enumerate()
    }
}

/// The counts of all tasks.
#[derive(Default)]
pub(crate) struct AllNodeCounts(Mutex<TaskCounts>);

#[derive(Default)]
struct TaskCounts {
    /// The latest instance of each task. A running task holds a second reference.
    latest: BTreeMap<TaskId, Arc<NodeCounts>>,
    /// The counts of earlier instances, by node.
    earlier: BTreeMap<usize, u64>,
}

fn add_to(totals: &mut BTreeMap<usize, u64>, counts: &NodeCounts) {
    counts.by_node().for_each(|(node, count)| *totals.entry(node).or_default() += count);
}

impl AllNodeCounts {
    /// Registers a running task.
    pub(crate) fn add_task(&self, task: TaskId, counts: &Arc<NodeCounts>) {
        let mut tasks = self.0.lock();
        if let Some(replaced) = tasks.latest.insert(task, Arc::clone(counts)) {
            add_to(&mut tasks.earlier, &replaced);
        }
    }

    /// Returns task, node and count for every node of a running task that has received a record.
    pub(crate) fn all(&self) -> Vec<(TaskId, usize, u64)> {
        let tasks = self.0.lock();
        let running = tasks.latest.iter().filter(|(_, counts)| Arc::strong_count(counts) > 1);
        let nodes =
            running.flat_map(|(task, counts)| counts.by_node().map(|(node, count)| (*task, node, count)));
        nodes.filter(|(_, _, count)| *count > 0).collect()
    }

    /// Returns the count of each node. Closed tasks are included, because Prometheus takes any decrease for a restart from zero.
    fn totals(&self) -> BTreeMap<usize, u64> {
        let tasks = self.0.lock();
        let mut totals = tasks.earlier.clone();
        tasks.latest.values().for_each(|counts| add_to(&mut totals, counts));
        totals
    }

    /// Sums the counts of the nodes that read or write external topics.
    pub(crate) fn topic_records(&self, topology: &Topology) -> TopicRecords {
        let is_external = |topic: &TopicName| matches!(topic, TopicName::External(_));
        let mut records = TopicRecords::default();
        for (node, count) in self.totals() {
            match &topology.nodes()[node].role {
                NodeRole::Source { topics, .. } if topics.iter().all(is_external) => records.read += count,
                NodeRole::Sink { topic, .. } if topic.iter().all(is_external) => records.written += count,
                _ => {}
            }
        }
        records
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn totals_keep_the_counts_of_closed_and_restarted_tasks() {
        let all = AllNodeCounts::default();
        let task = TaskId { sub_topology: 0, partition: 0 };
        let start = |records| {
            let counts = Arc::new(NodeCounts::new(1));
            all.add_task(task, &counts);
            counts.add(0, records);
            counts
        };
        drop(start(5));
        assert_eq!((all.all(), all.totals()[&0]), (vec![], 5));
        let _running = start(2);
        assert_eq!((all.all(), all.totals()[&0]), (vec![(task, 0, 2)], 7));
    }
}
