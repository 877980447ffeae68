//! The fault schedule. Faults overlap freely, except that only one node at a time may lose acknowledged data, which is the
//! limit of `min.insync.replicas=2`.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tidemill_environment::{Random, SeededRandom};
use tidemill_log::storage::SimulatedFaults;
use turmoil::Sim;

use super::backups::Backups;
use super::nodes::{Nodes, empty_disk, host};
use crate::partition::fault::{Fault as ReplicaFault, FaultKind};

/// The time in which the partitions of a node with a full or hanging disk must get other leaders.
const FAILOVER_TIME: Duration = Duration::from_millis(4500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Kill,
    /// Unsynced data is lost.
    PowerLoss,
    Wipe,
    /// The disk is replaced by an earlier copy.
    Restore,
    /// All nodes stop, and the quorum is recovered from an earlier copy of one voter's log.
    RecoverQuorum,
    FullDisk,
    HangingDisk,
    /// One replica finds its log corrupt, or cannot sync it.
    BadReplica,
    Terminate,
    /// Cut off from the other nodes, but not from the clients.
    Isolate,
    /// All its messages are delayed until the fault ends, as during a pause.
    Delay,
    Cut {
        peer: i32,
    },
    CutOneWay {
        peer: i32,
    },
    DelayLink {
        peer: i32,
    },
}

impl Fault {
    fn crashes(self) -> bool {
        matches!(self, Self::Kill | Self::PowerLoss | Self::Wipe | Self::Restore)
    }
}

/// The node whose disk is the only fault, and the time by which others must lead its partitions.
struct Failover {
    node_id: i32,
    due: Duration,
}

/// The faults of one run.
pub(super) struct Faults<'a> {
    nodes: &'a Nodes,
    random: SeededRandom,
    /// Each with its node and its end.
    active: Vec<(Fault, i32, Duration)>,
    next_at: Duration,
    /// Whether a node has lost data, and the cluster has not been in sync since.
    has_lost_data: bool,
    backups: Backups<'a>,
    failover: Option<Failover>,
    count: usize,
}

