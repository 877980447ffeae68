//! Tests of groups that change their protocol while they have members.

use std::time::Duration;

use bytes::Bytes;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};

use super::application::Protocol::{Consumer, Cooperative, Eager};
use super::application::{Application, Protocol};
use super::classic_client::{ClassicClient, Phase};
use super::harness::{Coordinator, GROUP, client};
use crate::group::classic_group::GroupState;
use crate::group::coordinator::GroupRequest;
use crate::group::turn::{CoordinatorRecord, LogEntry, Reply};

const POLICY: &str = "group.consumer.migration.policy";

fn running(settings: &[(&str, &str)], protocols: &[Protocol]) -> Application {
    let mut application =
        Application::new(Coordinator::with(settings), format!("{settings:?} {protocols:?}"));
    for protocol in protocols {
        application.start(*protocol, None);
        application.run_for_seconds(30);
    }
    application
}

/// Commits as a classic process, in a generation relative to its own.
fn commit(application: &mut Application, index: usize, generation_delta: i32) -> ErrorCode {
    let client = application.classic(index).clone();
    application.coordinator.commit_as(&client.request.member_id, client.generation + generation_delta, 0)
}

fn join_error(coordinator: &mut Coordinator, request: GroupRequest) -> ErrorCode {
    let Reply::Join(response) = coordinator.ask(request) else { panic!() };
    ErrorCode::from_code(response.error_code)
}

#[test]
fn a_rolling_change_in_both_directions_causes_no_error_and_keeps_the_offsets() {
    for classic in [Eager, Cooperative] {
        for instance_ids in [[None; 3], ["x", "y", "z"].map(Some)] {
            let mut application =
                Application::new(Coordinator::new(), format!("{classic:?} {instance_ids:?}"));
            instance_ids.into_iter().for_each(|instance_id| application.start(classic, instance_id));
            application.settle();
            assert_eq!(commit(&mut application, 0, 0), ErrorCode::None);
            for protocol in [Consumer, classic, Consumer] {
                for index in 0..3 {
                    application.restart(index, protocol);
                    application.settle();
                    assert_eq!(application.sizes(), [2, 2, 2]);
                    application.coordinator.reload();
                }
            }
            assert_eq!(application.errors, []);
            assert_eq!(application.coordinator.shard.offsets().get(GROUP, "a", 0).unwrap().offset, 7);
        }
    }
}

#[test]
fn a_cooperative_member_keeps_its_partitions_in_an_upgrade_after_its_assignment_was_discarded() {
    let mut application = running(&[], &[Cooperative]);
    // The second join interrupts the sync phase of the rebalance that the first one started.
    application.start(Cooperative, None);
    application.start(Cooperative, None);
    for index in [1, 1, 1, 0, 0, 2, 2, 2] {
        application.step(index);
    }
    let group = application.coordinator.shard.group(GROUP).unwrap();
    assert!(group.members().all(|member| member.assignment().is_empty()));
    application.start(Consumer, None);
    application.step(3);
    assert_eq!(application.sizes(), [6, 0, 0, 0]);
    application.settle();
    assert_eq!(application.errors, []);
}

#[test]
fn a_downgrade_keeps_the_generation_of_the_members_and_rebalances_after_a_reload() {
    let mut application = running(&[], &[Cooperative, Cooperative, Consumer]);
    application.stop(2);
    application.step(0);
    assert_eq!(application.coordinator.group_type().unwrap(), "Classic");
    application.coordinator.reload();
    assert_eq!(application.coordinator.shard.group(GROUP).unwrap().state(), GroupState::PreparingRebalance);
    assert_eq!(commit(&mut application, 1, 0), ErrorCode::None);
    application.settle();
    assert_eq!(application.errors, []);
}

#[test]
fn a_crash_between_any_two_records_of_a_conversion_leaves_one_working_group() {
    for is_upgrade in [true, false] {
        for kept in 0.. {
            let protocols: &[_] =
                if is_upgrade { &[Cooperative; 2] } else { &[Cooperative, Cooperative, Consumer] };
            let mut application = running(&[], protocols);
            assert_eq!(commit(&mut application, 0, 0), ErrorCode::None);
            if !is_upgrade {
                application.stop(2);
            }
            let end = application.coordinator.log.len() + kept;
            if is_upgrade {
                application.start(Consumer, None);
                application.lose_response(2);
            } else {
                application.lose_response(0);
            }
            if end > application.coordinator.log.len() {
                assert!(kept > 8, "the conversion wrote only {kept} records");
                break;
            }
            application.coordinator.log.truncate(end);
            application.coordinator.load();
            application.coordinator.reload();
            application.settle();
            assert_eq!(application.errors, [], "{kept} records");
        }
    }
}

