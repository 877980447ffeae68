//! State shared by the request handlers and background tasks of a running broker.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_access::Policy;
use tidemill_environment::{Clock, Random};
use tidemill_protocol::{ErrorCode, Uuid};
use tokio::sync::watch;

use crate::catalog::change::Change;
use crate::catalog::image::MetadataImage;
use crate::catalog::metadata::{CommitError, Metadata};
use crate::catalog::producer_ids::ProducerIds;
use crate::catalog::topics::{self, NewTopic, Placement, TopicError};
use crate::config::broker_config::BrokerConfig;
use crate::config::layers::BrokerLayers;
use crate::coordinator_shard::partition_shard_log::PartitionShardLog;
use crate::data_dir::DataDir;
use crate::fetch_session::sessions::FetchSessions;
use crate::group::offsets_topic;
use crate::group::service::GroupService;
use crate::metrics::Metrics;
use crate::network::connection_limit::ConnectionLimit;
use crate::network::connections_by_address::ConnectionsByAddress;
use crate::network::frame_buffers::FrameBuffers;
use crate::network::request_memory::RequestMemory;
use crate::partition::group_commit::GroupCommit;
use crate::partition::partition::{Partition, PartitionId};
use crate::partition::partitions::Partitions;
use crate::security::listeners::SecuredListener;
use crate::security::quotas::Quotas;
use crate::transaction::{self, service::TransactionService};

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
    pub(crate) producer_ids: ProducerIds,
    pub(crate) metrics: Metrics,
    pub(crate) frame_buffers: FrameBuffers,
    pub(crate) request_memory: RequestMemory,
    pub(crate) connection_limit: ConnectionLimit,
    pub(crate) connections_by_address: ConnectionsByAddress,
    /// In the order of `config.listeners`.
    pub(crate) listeners: Vec<Arc<SecuredListener>>,
    /// `None` without an authorizer.
    pub(crate) policy: Option<Policy>,
    pub(crate) quotas: Quotas,
    pub(crate) data_dir: DataDir,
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
}

/// The host and port advertised to clients.
pub(crate) struct Advertised {
    pub(crate) host: String,
    pub(crate) port: i32,
}

impl BrokerState {
    /// The advertised address of the listener that a client uses (KIP-103). The address that the client reached
    /// supplies any part that is not configured.
    pub(crate) fn advertised(&self, endpoint: &Endpoint) -> Advertised {
        let mut advertised = self.config.advertised_listeners.iter();
        let configured = advertised.find(|listener| listener.name == *endpoint.listener);
        let host = configured.map(|listener| listener.host.clone()).filter(|host| !host.is_empty());
        let port = configured.map(|listener| listener.port).filter(|port| *port != 0);
        Advertised {
            host: host.unwrap_or_else(|| endpoint.address.ip().to_canonical().to_string()),
            port: port.unwrap_or(endpoint.address.port()).into(),
        }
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

    /// Applies changed security keys and files to the listeners. Blocks on disk I/O.
    pub(crate) fn reload_listeners(&self) {
        // Serialized with configuration changes, so that an older image cannot replace a newer one's settings.
        self.metadata.with_latest(|image| {
            self.listeners.iter().for_each(|listener| listener.reload(self.layers(image)))
        });
    }

    /// Returns the cluster information needed for replica placement.
    pub(crate) fn placement(&self) -> Placement<'_> {
        Placement {
            brokers: std::slice::from_ref(&self.node_id),
            default_partitions: self.config.topics.num_partitions,
            default_replication_factor: self.config.topics.replication_factor,
        }
    }

    /// Finds a partition by its topic's name.
    pub(crate) fn partition_by_name(&self, topic: &str, index: i32) -> Result<Arc<Partition>, ErrorCode> {
        let image = self.metadata.image();
        let topic_id = image.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?.id;
        self.partitions.get(PartitionId { topic_id, index }).ok_or(ErrorCode::UnknownTopicOrPartition)
    }

