//! Tests of the controller's decisions, and of the partition rules behind them.

use std::collections::BTreeMap;

use tidemill_protocol::Uuid;

use super::*;
use crate::catalog::change::TopicId;
use crate::catalog::cluster::{Address, Registration};
use crate::catalog::recovery;
use crate::controller::offline_election::UncleanElection::{self, Enabled, Forbidden, Requested};
use crate::controller::offline_election::{LogEnds, elect_longest_log};
use crate::peer::messages::LogEnd;

const KEY: PartitionKey = PartitionKey { topic: TopicId(Uuid::ZERO), index: 0 };

/// Four active brokers with `min.insync.replicas=2`, and one partition on brokers 1, 2 and 3.
struct Cluster(MetadataImage);

impl Cluster {
    fn new() -> Self {
        let mut cluster = Self(MetadataImage::default());
        let founding = FormationSettings {
            quorum_id: "q".to_owned(),
            min_isr: "2".to_owned(),
            initial_users: Vec::new(),
        };
        cluster.commit(|image| form(image, Vec::new(), &founding));
        (1..=4).for_each(|id| cluster.restart(id, "disk", false));
        cluster.commit(|_| {
            vec![
                Change::TopicCreated { name: "orders".to_owned(), id: KEY.topic },
                Change::PartitionAdded { topic: KEY.topic, index: 0, replicas: vec![1, 2, 3] },
            ]
        });
        cluster
    }

    fn commit(&mut self, decide: impl FnOnce(&MetadataImage) -> Vec<Change>) {
        self.0 = self.0.after(&decide(&self.0)).unwrap();
    }

    fn state(&self) -> &PartitionImage {
        self.0.partition(KEY.topic.0, 0).unwrap()
    }

    fn epoch(&self, id: i32) -> i64 {
        self.0.brokers()[&id].epoch
    }

    fn request(&self, id: i32, disk: &str) -> Register {
        let registration = Registration {
            incarnation: self.0.end_offset().unsigned_abs(),
            directory_id: disk.to_owned(),
            listeners: BTreeMap::new(),
            inter_broker: Address { host: format!("host{id}"), port: 9092 },
            rack: None,
        };
        Register {
            broker: id,
            registration,
            quorum_id: None,
            clean_epoch: None,
            last_epoch: None,
            metadata_offset: 0,
            lost: Vec::new(),
        }
    }

    fn restart(&mut self, id: i32, disk: &str, was_clean: bool) {
        let request = Register { clean_epoch: was_clean.then(|| self.epoch(id)), ..self.request(id, disk) };
        self.commit(|image| register(image, &request, false).unwrap());
        self.commit(|image| set_status(image, id, BrokerStatus::Active, &[]));
    }

    fn fence(&mut self, ids: &[i32]) {
        ids.iter().for_each(|id| self.commit(|image| set_status(image, *id, BrokerStatus::Fenced, &[])));
    }

    fn proposal(&self, isr: &[i32]) -> IsrProposal {
        let joining = isr.iter().map(|id| (*id, self.epoch(*id))).collect();
        IsrProposal { partition_epoch: self.state().partition_epoch, isr: isr.to_vec(), joining }
    }

    fn propose(&mut self, proposal: IsrProposal) {
        let leader = self.state().leader.unwrap();
        self.commit(|image| alter_isr(image, leader, &[(KEY, proposal)]));
    }