impl<'a> Faults<'a> {
    pub(super) fn new(nodes: &'a Nodes, random: SeededRandom) -> Self {
        Self {
            nodes,
            random,
            active: Vec::new(),
            next_at: Duration::ZERO,
            has_lost_data: false,
            backups: Backups::new(nodes),
            failover: None,
            count: 0,
        }
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Ends the faults that are due, and sometimes starts new ones.
    pub(super) fn step(&mut self, sim: &mut Sim<'_>) -> Result<(), String> {
        let now = sim.elapsed();
        if let Some(failover) = self.failover.take_if(|failover| failover.due <= now) {
            self.nodes.have_replaced(failover.node_id)?;
        }
        let due: Vec<_> = self.active.extract_if(.., |(.., end)| *end <= now).collect();
        due.into_iter().for_each(|(fault, id, _)| self.end(sim, fault, id));
        if now >= self.next_at {
            self.start_any(sim);
        }
        Ok(())
    }

    fn start_any(&mut self, sim: &mut Sim<'_>) {
        let now = sim.elapsed();
        self.next_at = now + Duration::from_millis(100 + self.random.below(2500));
        self.has_lost_data &= self.nodes.are_in_sync().is_err();
        let id = self.node();
        self.backups.take(id, &mut self.random);
        if self.random.below(20) == 0 {
            let fault = if self.nodes.syncs { Fault::PowerLoss } else { Fault::Kill };
            return (1..=self.nodes.count()).for_each(|id| self.start(sim, fault, id));
        }
        let id = self.node();
        let peer = self.node();
        let all = [
            Fault::Kill,
            Fault::PowerLoss,
            Fault::Wipe,
            Fault::Restore,
            Fault::Restore,
            Fault::RecoverQuorum,
            Fault::FullDisk,
            Fault::HangingDisk,
            Fault::BadReplica,
            Fault::Terminate,
            Fault::Isolate,
            Fault::Isolate,
            Fault::Delay,
            Fault::Cut { peer },
            Fault::CutOneWay { peer },
            Fault::DelayLink { peer },
        ];
        let fault = all[usize::try_from(self.random.below(all.len() as u64)).unwrap()];
        self.start(sim, fault, id);
    }

    pub(super) fn end_all(&mut self, sim: &mut Sim<'_>) {
        std::mem::take(&mut self.active).into_iter().for_each(|(fault, id, _)| self.end(sim, fault, id));
    }

    fn node(&mut self) -> i32 {
        1 + i32::try_from(self.random.below(self.nodes.all.len() as u64)).unwrap()
    }

    /// Returns the hosts whose link to node `id` a network fault affects.
    fn peers(&self, fault: Fault, id: i32) -> Vec<String> {
        let others = (1..=self.nodes.count()).filter(|other| *other != id);
        match fault {
            Fault::Isolate => others.map(host).collect(),
            Fault::Delay => others.map(host).chain(["clients".to_owned()]).collect(),
            Fault::Cut { peer } | Fault::CutOneWay { peer } | Fault::DelayLink { peer } => {
                others.filter(|other| *other == peer).map(host).collect()
            }
            _ => Vec::new(),
        }
    }

    fn start(&mut self, sim: &mut Sim<'_>, fault: Fault, id: i32) {
        let loses_data = matches!(fault, Fault::Wipe | Fault::Restore | Fault::BadReplica)
            || (fault == Fault::PowerLoss && !self.nodes.syncs);
        let is_calm = self.active.is_empty() && self.nodes.are_in_sync().is_ok();
        let is_possible = match fault {
            Fault::Restore => self.backups.can_restore(id, is_calm),
            Fault::RecoverQuorum => is_calm && self.backups.can_recover_quorum(),
            _ => true,
        };
        if !is_possible
            || self.active.iter().any(|(_, other, _)| *other == id)
            || (loses_data && self.has_lost_data)
        {
            return;
        }
        tracing::warn!(at = ?sim.elapsed(), node = id, ?fault, "starting a fault");
        self.has_lost_data |= loses_data;
        self.count += 1;
        if fault == Fault::RecoverQuorum {
            // The other voters are new, and one lost log could now need an unclean election.
            self.has_lost_data = true;
            return self.backups.recover_quorum(sim);
        }
        if loses_data {
            self.backups.note_lost_data();
        }
        self.break_node(sim, fault, id);
        for peer in self.peers(fault, id) {
            match fault {
                Fault::Delay | Fault::DelayLink { .. } => sim.hold(host(id), peer),
                Fault::CutOneWay { .. } => sim.partition_oneway(host(id), peer),
                _ => sim.partition(host(id), peer),
            }
        }
        // Some restarts come before anyone has noticed the failure.
        let longest_ms = if self.random.below(3) == 0 { 300 } else { 4500 };
        let mut end = sim.elapsed() + Duration::from_millis(self.random.below(longest_ms));
        if matches!(fault, Fault::FullDisk | Fault::HangingDisk) && is_calm && self.random.below(2) == 0 {
            end = sim.elapsed() + FAILOVER_TIME;
            self.failover = Some(Failover { node_id: id, due: end });
            self.next_at = end;
        }
        self.active.push((fault, id, end));
    }

    fn break_node(&mut self, sim: &mut Sim<'_>, fault: Fault, id: i32) {
        let node = self.nodes.get(id);
        if fault.crashes() {
            sim.crash(host(id));
        }
        match (fault, node.broker()) {
            (Fault::PowerLoss, _) => {
                drop(node.disk.replace_with(|disk| Arc::new(disk.crash(self.random.next_u64()))))
            }
            (Fault::Wipe, _) => drop(node.disk.replace(empty_disk())),
            (Fault::Restore, _) => self.backups.restore(id),
            (Fault::Terminate, _) => node.terminate.notify_waiters(),
            // A node that has just restarted formats its directory first.
            (Fault::FullDisk, Ok(broker)) if broker.cluster.as_ref().unwrap().has_opened_logs() => {
                node.disk
                    .borrow()
                    .set_faults(SimulatedFaults { capacity_bytes: Some(0), ..Default::default() });
            }
            (Fault::HangingDisk, Ok(broker)) => drop(broker.disk.is_frozen.send_replace(true)),
            (Fault::BadReplica, Ok(broker)) => {
                let kind = if self.random.below(2) == 0 { FaultKind::Corrupt } else { FaultKind::Unsynced };
                let replicas = broker.partitions.all();
                let position = usize::try_from(self.random.below(replicas.len().max(1) as u64)).unwrap();
                if let Some(replica) = replicas.get(position) {
                    replica.note_fault(ReplicaFault::new(kind, &io::Error::other("simulated failure")));
                }
            }
            _ => {}
        }
    }

    fn end(&self, sim: &mut Sim<'_>, fault: Fault, id: i32) {
        tracing::warn!(at = ?sim.elapsed(), node = id, ?fault, "ending a fault");
        let node = self.nodes.get(id);
        node.disk.borrow().set_faults(SimulatedFaults::default());
        if let Ok(broker) = node.broker() {
            broker.disk.is_frozen.send_replace(false);
        }
        if fault.crashes() || fault == Fault::Terminate {
            sim.bounce(host(id));
        }
        for peer in self.peers(fault, id) {
            sim.release(host(id), peer.clone());
            sim.repair(host(id), peer);
        }
    }
}
