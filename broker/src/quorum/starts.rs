//! Counts the starts of each voter in `starts.json`, so that a voter can tell that its directory is an old copy.
//!
//! Such a voter has forgotten votes and entries that others rely on. Each voter reports its count to the others. If one of
//! them knows a higher count than the voter itself, the directory is older than the voter's last start.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemill_log::Storage;

use super::stored::{DIRECTORY, VoterId};
use crate::json_file::{CachedJsonFile, JsonFileError};

/// The count of a voter that a recovery has removed. No directory of that voter is current.
pub(crate) const REMOVED: u64 = u64::MAX;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct Counts {
    starts: BTreeMap<VoterId, u64>,
}

impl Counts {
    fn of(&self, voter: VoterId) -> u64 {
        self.starts.get(&voter).copied().unwrap_or(0)
    }
}

/// The highest known count of each voter, including this one.
pub(crate) struct VoterStarts(CachedJsonFile<Counts>);

impl VoterStarts {
    /// Reads the file. A directory of release 0.2 has none.
    pub(crate) fn open(storage: Arc<dyn Storage>, data_dir: &Path) -> Result<Self, JsonFileError> {
        CachedJsonFile::open(storage, data_dir, Path::new(DIRECTORY).join("starts.json")).map(Self)
    }

    pub(crate) fn of(&self, voter: VoterId) -> u64 {
        self.0.get().of(voter)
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
        self.0.update(|counts| {
            if applies(counts.of(voter)) {
                counts.starts.insert(voter, starts);
            }
        })
    }
}
