//! Log recovery after an unclean shutdown: verifies unsynced data, truncates a torn tail and rebuilds
//! indexes.
//!
//! ```text
//!   segment      segment      segment (last)
//! [..........][.......|....][.............XXXX]
//!                     recovery point       torn tail: truncated
//!              <----------- verified --------->
//! ```
//!
//! A process crash tears at most the last batch. A power loss may also lose sectors in the middle of the
//! unsynced data: they read as zeros or end the file early, and whole batches or segments may follow. In both
//! cases the log is truncated, since none of that data was acknowledged as durable. Any other corruption,
//! such as a flipped bit or overwritten bytes followed by valid batches, would become silent data loss if
//! truncated, so recovery fails and reports the position.

mod damage;

use crate::batch_scan::{BatchScan, ScanError};
use crate::entry_file::IndexEntry;
use crate::file_names::{LOG, OFFSET_INDEX, TIME_INDEX, TRANSACTION_INDEX, offset_file_name};
use crate::offset_index::OffsetEntry;
use crate::segment::{FileSizes, Segment};
use crate::storage::{Storage, StorageError};
use crate::time_index::TimestampOffset;
use crate::transaction_index::AbortedTransaction;
pub(crate) use damage::find_batch_after;
use damage::looks_unwritten;
use std::path::PathBuf;
use tidemill_protocol::records::{BatchError, BatchHeader, PREFIX_BYTES};

/// The advice appended to every error about missing records.
pub(crate) const RECOVERY_ADVICE: &str = "restore the missing files from a backup, or create an empty file named \
    accept-data-loss in the partition directory to start without these records";

/// An error recovering a log.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// An I/O error.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// Corrupt bytes are followed by a valid batch.
    #[error(
        "{} is corrupt at byte {position}, but {} holds a valid batch at byte {intact_position}, which \
         truncation would lose; restore the file, or manually remove all data from the corrupt byte on",
        path.display(), intact_path.display()
    )]
    InteriorDamage {
        /// The corrupt segment file.
        path: PathBuf,
        /// The byte position of the unreadable batch.
        position: u64,
        /// The file that holds the valid batch.
        intact_path: PathBuf,
        /// The byte position of the valid batch.
        intact_position: u64,
        /// The error of the corrupt batch.
        source: BatchError,
    },
    /// Data below the recovery point is unreadable. A crash cannot cause this, and truncation would lose
    /// synced data.
    #[error(
        "{} is corrupt at byte {position}, but everything below offset {recovery_point} was synced; restore \
         the file, or manually truncate it at that byte",
        path.display()
    )]
    SyncedDamage {
        /// The corrupt segment file.
        path: PathBuf,
        /// The byte position of the unreadable batch.
        position: u64,
        /// The offset below which everything was synced.
        recovery_point: i64,
        /// The error of the corrupt batch.
        source: BatchError,
    },
    /// A cleanly closed log does not end at its recorded offset.
    #[error(
        "{} ends at offset {end_offset}, but the log was closed at offset {recovery_point}, so it is truncated or {} is missing; \
         {RECOVERY_ADVICE}",
        path.display(), offset_file_name(*end_offset, LOG)
    )]
    WrongEnd {
        /// The last segment file.
        path: PathBuf,
        /// The end offset of its last batch.
        end_offset: i64,
        /// The end offset recorded when the log was closed.
        recovery_point: i64,
    },
    /// Two segments have overlapping offsets.
    #[error("{} holds offsets up to {end_offset}, but the next segment is {}", path.display(), next_path.display())]
    Overlap {
        /// The earlier segment file.
        path: PathBuf,
        /// Its end offset.
        end_offset: i64,
        /// The later segment file.
        next_path: PathBuf,
    },
}

