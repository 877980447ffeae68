//! The private requests between nodes, and their responses.
//!
//! ```text
//! request   size: i32 | API key 31000: i16 | version 0: i16 | JSON of Envelope
//! response  size: i32 | JSON of Result<T, Rejection>, where each request names its T
//! ```
//!
//! Within a version, fields are only added, with a default.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};
use tidemill_protocol::ErrorCode;

use crate::catalog::change::{Change, TopicId};
use crate::catalog::cluster::{Address, Registration};
use crate::partition::leadership::IsrProposal;
use crate::partition::partition::PartitionId;
use crate::quorum::stored::{Voter, VoterId};
use crate::quorum::wire::RaftRequest;
use crate::transaction::marker_log::MarkerWrite;
use crate::transaction::service::Admission;

/// The API key and version that start a request.
pub(crate) const PREFIX: [u8; 4] = {
    let [high, low] = 31_000_i16.to_be_bytes();
    [high, low, 0, 0]
};

/// A request and the cluster that it is meant for.
#[derive(Serialize, Deserialize)]
pub(crate) struct Envelope<R> {
    pub(crate) cluster_id: String,
    pub(crate) request: R,
}

/// A request from another node.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PeerRequest {
    /// To any controller. Returns its [`VoterIdentity`].
    Identify,
    /// To any controller, even before its Raft has started. Returns [`KnownStarts`].
    ReportStarts(StartsReport),
    /// To the voter `target`. Returns the response of the Raft call.
    Raft { target: VoterId, request: RaftRequest },
    /// To the active controller.
    Controller(ControllerRequest),
    /// To a transaction coordinator. Returns an error code.
    Admit(Admission),
    /// To the leader of the partitions. Returns an error code for each.
    WriteMarkers(MarkerWrite),
    /// To the leader of the partitions, for the lag of groups. Returns the high watermark of each.
    HighWatermarks(Vec<PartitionKey>),
}

/// A request to the active controller. Unless stated otherwise, it returns the end offset of the metadata after the request.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ControllerRequest {
    /// Starts the metadata with that of a standalone broker.
    Form {
        changes: Vec<Change>,
    },
    /// A controller's periodic check-in, which may make it a voter. Returns the [`QuorumStatus`].
    Announce {
        id: VoterId,
        address: Address,
        wants_to_vote: bool,
    },
    /// Makes a controller that has announced itself a voter. Returns nothing.
    AddVoter {
        node_id: i32,
    },
    /// Returns nothing.
    RemoveVoter {
        node_id: i32,
    },
    /// Returns the [`QuorumStatus`].
    DescribeQuorum,
    /// Returns the broker epoch.
    Register(Register),
    Heartbeat(Heartbeat),
    /// Waits briefly for records from `offset` on. Returns a [`MetadataUpdate`].
    FetchMetadata {
        broker: i32,
        offset: i64,
    },
    /// Changes that a broker has computed from its image at `base`. Returns a [`Verdict`].
    Propose {
        broker: i32,
        id: u64,
        base: i64,
        changes: Vec<Change>,
    },
    /// Confirms with a majority that no other controller has committed anything newer.
    ReadIndex,
    /// A leader's ISR changes.
    AlterIsr {
        broker: i32,
        proposals: Vec<(PartitionKey, IsrProposal)>,
    },
    /// Elects the replica with the longest log for each offline partition that has one.
    ElectUnclean {
        partitions: Vec<PartitionKey>,
    },
    /// Returns each offline partition that waits for the operator, with the reason. Release 0.2 lacks this request.
    DescribeObstacles,
}

/// A partition in a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct PartitionKey {
    pub(crate) topic: TopicId,
    pub(crate) index: i32,
}

impl From<PartitionId> for PartitionKey {
    fn from(PartitionId { topic_id, index }: PartitionId) -> Self {
        Self { topic: TopicId(topic_id), index }
    }
}

/// A broker's request to join the cluster.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Register {
    pub(crate) broker: i32,
    pub(crate) registration: Registration,
    /// The quorum that the data directory belongs to, if it is not new.
    pub(crate) quorum_id: Option<String>,
    /// The broker epoch that ended with a clean shutdown.
    pub(crate) clean_epoch: Option<i64>,
    /// The latest broker epoch that the data directory records.
    #[serde(default)]
    pub(crate) last_epoch: Option<i64>,
    /// The metadata offset that the quorum must have reached.
    #[serde(default)]
    pub(crate) metadata_offset: i64,
    /// Replicas whose directory is missing.
    pub(crate) lost: Vec<PartitionKey>,
}

