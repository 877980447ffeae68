//! The inputs of the producer's batch sender, and the actions that this state machine returns to its driver.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::records::ProducerIdentity;

use super::delivery::Written;
use crate::connection::Backoff;

/// Index of a topic partition within one producer.
pub(super) type SlotId = usize;

/// The sender's part of the configuration.
#[derive(Debug, Clone)]
pub(super) struct SenderSettings {
    pub(super) idempotent: bool,
    /// The transaction state machine supplies the producer id and epoch, and a sequence error fails the
    /// transaction.
    pub(super) transactional: bool,
    pub(super) max_in_flight: usize,
    pub(super) max_request_size: usize,
    pub(super) delivery_timeout: Duration,
    pub(super) retries: u32,
    pub(super) backoff: Backoff,
}

/// The partitions that may send new batches. Retries are always allowed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Gate {
    Open,
    Shut,
    Partitions(BTreeSet<SlotId>),
}

impl Gate {
    /// Whether `slot` may send a new batch.
    pub(super) fn admits(&self, slot: SlotId) -> bool {
        match self {
            Self::Open => true,
            Self::Shut => false,
            Self::Partitions(slots) => slots.contains(&slot),
        }
    }
}

/// When a partition's next batch may be taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Readiness {
    /// There is none.
    Empty,
    /// It lingers until this time.
    At(Duration),
    /// It is due.
    Ready,
}

/// A batch as the source hands it over.
#[derive(Debug)]
pub(super) struct TakenBatch<B> {
    pub(super) payload: B,
    pub(super) records: i32,
    pub(super) created: Duration,
}

/// The source of batches: the accumulator, or a test double.
pub(super) trait BatchSource<B> {
    /// Returns when the next batch of `slot` is due.
    fn readiness(&mut self, slot: SlotId, now: Duration) -> Readiness;
    /// Bytes of the next batch of `slot`, and when its first record was accepted.
    fn peek(&mut self, slot: SlotId) -> Option<(usize, Duration)>;
    /// Takes the next batch of `slot`, due or not.
    fn take(&mut self, slot: SlotId) -> Option<TakenBatch<B>>;
}

/// One batch of a request.
#[derive(Debug, Clone)]
pub(super) struct OutgoingBatch<B> {
    pub(super) slot: SlotId,
    pub(super) payload: B,
    pub(super) identity: Option<ProducerIdentity>,
}

/// The reason why a batch failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum BatchFailure {
    Refused {
        code: ErrorCode,
        message: Option<Arc<str>>,
    },
    Timeout {
        last: Option<Arc<str>>,
    },
    Encode {
        reason: Arc<str>,
    },
    /// Its transaction was aborted or has failed.
    Dropped {
        reason: Arc<str>,
    },
}

/// A batch that can be split in two after MESSAGE_TOO_LARGE.
pub(super) trait Divisible: Sized {
    /// Returns both halves with their record counts, in order, or `None` if the batch cannot be split.
    fn divide(&self) -> Option<[(Self, i32); 2]>;
}

/// An action for the sending task.
#[derive(Debug)]
pub(super) enum SenderEffect<B> {
    /// Send these batches to the broker, in order.
    Produce { request: u64, node: i32, batches: Vec<OutgoingBatch<B>> },
    /// Request a producer id.
    AcquireIdentity,
    /// Refresh the stale metadata.
    RefreshMetadata,
    /// Complete the batch's deliveries.
    Finish { payload: B, outcome: Result<Written, BatchFailure> },
}

/// The result for one batch of a Produce request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum BatchResult {
    Written(Written),
    Error {
        code: ErrorCode,
        message: Option<Arc<str>>,
    },
    /// The batch was not sent, because it cannot be encoded.
    Unencodable {
        reason: Arc<str>,
    },
}
