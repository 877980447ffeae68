//! The errors of state stores and the state directory.

use std::io;
use std::path::PathBuf;

use tidemill_recovery::{Recoverable, Recovery};

use crate::serde::SerdeError;

/// Why state could not be opened, read or written.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    /// Another process uses the directory.
    #[error("state directory {path} is used by another process: give each instance its own state.dir")]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// A file or subdirectory of the state directory cannot be accessed.
    #[error("cannot {action} {path}: {source}")]
    Directory {
        /// The attempted operation.
        action: &'static str,
        /// The affected path.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The state directory was written by a release whose format this one cannot read.
    #[error("state directory {path} has format {found:?}, this release reads {readable}")]
    Format {
        /// The file that states the format.
        path: PathBuf,
        /// Its content.
        found: String,
        /// The format this release reads.
        readable: u32,
    },
    /// A store has a different kind than the store of the same name in the existing state.
    #[error(
        "state directory {path} holds incompatible state for store {difference}. Between a key-value and a versioned \
         store, delete that directory to restore the store; otherwise rename the store, or reset the application and delete \
         that directory"
    )]
    ChangedStore {
        /// The directory.
        path: PathBuf,
        /// The store, and its kind there and in the topology.
        difference: String,
    },
    /// The disk of the state directory is full.
    #[error("the disk is full, cannot {action}: free up space for the state directory, then restart")]
    DiskFull {
        /// The attempted operation and its target.
        action: String,
    },
    /// A RocksDB operation failed.
    #[error("cannot {action} store {store}: {source}")]
    #[cfg(feature = "rocksdb")]
    RocksDb {
        /// The attempted operation.
        action: &'static str,
        /// The store, or the path of the database.
        store: String,
        /// The RocksDB error.
        source: rocksdb::Error,
    },
    /// Stored data is corrupt or has an unsupported format.
    #[error("store {store} contains unreadable data: {reason}")]
    Corrupt {
        /// The store.
        store: String,
        /// A description of the problem.
        reason: String,
    },
    /// A key or value of a store cannot be serialized or deserialized.
    #[error("store {store}: {source}")]
    Serde {
        /// The store.
        store: String,
        /// The serde's error.
        source: SerdeError,
    },
    /// A null key was read or written.
    #[error("store {store} does not accept null keys: select a key, or filter out such records first")]
    NullKey {
        /// The store.
        store: String,
    },
    /// A task tried to write a global store, which only the processor of its topic may update.
    #[error("store {store} is global and read-only here: write to its topic instead")]
    ReadOnly {
        /// The store.
        store: String,
    },
    /// No store of this name and kind in the topology.
    #[error("no {kind} store named {store} in this topology")]
    UnknownStore {
        /// The requested name.
        store: String,
        /// The requested kind.
        kind: &'static str,
    },
    /// The store exists, but with different key or value types.
    #[error("store {store} does not hold {asked}: use the key and value types declared in the topology")]
    WrongType {
        /// The store.
        store: String,
        /// The requested key and value types.
        asked: &'static str,
    },
    /// The store's partition is not active in this instance: it is assigned elsewhere or being restored.
    #[error("store {store} is not open here: its task is being restored or runs on another instance")]
    NotOpen {
        /// The store.
        store: String,
    },
}

#[cfg(feature = "rocksdb")]
impl StateError {
    /// Wraps a RocksDB error.
    pub(super) fn rocksdb(action: &'static str, store: String, source: rocksdb::Error) -> Self {
        // RocksDB has no error kind for a full disk, but the message always contains this text.
        if source.to_string().contains("No space left on device") {
            return Self::DiskFull { action: format!("{action} store {store}") };
        }
        Self::RocksDb { action, store, source }
    }

    /// Returns whether the files of a database are corrupt or incomplete, so that only a restore can repair it.
    pub(crate) fn is_corrupt_database(&self) -> bool {
        match self {
            Self::Corrupt { .. } => true,
            Self::RocksDb { source, .. } => {
                source.kind() == rocksdb::ErrorKind::Corruption
                    || source.as_ref().contains("No such file or directory")
            }
            _ => false,
        }
    }
}

impl Recoverable for StateError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::NotOpen { .. } => Recovery::Retry,
            Self::Corrupt { .. } | Self::Serde { .. } => Recovery::Corrupt,
            #[cfg(feature = "rocksdb")]
            Self::RocksDb { .. } => Recovery::Fatal,
            Self::Locked { .. }
            | Self::Directory { .. }
            | Self::Format { .. }
            | Self::ChangedStore { .. }
            | Self::DiskFull { .. }
            | Self::NullKey { .. }
            | Self::ReadOnly { .. }
            | Self::UnknownStore { .. }
            | Self::WrongType { .. } => Recovery::Fatal,
        }
    }
}
