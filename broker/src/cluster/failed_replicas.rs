//! Takes replicas whose storage has failed out of the ISR, and repairs them from the leader.
//!
//! ```text
//! fault -> stops fetching -> leaves the ISR -+- the fault passes ------------------------------+-> fetches, rejoins
//!                                            +- gives up its log -> reopened, or copied again -+
//! ```
//!
//! The last member of an ISR stays, and serves what it can, unless its log is not open. A full disk is a fault of every replica.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tidemill_log::PartitionLog;

use super::node::Cluster;
use crate::broker_state::BrokerState;
use crate::catalog::change::Change;
use crate::catalog::cluster::{PartitionImage, without};
use crate::catalog::image::MetadataImage;
use crate::catalog::partition_change::PartitionChange;
use crate::environment::blocking;
use crate::error_chain::chain;
use crate::partition::fault::{FaultKind, HOLD_TIME};
use crate::partition::leader::Leader;
use crate::partition::partition::PartitionId;
use crate::partition::{accepted_loss, set_aside};
use crate::replication::leader_check;

const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// If every replica is corrupt, they take turns at this interval, so that a new copy gets past each bad batch.
const RESIGN_INTERVAL: Duration = Duration::from_secs(60);

/// The next step for a failed replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Remedy {
    /// No other replica can take over.
    Stay,
    /// Another member of the ISR leads, but this one stays, because writes need it.
    Resign,
    LeaveIsr,
    /// Its log is not open, so it leaves the ISR and the ELR. It can win an election by the length of its log later.
    StepAside,
    /// It is outside the ISR until the fault has passed.
    Wait,
    /// It loses its eligibility, so that its log can be shortened or replaced.
    GiveUpLog,
}

/// The state of a failed replica's log.
#[derive(Debug, Clone, Copy)]
struct ReplicaFailure {
    kind: FaultKind,
    is_open: bool,
}

impl Remedy {
    fn of(failure: ReplicaFailure, state: &PartitionImage, min_isr: usize, node_id: i32) -> Self {
        let ReplicaFailure { kind, is_open } = failure;
        if kind == FaultKind::Lost {
            return Self::GiveUpLog;
        }
        if !is_open && (state.isr.contains(&node_id) || state.elr.contains(&node_id)) {
            return Self::StepAside;
        }
        if !state.isr.contains(&node_id) {
            let can_be_copied = state.leader.is_some();
            return if kind != FaultKind::Transient && can_be_copied { Self::GiveUpLog } else { Self::Wait };
        }
        // A corrupt log still accepts writes, so it waits if its repair would stop them. It also waits as one of two
        // sources of a third replica's copy, because the other source may be corrupt elsewhere.
        let is_source = state.isr.len() == 2 && state.replicas.len() > 2;
        let is_needed = kind == FaultKind::Corrupt && (state.isr.len() <= min_isr || is_source);
        match state.leader {
            _ if state.isr.len() == 1 => Self::Stay,
            Some(leader) if is_needed && leader == node_id => Self::Resign,
            _ if is_needed => Self::Stay,
            _ => Self::LeaveIsr,
        }
    }

    /// Returns whether the replica must stop fetching, which would bring it back into the ISR.
    fn withdraws(self) -> bool {
        !matches!(self, Self::Stay | Self::Resign)
    }
}

/// The state of the task.
struct Repairs<'a> {
    broker: &'a BrokerState,
    cluster: &'a Cluster,
    /// The time before which a replica is not repaired again.
    paused_until: BTreeMap<PartitionId, Duration>,
    /// The time before which a replica does not resign again.
    resigned_until: BTreeMap<PartitionId, Duration>,
    /// The names of the directories that are set aside.
    set_aside: BTreeMap<PartitionId, String>,
}

/// Runs for the life of the broker.
pub(crate) async fn run(broker: &BrokerState, cluster: &Cluster) {
    let set_aside = blocking(|| set_aside::list(&**broker.partitions.storage(), broker.data_dir_path()));
    let mut repairs = Repairs {
        broker,
        cluster,
        paused_until: BTreeMap::new(),
        resigned_until: BTreeMap::new(),
        set_aside,
    };
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        // A hanging disk fences the whole broker.
        if cluster.applied_epoch.borrow().is_some() && !broker.disk.state().is_hanging {
            repairs.check().await;
        }
    }
}

