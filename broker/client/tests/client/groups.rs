//! Tests consumer groups: rebalances, static membership, pattern subscriptions and commits.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tidemill_client::{
    AssignorChoice, BlockingConsumer, CommitError, ConsumerGroupMetadata, NewPartitions, NewTopic,
    OffsetAndMetadata, RebalanceListener, SharedConnections, TopicPartition,
};
use tidemill_testkit::{TIMEOUT, wait_until};

use crate::cluster::{
    POLL, Received, admin, consumer, fill, fresh, numbers, partitions, poll_into, read, topic,
};

const ASSIGNORS: [AssignorChoice; 4] = [
    AssignorChoice::Range,
    AssignorChoice::RoundRobin,
    AssignorChoice::Sticky,
    AssignorChoice::CooperativeSticky,
];

fn member(group: &str, assignor: AssignorChoice) -> BlockingConsumer {
    consumer(|config| {
        config.group_id = Some(group.to_owned());
        config.assignors = vec![assignor];
        config.session_timeout = Duration::from_secs(6);
        config.heartbeat_interval = Duration::from_millis(200);
        config.connection.metadata_max_age = Duration::from_secs(1);
    })
}

/// Polls all members in turn until together they have exactly `wanted`, each at most `most`.
fn settle(members: &[&BlockingConsumer], wanted: &[TopicPartition], most: usize) {
    let wanted: BTreeSet<&TopicPartition> = wanted.iter().collect();
    wait_until("the assignment is complete and disjoint", || {
        let assignments: Vec<Vec<TopicPartition>> = members
            .iter()
            .map(|member| {
                drop(member.poll(Duration::from_millis(20)).unwrap());
                member.assignment()
            })
            .collect();
        let total: usize = assignments.iter().map(Vec::len).sum();
        let distinct: BTreeSet<&TopicPartition> = assignments.iter().flatten().collect();
        let even = assignments.iter().all(|assignment| assignment.len() <= most);
        total == wanted.len() && distinct == wanted && even
    });
}

#[test]
fn every_assignor_rebalances_evenly_as_members_join_and_leave() {
    for assignor in ASSIGNORS {
        let name = topic("share", 6);
        let group = fresh("group");
        let all = partitions(&name, 6);
        let one = member(&group, assignor);
        one.subscribe(&[&name]).unwrap();
        settle(&[&one], &all, 6);
        let two = member(&group, assignor);
        two.subscribe(&[&name]).unwrap();
        settle(&[&one, &two], &all, 3);
        let three = member(&group, assignor);
        three.subscribe(&[&name]).unwrap();
        settle(&[&one, &two, &three], &all, 2);
        two.close(TIMEOUT);
        settle(&[&one, &three], &all, 3);
        one.close(TIMEOUT);
        three.close(TIMEOUT);
    }
}

#[test]
fn a_static_member_leaves_during_its_first_join() {
    let name = topic("joining", 1);
    let group = fresh("group");
    let subscribed = |instance: &str| {
        let member = consumer(|config| {
            config.group_id = Some(group.clone());
            config.group_instance_id = Some(instance.to_owned());
        });
        member.subscribe(&[&name]).unwrap();
        member
    };
    let instances = || {
        let members = admin().describe_groups(&[&group]).unwrap().remove(0).1.unwrap().members;
        Vec::from_iter(members.into_iter().filter_map(|member| member.group_instance_id))
    };
    // The first member stays registered but does not rejoin, so the coordinator holds the JoinGroup of the second.
    let first = subscribed("first");
    settle(&[&first], &partitions(&name, 1), 1);
    first.close(TIMEOUT);
    let second = subscribed("second");
    wait_until("the second member is registered", || {
        drop(second.poll(POLL).unwrap());
        instances().len() == 2
    });
    second.close_and_leave(TIMEOUT);
    assert!(!instances().contains(&"second".to_owned()));
}

