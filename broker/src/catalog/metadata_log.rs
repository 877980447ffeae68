//! The metadata log, `__cluster_metadata-0`: an ordinary partition log that is replayed into an image at
//! startup.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tidemill_credentials::ScramHash;
use tidemill_environment::Now;
use tidemill_log::{
    ACCEPT_DATA_LOSS, AppendError, AppendOptions, AppendOrigin, LogConfig, MaintenanceError, OpenError,
    OpenOptions, PartitionLog, ReadError, Storage, StorageError, SyncError,
};
use tidemill_protocol::records::{BatchBuilder, BatchError, BatchOptions, RecordBatch};

use super::change::{self, Change, ChangeError};
use super::image::{ApplyError, MetadataImage};
use crate::disk::space::release_reserve;

/// The directory of the metadata log inside the data directory (Kafka's name).
pub(crate) const DIRECTORY: &str = "__cluster_metadata-0";
/// Read size during replay, and the limit on the decompressed size of a batch, in bytes.
const REPLAY_STEP_BYTES: u32 = 1024 * 1024;

/// A metadata log failure. The broker does not start, or stops accepting changes.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MetadataLogError {
    /// The log cannot be opened.
    #[error("cannot open the metadata log")]
    Open(#[source] OpenError),
    /// The log has lost records. Later changes depend on them, so the loss cannot be accepted.
    #[error(
        "the metadata log must be complete, and {ACCEPT_DATA_LOSS} does not apply to it; restore {DIRECTORY} from a \
         backup, or move it and all partition directories away to start without topics"
    )]
    Incomplete,
    /// The log cannot be read back.
    #[error("cannot read the metadata log at offset {offset}")]
    Read { offset: i64, source: ReadError },
    /// A file of the log cannot be read.
    #[error("cannot read the metadata log at offset {offset}")]
    File { offset: i64, source: StorageError },
    /// A batch is corrupt.
    #[error("metadata batch at offset {offset} is corrupt")]
    Batch { offset: i64, source: BatchError },
    /// A record is not a list of changes.
    #[error("cannot decode the metadata record at offset {offset}")]
    Change { offset: i64, source: ChangeError },
    /// A record conflicts with earlier records.
    #[error("metadata record at offset {offset} conflicts with earlier records")]
    Apply { offset: i64, source: ApplyError },
    /// A change does not fit into a record.
    #[error("a change of {size_bytes} bytes does not fit into one metadata record")]
    TooLarge { size_bytes: usize },
    /// A change cannot be appended.
    #[error("cannot append to the metadata log")]
    Append(#[source] AppendError),
    /// A change cannot be made durable.
    #[error("cannot sync the metadata log")]
    Sync(#[source] SyncError),
}

/// The open metadata log.
#[derive(Debug)]
pub(crate) struct MetadataLog {
    log: PartitionLog,
    data_dir: PathBuf,
}

impl MetadataLog {
    /// Opens the log under `data_dir` and replays it into an image.
    pub(crate) fn open(
        storage: Arc<dyn Storage>,
        data_dir: &Path,
        clean: bool,
        now: Now,
    ) -> Result<(Self, MetadataImage), MetadataLogError> {
        if data_dir.join(DIRECTORY).join(ACCEPT_DATA_LOSS).exists() {
            return Err(MetadataLogError::Incomplete);
        }
        // Recovery needs a little disk space, even if the disk is full.
        release_reserve(data_dir);
        let options = OpenOptions { clean };
        let (log, _) =
            PartitionLog::open(storage, &data_dir.join(DIRECTORY), LogConfig::default(), options, now)
                .map_err(MetadataLogError::Open)?;
        if log.start_offset() > 0 {
            return Err(MetadataLogError::Incomplete);
        }
        let mut image = MetadataImage::default();
        for_each_value(&log, |offset, value| {
            let changes =
                change::decode(value).map_err(|source| MetadataLogError::Change { offset, source })?;
            let applied = std::mem::take(&mut image).applying(&changes);
            image = applied.map_err(|source| MetadataLogError::Apply { offset, source })?;
            Ok(())
        })?;
        Ok((Self { log, data_dir: data_dir.to_owned() }, image))
    }

    /// Appends one atomic list of changes and syncs it.
    pub(crate) fn append(&mut self, changes: &[Change], now: Now) -> Result<(), MetadataLogError> {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        let value = change::encode(changes);
        let appended = batch.try_append(now.wall_ms, None, Some(&value), &[]);
        let bytes = appended
            .and_then(|_| batch.build().ok())
            .ok_or(MetadataLogError::TooLarge { size_bytes: value.len() })?;
        let options = AppendOptions { origin: AppendOrigin::Coordinator, leader_epoch: 0 };
        let mut appended = self.log.append(bytes.clone(), options, now);
        if matches!(&appended, Err(AppendError::Storage(error)) if error.is_full()) {
            // The change may be the deletion of a topic that frees space.
            release_reserve(&self.data_dir);
            appended = self.log.append(bytes, options, now);
        }
        appended.map_err(MetadataLogError::Append)?;
        let ticket = self.log.begin_sync();
        self.log.complete_sync(ticket.run()).map_err(MetadataLogError::Sync)
    }

    /// Returns every SCRAM credential that was ever set or deleted, by user and mechanism.
    pub(crate) fn past_credentials(&self) -> Result<BTreeSet<(String, ScramHash)>, MetadataLogError> {
        let mut credentials = BTreeSet::new();
        for_each_value(&self.log, |offset, value| {
            for change in
                change::decode(value).map_err(|source| MetadataLogError::Change { offset, source })?
            {
                if let Change::ScramCredentialChanged { user, mechanism, .. } = change {
                    credentials.insert((user, mechanism.0));
                }
            }
            Ok(())
        })?;
        Ok(credentials)
    }

    /// Closes the log so that the next open needs no recovery.
    pub(crate) fn close(self) -> Result<(), MaintenanceError> {
        self.log.close()
    }
}

/// Calls `visit` with the offset and value of every record of a log of metadata.
pub(crate) fn for_each_value(
    log: &PartitionLog,
    mut visit: impl FnMut(i64, &[u8]) -> Result<(), MetadataLogError>,
) -> Result<(), MetadataLogError> {
    let mut offset = log.start_offset();
    while offset < log.end_offset() {
        let read = log
            .read(offset, REPLAY_STEP_BYTES, log.end_offset(), true)
            .map_err(|source| MetadataLogError::Read { offset, source })?;
        let end_offset = read.end_offset;
        if end_offset <= offset {
            return Err(MetadataLogError::Incomplete);
        }
        let corrupt = |source| MetadataLogError::Batch { offset, source };
        let mut bytes = read.into_bytes().map_err(|source| MetadataLogError::File { offset, source })?;
        while let Some(batch) = RecordBatch::decode_next(&mut bytes).map_err(corrupt)? {
            batch.verify_checksum().map_err(corrupt)?;
            for record in &batch.records(REPLAY_STEP_BYTES as usize).map_err(corrupt)? {
                let record = record.map_err(corrupt)?;
                visit(record.offset, record.value.unwrap_or_default())?;
            }
        }
        offset = end_offset;
    }
    Ok(())
}
