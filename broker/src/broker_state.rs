//! State shared by the request handlers and background tasks of a running broker.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use tidemill_access::Policy;
use tidemill_environment::{Clock, Random};
use tidemill_protocol::{ErrorCode, Uuid};
use tokio::sync::watch;

use crate::catalog::change::Change;
use crate::catalog::cluster::{BrokerImage, PartitionImage};
use crate::catalog::image::MetadataImage;
use crate::catalog::metadata::{CommitError, CommittedDecision, Metadata};
use crate::catalog::producer_ids::ProducerIds;
use crate::catalog::topics::{self, NewTopic, Placement, TopicError};
use crate::cluster::node::Cluster;
use crate::cluster::proposals;
use crate::config::broker_config::BrokerConfig;
use crate::config::layers::BrokerLayers;
use crate::coordinators;
use crate::data_dir::DataDir;
use crate::disk::watch::DiskWatch;
use crate::environment::blocking;
use crate::fetch_session::sessions::FetchSessions;
use crate::group::offsets_topic;
use crate::group::service::GroupService;
use crate::metrics::Metrics;
use crate::network::connection_limit::ConnectionLimit;
use crate::network::connections_by_address::ConnectionsByAddress;
use crate::network::frame_buffers::FrameBuffers;
use crate::network::request_memory::RequestMemory;
use crate::partition::group_commit::GroupCommit;
use crate::partition::leader::Leader;
use crate::partition::partition::PartitionId;
use crate::partition::partitions::Partitions;
use crate::peer::messages::PeerRequest;
use crate::placement::Candidate;
use crate::security::listeners::SecuredListener;
use crate::security::quotas::Quotas;
use crate::transaction::marker_log::MarkerAttempts;
use crate::transaction::service::TransactionService;

/// The time limit of a request to another broker.
const BROKER_CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The shared state of a running broker.
pub(crate) struct BrokerState {
    pub(crate) config: BrokerConfig,
    pub(crate) node_id: i32,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Mutex<Box<dyn Random>>,
    pub(crate) metadata: Metadata,
    pub(crate) partitions: Partitions,
    pub(crate) group_commit: Arc<GroupCommit>,
    pub(crate) groups: GroupService,
    pub(crate) fetch_sessions: FetchSessions,
    pub(crate) transactions: TransactionService,
    pub(crate) marker_attempts: MarkerAttempts,
    pub(crate) producer_ids: ProducerIds,
    pub(crate) metrics: Metrics,
    pub(crate) frame_buffers: FrameBuffers,
    pub(crate) request_memory: RequestMemory,
    pub(crate) connection_limit: ConnectionLimit,
    pub(crate) connections_by_address: ConnectionsByAddress,
    /// The client listeners in the order of `config.listeners`, then the controller listeners.
    pub(crate) listeners: Vec<Arc<SecuredListener>>,
    /// `None` without an authorizer.
    pub(crate) policy: Option<Policy>,
    pub(crate) quotas: Quotas,
    /// `None` on a standalone broker.
    pub(crate) cluster: Option<Cluster>,
    pub(crate) data_dir: DataDir,
    pub(crate) disk: Arc<DiskWatch>,
    /// Becomes true at shutdown. Waiting fetches then respond with the data that is available.
    pub(crate) stopping: watch::Receiver<bool>,
}

/// The broker's side of a connection.
#[derive(Debug, Clone)]
pub(crate) struct Endpoint {
    /// The name of the listener that accepted the connection.
    pub(crate) listener: Arc<str>,
    /// The address that the client reached.
    pub(crate) address: SocketAddr,
    /// Whether the listener belongs to the controller.
    pub(crate) is_controller: bool,
}

/// A broker as the clients of one listener see it.
pub(crate) struct Advertised {
    pub(crate) node_id: i32,
    pub(crate) rack: Option<String>,
    pub(crate) host: String,
    pub(crate) port: i32,
}

