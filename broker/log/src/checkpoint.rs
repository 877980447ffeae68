//! The per-partition checkpoint file (`tidemill-checkpoint`), which is replaced atomically:
//!
//! ```text
//! tidemill-checkpoint 2 1    format version, oldest reader that understands it
//! log_start_offset 1000      records below were deleted
//! recovery_point 5000        everything below was synced, indexes of closed segments included
//! contiguous_from 4000       from here on, each segment ends where the next one begins
//! timestamps_from 0          from here on, each batch header has the correct maxTimestamp
//! ```
//!
//! Version 1 has only the first two offsets. Its reader ignores the other two and drops them when it writes the file,
//! so they are derived again after a downgrade and another upgrade.
//!
//! Kafka keeps the first two offsets in shared files of the log directory, and writes the start offset once a
//! minute. Here it is written immediately, so an acknowledged DeleteRecords is never undone. Sync tickets
//! write the file without holding the log's lock; a generation number invalidates tickets issued before a
//! truncation.

use crate::storage::{Storage, StorageError, read_file, replace_file};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard};

const NAME: &str = "tidemill-checkpoint";
const VERSION: u32 = 2;
const OLDEST_READER: u32 = 1;

/// An error reading a log's checkpoint.
#[derive(Debug, thiserror::Error)]
pub enum CheckpointError {
    /// An I/O error.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The file is corrupt.
    #[error("{} is corrupt: line {line} is {found:?}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Number of the line, from 1.
        line: usize,
        /// The content of the line.
        found: String,
    },
    /// The file was written by a newer release in an incompatible format.
    #[error("{} needs a reader of version {oldest_reader}, this one has version {VERSION}", path.display())]
    TooNew {
        /// The file.
        path: PathBuf,
        /// The oldest reader version that the file allows.
        oldest_reader: u32,
    },
}

/// The numbers in the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Checkpoint {
    pub(crate) log_start_offset: i64,
    pub(crate) recovery_point: i64,
    /// `None` if the file is missing or has version 1.
    pub(crate) verified: Option<VerifiedOffsets>,
}

/// The offsets from which segment contiguity and batch timestamps are known to be valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct VerifiedOffsets {
    /// Gaps between segments below this offset come from compaction or were accepted by an operator.
    pub(crate) contiguous_from: i64,
    /// Batches below this offset may have a wrong `maxTimestamp`. The time index has the correct one.
    pub(crate) timestamps_from: i64,
}

/// The checkpoint file and its cached content.
#[derive(Debug)]
pub(crate) struct CheckpointFile {
    path: PathBuf,
    state: Mutex<CheckpointState>,
}

#[derive(Debug)]
struct CheckpointState {
    written: Checkpoint,
    /// Whether the file is known to equal `written`. After a failed write it may hold the new content.
    is_certain: bool,
    /// Whether the file has a lower log start offset than `written`.
    is_start_deferred: bool,
    generation: u64,
}

impl CheckpointFile {
    /// Reads the file. If it is missing, both offsets are 0.
    pub(crate) fn open(storage: &dyn Storage, path: PathBuf) -> Result<Self, CheckpointError> {
        let written = match read_file(storage, &path)? {
            Some(content) => parse(&path, &String::from_utf8_lossy(&content))?,
            None => Checkpoint::default(),
        };
        let state = CheckpointState { written, is_certain: true, is_start_deferred: false, generation: 0 };
        Ok(Self { path, state: Mutex::new(state) })
    }

    pub(crate) fn written(&self) -> Checkpoint {
        self.state().written
    }

    pub(crate) fn generation(&self) -> u64 {
        self.state().generation
    }

    /// Stores the log start offset; durable on return.
    pub(crate) fn set_log_start(
        &self,
        storage: &dyn Storage,
        log_start_offset: i64,
    ) -> Result<(), StorageError> {
        let mut state = self.state();
        let checkpoint = Checkpoint { log_start_offset, ..state.written };
        self.write(storage, &mut state, checkpoint)
    }

    /// Sets the log start offset in memory; the next write or [`Self::store_deferred`] stores it.
    pub(crate) fn defer_log_start(&self, log_start_offset: i64) {
        let mut state = self.state();
        state.written.log_start_offset = log_start_offset;
        state.is_certain = false;
        state.is_start_deferred = true;
    }

    pub(crate) fn is_start_deferred(&self) -> bool {
        self.state().is_start_deferred
    }

    /// Stores the deferred values, if there are any; durable on return.
    pub(crate) fn store_deferred(&self, storage: &dyn Storage) -> Result<(), StorageError> {
        let mut state = self.state();
        let checkpoint = state.written;
        self.write(storage, &mut state, checkpoint)
    }

    /// Stores the verified offsets; durable on return.
    pub(crate) fn set_verified(
        &self,
        storage: &dyn Storage,
        verified: VerifiedOffsets,
    ) -> Result<(), StorageError> {
        let mut state = self.state();
        let checkpoint = Checkpoint { verified: Some(verified), ..state.written };
        self.write(storage, &mut state, checkpoint)
    }

    /// Sets the verified offsets in memory; the next write stores them.
    pub(crate) fn defer_verified(&self, verified: VerifiedOffsets) {
        let mut state = self.state();
        state.written.verified = Some(verified);
        state.is_certain = false;
    }

    /// Raises the recovery point, unless the log was truncated since `generation` was read.
    pub(crate) fn raise_recovery_point(
        &self,
        storage: &dyn Storage,
        recovery_point: i64,
        generation: u64,
    ) -> Result<(), StorageError> {
        let mut state = self.state();
        if generation != state.generation || recovery_point <= state.written.recovery_point {
            return Ok(());
        }
        let checkpoint = Checkpoint { recovery_point, ..state.written };
        self.write(storage, &mut state, checkpoint)
    }

