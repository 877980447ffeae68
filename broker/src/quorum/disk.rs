//! A voter's writes. Raft stops at the first error, so a write to a full disk waits for space instead.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::disk::space::with_reserve;
use crate::disk::watch::{DiskWatch, is_out_of_space};

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The disk of one voter. Clones share it.
#[derive(Clone)]
pub(super) struct VoterDisk {
    watch: Arc<DiskWatch>,
    /// The number of writes that wait for space.
    waiting: Arc<AtomicUsize>,
}

impl VoterDisk {
    pub(super) fn new(watch: Arc<DiskWatch>) -> Self {
        Self { watch, waiting: Arc::default() }
    }

    /// Fails if the voter cannot write at present. It then neither sends nor accepts messages, so that the others elect a
    /// leader that can commit.
    pub(super) fn check_usable(&self) -> io::Result<()> {
        if self.watch.state().is_hanging {
            Err(io::Error::other("the voter's disk does not respond"))
        } else if self.waiting.load(Ordering::Relaxed) > 0 {
            Err(io::Error::other("the voter's disk is full"))
        } else {
            Ok(())
        }
    }

    /// Runs `work` until it no longer fails for lack of space. The reserve of the data directory is used first.
    pub(super) async fn write<T>(&self, mut work: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        let mut attempt = || with_reserve(self.watch.data_dir(), &mut work);
        let mut result = self.watch.run(&mut attempt).await;
        if result.as_ref().is_err_and(is_out_of_space) {
            tracing::warn!("the disk is full; this voter pauses until there is space");
            self.waiting.fetch_add(1, Ordering::Relaxed);
            while result.as_ref().is_err_and(is_out_of_space) {
                tokio::time::sleep(RETRY_INTERVAL).await;
                result = self.watch.run(&mut attempt).await;
            }
            self.waiting.fetch_sub(1, Ordering::Relaxed);
        }
        result
    }
}
