//! The data directory: its lock, its cluster and node identity, and the clean shutdown marker.
//!
//! ```text
//! .lock                     held by the running broker
//! meta.properties           version, cluster.id, node.id (Kafka's file); in a cluster also directory.id and quorum.id
//! .kafka_cleanshutdown      present only after a clean stop; removed at start
//! .reserve                  space set aside for a full disk
//! __cluster_metadata-0/     the metadata of a standalone broker
//! metadata-quorum/          the metadata of a cluster, on a controller
//! high-watermarks.json      on a broker in a cluster
//! last-seen.json            on a broker in a cluster
//! <topic>-<index>/          one partition each
//! ```

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_environment::Random;
use tidemill_log::storage::{read_file, replace_file};
use tidemill_log::{Storage, StorageError};
use tidemill_protocol::Uuid;

const LOCK: &str = ".lock";
const META: &str = "meta.properties";
const CLEAN: &str = ".kafka_cleanshutdown";
const DIRECTORY_ID: &str = "directory.id";
const QUORUM_ID: &str = "quorum.id";
/// The id of a cluster without `CLUSTER_ID`, as in the apache/kafka image.
const DEFAULT_CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";
/// Files that only Apache Kafka writes.
const KAFKA_FILES: [&str; 3] =
    ["bootstrap.checkpoint", "recovery-point-offset-checkpoint", "replication-offset-checkpoint"];

/// Why a data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// Another process holds the lock.
    #[error(
        "data directory {path} is in use by another broker: stop that broker or use a different --data-dir"
    )]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// It was written by another cluster or node.
    #[error("data directory {path} belongs to {key}={found}, this broker is {key}={expected}")]
    Foreign {
        /// The directory.
        path: PathBuf,
        /// `cluster.id` or `node.id`.
        key: &'static str,
        /// The value in `meta.properties`.
        found: String,
        /// The configured value.
        expected: String,
    },
    /// `meta.properties` is invalid, or the directory belongs to Apache Kafka.
    #[error("{path}: {reason}")]
    Meta {
        /// The file.
        path: PathBuf,
        /// The problem.
        reason: String,
    },
    /// A file system operation failed.
    #[error("cannot {action} {path}")]
    Io {
        /// The operation.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
}

/// The lock on a data directory. The operating system releases it however this process ends.
#[derive(Debug)]
pub(crate) struct DirectoryLock {
    _file: File,
}

impl DirectoryLock {
    /// Creates and locks `path`.
    pub(crate) fn acquire(path: &Path) -> Result<Self, DataDirError> {
        fs::create_dir_all(path).map_err(io_error("create", path))?;
        if KAFKA_FILES.iter().any(|name| path.join(name).exists()) {
            let reason =
                "Apache Kafka wrote this data directory, and Tidemill cannot open it; use an empty directory";
            return Err(DataDirError::Meta { path: path.to_owned(), reason: reason.to_owned() });
        }
        Ok(Self { _file: lock(path)? })
    }
}

/// The identity that a data directory must have.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Owner<'a> {
    pub(crate) node_id: i32,
    /// `None` accepts any stored id.
    pub(crate) cluster_id: Option<&'a str>,
    pub(crate) is_in_cluster: bool,
}

/// An open data directory.
#[derive(Debug)]
pub(crate) struct DataDir {
    storage: Arc<dyn Storage>,
    path: PathBuf,
    cluster_id: String,
    /// The content of `meta.properties`.
    meta: Mutex<String>,
    clean_shutdown: Option<CleanShutdown>,
}

/// The content of the clean shutdown marker, as in Kafka.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct CleanShutdown {
    version: u16,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    broker_epoch: Option<i64>,
}

