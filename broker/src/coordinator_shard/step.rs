//! The output of one step of a coordinator shard: log entries to append and replies to send.

use bytes::Bytes;

/// Identifies a request that waits for a reply. The shard task assigns tokens and never reuses them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplyToken(pub u64);

/// One record of a coordinator's partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CoordinatorRecord {
    /// A two-byte record type, followed by the key's fields.
    pub key: Bytes,
    /// Two bytes of version, then the value's fields; `None` deletes the key.
    pub value: Option<Bytes>,
}

/// The producer of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransactionProducer {
    /// Its id.
    pub id: i64,
    /// Its epoch.
    pub epoch: i16,
}

/// A transaction marker in a partition of `__consumer_offsets`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OffsetsMarker {
    /// The producer whose transaction ends.
    pub producer_id: i64,
    /// The marker's epoch. From transaction version 2 on, it is one above the records' epoch (KIP-890).
    pub producer_epoch: i16,
    /// The transaction coordinator's epoch. The log rejects stale ones.
    pub coordinator_epoch: i32,
    /// True for a commit, false for an abort.
    pub committed: bool,
}

/// One entry of a shard's log; it has one offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogEntry {
    /// A record that takes effect immediately.
    Record(CoordinatorRecord),
    /// A record that takes effect when the producer's transaction commits.
    Transactional(TransactionProducer, CoordinatorRecord),
    /// A commit or abort marker.
    Marker(OffsetsMarker),
}

impl From<CoordinatorRecord> for LogEntry {
    fn from(record: CoordinatorRecord) -> Self {
        Self::Record(record)
    }
}

/// A check against the log's producer state that must pass before a request is handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProducerCheck {
    /// The request writes records of this producer's transaction.
    Records {
        /// The producer.
        producer: TransactionProducer,
        /// The log end offset when the transaction coordinator was consulted. A marker written since then
        /// means that the verified transaction has ended (KIP-890).
        asked_at: i64,
    },
    /// The request writes this marker.
    Marker(OffsetsMarker),
}

/// The output of a step. `E` is the appended type: [`LogEntry`] if the shard takes part in transactions.
///
/// The records are appended in order. The replies are sent when the high watermark covers everything that the
/// shard has appended so far, including these records. If the append fails, the replies are discarded and the
/// shard is reloaded.
#[derive(Debug)]
pub struct Output<R, E = CoordinatorRecord> {
    /// Records to append, in order.
    pub records: Vec<E>,
    /// Replies to send once the records are durable.
    pub replies: Vec<(ReplyToken, R)>,
}

impl<R, E> Default for Output<R, E> {
    fn default() -> Self {
        Self { records: Vec::new(), replies: Vec::new() }
    }
}

impl<R, E> Output<R, E> {
    /// Appends the output of a later step.
    pub fn extend(&mut self, later: Self) {
        self.records.extend(later.records);
        self.replies.extend(later.replies);
    }
}
