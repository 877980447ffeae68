//! Notices a disk that is full or has stopped responding.
//!
//! Operations are counted in one of two periods, which costs no clock and no lock. A new period begins whenever all
//! operations of the previous one have ended. If that takes too long, one of them hangs.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use tidemill_log::storage::replace_file;
use tidemill_log::{Storage, StorageError};
use tokio::sync::watch;

use crate::environment::blocking;

const HANG_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// A sync of much data is not a hang while it writes at this rate. Other operations may queue behind it.
const MIN_SYNC_BYTES_PER_SECOND: u64 = 10 << 20;
const SPACE_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The number of consecutive successful checks after which a full disk is used again.
const CHECKS_TO_RECOVER: u32 = 4;
const PROBE_FILE: &str = ".probe";
const PROBE_BYTES: usize = 16 << 10;

/// The current problems of the disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DiskState {
    pub(crate) is_full: bool,
    pub(crate) is_hanging: bool,
}

/// The observations of one data directory.
#[derive(Debug)]
pub(crate) struct DiskWatch {
    data_dir: PathBuf,
    state: watch::Sender<DiskState>,
    /// The index of the period in which new operations are counted.
    period: AtomicUsize,
    running: [AtomicUsize; 2],
    /// The bytes that the running syncs must write.
    syncing_bytes: AtomicU64,
    /// Whether an operation has failed for lack of space since the last check.
    has_run_out: AtomicBool,
    /// Whether the file system reports too little free space.
    is_low: AtomicBool,
    /// While it is true, [`Self::run`] waits. A simulated disk cannot block, because all nodes share one thread.
    #[cfg(test)]
    pub(crate) is_frozen: watch::Sender<bool>,
}

/// A running operation.
pub(crate) struct Operation<'a> {
    watch: &'a DiskWatch,
    period: usize,
    syncing_bytes: u64,
}

impl Drop for Operation<'_> {
    fn drop(&mut self) {
        self.watch.running[self.period].fetch_sub(1, Ordering::Relaxed);
        if self.syncing_bytes > 0 {
            self.watch.syncing_bytes.fetch_sub(self.syncing_bytes, Ordering::Relaxed);
        }
    }
}

impl DiskWatch {
    pub(crate) fn new(data_dir: &Path) -> Arc<Self> {
        Arc::new(Self {
            data_dir: data_dir.to_owned(),
            state: watch::Sender::default(),
            period: AtomicUsize::new(0),
            running: Default::default(),
            syncing_bytes: AtomicU64::new(0),
            has_run_out: AtomicBool::new(false),
            is_low: AtomicBool::new(false),
            #[cfg(test)]
            is_frozen: watch::Sender::default(),
        })
    }

    pub(crate) fn data_dir(&self) -> &Path {
        &self.data_dir
    }

    pub(crate) fn state(&self) -> DiskState {
        *self.state.borrow()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<DiskState> {
        self.state.subscribe()
    }

    /// Counts an operation until the result is dropped.
    pub(super) fn begin(&self) -> Operation<'_> {
        let period = self.period.load(Ordering::Relaxed);
        self.running[period].fetch_add(1, Ordering::Relaxed);
        Operation { watch: self, period, syncing_bytes: 0 }
    }