    fn edit(&mut self, edit: impl Fn(&mut PartitionChange<'_>)) {
        self.commit(|image| with_partitions(image, Vec::new(), |_| true, edit));
    }

    fn elect_among(&mut self, end_offsets: &[(i32, i64)], is_unclean: bool) {
        self.elect_after_losses(end_offsets, &BTreeMap::new(), if is_unclean { Enabled } else { Forbidden });
    }

    fn elect_after_losses(
        &mut self,
        end_offsets: &[(i32, i64)],
        lost: &BTreeMap<i32, i64>,
        unclean: UncleanElection,
    ) {
        let offline_epoch = self.state().leader_epoch;
        let ends = end_offsets.iter().map(|&(id, end_offset)| {
            let end = LogEnd {
                offline_epoch,
                last_epoch: Some(0),
                end_offset,
                is_corrupt: Default::default(),
                lost_offsets: Some(lost.get(&id).copied().unwrap_or(0)),
            };
            (id, Some(end))
        });
        let log_ends = LogEnds::from([(KEY, ends.collect())]);
        self.commit(|image| elect_longest_log(image, &log_ends, |_| unclean));
    }
}

#[test]
fn fencing_the_leader_elects_the_next_in_sync_replica() {
    let mut cluster = Cluster::new();
    cluster.fence(&[1]);
    let state = cluster.state();
    assert_eq!(
        (state.leader, state.leader_epoch, &state.isr[..], &state.elr[..]),
        (Some(2), 1, &[2, 3][..], &[][..])
    );
}

#[test]
fn only_an_eligible_replica_takes_over_an_offline_partition() {
    let mut cluster = Cluster::new();
    cluster.fence(&[1, 2, 3]);
    assert_eq!(cluster.state().elr, [2, 3]);
    cluster.restart(1, "disk", true);
    assert_eq!(cluster.state().leader, None);
    cluster.restart(2, "disk", true);
    assert_eq!(cluster.state().leader, Some(2));
}

#[test]
fn after_unclean_shutdowns_the_longest_log_is_elected_once_all_eligible_replicas_are_back() {
    let mut cluster = Cluster::new();
    cluster.fence(&[1, 2, 3]);
    cluster.restart(2, "disk", false);
    cluster.elect_among(&[(2, 10)], false);
    assert_eq!(cluster.state().leader, None);
    cluster.restart(3, "disk", false);
    cluster.elect_among(&[(2, 10)], false);
    assert_eq!(cluster.state().leader, None, "broker 3 has not reported");
    cluster.elect_among(&[(2, 10), (3, 11)], false);
    assert_eq!(cluster.state().leader, Some(3));
}

#[test]
fn incomplete_logs_wait_for_every_replica() {
    let mut cluster = Cluster::new();
    cluster.fence(&[1, 2, 3]);
    (2..=3).for_each(|id| cluster.restart(id, "disk", false));
    for (unclean, leader) in [(Forbidden, None), (Enabled, None), (Requested, Some(2))] {
        cluster.elect_after_losses(&[(2, 10), (3, 10)], &[(2, 1), (3, 1)].into(), unclean);
        assert_eq!(cluster.state().leader, leader);
    }
}

#[test]
fn an_incomplete_log_never_replaces_a_complete_one_that_has_records() {
    let mut cluster = Cluster::new();
    cluster.fence(&[1, 2, 3]);
    (1..=3).for_each(|id| cluster.restart(id, "disk", false));
    for (complete_end, unclean, leader) in
        [(5, Forbidden, None), (5, Requested, None), (0, Forbidden, Some(2))]
    {
        let end_offsets = [(1, complete_end), (2, 100), (3, 100)];
        cluster.elect_after_losses(&end_offsets, &[(2, 1), (3, 1)].into(), unclean);
        assert_eq!(cluster.state().leader, leader);
    }
}

#[test]
fn a_follower_of_an_incomplete_log_is_not_elected_cleanly() {
    let mut cluster = Cluster::new();
    cluster.fence(&[1, 2, 3]);
    (1..=3).for_each(|id| cluster.restart(id, "disk", false));
    cluster.elect_after_losses(&[(1, 5), (2, 100), (3, 10)], &[(1, 1), (2, 1), (3, 1)].into(), Forbidden);
    assert_eq!(cluster.state().leader, Some(2));
    cluster.fence(&[2]);
    cluster.restart(2, "new disk", false);
    cluster.elect_among(&[(1, 0), (2, 0), (3, 3)], false);
    assert_eq!(cluster.state().leader, None);
}

#[test]
fn replicas_with_new_disks_lead_only_after_an_unclean_election() {
    let mut cluster = Cluster::new();
    cluster.fence(&[1, 2, 3]);
    [2, 3].into_iter().for_each(|id| cluster.restart(id, "new disk", true));
    cluster.elect_among(&[(2, 0), (3, 0)], false);
    assert_eq!(cluster.state().leader, None);
    cluster.elect_among(&[(2, 0), (3, 0)], true);
    assert_eq!(cluster.state().leader, Some(2));
}

#[test]
fn a_follower_that_restarted_after_its_fetch_does_not_join_the_isr() {
    let mut cluster = Cluster::new();
    cluster.fence(&[3]);
    let proposal = cluster.proposal(&[1, 2, 3]);
    cluster.restart(3, "new disk", false);
    cluster.propose(proposal.clone());
    assert_eq!(cluster.state().isr, [1, 2]);
    assert_eq!(cluster.state().partition_epoch, proposal.partition_epoch + 1);
    cluster.propose(cluster.proposal(&[1, 2, 3]));
    assert_eq!(cluster.state().isr, [1, 2, 3]);
}

#[test]
fn an_outdated_isr_proposal_is_ignored() {
    let mut cluster = Cluster::new();
    let outdated = cluster.proposal(&[1]);
    cluster.propose(cluster.proposal(&[1, 2]));
    cluster.propose(outdated);
    assert_eq!(cluster.state().isr, [1, 2]);
}

#[test]
fn lowering_min_isr_ends_the_eligibility_of_replicas_outside_the_isr() {
    let mut cluster = Cluster::new();
    cluster.fence(&[2, 3]);
    assert_eq!(cluster.state().elr, [3]);
    let resource = Resource::Topic(KEY.topic);
    let key = MIN_ISR.to_owned();
    cluster.commit(|_| vec![Change::ConfigChanged { resource, key, value: Some("1".to_owned()) }]);
    assert!(cluster.state().elr.is_empty());
}

#[test]
fn a_reassignment_keeps_the_old_replicas_until_the_new_ones_are_in_sync() {
    let mut cluster = Cluster::new();
    cluster.edit(|change| change.reassign(&[4, 2, 3]));
    assert_eq!((&cluster.state().replicas[..], cluster.state().leader), (&[4, 2, 3, 1][..], Some(1)));
    cluster.propose(cluster.proposal(&[1, 2, 3, 4]));
    assert_eq!((&cluster.state().replicas[..], cluster.state().leader), (&[4, 2, 3][..], Some(4)));
}

#[test]
fn a_cancelled_reassignment_restores_the_replicas() {
    let mut cluster = Cluster::new();
    cluster.edit(|change| change.reassign(&[1, 2, 4]));
    cluster.edit(|change| change.cancel_reassignment().unwrap());
    assert_eq!(cluster.state().replicas, [1, 2, 3]);
    assert!(!cluster.state().is_reassigning());
}

#[test]
fn the_preferred_leader_returns_when_it_is_in_sync() {
    let mut cluster = Cluster::new();
    cluster.restart(1, "disk", false);
    cluster.commit(elect_preferred);
    assert_eq!(cluster.state().leader, Some(2));
    cluster.propose(cluster.proposal(&[1, 2, 3]));
    cluster.commit(elect_preferred);
    assert_eq!(cluster.state().leader, Some(1));
}

#[test]
fn registration_is_rejected_for_a_duplicate_id_or_another_quorum() {
    let cluster = Cluster::new();
    let duplicate = register(&cluster.0, &cluster.request(1, "other disk"), true).unwrap_err();
    assert!(
        duplicate.to_string().starts_with("duplicate node.id 1: the broker at host1:9092"),
        "{duplicate}"
    );
    let foreign = Register { quorum_id: Some("earlier".to_owned()), ..cluster.request(1, "disk") };
    assert!(register(&cluster.0, &foreign, false).unwrap_err().to_string().contains("an earlier quorum"));
}

#[test]
fn a_snapshot_rebuilds_the_image() {
    let mut cluster = Cluster::new();
    cluster.edit(|change| change.reassign(&[4, 2, 3]));
    cluster.fence(&[1, 2, 3]);
    cluster.restart(2, "disk", false);
    cluster.commit(|_| {
        vec![Change::ProposalAccepted { broker: 1, id: 7 }, Change::ProducerIdsReserved { end: 9 }]
    });
    assert_eq!(
        MetadataImage::from_changes(&cluster.0.to_changes(), cluster.0.end_offset()).unwrap(),
        cluster.0
    );
}

#[test]
fn a_directory_from_before_the_last_active_registration_is_rejected() {
    let mut cluster = Cluster::new();
    let backup_epoch = cluster.epoch(2);
    let from_backup =
        |cluster: &Cluster| Register { last_epoch: Some(backup_epoch), ..cluster.request(2, "disk") };
    // A broker that crashes before it has stored its new epoch has not become active in it.
    for _ in 0..2 {
        let request = from_backup(&cluster);
        cluster.commit(|image| register(image, &request, false).unwrap());
    }
    cluster.commit(|image| set_status(image, 2, BrokerStatus::Active, &[]));
    let rejected = register(&cluster.0, &from_backup(&cluster), false);
    assert!(matches!(rejected, Err(Rejection::OutdatedDirectory)));
}

#[test]
fn after_a_recovery_the_longest_log_leads_whatever_the_old_isr() {
    let mut cluster = Cluster::new();
    cluster.fence(&[3]);
    cluster.0 = recovery::recover(&cluster.0, 0).unwrap();
    (1..=2).for_each(|id| cluster.restart(id, "disk", true));
    cluster.elect_among(&[(1, 5), (2, 5)], false);
    assert_eq!(cluster.state().leader, None);
    cluster.restart(3, "disk", true);
    cluster.elect_among(&[(1, 5), (2, 5), (3, 9)], false);
    assert_eq!(cluster.state().leader, Some(3));
}

#[test]
fn after_a_recovery_two_lost_logs_need_an_unclean_election() {
    for (second_disk, leader) in [("disk", Some(1)), ("new", None)] {
        let mut cluster = Cluster::new();
        cluster.0 = recovery::recover(&cluster.0, 0).unwrap();
        cluster.restart(1, "disk", true);
        cluster.restart(2, second_disk, true);
        cluster.restart(3, "new", true);
        cluster.elect_among(&[(1, 9), (2, 0), (3, 0)], false);
        assert_eq!(cluster.state().leader, leader);
    }
}

#[test]
fn each_recovery_from_the_same_copy_issues_new_ids_and_epochs() {
    const TODAY_MS: i64 = 1_800_000_000_000;
    let copy = Cluster::new().0;
    let counters = |image: &MetadataImage| {
        let state = image.partition(KEY.topic.0, 0).unwrap();
        [
            image.end_offset(),
            image.producer_ids_end(),
            state.leader_epoch.into(),
            state.partition_epoch.into(),
        ]
    };
    let first = recovery::recover(&copy, TODAY_MS).unwrap();
    let second = recovery::recover(&copy, TODAY_MS + 3_600_000).unwrap();
    let with_reset_clock = recovery::recover(&second, 0).unwrap();
    for (earlier, later) in [(&copy, &first), (&first, &second), (&second, &with_reset_clock)] {
        assert!(counters(earlier).iter().zip(counters(later)).all(|(before, after)| before + 1_000 < after));
    }
}

#[test]
fn an_eligible_replica_that_cannot_be_opened_is_not_elected() {
    let mut cluster = Cluster::new();
    cluster.fence(&[1, 2, 3]);
    cluster.commit(|image| set_status(image, 3, BrokerStatus::Active, &[KEY]));
    let state = cluster.state();
    assert_eq!(state.leader, None);
    assert_eq!(state.elr, [2]);
    assert_eq!(state.last_known_elr, [3]);
}
