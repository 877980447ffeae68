//! Group commit: makes appends durable without holding the log's lock during fsync.
//!
//! ```text
//! begin_sync (under the lock) -> ticket.run() (no lock; slow) -> complete_sync (under the lock)
//! ```
//!
//! A ticket covers everything appended before it was issued: batches, the directory entries of new segments,
//! and the indexes and producer snapshots of newly closed segments. Many appends share one ticket.
//! Periodically a ticket also stores the recovery point, which limits how much recovery must read after a
//! crash.
//!
//! A log's tickets run one at a time. Otherwise a second fsync could report success for pages that the first
//! failed to write but marked as clean.

use super::PartitionLog;
use crate::checkpoint::CheckpointFile;
use crate::segment::Segment;
use crate::storage::{Storage, StorageError, StoredFile};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

/// Synced bytes after which the recovery point is stored.
const CHECKPOINT_INTERVAL_BYTES: u64 = 16 << 20;

/// The error of a log that no longer accepts writes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{} rejects writes until it is reopened: {reason}", directory.display())]
pub struct SyncError {
    /// The log's directory.
    pub directory: PathBuf,
    /// The original failure.
    pub reason: String,
}

/// Tracks the unsynced state of a log. Invariant: `failure` is never cleared.
#[derive(Debug)]
pub(super) struct SyncState {
    synced_offset: i64,
    failure: Option<String>,
    /// The number of directory changes (creations, renames, removals) so far, and how many of them are
    /// durable.
    directory_changes: u64,
    directory_synced: u64,
    /// Indexes of closed segments and producer snapshots that are not synced.
    side_files: Vec<Arc<StoredFile>>,
    bytes_since_checkpoint: u64,
    gate: Arc<SyncGate>,
}

/// Serializes tickets, and fails all tickets after one has failed.
#[derive(Debug, Default)]
struct SyncGate {
    failed: Mutex<bool>,
}

impl SyncGate {
    /// Waits for the running ticket. A ticket that panicked counts as failed.
    fn lock(&self) -> MutexGuard<'_, bool> {
        self.failed.lock().unwrap_or_else(|panicked| {
            let mut failed = panicked.into_inner();
            *failed = true;
            failed
        })
    }
}

impl SyncState {
    /// Everything below `synced_offset` is durable.
    pub(super) fn new(synced_offset: i64) -> Self {
        Self {
            synced_offset,
            failure: None,
            directory_changes: 0,
            directory_synced: 0,
            side_files: Vec::new(),
            bytes_since_checkpoint: 0,
            gate: Arc::default(),
        }
    }

    pub(super) fn synced_offset(&self) -> i64 {
        self.synced_offset
    }

    pub(super) fn note_directory_change(&mut self) {
        self.directory_changes += 1;
    }

    pub(super) fn note_side_files(&mut self, files: impl IntoIterator<Item = Arc<StoredFile>>) {
        self.side_files.extend(files);
    }

    pub(super) fn note_written(&mut self, bytes: u64) {
        self.bytes_since_checkpoint += bytes;
    }

    pub(super) fn note_truncation(&mut self, end_offset: i64) {
        self.synced_offset = self.synced_offset.min(end_offset);
    }

    pub(super) fn note_start(&mut self, start_offset: i64) {
        self.synced_offset = self.synced_offset.max(start_offset);
    }

    /// Permanently rejects writes, waits for the running ticket, and prevents later ones from running.
    pub(super) fn retire(&mut self) {
        *self.gate.lock() = true;
        self.failure.get_or_insert_with(|| "its directory is being removed".to_owned());
    }

    pub(super) fn fail(&mut self, reason: String) {
        tracing::error!(reason, "log rejects writes after a failure");
        self.failure.get_or_insert(reason);
    }
}

/// The files to sync so that everything appended before [`PartitionLog::begin_sync`] is durable.
#[derive(Debug)]
#[must_use = "nothing is durable until the ticket has been run and completed"]
pub struct SyncTicket {
    storage: Arc<dyn Storage>,
    files: Vec<Arc<StoredFile>>,
    /// The directory and how many of its changes a sync covers.
    directory: Option<(PathBuf, u64)>,
    end_offset: i64,
    generation: u64,
    checkpoint: Option<Arc<CheckpointFile>>,
    gate: Arc<SyncGate>,
}

impl SyncTicket {
    /// Returns the offset up to which the log is durable once the ticket has completed.
    #[must_use]
    pub fn end_offset(&self) -> i64 {
        self.end_offset
    }

