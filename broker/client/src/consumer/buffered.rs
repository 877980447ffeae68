//! Buffers the fetched records of one partition until they are polled, and filters out aborted transactions.

use std::collections::{HashSet, VecDeque};

use bytes::Bytes;
use tidemill_protocol::records::{BatchError, ControlType, RecordBatch, RecordSet};

use super::polled::ConsumedBatch;
use crate::TopicPartition;
use crate::config::IsolationLevel;

/// Limit on the decompressed size of a batch.
const MAX_DECOMPRESSED_BYTES: usize = 256 * 1024 * 1024;

/// A transaction that was aborted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct AbortedTransaction {
    pub(super) producer_id: i64,
    pub(super) first_offset: i64,
}

/// The records of one Fetch response.
#[derive(Debug)]
struct FetchedRecords {
    rest: Bytes,
    /// Aborted transactions that begin at or after the next batch, in order of their first offset.
    aborted: VecDeque<AbortedTransaction>,
    high_watermark: i64,
}

/// The remainder of a partially polled batch.
#[derive(Debug)]
struct PartialBatch {
    is_transactional: bool,
    set: RecordSet,
    end_offset: i64,
    leader_epoch: i32,
    high_watermark: i64,
}

/// How batches are read.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReadOptions {
    pub(super) check_crcs: bool,
    pub(super) isolation_level: IsolationLevel,
}

/// Fetched bytes of one partition, in offset order.
#[derive(Debug, Default)]
pub(super) struct Buffered {
    fetched: VecDeque<FetchedRecords>,
    partial: Option<PartialBatch>,
    size_bytes: usize,
    /// Producers whose current transaction is known to be aborted.
    aborting: HashSet<i64>,
    /// Whether the log has lacked an offset since the last batch with records was taken.
    has_passed_gap: bool,
}

/// The end of the complete batches in a Fetch response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FetchedEnd {
    pub(super) next_offset: i64,
    pub(super) leader_epoch: i32,
    pub(super) size_bytes: usize,
    /// The offset of the first batch, and the number of records in all batches, control records included.
    pub(super) base_offset: i64,
    pub(super) record_count: i64,
}

/// Finds the end of the complete batches from their headers alone, ignoring a truncated batch at the end.
pub(super) fn fetched_end(records: &Bytes) -> Result<Option<FetchedEnd>, BatchError> {
    let mut end: Option<FetchedEnd> = None;
    let mut position = 0;
    while let Some(rest) =
        records.get(position..).filter(|rest| rest.len() >= tidemill_protocol::records::HEADER_BYTES)
    {
        let header = RecordBatch::peek_header(rest)?;
        if header.size_bytes() > rest.len() {
            break;
        }
        position += header.size_bytes();
        end = Some(FetchedEnd {
            next_offset: header.end_offset(),
            leader_epoch: header.partition_leader_epoch,
            size_bytes: position,
            base_offset: end.map_or(header.base_offset, |end| end.base_offset),
            record_count: end.map_or(0, |end| end.record_count) + i64::from(header.record_count),
        });
    }
    Ok(end)
}

impl Buffered {
    /// Returns the number of buffered bytes.
    pub(super) fn size_bytes(&self) -> usize {
        self.size_bytes
    }

    /// Whether the buffer is empty.
    pub(super) fn is_empty(&self) -> bool {
        self.fetched.is_empty() && self.partial.is_none()
    }

    /// Discards all records and transaction state.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    /// Adds the complete batches of a Fetch response.
    pub(super) fn push(&mut self, records: Bytes, aborted: Vec<AbortedTransaction>, high_watermark: i64) {
        self.size_bytes += records.len();
        let mut aborted = aborted;
        aborted.sort_unstable_by_key(|transaction| transaction.first_offset);
        self.fetched.push_back(FetchedRecords { rest: records, aborted: aborted.into(), high_watermark });
    }

