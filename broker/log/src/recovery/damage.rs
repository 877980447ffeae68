//! Classifies corruption during recovery: finds valid batches after it, and detects sectors lost in a power
//! failure.

use crate::storage::{StorageError, StoredFile};
use tidemill_protocol::records::{HEADER_BYTES, RecordBatch};

/// Read size, in bytes.
const WINDOW: usize = 1 << 20;

/// The unit of atomic disk writes, in bytes.
const SECTOR: u64 = 512;

/// The shortest run of leading zeros that no batch header can have, because it includes the batch length.
const ZERO_HEADER_BYTES: u64 = 12;

/// Finds the first valid batch after `position` whose offsets can follow `end_offset`.
pub(crate) fn find_batch_after(
    file: &StoredFile,
    position: u64,
    size: u64,
    end_offset: i64,
) -> Result<Option<u64>, StorageError> {
    let mut start = position + 1;
    while start + HEADER_BYTES as u64 <= size {
        let mut window =
            vec![0; usize::try_from(size - start).unwrap_or(usize::MAX).min(WINDOW + HEADER_BYTES)];
        file.read_exact_at(&mut window, start)?;
        for (at, bytes) in (start..).zip(window.windows(HEADER_BYTES)) {
            if may_follow(bytes, size - at, end_offset) && is_batch(file, at, bytes)? {
                return Ok(Some(at));
            }
        }
        start += (window.len() - HEADER_BYTES + 1) as u64;
    }
    Ok(None)
}

/// Whether `bytes` could be the header of a later batch of the same log.
fn may_follow(bytes: &[u8], available: u64, end_offset: i64) -> bool {
    // Check the magic byte first, since it rules out nearly every position.
    bytes[16] == 2
        && RecordBatch::peek_header(bytes).is_ok_and(|header| {
            let distance = header.base_offset.checked_sub(end_offset);
            distance.is_some_and(|distance| (0..=i64::from(i32::MAX)).contains(&distance))
                && header.size_bytes() as u64 <= available
                && (0..=header.last_offset_delta.saturating_add(1)).contains(&header.record_count)
        })
}

fn is_batch(file: &StoredFile, position: u64, header: &[u8]) -> Result<bool, StorageError> {
    let Ok(header) = RecordBatch::peek_header(header) else {
        return Ok(false);
    };
    let mut bytes = vec![0; header.size_bytes()];
    file.read_exact_at(&mut bytes, position)?;
    let batch = RecordBatch::decode_next(&mut bytes.into());
    Ok(batch.ok().flatten().is_some_and(|batch| batch.verify_checksum().is_ok()))
}

/// Returns whether a sector between `position` and `end` is all zeros, as if it was never written.
///
/// The first sector may be partly written, since the bytes before `position` are older. A few zeros there
/// prove nothing, because a header with a small base offset starts with zeros, unless the expected offset is
/// nonzero in those bytes.
pub(super) fn looks_unwritten(
    file: &StoredFile,
    position: u64,
    end: u64,
    expected_offset: i64,
) -> Result<bool, StorageError> {
    let size = file.size_bytes()?;
    let mut start = position;
    let mut sector = vec![0; usize::try_from(SECTOR).expect("512 fits")];
    while start < end {
        let sector_end = (start / SECTOR + 1) * SECTOR;
        // The last sector is read beyond `end`: an intact batch may start in it with the zeros of its base offset.
        let len = usize::try_from(sector_end.min(if start == position { end } else { size }) - start)
            .expect("at most 512");
        let bytes = &mut sector[..len];
        file.read_exact_at(bytes, start)?;
        let is_zero = bytes.iter().all(|byte| *byte == 0);
        let offset_bytes = expected_offset.to_be_bytes();
        let should_differ = offset_bytes.iter().take(len).any(|byte| *byte != 0);
        if is_zero && (start > position || should_differ || len as u64 >= ZERO_HEADER_BYTES) {
            return Ok(true);
        }
        start = sector_end;
    }
    Ok(false)
}