#[test]
fn the_policy_decides_in_which_directions_a_group_with_members_changes() {
    for (policy, upgrades, downgrades) in [
        ("bidirectional", true, true),
        ("UPGRADE", true, false),
        ("downgrade", false, true),
        ("disabled", false, false),
    ] {
        let mut application = running(&[(POLICY, policy)], &[Eager]);
        let response = application.coordinator.send(&client("x"));
        let expected = if upgrades { ErrorCode::None } else { ErrorCode::GroupIdNotFound };
        assert_eq!(response.error_code, expected.code(), "{policy}");
        assert!(upgrades || response.error_message.unwrap().contains(POLICY));

        let mut application = running(&[(POLICY, policy)], &[Consumer, Eager]);
        if policy == "disabled" {
            assert_eq!(application.errors[0], ErrorCode::InconsistentGroupProtocol);
            continue;
        }
        application.stop(0);
        application.coordinator.add_partitions("a", 1);
        application.run_for_seconds(30);
        assert_eq!((application.sizes(), &application.errors), (vec![7], &Vec::new()), "{policy}");
        assert_eq!(application.coordinator.group_type().unwrap() == "Classic", downgrades, "{policy}");
    }
}

#[test]
fn an_empty_group_changes_its_protocol_under_any_policy() {
    let mut application = running(&[(POLICY, "disabled")], &[Eager]);
    assert_eq!(commit(&mut application, 0, 0), ErrorCode::None);
    for protocol in [Consumer, Eager] {
        application.restart(0, protocol);
        application.settle();
        application.coordinator.reload();
    }
    assert_eq!(application.coordinator.shard.offsets().get(GROUP, "a", 0).unwrap().offset, 7);
}

#[test]
fn a_group_that_cannot_be_upgraded_stays_unchanged_and_the_error_has_the_reason() {
    let member = |assignor, protocol_type: &str| {
        let mut member = ClassicClient::new(false, None);
        member.assignor = assignor;
        member.user_data = Some(Bytes::from_static(b"tasks"));
        member.request.protocol_type = protocol_type.to_owned();
        member
    };
    for (mut member, max_size, error, reason) in [
        (member("stream", "consumer"), "2", ErrorCode::GroupIdNotFound, "assignor stream sends user data"),
        (member("default", "connect"), "2", ErrorCode::GroupIdNotFound, "not consumers"),
        (member("range", "consumer"), "1", ErrorCode::GroupMaxSizeReached, "group.consumer.max.size"),
    ] {
        let mut coordinator = Coordinator::with(&[("group.consumer.max.size", max_size)]);
        (0..10).for_each(|_| member.step(&mut coordinator));
        let records = coordinator.log.len();
        let response = coordinator.send(&client("x"));
        assert_eq!(response.error_code, error.code());
        assert!(response.error_message.as_ref().unwrap().contains(reason), "{response:?}");
        assert_eq!((coordinator.log.len(), member.heartbeat(&mut coordinator)), (records, ErrorCode::None));
    }
}

#[test]
fn a_mixed_group_rejects_a_join_that_does_not_fit_its_members() {
    let mut application = running(&[], &[Eager, Consumer]);
    let coordinator = &mut application.coordinator;
    let records = coordinator.log.len();
    let join = |change: fn(&mut ClassicClient)| {
        let mut member = ClassicClient::new(false, None);
        change(&mut member);
        member.join()
    };
    let mut malformed = join(|_| {});
    let GroupRequest::Join { request, .. } = &mut malformed else { panic!() };
    request.protocols[0].metadata.truncate(3);
    for (request, error) in [
        (malformed, ErrorCode::InconsistentGroupProtocol),
        (join(|member| member.assignor = "range"), ErrorCode::InconsistentGroupProtocol),
        (
            join(|member| member.request.protocol_type = "connect".to_owned()),
            ErrorCode::InconsistentGroupProtocol,
        ),
        (join(|member| member.request.session_timeout_ms = 1), ErrorCode::InvalidSessionTimeout),
        (join(|member| member.request.member_id = "member-2".to_owned()), ErrorCode::UnknownMemberId),
    ] {
        assert_eq!(join_error(coordinator, request), error);
    }
    assert_eq!(coordinator.log.len(), records);
}

#[test]
fn a_replaced_static_classic_member_is_fenced() {
    let mut application = running(&[], &[Consumer]);
    application.start(Eager, Some("one"));
    application.settle();
    let mut replaced = application.classic(1).clone();
    application.restart(1, Consumer);
    application.step(1);
    assert_eq!(application.processes[1].owned(), &replaced.owned);
    assert_eq!(replaced.heartbeat(&mut application.coordinator), ErrorCode::FencedInstanceId);
    assert_eq!(commit_in_transaction(&mut application.coordinator, &replaced), ErrorCode::FencedInstanceId);
    assert_eq!(join_error(&mut application.coordinator, replaced.join()), ErrorCode::FencedInstanceId);
}

