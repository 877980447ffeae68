//! Record batches in format version 2, as carried by Produce and Fetch and stored in segments.
//!
//! Reading order: `header` (the 61-byte batch header), `batch` (a received batch), `record` (its records),
//! `compression`, `gzip` and `snappy_stream` (codecs), `control` (transaction markers), `builder` (new
//! batches). The format is specified under "Record Batch" in the Kafka documentation (KIP-98). Message
//! formats 0 and 1 are rejected, as in Kafka 4 (KIP-724).

mod batch;
mod builder;
mod compression;
mod control;
mod gzip;
mod header;
mod record;
mod snappy_stream;
#[cfg(test)]
mod tests;

pub use batch::{BatchError, RecordBatch};
pub use builder::{BatchBuilder, BatchOptions, ProducerIdentity};
pub use compression::{Compression, CompressionError, compress, decompress};
pub use control::{ControlError, ControlType, EndTransactionMarker};
pub use header::{Attributes, BatchHeader, HEADER_BYTES, PREFIX_BYTES, TimestampType, sequence_after};
pub use record::{HeaderIter, HeaderRef, RecordError, RecordIter, RecordRef, RecordSet};

/// Timestamp of a record or batch that has none.
pub const NO_TIMESTAMP: i64 = -1;
/// Producer id of a batch whose producer is not idempotent.
pub const NO_PRODUCER_ID: i64 = -1;
/// Producer epoch of a batch whose producer is not idempotent.
pub const NO_PRODUCER_EPOCH: i16 = -1;
/// Base sequence of a batch whose producer is not idempotent.
pub const NO_SEQUENCE: i32 = -1;
/// Partition leader epoch of a batch that no leader has appended yet.
pub const NO_LEADER_EPOCH: i32 = -1;
