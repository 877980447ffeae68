//! Chooses the brokers for replicas: for new partitions, and to rebalance existing ones. No I/O.
//!
//! The goals, in order of priority: the replicas of a partition are in as many racks as possible; each topic's replicas and
//! preferred leaders are spread evenly; so are those of all topics together. Partition sizes and traffic are not considered.

use std::collections::BTreeMap;

#[cfg(test)]
mod tests;

/// A broker that may hold replicas.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Candidate {
    /// `node.id`.
    pub id: i32,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// False for a fenced broker, which gets a new replica only if the active ones do not suffice.
    pub is_active: bool,
    /// False for a broker that is being decommissioned.
    pub accepts_replicas: bool,
}

impl Candidate {
    /// Creates an active broker that accepts replicas.
    #[must_use]
    pub const fn new(id: i32, rack: Option<String>) -> Self {
        Self { id, rack, is_active: true, accepts_replicas: true }
    }
}

/// The replicas of each partition of a topic, by index. The first replica is the preferred leader.
pub type TopicAssignment = Vec<Vec<i32>>;

/// A topic needs more replicas than there are brokers to hold them.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "topic {topic} needs {replicas} replicas, but only {brokers} brokers can hold them; add a broker first"
)]
#[non_exhaustive]
pub struct TooFewBrokers {
    /// The topic's name.
    pub topic: String,
    /// Its replication factor.
    pub replicas: usize,
    /// The number of brokers that accept replicas.
    pub brokers: usize,
}

/// Returns a balanced assignment of `topics` that moves few replicas. Brokers that do not accept replicas end up with none,
/// and partitions with fewer than `min_replicas` get more.
///
/// # Errors
/// [`TooFewBrokers`].
pub fn rebalance(
    brokers: &[Candidate],
    topics: &BTreeMap<String, TopicAssignment>,
    min_replicas: usize,
) -> Result<BTreeMap<String, TopicAssignment>, TooFewBrokers> {
    let mut placer = Placer::new(brokers, topics.values().flatten().map(Vec::as_slice));
    let mut balanced = topics.clone();
    for (name, partitions) in &mut balanced {
        let replicas = partitions.iter().map(Vec::len).max().unwrap_or(0).max(min_replicas);
        if replicas > placer.brokers.len() {
            return Err(TooFewBrokers { topic: name.clone(), replicas, brokers: placer.brokers.len() });
        }
        placer.repair_topic(partitions, min_replicas);
    }
    // Every step lowers the sum of the squared counts of a topic, or else of the cluster, so the loops end.
    while balanced.values_mut().fold(false, |moved, partitions| placer.spread_replicas(partitions) | moved) {}
    while balanced.values_mut().fold(false, |moved, partitions| placer.spread_leaders(partitions) | moved) {}
    Ok(balanced)
}

/// The number of replicas and preferred leaders of each broker.
#[derive(Default)]
struct Load {
    replicas: BTreeMap<i32, i64>,
    leaders: BTreeMap<i32, i64>,
}

impl Load {
    fn of<'a>(partitions: impl Iterator<Item = &'a [i32]>) -> Self {
        let mut load = Self::default();
        partitions.for_each(|replicas| load.count(replicas, 1));
        load
    }

    fn count(&mut self, replicas: &[i32], step: i64) {
        replicas.iter().for_each(|replica| *self.replicas.entry(*replica).or_default() += step);
        replicas.iter().take(1).for_each(|leader| *self.leaders.entry(*leader).or_default() += step);
    }
}

/// The number of replicas or preferred leaders on one broker. The order compares the topic first, then the cluster.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct BrokerLoad {
    /// In the topic that is being placed.
    topic: i64,
    /// In all topics.
    cluster: i64,
}

/// Chooses brokers, and keeps count of their load.
pub(crate) struct Placer<'a> {
    /// The brokers that accept replicas.
    brokers: Vec<&'a Candidate>,
    cluster: Load,
    /// The load of the topic that is being placed.
    topic: Load,
}

