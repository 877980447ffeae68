//! The interface through which a coordinator shard reads and appends to its partition.

use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;
use tidemill_protocol::ErrorCode;

use super::step::ProducerCheck;

/// A failure of a shard's log.
#[derive(Debug, thiserror::Error)]
pub enum ShardLogError {
    /// The batch exceeds the topic's size limit. Not retriable.
    #[error("the batch is larger than the topic allows")]
    TooLarge,
    /// The batch was not appended, or is not durable.
    #[error("the log is not available: {reason}")]
    Unavailable {
        /// The log's error message.
        reason: String,
    },
    /// The stored data cannot be read.
    #[error("the log cannot be read at offset {offset}: {reason}")]
    Damaged {
        /// The offset of the failed read.
        offset: i64,
        /// The cause.
        reason: String,
    },
}

/// Whole batches of a log.
#[derive(Debug, Clone)]
pub struct StoredBatches {
    /// The concatenated batches.
    pub bytes: Bytes,
    /// The offset after the last one.
    pub end_offset: i64,
}

/// A future that resolves when the requested offset is durable, or fails if it never will be.
pub type WhenDurable = Pin<Box<dyn Future<Output = Result<(), ShardLogError>> + Send>>;

/// A log that is written by exactly one shard and contains only that shard's records.
pub trait ShardLog: Send + Sync + 'static {
    /// Appends a batch and returns the new log end offset.
    ///
    /// # Errors
    /// [`ShardLogError`] if the batch was not appended.
    fn append(&self, batch: Bytes) -> impl Future<Output = Result<i64, ShardLogError>> + Send;

    /// Checks a pending write against the log's producer state.
    ///
    /// # Errors
    /// The error code to respond with.
    fn check(&self, check: ProducerCheck) -> Result<(), ErrorCode>;

    /// Returns the offset after the last batch, durable or not.
    fn end_offset(&self) -> i64;

    /// Waits until the high watermark reaches `end_offset`.
    fn when_durable(&self, end_offset: i64) -> WhenDurable;

    /// Returns the high watermark.
    fn high_watermark(&self) -> i64;

    /// Returns the first offset that can be read.
    fn start_offset(&self) -> i64;

    /// Reads batches from `offset` up to the high watermark; returns `None` at the end. Blocks on disk I/O.
    ///
    /// # Errors
    /// [`ShardLogError::Damaged`] or [`ShardLogError::Unavailable`].
    fn read_from(&self, offset: i64) -> Result<Option<StoredBatches>, ShardLogError>;
}
