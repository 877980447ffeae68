//! Validates record batches before they are appended.
//!
//! Most rules need only the header. The records are scanned once to verify their count and derive
//! `maxTimestamp`, as Kafka does. They are fully decoded only to check the keys of a compacted topic and the
//! timestamp bounds.

use crate::config::{LogConfig, millis};
use bytes::Bytes;
use tidemill_protocol::records::{
    BatchError, BatchHeader, NO_TIMESTAMP, RecordBatch, RecordRef, RecordSet, TimestampType,
};

/// Limit on the decompressed size of one batch, in bytes.
pub(crate) const MAX_UNCOMPRESSED_BYTES: usize = 100 << 20;

/// Maximum number of per-record errors reported for a rejected batch.
const MAX_RECORD_FAULTS: usize = 100;

/// The source of an append, which determines the checks that apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendOrigin {
    /// A producer: exactly one batch, no control records, and sequence numbers are checked. A transactional
    /// batch requires a transaction that is already open in this log.
    Client,
    /// A producer that the transaction coordinator has verified, so its transaction may start in this log.
    AdmittedClient(Admission),
    /// This broker's coordinators: their own records and transaction markers.
    Coordinator,
    /// Replication from a leader: the batches already have their offsets and epochs.
    Replica,
}

/// The transaction coordinator's confirmation that a producer may start a transaction in a log (KIP-890).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Admission {
    /// The log end offset when the coordinator was consulted. A marker written since then voids the
    /// admission.
    pub asked_at: i64,
    /// Whether the producer bumps its epoch for each transaction. If so, its first batch in a log that has no
    /// state for it must have sequence number 0.
    pub begins_at_zero: bool,
}

impl AppendOrigin {
    fn is_client(self) -> bool {
        matches!(self, Self::Client | Self::AdmittedClient(_))
    }
}

/// An error in one record of a rejected batch (Produce, `record_errors`, KIP-467).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordFault {
    /// Position of the record in the batch, from 0.
    pub batch_index: i32,
    /// The error message.
    pub message: String,
}

