//! Maps a key or partition of a store to the instances that host it.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::murmur2_partition;

use crate::runtime::{GroupView, StateHost, TopicPlan};
use crate::state::{StateError, StoreKind};
use crate::task_id::TaskId;
use crate::topology::Topology;

/// The instances that host a key or partition, like Kafka Streams' `KeyQueryMetadata`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyLocation {
    /// The partition.
    pub partition: i32,
    /// The `application.server` of the instance with the active task; `None` if it has none or is not known
    /// yet.
    pub host: Option<String>,
    /// The `application.server` of each instance with a standby.
    pub standby_hosts: Vec<String>,
}

/// The partitions of every store, and the processes of the group.
pub(crate) struct Locations {
    stores: BTreeMap<Arc<str>, StorePlace>,
    group: Arc<GroupView>,
}

struct StorePlace {
    sub_topology: usize,
    partitions: i32,
    kind: StoreKind,
    window_size_ms: i64,
}

impl StorePlace {
    fn location(&self, partition: i32, hosts: &[StateHost]) -> KeyLocation {
        let task = TaskId { sub_topology: self.sub_topology, partition };
        let having = |tasks: fn(&StateHost) -> &Vec<TaskId>| {
            let hosts = hosts.iter().filter(move |host| tasks(host).contains(&task));
            hosts.map(|host| host.endpoint.clone()).collect::<Vec<_>>()
        };
        let host = having(|host| &host.active).pop();
        KeyLocation { partition, host, standby_hosts: having(|host| &host.standby) }
    }
}

impl Locations {
    /// Creates the locations of the stores of `topology`.
    pub(crate) fn new(topology: &Topology, plan: &TopicPlan, group: Arc<GroupView>) -> Self {
        let sub_topologies = topology.sub_topologies().iter().enumerate();
        let stores = sub_topologies.flat_map(|(number, sub_topology)| {
            // A global store is one partition, which every instance has.
            let partitions = plan.tasks_of(number).max(i32::from(sub_topology.is_global));
            sub_topology.stores.iter().map(move |store| {
                let spec = &topology.stores()[*store];
                let window_size_ms = spec.window_size_ms.unwrap_or_default();
                let place = StorePlace { sub_topology: number, partitions, kind: spec.kind, window_size_ms };
                (Arc::clone(&spec.name), place)
            })
        });
        Self { stores: stores.collect(), group }
    }

    /// Returns the instances that serve interactive queries.
    pub(crate) fn hosts(&self) -> Vec<StateHost> {
        self.group.hosts()
    }

    fn place(&self, store: &str) -> Result<&StorePlace, StateError> {
        let unknown = || StateError::UnknownStore { store: store.to_owned(), kind: "partitioned" };
        self.stores.get(store).ok_or_else(unknown)
    }

    /// Returns the kind of a store and the size of its windows, if it has windows of one size.
    pub(super) fn kind_of(&self, store: &str) -> Result<(StoreKind, i64), StateError> {
        self.place(store).map(|place| (place.kind, place.window_size_ms))
    }

    /// Finds the instances that host a key, given the key's partitioning part.
    pub(crate) fn of_key(&self, store: &str, key: &[u8]) -> Result<KeyLocation, StateError> {
        let place = self.place(store)?;
        Ok(place.location(murmur2_partition(key, place.partitions), &self.group.hosts()))
    }

    /// Finds the instances that host each partition, in partition order.
    pub(crate) fn of_partitions(&self, store: &str) -> Result<Vec<KeyLocation>, StateError> {
        let place = self.place(store)?;
        let hosts = self.group.hosts();
        Ok((0..place.partitions).map(|partition| place.location(partition, &hosts)).collect())
    }
}
