//! Tests of replica placement and rebalancing.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;

fn brokers(count: i32, racks: i32) -> Vec<Candidate> {
    (1..=count).map(|id| Candidate::new(id, (racks > 0).then(|| format!("rack{}", id % racks)))).collect()
}

/// Creates topics with three replicas and the given partition counts.
fn create(brokers: &[Candidate], sizes: &[usize]) -> BTreeMap<String, TopicAssignment> {
    let mut placer = Placer::new(brokers, std::iter::empty());
    sizes
        .iter()
        .enumerate()
        .map(|(number, size)| (format!("t{number}"), placer.extend_topic(&[], *size, 3)))
        .collect()
}

/// Returns the difference between the largest and the smallest count among the first `depth` replicas.
fn spread(brokers: &[Candidate], partitions: &TopicAssignment, depth: usize) -> usize {
    let count = |broker: &Candidate| {
        partitions.iter().filter(|replicas| replicas[..depth].contains(&broker.id)).count()
    };
    brokers.iter().map(count).max().unwrap() - brokers.iter().map(count).min().unwrap()
}

proptest! {
    #[test]
    fn new_partitions_use_all_racks_and_even_out_the_leaders(count in 3..9, sizes in prop::collection::vec(1..30_usize, 1..4)) {
        let brokers = brokers(count, 3);
        for partitions in create(&brokers, &sizes).values() {
            prop_assert!(spread(&brokers, partitions, 1) <= 1);
            for replicas in partitions {
                prop_assert_eq!(replicas.iter().map(|id| id % 3).collect::<BTreeSet<_>>().len(), 3);
            }
        }
    }

    #[test]
    fn a_rebalance_evens_out_each_topic_and_is_then_stable(count in 4..9, sizes in prop::collection::vec(1..30_usize, 1..4)) {
        let grown = brokers(count, 0);
        let balanced = rebalance(&grown, &create(&grown[..3], &sizes), 1).unwrap();
        for partitions in balanced.values() {
            prop_assert!(spread(&grown, partitions, 3) <= 1, "{partitions:?}");
            prop_assert!(partitions.iter().all(|replicas| replicas.iter().collect::<BTreeSet<_>>().len() == 3));
        }
        prop_assert_eq!(rebalance(&grown, &balanced, 1).unwrap(), balanced);
    }
}

#[test]
fn a_new_broker_gets_its_share_and_nothing_else_moves() {
    let grown = brokers(4, 0);
    let before = create(&grown[..3], &[12]);
    let after = rebalance(&grown, &before, 1).unwrap();
    let added = |(old, new): (&Vec<i32>, &Vec<i32>)| crate::catalog::cluster::without(new, old);
    assert_eq!(before["t0"].iter().zip(&after["t0"]).flat_map(added).collect::<Vec<_>>(), [4; 9]);
}

#[test]
fn a_decommissioned_broker_is_emptied_if_enough_others_remain() {
    let mut brokers = brokers(4, 0);
    let topics = create(&brokers, &[8]);
    brokers[0].accepts_replicas = false;
    let emptied = rebalance(&brokers, &topics, 1).unwrap();
    assert!(emptied["t0"].iter().all(|replicas| replicas.len() == 3 && !replicas.contains(&1)));
    brokers[1].accepts_replicas = false;
    assert_eq!(
        rebalance(&brokers, &topics, 1),
        Err(TooFewBrokers { topic: "t0".to_owned(), replicas: 3, brokers: 2 })
    );
}

#[test]
fn a_fenced_broker_gets_replicas_only_when_needed() {
    let mut brokers = brokers(4, 0);
    brokers[0].is_active = false;
    assert!(create(&brokers, &[8])["t0"].iter().all(|replicas| !replicas.contains(&1)));
    assert!(create(&brokers[..3], &[8])["t0"].iter().all(|replicas| replicas[2] == 1));
}