impl DataDir {
    /// Formats `path` on first use, and removes the clean shutdown marker. The caller holds its lock.
    pub(crate) fn open(
        storage: Arc<dyn Storage>,
        path: &Path,
        owner: Owner<'_>,
        random: &mut dyn Random,
    ) -> Result<Self, DataDirError> {
        let stored =
            read_file(&*storage, &path.join(META))?.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        let mut meta = stored.clone().unwrap_or_else(|| format(path, owner, random));
        let cluster_id = check_meta(path, &meta, owner.node_id, owner.cluster_id)?;
        if owner.is_in_cluster && value_of(&meta, DIRECTORY_ID).is_none() {
            meta = format!("{}\n{DIRECTORY_ID}={}\n", meta.trim_end(), random_id(random));
        }
        if stored.as_ref() != Some(&meta) {
            replace_file(&*storage, &path.join(META), meta.as_bytes())?;
        }
        let marker = read_file(&*storage, &path.join(CLEAN))?;
        if marker.is_some() {
            storage.remove_file(&path.join(CLEAN))?;
        }
        storage.sync_directory(path)?;
        let clean_shutdown = marker.map(|bytes| serde_json::from_slice(&bytes).unwrap_or_default());
        Ok(Self { storage, path: path.to_owned(), cluster_id, meta: Mutex::new(meta), clean_shutdown })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Returns the id that tells this directory from the node's earlier ones. It is empty on a standalone broker.
    pub(crate) fn directory_id(&self) -> String {
        value_of(&self.meta.lock(), DIRECTORY_ID).unwrap_or_default().to_owned()
    }

    /// Replaces the directory's id, so that the controller takes it for a new disk. Durable on return.
    pub(crate) fn set_directory_id(&self, id: &str) -> Result<(), DataDirError> {
        let mut meta = self.meta.lock();
        let others = meta.lines().filter(|line| value_of(line, DIRECTORY_ID).is_none());
        let renamed = format!("{}\n{DIRECTORY_ID}={id}\n", others.collect::<Vec<_>>().join("\n"));
        replace_file(&*self.storage, &self.path.join(META), renamed.as_bytes())?;
        *meta = renamed;
        Ok(())
    }

    /// Returns the quorum whose metadata describes the logs in this directory.
    pub(crate) fn quorum_id(&self) -> Option<String> {
        value_of(&self.meta.lock(), QUORUM_ID).map(str::to_owned)
    }

    /// Records the quorum, unless the directory has one. Durable on return.
    pub(crate) fn bind_to_quorum(&self, quorum_id: &str) -> Result<(), DataDirError> {
        let mut meta = self.meta.lock();
        if value_of(&meta, QUORUM_ID).is_none() {
            let bound = format!("{}\n{QUORUM_ID}={quorum_id}\n", meta.trim_end());
            replace_file(&*self.storage, &self.path.join(META), bound.as_bytes())?;
            *meta = bound;
        }
        Ok(())
    }

    /// Returns whether the previous shutdown was clean.
    pub(crate) fn was_clean(&self) -> bool {
        self.clean_shutdown.is_some()
    }

    /// Returns the broker epoch that ended with a clean shutdown.
    pub(crate) fn clean_epoch(&self) -> Option<i64> {
        self.clean_shutdown.as_ref()?.broker_epoch
    }

    /// Writes the clean shutdown marker.
    pub(crate) fn mark_clean(&self, broker_epoch: Option<i64>) -> Result<(), DataDirError> {
        let marker = serde_json::to_string(&CleanShutdown { version: 0, broker_epoch })
            .expect("the marker serializes to JSON");
        Ok(replace_file(&*self.storage, &self.path.join(CLEAN), (marker + "\n").as_bytes())?)
    }
}

impl From<StorageError> for DataDirError {
    fn from(error: StorageError) -> Self {
        Self::Io { action: error.operation, path: error.path, source: error.source }
    }
}

fn lock(path: &Path) -> Result<File, DataDirError> {
    let file = path.join(LOCK);
    let lock = OpenOptions::new()
        .create(true)
        .truncate(false)
        .write(true)
        .open(&file)
        .map_err(io_error("write to", &file))?;
    match lock.try_lock() {
        Ok(()) => Ok(lock),
        Err(TryLockError::WouldBlock) => Err(DataDirError::Locked { path: path.to_owned() }),
        Err(TryLockError::Error(error)) => Err(io_error("lock", &file)(error)),
    }
}

/// Returns the `meta.properties` of a new directory.
fn format(path: &Path, owner: Owner<'_>, random: &mut dyn Random) -> String {
    let cluster_id = match owner.cluster_id {
        Some(id) => id.to_owned(),
        None if owner.is_in_cluster => {
            tracing::warn!(
                "CLUSTER_ID is not set, so nothing keeps this node from joining the wrong cluster; create an id with \
                 `tidemill storage random-uuid`"
            );
            DEFAULT_CLUSTER_ID.to_owned()
        }
        None => random_id(random).to_string(),
    };
    let node_id = owner.node_id;
    tracing::info!(path = %path.display(), cluster_id, node_id, "formatting the data directory");
    format!("version=1\ncluster.id={cluster_id}\nnode.id={node_id}\n")
}

/// Returns a random id. Like Kafka's, it does not start with '-', which command lines take for a flag.
pub(crate) fn random_id(random: &mut dyn Random) -> Uuid {
    loop {
        let id =
            Uuid::from_random_bits((u128::from(random.next_u64()) << 64) | u128::from(random.next_u64()));
        if !id.to_string().starts_with('-') {
            return id;
        }
    }
}

fn value_of<'a>(meta: &'a str, key: &str) -> Option<&'a str> {
    meta.lines().find_map(|line| line.trim().strip_prefix(key)?.strip_prefix('=').map(str::trim))
}