    /// Takes the next batch from `position` on with at most `max_records` records (at least 1).
    ///
    /// A batch without records is returned as well: it moves the position.
    pub(super) fn take(
        &mut self,
        partition: &TopicPartition,
        position: i64,
        max_records: usize,
        options: ReadOptions,
    ) -> Result<Option<ConsumedBatch>, BatchError> {
        let partial = match self.partial.take() {
            Some(partial) => partial,
            None => match self.next_batch(position, options)? {
                Some(batch) => batch,
                None => return Ok(None),
            },
        };
        let PartialBatch { set, end_offset, leader_epoch, high_watermark, is_transactional } = partial;
        let set = from(set, position)?;
        let is_compacted = set.stated_count() > 0 && std::mem::take(&mut self.has_passed_gap);
        let mut batch = ConsumedBatch {
            partition: partition.clone(),
            set,
            end_offset,
            high_watermark,
            leader_epoch,
            is_transactional,
            is_compacted,
        };
        if batch.len() > max_records {
            let (taken, rest) = batch.set.split_at(max_records)?;
            batch.end_offset = first_offset(&rest)?.unwrap_or(end_offset);
            batch.set = taken;
            // The gap may be in the rest.
            self.has_passed_gap = is_compacted;
            self.partial =
                Some(PartialBatch { set: rest, end_offset, leader_epoch, high_watermark, is_transactional });
        } else if self.fetched.front().is_some_and(|fetched| fetched.rest.is_empty()) {
            self.fetched.pop_front();
        }
        Ok(Some(batch))
    }

    /// Reads the next batch that is not entirely before `position`.
    fn next_batch(
        &mut self,
        position: i64,
        options: ReadOptions,
    ) -> Result<Option<PartialBatch>, BatchError> {
        while let Some(fetched) = self.fetched.front_mut() {
            let before = fetched.rest.len();
            let decoded = RecordBatch::decode_next(&mut fetched.rest);
            self.size_bytes = self.size_bytes.saturating_sub(before - fetched.rest.len());
            let Some(batch) = decoded? else {
                self.fetched.pop_front();
                continue;
            };
            if batch.last_offset() < position {
                continue;
            }
            if options.check_crcs {
                batch.verify_checksum()?;
            }
            let high_watermark = fetched.high_watermark;
            let aborted = note_aborted(&mut self.aborting, &mut fetched.aborted, &batch, options)?;
            let hidden = aborted || batch.is_control();
            let header = *batch.header();
            let offset_count = header.end_offset() - header.base_offset.min(position);
            self.has_passed_gap |= i64::from(header.record_count) < offset_count;
            let set = if hidden { empty_set(&batch)? } else { batch.records(MAX_DECOMPRESSED_BYTES)? };
            return Ok(Some(PartialBatch {
                set,
                end_offset: header.end_offset(),
                leader_epoch: header.partition_leader_epoch,
                high_watermark,
                is_transactional: batch.is_transactional(),
            }));
        }
        Ok(None)
    }
}

/// Advances the set of aborted transactions to `batch`, and returns whether the batch must be hidden.
fn note_aborted(
    aborting: &mut HashSet<i64>,
    aborted: &mut VecDeque<AbortedTransaction>,
    batch: &RecordBatch,
    options: ReadOptions,
) -> Result<bool, BatchError> {
    if options.isolation_level == IsolationLevel::ReadUncommitted {
        return Ok(false);
    }
    while let Some(next) = aborted.front().filter(|next| next.first_offset <= batch.last_offset()) {
        aborting.insert(next.producer_id);
        aborted.pop_front();
    }
    let producer_id = batch.header().producer_id;
    if batch.is_control() {
        let records = batch.records(MAX_DECOMPRESSED_BYTES)?;
        let first = records.iter().next().transpose()?;
        let control = first.and_then(|record| ControlType::from_key(record.key?).ok());
        if control == Some(ControlType::Abort) {
            aborting.remove(&producer_id);
        }
        return Ok(true);
    }
    Ok(batch.is_transactional() && aborting.contains(&producer_id))
}

/// Returns an empty record set for a batch that the caller must not see.
fn empty_set(batch: &RecordBatch) -> Result<RecordSet, BatchError> {
    let mut header = *batch.header();
    header.record_count = 0;
    header.attributes = header.attributes.with_compression(tidemill_protocol::records::Compression::None);
    header.batch_length = 49;
    let bytes = Bytes::copy_from_slice(&header.encode());
    let mut input = bytes;
    match RecordBatch::decode_next(&mut input)? {
        Some(empty) => empty.records(0),
        None => batch.records(MAX_DECOMPRESSED_BYTES),
    }
}

/// Returns the records of `set` from `position` on: a batch may begin before it.
fn from(set: RecordSet, position: i64) -> Result<RecordSet, BatchError> {
    if first_offset(&set)?.is_none_or(|first| first >= position) {
        return Ok(set);
    }
    let mut before = 0;
    for record in &set {
        if record?.offset >= position {
            break;
        }
        before += 1;
    }
    set.split_at(before).map(|(_, rest)| rest)
}

fn first_offset(set: &RecordSet) -> Result<Option<i64>, BatchError> {
    set.iter().next().map(|record| record.map(|record| record.offset)).transpose()
}
