//! Replicas that the operator has opened without some of their records.
//!
//! Such a replica has the file `incomplete` with its lost offsets, whose number elections compare. It takes no part in
//! replication. As a follower it is copied again, and as the leader it makes its log the partition's.

use std::io;
use std::ops::Range;
use std::path::Path;

use serde::{Deserialize, Serialize};
use tidemill_environment::Now;
use tidemill_log::storage::replace_file;
use tidemill_log::{AppendError, Storage, StorageError};

use super::leader::Leader;
use super::partition::Partition;
use crate::json_file::{self, JsonFileError};

const FILE: &str = "incomplete";
/// Stands for a loss that has not been counted, and ranks below all others.
const UNKNOWN_LOSS: i64 = i64::MAX;

type OffsetRanges = [Range<i64>];

#[derive(Default, Serialize, Deserialize)]
struct Content {
    /// In order, and without overlaps.
    lost_ranges: Vec<Range<i64>>,
}

impl Content {
    fn read(storage: &dyn Storage, directory: &Path) -> Result<Self, JsonFileError> {
        match json_file::load::<Self>(storage, &directory.join(FILE)) {
            Err(JsonFileError::Corrupt { .. }) => {
                Ok(Self { lost_ranges: vec![Range { start: 0, end: UNKNOWN_LOSS }] })
            }
            loaded => Ok(loaded?.unwrap_or_default()),
        }
    }

    /// An interrupted open reports some offsets again, and they must count once.
    fn including(&self, ranges: &OffsetRanges) -> Self {
        let mut all = [self.lost_ranges.as_slice(), ranges].concat();
        all.sort_by_key(|range| range.start);
        let mut lost_ranges: Vec<Range<i64>> = Vec::new();
        for range in all {
            match lost_ranges.last_mut() {
                Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
                _ => lost_ranges.push(range),
            }
        }
        Self { lost_ranges }
    }

    fn count(&self) -> i64 {
        self.lost_ranges.iter().map(|range| range.end - range.start).sum()
    }
}

/// Returns the number of offsets that the replica in `directory` has lost.
pub(super) fn load(storage: &dyn Storage, directory: &Path) -> Result<i64, JsonFileError> {
    Ok(Content::read(storage, directory)?.count())
}

/// Returns a function that adds offsets to the stored loss; durable when it returns.
pub(super) fn recorder(
    storage: &dyn Storage,
    directory: &Path,
) -> Result<impl Fn(&OffsetRanges) -> Result<(), StorageError>, JsonFileError> {
    let known = Content::read(storage, directory)?;
    Ok(move |ranges: &OffsetRanges| {
        replace_file(storage, &directory.join(FILE), &json_file::encode(&known.including(ranges)))
    })
}

fn remove(storage: &dyn Storage, directory: &Path) -> Result<(), StorageError> {
    match storage.remove_file(&directory.join(FILE)) {
        Err(error) if error.source.kind() != io::ErrorKind::NotFound => Err(error),
        _ => storage.sync_directory(directory),
    }
}

/// Marks a single replica as incomplete if it has tolerated a loss that replication does not. Blocks on disk I/O.
pub(super) fn prepare_for_followers(partition: &Partition) {
    if partition.with_log(|log| log.starts_with_gap() || log.ends_with_gap()) {
        partition.set_lost_offsets(UNKNOWN_LOSS);
    }
}

/// Makes the log of an incomplete leader count as complete, unless the leader epoch has ended. Blocks on disk I/O.
///
/// An empty batch lets the followers reach the end of a log that has lost its newest records. It also looks like compaction,
/// so a returning replica copies the whole log, and does not keep records that the others lack.
pub(crate) fn settle(leader: &Leader, storage: &dyn Storage, now: Now) -> Result<(), AppendError> {
    let is_leading = || leader.is_current() && !leader.is_closed();
    leader.with_log_mut(|log| -> Result<(), AppendError> {
        if is_leading() {
            log.store_start_offset()?;
            log.append_empty_batch(leader.leader_epoch(), now)?;
        }
        Ok(())
    })?;
    // A follower must not join the ISR before that batch has made it start again.
    leader.lead(now.monotonic, |log, leadership| leadership.set_epoch_start_offset(log.end_offset()));
    leader.sync(now.monotonic);
    leader.with_log(|log| {
        if is_leading() {
            log.check_writable()?;
            remove(storage, log.directory())?;
            leader.set_lost_offsets(0);
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_lost_offset_counts_once() {
        let first = Content::default().including(&[0..10, 50..150]);
        assert_eq!(first.including(&[50..150, 200..290]).count(), 200);
        assert_eq!(first.including(&[0..160, 160..161]).count(), 161);
    }
}