    /// Syncs the files. Blocks on disk I/O.
    pub fn run(self) -> SyncOutcome {
        let gate = Arc::clone(&self.gate);
        let mut failed = gate.lock();
        let result = if *failed { Err(self.refused()) } else { self.sync() };
        *failed = result.is_err();
        SyncOutcome { ticket: self, result }
    }

    fn refused(&self) -> StorageError {
        let directory = self.files.first().map(|file| file.path()).unwrap_or_else(|| Path::new(""));
        StorageError::new("sync", directory, io::Error::other("an earlier sync of this log failed"))
    }

    fn sync(&self) -> Result<(), StorageError> {
        for file in &self.files {
            file.sync_data()?;
        }
        if let Some((directory, _)) = &self.directory {
            self.storage.sync_directory(directory)?;
        }
        if let Some(checkpoint) = &self.checkpoint
            && let Err(error) =
                checkpoint.raise_recovery_point(&*self.storage, self.end_offset, self.generation)
        {
            // The data is durable. A stale recovery point only makes recovery read more.
            tracing::warn!(%error, "cannot store the recovery point; a later sync will retry");
        }
        Ok(())
    }
}

/// The result of running a [`SyncTicket`].
#[derive(Debug)]
#[must_use = "pass it to `PartitionLog::complete_sync`"]
pub struct SyncOutcome {
    ticket: SyncTicket,
    result: Result<(), StorageError>,
}

impl PartitionLog {
    /// Returns a ticket that makes everything appended so far durable.
    pub fn begin_sync(&mut self) -> SyncTicket {
        let mut files: Vec<_> = self.segments.iter().filter_map(Segment::unsynced).cloned().collect();
        files.extend_from_slice(&self.sync.side_files);
        let directory_is_due = self.sync.directory_changes > self.sync.directory_synced;
        let directory = directory_is_due.then(|| (self.directory.clone(), self.sync.directory_changes));
        let closes_segments = !self.sync.side_files.is_empty();
        let checkpoint_is_due =
            closes_segments || self.sync.bytes_since_checkpoint >= CHECKPOINT_INTERVAL_BYTES;
        if checkpoint_is_due {
            self.sync.bytes_since_checkpoint = 0;
        }
        SyncTicket {
            storage: Arc::clone(&self.storage),
            files,
            directory,
            end_offset: self.end_offset(),
            generation: self.checkpoint.generation(),
            checkpoint: checkpoint_is_due.then(|| Arc::clone(&self.checkpoint)),
            gate: Arc::clone(&self.sync.gate),
        }
    }

    /// Applies the outcome of a ticket: advances the synced offset or, after a failure, makes the log reject
    /// writes.
    ///
    /// # Errors
    /// [`SyncError`] if the sync failed. Appends since the last successful sync may be lost.
    pub fn complete_sync(&mut self, outcome: SyncOutcome) -> Result<(), SyncError> {
        let SyncOutcome { ticket, result } = outcome;
        if let Err(error) = result {
            self.sync.fail(describe(&error));
        }
        self.check_writable()?;
        if ticket.generation != self.checkpoint.generation() {
            // The log was truncated meanwhile, so the ticket may cover bytes that no longer exist.
            return Ok(());
        }
        let end_offset = self.end_offset();
        for segment in &mut self.segments {
            let is_last = segment.end_offset() == end_offset;
            if segment.end_offset() <= ticket.end_offset && (!is_last || ticket.end_offset == end_offset) {
                segment.set_synced();
            }
        }
        self.sync.side_files.retain(|file| !ticket.files.iter().any(|synced| Arc::ptr_eq(file, synced)));
        if let Some((_, changes)) = ticket.directory {
            self.sync.directory_synced = self.sync.directory_synced.max(changes);
        }
        self.sync.synced_offset = self.sync.synced_offset.max(ticket.end_offset);
        Ok(())
    }

    /// Returns whether closed segments are waiting to be synced. If acknowledgements do not trigger syncs,
    /// the owner should run a ticket now, because the files stay open until then.
    #[must_use]
    pub fn has_unsynced_closed_segments(&self) -> bool {
        !self.sync.side_files.is_empty()
    }

    /// Checks that the log accepts writes.
    ///
    /// # Errors
    /// [`SyncError`] if it rejects them.
    pub fn check_writable(&self) -> Result<(), SyncError> {
        match &self.sync.failure {
            Some(reason) => Err(SyncError { directory: self.directory.clone(), reason: reason.clone() }),
            None => Ok(()),
        }
    }
}

/// Formats an error and its causes on one line.
pub(super) fn describe(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text.push_str(": ");
        text.push_str(&cause.to_string());
        source = cause.source();
    }
    text
}