impl Repairs<'_> {
    async fn check(&mut self) {
        let broker = self.broker;
        let now = broker.clock.now().monotonic;
        let image = broker.metadata.image();
        let is_full = broker.disk.state().is_full;
        self.delete_set_aside(&image, is_full);
        self.paused_until.retain(|_, until| *until > now);
        self.resigned_until.retain(|_, until| *until > now);

        let mut faults: BTreeMap<PartitionId, FaultKind> = BTreeMap::new();
        if is_full {
            faults.extend(
                broker.partitions.all().iter().map(|partition| (partition.id(), FaultKind::Transient)),
            );
        }
        for (id, fault) in broker.partitions.faults() {
            if !self.settle_accepted_loss(id) {
                faults.insert(id, fault.kind);
            }
        }
        #[cfg(test)]
        let faults = crate::simulation::Bug::IgnoredStorageFailure.instead(faults, BTreeMap::new());
        let remedies = faults.iter().filter_map(|(id, kind)| Some((*id, self.remedy(&image, *id, *kind)?)));
        let remedies: BTreeMap<PartitionId, Remedy> = remedies.collect();
        let withdrawn: BTreeSet<PartitionId> =
            remedies.iter().filter(|(_, remedy)| remedy.withdraws()).map(|(id, _)| *id).collect();
        if *self.cluster.withdrawn.borrow() != withdrawn {
            self.cluster.withdrawn.send_replace(withdrawn);
        }

        let is_due = |id: &PartitionId, remedy: &Remedy| match remedy {
            Remedy::Stay | Remedy::Wait => false,
            Remedy::LeaveIsr | Remedy::StepAside => true,
            Remedy::Resign => !self.resigned_until.contains_key(id),
            Remedy::GiveUpLog => !is_full && !self.paused_until.contains_key(id),
        };
        let mut due = remedies;
        due.retain(|id, remedy| is_due(id, remedy));
        if due.values().any(|remedy| *remedy == Remedy::GiveUpLog)
            && blocking(|| broker.disk.probe(&**broker.partitions.storage())).is_err()
        {
            // A repair needs a disk that works.
            let postponed = due.extract_if(.., |_, remedy| *remedy == Remedy::GiveUpLog);
            self.paused_until.extend(postponed.map(|(id, _)| (id, now + HOLD_TIME)));
        }
        // Without a leader to copy from, a corrupt log may be the best that is left.
        let is_replaced = |id: &PartitionId| due[id] == Remedy::GiveUpLog && faults[id] == FaultKind::Corrupt;
        let replaced: Vec<PartitionId> = due.keys().copied().filter(is_replaced).collect();
        let served = leader_check::served(self.cluster, &image, &replaced).await;
        for id in replaced.iter().filter(|id| !served.contains(id)) {
            due.remove(id);
            self.paused_until.insert(*id, now + HOLD_TIME);
        }
        if served.len() < replaced.len() {
            tracing::warn!(
                partitions = replaced.len() - served.len(),
                "repairs wait for their leaders to respond"
            );
        }
        if !due.is_empty() {
            self.apply(&faults, &due).await;
        }
    }

    /// Ends the fault of an incomplete replica that has become the leader, and returns whether it did.
    fn settle_accepted_loss(&mut self, id: PartitionId) -> bool {
        let partitions = &self.broker.partitions;
        let Some(leader) = partitions.get(id).and_then(Leader::of) else { return false };
        if leader.lost_offsets() == 0 || self.paused_until.contains_key(&id) {
            return false;
        }
        let now = self.broker.clock.now();
        if let Err(error) = blocking(|| accepted_loss::settle(&leader, &**partitions.storage(), now)) {
            tracing::error!(error = chain(&error), "cannot store an accepted loss; retrying");
            self.paused_until.insert(id, now.monotonic + HOLD_TIME);
        }
        leader.lost_offsets() == 0
    }

    /// Returns `None` if the replica is no longer assigned to this broker.
    fn remedy(&self, image: &MetadataImage, id: PartitionId, kind: FaultKind) -> Option<Remedy> {
        let node_id = self.broker.node_id;
        let topic = image.topic_by_id(id.topic_id)?;
        let state = topic.partition(id.index).filter(|state| state.replicas.contains(&node_id))?;
        let failure = ReplicaFailure { kind, is_open: self.broker.partitions.get(id).is_some() };
        Some(Remedy::of(failure, state, state.min_isr(image.min_isr(topic)), node_id))
    }

    /// Commits the remedies that still apply, and then repairs the logs that were given up.
    async fn apply(
        &mut self,
        faults: &BTreeMap<PartitionId, FaultKind>,
        due: &BTreeMap<PartitionId, Remedy>,
    ) {
        let broker = self.broker;
        let committed = broker.change_metadata(|image| {
            let mut applied = due.clone();
            applied.retain(|id, remedy| self.remedy(image, *id, faults[id]) == Some(*remedy));
            let changes =
                applied.iter().filter_map(|(id, remedy)| change(image, *id, *remedy, broker.node_id));
            (changes.collect(), applied)
        });
        // The next check repeats a failed attempt.
        let Ok(applied) = committed.await else { return };
        let moved = applied.values().filter(|remedy| **remedy != Remedy::GiveUpLog).count();
        if moved > 0 {
            tracing::warn!(partitions = moved, "replicas have stepped down after a storage failure");
        }
        let now = broker.clock.now().monotonic;
        for (id, remedy) in applied {
            if remedy == Remedy::Resign {
                self.resigned_until.insert(id, now + RESIGN_INTERVAL);
            } else if remedy == Remedy::GiveUpLog {
                self.paused_until.insert(id, now + HOLD_TIME);
                self.set_aside.extend(broker.partitions.request_repair(id).map(|name| (id, name)));
                self.cluster.reopen_replicas.notify_one();
            }
        }
    }

    /// Deletes each directory whose replica is in sync with another leader again, or is no longer needed. A full disk
    /// cannot wait for that.
    fn delete_set_aside(&mut self, image: &MetadataImage, is_full: bool) {
        let broker = self.broker;
        let is_obsolete = |id: &PartitionId| match image.partition(id.topic_id, id.index) {
            Some(state) => {
                let is_replaced =
                    state.isr.contains(&broker.node_id) || !state.replicas.contains(&broker.node_id);
                state.leader.is_some_and(|leader| leader != broker.node_id) && (is_replaced || is_full)
            }
            None => image.deleted_topics().name_of(id.topic_id).is_some(),
        };
        for (_, name) in self.set_aside.extract_if(.., |id, _| is_obsolete(id)) {
            let path = broker.data_dir_path().join(&name);
            match blocking(|| PartitionLog::delete_directory(&**broker.partitions.storage(), &path)) {
                Ok(()) => tracing::info!(directory = name, "deleted the corrupt copy of a replica"),
                Err(error) => {
                    tracing::warn!(error = chain(&error), "cannot delete the corrupt copy of a replica")
                }
            }
        }
    }
}

