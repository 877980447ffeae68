//! Tests of the consumer protocol, on a whole shard.

mod application;
mod classic_client;
mod harness;
mod migration;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use tidemill_environment::{Random, SeededRandom};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::offset_delete::OffsetDeleteRequest;

use self::application::{Application, Process, Protocol};
use self::harness::{Coordinator, GROUP, changed, client, topic_id};
use super::Assignor;
use super::assignor::Subscriber;
use super::member::{Partitions, by_topic};
use crate::group::coordinator::GroupRequest;
use crate::group::turn::Reply;

/// The errors of members whose epoch or id is outdated. A classic group does not store a static member's new id during
/// a rebalance, so a reload can fence that member.
const EXPECTED_ERRORS: [ErrorCode; 4] = [
    ErrorCode::UnknownMemberId,
    ErrorCode::IllegalGeneration,
    ErrorCode::FencedMemberEpoch,
    ErrorCode::FencedInstanceId,
];

fn pick<T: Copy>(random: &mut SeededRandom, choices: &[T]) -> T {
    choices[usize::try_from(random.below(choices.len().try_into().unwrap())).unwrap()]
}

/// Performs one random action. `Application` checks the ownership after each step of a process.
fn disturb(application: &mut Application, random: &mut SeededRandom, protocols: &[Protocol]) {
    let index = pick(random, &[0, 1, 2, 3]);
    match (random.below(40), &mut application.processes[index]) {
        (0, _) => application.coordinator.reload(),
        (1, _) => application.coordinator.add_partitions(pick(random, &["a", "b"]), 1),
        (2, Process::Consumer(client)) => {
            client.request.subscribed_topic_regex = Some(pick(random, &["", "[bc]"]).to_owned());
        }
        (3, Process::Consumer(client)) => {
            client.request.server_assignor = Some(pick(random, &["range", "uniform"]).to_owned());
        }
        (4, Process::Consumer(client)) => {
            client.request.member_epoch = -1;
            application.coordinator.beat(client);
        }
        (5..=7, _) => application.lose_response(index),
        (8 | 9, _) => application.restart(index, pick(random, protocols)),
        (10, _) => application.run_for_seconds(4),
        _ => application.step(index),
    }
}

#[test]
fn no_partition_has_two_owners_under_lost_responses_restarts_reloads_and_protocol_changes() {
    use Protocol::{Consumer, Cooperative, Eager};
    let mixes: [&[Protocol]; 4] = [
        &[Consumer],
        &[Consumer, Eager, Cooperative],
        &[Consumer, Cooperative, Cooperative, Cooperative],
        &[Consumer, Eager, Eager, Eager],
    ];
    let mut changes = BTreeSet::new();
    for seed in 0..crate::simulation::scaled_seeds(500) {
        let mut random = SeededRandom::new(seed);
        let protocols = pick(&mut random, &mixes);
        let mut application = Application::new(Coordinator::new(), format!("seed {seed}"));
        for instance_id in
            [None, None, pick(&mut random, &[None, Some("y")]), pick(&mut random, &[None, Some("z")])]
        {
            application.start(pick(&mut random, protocols), instance_id);
        }
        for _ in 0..200 {
            let before = application.coordinator.group_type();
            disturb(&mut application, &mut random, protocols);
            changes.insert((before, application.coordinator.group_type()));
        }
        // The sessions of stopped processes expire in this time.
        application.run_for_seconds(46);
        application.settle();
        let is_expected = |error| EXPECTED_ERRORS.contains(error);
        assert!(application.errors.iter().all(is_expected), "seed {seed}: {:?}", application.errors);
    }
    for (from, to) in [("Classic", "Consumer"), ("Consumer", "Classic")] {
        assert!(changes.contains(&(Some(from.to_owned()), Some(to.to_owned()))), "{changes:?}");
    }
}