fn commit_in_transaction(coordinator: &mut Coordinator, member: &ClassicClient) -> ErrorCode {
    let partitions = vec![TxnOffsetCommitRequestPartition::default()];
    let request = TxnOffsetCommitRequest {
        group_id: GROUP.to_owned(),
        generation_id: member.generation,
        member_id: member.request.member_id.clone(),
        group_instance_id: member.request.group_instance_id.clone(),
        topics: vec![TxnOffsetCommitRequestTopic { name: "a".to_owned(), partitions }],
        ..Default::default()
    };
    let reply = coordinator.ask(GroupRequest::CommitTransactionalOffsets { request, asked_at: 0 });
    let Reply::TransactionalOffsetCommit(response) = reply else { panic!() };
    ErrorCode::from_code(response.topics[0].partitions[0].error_code)
}

#[test]
fn a_classic_member_commits_in_its_generation_until_it_has_rejoined() {
    let mut application = running(&[], &[Eager]);
    let before = application.classic(0).clone();
    application.start(Consumer, None);
    application.step(1);
    assert_eq!(commit(&mut application, 0, 0), ErrorCode::None);
    assert_eq!(commit_in_transaction(&mut application.coordinator, &before), ErrorCode::None);
    application.settle();
    assert_eq!(commit(&mut application, 0, 0), ErrorCode::None);
    assert_eq!(commit(&mut application, 0, -1), ErrorCode::IllegalGeneration);
    assert_eq!(commit_in_transaction(&mut application.coordinator, &before), ErrorCode::IllegalGeneration);
}

#[test]
fn a_classic_member_is_removed_after_its_own_session_or_rebalance_timeout() {
    // The member is silent, or it only sends heartbeats instead of its JoinGroup or of its SyncGroup.
    for (steps, sends_heartbeats, timeout_seconds) in [(0, false, 10), (1, true, 30), (3, true, 30)] {
        let mut application = running(&[], &[Cooperative]);
        application.start(Consumer, None);
        application.step(1);
        (0..steps).for_each(|_| application.step(0));
        assert_eq!(matches!(application.classic(0).phase, Phase::Sync(_)), steps == 3);
        for second in 1..=timeout_seconds {
            application.coordinator.wait(Duration::from_secs(1));
            if sends_heartbeats {
                application.classic(0).clone().heartbeat(&mut application.coordinator);
            }
            let members = application.coordinator.shard.describe_consumer_group(GROUP).unwrap().members;
            assert_eq!(
                members.len(),
                if second < timeout_seconds { 2 } else { 1 },
                "{steps} steps, {second} s"
            );
        }
    }
}

#[test]
fn a_member_that_expired_before_a_downgrade_rejoins_and_upgrades_the_group() {
    let mut application = running(&[], &[Eager, Consumer]);
    let expired = application.processes.remove(1);
    application.run_for_seconds(45);
    application.settle();
    application.processes.insert(0, expired);
    application.settle();
    assert_eq!(application.errors, [ErrorCode::UnknownMemberId]);
}

#[test]
fn a_mixed_group_is_described_with_the_protocol_of_each_member() {
    let mut application = running(&[], &[Eager, Consumer]);
    let group = application.coordinator.shard.describe_consumer_group(GROUP).unwrap();
    assert_eq!(group.group_state, "Stable");
    assert_eq!(group.members.iter().map(|member| member.member_type).collect::<Vec<_>>(), [0, 1]);
    for member in &group.members {
        assert_eq!(member.subscribed_topic_names, ["a"]);
        assert_eq!(member.assignment.topic_partitions[0].partitions.len(), 3);
    }
    let Reply::Describe(group) =
        application.coordinator.ask(GroupRequest::Describe { group_id: GROUP.to_owned() })
    else {
        panic!()
    };
    assert_eq!((group.group_state.as_str(), group.members.len()), ("Stable", 2));
}

/// Parses one record in each line: its key and its value in hexadecimal, or `-` for a tombstone.
fn stored_records(text: &str) -> Vec<LogEntry> {
    let bytes = |hex: &str| -> Bytes {
        (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
    };
    let record = |line: &str| {
        let (key, value) = line.split_once(' ').unwrap();
        LogEntry::Record(CoordinatorRecord { key: bytes(key), value: (value != "-").then(|| bytes(value)) })
    };
    text.lines().filter(|line| !line.starts_with('#')).map(record).collect()
}

#[test]
fn the_stored_records_of_a_mixed_and_of_a_downgraded_group_load() {
    let (mixed, downgrade) = include_str!("stored-migration.txt").split_once("\n\n").unwrap();
    let mut coordinator = Coordinator::new();
    coordinator.log = stored_records(mixed);
    coordinator.load();
    let members = coordinator.shard.describe_consumer_group(GROUP).unwrap().members;
    assert_eq!(members.iter().map(|member| member.member_type).collect::<Vec<_>>(), [0, 1]);
    let mut classic = ClassicClient::new(true, None);
    classic.request.member_id = members[0].member_id.clone();
    classic.generation = members[0].member_epoch;
    assert_eq!(classic.heartbeat(&mut coordinator), ErrorCode::None);

    coordinator.log = stored_records(&format!("{mixed}\n{downgrade}"));
    coordinator.load();
    assert_eq!(coordinator.group_type().unwrap(), "Classic");
    assert_eq!(classic.heartbeat(&mut coordinator), ErrorCode::RebalanceInProgress);
}