    /// Counts a sync of `size_bytes` until the result is dropped.
    pub(super) fn begin_sync(&self, size_bytes: u64) -> Operation<'_> {
        let mut operation = self.begin();
        self.syncing_bytes.fetch_add(size_bytes, Ordering::Relaxed);
        operation.syncing_bytes = size_bytes;
        operation
    }

    /// Runs disk I/O without stalling the runtime's other tasks.
    pub(crate) async fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        #[cfg(test)]
        {
            let _operation = self.begin();
            drop(self.is_frozen.subscribe().wait_for(|is_frozen| !is_frozen).await);
        }
        blocking(work)
    }

    pub(super) fn note_out_of_space(&self) {
        self.has_run_out.store(true, Ordering::Relaxed);
    }

    pub(super) fn set_low_on_space(&self, is_low: bool) {
        self.is_low.store(is_low, Ordering::Relaxed);
    }

    /// Runs for the life of the node. It does no I/O, and counts checks, so that a pause of the process is no hang.
    pub(crate) async fn watch_for_hangs(&self, timeout: Duration) {
        let mut waited = Duration::ZERO;
        let mut allowance = Duration::ZERO;
        loop {
            tokio::time::sleep(HANG_CHECK_INTERVAL).await;
            let previous = 1 - self.period.load(Ordering::Relaxed);
            if self.running[previous].load(Ordering::Relaxed) == 0 {
                self.period.store(previous, Ordering::Relaxed);
                waited = Duration::ZERO;
                allowance = Duration::ZERO;
            } else {
                waited += HANG_CHECK_INTERVAL;
            }
            let syncing_bytes = self.syncing_bytes.load(Ordering::Relaxed);
            allowance = allowance.max(Duration::from_secs(syncing_bytes / MIN_SYNC_BYTES_PER_SECOND));
            let is_hanging = waited >= timeout + allowance;
            if self
                .state
                .send_if_modified(|state| std::mem::replace(&mut state.is_hanging, is_hanging) != is_hanging)
            {
                let path = self.data_dir.display();
                match is_hanging {
                    true => {
                        tracing::error!(%path, "the disk has not responded for {waited:?} (log.io.timeout.ms)")
                    }
                    false => tracing::info!(%path, "the disk responds again"),
                }
            }
        }
    }

    /// Runs for the life of the node. A write that ran out of space counts only if a small one fails too, because a failed
    /// compaction frees its space again.
    pub(crate) async fn watch_for_space(&self, storage: &dyn Storage) {
        let mut remaining_checks = 0_u32;
        loop {
            tokio::time::sleep(SPACE_CHECK_INTERVAL).await;
            let is_in_doubt = self.has_run_out.swap(false, Ordering::Relaxed) || remaining_checks > 0;
            let lacks_space = self.is_low.load(Ordering::Relaxed)
                || (is_in_doubt
                    && blocking(|| self.probe(storage)).is_err_and(|error| is_out_of_space(&error.source)));
            remaining_checks =
                if lacks_space { CHECKS_TO_RECOVER } else { remaining_checks.saturating_sub(1) };
            let is_full = remaining_checks > 0;
            if self.state.send_if_modified(|state| std::mem::replace(&mut state.is_full, is_full) != is_full)
            {
                let path = self.data_dir.display();
                match is_full {
                    true => tracing::error!(%path,
                        "the disk is full and writes will fail; free some space, delete topics or lower their retention"),
                    false => tracing::info!(%path, "the disk has free space again"),
                }
            }
        }
    }

    /// Writes, syncs and removes a small file. Blocks on disk I/O.
    pub(crate) fn probe(&self, storage: &dyn Storage) -> Result<(), StorageError> {
        let path = self.data_dir.join(PROBE_FILE);
        replace_file(storage, &path, &[0; PROBE_BYTES])?;
        storage.remove_file(&path)
    }
}

/// Returns whether an error means a full disk or an exhausted quota.
pub(crate) fn is_out_of_space(error: &std::io::Error) -> bool {
    matches!(error.kind(), std::io::ErrorKind::StorageFull | std::io::ErrorKind::QuotaExceeded)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(5);

    async fn hangs_after(watch: &DiskWatch, seconds: u64) -> bool {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        watch.state().is_hanging
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_single_long_operation_is_a_hang_and_a_large_sync_gets_more_time() {
        let watch = DiskWatch::new(Path::new("/data"));
        let watching = Arc::clone(&watch);
        tokio::spawn(async move { watching.watch_for_hangs(TIMEOUT).await });
        let mut operation = watch.begin();
        for _ in 0..10 {
            assert!(!hangs_after(&watch, 4).await);
            operation = watch.begin();
        }
        assert!(hangs_after(&watch, 10).await);
        drop(operation);
        assert!(!hangs_after(&watch, 1).await);

        let _sync = watch.begin_sync(20 * MIN_SYNC_BYTES_PER_SECOND);
        assert!(!hangs_after(&watch, 24).await);
        assert!(hangs_after(&watch, 2).await);
    }
}
