//! A broker's record of its latest registration and metadata, `last-seen.json`.
//!
//! The controller compares it with the metadata. If the broker has been active in a later registration, the directory was
//! restored from a backup. If the broker has seen later metadata, the quorum was.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_log::Storage;

use crate::catalog::recovery;
use crate::disk::space::with_reserve;
use crate::json_file::{self, JsonFileError};

const FILE: &str = "last-seen.json";

/// The content of the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LastSeen {
    /// Stored before the broker becomes active in this epoch.
    pub(crate) broker_epoch: Option<i64>,
    /// The end offset of an image that the replicas have followed.
    pub(crate) metadata_offset: i64,
    /// Whether the quorum has been found behind that offset.
    pub(crate) has_outrun_quorum: bool,
}

impl LastSeen {
    /// Returns the offset that the quorum must have reached. A quorum that went back can reach the same offset again with
    /// other records, so only a recovery satisfies a broker that has noticed it.
    pub(crate) fn required_offset(&self) -> i64 {
        let seen = self.metadata_offset.max(self.broker_epoch.map_or(0, |epoch| epoch + 1));
        if self.has_outrun_quorum { recovery::next_generation_start(seen) } else { seen }
    }
}

/// The file and its current content.
pub(crate) struct LastSeenFile {
    storage: Arc<dyn Storage>,
    data_dir: PathBuf,
    content: Mutex<LastSeen>,
    /// Held during a write, which readers do not wait for.
    writing: Mutex<()>,
}

impl LastSeenFile {
    /// Reads the file. A directory of release 0.2 has none.
    pub(crate) fn open(storage: Arc<dyn Storage>, data_dir: &Path) -> Result<Self, JsonFileError> {
        let content = json_file::load(&*storage, &data_dir.join(FILE))?.unwrap_or_default();
        Ok(Self {
            storage,
            data_dir: data_dir.to_owned(),
            content: Mutex::new(content),
            writing: Mutex::default(),
        })
    }

    pub(crate) fn get(&self) -> LastSeen {
        *self.content.lock()
    }

    /// Stores a change, if `edit` makes one. Blocks on disk I/O.
    pub(crate) fn update(&self, edit: impl FnOnce(&mut LastSeen)) -> Result<(), JsonFileError> {
        let _writing = self.writing.lock();
        let mut content = self.get();
        edit(&mut content);
        if content != self.get() {
            with_reserve(&self.data_dir, || {
                json_file::store(&*self.storage, &self.data_dir.join(FILE), &content)
            })?;
            *self.content.lock() = content;
        }
        Ok(())
    }
}