/// The reason why a batch is rejected before anything is written.
#[derive(Debug, thiserror::Error)]
pub enum ValidationError {
    /// The bytes are not valid batches (CORRUPT_MESSAGE), or their format version is unsupported.
    #[error("the records are malformed")]
    Malformed(#[source] BatchError),
    /// A producer sent no batch or several.
    #[error("expected one record batch, found {found}")]
    BatchCount {
        /// 0, or 2 for two or more.
        found: usize,
    },
    /// The batch is larger than `max.message.bytes`: MESSAGE_TOO_LARGE.
    #[error("the record batch has {size} bytes, more than max.message.bytes = {limit}")]
    TooLarge {
        /// Bytes of the batch.
        size: usize,
        /// The limit.
        limit: u32,
    },
    /// The batch is larger than a segment: RECORD_LIST_TOO_LARGE.
    #[error("the records have {size} bytes, more than segment.bytes = {limit}")]
    LargerThanSegment {
        /// Bytes of the records.
        size: usize,
        /// The limit.
        limit: u32,
    },
    /// A rule of the format or the topic is broken: INVALID_RECORD.
    #[error("{rule}")]
    InvalidRecord {
        /// The rule.
        rule: &'static str,
        /// The offending records, if the rule applies to single records; at most 100.
        faults: Vec<RecordFault>,
    },
    /// A timestamp is outside the topic's bounds: INVALID_TIMESTAMP.
    #[error("{}", timestamp_fault(*found, *min, *max))]
    InvalidTimestamp {
        /// The timestamp, milliseconds.
        found: i64,
        /// The smallest allowed timestamp.
        min: i64,
        /// The largest allowed timestamp.
        max: i64,
        /// The records, if they are known; at most 100.
        faults: Vec<RecordFault>,
    },
    /// A replicated batch does not follow the end of the log.
    #[error("replicated batch begins at offset {found}, the log ends at {expected}")]
    OffsetGap {
        /// The batch's base offset.
        found: i64,
        /// The log's end offset.
        expected: i64,
    },
}

/// Splits `records` into batches and checks every one.
pub(crate) fn validate(
    mut records: Bytes,
    origin: AppendOrigin,
    config: &LogConfig,
    wall_ms: i64,
) -> Result<Vec<RecordBatch>, ValidationError> {
    let size = records.len();
    // A follower must accept the leader's batches, whatever its own configuration says.
    if size as u64 > u64::from(config.segment_bytes) && origin != AppendOrigin::Replica {
        return Err(ValidationError::LargerThanSegment { size, limit: config.segment_bytes });
    }
    let mut batches = Vec::with_capacity(1);
    while let Some(batch) = RecordBatch::decode_next(&mut records).map_err(ValidationError::Malformed)? {
        if origin.is_client() && !batches.is_empty() {
            return Err(ValidationError::BatchCount { found: 2 });
        }
        batches.push(check_batch(batch, origin, config, wall_ms)?);
    }
    if batches.is_empty() { Err(ValidationError::BatchCount { found: 0 }) } else { Ok(batches) }
}

/// Returns the batch, with `maxTimestamp` corrected if the producer's value was wrong.
fn check_batch(
    mut batch: RecordBatch,
    origin: AppendOrigin,
    config: &LogConfig,
    wall_ms: i64,
) -> Result<RecordBatch, ValidationError> {
    batch.verify_checksum().map_err(ValidationError::Malformed)?;
    batch.compression().map_err(ValidationError::Malformed)?;
    if origin == AppendOrigin::Replica {
        return Ok(batch);
    }
    let size = batch.size_bytes();
    let limit = config.max_message_bytes;
    // Markers are exempt so that a transaction can always end. Only the broker writes them, and they are
    // small.
    if size as u64 > u64::from(limit) && !batch.is_control() {
        return Err(ValidationError::TooLarge { size, limit });
    }
    check_header(batch.header(), origin)?;
    let records = batch.records(MAX_UNCOMPRESSED_BYTES).map_err(ValidationError::Malformed)?;
    let max_timestamp = records.largest_timestamp().map_err(ValidationError::Malformed)?;
    if max_timestamp != batch.header().max_timestamp {
        batch = batch.with_header(BatchHeader { max_timestamp, ..*batch.header() });
    }
    check_timestamps(&batch, &records, config, wall_ms)?;
    if config.cleanup.compact && !batch.is_control() {
        check_keys(&records)?;
    }
    Ok(batch)
}

fn check_header(header: &BatchHeader, origin: AppendOrigin) -> Result<(), ValidationError> {
    let client = origin.is_client();
    let broken = if header.record_count <= 0 || header.record_count - 1 != header.last_offset_delta {
        "the record count differs from the offset range of the batch"
    } else if client && header.attributes.is_control() {
        "only the broker writes control batches"
    } else if client && header.attributes.timestamp_type() == TimestampType::LogAppendTime {
        "only the broker sets the append time"
    } else if client && header.has_producer_id() && header.base_sequence < 0 {
        "a batch with a producer id needs a sequence number"
    } else if client && header.has_producer_id() && header.producer_epoch < 0 {
        "a batch with a producer id needs a producer epoch"
    } else if header.attributes.is_transactional() && !header.has_producer_id() {
        "a transactional batch needs a producer id"
    } else {
        return Ok(());
    };
    Err(ValidationError::InvalidRecord { rule: broken, faults: Vec::new() })
}

fn timestamp_fault(found: i64, min: i64, max: i64) -> String {
    if found > max {
        format!(
            "timestamp {found} is too far in the future: message.timestamp.after.max.ms allows at most {max}"
        )
    } else {
        format!(
            "a timestamp is too far in the past: message.timestamp.before.max.ms allows none before {min}"
        )
    }
}

fn check_timestamps(
    batch: &RecordBatch,
    records: &RecordSet,
    config: &LogConfig,
    wall_ms: i64,
) -> Result<(), ValidationError> {
    if config.timestamp_type == TimestampType::LogAppendTime || batch.is_control() {
        return Ok(());
    }
    let min = config.timestamp_before_max.map_or(i64::MIN, |limit| wall_ms.saturating_sub(millis(limit)));
    let max = config.timestamp_after_max.map_or(i64::MAX, |limit| wall_ms.saturating_add(millis(limit)));
    let allowed = |timestamp: i64| timestamp == NO_TIMESTAMP || (min..=max).contains(&timestamp);
    let largest = batch.header().max_timestamp;
    if allowed(largest) && config.timestamp_before_max.is_none() {
        return Ok(());
    }
    let fault = |record: &RecordRef<'_>| {
        (!allowed(record.timestamp)).then(|| timestamp_fault(record.timestamp, min, max))
    };
    let faults = find_faults(records, fault)?;
    if faults.is_empty() && allowed(largest) {
        return Ok(());
    }
    Err(ValidationError::InvalidTimestamp { found: largest, min, max, faults })
}

fn check_keys(records: &RecordSet) -> Result<(), ValidationError> {
    let fault =
        |record: &RecordRef<'_>| record.key.is_none().then(|| "a compacted topic needs keys".to_owned());
    let faults = find_faults(records, fault)?;
    if faults.is_empty() {
        return Ok(());
    }
    Err(ValidationError::InvalidRecord {
        rule: "a compacted topic does not accept records without key",
        faults,
    })
}

/// Decodes the records and collects the errors that `fault` reports.
fn find_faults(
    records: &RecordSet,
    fault: impl Fn(&RecordRef<'_>) -> Option<String>,
) -> Result<Vec<RecordFault>, ValidationError> {
    let mut faults = Vec::new();
    for (batch_index, record) in (0..).zip(records) {
        let record = record.map_err(ValidationError::Malformed)?;
        if faults.len() < MAX_RECORD_FAULTS
            && let Some(message) = fault(&record)
        {
            faults.push(RecordFault { batch_index, message });
        }
    }
    Ok(faults)
}
