//! The append path: validates batches, checks producer state, assigns offsets, rolls segments, writes and
//! indexes.

use super::{PartitionLog, SyncError};
use crate::config::{LogConfig, TopicCompression, millis};
use crate::file_names::{SNAPSHOT, offset_file_name};
use crate::producer_state::{ProducerError, SequenceCheck, StoredBatch, snapshot};
use crate::segment::Segment;
use crate::storage::{OpenMode, StorageError};
use crate::transaction_index::AbortedTransaction;
use crate::validation::{Admission, AppendOrigin, MAX_UNCOMPRESSED_BYTES, ValidationError, validate};
use bytes::Bytes;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::IoSlice;
use tidemill_environment::Now;
use tidemill_protocol::records::{
    Attributes, BatchBuilder, BatchError, BatchHeader, BatchOptions, CompressionError, EndTransactionMarker,
    HEADER_BYTES, NO_SEQUENCE, NO_TIMESTAMP, ProducerIdentity, RecordBatch, TimestampType,
};
use tidemill_recovery::{Recoverable, Recovery};

/// The origin and leader epoch of an append.
#[derive(Debug, Clone, Copy)]
pub struct AppendOptions {
    /// The source of the batches.
    pub origin: AppendOrigin,
    /// The leader epoch to stamp on the batches. Ignored for [`AppendOrigin::Replica`], whose batches keep
    /// their own.
    pub leader_epoch: i32,
}

/// The result of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AppendedInfo {
    /// Offset of the first record.
    pub base_offset: i64,
    /// Offset of the last record, inclusive.
    pub last_offset: i64,
    /// The timestamp assigned by the broker, with `message.timestamp.type=LogAppendTime`.
    pub log_append_time_ms: Option<i64>,
    /// The log's first readable offset.
    pub log_start_offset: i64,
    /// The batch is a duplicate. Nothing was appended, and the offsets are those of the original.
    pub duplicate: bool,
}

/// An append failure. Nothing was appended.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// The batch failed validation.
    #[error(transparent)]
    Invalid(#[from] ValidationError),
    /// The batch conflicts with its producer's epoch, sequence or transaction state.
    #[error(transparent)]
    Producer(#[from] ProducerError),
    /// The records could not be recompressed with the topic's codec.
    #[error("cannot encode the records with the topic's compression.type")]
    Compression(#[source] CompressionError),
    /// An I/O error. The log is unchanged.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The log rejects writes after an earlier failure.
    #[error(transparent)]
    Refused(#[from] SyncError),
}

impl Recoverable for AppendError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::Invalid(ValidationError::Malformed(_)) => Recovery::Corrupt,
            Self::Invalid(_) | Self::Compression(_) => Recovery::Fatal,
            Self::Producer(ProducerError::OldEpoch { .. } | ProducerError::CoordinatorFenced { .. }) => {
                Recovery::Fenced
            }
            Self::Producer(_) => Recovery::Abort,
            Self::Storage(_) | Self::Refused(_) => Recovery::Retry,
        }
    }
}

/// Batches that have been validated against a configuration and converted to its codec.
#[derive(Debug)]
pub struct ValidatedBatches(Vec<RecordBatch>);

impl ValidatedBatches {
    /// Splits `records` into batches, validates each, and recompresses those whose codec differs from the
    /// topic's.
    ///
    /// # Errors
    /// [`AppendError::Invalid`] and [`AppendError::Compression`].
    pub fn new(
        records: Bytes,
        origin: AppendOrigin,
        config: &LogConfig,
        now: Now,
    ) -> Result<Self, AppendError> {
        let batches = validate(records, origin, config, now.wall_ms)?;
        let TopicCompression::Codec { codec, level } = config.compression else {
            return Ok(Self(batches));
        };
        let recode = |batch: RecordBatch| {
            if origin == AppendOrigin::Replica
                || batch.is_control()
                || batch.compression().ok() == Some(codec)
            {
                return Ok(batch);
            }
            let options = BatchOptions { compression: codec, level, ..BatchOptions::default() };
            let batch = recompress(&batch, options)?;
            let size = batch.size_bytes();
            let limit = config.max_message_bytes;
            if size as u64 > u64::from(limit) {
                return Err(ValidationError::TooLarge { size, limit }.into());
            }
            Ok(batch)
        };
        batches.into_iter().map(recode).collect::<Result<_, _>>().map(Self)
    }
}

