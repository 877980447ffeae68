//! Snapshots of the nodes' disks, and the two ways in which an operator uses them.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use tidemill_environment::{Clock, Random, SeededRandom};
use tidemill_log::Storage;
use tidemill_log::storage::{SimulatedDisk, read_file, replace_file};
use turmoil::Sim;

use super::nodes::{DATA_DIR, Nodes, SimulatedClock, VOTERS, host};
use crate::quorum::stored::{DIRECTORY, VoterId};

/// The topics of the workload, and those of the two coordinators.
const TOPICS: usize = 4;

/// The snapshot of a running node's volume.
struct Backup {
    disk: Arc<SimulatedDisk>,
    voter: Option<VoterRun>,
}

/// A voter, and its number of starts so far.
#[derive(Clone, Copy)]
struct VoterRun {
    id: VoterId,
    starts: u64,
}

/// A voter's backup that has every topic and every current directory.
struct QuorumBackup {
    survivor: i32,
    disk: Arc<SimulatedDisk>,
}

/// The oldest unused backup of each node.
pub(super) struct Backups<'a> {
    nodes: &'a Nodes,
    of_nodes: BTreeMap<i32, Backup>,
    of_quorum: Option<QuorumBackup>,
}

impl<'a> Backups<'a> {
    pub(super) fn new(nodes: &'a Nodes) -> Self {
        let mut backups = Self { nodes, of_nodes: BTreeMap::new(), of_quorum: None };
        (1..=nodes.count()).for_each(|id| backups.take(id, &mut SeededRandom::new(0)));
        backups
    }

    /// Takes the backups of a node that are missing.
    pub(super) fn take(&mut self, id: i32, random: &mut SeededRandom) {
        let node = self.nodes.get(id);
        let Ok(broker) = node.broker() else { return };
        let mut snapshot = || {
            let disk = node.disk.borrow().crash(random.next_u64());
            disk.set_faults(Default::default());
            Arc::new(disk)
        };
        let voter = self.voter(id);
        if voter.is_some() == (id <= VOTERS) {
            self.of_nodes.entry(id).or_insert_with(|| Backup { disk: snapshot(), voter });
        }
        // With a fourth broker, the copy could miss a reassignment, and a recovery would lose those records.
        let is_complete = self.nodes.count() == VOTERS && broker.metadata.image().topics().len() == TOPICS;
        if self.of_quorum.is_none()
            && is_complete
            && self.nodes.are_in_sync().is_ok()
            && self.have_equal_voters()
        {
            self.of_quorum = Some(QuorumBackup { survivor: id, disk: snapshot() });
        }
    }

    fn voter(&self, id: i32) -> Option<VoterRun> {
        let broker = self.nodes.get(id).broker().ok()?;
        let cluster = broker.cluster.as_ref()?;
        let voter = cluster.controller.get()?.quorum.id();
        Some(VoterRun { id: voter, starts: cluster.voter.as_ref()?.starts.of(voter) })
    }

    fn have_equal_voters(&self) -> bool {
        let applied_end = |id| {
            let broker = self.nodes.get(id).broker().ok()?;
            Some(broker.cluster.as_ref()?.controller.get()?.quorum.metadata().applied_end())
        };
        (1..=VOTERS).all(|id| applied_end(id).is_some() && applied_end(id) == applied_end(1))
    }

    /// Returns whether the cluster must tolerate a restore of the node. A voter's copy must be from before a start that the
    /// others have noted, unless they have every entry that it loses.
    pub(super) fn can_restore(&self, id: i32, is_calm: bool) -> bool {
        let Some(backup) = self.of_nodes.get(&id) else { return false };
        let Some(VoterRun { id: voter, starts }) = backup.voter else { return true };
        let knows_later_start = |other| {
            let broker = self.nodes.get(other).broker();
            broker.is_ok_and(|broker| {
                broker.cluster.as_ref().unwrap().voter.as_ref().unwrap().starts.of(voter) > starts
            })
        };
        (is_calm && self.have_equal_voters())
            || (1..=VOTERS).filter(|other| *other != id).all(knows_later_start)
    }

    /// Replaces the disk of a node that is not running.
    pub(super) fn restore(&mut self, id: i32) {
        self.nodes.get(id).disk.replace(self.of_nodes.remove(&id).unwrap().disk);
    }

    pub(super) fn note_lost_data(&mut self) {
        self.of_quorum = None;
    }

    pub(super) fn can_recover_quorum(&self) -> bool {
        self.of_quorum.is_some()
    }

    /// Follows the manual after all voters have lost their logs, with a survivor that has missed every recent change.
    pub(super) fn recover_quorum(&mut self, sim: &mut Sim<'_>) {
        let QuorumBackup { survivor, disk: backup } = self.of_quorum.take().unwrap();
        // The manual forbids starting a voter with its old log.
        self.of_nodes.clear();
        let directory = Path::new(DATA_DIR).join(DIRECTORY);
        for id in 1..=VOTERS {
            sim.crash(host(id));
            remove_tree(&**self.nodes.get(id).disk.borrow(), &directory);
        }
        let disk: Arc<dyn Storage> = self.nodes.get(survivor).disk.borrow().clone();
        copy_tree(&*backup, &*disk, &directory);
        let clock: Arc<dyn Clock> = Arc::new(SimulatedClock { skew_ms: 0 });
        crate::storage::recover(&disk, Path::new(DATA_DIR), &clock).unwrap();
        (1..=VOTERS).for_each(|id| sim.bounce(host(id)));
    }
}

fn remove_tree(disk: &dyn Storage, directory: &Path) {
    for entry in disk.list(directory).unwrap() {
        let path = directory.join(entry.name);
        if entry.is_directory { remove_tree(disk, &path) } else { disk.remove_file(&path).unwrap() }
    }
    disk.sync_directory(directory).unwrap();
    disk.remove_directory(directory).unwrap();
    disk.sync_directory(directory.parent().unwrap()).unwrap();
}

fn copy_tree(from: &dyn Storage, to: &dyn Storage, directory: &Path) {
    to.create_directory(directory).unwrap();
    to.sync_directory(directory.parent().unwrap()).unwrap();
    for entry in from.list(directory).unwrap() {
        let path = directory.join(entry.name);
        if entry.is_directory {
            copy_tree(from, to, &path);
        } else {
            replace_file(to, &path, &read_file(from, &path).unwrap().unwrap()).unwrap();
        }
    }
}