fn check_meta(
    path: &Path,
    text: &str,
    node_id: i32,
    cluster_id: Option<&str>,
) -> Result<String, DataDirError> {
    let value_of =
        |key: &'static str| value_of(text, key).ok_or_else(|| meta_error(path, format!("{key} is missing")));
    let version = value_of("version")?;
    if version != "1" {
        return Err(meta_error(path, format!("version {version} is not supported, expected 1")));
    }
    let found_cluster = value_of("cluster.id")?;
    let expected = [("cluster.id", cluster_id.map(str::to_owned)), ("node.id", Some(node_id.to_string()))];
    for (key, expected) in expected {
        let found = value_of(key)?;
        if let Some(expected) = expected.filter(|expected| expected != found) {
            return Err(DataDirError::Foreign {
                path: path.to_owned(),
                key,
                found: found.to_owned(),
                expected,
            });
        }
    }
    Ok(found_cluster.to_owned())
}

fn meta_error(path: &Path, reason: String) -> DataDirError {
    DataDirError::Meta { path: path.join(META), reason }
}

fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> DataDirError + use<> {
    let path = path.to_owned();
    move |source| DataDirError::Io { action, path, source }
}

#[cfg(test)]
mod tests {
    use tidemill_environment::SeededRandom;

    use super::*;

    fn open(path: &Path, node_id: i32, cluster_id: Option<&str>) -> Result<DataDir, DataDirError> {
        let owner = Owner { node_id, cluster_id, is_in_cluster: false };
        DataDir::open(Arc::new(tidemill_log::Disk::new(4)), path, owner, &mut SeededRandom::new(1))
    }

    #[test]
    fn the_first_start_formats_and_later_ones_find_the_same_cluster() {
        let dir = tempfile::tempdir().unwrap();
        let first = open(dir.path(), 1, None).unwrap();
        let id = first.cluster_id().to_owned();
        drop(first);
        assert_eq!(open(dir.path(), 1, None).unwrap().cluster_id(), id);
        assert_eq!(open(dir.path(), 1, Some(&id)).unwrap().cluster_id(), id);
    }

    #[test]
    fn a_locked_directory_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let _first = DirectoryLock::acquire(dir.path()).unwrap();
        assert!(matches!(DirectoryLock::acquire(dir.path()), Err(DataDirError::Locked { .. })));
    }

    #[test]
    fn cluster_or_node_id_mismatch_error_reports_both_ids() {
        let dir = tempfile::tempdir().unwrap();
        drop(open(dir.path(), 1, Some("mine")).unwrap());
        let error = open(dir.path(), 1, Some("other")).unwrap_err();
        assert!(error.to_string().ends_with("belongs to cluster.id=mine, this broker is cluster.id=other"));
        let error = open(dir.path(), 2, None).unwrap_err();
        assert!(error.to_string().ends_with("belongs to node.id=1, this broker is node.id=2"));
    }

    #[test]
    fn only_a_marked_stop_counts_as_clean_and_only_once() {
        let dir = tempfile::tempdir().unwrap();
        assert!(!open(dir.path(), 1, None).unwrap().was_clean());
        let second = open(dir.path(), 1, None).unwrap();
        second.mark_clean(None).unwrap();
        drop(second);
        assert!(open(dir.path(), 1, None).unwrap().was_clean());
        assert!(!open(dir.path(), 1, None).unwrap().was_clean());
    }

    #[test]
    fn invalid_meta_file_reports_missing_key_or_unsupported_version() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(META), "version=1\nnode.id=1\n").unwrap();
        assert!(open(dir.path(), 1, None).unwrap_err().to_string().contains("cluster.id is missing"));
        fs::write(dir.path().join(META), "version=7\n").unwrap();
        assert!(open(dir.path(), 1, None).unwrap_err().to_string().contains("version 7 is not supported"));
    }
}