/// A batch that has its final header.
struct PlacedBatch {
    header: BatchHeader,
    encoded_header: [u8; HEADER_BYTES],
    records: Bytes,
    marker: Option<EndTransactionMarker>,
}

impl PartitionLog {
    /// Appends batches at the end of the log: one from a client, one or more otherwise.
    ///
    /// The records' bytes are not copied: they are written as received after a rebuilt header, unless the
    /// topic's `compression.type` asks for another codec. The data is in the page cache on return; see
    /// [`PartitionLog::begin_sync`]. On an error nothing is appended.
    ///
    /// # Errors
    /// [`AppendError`]; only [`AppendError::Refused`] is permanent for the log.
    pub fn append(
        &mut self,
        records: Bytes,
        options: AppendOptions,
        now: Now,
    ) -> Result<AppendedInfo, AppendError> {
        self.check_writable()?;
        let batches = ValidatedBatches::new(records, options.origin, &self.config, now)?;
        self.append_validated(batches, options, now)
    }

    /// Like [`PartitionLog::append`], for batches already validated with this log's configuration and the
    /// same origin. It reads only headers, so the caller holds the log's lock for little more than the write.
    ///
    /// # Errors
    /// As [`PartitionLog::append`].
    pub fn append_validated(
        &mut self,
        batches: ValidatedBatches,
        options: AppendOptions,
        now: Now,
    ) -> Result<AppendedInfo, AppendError> {
        self.check_writable()?;
        let mut placed = Vec::with_capacity(batches.0.len());
        let mut next_offset = self.end_offset();
        for batch in batches.0 {
            let marker = marker_of(&batch)?;
            if let Some(stored) = self.judge_producer(batch.header(), marker.as_ref(), options.origin)? {
                return Ok(self.duplicate_info(&stored));
            }
            let header = self.stored_header(&batch, next_offset, options, now.wall_ms)?;
            next_offset = header.end_offset();
            placed.push(PlacedBatch::new(header, &batch, marker));
        }
        self.roll_for(&placed, now)?;
        let base_offset = placed.first().map_or(next_offset, |batch| batch.header.base_offset);
        for batch in &placed {
            let BatchHeader { partition_leader_epoch, base_offset, .. } = batch.header;
            self.epochs.assign(&*self.storage, partition_leader_epoch, base_offset)?;
        }
        self.write(&placed)?;
        self.note(&placed, now);
        let stamped = options.origin != AppendOrigin::Replica
            && self.config.timestamp_type == TimestampType::LogAppendTime;
        Ok(AppendedInfo {
            base_offset,
            last_offset: next_offset - 1,
            log_append_time_ms: stamped.then_some(now.wall_ms),
            log_start_offset: self.log_start_offset,
            duplicate: false,
        })
    }

    /// Appends a batch that takes one offset and has no records, like one that compaction has emptied.
    ///
    /// # Errors
    /// As [`PartitionLog::append`].
    pub fn append_empty_batch(&mut self, leader_epoch: i32, now: Now) -> Result<AppendedInfo, AppendError> {
        let options =
            BatchOptions { base_offset: self.end_offset(), leader_epoch, ..BatchOptions::default() };
        let batch = BatchBuilder::new(options).build().map_err(AppendError::Compression)?;
        self.append(batch, AppendOptions { origin: AppendOrigin::Replica, leader_epoch }, now)
    }

