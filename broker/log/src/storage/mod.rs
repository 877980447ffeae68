//! The storage abstraction under the log, which allows fault injection.
//!
//! Reading order: `traits` (the file system interface), `open_files` (a bounded cache of lazily opened
//! descriptors), `atomic_file` (atomic replacement of small files), `disk` (the real file system),
//! `simulated_disk` (a seeded in-memory disk that loses unsynced data).

mod atomic_file;
mod disk;
mod open_files;
mod simulated_disk;
mod traits;

pub use atomic_file::{read_file, replace_file};
pub use disk::Disk;
pub(crate) use open_files::LazyFile;
pub use open_files::OpenFiles;
pub use simulated_disk::{SimulatedDisk, SimulatedFaults};
pub use traits::{DirectoryEntry, FileHandle, OpenMode, Storage, StorageError, StoredFile};
