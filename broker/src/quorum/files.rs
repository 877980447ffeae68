//! The files of one voter as a whole: opening them, reading ahead of the commit, and recovering a quorum from them.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use openraft::EntryPayload;
use tidemill_environment::Clock;
use tidemill_log::Storage;

use super::disk::VoterDisk;
use super::log_store::{LogStore, failed};
use super::starts::{REMOVED, VoterStarts};
use super::state_machine::StateMachine;
use super::stored::{Members, StoredSnapshot, VoterId};
use crate::catalog::image::MetadataImage;
use crate::catalog::recovery;
use crate::disk::watch::DiskWatch;

/// The log and the snapshot of a voter.
pub(crate) struct VoterFiles {
    pub(crate) log: LogStore,
    pub(crate) metadata: StateMachine,
    pub(super) disk: VoterDisk,
}

/// The state after the last entry of a voter's log, whether or not that entry is committed.
pub(crate) struct LatestVoterState {
    pub(crate) image: MetadataImage,
    pub(crate) members: Members,
}

impl VoterFiles {
    /// Opens the files in the watched directory, or creates them for the voter `new_id`.
    pub(crate) fn open(
        storage: &Arc<dyn Storage>,
        watch: &Arc<DiskWatch>,
        new_id: VoterId,
        clock: &Arc<dyn Clock>,
    ) -> io::Result<Self> {
        let disk = VoterDisk::new(Arc::clone(watch));
        let data_dir = watch.data_dir();
        let log = LogStore::open(Arc::clone(storage), data_dir, new_id, Arc::clone(clock), disk.clone())?;
        let metadata = StateMachine::open(Arc::clone(storage), data_dir, disk.clone())?;
        Ok(Self { log, metadata, disk })
    }

    /// Applies the whole log to a copy of the snapshot. Call it before Raft starts.
    pub(crate) fn latest(&self) -> io::Result<LatestVoterState> {
        let mut image = MetadataImage::clone(&self.metadata.image());
        let mut members = self.metadata.members();
        for entry in self.log.entries_from(self.metadata.applied_end()) {
            match entry.payload {
                EntryPayload::Membership(membership) => members = Members::from(&membership),
                EntryPayload::Normal(record) if record.base == image.end_offset() => {
                    image = image.applying(&record.changes).map_err(failed)?;
                }
                EntryPayload::Normal(_) | EntryPayload::Blank => {}
            }
        }
        Ok(LatestVoterState { image, members })
    }

    /// Replaces the log with a snapshot of the recovered metadata, in which this voter is the only one. It can be repeated
    /// after a crash.
    pub(crate) fn recover(&self, starts: &VoterStarts, wall_ms: i64) -> io::Result<()> {
        let LatestVoterState { image, members } = self.latest()?;
        let id = self.log.id();
        let own = members.nodes.get(&id).ok_or_else(|| io::Error::other("this controller is not a voter"))?;
        for other in members.nodes.keys().filter(|other| **other != id) {
            starts.raise(*other, REMOVED).map_err(failed)?;
        }
        let image = recovery::recover(&image, wall_ms).map_err(failed)?;
        let position = self.log.begin_term(self.metadata.applied_end())?;
        self.metadata.install(&StoredSnapshot {
            applied: Some(position),
            members_since: Some(position),
            members: Members { voter_sets: vec![[id].into()], nodes: BTreeMap::from([(id, own.clone())]) },
            end_offset: image.end_offset(),
            changes: image.to_changes(),
        })?;
        self.log.purge_through(position)
    }
}
