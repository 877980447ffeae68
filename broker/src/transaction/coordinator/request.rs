//! The requests and replies of a transaction shard.

use std::collections::BTreeSet;

use tidemill_protocol::ErrorCode;

use super::marking::{MarkerHandoff, MarkerWork};
use crate::transaction::records::MAX_ID_BYTES;
use crate::transaction::state::TransactionState;
use crate::transaction::transactional_id::{
    EndTxnParameters, InitParameters, Producer, TopicPartition, Transaction,
};

/// A request to one shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TransactionRequest {
    /// InitProducerId.
    Initialize { transactional_id: String, request: InitParameters },
    /// AddPartitionsToTxn, AddOffsetsToTxn, or an implicit add by a write under KIP-890.
    Add { transactional_id: String, producer: Producer, partitions: BTreeSet<TopicPartition> },
    /// Returns the partitions that are not in the transaction.
    Verify { transactional_id: String, producer: Producer, partitions: BTreeSet<TopicPartition> },
    /// EndTxn.
    End { transactional_id: String, request: EndTxnParameters },
    /// One transactional id of DescribeTransactions.
    Describe { transactional_id: String },
    /// ListTransactions.
    List(ListFilter),
    /// Long-polls for transactions that need markers. The caller writes them.
    NextDecided,
    /// Every partition has its marker.
    MarkersWritten { transactional_id: String, handed: MarkerHandoff },
}

/// Selects the transactional ids to list. An empty or absent filter matches all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ListFilter {
    /// Names of states.
    pub(crate) states: Vec<String>,
    pub(crate) producer_ids: Vec<i64>,
    /// Only transactions that began longer ago than this.
    pub(crate) older_than_ms: Option<i64>,
}

/// A shard's reply to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TransactionReply {
    /// The request was rejected.
    Refused(ErrorCode),
    /// The caller must retry with a newly allocated producer id.
    NeedsProducerId,
    /// To Initialize and End: the producer id and epoch to use next.
    Producer(Producer),
    /// To Add and MarkersWritten.
    Done,
    /// To Verify: the partitions that are not in the transaction.
    Missing(BTreeSet<TopicPartition>),
    /// To Describe.
    Described(Box<Transaction>),
    /// To List.
    Listed(Vec<ListedTransaction>),
    /// To NextDecided.
    Decided(MarkerWork),
}

/// One transactional id of ListTransactions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ListedTransaction {
    pub(crate) transactional_id: String,
    pub(crate) producer_id: i64,
    pub(crate) state: TransactionState,
}

impl TransactionRequest {
    /// Checks the transactional id, which is stored in records.
    ///
    /// # Errors
    /// INVALID_REQUEST if there is no transactional id, or one too long to be stored.
    pub(super) fn check_text(&self) -> Result<(), ErrorCode> {
        match self {
            Self::Initialize { transactional_id, .. }
            | Self::Add { transactional_id, .. }
            | Self::Verify { transactional_id, .. }
            | Self::End { transactional_id, .. }
            | Self::Describe { transactional_id }
            | Self::MarkersWritten { transactional_id, .. }
                if transactional_id.is_empty() || transactional_id.len() > MAX_ID_BYTES =>
            {
                Err(ErrorCode::InvalidRequest)
            }
            _ => Ok(()),
        }
    }
}