    /// Checks that the log would accept a coordinator's transactional batch for this producer: the producer
    /// is not fenced, and its transaction is either open here or covered by `admission`.
    ///
    /// # Errors
    /// The [`ProducerError`] for the failed check.
    pub fn check_transactional(
        &self,
        producer_id: i64,
        producer_epoch: i16,
        admission: Admission,
    ) -> Result<(), ProducerError> {
        let header = self.coordinator_header(producer_id, producer_epoch, false);
        self.judge_producer(&header, None, AppendOrigin::Coordinator)?;
        self.producers.check_admission(&header, Some(admission))
    }

    /// Checks that the log would accept this marker.
    ///
    /// # Errors
    /// The [`ProducerError`] that the append would return.
    pub fn check_marker(
        &self,
        producer_id: i64,
        producer_epoch: i16,
        marker: &EndTransactionMarker,
    ) -> Result<(), ProducerError> {
        let header = self.coordinator_header(producer_id, producer_epoch, true);
        self.judge_producer(&header, Some(marker), AppendOrigin::Coordinator).map(|_| ())
    }

    /// The header that a coordinator's batch of one record would get.
    fn coordinator_header(&self, producer_id: i64, producer_epoch: i16, control: bool) -> BatchHeader {
        BatchHeader {
            base_offset: self.end_offset(),
            batch_length: 0,
            partition_leader_epoch: 0,
            magic: 2,
            crc: 0,
            attributes: Attributes::default().with_transactional(true).with_control(control),
            last_offset_delta: 0,
            base_timestamp: NO_TIMESTAMP,
            max_timestamp: NO_TIMESTAMP,
            producer_id,
            producer_epoch,
            base_sequence: NO_SEQUENCE,
            record_count: 1,
        }
    }

    fn judge_producer(
        &self,
        header: &BatchHeader,
        marker: Option<&EndTransactionMarker>,
        origin: AppendOrigin,
    ) -> Result<Option<StoredBatch>, ProducerError> {
        if !header.has_producer_id() || origin == AppendOrigin::Replica {
            return Ok(None);
        }
        match (marker, origin) {
            (Some(marker), _) => self.producers.check_marker(header, marker).map(|()| None),
            (None, AppendOrigin::Client) => self.judge_client(header, None),
            (None, AppendOrigin::AdmittedClient(admission)) => self.judge_client(header, Some(admission)),
            (None, _) => self.producers.check_epoch(header).map(|()| None),
        }
    }

    fn judge_client(
        &self,
        header: &BatchHeader,
        admission: Option<Admission>,
    ) -> Result<Option<StoredBatch>, ProducerError> {
        match self.producers.check_batch(header)? {
            SequenceCheck::Append => self.producers.check_admission(header, admission).map(|()| None),
            SequenceCheck::Duplicate(stored) => Ok(Some(stored)),
        }
    }

    fn duplicate_info(&self, stored: &StoredBatch) -> AppendedInfo {
        let stamped = self.config.timestamp_type == TimestampType::LogAppendTime;
        AppendedInfo {
            base_offset: stored.base_offset(),
            last_offset: stored.last_offset,
            log_append_time_ms: stamped.then_some(stored.timestamp),
            log_start_offset: self.log_start_offset,
            duplicate: true,
        }
    }

    /// Returns the header with which a batch is stored at `offset`. A replicated batch keeps the offset, epoch
    /// and timestamp that its leader assigned.
    fn stored_header(
        &self,
        batch: &RecordBatch,
        offset: i64,
        options: AppendOptions,
        wall_ms: i64,
    ) -> Result<BatchHeader, AppendError> {
        if options.origin == AppendOrigin::Replica {
            let header = *batch.header();
            if header.base_offset < offset {
                return Err(ValidationError::OffsetGap { found: header.base_offset, expected: offset }.into());
            }
            return Ok(header);
        }
        let mut header = match self.config.timestamp_type {
            TimestampType::LogAppendTime => batch.header_with_append_time(wall_ms),
            TimestampType::CreateTime => *batch.header(),
        };
        header.base_offset = offset;
        header.partition_leader_epoch = options.leader_epoch;
        Ok(header)
    }

