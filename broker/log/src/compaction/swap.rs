//! Replaces a group of segments with their compacted copy, atomically even across a crash.
//!
//! ```text
//! no lock   write <base>.{log,index,timeindex,txnindex}.cleaned; sync them and their names
//! lock      check that the segments are unchanged
//!           write and sync tidemill-swap, which lists the replaced offsets: this is the commit point
//!           rename *.cleaned to *.swap, as Kafka does, so that Kafka could also finish the swap
//!           remove the old segments, rename *.swap to the final names; sync the directory
//!           remove tidemill-swap
//! ```
//!
//! Opening a log that has a `tidemill-swap` manifest completes the swap. Whichever step was interrupted, the
//! copy exists under one of its names. A copy without a manifest is discarded.
//!
//! ```text
//! tidemill-swap 1 1        format version, oldest reader that understands it
//! offsets 0 100            the copy replaces all segments with base offsets from 0 (inclusive) to 100 (exclusive)
//! transaction_index 1      whether it has one
//! ```

use super::pass::CleanedGroup;
use crate::file_names::{
    LOG, OFFSET_INDEX, TIME_INDEX, TRANSACTION_INDEX, offset_file_name, parse_offset_file_name,
};
use crate::partition_log::{MaintenanceError, PartitionLog};
use crate::segment::Segment;
use crate::storage::{Storage, StorageError, read_file, replace_file};
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// The manifest of a swap in progress.
const MANIFEST: &str = "tidemill-swap";
/// Suffix of a copy that is incomplete or not yet swapped in.
pub(super) const CLEANED_SUFFIX: &str = ".cleaned";
/// Suffix of a copy that is being swapped in.
const SWAP_SUFFIX: &str = ".swap";
/// Suffix of the log file of a copy that is being swapped in.
pub(crate) const SWAP_LOG_SUFFIX: &str = ".log.swap";
/// The extensions of a segment's files, with the log file last.
const ENDINGS: [&str; 4] = [OFFSET_INDEX, TIME_INDEX, TRANSACTION_INDEX, LOG];
const VERSION: u32 = 1;

/// The result of a segment replacement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replaced {
    /// The copy is now part of the log.
    Yes,
    /// The segments changed during the pass, for example through retention. The copy was discarded.
    Outdated,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Manifest {
    base_offset: i64,
    end_offset: i64,
    has_transactions: bool,
}

impl PartitionLog {
    /// Replaces a group of segments with their compacted copy. Durable on return. File regions that readers
    /// hold on the old segments stay valid.
    ///
    /// # Errors
    /// [`MaintenanceError`] on an I/O error, after which the log rejects writes.
    pub fn replace_segments(&mut self, group: CleanedGroup) -> Result<Replaced, MaintenanceError> {
        self.check_writable()?;
        let Some(first) = self.find_replaced(&group) else {
            discard(self.storage(), self.directory(), group.base_offset)?;
            return Ok(Replaced::Outdated);
        };
        self.failing(|log| log.swap(first, &group))?;
        Ok(Replaced::Yes)
    }

    /// Returns the index of the first segment that `group` replaces, or `None` if those segments have
    /// changed.
    fn find_replaced(&self, group: &CleanedGroup) -> Option<usize> {
        let closed = self.closed_segments();
        let first = closed.iter().position(|segment| segment.base_offset() == group.base_offset)?;
        let found = closed.get(first..first + group.replaced.len())?;
        let is_same = found
            .iter()
            .map(|segment| (segment.base_offset(), segment.size_bytes()))
            .eq(group.replaced.iter().copied());
        (is_same && found.last()?.end_offset() == group.end_offset).then_some(first)
    }

    fn swap(&mut self, first: usize, group: &CleanedGroup) -> Result<(), MaintenanceError> {
        let storage = Arc::clone(self.shared_storage());
        let storage = &*storage;
        let directory = self.directory().to_path_buf();
        let manifest = Manifest {
            base_offset: group.base_offset,
            end_offset: group.end_offset,
            has_transactions: group.has_transactions,
        };
        self.allow_gaps_below(group.end_offset)?;
        replace_file(storage, &directory.join(MANIFEST), manifest.encode().as_bytes())?;
        for ending in ENDINGS {
            let name = offset_file_name(group.base_offset, ending);
            if group.sizes.contains_key(&name) {
                let from = directory.join(format!("{name}{CLEANED_SUFFIX}"));
                storage.rename(&from, &directory.join(format!("{name}{SWAP_SUFFIX}")))?;
            }
        }
        put_in_place(storage, &directory, &manifest)?;
        self.note_directory_change();
        let copy = Segment::new(&directory, group.base_offset, &group.sizes);
        for old in self.exchange_segments(first..first + group.replaced.len(), copy, group.end_offset) {
            old.close(storage);
        }
        let gone: BTreeSet<i64> =
            group.replaced.iter().skip(1).map(|(base_offset, _)| *base_offset).collect();
        self.remove_snapshots_at(&gone)?;
        // The copy was indexed by its batch headers.
        if group.base_offset < self.verified().timestamps_from {
            self.repair_time_indexes(first..first + 1)?;
        }
        Ok(())
    }
}