/// A broker's sign of life.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    pub(crate) broker: i32,
    pub(crate) epoch: i64,
    /// Whether its logs are open, so that it may be unfenced.
    pub(crate) is_ready: bool,
    pub(crate) is_shutting_down: bool,
    /// Whether its disk hangs, so that it must be fenced.
    #[serde(default)]
    pub(crate) wants_fence: bool,
    /// Its complete replicas of offline partitions.
    pub(crate) log_ends: Vec<(PartitionKey, LogEnd)>,
    /// Those with an accepted loss. A controller of release 0.2 cannot rank them; it ignores this field, and elects no leader.
    #[serde(default)]
    pub(crate) incomplete_log_ends: Vec<(PartitionKey, LogEnd)>,
    /// Its replicas whose logs it cannot open, if their partition is offline or they are eligible leaders.
    #[serde(default)]
    pub(crate) unopened: Vec<PartitionKey>,
}

/// The end of an idle replica's log. Of two complete logs, the greater one has every committed record of the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct LogEnd {
    /// The partition's leader epoch, in which it has no leader.
    pub(crate) offline_epoch: i32,
    /// The epoch of the last record.
    pub(crate) last_epoch: Option<i32>,
    pub(crate) end_offset: i64,
    /// A corrupt log loses a tie.
    #[serde(default)]
    pub(crate) is_corrupt: Reverse<bool>,
    /// The number of offsets whose loss the operator has accepted; 0 if the log is complete. Release 0.2 omits it,
    /// and so loses a tie.
    #[serde(default)]
    pub(crate) lost_offsets: Option<i64>,
}

/// The metadata after a broker's offset.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MetadataUpdate {
    Records(Vec<Vec<Change>>),
    /// The whole image, for a broker that is too far behind.
    Snapshot {
        changes: Vec<Change>,
        end_offset: i64,
    },
}

/// The outcome of a proposal. After a conflict, the broker computes it again from the image at `end_offset`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Verdict {
    pub(crate) is_accepted: bool,
    pub(crate) end_offset: i64,
}

/// A controller's answer to [`PeerRequest::Identify`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct VoterIdentity {
    pub(crate) id: VoterId,
    /// The ids of its configured voters, or their addresses if they have none; sorted.
    pub(crate) configured: Vec<String>,
    /// Whether it has a part of a quorum's log.
    pub(crate) has_log: bool,
    /// Whether its data directory has belonged to a quorum.
    pub(crate) was_member: bool,
    /// Whether it brings the metadata of a standalone broker.
    pub(crate) has_standalone_data: bool,
    /// The reason why it could not work in a new quorum.
    #[serde(default)]
    pub(crate) obstacle: Option<String>,
}

/// The number of starts of a controller's directory.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct StartsReport {
    pub(crate) voter: VoterId,
    pub(crate) starts: u64,
    /// If its log was empty at this start, the end offset of the metadata that it has applied since.
    pub(crate) copied_offset: Option<i64>,
}

/// A controller's answer to [`PeerRequest::ReportStarts`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct KnownStarts {
    /// The node that answers.
    pub(crate) node_id: i32,
    /// The highest count that the voter has ever reported to it.
    pub(crate) starts: u64,
    /// Whether it runs Raft and has a log.
    pub(crate) has_log: bool,
}

/// The active controller's view of the quorum.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct QuorumStatus {
    pub(crate) leader: i32,
    pub(crate) term: u64,
    pub(crate) committed_end: u64,
    pub(crate) voters: Vec<(VoterId, Voter, ReplicaProgress)>,
    /// The brokers and controllers that are not voters, by node id.
    pub(crate) observers: Vec<(i32, ReplicaProgress)>,
}

/// How much of the quorum's log a node has.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct ReplicaProgress {
    pub(crate) end: u64,
    /// `None` if it has not been in contact with this leader.
    pub(crate) silent_ms: Option<u64>,
}

/// The reason why a node did not carry out a request.
#[derive(Debug, Clone, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Rejection {
    #[error("it is not the active controller")]
    NotController { leader: Option<(i32, Address)> },
    #[error("it has cluster id {theirs}, but this node has {ours}; CLUSTER_ID must be the same on all nodes")]
    WrongCluster { theirs: String, ours: String },
    #[error("it denies ClusterAction to {principal}; add the principals of all nodes to super.users")]
    Unauthorized { principal: String },
    #[error("the address is not that of its controller listener or inter-broker listener")]
    WrongListener,
    #[error("the broker has registered again since")]
    StaleEpoch,
    #[error("the broker was unregistered")]
    NotRegistered,
    #[error("the data directory is older than the broker's last registration")]
    OutdatedDirectory,
    #[error(
        "the quorum's metadata is older than this broker's, as after a restore of the voters from a backup; stop all \
         nodes, and run `tidemill storage recover-quorum` on the voter with the latest metadata"
    )]
    QuorumBehind,
    #[error("{message}")]
    Refused { code: i16, message: String },
}

impl Rejection {
    pub(crate) fn refused(error: ErrorCode, message: impl ToString) -> Self {
        Self::Refused { code: error.code(), message: message.to_string() }
    }
}
