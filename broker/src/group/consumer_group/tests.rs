//! Tests of the consumer protocol, on a whole shard.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use tidemill_access::{Identity, Permissions};
use tidemill_environment::{Now, Random, SeededRandom};
use tidemill_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest as Request, ConsumerGroupHeartbeatRequestTopicPartitions as Reported,
    ConsumerGroupHeartbeatResponse as Response,
};
use tidemill_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use tidemill_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use tidemill_protocol::{ErrorCode, Uuid};

use super::assignor::Subscriber;
use super::member::{Partitions, by_topic};
use super::{Assignor, Heartbeat};
use crate::BrokerConfig;
use crate::catalog::change::{Change, TopicId};
use crate::catalog::image::MetadataImage;
use crate::group::coordinator::{GroupRequest, GroupShard};
use crate::group::turn::{LogEntry, Reply, ReplyToken};

const GROUP: &str = "group";

fn topic_id(name: &str) -> Uuid {
    Uuid([name.as_bytes()[0]; 16])
}

/// A coordinator with its log, and the topic `a` with six partitions.
struct Coordinator {
    shard: GroupShard,
    log: Vec<LogEntry>,
    image: Arc<MetadataImage>,
    now_ms: i64,
}

/// A client that sends every field with every heartbeat.
#[derive(Clone)]
struct Client {
    request: Request,
    owned: Partitions,
}

impl Coordinator {
    fn new() -> Self {
        let mut coordinator =
            Self { shard: Self::empty_shard(), log: Vec::new(), image: Arc::default(), now_ms: 0 };
        coordinator.add_partitions("a", 6);
        coordinator.reload();
        coordinator
    }

    fn empty_shard() -> GroupShard {
        GroupShard::new(BrokerConfig::from_properties(BTreeMap::new()).unwrap().groups)
    }

    fn add_partitions(&mut self, name: &str, count: i32) {
        let (topic, known) =
            (TopicId(topic_id(name)), self.image.topic(name).map(|topic| topic.partition_count()));
        let created = known.is_none().then(|| Change::TopicCreated { name: name.to_owned(), id: topic });
        let added = (0..count).map(|index| Change::PartitionAdded {
            topic,
            index: known.unwrap_or(0) + index,
            replicas: vec![1],
        });
        self.image =
            Arc::new(self.image.after(&created.into_iter().chain(added).collect::<Vec<_>>()).unwrap());
    }

    /// Loads a new shard from the compacted log, which must give the same group.
    fn reload(&mut self) {
        let before = self.shard.describe_consumer_group(GROUP);
        let mut keys = BTreeSet::new();
        self.log.reverse();
        self.log.retain(|entry| matches!(entry, LogEntry::Record(record) if keys.insert(record.key.clone())));
        self.log.reverse();
        self.shard = Self::empty_shard();
        (0..).zip(&self.log).for_each(|(offset, entry)| self.shard.replay(offset, entry.clone()).unwrap());
        assert_eq!(self.shard.describe_consumer_group(GROUP), before);
        self.log.extend(self.shard.finish_loading(Now::at_ms(self.now_ms)).records);
    }

    fn wait(&mut self, time: Duration) {
        self.now_ms += i64::try_from(time.as_millis()).unwrap();
        self.log.extend(self.shard.on_time(Now::at_ms(self.now_ms)).records);
    }

    fn send(&mut self, client: &Client) -> Response {
        let topics = by_topic(&client.owned)
            .into_iter()
            .map(|(topic_id, partitions)| Reported { topic_id, partitions });
        let heartbeat = Heartbeat {
            request: Request { topic_partitions: Some(topics.collect()), ..client.request.clone() },
            client_id: "client".to_owned(),
            client_host: "/127.0.0.1".to_owned(),
            image: Arc::clone(&self.image),
            permissions: Permissions::unrestricted(Identity::anonymous([127, 0, 0, 1].into())),
        };
        let (output, response) = self.shard.consumer_heartbeat(Now::at_ms(self.now_ms), &heartbeat);
        self.log.extend(output.records);
        response
    }

    /// Sends a heartbeat and lets the client follow the response. After an error, the client rejoins.
    fn beat(&mut self, client: &mut Client) -> ErrorCode {
        let response = self.send(client);
        let topics = response.assignment.unwrap_or_default().topic_partitions;
        client.owned = topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)))
            .collect();
        client.request.member_epoch = response.member_epoch.max(0);
        ErrorCode::from_code(response.error_code)
    }

    fn settle(&mut self, clients: &mut [Client]) -> Vec<usize> {
        for _ in 0..5 {
            clients.iter_mut().for_each(|client| _ = self.beat(client));
        }
        assert_eq!(self.shard.describe_consumer_group(GROUP).unwrap().group_state, "Stable");
        clients.iter().map(|client| client.owned.len()).collect()
    }

    fn ask(&mut self, request: GroupRequest) -> Option<Reply> {
        let mut output = self
            .shard
            .handle(Now::at_ms(self.now_ms), &mut SeededRandom::new(1), request, ReplyToken(0))
            .unwrap();
        self.log.append(&mut output.records);
        output.replies.pop().map(|(_, reply)| reply)
    }

    fn commit(&mut self, client: &Client, partition_index: i32) -> ErrorCode {
        let partitions =
            vec![OffsetCommitRequestPartition { partition_index, committed_offset: 7, ..Default::default() }];
        let request = OffsetCommitRequest {
            group_id: GROUP.to_owned(),
            member_id: client.request.member_id.clone(),
            generation_id_or_member_epoch: client.request.member_epoch,
            topics: vec![OffsetCommitRequestTopic { name: "a".to_owned(), partitions, ..Default::default() }],
            ..Default::default()
        };
        let Some(Reply::OffsetCommit(response)) =
            self.ask(GroupRequest::CommitOffsets { request, version: 9 })
        else {
            panic!()
        };
        ErrorCode::from_code(response.topics[0].partitions[0].error_code)
    }

    /// Returns the error of a classic JoinGroup, or `None` if it waits for the rebalance.
    fn join_classic(&mut self) -> Option<ErrorCode> {
        let request = JoinGroupRequest {
            group_id: GROUP.to_owned(),
            session_timeout_ms: 10_000,
            rebalance_timeout_ms: 10_000,
            protocol_type: "consumer".to_owned(),
            protocols: vec![JoinGroupRequestProtocol { name: "range".to_owned(), ..Default::default() }],
            ..Default::default()
        };
        let join =
            GroupRequest::Join { request, version: 3, client_id: String::new(), client_host: String::new() };
        let Reply::Join(response) = self.ask(join)? else { panic!() };
        Some(ErrorCode::from_code(response.error_code))
    }
}

