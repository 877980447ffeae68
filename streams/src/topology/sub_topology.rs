//! Splits a topology into sub-topologies, which exchange records only through topics.
//!
//! Two nodes belong together if one forwards to the other or they share a store. As in Kafka Streams,
//! sub-topologies are numbered in the order of their first nodes.

use std::collections::{BTreeSet, HashMap};

use super::node::{Node, NodeRole, StoreSpec};

/// A connected part of the topology.
#[derive(Debug, Clone)]
pub(crate) struct SubTopology {
    /// Its nodes in topological order: parents before children. Positions in the topology's list.
    pub(crate) nodes: Vec<usize>,
    /// Its sources, in order.
    pub(crate) sources: Vec<usize>,
    /// The stores its nodes use, in order. An embedded store is represented by its host.
    pub(crate) stores: Vec<usize>,
    /// Whether it updates a global store and has no tasks.
    pub(crate) is_global: bool,
    /// The nodes below which one record can reach a store or topic twice. Runs are split into single records
    /// at these nodes, so that the result equals depth-first processing of each record.
    pub(crate) one_by_one: BTreeSet<usize>,
}

/// Splits `nodes` into sub-topologies.
pub(super) fn cut(nodes: &[Node], specs: &[StoreSpec]) -> Vec<SubTopology> {
    let groups = groups(nodes, specs);
    // A group is identified by its first node.
    let mut order: Vec<usize> = (0..nodes.len()).filter(|node| groups[*node] == *node).collect();
    let rank = |group: usize| {
        (0..nodes.len()).filter(|node| groups[*node] == group).map(|node| nodes[node].rank).min()
    };
    order.sort_by_cached_key(|group| rank(*group));
    let is_source = |node: usize| matches!(nodes[node].role, NodeRole::Source { .. });
    let sub_topology = |group: usize| {
        // Positions grow from parents to children, so their order is topological.
        let members: Vec<usize> = (0..nodes.len()).filter(|node| groups[*node] == group).collect();
        let stores: BTreeSet<usize> =
            members.iter().flat_map(|node| opened_stores(&nodes[*node], specs)).collect();
        SubTopology {
            one_by_one: one_by_one(nodes, &members),
            sources: members.iter().copied().filter(|node| is_source(*node)).collect(),
            stores: stores.into_iter().collect(),
            is_global: members.iter().any(|node| nodes[*node].is_global),
            nodes: members,
        }
    };
    order.into_iter().map(sub_topology).collect()
}

/// Returns the stores that a task opens for a node.
fn opened_stores(node: &Node, specs: &[StoreSpec]) -> impl Iterator<Item = usize> {
    node.stores().iter().map(|store| specs[*store].host.as_ref().map_or(*store, |host| host.store))
}

/// Returns for each node the smallest node it is connected with.
fn groups(nodes: &[Node], specs: &[StoreSpec]) -> Vec<usize> {
    let mut groups: Vec<usize> = (0..nodes.len()).collect();
    let mut first_user: HashMap<usize, usize> = HashMap::new();
    for (position, node) in nodes.iter().enumerate() {
        let by_store: Vec<usize> =
            opened_stores(node, specs).map(|store| *first_user.entry(store).or_insert(position)).collect();
        for other in node.parents.iter().copied().chain(by_store) {
            let one = groups[position];
            let two = groups[other];
            let kept = one.min(two);
            let replaced = one.max(two);
            for group in &mut groups {
                if *group == replaced {
                    *group = kept;
                }
            }
        }
    }
    groups
}

/// A store or an output topic, in which the order of records is visible.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Resource<'a> {
    Store(usize),
    /// `None` represents all dynamically chosen topics.
    Topic(Option<&'a super::TopicName>),
}

impl Node {
    /// Returns the stores that the node uses, and the topic that it writes.
    pub(crate) fn resources(&self) -> impl Iterator<Item = Resource<'_>> {
        let topic = match &self.role {
            NodeRole::Sink { topic, .. } => Some(Resource::Topic(topic.as_ref())),
            NodeRole::Source { .. } | NodeRole::Processor { .. } => None,
        };
        self.stores().iter().map(|store| Resource::Store(*store)).chain(topic)
    }
}

fn one_by_one(nodes: &[Node], members: &[usize]) -> BTreeSet<usize> {
    // How often a record that enters a node reaches each resource below it; 2 means more than once.
    let mut reached: HashMap<usize, HashMap<Resource<'_>, u8>> = HashMap::new();
    let mut flagged = BTreeSet::new();
    for position in members.iter().rev() {
        let node = &nodes[*position];
        let mut counts: HashMap<Resource<'_>, u8> = HashMap::new();
        for resource in node.resources() {
            counts.insert(resource, 1);
        }
        for child in &node.children {
            for (resource, times) in reached.get(child).into_iter().flatten() {
                let count = counts.entry(*resource).or_insert(0);
                *count = count.saturating_add(*times).min(2);
            }
        }
        if node.forms_batches {
            counts.values_mut().for_each(|count| *count = 1);
        }
        if counts.values().any(|count| *count > 1) {
            flagged.insert(*position);
        }
        reached.insert(*position, counts);
    }
    flagged
}
