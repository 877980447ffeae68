//! The fault schedule. Faults overlap freely, except that only one node at a time may lose acknowledged data, which is the
//! limit of `min.insync.replicas=2`.

use std::sync::Arc;
use std::time::Duration;

use tidemill_environment::{Random, SeededRandom};
use turmoil::Sim;

use super::nodes::{Nodes, empty_disk, host};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Kill,
    /// Unsynced data is lost.
    PowerLoss,
    Wipe,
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

/// The faults of one run.
pub(super) struct Faults<'a> {
    nodes: &'a Nodes,
    random: SeededRandom,
    /// Each with its node and its end.
    active: Vec<(Fault, i32, Duration)>,
    next_at: Duration,
    /// Whether a node has lost data, and the cluster has not been in sync since.
    has_lost_data: bool,
    count: usize,
}

impl<'a> Faults<'a> {
    pub(super) fn new(nodes: &'a Nodes, random: SeededRandom) -> Self {
        Self { nodes, random, active: Vec::new(), next_at: Duration::ZERO, has_lost_data: false, count: 0 }
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Ends the faults that are due, and sometimes starts new ones.
    pub(super) fn step(&mut self, sim: &mut Sim<'_>) {
        let now = sim.elapsed();
        let due: Vec<_> = self.active.extract_if(.., |(.., end)| *end <= now).collect();
        due.into_iter().for_each(|(fault, id, _)| self.end(sim, fault, id));
        if now < self.next_at {
            return;
        }
        self.next_at = now + Duration::from_millis(100 + self.random.below(2500));
        self.has_lost_data &= self.nodes.are_in_sync().is_err();
        if self.random.below(20) == 0 {
            let fault = if self.nodes.syncs { Fault::PowerLoss } else { Fault::Kill };
            return (1..=self.nodes.count()).for_each(|id| self.start(sim, fault, id));
        }
        let (id, peer) = (self.node(), self.node());
        let all = [
            Fault::Kill,
            Fault::PowerLoss,
            Fault::Wipe,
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
            Fault::Kill | Fault::PowerLoss | Fault::Wipe | Fault::Terminate => Vec::new(),
        }
    }

    fn start(&mut self, sim: &mut Sim<'_>, fault: Fault, id: i32) {
        let loses_data = fault == Fault::Wipe || (fault == Fault::PowerLoss && !self.nodes.syncs);
        if self.active.iter().any(|(_, other, _)| *other == id) || (loses_data && self.has_lost_data) {
            return;
        }
        tracing::warn!(at = ?sim.elapsed(), node = id, ?fault, "starting a fault");
        self.has_lost_data |= loses_data;
        self.count += 1;
        let node = &self.nodes.all[usize::try_from(id - 1).unwrap()];
        match fault {
            Fault::Kill | Fault::PowerLoss | Fault::Wipe => sim.crash(host(id)),
            Fault::Terminate => node.terminate.notify_waiters(),
            _ => {}
        }
        match fault {
            Fault::PowerLoss => {
                drop(node.disk.replace_with(|disk| Arc::new(disk.crash(self.random.next_u64()))))
            }
            Fault::Wipe => drop(node.disk.replace(empty_disk())),
            _ => {}
        }
        for peer in self.peers(fault, id) {
            match fault {
                Fault::Delay | Fault::DelayLink { .. } => sim.hold(host(id), peer),
                Fault::CutOneWay { .. } => sim.partition_oneway(host(id), peer),
                _ => sim.partition(host(id), peer),
            }
        }
        // Some restarts come before anyone has noticed the failure.
        let longest_ms = if self.random.below(3) == 0 { 300 } else { 4500 };
        self.active.push((fault, id, sim.elapsed() + Duration::from_millis(self.random.below(longest_ms))));
    }

    fn end(&self, sim: &mut Sim<'_>, fault: Fault, id: i32) {
        tracing::warn!(at = ?sim.elapsed(), node = id, ?fault, "ending a fault");
        if matches!(fault, Fault::Kill | Fault::PowerLoss | Fault::Wipe | Fault::Terminate) {
            sim.bounce(host(id));
        }
        for peer in self.peers(fault, id) {
            sim.release(host(id), peer.clone());
            sim.repair(host(id), peer);
        }
    }
}
