//! Decides when a node that delays records must release them.
//!
//! The rule: no record may overtake a delayed one on the way to a node, a store or a topic. So before a node is called that
//! the delayed records will reach, or that shares a store or a topic with such a node, they are released. Records that
//! enter the delaying node itself stay in order, and so do those that it has already passed on.

use std::collections::{BTreeSet, HashSet};

use crate::topology::{SubTopology, Topology};

/// A node that delays records. Nodes are identified by their index in the topology.
pub(super) struct Delay {
    pub(super) node: usize,
    /// The node and all its descendants.
    downstream: BTreeSet<usize>,
    /// The other nodes whose calls must follow the delayed records.
    dependent: BTreeSet<usize>,
}

impl Delay {
    /// Analyses the `delaying` nodes of a sub-topology, which are in topological order.
    pub(super) fn plan(topology: &Topology, part: &SubTopology, delaying: &[usize]) -> Vec<Self> {
        let nodes = topology.nodes();
        let plan_one = |&node: &usize| {
            let downstream = downstream_of(topology, part, node);
            let resources: HashSet<_> = downstream.iter().flat_map(|node| nodes[*node].resources()).collect();
            let is_affected = |other: &usize| {
                downstream.contains(other) || nodes[*other].resources().any(|used| resources.contains(&used))
            };
            let mut dependent: BTreeSet<usize> = part.nodes.iter().copied().filter(is_affected).collect();
            // Two delaying nodes on parallel paths cannot tell whose records are older, so only one may have any.
            for other in delaying {
                let reached = downstream_of(topology, part, *other);
                if !reached.contains(&node) && reached.iter().any(is_affected) {
                    dependent.insert(*other);
                }
            }
            dependent.remove(&node);
            Self { node, downstream, dependent }
        };
        delaying.iter().map(plan_one).collect()
    }

    pub(super) fn reaches(&self, node: usize) -> bool {
        self.downstream.contains(&node)
    }

    /// Returns whether its records must be released before `node` is called. `releasing` is the delaying node that the
    /// current record has last come from.
    pub(super) fn precedes(&self, node: usize, releasing: Option<usize>) -> bool {
        let is_record_older = releasing.is_some_and(|releasing| self.reaches(releasing));
        self.dependent.contains(&node) && !is_record_older
    }
}

fn downstream_of(topology: &Topology, part: &SubTopology, first: usize) -> BTreeSet<usize> {
    let mut reached = BTreeSet::from([first]);
    for node in &part.nodes {
        if reached.contains(node) {
            reached.extend(&topology.nodes()[*node].children);
        }
    }
    reached
}