    /// Stores the checkpoint after a truncation and invalidates all earlier sync tickets.
    pub(crate) fn truncated_to(
        &self,
        storage: &dyn Storage,
        checkpoint: Checkpoint,
    ) -> Result<(), StorageError> {
        let mut state = self.state();
        state.generation += 1;
        self.write(storage, &mut state, checkpoint)
    }

    fn write(
        &self,
        storage: &dyn Storage,
        state: &mut MutexGuard<'_, CheckpointState>,
        checkpoint: Checkpoint,
    ) -> Result<(), StorageError> {
        if checkpoint == state.written && state.is_certain {
            return Ok(());
        }
        let Checkpoint { log_start_offset, recovery_point, verified } = checkpoint;
        let version = if verified.is_some() { VERSION } else { 1 };
        let mut text = format!(
            "{NAME} {version} {OLDEST_READER}\nlog_start_offset {log_start_offset}\nrecovery_point {recovery_point}\n"
        );
        if let Some(VerifiedOffsets { contiguous_from, timestamps_from }) = verified {
            text += &format!("contiguous_from {contiguous_from}\ntimestamps_from {timestamps_from}\n");
        }
        state.is_certain = false;
        replace_file(storage, &self.path, text.as_bytes())?;
        state.written = checkpoint;
        state.is_certain = true;
        state.is_start_deferred = false;
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, CheckpointState> {
        self.state.lock().expect("nothing panics under this lock")
    }
}

fn parse(path: &std::path::Path, text: &str) -> Result<Checkpoint, CheckpointError> {
    let lines: Vec<&str> = text.lines().collect();
    let damaged = |line: usize| CheckpointError::Damaged {
        path: path.to_path_buf(),
        line,
        found: lines.get(line - 1).copied().unwrap_or_default().to_owned(),
    };
    let first: Vec<&str> = lines.first().copied().unwrap_or_default().split(' ').collect();
    let [NAME, version, oldest_reader] = first[..] else {
        return Err(damaged(1));
    };
    let oldest_reader: u32 = oldest_reader.parse().map_err(|_| damaged(1))?;
    if oldest_reader > VERSION {
        return Err(CheckpointError::TooNew { path: path.to_path_buf(), oldest_reader });
    }
    let number = |line: usize, name: &str| -> Result<i64, CheckpointError> {
        let text = lines.get(line - 1).and_then(|line| line.strip_prefix(name)?.strip_prefix(' '));
        text.and_then(|digits| digits.parse().ok()).filter(|number| *number >= 0).ok_or_else(|| damaged(line))
    };
    Ok(Checkpoint {
        log_start_offset: number(2, "log_start_offset")?,
        recovery_point: number(3, "recovery_point")?,
        verified: match version {
            "1" => None,
            _ => Some(VerifiedOffsets {
                contiguous_from: number(4, "contiguous_from")?,
                timestamps_from: number(5, "timestamps_from")?,
            }),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::{Disk, SimulatedDisk, SimulatedFaults};

    #[test]
    fn a_sync_from_before_a_truncation_does_not_raise_the_recovery_point() {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::default();
        let file = CheckpointFile::open(&disk, folder.path().join(NAME)).unwrap();
        let before = file.generation();
        file.truncated_to(&disk, Checkpoint { log_start_offset: 3, recovery_point: 10, verified: None })
            .unwrap();
        file.raise_recovery_point(&disk, 20, before).unwrap();
        assert_eq!(file.written().recovery_point, 10);
        file.raise_recovery_point(&disk, 20, file.generation()).unwrap();
        let again = CheckpointFile::open(&disk, folder.path().join(NAME)).unwrap();
        assert_eq!(again.written(), Checkpoint { log_start_offset: 3, recovery_point: 20, verified: None });
    }

    #[test]
    fn a_recovery_point_that_may_have_been_stored_is_lowered_by_a_truncation() {
        let disk = SimulatedDisk::new(1, SimulatedFaults::default());
        let path = PathBuf::from("/checkpoint");
        let file = CheckpointFile::open(&disk, path.clone()).unwrap();
        file.raise_recovery_point(&disk, 10, 0).unwrap();
        disk.set_faults(SimulatedFaults { failing_syncs_one_in: Some(1), ..SimulatedFaults::default() });
        file.raise_recovery_point(&disk, 20, 0).unwrap_err();
        disk.set_faults(SimulatedFaults::default());
        // As if only the last step had failed.
        CheckpointFile::open(&disk, path.clone()).unwrap().raise_recovery_point(&disk, 20, 0).unwrap();
        file.truncated_to(&disk, file.written()).unwrap();
        assert_eq!(CheckpointFile::open(&disk, path).unwrap().written().recovery_point, 10);
    }

    #[test]
    fn a_corrupt_or_newer_checkpoint_is_rejected_with_the_reason() {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::default();
        let path = folder.path().join(NAME);
        let error = |text: &str| {
            std::fs::write(&path, text).unwrap();
            CheckpointFile::open(&disk, path.clone()).unwrap_err().to_string()
        };
        assert!(error("").contains("line 1"));
        assert!(
            error("tidemill-checkpoint 1 1\nlog_start_offset x\n")
                .contains("line 2 is \"log_start_offset x\"")
        );
        assert!(error("tidemill-checkpoint 1 1\nlog_start_offset 1\n").contains("line 3"));
        assert!(error("tidemill-checkpoint 9 3\n").contains("needs a reader of version 3"));
    }
}
