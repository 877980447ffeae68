//! Decides which records of a batch survive compaction.
//!
//! ```text
//! all records retained   -> the batch, unchanged
//! some retained          -> a rewritten batch with the same offsets, sequence numbers and codec
//! none retained          -> dropped, or an empty batch if its header is still needed
//! tombstones or unneeded markers retained for the first time -> the batch gets a delete horizon (KIP-534)
//! ```

use super::key_map::KeyMap;
use super::pass::CompactionError;
use super::transactions::MarkerFate;
use crate::validation::MAX_UNCOMPRESSED_BYTES;
use bytes::Bytes;
use tidemill_protocol::records::{
    BatchBuilder, BatchError, BatchHeader, BatchOptions, Compression, ProducerIdentity, RecordBatch,
    RecordRef,
};

/// The inputs that determine which records a pass retains.
#[derive(Debug)]
pub(super) struct Filter<'a> {
    pub(super) keys: &'a KeyMap,
    /// The map covers everything below this offset, which is the end of a batch.
    pub(super) mapped_end: i64,
    pub(super) now_ms: i64,
    /// Tombstones and markers from this offset on stay, even past their delete horizon.
    pub(super) deletions_kept_from: i64,
    pub(super) delete_retention_ms: i64,
}

/// The transactional status of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BatchStatus {
    /// Committed or non-transactional data.
    Committed,
    /// Data of an aborted transaction.
    Aborted,
    /// A marker.
    Marker(MarkerFate),
}

/// The result of filtering a batch.
#[derive(Debug)]
pub(super) enum FilteredBatch {
    /// The batch is retained unchanged.
    Whole,
    /// The rewritten batch and its record count.
    Rewritten(Bytes, u64),
    /// The batch is dropped.
    Nothing,
}

impl Filter<'_> {
    /// Filters a batch. With `keep_empty`, its header is retained even if no record is.
    pub(super) fn judge(
        &self,
        batch: &RecordBatch,
        standing: BatchStatus,
        keep_empty: bool,
    ) -> Result<FilteredBatch, CompactionError> {
        let header = batch.header();
        let horizon = header.attributes.has_delete_horizon().then_some(header.base_timestamp);
        let is_past_horizon = horizon.is_some_and(|horizon| horizon <= self.now_ms)
            && header.end_offset() <= self.deletions_kept_from;
        match standing {
            _ if header.record_count == 0 && keep_empty => Ok(FilteredBatch::Whole),
            _ if header.record_count == 0 => Ok(FilteredBatch::Nothing),
            BatchStatus::Aborted => nothing(batch, keep_empty),
            BatchStatus::Marker(MarkerFate::Needed(_)) => Ok(FilteredBatch::Whole),
            BatchStatus::Marker(MarkerFate::Unneeded) if is_past_horizon => nothing(batch, keep_empty),
            BatchStatus::Marker(MarkerFate::Unneeded) if horizon.is_some() => Ok(FilteredBatch::Whole),
            BatchStatus::Marker(MarkerFate::Unneeded) => {
                self.rewrite(batch, Some(self.new_horizon()), |_| true)
            }
            // Keys beyond the end of the map are not known yet.
            BatchStatus::Committed if header.base_offset >= self.mapped_end => Ok(FilteredBatch::Whole),
            BatchStatus::Committed => self.judge_data(batch, horizon, is_past_horizon, keep_empty),
        }
    }

    fn judge_data(
        &self,
        batch: &RecordBatch,
        horizon: Option<i64>,
        is_past_horizon: bool,
        keep_empty: bool,
    ) -> Result<FilteredBatch, CompactionError> {
        let stays = |record: &RecordRef<'_>| {
            // Records without a key predate the compact policy and are dropped.
            let Some(key) = record.key else {
                return false;
            };
            let is_last = self.keys.last_offset(key).is_none_or(|last| record.offset >= last);
            is_last && (record.value.is_some() || !is_past_horizon)
        };
        let mut staying = 0;
        let mut tombstones = 0;
        for record in &batch.records(MAX_UNCOMPRESSED_BYTES)? {
            let record = record?;
            if stays(&record) {
                staying += 1;
                tombstones += i32::from(record.value.is_none());
            }
        }
        if staying == 0 {
            return nothing(batch, keep_empty);
        }
        let needs_horizon = tombstones > 0 && horizon.is_none();
        if staying == batch.header().record_count && !needs_horizon {
            return Ok(FilteredBatch::Whole);
        }
        let horizon = if needs_horizon { Some(self.new_horizon()) } else { horizon };
        self.rewrite(batch, horizon, stays)
    }

    fn new_horizon(&self) -> i64 {
        self.now_ms.saturating_add(self.delete_retention_ms)
    }

    /// Rewrites the batch with only the records for which `stays` returns true.
    fn rewrite(
        &self,
        batch: &RecordBatch,
        delete_horizon_ms: Option<i64>,
        stays: impl Fn(&RecordRef<'_>) -> bool,
    ) -> Result<FilteredBatch, CompactionError> {
        let options = BatchOptions {
            compression: batch.compression()?,
            delete_horizon_ms,
            initial_capacity: batch.size_bytes(),
            ..options_of(batch)
        };
        let mut builder = BatchBuilder::new(options);
        for record in &batch.records(MAX_UNCOMPRESSED_BYTES)? {
            let record = record?;
            if stays(&record) && builder.try_append_record(&record).is_none() {
                let BatchHeader { base_offset, last_offset_delta, .. } = *batch.header();
                return Err(BatchError::InvalidOffsetDelta { base_offset, last_offset_delta }.into());
            }
        }
        builder.extend_to(batch.header().last_offset_delta);
        let count = builder.len() as u64;
        Ok(FilteredBatch::Rewritten(builder.build()?, count))
    }
}

fn options_of(batch: &RecordBatch) -> BatchOptions {
    let header = batch.header();
    let producer = header.has_producer_id().then_some(ProducerIdentity {
        id: header.producer_id,
        epoch: header.producer_epoch,
        base_sequence: header.base_sequence,
    });
    BatchOptions {
        timestamp_type: batch.timestamp_type(),
        producer,
        transactional: batch.is_transactional(),
        control: batch.is_control(),
        base_offset: header.base_offset,
        leader_epoch: header.partition_leader_epoch,
        ..BatchOptions::default()
    }
}

/// Drops the batch or, with `keep_empty`, retains only its offsets, producer, sequence numbers and max
/// timestamp.
fn nothing(batch: &RecordBatch, keep_empty: bool) -> Result<FilteredBatch, CompactionError> {
    if !keep_empty {
        return Ok(FilteredBatch::Nothing);
    }
    let mut builder = BatchBuilder::new(BatchOptions { compression: Compression::None, ..options_of(batch) });
    builder.extend_to(batch.header().last_offset_delta);
    let mut bytes = builder.build()?;
    let empty = RecordBatch::decode_next(&mut bytes)?.expect("the builder produced one batch");
    let header = BatchHeader { max_timestamp: batch.header().max_timestamp, ..*empty.header() };
    Ok(FilteredBatch::Rewritten(empty.with_header(header).into_bytes(), 0))
}
