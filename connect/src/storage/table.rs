//! A store whose state is built by replaying key-value entries, backed by a topic or by a standalone worker's
//! memory.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::MutexGuard;
use tokio::sync::watch;

use super::local_table::LocalTable;
use super::topic_table::TopicTable;
use crate::config::{StorageTopic, WorkerConfig};

pub(super) type Cause = Box<dyn Error + Send + Sync>;

/// An error accessing the worker's stored state.
#[derive(Debug, thiserror::Error)]
#[error("cannot {action} {place}, which stores the worker's state")]
pub(crate) struct StorageError {
    pub(super) action: &'static str,
    pub(super) place: String,
    pub(super) source: Cause,
}

/// State that is built by applying entries in order.
pub(super) trait ReplayState: Default + Send + 'static {
    /// Applies an entry. Malformed and unknown entries are ignored.
    fn apply(&mut self, key: &[u8], value: Option<&[u8]>, offset: i64);
}

/// A key and its value; `None` deletes the key.
pub(crate) type TableEntry = (Bytes, Option<Bytes>);

/// For each partition, the offset after the last record that was read or must be read.
pub(super) type EndOffsets = BTreeMap<i32, i64>;

/// A topic-backed or local table.
pub(super) enum StorageTable<F> {
    Topic(Box<TopicTable<F>>),
    Local(LocalTable<F>),
}

impl<F: ReplayState> StorageTable<F> {
    /// Opens the table and replays it. A standalone worker starts with an empty one.
    pub(super) async fn open(config: &WorkerConfig, topic: &StorageTopic) -> Result<Self, StorageError> {
        match config.offset_file {
            Some(_) => Ok(Self::Local(LocalTable::new())),
            None => Ok(Self::Topic(Box::new(TopicTable::open(config, topic).await?))),
        }
    }

    /// Returns the current state.
    pub(super) fn state(&self) -> MutexGuard<'_, F> {
        match self {
            Self::Topic(table) => table.state(),
            Self::Local(table) => table.state(),
        }
    }

    /// Returns a receiver that is notified of each change.
    pub(super) fn changes(&self) -> watch::Receiver<EndOffsets> {
        match self {
            Self::Topic(table) => table.changes(),
            Self::Local(table) => table.changes(),
        }
    }

    /// Returns how long the cluster has been unreachable; always zero for a local table.
    pub(super) fn cluster_unreachable_for(&self) -> Duration {
        match self {
            Self::Topic(table) => table.cluster_unreachable_for(),
            Self::Local(_) => Duration::ZERO,
        }
    }

    /// Waits until all entries written so far, by any worker, are applied.
    pub(super) async fn catch_up(&self) -> Result<(), StorageError> {
        match self {
            Self::Topic(table) => table.catch_up().await,
            Self::Local(_) => Ok(()),
        }
    }

    /// Writes entries, and returns when they are applied.
    pub(super) async fn put(&self, entries: Vec<TableEntry>) -> Result<(), StorageError> {
        match self {
            Self::Topic(table) => table.put(entries).await,
            Self::Local(table) => table.put(entries).await,
        }
    }

    /// Writes entries, and returns when they are acknowledged.
    pub(super) async fn write(&self, entries: Vec<TableEntry>) -> Result<(), StorageError> {
        match self {
            Self::Topic(table) => table.write(entries).await.map(drop),
            Self::Local(table) => table.put(entries).await,
        }
    }
}
