//! What a worker remembers of one kind: what the entries add up to that were written, in a topic or by a standalone worker.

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

/// Why what a worker remembers cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("cannot {action} {place}, where the worker keeps its state")]
pub(crate) struct StorageError {
    pub(super) action: &'static str,
    pub(super) place: String,
    pub(super) source: Cause,
}

/// What entries add up to.
pub(super) trait Fold: Default + Send + 'static {
    /// Applies an entry; one that cannot be read, or is not known, changes nothing.
    fn apply(&mut self, key: &[u8], value: Option<&[u8]>, offset: i64);
}

/// A key and its value; no value deletes the key.
pub(crate) type Entry = (Bytes, Option<Bytes>);

/// Of each partition, the offset behind what was read or is to be read.
pub(super) type Ends = BTreeMap<i32, i64>;

/// See the module.
pub(super) enum Table<F> {
    Topic(Box<TopicTable<F>>),
    Local(LocalTable<F>),
}

impl<F: Fold> Table<F> {
    /// Reads what is stored. A standalone worker begins with nothing.
    pub(super) async fn open(config: &WorkerConfig, topic: &StorageTopic) -> Result<Self, StorageError> {
        match config.offset_file {
            Some(_) => Ok(Self::Local(LocalTable::new())),
            None => Ok(Self::Topic(Box::new(TopicTable::open(config, topic).await?))),
        }
    }

    /// Returns what the entries add up to.
    pub(super) fn state(&self) -> MutexGuard<'_, F> {
        match self {
            Self::Topic(table) => table.state(),
            Self::Local(table) => table.state(),
        }
    }

    /// Returns what is notified of each change.
    pub(super) fn changes(&self) -> watch::Receiver<Ends> {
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

    /// Waits until everything counts that any worker has written.
    pub(super) async fn catch_up(&self) -> Result<(), StorageError> {
        match self {
            Self::Topic(table) => table.catch_up().await,
            Self::Local(_) => Ok(()),
        }
    }

    /// Writes entries, and returns when they count.
    pub(super) async fn put(&self, entries: Vec<Entry>) -> Result<(), StorageError> {
        match self {
            Self::Topic(table) => table.put(entries).await,
            Self::Local(table) => table.put(entries).await,
        }
    }

    /// Writes entries, and returns when they are acknowledged.
    pub(super) async fn write(&self, entries: Vec<Entry>) -> Result<(), StorageError> {
        match self {
            Self::Topic(table) => table.write(entries).await.map(drop),
            Self::Local(table) => table.put(entries).await,
        }
    }
}
