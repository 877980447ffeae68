//! The state that a node has only in a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::controller_client::ControllerClient;
use super::health::Health;
use super::last_seen::LastSeen;
use super::read_barrier::ReadBarrier;
use crate::catalog::cluster::Address;
use crate::catalog::image::MetadataImage;
use crate::config::cluster_config::ClusterConfig;
use crate::controller::service::Controller;
use crate::fetch_session::followers::FollowerSessions;
use crate::json_file::CachedJsonFile;
use crate::partition::partition::PartitionId;
use crate::peer::messages::Register;
use crate::peer::pool::Peers;
use crate::quorum::files::VoterFiles;
use crate::quorum::starts::VoterStarts;
use crate::replication::throttle::Throttles;

/// How far a node has come since its start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Startup {
    Waiting,
    /// The node has caught up with the metadata and, if it is a broker, is unfenced.
    Ready,
    /// A log cannot be opened.
    Failed(String),
}

/// The broker role of a node.
pub(crate) struct BrokerRole {
    /// The first registration of this process.
    pub(crate) register: Register,
    /// Connections to the inter-broker listeners.
    pub(crate) peers: Peers,
    /// The checkpoint from before the start.
    pub(crate) high_watermarks: BTreeMap<PartitionId, i64>,
    pub(crate) last_seen: CachedJsonFile<LastSeen>,
}

/// The controller role of a node.
pub(crate) struct VoterRole {
    /// Taken by the task that starts the controller.
    pub(crate) files: Mutex<Option<VoterFiles>>,
    pub(crate) starts: VoterStarts,
    /// The reason why this node could not work in a new quorum.
    pub(crate) formation_obstacle: Mutex<Option<String>>,
}

/// A node's connections, tasks and progress in its cluster.
pub(crate) struct Cluster {
    pub(crate) config: Arc<ClusterConfig>,
    pub(crate) health: Health,
    /// For heartbeats and other requests that run on the control runtime.
    pub(crate) control: ControllerClient,
    /// For requests that run on the network runtime.
    pub(crate) client: ControllerClient,
    pub(crate) broker: Option<BrokerRole>,
    /// The advertised address of this node's controller listener.
    pub(crate) controller_address: Address,
    pub(crate) voter: Option<VoterRole>,
    pub(crate) controller: OnceLock<Arc<Controller>>,
    /// The metadata of the standalone broker that this node was, until a quorum has it.
    pub(crate) standalone: Option<MetadataImage>,
    /// The latest committed image. The handlers see it once the replicas follow it.
    pub(crate) committed: watch::Sender<Arc<MetadataImage>>,
    /// The broker epoch of the current registration.
    pub(crate) epoch: watch::Sender<Option<i64>>,
    /// The broker epoch in which the replicas follow the metadata.
    pub(crate) applied_epoch: watch::Sender<Option<i64>>,
    /// The end offset of the image that the replicas follow.
    pub(crate) applied_offset: watch::Sender<i64>,
    pub(crate) has_opened_logs: AtomicBool,
    pub(crate) is_shutting_down: AtomicBool,
    pub(crate) startup: watch::Sender<Startup>,
    /// Held during a proposal, because the controller remembers only a broker's last one.
    pub(crate) proposing: tokio::sync::Mutex<()>,
    /// Notified when a leader has a new ISR proposal.
    pub(crate) isr_proposed: Notify,
    /// The replicas that must not fetch, because their storage has failed.
    pub(crate) withdrawn: watch::Sender<BTreeSet<PartitionId>>,
    /// Notified when a replica must be opened again.
    pub(super) reopen_replicas: Notify,
    pub(crate) follower_sessions: FollowerSessions,
    pub(crate) throttles: Throttles,
    pub(super) read_barrier: ReadBarrier,
}

impl Cluster {
    /// Creates the state of a node that has not contacted any other yet.
    pub(crate) fn new(
        config: ClusterConfig,
        controllers: Peers,
        broker: Option<BrokerRole>,
        controller_address: Address,
    ) -> Self {
        let config = Arc::new(config);
        let control = ControllerClient::new(controllers, Arc::clone(&config));
        Self {
            health: Health::new(config.session_timeout),
            client: control.separate(),
            control,
            config,
            broker,
            controller_address,
            voter: None,
            controller: OnceLock::new(),
            standalone: None,
            committed: watch::Sender::default(),
            epoch: watch::Sender::default(),
            applied_epoch: watch::Sender::default(),
            applied_offset: watch::Sender::default(),
            has_opened_logs: AtomicBool::new(false),
            is_shutting_down: AtomicBool::new(false),
            startup: watch::Sender::new(Startup::Waiting),
            proposing: tokio::sync::Mutex::default(),
            isr_proposed: Notify::new(),
            withdrawn: watch::Sender::default(),
            reopen_replicas: Notify::new(),
            follower_sessions: FollowerSessions::default(),
            throttles: Throttles::default(),
            read_barrier: ReadBarrier::default(),
        }
    }

    /// Returns whether the broker has recovered its logs. It serves clients from then on.
    pub(crate) fn has_opened_logs(&self) -> bool {
        self.has_opened_logs.load(Ordering::Acquire)
    }
}
