//! A shard with its log and its topics, and a client of the consumer protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tidemill_access::{Identity, Permissions};
use tidemill_environment::{Now, SeededRandom};
use tidemill_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest as Request, ConsumerGroupHeartbeatRequestTopicPartitions as Reported,
    ConsumerGroupHeartbeatResponse as Response,
};
use tidemill_protocol::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use tidemill_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use tidemill_protocol::{ErrorCode, Uuid};

use crate::BrokerConfig;
use crate::catalog::change::{Change, TopicId};
use crate::catalog::image::MetadataImage;
use crate::config::consumer_groups::ConsumerGroupConfig;
use crate::config::layers::BrokerLayers;
use crate::group::consumer_group::Heartbeat;
use crate::group::consumer_group::member::{Partitions, by_topic};
use crate::group::coordinator::{GroupRequest, GroupShard, RequestInputs};
use crate::group::turn::{LogEntry, Output, Reply, ReplyToken};

pub(super) const GROUP: &str = "group";

pub(super) fn topic_id(name: &str) -> Uuid {
    Uuid([name.as_bytes()[0]; 16])
}

/// A coordinator with its log, and the topic `a` with six partitions.
pub(super) struct Coordinator {
    pub(super) shard: GroupShard,
    pub(super) log: Vec<LogEntry>,
    pub(super) image: Arc<MetadataImage>,
    config: BrokerConfig,
    now_ms: i64,
    random: SeededRandom,
    /// The requests that a client waits for, each with its reply once that is sent.
    pub(super) inbox: BTreeMap<ReplyToken, Option<Reply>>,
    next_token: u64,
}

/// A client that sends every field with every heartbeat.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) request: Request,
    pub(super) owned: Partitions,
}

impl Coordinator {
    pub(super) fn new() -> Self {
        Self::with(&[])
    }

    pub(super) fn with(settings: &[(&str, &str)]) -> Self {
        let settings = settings.iter().chain(&[("group.initial.rebalance.delay.ms", "0")]);
        let properties = settings.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let config = BrokerConfig::from_properties(properties).unwrap();
        let mut coordinator = Self {
            shard: GroupShard::new(config.groups),
            log: Vec::new(),
            image: Arc::default(),
            config,
            now_ms: 0,
            random: SeededRandom::new(1),
            inbox: BTreeMap::new(),
            next_token: 0,
        };
        coordinator.add_partitions("a", 6);
        coordinator.load();
        coordinator
    }