    fn roll_for(&mut self, placed: &[PlacedBatch], now: Now) -> Result<(), StorageError> {
        let size: u64 = placed.iter().map(|batch| batch.header.size_bytes() as u64).sum();
        let last_offset = placed.last().map_or(0, |batch| batch.header.last_offset());
        let timestamp = placed.iter().map(|batch| batch.header.max_timestamp).max().unwrap_or(-1);
        let active = self.active();
        let entries = u64::from(self.config.segment_index_bytes);
        let is_full = active.size_bytes() + size > u64::from(self.config.segment_bytes)
            || active.offsets.len() >= entries / 8
            || active.times.len() + 1 >= entries / 12
            || last_offset - active.base_offset() > i64::from(i32::MAX);
        let is_old = self.active_age_ms(timestamp, now) > self.active_age_limit_ms();
        if !active.is_empty() && (is_full || is_old) { self.roll(now) } else { Ok(()) }
    }

    /// Returns the age of the active segment for a batch with `timestamp`, by record timestamps if available.
    pub(super) fn active_age_ms(&self, timestamp: i64, now: Now) -> i64 {
        match self.active().first_timestamp() {
            Some(first) if first >= 0 && timestamp >= 0 => timestamp.saturating_sub(first),
            _ => now.wall_ms.saturating_sub(self.active_since_ms),
        }
    }

    /// Returns the age at which the active segment rolls: `segment.ms` minus a jitter. The jitter is a hash
    /// of the directory and base offset, so it is stable between checks. For a compacted log the limit is at
    /// most `max.compaction.lag.ms`, because the active segment is never compacted (KIP-354).
    pub(super) fn active_age_limit_ms(&self) -> i64 {
        let max_lag = self.config.max_compaction_lag.filter(|_| self.config.cleanup.compact);
        let limit = millis(max_lag.map_or(self.config.segment_age, |lag| lag.min(self.config.segment_age)));
        let jitter = millis(self.config.segment_jitter).min(limit).unsigned_abs();
        if jitter == 0 {
            return limit;
        }
        let mut place = DefaultHasher::new();
        (&self.directory, self.active().base_offset()).hash(&mut place);
        limit - (place.finish() % jitter).cast_signed()
    }

    /// Closes the active segment and starts a new one.
    pub(super) fn roll(&mut self, now: Now) -> Result<(), StorageError> {
        let base_offset = self.end_offset();
        let storage = std::sync::Arc::clone(&self.storage);
        let indexes = self.active_mut().complete_indexes(&*storage)?;
        self.write_snapshot()?;
        let segment = Segment::create(&*storage, &self.directory, base_offset)?;
        self.sync.note_side_files(indexes);
        self.sync.note_directory_change();
        self.segments.push(segment);
        self.active_since_ms = now.wall_ms;
        Ok(())
    }

    /// Writes a producer state snapshot at the end offset. It is not synced here; a torn snapshot is detected
    /// on load.
    pub(super) fn write_snapshot(&mut self) -> Result<(), StorageError> {
        let offset = self.end_offset();
        let file =
            self.storage.open(&self.directory.join(offset_file_name(offset, SNAPSHOT)), OpenMode::Create)?;
        let content = snapshot::encode(&self.producers);
        file.set_len(0)?;
        file.write_all_at(&mut [IoSlice::new(&content)], 0)?;
        self.snapshots.insert(offset);
        self.sync.note_side_files([file]);
        self.sync.note_directory_change();
        Ok(())
    }