fn change(image: &MetadataImage, id: PartitionId, remedy: Remedy, node_id: i32) -> Option<Change> {
    let mut change = PartitionChange::new(image, image.topic_by_id(id.topic_id)?, id.index)?;
    match remedy {
        Remedy::Stay | Remedy::Wait => {}
        Remedy::Resign => change.hand_over(),
        Remedy::LeaveIsr => change.set_isr(without(&change.state().isr, &[node_id])),
        Remedy::StepAside => change.note_unclean_shutdown(node_id),
        Remedy::GiveUpLog => {
            change.note_lost_log(node_id);
            // The leader must forget the position that this replica has reported, and any pending proposal to add it.
            change.begin_leader_epoch();
        }
    }
    change.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remedy_for_a_failed_replica_depends_on_the_fault_and_the_isr() {
        use FaultKind::{Corrupt, Transient, Unsynced};
        for (kind, isr, leader, expected) in [
            (Transient, &[1, 2][..], Some(1), Remedy::LeaveIsr),
            (Unsynced, &[1], Some(1), Remedy::Stay),
            (Corrupt, &[1, 2, 3], Some(2), Remedy::LeaveIsr),
            (Corrupt, &[1, 2], Some(1), Remedy::Resign),
            (Corrupt, &[1, 2], Some(2), Remedy::Stay),
            (Transient, &[2], Some(2), Remedy::Wait),
            (Corrupt, &[2], Some(2), Remedy::GiveUpLog),
            (Corrupt, &[], None, Remedy::Wait),
        ] {
            let state = PartitionImage { isr: isr.to_vec(), leader, ..PartitionImage::new(vec![1, 2, 3], 0) };
            let failure = ReplicaFailure { kind, is_open: true };
            assert_eq!(Remedy::of(failure, &state, 2, 1), expected, "{kind:?} with {isr:?}");
        }
    }

    #[test]
    fn an_unopened_replica_does_not_stay_eligible() {
        let remedy = |kind, isr: &[i32], elr: &[i32]| {
            let state = PartitionImage {
                isr: isr.to_vec(),
                elr: elr.to_vec(),
                leader: isr.first().copied(),
                ..PartitionImage::new(vec![1, 2], 0)
            };
            Remedy::of(ReplicaFailure { kind, is_open: false }, &state, 2, 1)
        };
        assert_eq!(remedy(FaultKind::Transient, &[1], &[2]), Remedy::StepAside);
        assert_eq!(remedy(FaultKind::Transient, &[2], &[1]), Remedy::StepAside);
        assert_eq!(remedy(FaultKind::Corrupt, &[], &[]), Remedy::Wait);
        assert_eq!(remedy(FaultKind::Lost, &[], &[]), Remedy::GiveUpLog);
    }
}