    pub(super) fn add_partitions(&mut self, name: &str, count: i32) {
        let topic = TopicId(topic_id(name));
        let known = self.image.topic(name).map(|topic| topic.partition_count());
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
    pub(super) fn reload(&mut self) {
        let before = self.shard.describe_consumer_group(GROUP);
        let mut keys = BTreeSet::new();
        self.log.reverse();
        self.log.retain(|entry| matches!(entry, LogEntry::Record(record) if keys.insert(record.key.clone())));
        self.log.reverse();
        self.load();
        assert_eq!(self.shard.describe_consumer_group(GROUP), before);
    }

    /// Loads a new shard from the log. The clients lose their connections.
    pub(super) fn load(&mut self) {
        let consumer_config = ConsumerGroupConfig::new(BrokerLayers::of_static(&self.config.fixed)).unwrap();
        self.shard = GroupShard::with_consumer_config(self.config.groups, consumer_config);
        (0..).zip(&self.log).for_each(|(offset, entry)| self.shard.replay(offset, entry.clone()).unwrap());
        self.inbox.clear();
        let output = self.shard.finish_loading(Now::at_ms(self.now_ms));
        self.take(output);
    }

    fn take(&mut self, output: Output) {
        self.log.extend(output.records);
        for (token, reply) in output.replies {
            let earlier = self.inbox.insert(token, Some(reply));
            assert!(matches!(earlier, Some(None)), "{token:?} got two replies");
        }
    }

    pub(super) fn wait(&mut self, time: Duration) {
        self.now_ms += i64::try_from(time.as_millis()).unwrap();
        let output = self.shard.on_time(Now::at_ms(self.now_ms));
        self.take(output);
    }

    /// Returns the group's type in ListGroups.
    pub(super) fn group_type(&mut self) -> Option<String> {
        let Reply::List(mut groups) = self.ask(GroupRequest::List { states: Vec::new(), types: Vec::new() })
        else {
            panic!()
        };
        assert!(groups.len() <= 1, "{groups:?}");
        groups.pop().map(|group| group.group_type)
    }

    pub(super) fn send(&mut self, client: &Client) -> Response {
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
        self.take(output);
        response
    }

    /// Sends a heartbeat and lets the client follow the response. After an error, the client rejoins.
    pub(super) fn beat(&mut self, client: &mut Client) -> ErrorCode {
        let response = self.send(client);
        let topics = response.assignment.unwrap_or_default().topic_partitions;
        client.owned = topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)))
            .collect();
        client.request.member_epoch = response.member_epoch.max(0);
        ErrorCode::from_code(response.error_code)
    }

    pub(super) fn settle(&mut self, clients: &mut [Client]) -> Vec<usize> {
        for _ in 0..5 {
            clients.iter_mut().for_each(|client| _ = self.beat(client));
        }
        assert_eq!(self.shard.describe_consumer_group(GROUP).unwrap().group_state, "Stable");
        clients.iter().map(|client| client.owned.len()).collect()
    }

    /// Sends a request whose reply may come later.
    pub(super) fn submit(&mut self, request: GroupRequest) -> ReplyToken {
        self.next_token += 1;
        let token = ReplyToken(self.next_token);
        self.inbox.insert(token, None);
        let inputs =
            RequestInputs { now: Now::at_ms(self.now_ms), random: &mut self.random, image: &self.image };
        let output = self.shard.handle_with(inputs, request, token).unwrap();
        self.take(output);
        token
    }

    pub(super) fn ask(&mut self, request: GroupRequest) -> Reply {
        let token = self.submit(request);
        self.inbox.remove(&token).flatten().expect("the reply is immediate")
    }

    pub(super) fn commit(&mut self, client: &Client, partition_index: i32) -> ErrorCode {
        self.commit_as(&client.request.member_id, client.request.member_epoch, partition_index)
    }

    pub(super) fn commit_as(&mut self, member_id: &str, epoch: i32, partition_index: i32) -> ErrorCode {
        let partitions =
            vec![OffsetCommitRequestPartition { partition_index, committed_offset: 7, ..Default::default() }];
        let request = OffsetCommitRequest {
            group_id: GROUP.to_owned(),
            member_id: member_id.to_owned(),
            generation_id_or_member_epoch: epoch,
            topics: vec![OffsetCommitRequestTopic { name: "a".to_owned(), partitions, ..Default::default() }],
            ..Default::default()
        };
        let Reply::OffsetCommit(response) = self.ask(GroupRequest::CommitOffsets { request, version: 9 })
        else {
            panic!()
        };
        ErrorCode::from_code(response.topics[0].partitions[0].error_code)
    }

    /// Sends a LeaveGroup request for one member.
    pub(super) fn remove(&mut self, member_id: &str, instance_id: Option<&str>) -> ErrorCode {
        let member = MemberIdentity {
            member_id: member_id.to_owned(),
            group_instance_id: instance_id.map(str::to_owned),
            reason: None,
        };
        let request =
            LeaveGroupRequest { group_id: GROUP.to_owned(), members: vec![member], ..Default::default() };
        let Reply::Leave(response) = self.ask(GroupRequest::Leave(request)) else { panic!() };
        // The Java client finds each result by the identity that it sent.
        assert_eq!(response.members[0].member_id, member_id);
        ErrorCode::from_code(response.members[0].error_code)
    }
}

pub(super) fn client(member_id: &str) -> Client {
    let request = Request {
        group_id: GROUP.to_owned(),
        member_id: member_id.to_owned(),
        rebalance_timeout_ms: 30_000,
        subscribed_topic_names: Some(vec!["a".to_owned()]),
        ..Default::default()
    };
    Client { request, owned: Partitions::new() }
}

pub(super) fn changed(client: &Client, change: impl FnOnce(&mut Request)) -> Client {
    let mut client = client.clone();
    change(&mut client.request);
    client
}
