//! A finished topology: immutable, shared by all tasks that run it.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use super::describe::describe;
use super::epoch_options::EpochOptions;
use super::mermaid::mermaid;
use super::node::{Node, StoreSpec, TopicName};
use super::sub_topology::SubTopology;
use crate::operator::{DropListener, DroppedRecord, NodeGraph};
use crate::record::Data;
use crate::state::{
    PublishedState, ReadOnlyKeyValueStore, ReadOnlySessionStore, ReadOnlyVersionedStore, ReadOnlyWindowStore,
    StateError, StoreKind, StoreReader, StoreSerdes,
};

/// An immutable processor topology. It is cheap to clone.
#[derive(Clone)]
pub struct Topology {
    plan: Arc<TopologyPlan>,
    drop_listener: Option<DropListener>,
    epochs: Option<Arc<EpochOptions>>,
}

/// The validated parts of a topology.
#[derive(Clone)]
pub(super) struct TopologyPlan {
    pub(super) nodes: Vec<Node>,
    pub(super) stores: Vec<StoreSpec>,
    pub(super) sub_topologies: Vec<SubTopology>,
    pub(super) copartitioned: Vec<BTreeSet<usize>>,
    pub(super) generated_names: Vec<String>,
    pub(super) needs_alignment: bool,
}

impl NodeGraph for Topology {
    fn node_name(&self, node: usize) -> &str {
        &self.nodes()[node].name
    }

    fn child_position(&self, node: usize, name: &str) -> Option<usize> {
        self.nodes()[node].children.iter().position(|child| self.node_name(*child) == name)
    }
}

impl Topology {
    /// Creates a topology of its parts.
    pub(super) fn new(plan: TopologyPlan) -> Self {
        Self { plan: Arc::new(plan), drop_listener: None, epochs: None }
    }

    /// Returns this topology with a listener that its tasks call for every record they drop, such as a late
    /// one. A rate-limited warning is logged regardless.
    #[must_use]
    pub fn on_dropped_record(self, listener: impl Fn(&DroppedRecord) + Send + Sync + 'static) -> Self {
        Self { drop_listener: Some(Arc::new(listener)), ..self }
    }

    /// Returns this topology for execution in epochs, as materialized views use it. One task then reads all partitions, and
    /// commits at the cuts of its input. The topology must name its topics, and have no repartition topic.
    #[must_use]
    pub fn in_epochs(self, options: EpochOptions) -> Self {
        Self { epochs: Some(Arc::new(options)), ..self }
    }

    pub(crate) fn epochs(&self) -> Option<&EpochOptions> {
        self.epochs.as_deref()
    }

    /// Returns a topology of other parts, with the same settings.
    pub(super) fn with_parts(&self, plan: TopologyPlan) -> Self {
        Self { plan: Arc::new(plan), ..self.clone() }
    }

    pub(crate) fn drop_listener(&self) -> Option<&DropListener> {
        self.drop_listener.as_ref()
    }

    /// Returns a copy of its parts.
    pub(super) fn parts(&self) -> TopologyPlan {
        TopologyPlan::clone(&self.plan)
    }

    /// Returns the text form that Kafka's `Topology#describe` prints.
    #[must_use]
    pub fn describe(&self) -> String {
        describe(self)
    }

    /// Returns a [Mermaid](https://mermaid.js.org) flowchart of it.
    #[must_use]
    pub fn mermaid(&self) -> String {
        mermaid(self)
    }

    /// Returns the names of the changelog and repartition topics that an application creates for it.
    #[must_use]
    pub fn internal_topics(&self, application_id: &str) -> BTreeSet<String> {
        let mut topics = BTreeSet::new();
        for part in self.sub_topologies().iter().filter(|part| !part.is_global) {
            let stores = part.stores.iter().map(|store| &self.stores()[*store]);
            topics.extend(
                stores.filter(|store| store.logged).map(|store| store.changelog_topic(application_id)),
            );
            let read = part.sources.iter().flat_map(|source| self.nodes()[*source].role.topics());
            let repartitioned = read.filter(|topic| matches!(topic, TopicName::Repartition { .. }));
            topics.extend(repartitioned.map(|topic| topic.resolve(application_id)));
        }
        topics
    }

    /// Returns all nodes.
    pub(crate) fn nodes(&self) -> &[Node] {
        &self.plan.nodes
    }

    /// Returns all stores.
    pub(crate) fn stores(&self) -> &[StoreSpec] {
        &self.plan.stores
    }

    /// Returns the groups of sources whose topics must have the same number of partitions.
    pub(crate) fn copartitioned(&self) -> &[BTreeSet<usize>] {
        &self.plan.copartitioned
    }

    /// Returns whether a source of user topics is joined with records that the application partitions itself.
    pub(crate) fn is_joined_with_repartitioned(&self, source: usize) -> bool {
        let topics = |source: usize| self.nodes()[source].role.topics();
        // The responses of a foreign-key join go to the partition that asked for them.
        let is_hashed = |source: &usize| match topics(*source) {
            [TopicName::Repartition { name, .. }] => !name.to_lowercase().contains("subscription-response"),
            _ => false,
        };
        let mut groups = self.copartitioned().iter().filter(|group| group.contains(&source));
        !matches!(topics(source), [TopicName::Repartition { .. }])
            && groups.any(|group| group.iter().any(is_hashed))
    }

