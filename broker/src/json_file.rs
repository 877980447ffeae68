//! The small state files of a cluster node. Each is replaced atomically and has a version and a checksum.
//!
//! ```text
//! {"version":1,"oldest_reader":1,"crc32c":1234567890,"content":{...}}
//! ```

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use tidemill_log::storage::{read_file, replace_file};
use tidemill_log::{Storage, StorageError};

use crate::disk::space::with_reserve;

const VERSION: u16 = 1;

/// A state file that cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JsonFileError {
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("{} is corrupt ({reason}); empty the data directory, and the node copies its data from the others", path.display())]
    Corrupt { path: PathBuf, reason: String },
    #[error("{} needs a reader of version {oldest_reader}, this one has version {VERSION}", path.display())]
    TooNew { path: PathBuf, oldest_reader: u16 },
}

#[derive(Serialize, Deserialize)]
struct Envelope<'a> {
    version: u16,
    oldest_reader: u16,
    crc32c: u32,
    #[serde(borrow)]
    content: &'a RawValue,
}

/// Reads a file; `None` if it does not exist.
pub(crate) fn load<T: DeserializeOwned>(
    storage: &dyn Storage,
    path: &Path,
) -> Result<Option<T>, JsonFileError> {
    let Some(bytes) = read_file(storage, path)? else { return Ok(None) };
    let corrupt = |reason: String| JsonFileError::Corrupt { path: path.to_owned(), reason };
    let Envelope { oldest_reader, crc32c, content, .. } =
        serde_json::from_slice(&bytes).map_err(|error| corrupt(error.to_string()))?;
    if oldest_reader > VERSION {
        return Err(JsonFileError::TooNew { path: path.to_owned(), oldest_reader });
    }
    if crc32c != crc32c::crc32c(content.get().as_bytes()) {
        return Err(corrupt("the checksum does not match".to_owned()));
    }
    serde_json::from_str(content.get()).map(Some).map_err(|error| corrupt(error.to_string()))
}

/// Replaces a file; durable on return.
pub(crate) fn store(
    storage: &dyn Storage,
    path: &Path,
    content: &impl Serialize,
) -> Result<(), JsonFileError> {
    Ok(replace_file(storage, path, &encode(content))?)
}

/// Returns the bytes of a file.
pub(crate) fn encode(content: &impl Serialize) -> Vec<u8> {
    let content = serde_json::value::to_raw_value(content).expect("state serializes to JSON");
    let crc32c = crc32c::crc32c(content.get().as_bytes());
    let envelope = Envelope { version: VERSION, oldest_reader: VERSION, crc32c, content: &content };
    serde_json::to_vec(&envelope).expect("state serializes to JSON")
}

/// A state file and its current content. On a full disk, a write borrows from the reserve of the data directory.
pub(crate) struct CachedJsonFile<T> {
    storage: Arc<dyn Storage>,
    data_dir: PathBuf,
    path: PathBuf,
    content: Mutex<T>,
    /// Held during a write, which readers do not wait for.
    writing: Mutex<()>,
}

impl<T: Clone + Default + PartialEq + Serialize + DeserializeOwned> CachedJsonFile<T> {
    /// Reads the file `name` of a data directory. A missing file has the default content.
    pub(crate) fn open(
        storage: Arc<dyn Storage>,
        data_dir: &Path,
        name: impl AsRef<Path>,
    ) -> Result<Self, JsonFileError> {
        let path = data_dir.join(name);
        let content = Mutex::new(load(&*storage, &path)?.unwrap_or_default());
        Ok(Self { storage, data_dir: data_dir.to_owned(), path, content, writing: Mutex::default() })
    }

    pub(crate) fn get(&self) -> T {
        self.content.lock().clone()
    }

    /// Stores a change, if `edit` makes one. Blocks on disk I/O.
    pub(crate) fn update(&self, edit: impl FnOnce(&mut T)) -> Result<(), JsonFileError> {
        let _writing = self.writing.lock();
        let mut content = self.get();
        edit(&mut content);
        if content != self.get() {
            with_reserve(&self.data_dir, || store(&*self.storage, &self.path, &content))?;
            *self.content.lock() = content;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tidemill_log::storage::{SimulatedDisk, SimulatedFaults};

    use super::*;

    #[test]
    fn a_file_round_trips_and_corruption_or_a_newer_version_is_reported() {
        let disk = SimulatedDisk::new(0, SimulatedFaults::default());
        let path = Path::new("/state.json");
        assert_eq!(load::<Vec<u8>>(&disk, path).unwrap(), None);
        store(&disk, path, &[1, 2]).unwrap();
        assert_eq!(load(&disk, path).unwrap(), Some(vec![1, 2]));

        let stored = String::from_utf8(read_file(&disk, path).unwrap().unwrap().to_vec()).unwrap();
        for (from, to, message) in [
            ("[1,2]", "[1,3]", "the checksum does not match"),
            ("reader\":1", "reader\":2", "needs a reader of version 2"),
        ] {
            replace_file(&disk, path, stored.replace(from, to).as_bytes()).unwrap();
            assert!(load::<Vec<u8>>(&disk, path).unwrap_err().to_string().contains(message));
        }
    }
}
