//! The mutable topology graph that the DSL builds.
//!
//! The first error is stored and returned by `build`, so that DSL calls can be chained.

use std::any::TypeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::node::{Node, NodeRole, StoreHost, StoreSpec, TopicName};
use super::optimization::Optimization;
use super::plan::TopologyPlan;
use super::sub_topology::cut;
use super::topic_pattern::read_by_both;
use super::{TopicPattern, Topology, TopologyError};
use crate::state::StoreKind;

/// Kafka's limit on the length of a topic's name.
const MAX_NAME_BYTES: usize = 249;

/// Nodes and stores in the order in which they were added.
#[derive(Default)]
pub(crate) struct TopologyGraph {
    nodes: Vec<Node>,
    stores: Vec<StoreSpec>,
    copartitioned: Vec<BTreeSet<usize>>,
    /// The filter nodes before repartition topics, and whether each passes null keys.
    null_key_filters: Vec<(usize, Arc<AtomicBool>)>,
    /// Nodes that process records with null keys instead of dropping them.
    null_key_users: BTreeSet<usize>,
    optimization: Optimization,
    /// The source node of the repartition topic after each node, if repartition topics are merged.
    shared_repartitions: Option<BTreeMap<usize, usize>>,
    /// Key-changing nodes.
    key_changers: BTreeSet<usize>,
    has_captured_table: bool,
    /// Whether a stream-table join or a processor reads a store, whose content depends on the order of the inputs.
    has_store_lookup: bool,
    next_number: u32,
    /// The generated node and store names.
    generated: BTreeSet<String>,
    error: Option<TopologyError>,
}

impl TopologyGraph {
    /// Returns `prefix` and a ten-digit number that grows with every generated name, as Kafka Streams numbers them.
    pub(crate) fn generate_name(&mut self, prefix: &str) -> String {
        let name = format!("{prefix}{:010}", self.next_number);
        self.next_number += 1;
        self.generated.insert(name.clone());
        name
    }

    /// Returns the generated names of stores and repartition topics. They change when operators are added or
    /// removed, which loses the state (KIP-1111).
    fn generated_names(&self) -> Vec<String> {
        let topic = |node: &Node| match &node.role {
            NodeRole::Sink { topic: Some(TopicName::Repartition { name, .. }), .. } => Some(name.clone()),
            _ => None,
        };
        let stores = self.stores.iter().map(|store| store.name.to_string());
        // The names of a node's stores and topics start with the node's name.
        let is_generated = |name: &String| self.generated.iter().any(|generated| name.starts_with(generated));
        stores.chain(self.nodes.iter().filter_map(topic)).filter(is_generated).collect()
    }

    /// Returns `name`, or a generated one. A number is consumed either way, as in Kafka Streams.
    pub(crate) fn name_or_generate(&mut self, name: Option<&str>, prefix: &str) -> String {
        let generated = self.generate_name(prefix);
        name.map_or(generated, str::to_owned)
    }

    /// Returns `name` and `suffix`, or a generated name. A number is used up either way.
    pub(crate) fn suffix_or_generate(&mut self, name: Option<&str>, suffix: &str, prefix: &str) -> String {
        let generated = self.generate_name(prefix);
        name.map_or(generated, |name| format!("{name}{suffix}"))
    }

    /// Returns the generated name of a store.
    pub(crate) fn generate_store_name(&mut self, prefix: &str) -> String {
        self.generate_name(&format!("{prefix}STATE-STORE-"))
    }

    /// Returns the source that reads exactly these topics, or those of this pattern, as records of these types.
    pub(crate) fn find_source(
        &self,
        wanted: &[TopicName],
        wanted_pattern: Option<&TopicPattern>,
        wanted_types: TypeId,
    ) -> Option<usize> {
        self.nodes.iter().map(|node| &node.role).position(|role| {
            let has_types = matches!(role, NodeRole::Source { types, .. } if *types == wanted_types);
            has_types && role.topics() == wanted && role.pattern() == wanted_pattern
        })
    }

    /// Requires the topics of these sources to be co-partitioned, because their records are joined.
    pub(crate) fn copartition(&mut self, sources: BTreeSet<usize>) {
        self.copartitioned.push(sources);
    }