    fn write(&mut self, placed: &[PlacedBatch]) -> Result<(), StorageError> {
        let mut parts = Vec::with_capacity(placed.len() * 2);
        for batch in placed {
            parts.push(IoSlice::new(&batch.encoded_header));
            parts.push(IoSlice::new(&batch.records));
        }
        let storage = std::sync::Arc::clone(&self.storage);
        let Err(failure) = self.active_mut().write(&*storage, &mut parts) else {
            return Ok(());
        };
        if !failure.undone {
            self.sync.fail(super::sync::describe(&failure.error));
        }
        Err(failure.error)
    }

    /// Updates indexes and producer state after a write. After an index I/O error, later appends complete the
    /// index.
    fn note(&mut self, placed: &[PlacedBatch], now: Now) {
        let storage = std::sync::Arc::clone(&self.storage);
        let interval = self.config.index_interval_bytes;
        let mut result = Ok(());
        for batch in placed {
            self.sync.note_written(batch.header.size_bytes() as u64);
            result = result.and(self.active_mut().note_batch(&*storage, &batch.header, interval));
            let aborted = self.note_producer(&batch.header, batch.marker.as_ref(), now.wall_ms);
            if let Some(aborted) = aborted {
                self.active_mut().transactions.push(aborted);
            }
        }
        if let Err(error) = result.and_then(|()| self.active_mut().flush_indexes_if_due(&*storage)) {
            tracing::warn!(error = super::sync::describe(&error), "cannot write index entries; will retry");
        }
    }

    /// Applies a stored batch to the producer state. Returns the aborted transaction if the batch is an abort
    /// marker.
    pub(super) fn note_producer(
        &mut self,
        header: &BatchHeader,
        marker: Option<&EndTransactionMarker>,
        wall_ms: i64,
    ) -> Option<AbortedTransaction> {
        let Some(marker) = marker else {
            self.producers.note_batch(header, wall_ms);
            return None;
        };
        self.producers.note_marker(header, marker, wall_ms)
    }
}

impl PlacedBatch {
    fn new(header: BatchHeader, batch: &RecordBatch, marker: Option<EndTransactionMarker>) -> Self {
        Self { header, encoded_header: header.encode(), records: batch.payload(), marker }
    }
}

/// The transaction marker in a control batch; `None` for data and for control records that end no transaction.
pub(crate) fn marker_of(batch: &RecordBatch) -> Result<Option<EndTransactionMarker>, ValidationError> {
    if !batch.is_control() {
        return Ok(None);
    }
    let records = batch.records(MAX_UNCOMPRESSED_BYTES).map_err(ValidationError::Malformed)?;
    let Some(record) = records.iter().next() else {
        return Ok(None);
    };
    let record = record.map_err(ValidationError::Malformed)?;
    let key = record.key.unwrap_or_default();
    let value = record.value.unwrap_or_default();
    Ok(EndTransactionMarker::decode(key, value).ok())
}

/// Re-encodes a batch with another codec.
fn recompress(batch: &RecordBatch, options: BatchOptions) -> Result<RecordBatch, AppendError> {
    let malformed = |error: BatchError| AppendError::from(ValidationError::Malformed(error));
    let header = batch.header();
    let producer = header.has_producer_id().then_some(ProducerIdentity {
        id: header.producer_id,
        epoch: header.producer_epoch,
        base_sequence: header.base_sequence,
    });
    let mut builder = BatchBuilder::new(BatchOptions {
        producer,
        timestamp_type: batch.timestamp_type(),
        transactional: batch.is_transactional(),
        base_offset: header.base_offset,
        ..options
    });
    for record in &batch.records(MAX_UNCOMPRESSED_BYTES).map_err(malformed)? {
        let record = record.map_err(malformed)?;
        if builder.try_append_record(&record).is_none() {
            let rule = "record offsets are not consecutive";
            return Err(ValidationError::InvalidRecord { rule, faults: Vec::new() }.into());
        }
    }
    let mut bytes = builder.build().map_err(AppendError::Compression)?;
    Ok(RecordBatch::decode_next(&mut bytes).map_err(malformed)?.expect("the builder produced one batch"))
}
