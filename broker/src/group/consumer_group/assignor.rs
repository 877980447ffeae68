//! The server-side assignors, which compute the target assignment.

use std::collections::{BTreeMap, BTreeSet};

use tidemill_protocol::Uuid;

use super::member::Partitions;

/// An assignment strategy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Assignor {
    /// Evens out the number of partitions of each member, and moves as few as possible.
    Uniform,
    /// Gives each subscriber a contiguous range of each topic, so that co-partitioned topics are assigned alike.
    Range,
}

/// The input for one member.
pub(super) struct Subscriber<'a> {
    pub(super) topics: BTreeSet<Uuid>,
    pub(super) previous: &'a Partitions,
}

impl Assignor {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    /// Parses a name, or the name of Kafka's class.
    pub(crate) fn configured(text: &str) -> Option<Self> {
        match text.trim_start_matches("org.apache.kafka.coordinator.group.assignor.") {
            "uniform" | "UniformAssignor" => Some(Self::Uniform),
            "range" | "RangeAssignor" => Some(Self::Range),
            _ => None,
        }
    }

    /// Returns the partitions of each member, in order. `sizes` has the partition count of every subscribed topic.
    pub(super) fn assign(self, members: &[Subscriber<'_>], sizes: &BTreeMap<Uuid, i32>) -> Vec<Partitions> {
        match self {
            Self::Uniform => uniform(members, sizes),
            Self::Range => range(members, sizes),
        }
    }
}

fn range(members: &[Subscriber<'_>], sizes: &BTreeMap<Uuid, i32>) -> Vec<Partitions> {
    let mut assigned = vec![Partitions::new(); members.len()];
    for (&topic, &size) in sizes {
        let subscribers: Vec<usize> =
            (0..members.len()).filter(|at| members[*at].topics.contains(&topic)).collect();
        let mut indexes = 0..size;
        for (position, member) in subscribers.iter().enumerate() {
            let share = indexes.len().div_ceil(subscribers.len() - position);
            assigned[*member].extend(indexes.by_ref().take(share).map(|index| (topic, index)));
        }
    }
    assigned
}

fn uniform(members: &[Subscriber<'_>], sizes: &BTreeMap<Uuid, i32>) -> Vec<Partitions> {
    let mut free: Partitions =
        sizes.iter().flat_map(|(&topic, &size)| (0..size).map(move |index| (topic, index))).collect();
    let mut kept = |member: &Subscriber<'_>| -> Partitions {
        member
            .previous
            .iter()
            .copied()
            .filter(|one| member.topics.contains(&one.0) && free.remove(one))
            .collect()
    };
    let mut assigned: Vec<Partitions> = members.iter().map(&mut kept).collect();
    // The partition count and the position of each member.
    let mut loads: BTreeSet<(usize, usize)> = assigned.iter().map(Partitions::len).zip(0..).collect();
    let toggle = |assigned: &mut [Partitions], loads: &mut BTreeSet<_>, member: usize, partition| {
        loads.remove(&(assigned[member].len(), member));
        if !assigned[member].remove(&partition) {
            assigned[member].insert(partition);
        }
        loads.insert((assigned[member].len(), member));
    };
    for partition in free {
        if let Some(&(_, member)) =
            loads.iter().find(|(_, member)| members[*member].topics.contains(&partition.0))
        {
            toggle(&mut assigned, &mut loads, member, partition);
        }
    }
    // Each move lowers the sum of the squared loads, so the loop ends.
    while let Some((from, to, partition)) = loads.iter().rev().find_map(|&(most, from)| {
        loads.iter().take_while(|(least, _)| least + 2 <= most).find_map(|&(_, to)| {
            Some((from, to, *assigned[from].iter().rfind(|one| members[to].topics.contains(&one.0))?))
        })
    }) {
        toggle(&mut assigned, &mut loads, from, partition);
        toggle(&mut assigned, &mut loads, to, partition);
    }
    assigned
}