    /// Notes a `cdc_table`, whose rows arrive through a repartition topic.
    pub(crate) fn note_captured_table(&mut self) {
        self.has_captured_table = true;
    }

    /// Notes an operator whose result depends on the content of a store at the time of each record.
    pub(crate) fn note_store_lookup(&mut self) {
        self.has_store_lookup = true;
    }

    /// Tables converge in any order of their inputs, but lookups and windows do not.
    fn needs_alignment(&self) -> bool {
        let has_timed_store = self.stores.iter().any(|store| store.kind != StoreKind::KeyValue);
        self.has_captured_table && (self.has_store_lookup || has_timed_store)
    }

    /// Registers a null-key filter. `build` sets `passes` if a node downstream of `node` processes null keys.
    pub(crate) fn filter_null_keys(&mut self, node: usize, passes: Arc<AtomicBool>) {
        self.null_key_filters.push((node, passes));
    }

    /// Marks a node as processing records with null keys.
    pub(crate) fn use_null_keys(&mut self, node: usize) {
        self.null_key_users.insert(node);
    }

    /// Returns whether any node downstream of `node`, including across repartition topics, processes null
    /// keys.
    fn leads_to_null_key_user(&self, node: usize) -> bool {
        let mut next = vec![node];
        let mut seen = BTreeSet::new();
        while let Some(node) = next.pop() {
            if self.null_key_users.contains(&node) {
                return true;
            }
            if seen.insert(node) {
                next.extend(&self.nodes[node].children);
                if let NodeRole::Sink { topic: Some(topic @ TopicName::Repartition { .. }), .. } =
                    &self.nodes[node].role
                {
                    let reads = |node: &Node| matches!(&node.role, NodeRole::Source { topics, .. } if topics.contains(topic));
                    next.extend(self.nodes.iter().position(reads));
                }
            }
        }
        false
    }

    /// Enables the topology optimizations.
    pub(crate) fn optimize(&mut self, optimization: Optimization) {
        self.optimization = optimization;
        self.shared_repartitions = optimization.merge_repartition_topics.then(BTreeMap::new);
    }

    /// Returns the optimizations set with [`optimize`](Self::optimize).
    pub(crate) fn optimization(&self) -> Optimization {
        self.optimization
    }

    /// Marks a node as key-changing.
    pub(crate) fn note_new_keys(&mut self, node: usize) {
        self.key_changers.insert(node);
    }

    /// Returns whether the Kafka Streams optimizer would insert its own repartition topic after `node`.
    pub(crate) fn is_optimized_after(&self, node: usize) -> bool {
        self.optimization.merge_repartition_topics && self.key_changers.contains(&node)
    }

    /// Gives `node` the rank of an earlier node, for numbering sub-topologies.
    pub(crate) fn rank_with(&mut self, node: usize, earlier: usize) {
        self.nodes[node].rank = self.nodes[earlier].rank;
    }

    /// Lists a store in the description of a node that does not use it, to match Kafka Streams.
    pub(crate) fn lend_store(&mut self, node: usize, store: usize) {
        self.nodes[node].lent_store = Some(store);
    }

    /// Returns the source of the shared repartition topic after `node`, if any.
    pub(crate) fn shared_repartition(&self, node: usize) -> Option<usize> {
        self.shared_repartitions.as_ref()?.get(&node).copied()
    }

    /// Registers the source of the repartition topic after `node`, for sharing.
    pub(crate) fn note_repartition(&mut self, node: usize, source: usize) {
        if let Some(shared) = &mut self.shared_repartitions {
            shared.insert(node, source);
        }
    }

    /// Returns the stores that were added so far.
    pub(crate) fn stores_mut(&mut self) -> &mut [StoreSpec] {
        &mut self.stores
    }

    /// Stores an error for [`build`](Self::build), unless there is an earlier one.
    pub(crate) fn report(&mut self, error: TopologyError) {
        self.error.get_or_insert(error);
    }