    /// Returns whether a partition rejects writes after a failed sync. It still serves reads.
    pub(crate) fn has_failed(&self, topic_id: Uuid, index: i32) -> bool {
        self.partitions.get(PartitionId { topic_id, index }).is_some_and(|partition| partition.has_failed())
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

    /// The leader epoch of every partition.
    pub(crate) fn metadata_leader_epoch(&self) -> i32 {
        self.metadata.image().leader_epoch()
    }

    /// Computes changes from the current image with `decide`, persists them and applies them to the
    /// partitions.
    ///
    /// Blocks on disk I/O; do not call it on a network thread.
    pub(crate) fn change_metadata<T>(
        &self,
        decide: impl FnOnce(&MetadataImage) -> (Vec<Change>, T),
    ) -> Result<T, CommitError> {
        self.metadata.commit(self.clock.now(), decide, Some(&self.partitions))
    }

    /// Creates a topic, or only validates the request. Blocks on disk I/O.
    pub(crate) fn create_topic(
        &self,
        topic: &NewTopic,
        validate_only: bool,
    ) -> Result<Result<(), TopicError>, CommitError> {
        self.change_metadata(|image| {
            let mut random = self.random.lock();
            let changes =
                topics::create(image, topic, self.placement(), random.as_mut()).and_then(|changes| {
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
        })
    }

    /// Ensures that the group coordinator is running. The first call creates `__consumer_offsets`. Blocks on
    /// disk I/O.
    pub(crate) fn ensure_groups(&self) -> Result<(), ErrorCode> {
        if self.groups.is_started() {
            return Ok(());
        }
        self.ensure_topic(&offsets_topic::topic(&self.config.groups))?;
        self.start_groups()
    }

    /// Starts the group coordinator if its topic exists. Call inside the network runtime.
    pub(crate) fn start_groups(&self) -> Result<(), ErrorCode> {
        let logs = self.shard_logs(offsets_topic::TOPIC)?;
        self.groups.start(logs, self.random.lock().as_mut());
        Ok(())
    }

    /// Ensures that the transaction coordinator is running. The first call creates `__transaction_state`.
    /// Blocks on disk I/O.
    pub(crate) fn ensure_transactions(&self) -> Result<(), ErrorCode> {
        if self.transactions.is_started() {
            return Ok(());
        }
        self.ensure_topic(&transaction::records::topic(&self.config.transactions))?;
        self.start_transactions()
    }

    /// Starts the transaction coordinator if its topic exists. Call inside the network runtime.
    pub(crate) fn start_transactions(&self) -> Result<(), ErrorCode> {
        let logs = self.shard_logs(transaction::records::TOPIC)?;
        self.transactions.start(logs, self.random.lock().as_mut());
        Ok(())
    }

    /// Returns the `__consumer_offsets` partition that stores a group.
    pub(crate) fn offsets_partition(&self, group_id: &str) -> Result<(Arc<str>, i32), ErrorCode> {
        let index = self.groups.partition_of(group_id).ok_or(ErrorCode::CoordinatorNotAvailable)?;
        Ok((offsets_topic::TOPIC.into(), index))
    }

    /// Creates a coordinator's topic unless it exists.
    fn ensure_topic(&self, topic: &NewTopic) -> Result<(), ErrorCode> {
        match self.create_topic(topic, false) {
            // A concurrent request may have created it.
            Ok(Ok(()) | Err(TopicError::Exists { .. })) => Ok(()),
            Ok(Err(error)) => {
                tracing::error!(topic = topic.name, %error, "cannot create internal topic");
                Err(ErrorCode::CoordinatorNotAvailable)
            }
            Err(error) => {
                let error = crate::error_chain::chain(&error);
                tracing::error!(topic = topic.name, error, "cannot create internal topic");
                Err(ErrorCode::CoordinatorNotAvailable)
            }
        }
    }

    /// Returns one shard log per partition of a coordinator's internal topic.
    fn shard_logs(&self, topic: &str) -> Result<Vec<PartitionShardLog>, ErrorCode> {
        let image = self.metadata.image();
        let topic = image.topic(topic).ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let log = |index| {
            let partition = self.partitions.get(PartitionId { topic_id: topic.id, index })?;
            Some(PartitionShardLog::new(partition, Arc::clone(&self.group_commit)))
        };
        let logs: Option<Vec<_>> = (0..topic.partition_count()).map(log).collect();
        logs.ok_or(ErrorCode::CoordinatorNotAvailable)
    }
}