/// A torn tail that recovery truncated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CutTail {
    /// The segment file.
    pub path: PathBuf,
    /// The file's size after truncation.
    pub position: u64,
    /// Bytes removed, including those of deleted segments.
    pub bytes: u64,
    /// The log end offset after truncation.
    pub end_offset: i64,
    /// The error of the first truncated batch.
    pub reason: String,
}

/// A summary of the recovery done while opening a log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecoveryReport {
    /// Segments that were verified.
    pub segments_read: usize,
    /// Bytes that were verified.
    pub bytes_read: u64,
    /// The truncated tail, if there was one.
    pub cut: Option<CutTail>,
}

/// The parameters of a recovery.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RecoveryBounds {
    /// Everything below was synced.
    pub(crate) recovery_point: i64,
    pub(crate) index_interval_bytes: u32,
    /// The log was closed cleanly.
    pub(crate) clean: bool,
}

/// The first invalid batch of a segment.
struct CorruptBatch {
    /// The byte position of the batch in the segment file.
    position: u64,
    error: BatchError,
}

/// Recovers the segments. Returns a report and the index of the first segment that was verified.
pub(crate) fn recover(
    storage: &dyn Storage,
    segments: &mut Vec<Segment>,
    sizes: &FileSizes,
    bounds: RecoveryBounds,
) -> Result<(RecoveryReport, Option<usize>), RecoveryError> {
    let mut report = RecoveryReport::default();
    let Some(first) = first_to_read(storage, segments, sizes, bounds)? else {
        return Ok((report, None));
    };
    let mut index = first;
    while index < segments.len() {
        if let Some(reason) = gap_before(segments, index, first, bounds)? {
            let position = segments[index - 1].size_bytes();
            report.cut = Some(truncate(storage, segments, index - 1, position, reason)?);
            break;
        }
        report.segments_read += 1;
        report.bytes_read += segments[index].size_bytes();
        let next_base = segments.get(index + 1).map(Segment::base_offset);
        if let Some(corrupt) = rebuild(storage, &mut segments[index], bounds)? {
            let position = corrupt.position;
            let reason = check_torn_tail(storage, segments, index, corrupt, bounds)?;
            report.cut = Some(truncate(storage, segments, index, position, reason)?);
            break;
        }
        if let Some(next_base) = next_base {
            let end_offset = segments[index].end_offset();
            if end_offset > next_base {
                let path = segments[index].path().into();
                let next_path = segments[index + 1].path().into();
                return Err(RecoveryError::Overlap { path, end_offset, next_path });
            }
        }
        index += 1;
    }
    // Closed segments end where the next one begins, also if compaction removed their last records.
    for index in 1..segments.len() {
        let base_offset = segments[index].base_offset();
        segments[index - 1].set_end_offset(base_offset);
    }
    Ok((report, Some(first)))
}

/// The first segment whose bytes or indexes cannot be trusted.
fn first_to_read(
    storage: &dyn Storage,
    segments: &mut [Segment],
    sizes: &FileSizes,
    bounds: RecoveryBounds,
) -> Result<Option<usize>, RecoveryError> {
    let Some(last) = segments.len().checked_sub(1) else {
        return Ok(None);
    };
    let incomplete = segments.iter().position(|segment| !has_whole_indexes(segment, sizes));
    if !bounds.clean {
        let is_behind = |segment: &Segment| segment.end_offset() >= bounds.recovery_point;
        let behind = segments[..last].iter().position(is_behind).unwrap_or(last);
        return Ok(Some(incomplete.map_or(behind, |incomplete| incomplete.min(behind))));
    }
    if incomplete.is_some() {
        return Ok(incomplete);
    }
    match segments[last].load_tail(storage) {
        Ok(()) => first_after_close(storage, segments, bounds),
        Err(ScanError::Damaged { path, position, source }) => {
            tracing::warn!(path = %path.display(), position, %source, "closed log needs recovery");
            Ok(Some(last))
        }
        Err(ScanError::Storage(error)) if error.source.kind() == std::io::ErrorKind::UnexpectedEof => {
            Ok(Some(last))
        }
        Err(ScanError::Storage(error)) => Err(error.into()),
    }
}