#[test]
fn leave_group_removes_members_by_instance_id_and_by_member_id() {
    let instance =
        |id: &str| changed(&client(id), |request| request.instance_id = Some(format!("instance-{id}")));
    let mut coordinator = Coordinator::new();
    let mut clients = [client("w"), client("x"), instance("y"), instance("z")];
    coordinator.settle(&mut clients);
    coordinator.send(&changed(&clients[3], |request| request.member_epoch = -2));
    assert_eq!(coordinator.remove("", Some("instance-z")), ErrorCode::None);
    assert_eq!(coordinator.settle(&mut clients[..3]), [2, 2, 2]);

    assert_eq!(coordinator.remove("", Some("instance-z")), ErrorCode::UnknownMemberId);
    assert_eq!(coordinator.remove("", None), ErrorCode::UnknownMemberId);
    assert_eq!(coordinator.remove("x", Some("instance-y")), ErrorCode::FencedInstanceId);
    assert_eq!(coordinator.remove("y", Some("instance-y")), ErrorCode::None);
    assert_eq!(coordinator.remove("x", None), ErrorCode::None);
    coordinator.reload();
    assert_eq!(coordinator.settle(&mut clients[..1]), [6]);
    assert_eq!(coordinator.beat(&mut clients[1]), ErrorCode::UnknownMemberId);
    assert_eq!(coordinator.remove("w", None), ErrorCode::None);
    assert_eq!(coordinator.shard.describe_consumer_group(GROUP).unwrap().group_state, "Empty");
}

#[test]
fn a_member_is_removed_when_its_session_or_its_time_to_revoke_ends() {
    let mut coordinator = Coordinator::new();
    let mut clients = ["x", "y"].map(client);
    assert_eq!(coordinator.settle(&mut clients), [3, 3]);
    for _ in 0..2 {
        coordinator.wait(Duration::from_secs(23));
        coordinator.beat(&mut clients[0]);
    }
    assert_eq!(clients[0].owned.len(), 6);
    assert_eq!(coordinator.beat(&mut clients[1]), ErrorCode::UnknownMemberId);

    for _ in 0..2 {
        coordinator.beat(&mut clients[1]);
        assert_eq!((coordinator.send(&clients[0]).error_code, clients[1].owned.len()), (0, 0));
        coordinator.wait(Duration::from_secs(15));
    }
    assert_eq!(coordinator.settle(&mut clients[1..]), [6]);
}

#[test]
fn a_static_member_restarts_without_a_rebalance_and_fences_duplicates() {
    let instance = |id| changed(&client(id), |request| request.instance_id = Some("one".to_owned()));
    let mut coordinator = Coordinator::new();
    let mut clients = [instance("x"), client("y")];
    let mut successor = instance("z");
    coordinator.settle(&mut clients);
    assert_eq!(coordinator.beat(&mut successor), ErrorCode::UnreleasedInstanceId);
    assert_eq!(coordinator.send(&changed(&clients[0], |request| request.member_epoch = -2)).member_epoch, -2);
    assert_eq!(coordinator.beat(&mut successor), ErrorCode::None);
    assert_eq!(
        (&successor.owned, successor.request.member_epoch),
        (&clients[0].owned, clients[0].request.member_epoch)
    );
    assert_eq!(coordinator.beat(&mut clients[0]), ErrorCode::FencedInstanceId);
    coordinator.reload();
}

#[test]
fn an_old_epoch_commits_only_partitions_that_the_member_has_owned_since() {
    let mut coordinator = Coordinator::new();
    let mut clients = ["x", "y"].map(client);
    coordinator.settle(&mut clients[..1]);
    let outdated = clients[0].clone();
    coordinator.settle(&mut clients);
    let [kept, lost] = [0, 1].map(|at| clients[at].owned.first().unwrap().1);
    assert_eq!(coordinator.commit(&outdated, kept), ErrorCode::None);
    assert_eq!(coordinator.commit(&outdated, lost), ErrorCode::StaleMemberEpoch);
    assert_eq!(
        coordinator.commit(&changed(&client(""), |request| request.member_epoch = -1), kept),
        ErrorCode::UnknownMemberId
    );
    assert_eq!(coordinator.send(&outdated).error_code, ErrorCode::FencedMemberEpoch.code());
}