fn client(member_id: &str) -> Client {
    let request = Request {
        group_id: GROUP.to_owned(),
        member_id: member_id.to_owned(),
        rebalance_timeout_ms: 30_000,
        subscribed_topic_names: Some(vec!["a".to_owned()]),
        ..Default::default()
    };
    Client { request, owned: Partitions::new() }
}

fn changed(client: &Client, change: impl FnOnce(&mut Request)) -> Client {
    let mut client = client.clone();
    change(&mut client.request);
    client
}

#[test]
fn no_partition_has_two_owners_under_lost_responses_departures_and_reloads() {
    for seed in 0..crate::simulation::scaled_seeds(200) {
        let (mut coordinator, mut random) = (Coordinator::new(), SeededRandom::new(seed));
        let mut clients = ["w", "x", "y", "z"].map(client);
        for _ in 0..120 {
            let client = &mut clients[usize::try_from(random.below(4)).unwrap()];
            match random.below(20) {
                0 => coordinator.reload(),
                1 => coordinator.add_partitions(["a", "b"][usize::from(random.below(2) == 0)], 1),
                2 => {
                    client.request.subscribed_topic_regex =
                        Some(["", "[bc]"][usize::from(random.below(2) == 0)].to_owned())
                }
                3 => {
                    client.request.server_assignor =
                        Some(["range", "uniform"][usize::from(random.below(2) == 0)].to_owned())
                }
                4 | 5 => drop(coordinator.send(client)),
                6 => {
                    client.request.member_epoch = -1;
                    coordinator.beat(client);
                }
                _ => drop(coordinator.beat(client)),
            }
            let owned: Vec<_> = clients.iter().flat_map(|client| &client.owned).collect();
            assert_eq!(owned.iter().collect::<BTreeSet<_>>().len(), owned.len(), "seed {seed}");
        }
        let wants_b =
            clients.iter().any(|client| client.request.subscribed_topic_regex.as_deref() == Some("[bc]"));
        let topics = coordinator.image.topics().filter(|topic| &*topic.name == "a" || wants_b);
        let expected: usize = topics.map(|topic| topic.partitions.len()).sum();
        assert_eq!(coordinator.settle(&mut clients).iter().sum::<usize>(), expected, "seed {seed}");
    }
}

#[test]
fn a_member_is_removed_when_its_session_or_its_time_to_revoke_ends() {
    let (mut coordinator, mut clients) = (Coordinator::new(), ["x", "y"].map(client));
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
    let (mut coordinator, mut clients, mut successor) =
        (Coordinator::new(), [instance("x"), client("y")], instance("z"));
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
    let (mut coordinator, mut clients) = (Coordinator::new(), ["x", "y"].map(client));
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
fn only_an_empty_group_changes_its_protocol_and_it_keeps_its_offsets() {
    let (mut coordinator, mut member) = (Coordinator::new(), client("x"));
    coordinator.beat(&mut member);
    coordinator.commit(&member, 0);
    assert_eq!(coordinator.join_classic(), Some(ErrorCode::InconsistentGroupProtocol));
    coordinator.wait(Duration::from_secs(45));
    assert_eq!(coordinator.join_classic(), None);
    assert_eq!(coordinator.beat(&mut client("y")), ErrorCode::GroupIdNotFound);
    coordinator.reload();
    assert_eq!(coordinator.shard.offsets().get(GROUP, "a", 0).unwrap().offset, 7);
}

#[test]
fn the_offsets_and_the_group_expire_a_week_after_the_last_member() {
    let (mut coordinator, mut member, day) =
        (Coordinator::new(), client("x"), Duration::from_secs(24 * 3600));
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
    let (mut coordinator, good) = (Coordinator::new(), client("x"));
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
    let (sizes, previous) = (BTreeMap::from([(topic_id("a"), 5), (topic_id("b"), 5)]), Partitions::new());
    let members =
        [(); 2].map(|()| Subscriber { topics: sizes.keys().copied().collect(), previous: &previous });
    let assigned = Assignor::Range.assign(&members, &sizes);
    let indexes: Vec<Vec<_>> =
        assigned.iter().map(|partitions| by_topic(partitions).into_values().collect()).collect();
    assert_eq!(indexes, [vec![vec![0, 1, 2]; 2], vec![vec![3, 4]; 2]]);
}
