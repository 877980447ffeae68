//! Watches the free space of the data directory, and keeps a reserve for a full disk.
//!
//! Starting the broker and deleting a topic both need a little space, which the `.reserve` file sets aside.
//! The file is deleted when the metadata log opens or runs out of space, and is then reallocated from the
//! remaining space.

use std::error::Error;
use std::fs::{self, OpenOptions};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustix::fs::{FallocateFlags, fallocate, statvfs};
use tokio::sync::watch;

use super::watch::{DiskWatch, is_out_of_space};
use crate::error_chain::io_cause;

/// A file system with fewer usable bytes counts as full, in the log and in health checks.
pub const FULL_DISK_BYTES: i64 = 1 << 20;

const RESERVE_FILE: &str = ".reserve";
const RESERVE_BYTES: u64 = 4 << 20;
const SMALL_LOAN_BYTES: u64 = 64 << 10;
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The size of a file system.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DiskSpace {
    pub(crate) total_bytes: i64,
    /// Free for an unprivileged user; 0 if no inode is left.
    pub(crate) usable_bytes: i64,
}

impl DiskSpace {
    /// Measures the file system of `path`; `None` if it does not report a size.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        let stat = statvfs(path).ok().filter(|stat| stat.f_blocks > 0)?;
        let bytes = |blocks: u64| i64::try_from(blocks.saturating_mul(stat.f_frsize)).unwrap_or(i64::MAX);
        let is_out_of_inodes = stat.f_files > 0 && stat.f_favail == 0;
        let usable_bytes = if is_out_of_inodes { 0 } else { bytes(stat.f_bavail) };
        Some(Self { total_bytes: bytes(stat.f_blocks), usable_bytes })
    }
}

/// Returns whether the file system of `path` is full.
fn is_full(path: &Path) -> bool {
    DiskSpace::of(path).is_some_and(|space| space.usable_bytes < FULL_DISK_BYTES)
}

/// Frees the reserve of a data directory, if it has one.
pub(crate) fn release_reserve(data_dir: &Path) {
    drop(fs::remove_file(data_dir.join(RESERVE_FILE)));
}

/// Runs `work`, and lends it the reserve if it runs out of space. Producers can take any freed space, so a small part is
/// tried first, and the rest is allocated again at once.
pub(crate) fn with_reserve<T, E: Error + 'static>(
    data_dir: &Path,
    mut work: impl FnMut() -> Result<T, E>,
) -> Result<T, E> {
    let mut result = work();
    for loan_bytes in [SMALL_LOAN_BYTES, RESERVE_BYTES] {
        let lacks_space = result.as_ref().is_err_and(|error| io_cause(error).is_some_and(is_out_of_space));
        if !lacks_space || shrink_reserve(data_dir, loan_bytes).is_err() {
            break;
        }
        result = work();
        // `watch` tries again.
        drop(allocate_reserve(data_dir));
    }
    result
}

fn shrink_reserve(data_dir: &Path, bytes: u64) -> io::Result<()> {
    let file = OpenOptions::new().write(true).open(data_dir.join(RESERVE_FILE))?;
    file.set_len(file.metadata()?.len().saturating_sub(bytes))
}

/// Grows the reserve as far as the free space allows.
fn allocate_reserve(data_dir: &Path) -> io::Result<()> {
    let file =
        OpenOptions::new().create(true).truncate(false).write(true).open(data_dir.join(RESERVE_FILE))?;
    let size = file.metadata()?.len();
    let usable = DiskSpace::of(data_dir).map_or(0, |space| space.usable_bytes.unsigned_abs());
    match RESERVE_BYTES.saturating_sub(size).min(usable) {
        0 => Ok(()),
        missing => Ok(fallocate(&file, FallocateFlags::empty(), size, missing)?),
    }
}

/// Maintains the reserve and reports the free space to `disk`, until `stopping` turns true.
pub(crate) async fn watch(disk: Arc<DiskWatch>, mut stopping: watch::Receiver<bool>) {
    while !*stopping.borrow() {
        tokio::task::block_in_place(|| {
            let _operation = disk.begin();
            if let Err(error) = allocate_reserve(disk.data_dir()) {
                tracing::debug!(%error, "cannot allocate the disk reserve");
            }
            disk.set_low_on_space(is_full(disk.data_dir()));
        });
        tokio::select! {
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
            _ = stopping.changed() => {}
        }
    }
}