impl<'a> Placer<'a> {
    /// `existing` has the replicas of every partition in the cluster.
    pub(crate) fn new<'b>(brokers: &'a [Candidate], existing: impl Iterator<Item = &'b [i32]>) -> Self {
        let brokers = brokers.iter().filter(|broker| broker.accepts_replicas).collect();
        Self { brokers, cluster: Load::of(existing), topic: Load::default() }
    }

    /// Returns the replicas of `count` more partitions of a topic. There must be at least `factor` brokers.
    pub(crate) fn extend_topic(
        &mut self,
        existing: &[Vec<i32>],
        count: usize,
        factor: usize,
    ) -> TopicAssignment {
        self.begin_topic(existing);
        let place = |index| {
            let mut placed = Vec::new();
            let leader =
                self.brokers.iter().min_by_key(|broker| (!broker.is_active, self.leaders(broker.id)));
            let replicas = self.filled(leader.map(|leader| leader.id).into_iter().collect(), factor, index);
            self.replace(&mut placed, replicas);
            placed
        };
        (existing.len()..existing.len() + count).map(place).collect()
    }

    fn begin_topic(&mut self, partitions: &[Vec<i32>]) {
        self.topic = Load::of(partitions.iter().map(Vec::as_slice));
    }

    /// Adds brokers to `replicas` until there are `factor`.
    fn filled(&self, mut replicas: Vec<i32>, factor: usize, index: usize) -> Vec<i32> {
        let count = self.brokers.len();
        while replicas.len() < factor {
            // Varying the order of equally good followers spreads the partitions of a failed leader over all brokers.
            let leader =
                self.brokers.iter().position(|broker| replicas.first() == Some(&broker.id)).unwrap_or(0);
            let rotated =
                self.brokers.iter().cycle().skip(leader + 1 + index / count % (count - 1).max(1)).take(count);
            let unused = rotated.filter(|broker| !replicas.contains(&broker.id));
            let rank = |broker: &&&Candidate| {
                let load = if factor == count { BrokerLoad::default() } else { self.replicas(broker.id) };
                (!broker.is_active, self.rack_mates(broker.id, &replicas), load)
            };
            let Some(best) = unused.min_by_key(rank) else { break };
            replicas.push(best.id);
        }
        replicas
    }

    /// Replaces the replicas on brokers that accept none or that share a rack needlessly, and adds missing ones.
    fn repair_topic(&mut self, partitions: &mut [Vec<i32>], min_replicas: usize) {
        self.begin_topic(partitions);
        for (index, replicas) in partitions.iter_mut().enumerate() {
            let kept = replicas.iter().copied().filter(|id| self.broker(*id).is_some()).collect();
            let mut repaired = self.filled(kept, replicas.len().max(min_replicas), index);
            for position in (0..repaired.len()).rev() {
                let others = [&repaired[..position], &repaired[position + 1..]].concat();
                let best = self.filled(others.clone(), repaired.len(), index)[others.len()];
                if self.rack_mates(best, &others) < self.rack_mates(repaired[position], &others) {
                    repaired[position] = best;
                }
            }
            self.replace(replicas, repaired);
        }
    }

    /// Moves replicas to less loaded brokers; returns whether it moved any.
    fn spread_replicas(&mut self, partitions: &mut [Vec<i32>]) -> bool {
        self.begin_topic(partitions);
        let mut moved = false;
        for replicas in partitions {
            for position in (0..replicas.len()).rev() {
                let from = replicas[position];
                let others = [&replicas[..position], &replicas[position + 1..]].concat();
                let is_suitable = |to: &i32| {
                    !replicas.contains(to) && self.rack_mates(*to, &others) <= self.rack_mates(from, &others)
                };
                let active = self.brokers.iter().filter(|broker| broker.is_active).map(|broker| broker.id);
                let best = active.filter(is_suitable).min_by_key(|to| self.replicas(*to));
                if let Some(to) = best.filter(|to| is_more_even(self.replicas(from), self.replicas(*to))) {
                    let mut changed = replicas.clone();
                    changed[position] = to;
                    self.replace(replicas, changed);
                    moved = true;
                }
            }
        }
        moved
    }

    /// Reorders replicas to even out the preferred leaders; returns whether it changed any.
    fn spread_leaders(&mut self, partitions: &mut [Vec<i32>]) -> bool {
        self.begin_topic(partitions);
        let mut moved = false;
        for replicas in partitions {
            let best = (1..replicas.len()).min_by_key(|position| self.leaders(replicas[*position]));
            if let Some(best) =
                best.filter(|best| is_more_even(self.leaders(replicas[0]), self.leaders(replicas[*best])))
            {
                let mut changed = replicas.clone();
                changed.swap(0, best);
                self.replace(replicas, changed);
                moved = true;
            }
        }
        moved
    }

    fn replace(&mut self, replicas: &mut Vec<i32>, changed: Vec<i32>) {
        for load in [&mut self.topic, &mut self.cluster] {
            load.count(replicas, -1);
            load.count(&changed, 1);
        }
        *replicas = changed;
    }

    fn broker(&self, id: i32) -> Option<&Candidate> {
        self.brokers.iter().copied().find(|broker| broker.id == id)
    }

    /// Counts the `replicas` that are in the rack of broker `id`.
    fn rack_mates(&self, id: i32, replicas: &[i32]) -> usize {
        let rack = |id| self.broker(id).and_then(|broker| broker.rack.as_deref());
        rack(id).map_or(0, |own| replicas.iter().filter(|replica| rack(**replica) == Some(own)).count())
    }

    /// Returns a broker's replicas of the topic, and of all topics.
    fn replicas(&self, id: i32) -> BrokerLoad {
        let of = |load: &Load| load.replicas.get(&id).copied().unwrap_or(0);
        BrokerLoad { topic: of(&self.topic), cluster: of(&self.cluster) }
    }

    /// Returns a broker's preferred leaderships in the topic, and in all topics.
    fn leaders(&self, id: i32) -> BrokerLoad {
        let of = |load: &Load| load.leaders.get(&id).copied().unwrap_or(0);
        BrokerLoad { topic: of(&self.topic), cluster: of(&self.cluster) }
    }
}

/// Returns whether moving one unit between two brokers evens out the topic or, without harming it, the cluster.
fn is_more_even(from: BrokerLoad, to: BrokerLoad) -> bool {
    let topic_gap = from.topic - to.topic;
    let cluster_gap = from.cluster - to.cluster;
    topic_gap >= 2 || (topic_gap == 1 && cluster_gap >= 2)
}
