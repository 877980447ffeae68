//! The inputs and effects of the transaction state machine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::ErrorCode;

use crate::connection::Backoff;
use crate::producer::effects::SlotId;
use crate::{ConsumerGroupMetadata, OffsetAndMetadata, TopicPartition};

/// The state machine's part of the configuration.
#[derive(Debug, Clone)]
pub(in crate::producer) struct TransactionSettings {
    pub(in crate::producer) backoff: Backoff,
    /// Highest level of `transaction.version` to use.
    pub(in crate::producer) max_version: i16,
    /// How long a closed producer tries to abort its open transaction.
    pub(in crate::producer) close_timeout: Duration,
}

/// The transaction protocol version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::producer) enum Protocol {
    /// Partitions and groups are added to the transaction explicitly (KIP-98).
    V1,
    /// The first write adds them implicitly, and each transaction bumps the epoch (KIP-890).
    V2,
}

/// An operation whose caller waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Operation {
    Init,
    Commit,
    Abort,
    /// A call of `send_offsets_to_transaction`, by number.
    Offsets(u64),
}

impl Operation {
    /// Returns the name of the public method.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Init => "init_transactions",
            Self::Commit => "commit_transaction",
            Self::Abort => "abort_transaction",
            Self::Offsets(_) => "send_offsets_to_transaction",
        }
    }
}

/// Offsets to commit with the transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct GroupOffsets {
    pub(super) group: ConsumerGroupMetadata,
    pub(super) offsets: BTreeMap<TopicPartition, OffsetAndMetadata>,
}

/// A call to a coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Call {
    /// InitProducerId. With the current id and epoch, it bumps the epoch (KIP-360).
    Init { recover: Option<(i64, i16)> },
    /// AddPartitionsToTxn.
    AddPartitions { slots: BTreeSet<SlotId> },
    /// AddOffsetsToTxn.
    AddOffsets { group_id: Arc<str> },
    /// TxnOffsetCommit, to the group's coordinator.
    CommitOffsets { offsets: Arc<GroupOffsets> },
    /// EndTxn.
    End { committed: bool },
}

impl Call {
    /// Returns the name of the API.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Init { .. } => "InitProducerId",
            Self::AddPartitions { .. } => "AddPartitionsToTxn",
            Self::AddOffsets { .. } => "AddOffsetsToTxn",
            Self::CommitOffsets { .. } => "TxnOffsetCommit",
            Self::End { .. } => "EndTxn",
        }
    }
}

/// The producer id, epoch and protocol version of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Caller {
    pub(super) producer_id: i64,
    pub(super) epoch: i16,
    pub(super) protocol: Protocol,
}

/// An action for the sending task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::producer) enum TransactionEffect {
    /// Send a coordinator request, and report its result under the same number.
    Call(NumberedCall),
    /// Restart the sequence numbers of all partitions under this producer id and epoch.
    BeginEpoch { id: i64, epoch: i16 },
    /// Fail all batches that were never sent.
    DropUnsent { reason: Arc<str> },
    /// Fail all batches that are not in flight.
    DropAll { reason: Arc<str> },
}

/// A coordinator request and its number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::producer) struct NumberedCall {
    pub(super) number: u64,
    pub(super) call: Call,
    pub(super) caller: Caller,
}

impl NumberedCall {
    /// Returns the name of the API.
    pub(super) fn name(&self) -> &'static str {
        self.call.name()
    }
}

/// How a call ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum CallEnd {
    Answered(CoordinatorResponse),
    /// No valid response, so the request may or may not have taken effect.
    Unanswered {
        reason: String,
        retriable: bool,
    },
}

/// A coordinator's response.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct CoordinatorResponse {
    /// The error code of each item of the request.
    pub(super) rows: Vec<(ErrorCode, Option<TopicPartition>)>,
    /// The producer id and epoch to continue with, if the response has them.
    pub(super) identity: Option<(i64, i16)>,
    /// Level of `transaction.version` the cluster has finalised.
    pub(super) transaction_version: i16,
}