#[test]
fn a_surplus_member_is_idle() {
    let name = topic("surplus", 2);
    let group = fresh("group");
    let members: Vec<BlockingConsumer> = (0..3).map(|_| member(&group, AssignorChoice::Range)).collect();
    members.iter().for_each(|member| member.subscribe(&[&name]).unwrap());
    settle(&members.iter().collect::<Vec<_>>(), &partitions(&name, 2), 1);
}

#[test]
fn records_are_read_once_by_a_group_and_again_by_another() {
    let name = topic("again", 3);
    fill(&name, 3, 100);
    for _ in 0..2 {
        let group = fresh("group");
        let members = [
            member(&group, AssignorChoice::CooperativeSticky),
            member(&group, AssignorChoice::CooperativeSticky),
        ];
        members.iter().for_each(|member| member.subscribe(&[&name]).unwrap());
        let mut received = Received::new();
        wait_until("all records are read", || {
            for member in &members {
                poll_into(member, &mut received);
            }
            received.values().map(Vec::len).sum::<usize>() >= 300
        });
        for partition in 0..3 {
            assert_eq!(received[&partition], numbers(100));
        }
    }
}

#[test]
fn a_member_that_dies_loses_its_partitions_to_the_others() {
    let name = topic("dies", 4);
    let group = fresh("group");
    let survivor = member(&group, AssignorChoice::Range);
    survivor.subscribe(&[&name]).unwrap();
    let victim = member(&group, AssignorChoice::Range);
    victim.subscribe(&[&name]).unwrap();
    settle(&[&survivor, &victim], &partitions(&name, 4), 2);
    // Dropped without closing: the coordinator hears nothing and the session runs out.
    drop(victim);
    settle(&[&survivor], &partitions(&name, 4), 4);
}

#[test]
fn exceeding_max_poll_interval_calls_on_lost() {
    let name = topic("absent", 2);
    let group = fresh("group");
    let events = Arc::new(Events::default());
    let sleepy = consumer(|config| {
        config.group_id = Some(group.clone());
        config.max_poll_interval = Duration::from_secs(1);
        config.heartbeat_interval = Duration::from_millis(200);
    });
    sleepy.subscribe_with(&[&name], Arc::clone(&events) as Arc<dyn RebalanceListener>).unwrap();
    settle(&[&sleepy], &partitions(&name, 2), 2);
    let other = member(&group, AssignorChoice::Range);
    other.subscribe(&[&name]).unwrap();
    settle(&[&other], &partitions(&name, 2), 2);
    other.close(TIMEOUT);
    settle(&[&sleepy], &partitions(&name, 2), 2);
    assert_eq!(*events.lost.lock().unwrap(), 2);
}

#[derive(Default)]
struct Events {
    assigned: Mutex<usize>,
    revoked: Mutex<usize>,
    lost: Mutex<usize>,
}

impl RebalanceListener for Events {
    fn on_assigned(&self, _consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        *self.assigned.lock().unwrap() += partitions.len();
    }

    fn on_revoked(&self, _consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        *self.revoked.lock().unwrap() += partitions.len();
    }

    fn on_lost(&self, _consumer: &BlockingConsumer, partitions: &[TopicPartition]) {
        *self.lost.lock().unwrap() += partitions.len();
    }
}

#[test]
fn cooperative_members_revoke_only_reassigned_partitions() {
    let name = topic("moves", 4);
    let group = fresh("group");
    let events = Arc::new(Events::default());
    let one = member(&group, AssignorChoice::CooperativeSticky);
    one.subscribe_with(&[&name], Arc::clone(&events) as Arc<dyn RebalanceListener>).unwrap();
    settle(&[&one], &partitions(&name, 4), 4);
    let two = member(&group, AssignorChoice::CooperativeSticky);
    two.subscribe(&[&name]).unwrap();
    settle(&[&one, &two], &partitions(&name, 4), 2);
    assert_eq!((*events.assigned.lock().unwrap(), *events.revoked.lock().unwrap()), (4, 2));
    assert_eq!(*events.lost.lock().unwrap(), 0);
}