#[test]
fn the_offsets_and_the_group_expire_a_week_after_the_last_member() {
    let mut coordinator = Coordinator::new();
    let mut member = client("x");
    let day = Duration::from_secs(24 * 3600);
    coordinator.beat(&mut member);
    coordinator.commit(&member, 0);
    coordinator.wait(5 * day);
    coordinator.reload();
    coordinator.wait(6 * day);
    assert!(coordinator.shard.offsets().has_group(GROUP));
    coordinator.wait(day);
    coordinator.reload();
    assert!(coordinator.shard.group_ids().is_empty() && !coordinator.shard.offsets().has_group(GROUP));
}

#[test]
fn a_bad_request_gets_its_error_and_creates_no_group() {
    let mut coordinator = Coordinator::new();
    let good = client("x");
    for (bad, error) in [
        (client(""), ErrorCode::InvalidRequest),
        (client(&"x".repeat(40_000)), ErrorCode::InvalidRequest),
        (changed(&good, |request| request.subscribed_topic_names = None), ErrorCode::InvalidRequest),
        (changed(&good, |request| request.member_epoch = -2), ErrorCode::InvalidRequest),
        (changed(&good, |request| request.member_epoch = 3), ErrorCode::UnknownMemberId),
        (
            changed(&good, |request| request.server_assignor = Some("sticky".to_owned())),
            ErrorCode::UnsupportedAssignor,
        ),
        (
            changed(&good, |request| request.subscribed_topic_regex = Some("a)|(b".to_owned())),
            ErrorCode::InvalidRegularExpression,
        ),
    ] {
        assert_eq!(coordinator.send(&bad).error_code, error.code());
    }
    assert!(coordinator.log.is_empty() && coordinator.shard.group_ids().is_empty());
}

#[test]
fn an_empty_group_id_is_invalid_in_consumer_group_describe_and_offset_delete() {
    let mut coordinator = Coordinator::new();
    assert_eq!(coordinator.shard.describe_consumer_group(""), Err(ErrorCode::InvalidGroupId));
    let reply = coordinator.ask(GroupRequest::DeleteOffsets(OffsetDeleteRequest::default()));
    let Reply::OffsetDelete(response) = reply else { panic!() };
    assert_eq!(response.error_code, ErrorCode::InvalidGroupId.code());
}

proptest! {
    #[test]
    fn uniform_is_even_and_moves_only_the_share_of_a_new_member(count in 1..9_usize, a in 1..40, b in 1..40) {
        let sizes = BTreeMap::from([(topic_id("a"), a), (topic_id("b"), b)]);
        let assign = |previous: &[Partitions]| {
            let subscriber = |previous| Subscriber { topics: sizes.keys().copied().collect(), previous };
            Assignor::Uniform.assign(&previous.iter().map(subscriber).collect::<Vec<_>>(), &sizes)
        };
        let mut before = assign(&vec![Partitions::new(); count]);
        before.push(Partitions::new());
        let after = assign(&before);
        let loads: Vec<usize> = after.iter().map(Partitions::len).collect();
        prop_assert!(loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1);
        prop_assert_eq!(after.iter().flatten().collect::<BTreeSet<_>>().len(), usize::try_from(a + b).unwrap());
        prop_assert!((0..count).all(|member| after[member].is_subset(&before[member])));
    }
}

#[test]
fn range_assigns_co_partitioned_topics_alike() {
    let sizes = BTreeMap::from([(topic_id("a"), 5), (topic_id("b"), 5)]);
    let previous = Partitions::new();
    let members =
        [(); 2].map(|()| Subscriber { topics: sizes.keys().copied().collect(), previous: &previous });
    let assigned = Assignor::Range.assign(&members, &sizes);
    let indexes: Vec<Vec<_>> =
        assigned.iter().map(|partitions| by_topic(partitions).into_values().collect()).collect();
    assert_eq!(indexes, [vec![vec![0, 1, 2]; 2], vec![vec![3, 4]; 2]]);
}
