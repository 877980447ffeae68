//! The shard that the service runs: a `GroupShard` that also takes the requests of the consumer protocol. They are not
//! variants of `GroupRequest`, because programs match that enum exhaustively.

use std::sync::Arc;
use std::time::Duration;

use tidemill_environment::{Now, Random};
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::consumer_group_describe::DescribedGroup;
use tidemill_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatResponse;
use tidemill_protocol::records::RecordBatch;

use crate::catalog::image::MetadataImage;
use crate::config::broker_config::GroupCoordinatorConfig;
use crate::config::consumer_groups::ConsumerGroupConfig;
use crate::coordinator_shard::shard::Shard;
use crate::coordinator_shard::step::{Output, ProducerCheck};
use crate::group::consumer_group::Heartbeat;
use crate::group::coordinator::{GroupRequest, GroupShard, RequestInputs};
use crate::group::turn::{self, LogEntry, Reply, ReplyToken};

pub(crate) struct ServedShard(GroupShard);

#[derive(Clone)]
pub(crate) struct ServedConfig {
    pub(super) common: GroupCoordinatorConfig,
    pub(super) consumer: ConsumerGroupConfig,
}

#[derive(Clone)]
pub(crate) enum ServedRequest {
    Common(GroupRequest),
    /// A JoinGroup, SyncGroup or Heartbeat request, with the topics that a consumer group may assign to its sender.
    ClassicMember {
        request: GroupRequest,
        image: Arc<MetadataImage>,
    },
    Heartbeat(Box<Heartbeat>),
    Describe {
        group_id: String,
    },
}

pub(crate) enum ServedReply {
    Common(Reply),
    Heartbeat(ConsumerGroupHeartbeatResponse),
    Describe(DescribedGroup),
}

impl ServedReply {
    pub(super) fn into_common(self) -> Reply {
        let Self::Common(reply) = self else { unreachable!("the reply matches the request") };
        reply
    }
}

fn served(output: turn::Output) -> Output<ServedReply, LogEntry> {
    let replies =
        output.replies.into_iter().map(|(token, reply)| (token, ServedReply::Common(reply))).collect();
    Output { records: output.records, replies }
}

impl Shard for ServedShard {
    type Config = ServedConfig;
    type Request = ServedRequest;
    type Reply = ServedReply;
    type Entry = LogEntry;
    const NAME: &'static str = GroupShard::NAME;

    fn new(config: ServedConfig) -> Self {
        Self(GroupShard::with_consumer_config(config.common, config.consumer))
    }

    fn replay(&mut self, batch: &RecordBatch) -> Result<(), String> {
        Shard::replay(&mut self.0, batch)
    }

    fn note_end_offset(&mut self, end_offset: i64) {
        self.0.note_end_offset(end_offset);
    }

    fn producer_check(request: &ServedRequest) -> Option<ProducerCheck> {
        let ServedRequest::Common(request) = request else { return None };
        GroupShard::producer_check(request)
    }

    fn finish_loading(&mut self, now: Now) -> Output<ServedReply, LogEntry> {
        served(self.0.finish_loading(now))
    }

    fn handle(
        &mut self,
        now: Now,
        random: &mut dyn Random,
        request: ServedRequest,
        token: ReplyToken,
    ) -> Result<Output<ServedReply, LogEntry>, ErrorCode> {
        let (mut output, reply) = match request {
            ServedRequest::Common(request) => return self.0.handle(now, random, request, token).map(served),
            ServedRequest::ClassicMember { request, image } => {
                return self
                    .0
                    .handle_with(RequestInputs { now, random, image: &image }, request, token)
                    .map(served);
            }
            ServedRequest::Heartbeat(heartbeat) => {
                let (output, response) = self.0.consumer_heartbeat(now, &heartbeat);
                (served(output), ServedReply::Heartbeat(response))
            }
            ServedRequest::Describe { group_id } => {
                (Output::default(), ServedReply::Describe(self.0.describe_consumer_group(&group_id)?))
            }
        };
        output.replies.push((token, reply));
        Ok(output)
    }

    fn next_deadline(&self) -> Option<Duration> {
        self.0.next_deadline()
    }

    fn on_time(&mut self, now: Now) -> Output<ServedReply, LogEntry> {
        served(self.0.on_time(now))
    }

    fn on_topics_deleted(&mut self, now: Now, topics: &[String]) -> Output<ServedReply, LogEntry> {
        served(self.0.on_topics_deleted(now, topics))
    }

    fn into_parked(self) -> Vec<ReplyToken> {
        self.0.into_parked()
    }

    fn entry_count(&self) -> usize {
        self.0.entry_count()
    }
}
