//! Counts the input records of each processor node in the tasks of this process.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::task_id::TaskId;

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
}

/// The counts of all tasks. A task's counts disappear when it closes.
#[derive(Default)]
pub(crate) struct AllNodeCounts(Mutex<BTreeMap<TaskId, Weak<NodeCounts>>>);

impl AllNodeCounts {
    /// Registers a running task.
    pub(crate) fn add_task(&self, task: TaskId, counts: &Arc<NodeCounts>) {
        self.0.lock().insert(task, Arc::downgrade(counts));
    }

    /// Returns task, node and count for every node that has received a record.
    pub(crate) fn all(&self) -> Vec<(TaskId, usize, u64)> {
        let tasks = self.0.lock();
        let counts = tasks.iter().filter_map(|(task, counts)| Some((*task, counts.upgrade()?)));
        let nodes = counts.flat_map(|(task, counts)| {
            let counts: Vec<u64> = counts.0.iter().map(|count| count.load(Ordering::Relaxed)).collect();
            counts.into_iter().enumerate().map(move |(node, count)| (task, node, count))
        });
        nodes.filter(|(_, _, count)| *count > 0).collect()
    }
}