/// Performs the swap that `manifest` describes. Idempotent.
fn put_in_place(storage: &dyn Storage, directory: &Path, manifest: &Manifest) -> Result<(), StorageError> {
    let names: BTreeSet<String> = storage.list(directory)?.into_iter().map(|entry| entry.name).collect();
    for name in &names {
        let is_replaced = match parse_offset_file_name(name) {
            Some((offset, LOG | OFFSET_INDEX | TIME_INDEX)) => {
                offset > manifest.base_offset && offset < manifest.end_offset
            }
            Some((offset, TRANSACTION_INDEX)) if offset == manifest.base_offset => !manifest.has_transactions,
            Some((offset, TRANSACTION_INDEX)) => {
                offset > manifest.base_offset && offset < manifest.end_offset
            }
            _ => false,
        };
        if is_replaced {
            storage.remove_file(&directory.join(name))?;
        }
    }
    for ending in ENDINGS {
        let name = offset_file_name(manifest.base_offset, ending);
        let copies = [SWAP_SUFFIX, CLEANED_SUFFIX].map(|suffix| format!("{name}{suffix}"));
        if let Some(copy) = copies.iter().find(|copy| names.contains(*copy)) {
            storage.rename(&directory.join(copy), &directory.join(name))?;
        }
    }
    storage.sync_directory(directory)?;
    storage.remove_file(&directory.join(MANIFEST))
}

/// Completes a swap that a crash interrupted.
pub(crate) fn finish_swap(storage: &dyn Storage, directory: &Path) -> Result<(), StorageError> {
    let path = directory.join(MANIFEST);
    let Some(content) = read_file(storage, &path)? else {
        return Ok(());
    };
    let manifest = Manifest::decode(&String::from_utf8_lossy(&content)).ok_or_else(|| {
        let source =
            io::Error::new(io::ErrorKind::InvalidData, "the file is corrupt or from a newer version");
        StorageError::new("read", &path, source)
    })?;
    let base_offset = manifest.base_offset;
    let end_offset = manifest.end_offset;
    tracing::info!(directory = %directory.display(), base_offset, end_offset, "finishing an interrupted compaction");
    put_in_place(storage, directory, &manifest)
}

/// Removes a copy that was not swapped in.
pub(super) fn discard(storage: &dyn Storage, directory: &Path, base_offset: i64) -> Result<(), StorageError> {
    for ending in ENDINGS {
        let name = format!("{}{CLEANED_SUFFIX}", offset_file_name(base_offset, ending));
        match storage.remove_file(&directory.join(name)) {
            Err(error) if error.source.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

impl Manifest {
    fn encode(&self) -> String {
        let Self { base_offset, end_offset, has_transactions } = self;
        let has_transactions = i32::from(*has_transactions);
        format!(
            "{MANIFEST} {VERSION} {VERSION}\noffsets {base_offset} {end_offset}\ntransaction_index {has_transactions}\n"
        )
    }

    fn decode(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let mut first = lines.next()?.split(' ');
        if first.next()? != MANIFEST {
            return None;
        }
        let _version: u32 = first.next()?.parse().ok()?;
        let oldest_reader: u32 = first.next()?.parse().ok()?;
        let (base_offset, end_offset) = lines.next()?.strip_prefix("offsets ")?.split_once(' ')?;
        let has_transactions = lines.next()?.strip_prefix("transaction_index ")? == "1";
        let manifest = Self {
            base_offset: base_offset.parse().ok()?,
            end_offset: end_offset.parse().ok()?,
            has_transactions,
        };
        (oldest_reader <= VERSION).then_some(manifest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_round_trips_and_a_truncated_or_newer_one_is_rejected() {
        let manifest = Manifest { base_offset: 7, end_offset: 1_000, has_transactions: true };
        let text = manifest.encode();
        assert_eq!(text, "tidemill-swap 1 1\noffsets 7 1000\ntransaction_index 1\n");
        assert_eq!(Manifest::decode(&text), Some(manifest));
        assert_eq!(Manifest::decode("tidemill-swap 1 1\noffsets 7 1000\n"), None);
        assert_eq!(Manifest::decode(&text.replace("swap 1 1", "swap 3 2")), None);
        assert_eq!(Manifest::decode(""), None);
    }
}