    /// Returns the generated names of stores and repartition topics.
    pub(crate) fn generated_names(&self) -> &[String] {
        &self.plan.generated_names
    }

    /// Returns whether its results depend on the time order of a captured table, which a repartition topic would lose.
    pub(crate) fn needs_alignment(&self) -> bool {
        self.plan.needs_alignment
    }

    /// Returns the sub-topologies; a task's number is the position here.
    pub(crate) fn sub_topologies(&self) -> &[SubTopology] {
        &self.plan.sub_topologies
    }
}

impl fmt::Debug for Topology {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.describe())
    }
}

impl Topology {
    /// Returns a read-only handle on the committed state of a key-value store.
    ///
    /// # Errors
    /// [`StateError`] if there is no such store or it has other types.
    pub(crate) fn key_value_store<K: Data, V: Data>(
        &self,
        name: &str,
        state: Arc<PublishedState>,
    ) -> Result<ReadOnlyKeyValueStore<K, V>, StateError> {
        let serdes = self.key_value_serdes(name)?;
        Ok(ReadOnlyKeyValueStore(StoreReader::new(name, state, serdes)))
    }

    /// Returns the serdes of a key-value store.
    ///
    /// # Errors
    /// [`StateError`] if there is no such store or it has other types.
    pub(crate) fn key_value_serdes<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<StoreSerdes<K, V>, StateError> {
        self.store_serdes(name, "key-value", |kind| kind == StoreKind::KeyValue).map(|(serdes, _)| serdes)
    }

    /// Returns a read-only handle on the committed state of a window store.
    ///
    /// # Errors
    /// [`StateError`] if there is no such store or it has other types.
    pub(crate) fn window_store<K: Data, V: Data>(
        &self,
        name: &str,
        state: Arc<PublishedState>,
    ) -> Result<ReadOnlyWindowStore<K, V>, StateError> {
        let (serdes, spec) = self.store_serdes::<K, V>(name, "window", StoreKind::is_window)?;
        let reader = StoreReader::new(name, state, serdes);
        Ok(ReadOnlyWindowStore::new(reader, spec.window_size_ms.unwrap_or_default()))
    }

    /// Returns a read-only handle on the committed state of a session store.
    ///
    /// # Errors
    /// [`StateError`] if there is no such store or it has other types.
    pub(crate) fn session_store<K: Data, V: Data>(
        &self,
        name: &str,
        state: Arc<PublishedState>,
    ) -> Result<ReadOnlySessionStore<K, V>, StateError> {
        let serdes = self.session_serdes(name)?;
        Ok(ReadOnlySessionStore(StoreReader::new(name, state, serdes)))
    }

    /// Returns the serdes of a window store.
    ///
    /// # Errors
    /// [`StateError`] if there is no such store or it has other types.
    pub(crate) fn window_serdes<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<StoreSerdes<K, V>, StateError> {
        self.store_serdes(name, "window", StoreKind::is_window).map(|(serdes, _)| serdes)
    }

    /// Returns the serdes of a session store.
    ///
    /// # Errors
    /// [`StateError`] if there is no such store or it has other types.
    pub(crate) fn session_serdes<K: Data, V: Data>(
        &self,
        name: &str,
    ) -> Result<StoreSerdes<K, V>, StateError> {
        self.store_serdes(name, "session", StoreKind::is_session).map(|(serdes, _)| serdes)
    }

    /// Returns a read-only handle on the committed state of a versioned store.
    ///
    /// # Errors
    /// [`StateError`] if there is no such store or it has other types.
    pub(crate) fn versioned_store<K: Data, V: Data>(
        &self,
        name: &str,
        state: Arc<PublishedState>,
    ) -> Result<ReadOnlyVersionedStore<K, V>, StateError> {
        let of_kind = |kind| matches!(kind, StoreKind::Versioned { .. });
        let (serdes, _) = self.store_serdes(name, "versioned", of_kind)?;
        Ok(ReadOnlyVersionedStore(StoreReader::new(name, state, serdes)))
    }

    /// Returns the serdes and the definition of a store. `kind` describes the kinds that `of_kind` accepts.
    pub(crate) fn store_serdes<K: Data, V: Data>(
        &self,
        name: &str,
        kind: &'static str,
        of_kind: impl Fn(StoreKind) -> bool,
    ) -> Result<(StoreSerdes<K, V>, &StoreSpec), StateError> {
        let spec = self.plan.stores.iter().find(|store| *store.name == *name && of_kind(store.kind));
        let spec = spec.ok_or_else(|| StateError::UnknownStore { store: name.to_owned(), kind })?;
        let serdes = spec.serdes.downcast_ref::<StoreSerdes<K, V>>();
        let asked = std::any::type_name::<(K, V)>();
        let serdes = serdes.ok_or_else(|| StateError::WrongType { store: name.to_owned(), asked })?;
        Ok((serdes.clone(), spec))
    }
}