impl BrokerState {
    /// Returns a broker's advertised address for the listener that a client uses (KIP-103), if it has that listener.
    pub(crate) fn advertised(
        &self,
        image: &MetadataImage,
        node_id: i32,
        endpoint: &Endpoint,
    ) -> Option<Advertised> {
        if self.cluster.is_some() {
            let BrokerImage { registration, .. } = &**image.brokers().get(&node_id)?;
            let address = registration.listeners.get(&*endpoint.listener)?;
            let host = address.host.clone();
            let port = address.port.into();
            let rack = registration.rack.clone();
            return Some(Advertised { node_id, rack, host, port });
        }
        // The address that the client reached supplies any part that is not configured.
        let mut advertised = self.config.advertised_listeners.iter();
        let configured = advertised.find(|listener| listener.name == *endpoint.listener);
        let host = configured.map(|listener| listener.host.clone()).filter(|host| !host.is_empty());
        let port = configured.map(|listener| listener.port).filter(|port| *port != 0);
        (node_id == self.node_id).then(|| Advertised {
            node_id,
            rack: self.config.rack.clone(),
            host: host.unwrap_or_else(|| endpoint.address.ip().to_canonical().to_string()),
            port: port.unwrap_or(endpoint.address.port()).into(),
        })
    }

    /// Returns the brokers that clients may connect to.
    pub(crate) fn active_brokers(&self, image: &MetadataImage, endpoint: &Endpoint) -> Vec<Advertised> {
        let active = self.candidates(image).into_iter().filter(|broker| broker.is_active);
        active.filter_map(|broker| self.advertised(image, broker.id, endpoint)).collect()
    }

    /// Returns the broker that clients should send administrative requests to. Any broker serves them.
    pub(crate) fn admin_broker(&self, active: &[Advertised]) -> i32 {
        let own = active.iter().find(|broker| broker.node_id == self.node_id);
        own.or(active.first()).map_or(-1, |broker| broker.node_id)
    }

    pub(crate) fn cluster_id(&self) -> &str {
        self.data_dir.cluster_id()
    }

    pub(crate) fn data_dir_path(&self) -> &Path {
        self.data_dir.path()
    }

    /// Returns the broker configuration by source.
    pub(crate) fn layers<'a>(&'a self, image: &'a MetadataImage) -> BrokerLayers<'a> {
        BrokerLayers::new(image, self.node_id, &self.config.fixed)
    }

    /// Applies changed security keys and files to the listeners and to outgoing connections. Blocks on disk I/O.
    pub(crate) fn reload_listeners(&self) {
        // Serialized with configuration changes, so that an older image cannot replace a newer one's settings.
        self.metadata.with_latest(|image| {
            self.listeners.iter().for_each(|listener| listener.reload(self.layers(image)));
            if let Some(cluster) = &self.cluster {
                let outgoing = cluster.broker.iter().map(|role| &role.peers).chain([cluster.control.peers()]);
                outgoing.for_each(|peers| peers.security().reload(self.layers(image)));
            }
        });
    }

    /// Calls [`Self::reload_listeners`] if this broker's dynamic configuration differs between the images.
    pub(crate) fn reload_listeners_if_altered(&self, old: &MetadataImage, new: &MetadataImage) {
        if new.alters_broker(old, self.node_id) {
            self.reload_listeners();
        }
    }

    /// Deletes the metrics and the committed offsets of the topics that `new` no longer has.
    pub(crate) async fn forget_deleted_topics(&self, old: &MetadataImage, new: &MetadataImage) {
        let deleted = old.topics_differing_from(new).filter(|topic| new.topic_by_id(topic.id).is_none());
        let deleted: Vec<String> = deleted.map(|topic| topic.name.to_string()).collect();
        if !deleted.is_empty() {
            deleted.iter().for_each(|topic| self.metrics.forget_topic(topic));
            self.groups.forget_topics(&deleted).await;
        }
    }

    /// Returns the brokers that may hold replicas.
    pub(crate) fn candidates(&self, image: &MetadataImage) -> Vec<Candidate> {
        if self.cluster.is_some() {
            topics::candidates(image)
        } else {
            vec![Candidate::new(self.node_id, None)]
        }
    }