#[test]
fn added_partitions_are_noticed_and_assigned() {
    let name = topic("added", 2);
    let group = fresh("group");
    let members = [member(&group, AssignorChoice::Range), member(&group, AssignorChoice::Range)];
    members.iter().for_each(|member| member.subscribe(&[&name]).unwrap());
    let all: Vec<&BlockingConsumer> = members.iter().collect();
    settle(&all, &partitions(&name, 2), 1);
    let more = NewPartitions { total: 4, assignments: Vec::new() };
    admin().create_partitions(&[(&name, more)]).unwrap()[0].1.as_ref().unwrap();
    settle(&all, &partitions(&name, 4), 2);
}

#[test]
fn a_static_member_restarts_without_a_rebalance() {
    let name = topic("static", 4);
    let group = fresh("group");
    let named = |instance: &str| {
        consumer(|config| {
            config.group_id = Some(group.clone());
            config.group_instance_id = Some(instance.to_owned());
            config.assignors = vec![AssignorChoice::Range];
        })
    };
    let events = Arc::new(Events::default());
    let one = named("one");
    one.subscribe_with(&[&name], Arc::clone(&events) as Arc<dyn RebalanceListener>).unwrap();
    let two = named("two");
    two.subscribe(&[&name]).unwrap();
    settle(&[&one, &two], &partitions(&name, 4), 2);
    let revoked = *events.revoked.lock().unwrap();
    let generation = one.group_metadata().unwrap().generation_id;
    let had = two.assignment();
    two.close(TIMEOUT);
    let two = named("two");
    two.subscribe(&[&name]).unwrap();
    settle(&[&one, &two], &partitions(&name, 4), 2);
    assert_eq!(two.assignment(), had);
    assert_eq!(one.group_metadata().unwrap().generation_id, generation);
    assert_eq!(*events.revoked.lock().unwrap(), revoked);
}

#[test]
fn a_static_member_that_restarts_with_more_topics_gets_them() {
    let names = [topic("static-first", 2), topic("static-second", 2)];
    let group = fresh("group");
    for count in [1, 2] {
        let member = consumer(|config| {
            config.group_id = Some(group.clone());
            config.group_instance_id = Some("only".to_owned());
        });
        let topics: Vec<&str> = names[..count].iter().map(String::as_str).collect();
        member.subscribe(&topics).unwrap();
        tidemill_testkit::wait_until("the assignment of all partitions", || {
            member.poll(Duration::from_millis(20)).unwrap();
            member.assignment().len() == 2 * count
        });
        member.close(TIMEOUT);
    }
}

#[test]
fn removing_a_static_member_needs_its_member_id() {
    let name = topic("static-removed", 1);
    let group = fresh("group");
    let member = consumer(|config| {
        config.group_id = Some(group.clone());
        config.group_instance_id = Some("only".to_owned());
    });
    member.subscribe(&[&name]).unwrap();
    settle(&[&member], &partitions(&name, 1), 1);
    let joined = member.group_metadata().unwrap();
    member.close(TIMEOUT);
    let member_count = || admin().describe_groups(&[&group]).unwrap().remove(0).1.unwrap().members.len();

    let never_joined = ConsumerGroupMetadata { member_id: String::new(), ..joined.clone() };
    assert!(admin().remove_static_member(&never_joined, TIMEOUT).is_err());
    assert_eq!(member_count(), 1);
    admin().remove_static_member(&joined, TIMEOUT).unwrap();
    assert_eq!(member_count(), 0);
}

#[test]
fn pattern_subscription_matches_existing_and_new_topics() {
    let prefix = fresh("pattern");
    let create = |suffix: &str| {
        let name = format!("{prefix}.{suffix}");
        drop(admin().create_topics(vec![NewTopic::new(&name, 1)]).unwrap());
        name
    };
    let first = create("a");
    let other = create("b-not");
    let consumer = member(&fresh("group"), AssignorChoice::Range);
    consumer.subscribe_pattern(&format!("{prefix}\\.[a-c]")).unwrap();
    settle(&[&consumer], &partitions(&first, 1), 1);
    let second = create("c");
    settle(&[&consumer], &[partitions(&first, 1), partitions(&second, 1)].concat(), 2);
    assert!(!consumer.subscription().contains(other.as_str()));
}