    /// Adds a node after `parents` and returns its position.
    pub(crate) fn add_node(&mut self, name: String, role: NodeRole, parents: &[usize]) -> usize {
        self.check_name(&name);
        if self.nodes.iter().any(|node| node.name == name) {
            self.report(TopologyError::DuplicateName { kind: "node", name: name.clone() });
        }
        if let Some(topic) = self.nodes.iter().find_map(|node| read_by_both(&node.role, &role)) {
            self.report(TopologyError::TopicReadTwice { topic });
        }
        let position = self.nodes.len();
        let parents_are_global = parents.iter().any(|parent| self.nodes[*parent].is_global);
        self.nodes.push(Node {
            name,
            role,
            parents: parents.to_vec(),
            children: Vec::new(),
            is_global: parents_are_global,
            rank: position,
            lent_store: None,
            label: None,
            table_join: None,
            is_table_filter: false,
            forms_batches: false,
        });
        for parent in parents {
            self.nodes[*parent].children.push(position);
        }
        position
    }

    /// Marks a source, and the nodes later added below it, as updating a global store.
    pub(crate) fn make_global(&mut self, source: usize) {
        self.nodes[source].is_global = true;
    }

    /// Lets a node use a store.
    pub(crate) fn connect_store(&mut self, node: usize, store: usize) {
        if let NodeRole::Processor { stores, .. } = &mut self.nodes[node].role
            && !stores.contains(&store)
        {
            stores.push(store);
        }
    }

    /// Labels a node for `Application::node_records`.
    pub(crate) fn label_node(&mut self, node: usize, label: &'static str) {
        self.nodes[node].label = Some(label);
    }

    /// Sets [`Node::table_join`].
    pub(crate) fn note_table_join(&mut self, node: usize, join_type: &'static str) {
        self.nodes[node].table_join = Some(join_type);
    }

    pub(crate) fn note_table_filter(&mut self, node: usize) {
        self.nodes[node].is_table_filter = true;
    }

    pub(crate) fn mark_batching(&mut self, node: usize) {
        self.nodes[node].forms_batches = true;
    }

    /// Returns the name of a node.
    pub(crate) fn node_name(&self, node: usize) -> &str {
        &self.nodes[node].name
    }

    /// Returns the position of the store with this name.
    pub(crate) fn find_store(&self, name: &str) -> Option<usize> {
        self.stores.iter().position(|store| *store.name == *name)
    }

    /// Returns the store at a position.
    pub(crate) fn store(&self, position: usize) -> &StoreSpec {
        &self.stores[position]
    }

    /// Adds a store and returns its position.
    pub(crate) fn add_store(&mut self, store: StoreSpec) -> usize {
        self.check_name(&store.name);
        if self.stores.iter().any(|other| other.name == store.name) {
            self.report(TopologyError::DuplicateName { kind: "store", name: store.name.to_string() });
        }
        self.stores.push(store);
        self.stores.len() - 1
    }

    /// Embeds all other stores in the one at the position `host`.
    pub(crate) fn embed_stores(&mut self, host: usize, key_prefix: impl Fn(&str) -> Vec<u8>) {
        for (position, store) in self.stores.iter_mut().enumerate() {
            assert!(store.kind == StoreKind::KeyValue, "only key-value stores can share their entries");
            if position != host {
                store.host = Some(StoreHost { store: host, key_prefix: key_prefix(&store.name) });
                store.logged = false;
                store.persistent = false;
            }
        }
    }

    /// Returns the finished topology.
    ///
    /// # Errors
    /// The first error that was reported while building.
    pub(crate) fn build(&self) -> Result<Topology, TopologyError> {
        if let Some(error) = &self.error {
            return Err(error.clone());
        }
        if self.nodes.is_empty() {
            return Err(TopologyError::Empty);
        }
        for (node, passes) in &self.null_key_filters {
            passes.store(self.leads_to_null_key_user(*node), Ordering::Relaxed);
        }
        let sub_topologies = cut(&self.nodes, &self.stores);
        Ok(Topology::new(TopologyPlan {
            nodes: self.nodes.clone(),
            stores: self.stores.clone(),
            sub_topologies,
            copartitioned: self.copartitioned.clone(),
            generated_names: self.generated_names(),
            needs_alignment: self.needs_alignment(),
        }))
    }

    fn check_name(&mut self, name: &str) {
        let legal = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
        let length = 1..=MAX_NAME_BYTES;
        if !length.contains(&name.len()) || !name.bytes().all(legal) || name == "." || name == ".." {
            self.report(TopologyError::InvalidName { name: name.to_owned() });
        }
    }
}