/// For a clean log with a readable tail, returns the first segment to verify, or `None` if the log ends at
/// its recovery point.
///
/// A longer log was written by another program after its checkpoint, or was copied while in use, so the extra
/// part is verified. A batch must end exactly at the recovery point; otherwise the last batch's base offset,
/// which no checksum covers, is corrupt. A shorter log has lost synced data.
fn first_after_close(
    storage: &dyn Storage,
    segments: &[Segment],
    bounds: RecoveryBounds,
) -> Result<Option<usize>, RecoveryError> {
    let last = &segments[segments.len() - 1];
    let end_offset = last.end_offset();
    let recovery_point = bounds.recovery_point;
    // A log written by another program has no recovery point.
    if recovery_point == 0 || end_offset == recovery_point {
        return Ok(None);
    }
    let ends_batch = || match last.find_batch(storage, recovery_point - 1) {
        Ok(found) => Ok(found.is_some_and(|(_, header)| header.end_offset() == recovery_point)),
        Err(ScanError::Damaged { .. }) => Ok(false),
        Err(ScanError::Storage(error)) => Err(error),
    };
    if end_offset > recovery_point && (last.base_offset() >= recovery_point || ends_batch()?) {
        let path = last.path().display();
        tracing::warn!(%path, end_offset, recovery_point, "a closed log extends beyond its recovery point");
        return Ok(segments.iter().position(|segment| segment.end_offset() > recovery_point));
    }
    Err(RecoveryError::WrongEnd { path: last.path().to_path_buf(), end_offset, recovery_point })
}

/// Returns whether the segment's indexes exist and end with a whole entry.
fn has_whole_indexes(segment: &Segment, sizes: &FileSizes) -> bool {
    let size = |ending| sizes.get(&offset_file_name(segment.base_offset(), ending)).copied();
    let is_whole = |size: u64, entry: usize| size.is_multiple_of(entry as u64);
    segment.is_empty()
        || (size(OFFSET_INDEX).is_some_and(|size| is_whole(size, OffsetEntry::SIZE))
            && size(TIME_INDEX).is_some_and(|size| is_whole(size, TimestampOffset::SIZE))
            && size(TRANSACTION_INDEX).is_none_or(|size| is_whole(size, AbortedTransaction::SIZE)))
}

/// Returns a description of the gap before segment `index`, if a power loss may have dropped a segment file
/// there.
fn gap_before(
    segments: &[Segment],
    index: usize,
    first: usize,
    bounds: RecoveryBounds,
) -> Result<Option<String>, RecoveryError> {
    // A cleanly closed log lost no files to a power loss, so the gap is from compaction.
    if index == first || bounds.clean {
        return Ok(None);
    }
    let end_offset = segments[index - 1].end_offset();
    let base_offset = segments[index].base_offset();
    // Below the recovery point compaction may have removed the records in between.
    // A power loss cannot explain a gap that begins there: the caller reports it as a missing segment.
    if base_offset <= end_offset || end_offset < bounds.recovery_point {
        return Ok(None);
    }
    Ok(Some(format!("the next segment begins at offset {base_offset}")))
}

/// Reads all batches of a segment and rebuilds its indexes. Stops at the first invalid batch and returns it.
fn rebuild(
    storage: &dyn Storage,
    segment: &mut Segment,
    bounds: RecoveryBounds,
) -> Result<Option<CorruptBatch>, StorageError> {
    let size = segment.size_bytes();
    segment.begin_rebuild(storage)?;
    let file = segment.open_log(storage)?;
    let mut scan = BatchScan::new(&file, 0, size);
    loop {
        let position = scan.position();
        match scan.next_batch() {
            Ok(Some(batch)) if !may_follow(segment, batch.header()) => {
                let base_offset = batch.base_offset();
                let last_offset_delta = batch.header().last_offset_delta;
                let error = BatchError::InvalidOffsetDelta { base_offset, last_offset_delta };
                return Ok(Some(CorruptBatch { position, error }));
            }
            Ok(Some(batch)) => segment.note_batch(storage, batch.header(), bounds.index_interval_bytes)?,
            Ok(None) => return Ok(None),
            Err(ScanError::Damaged { position, source, .. }) => {
                return Ok(Some(CorruptBatch { position, error: source }));
            }
            Err(ScanError::Storage(error)) => return Err(error),
        }
    }
}

