//! Finds the user's topics upstream and downstream of a node, across repartition topics.

use std::collections::BTreeSet;

use super::node::{Node, NodeRole, TopicName};
use super::plan::Topology;

impl Topology {
    /// Returns the topics whose records can reach one of `nodes`. A pattern is written between slashes.
    pub(crate) fn inputs_of(&self, nodes: impl IntoIterator<Item = usize>) -> BTreeSet<String> {
        let mut inputs = BTreeSet::new();
        for position in self.reachable(Vec::from_iter(nodes), Self::upstream) {
            let role = &self.nodes()[position].role;
            let external = role.topics().iter().filter(|topic| matches!(topic, TopicName::External(_)));
            inputs.extend(external.map(ToString::to_string));
            inputs.extend(role.pattern().map(|pattern| format!("/{pattern}/")));
        }
        inputs
    }

    /// Returns the types of the table joins whose results can reach one of `nodes`, sorted.
    pub(crate) fn table_joins_before(&self, nodes: &[usize]) -> Vec<String> {
        let reached = self.reachable(nodes.to_vec(), Self::upstream).into_iter();
        let mut joins =
            Vec::from_iter(reached.filter_map(|node| self.nodes()[node].table_join).map(str::to_owned));
        joins.sort();
        joins
    }

    /// Returns the number of table filters whose results can reach one of `nodes`.
    pub(crate) fn table_filters_before(&self, nodes: &[usize]) -> usize {
        let reached = self.reachable(nodes.to_vec(), Self::upstream).into_iter();
        reached.filter(|node| self.nodes()[*node].is_table_filter).count()
    }

    /// Returns whether records can reach one of `nodes` through a repartition topic.
    pub(crate) fn is_repartitioned_before(&self, nodes: &[usize]) -> bool {
        self.reachable(nodes.to_vec(), Self::upstream)
            .into_iter()
            .any(|node| sink_topic(&self.nodes()[node]).is_some())
    }

    /// Returns the topics that the records of a node can reach.
    pub(crate) fn outputs_of(&self, node: usize) -> BTreeSet<String> {
        let reached = self.reachable(vec![node], Self::downstream).into_iter();
        let written = reached.filter_map(|position| sink_topic(&self.nodes()[position]));
        written.filter(|topic| matches!(topic, TopicName::External(_))).map(ToString::to_string).collect()
    }

    /// Returns the nodes that may write a store. In the DSL, those are its first user and the nodes that merge with it, as in a
    /// cogroup. Its other users are joins, which read it.
    pub(crate) fn writers_of(&self, store: usize) -> Vec<usize> {
        let mut users = self.positions(|node| node.stores().contains(&store));
        if let Some(&first) = users.first().filter(|_| !self.stores()[store].is_for_processors) {
            let children = &self.nodes()[first].children;
            users.retain(|user| {
                *user == first || (!children.is_empty() && self.nodes()[*user].children == *children)
            });
        }
        users
    }

    fn upstream(&self, node: &Node) -> Vec<usize> {
        [node.parents.clone(), self.positions(|other| is_repartitioned_between(other, node))].concat()
    }

    fn downstream(&self, node: &Node) -> Vec<usize> {
        [node.children.clone(), self.positions(|other| is_repartitioned_between(node, other))].concat()
    }

    /// Returns the positions of the nodes that `matches` accepts, in order.
    pub(crate) fn positions(&self, matches: impl Fn(&Node) -> bool) -> Vec<usize> {
        (0..self.nodes().len()).filter(|position| matches(&self.nodes()[*position])).collect()
    }

    fn reachable(
        &self,
        mut pending: Vec<usize>,
        neighbours: fn(&Self, &Node) -> Vec<usize>,
    ) -> BTreeSet<usize> {
        let mut visited = BTreeSet::new();
        while let Some(position) = pending.pop() {
            if visited.insert(position) {
                pending.extend(neighbours(self, &self.nodes()[position]));
            }
        }
        visited
    }
}

fn sink_topic(node: &Node) -> Option<&TopicName> {
    match &node.role {
        NodeRole::Sink { topic, .. } => topic.as_ref(),
        NodeRole::Source { .. } | NodeRole::Processor { .. } => None,
    }
}

fn is_repartitioned_between(sink: &Node, source: &Node) -> bool {
    sink_topic(sink).is_some_and(|topic| {
        matches!(topic, TopicName::Repartition { .. }) && source.role.topics().contains(topic)
    })
}