#[test]
fn a_commit_skips_a_deleted_topic_of_a_pattern_subscription() {
    let prefix = fresh("gone");
    let left = topic(&prefix, 1);
    let gone = topic(&prefix, 1);
    let both = [partitions(&left, 1), partitions(&gone, 1)].concat();
    let consumer = member(&fresh("group"), AssignorChoice::Range);
    consumer.subscribe_pattern(&format!("{prefix}.*")).unwrap();
    settle(&[&consumer], &both, 2);
    admin().delete_topics(&[&gone]).unwrap().remove(0).1.unwrap();
    let offsets = both.iter().map(|partition| (partition.clone(), OffsetAndMetadata::new(0)));
    consumer.commit_sync(Some(offsets.collect())).unwrap();
    let committed = consumer.committed(&both).unwrap();
    assert!(committed.keys().eq(&partitions(&left, 1)), "{committed:?}");
}

#[test]
fn close_commits_the_polled_position_and_the_next_member_resumes_there() {
    let name = topic("commits", 1);
    let group = fresh("group");
    fill(&name, 1, 100);
    let first = member(&group, AssignorChoice::Range);
    first.subscribe(&[&name]).unwrap();
    read(&first, 100);
    first.close(TIMEOUT);
    fill(&name, 1, 3);
    let second = member(&group, AssignorChoice::Range);
    second.subscribe(&[&name]).unwrap();
    assert_eq!(read(&second, 3)[&0], numbers(3));
    let (sender, receiver) = std::sync::mpsc::sync_channel(1);
    second.commit_async(None, move |result| sender.send(result.is_ok()).unwrap());
    assert!(receiver.recv_timeout(TIMEOUT).unwrap());
    let committed = second.committed(&partitions(&name, 1)).unwrap();
    assert_eq!(committed[&TopicPartition::new(name.as_str(), 0)].offset, 103);
}

#[test]
fn a_non_member_cannot_commit_to_an_active_group() {
    let name = topic("fenced", 1);
    let group = fresh("group");
    let consumer = member(&group, AssignorChoice::Range);
    consumer.subscribe(&[&name]).unwrap();
    settle(&[&consumer], &partitions(&name, 1), 1);
    let partition = TopicPartition::new(name.as_str(), 0);
    let offsets = BTreeMap::from([(partition, OffsetAndMetadata::new(0))]);
    consumer.commit_sync(Some(offsets.clone())).unwrap();
    let outsider = crate::cluster::consumer(|config| config.group_id = Some(group));
    let refused = outsider.commit_sync(Some(offsets)).unwrap_err();
    assert!(matches!(refused, CommitError::Fenced { .. }), "{refused}");
    drop(consumer.poll(POLL).unwrap());
}

#[test]
fn consumers_with_shared_connections_read_and_commit_independently() {
    let name = topic("shared", 2);
    fill(&name, 2, 500);
    let shared = SharedConnections::default();
    let sharing = || {
        consumer(|config| {
            config.group_id = Some(fresh("group"));
            config.enable_auto_commit = false;
            config.connection.shared = Some(shared.clone());
        })
    };
    let consumers: Vec<BlockingConsumer> = (0..8).map(|_| sharing()).collect();
    consumers.iter().for_each(|consumer| consumer.subscribe(&[&name]).unwrap());
    for count in [500, 3] {
        for consumer in &consumers {
            let received = read(consumer, 2 * count as usize);
            assert_eq!((&received[&0], &received[&1]), (&numbers(count), &numbers(count)));
        }
        fill(&name, 2, 3);
    }
    consumers[0].commit_sync(None).unwrap();
    let committed = |consumer: &BlockingConsumer| consumer.committed(&partitions(&name, 2)).unwrap().len();
    assert_eq!((committed(&consumers[0]), committed(&consumers[1])), (2, 0));
}