/// Whether a batch's offsets may come next in the segment. They are outside the checksum.
fn may_follow(segment: &Segment, header: &BatchHeader) -> bool {
    let reach = segment.base_offset().saturating_add(i64::from(i32::MAX));
    header.base_offset >= segment.end_offset() && header.last_offset() <= reach
}

/// Checks that the log may be truncated at the corrupt position, and returns the reason to report.
fn check_torn_tail(
    storage: &dyn Storage,
    segments: &[Segment],
    index: usize,
    corrupt: CorruptBatch,
    bounds: RecoveryBounds,
) -> Result<String, RecoveryError> {
    let segment = &segments[index];
    let CorruptBatch { position, error } = corrupt;
    let file = segment.open_log(storage)?;
    let size = file.size_bytes()?;
    // A batch with a valid checksum but wrong offsets itself counts as intact data.
    let has_wrong_offsets = matches!(error, BatchError::InvalidOffsetDelta { .. })
        && matches!(BatchScan::new(&file, position, size).next_batch(), Ok(Some(_)));
    let behind = match has_wrong_offsets {
        true => Some(position),
        false => find_batch_after(&file, position, size, segment.end_offset())?,
    };
    let mut intact = behind.map(|at| (segment.path().to_path_buf(), at));
    if intact.is_none() {
        for later in &segments[index + 1..] {
            let file = later.open_log(storage)?;
            if let Ok(Some(_)) = BatchScan::new(&file, 0, later.size_bytes()).next_batch() {
                intact = Some((later.path().to_path_buf(), 0));
                break;
            }
        }
    }
    let was_synced = segment.end_offset() < bounds.recovery_point;
    let Some((intact_path, intact_position)) = intact else {
        if was_synced {
            let path = segment.path().to_path_buf();
            let recovery_point = bounds.recovery_point;
            return Err(RecoveryError::SyncedDamage { path, position, recovery_point, source: error });
        }
        return Ok(error.to_string());
    };
    let end = if has_wrong_offsets { position + PREFIX_BYTES as u64 } else { behind.unwrap_or(size) };
    let ends_early = behind.is_none() && matches!(error, BatchError::Incomplete { .. });
    if !was_synced && (ends_early || looks_unwritten(&file, position, end, segment.end_offset())?) {
        return Ok(error.to_string());
    }
    let path = segment.path().to_path_buf();
    Err(RecoveryError::InteriorDamage { path, position, intact_path, intact_position, source: error })
}

/// Truncates segment `index` at byte `position` and deletes the later segments, newest first.
fn truncate(
    storage: &dyn Storage,
    segments: &mut Vec<Segment>,
    index: usize,
    position: u64,
    reason: String,
) -> Result<CutTail, StorageError> {
    let mut bytes = 0;
    while segments.len() > index + 1 {
        let segment = segments.pop().expect("the loop condition requires a later segment");
        bytes += segment.size_bytes();
        segment.remove(storage)?;
    }
    let segment = &mut segments[index];
    let file = segment.open_log(storage)?;
    bytes += file.size_bytes()? - position;
    file.set_len(position)?;
    let path = segment.path().to_path_buf();
    let end_offset = segment.end_offset();
    tracing::warn!(path = %path.display(), position, bytes, end_offset, reason, "truncated the torn tail of a log");
    Ok(CutTail { path, position, bytes, end_offset, reason })
}
