//! Counts the starts of each voter in `starts.json`, so that a voter can tell that its directory is an old copy.
//!
//! Such a voter has forgotten votes and entries that others rely on. Each voter reports its count to the others. If one of
//! them knows a higher count than the voter itself, the directory is older than the voter's last start.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_log::Storage;

use super::stored::{DIRECTORY, VoterId};
use crate::json_file::{self, JsonFileError};

/// The count of a voter that a recovery has removed. No directory of that voter is current.
pub(crate) const REMOVED: u64 = u64::MAX;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Counts {
    starts: BTreeMap<VoterId, u64>,
}

/// The highest known count of each voter, including this one.
pub(crate) struct VoterStarts {
    storage: Arc<dyn Storage>,
    path: PathBuf,
    counts: Mutex<Counts>,
    /// Held during a write, which readers do not wait for.
    writing: Mutex<()>,
}

impl VoterStarts {
    /// Reads the file. A directory of release 0.2 has none.
    pub(crate) fn open(storage: Arc<dyn Storage>, data_dir: &Path) -> Result<Self, JsonFileError> {
        let path = data_dir.join(DIRECTORY).join("starts.json");
        let counts = json_file::load(&*storage, &path)?.unwrap_or_default();
        Ok(Self { storage, path, counts: Mutex::new(counts), writing: Mutex::default() })
    }

    pub(crate) fn of(&self, voter: VoterId) -> u64 {
        self.counts.lock().starts.get(&voter).copied().unwrap_or(0)
    }

    /// Raises a voter's count to at least `starts`. Blocks on disk I/O.
    pub(crate) fn raise(&self, voter: VoterId, starts: u64) -> Result<(), JsonFileError> {
        self.set_if(voter, starts, |known| known < starts)
    }

    /// Lets a removed voter join again with the same id. Blocks on disk I/O.
    pub(crate) fn readmit(&self, voter: VoterId, starts: u64) -> Result<(), JsonFileError> {
        self.set_if(voter, starts, |known| known == REMOVED)
    }

    fn set_if(
        &self,
        voter: VoterId,
        starts: u64,
        applies: impl Fn(u64) -> bool,
    ) -> Result<(), JsonFileError> {
        let _writing = self.writing.lock();
        if applies(self.of(voter)) {
            let mut counts = self.counts.lock().clone();
            counts.starts.insert(voter, starts);
            json_file::store(&*self.storage, &self.path, &counts)?;
            *self.counts.lock() = counts;
        }
        Ok(())
    }
}
