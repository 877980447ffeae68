//! Applies committed entries to the metadata image, and stores and installs snapshots of it.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::{EntryPayload, RaftSnapshotBuilder, Snapshot, SnapshotMeta, StoredMembership};
use parking_lot::Mutex;
use tidemill_log::Storage;
use tokio::sync::watch;

use super::disk::VoterDisk;
use super::log_store::failed;
use super::stored::{DIRECTORY, Members, Record, StoredSnapshot, Types};
use crate::catalog::change;
use crate::catalog::image::MetadataImage;
use crate::environment::blocking;
use crate::json_file;
use crate::peer::messages::MetadataUpdate;

/// The number of records that are kept for brokers. A broker that is further behind gets a snapshot.
const RECENT_RECORDS: usize = 64;

/// The committed metadata of one voter. Clones share it.
#[derive(Clone)]
pub(crate) struct StateMachine {
    applied: Arc<Mutex<AppliedLog>>,
    image: watch::Sender<Arc<MetadataImage>>,
    storage: Arc<dyn Storage>,
    disk: VoterDisk,
    /// The path of the snapshot. Its lock serializes the writers.
    snapshot_path: Arc<Mutex<PathBuf>>,
}

#[derive(Default)]
struct AppliedLog {
    last: Option<LogIdOf<Types>>,
    membership: StoredMembershipOf<Types>,
    /// The records that led to the current image.
    recent: VecDeque<Record>,
    bytes_since_snapshot: usize,
}

impl StateMachine {
    /// Loads the snapshot under `data_dir`, if there is one.
    pub(super) fn open(storage: Arc<dyn Storage>, data_dir: &Path, disk: VoterDisk) -> io::Result<Self> {
        let snapshot_path = Arc::new(Mutex::new(data_dir.join(DIRECTORY).join("snapshot.json")));
        let machine =
            Self { applied: Arc::default(), image: watch::Sender::default(), storage, disk, snapshot_path };
        if let Some(snapshot) = machine.load()? {
            machine.restore(&snapshot)?;
        }
        Ok(machine)
    }

    pub(crate) fn image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.image.borrow())
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<MetadataImage>> {
        self.image.subscribe()
    }

    /// Returns the metadata from `offset` on.
    pub(crate) fn update_from(&self, offset: i64) -> MetadataUpdate {
        let applied = self.applied.lock();
        let image = self.image();
        if offset < applied.recent.front().map_or(image.end_offset(), |oldest| oldest.base) {
            drop(applied);
            return MetadataUpdate::Snapshot { changes: image.to_changes(), end_offset: image.end_offset() };
        }
        let later = applied.recent.iter().filter(|record| record.base >= offset);
        MetadataUpdate::Records(later.map(|record| record.changes.to_vec()).collect())
    }

    /// Returns the members as of the last applied entry.
    pub(crate) fn members(&self) -> Members {
        self.applied.lock().membership.membership().into()
    }

    /// Returns the index after the last applied entry.
    pub(crate) fn applied_end(&self) -> u64 {
        self.applied.lock().last.map_or(0, |last| last.index + 1)
    }

    /// Replaces the state and the stored snapshot. Blocks on disk I/O.
    pub(super) fn install(&self, snapshot: &StoredSnapshot) -> io::Result<()> {
        self.restore(snapshot)?;
        self.store().map(drop)
    }

    pub(super) fn bytes_since_snapshot(&self) -> usize {
        self.applied.lock().bytes_since_snapshot
    }

    /// Returns whether the record took effect. The result is the same on every voter.
    fn apply_record(&self, applied: &mut AppliedLog, record: Record) -> bool {
        applied.bytes_since_snapshot += change::encode(&record.changes).len();
        let image = self.image();
        let Some(Ok(next)) = (image.end_offset() == record.base).then(|| image.after(&record.changes)) else {
            return false;
        };
        if applied.recent.len() == RECENT_RECORDS {
            applied.recent.pop_front();
        }
        applied.recent.push_back(record);
        self.image.send_replace(Arc::new(next));
        true
    }

    fn restore(&self, snapshot: &StoredSnapshot) -> io::Result<()> {
        let image = MetadataImage::from_changes(&snapshot.changes, snapshot.end_offset).map_err(failed)?;
        let mut applied = self.applied.lock();
        *applied = AppliedLog {
            last: snapshot.applied.map(Into::into),
            membership: snapshot.membership(),
            ..AppliedLog::default()
        };
        self.image.send_replace(Arc::new(image));
        Ok(())
    }

    fn load(&self) -> io::Result<Option<StoredSnapshot>> {
        json_file::load(&*self.storage, &self.snapshot_path.lock()).map_err(failed)
    }

    /// Stores the state as of the last applied entry. Reading it under the file's lock keeps an older state from replacing a
    /// newer one.
    fn store(&self) -> io::Result<StoredSnapshot> {
        let path = self.snapshot_path.lock();
        let snapshot = {
            let mut applied = self.applied.lock();
            let image = self.image();
            applied.bytes_since_snapshot = 0;
            StoredSnapshot {
                applied: applied.last.map(Into::into),
                members_since: applied.membership.log_id().map(Into::into),
                members: applied.membership.membership().into(),
                end_offset: image.end_offset(),
                changes: image.to_changes(),
            }
        };
        json_file::store(&*self.storage, &path, &snapshot).map_err(failed)?;
        Ok(snapshot)
    }
}

/// Adds the description that the library needs.
pub(super) fn described(snapshot: StoredSnapshot) -> SnapshotOf<Types, StoredSnapshot> {
    let meta = SnapshotMeta {
        last_log_id: snapshot.applied.map(Into::into),
        last_membership: snapshot.membership(),
    };
    Snapshot { meta, snapshot }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    type SnapshotData = StoredSnapshot;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, StoredSnapshot>> {
        self.disk.write(|| self.store()).await.map(described)
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = StoredSnapshot;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let applied = self.applied.lock();
        Ok((applied.last, applied.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut applied = self.applied.lock();
            applied.last = Some(entry.log_id);
            let took_effect = match entry.payload {
                EntryPayload::Blank => true,
                EntryPayload::Membership(membership) => {
                    applied.membership = StoredMembership::new(Some(entry.log_id), membership);
                    true
                }
                EntryPayload::Normal(record) => self.apply_record(&mut applied, record),
            };
            if let Some(responder) = responder {
                responder.send(took_effect);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        _: &SnapshotMetaOf<Types>,
        snapshot: StoredSnapshot,
    ) -> io::Result<()> {
        self.disk.write(|| self.install(&snapshot)).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, StoredSnapshot>>> {
        Ok(blocking(|| self.load())?.map(described))
    }
}
