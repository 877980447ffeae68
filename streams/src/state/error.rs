//! What can go wrong with state.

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
    /// A file or folder of the state directory cannot be used.
    #[error("cannot {action} {path}: {source}")]
    Directory {
        /// What was attempted.
        action: &'static str,
        /// On what.
        path: PathBuf,
        /// Why it failed.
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
    /// The state directory was written by another topology, in which a store of the same name was something else.
    #[error(
        "state directory {path} has another store under a name of this topology, {difference}: give it another name or reset \
         the application"
    )]
    ChangedStore {
        /// The directory.
        path: PathBuf,
        /// The store, and its kind there and in the topology.
        difference: String,
    },
    /// Nothing more fits on the disk.
    #[error("the disk is full, cannot {action}: make room for the state directory, then start again")]
    DiskFull {
        /// What was attempted, on what.
        action: String,
    },
    /// RocksDB refused.
    #[error("cannot {action} store {store}: {source}")]
    RocksDb {
        /// What was attempted.
        action: &'static str,
        /// The store, or the path of the database.
        store: String,
        /// What RocksDB said.
        source: rocksdb::Error,
    },
    /// Stored bytes are not what was written.
    #[error("store {store} holds bytes that cannot be read: {reason}")]
    Corrupt {
        /// The store.
        store: String,
        /// What is wrong with them.
        reason: String,
    },
    /// A key or value of a store does not fit its serde.
    #[error("store {store}: {source}")]
    Serde {
        /// The store.
        store: String,
        /// What the serde said.
        source: SerdeError,
    },
    /// A null key was asked for or to be stored.
    #[error("store {store} has no null keys: choose a key, or leave the record out before")]
    NullKey {
        /// The store.
        store: String,
    },
    /// A processor is to change a global store, which is kept by the processor of its topic alone.
    #[error("store {store} is global: write to its topic instead")]
    ReadOnly {
        /// The store.
        store: String,
    },
    /// No store of this name and kind in the topology.
    #[error("no {kind} store named {store} in this topology")]
    UnknownStore {
        /// The name that was asked for.
        store: String,
        /// The kind that was asked for.
        kind: &'static str,
    },
    /// The store exists, with other types.
    #[error("store {store} does not hold {asked}: ask for the types that the topology gives it")]
    WrongType {
        /// The name that was asked for.
        store: String,
        /// The types that were asked for.
        asked: &'static str,
    },
    /// The store's partition is not here: it moved to another instance, or is being restored.
    #[error("store {store} is not open here: its task is being restored or runs on another instance")]
    NotOpen {
        /// The store.
        store: String,
    },
}

impl StateError {
    /// Makes the error of what RocksDB refused.
    pub(super) fn rocksdb(action: &'static str, store: String, source: rocksdb::Error) -> Self {
        // A full disk is no kind of error of its own there, but always has this text.
        if source.to_string().contains("No space left on device") {
            return Self::DiskFull { action: format!("{action} store {store}") };
        }
        Self::RocksDb { action, store, source }
    }

    /// Says whether the files of a database are corrupt or incomplete, so that only a restore can repair it.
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
            Self::Locked { .. }
            | Self::Directory { .. }
            | Self::Format { .. }
            | Self::ChangedStore { .. }
            | Self::DiskFull { .. }
            | Self::RocksDb { .. }
            | Self::NullKey { .. }
            | Self::ReadOnly { .. }
            | Self::UnknownStore { .. }
            | Self::WrongType { .. } => Recovery::Fatal,
        }
    }
}
