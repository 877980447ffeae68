//! The requests that a group shard handles.

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::heartbeat::HeartbeatRequest;
use tidemill_protocol::messages::join_group::JoinGroupRequest;
use tidemill_protocol::messages::leave_group::LeaveGroupRequest;
use tidemill_protocol::messages::offset_commit::OffsetCommitRequest;
use tidemill_protocol::messages::offset_delete::OffsetDeleteRequest;
use tidemill_protocol::messages::offset_fetch::OffsetFetchRequestGroup;
use tidemill_protocol::messages::sync_group::SyncGroupRequest;
use tidemill_protocol::messages::txn_offset_commit::TxnOffsetCommitRequest;

use crate::group::records::MAX_TEXT_BYTES;
use crate::group::turn::OffsetsMarker;

/// Longest `group.instance.id`, in bytes (Kafka: the rules of topic names).
const MAX_INSTANCE_ID_BYTES: usize = 249;

/// A request to one shard. The caller splits requests that cover several groups.
#[derive(Debug, Clone, PartialEq)]
pub enum GroupRequest {
    /// JoinGroup.
    Join {
        /// The request.
        request: JoinGroupRequest,
        /// Its version: 4 and later need a member id, 9 and later know `skip_assignment`.
        version: i16,
        /// The client's id, from the request header.
        client_id: String,
        /// The client's address as DescribeGroups shows it, for example `/127.0.0.1`.
        client_host: String,
    },
    /// SyncGroup.
    Sync(SyncGroupRequest),
    /// Heartbeat.
    Heartbeat(HeartbeatRequest),
    /// LeaveGroup; the one member of versions 0 to 2 is in `members` too.
    Leave(LeaveGroupRequest),
    /// OffsetCommit with topics that exist, by name.
    CommitOffsets {
        /// The request.
        request: OffsetCommitRequest,
        /// The API version. 9 and later return GROUP_ID_NOT_FOUND for an unknown group.
        version: i16,
    },
    /// One group of OffsetFetch, topics by name.
    FetchOffsets {
        /// The group.
        group: OffsetFetchRequestGroup,
        /// Whether offsets that an open transaction may change are an error (KIP-447).
        require_stable: bool,
    },
    /// TxnOffsetCommit with topics that exist.
    CommitTransactionalOffsets {
        /// The request.
        request: TxnOffsetCommitRequest,
        /// The end offset of the shard's log when the transaction coordinator was consulted.
        asked_at: i64,
    },
    /// A transaction marker, which commits or discards the transaction's offsets.
    EndTransaction(OffsetsMarker),
    /// OffsetDelete with topics that exist.
    DeleteOffsets(OffsetDeleteRequest),
    /// One group of DescribeGroups.
    Describe {
        /// The group.
        group_id: String,
    },
    /// ListGroups: the groups of the shard that pass both filters; an empty filter passes all.
    List {
        /// Names of states (KIP-518).
        states: Vec<String>,
        /// Names of types (KIP-848).
        types: Vec<String>,
    },
    /// One group of DeleteGroups.
    Delete {
        /// The group.
        group_id: String,
    },
}

impl GroupRequest {
    /// Checks the length of the strings that are stored in records.
    ///
    /// # Errors
    /// [`ErrorCode::InvalidGroupId`] or [`ErrorCode::InvalidRequest`] if one is too long to be stored.
    pub(super) fn check_texts(&self) -> Result<(), ErrorCode> {
        let is_long = |text: &str| text.len() > MAX_TEXT_BYTES;
        match self {
            Self::Join { request, client_id, client_host, .. } => {
                let instance_id = request.group_instance_id.as_deref().unwrap_or_default();
                let texts = [&request.member_id, &request.protocol_type, client_id, client_host];
                let names = request.protocols.iter().map(|protocol| &protocol.name);
                if is_long(&request.group_id) {
                    Err(ErrorCode::InvalidGroupId)
                } else if instance_id.len() > MAX_INSTANCE_ID_BYTES
                    || texts.into_iter().chain(names).any(|text| is_long(text))
                {
                    Err(ErrorCode::InvalidRequest)
                } else {
                    Ok(())
                }
            }
            Self::CommitOffsets { request, .. } if is_long(&request.group_id) => {
                Err(ErrorCode::InvalidGroupId)
            }
            Self::CommitOffsets { request, .. }
                if request.topics.iter().any(|topic| is_long(&topic.name)) =>
            {
                Err(ErrorCode::InvalidRequest)
            }
            Self::CommitTransactionalOffsets { request, .. } if is_long(&request.group_id) => {
                Err(ErrorCode::InvalidGroupId)
            }
            Self::CommitTransactionalOffsets { request, .. }
                if request.topics.iter().any(|topic| is_long(&topic.name)) =>
            {
                Err(ErrorCode::InvalidRequest)
            }
            _ => Ok(()),
        }
    }
}