    /// Adds this broker's defaults for new topics to the result of [`Self::candidates`].
    pub(crate) fn placement<'a>(&self, brokers: &'a [Candidate]) -> Placement<'a> {
        Placement {
            brokers,
            default_partitions: self.config.topics.num_partitions,
            default_replication_factor: self.config.topics.replication_factor,
        }
    }

    /// Finds a partition that this broker leads.
    pub(crate) fn leader(&self, id: PartitionId) -> Result<Leader, ErrorCode> {
        match self.partitions.get(id) {
            Some(partition) => Leader::of(partition).ok_or(ErrorCode::NotLeaderOrFollower),
            None if self.metadata.image().partition(id.topic_id, id.index).is_some() => {
                Err(ErrorCode::NotLeaderOrFollower)
            }
            None => Err(ErrorCode::UnknownTopicOrPartition),
        }
    }

    /// Finds a partition that this broker leads, by its topic's name.
    pub(crate) fn leader_by_name(&self, topic: &str, index: i32) -> Result<Leader, ErrorCode> {
        let topic_id = self.metadata.image().topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?.id;
        self.leader(PartitionId { topic_id, index })
    }

    /// Returns the replicas on fenced brokers, and this broker's if it rejects all writes.
    pub(crate) fn offline_replicas(
        &self,
        image: &MetadataImage,
        topic_id: Uuid,
        index: i32,
        state: &PartitionImage,
    ) -> Vec<i32> {
        let has_failed =
            || self.partitions.get(PartitionId { topic_id, index }).is_some_and(|own| own.has_failed());
        let is_offline =
            |replica: &i32| !image.is_active(*replica) || (*replica == self.node_id && has_failed());
        state.replicas.iter().copied().filter(is_offline).collect()
    }

    /// Rejects `changes` if they would exceed `max.partitions`.
    pub(crate) fn check_partition_limit(
        &self,
        image: &MetadataImage,
        changes: &[Change],
    ) -> Result<(), TopicError> {
        let limit = self.layers(image).integer("max.partitions").unwrap_or(usize::MAX);
        topics::check_partition_limit(image, changes, limit)
    }

    /// Computes changes from the current image with `decide`, and returns its result once they are durable and applied on
    /// this broker. `decide` may block, and in a cluster it may be called again with a later image.
    pub(crate) async fn change_metadata<T>(
        &self,
        decide: impl FnMut(&MetadataImage) -> (Vec<Change>, T),
    ) -> Result<T, CommitError> {
        if let Some(cluster) = &self.cluster {
            return Box::pin(proposals::propose(self, cluster, decide)).await;
        }
        let CommittedDecision { result, old, new } = blocking(|| {
            let committed = self.metadata.commit(self.clock.now(), decide, Some(&self.partitions))?;
            self.metadata.with_latest(|image| coordinators::follow(self, image));
            self.reload_listeners_if_altered(&committed.old, &committed.new);
            Ok(committed)
        })?;
        self.forget_deleted_topics(&old, &new).await;
        Ok(result)
    }

    /// Creates a topic, or only validates the request.
    pub(crate) async fn create_topic(
        &self,
        topic: &NewTopic,
        validate_only: bool,
    ) -> Result<Result<(), TopicError>, CommitError> {
        let created = self.change_metadata(|image| {
            let brokers = self.candidates(image);
            let mut random = self.random.lock();
            let changes =
                topics::create(image, topic, self.placement(&brokers), random.as_mut()).and_then(|changes| {
                    // Groups and transactions must be able to start on a broker that is at its limit.
                    if !topics::is_internal(&topic.name) {
                        self.check_partition_limit(image, &changes)?;
                    }
                    Ok(changes)
                });
            match changes {
                Ok(_) if validate_only => (Vec::new(), Ok(())),
                Ok(changes) => (changes, Ok(())),
                Err(error) => (Vec::new(), Err(error)),
            }
        });
        created.await
    }

    /// Returns the `__consumer_offsets` partition that stores a group.
    pub(crate) fn offsets_partition(&self, group_id: &str) -> Result<(Arc<str>, i32), ErrorCode> {
        let index = self.groups.partition_of(group_id).ok_or(ErrorCode::CoordinatorNotAvailable)?;
        Ok((offsets_topic::TOPIC.into(), index))
    }

    /// Sends a request to another broker. Returns `None` if there is no response, or if the broker is fenced meanwhile.
    pub(crate) async fn call_broker<T: DeserializeOwned>(
        &self,
        node_id: i32,
        request: &PeerRequest,
    ) -> Option<T> {
        let peers = &self.cluster.as_ref()?.broker.as_ref()?.peers;
        let mut images = self.metadata.subscribe();
        let address = images.borrow().brokers().get(&node_id)?.registration.inter_broker.clone();
        tokio::select! {
            response = peers.call(&address, request, BROKER_CALL_TIMEOUT) => {
                response.inspect_err(|error| tracing::debug!(broker = node_id, %error, "a request to a broker failed")).ok()
            }
            _ = images.wait_for(|image| !image.is_active(node_id)) => None,
        }
    }
}
