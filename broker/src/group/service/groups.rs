//! The group coordinator service: starts the shards and routes requests to them.

use std::sync::Arc;
#[cfg(test)]
use std::time::Duration;

use tidemill_environment::{Clock, Random};
use tidemill_protocol::ErrorCode;

use super::served_shard::{ServedConfig, ServedReply, ServedRequest, ServedShard};
use crate::catalog::image::MetadataImage;
use crate::config::broker_config::GroupCoordinatorConfig;
use crate::config::consumer_groups::ConsumerGroupConfig;
use crate::coordinator_shard::partitioning::partition_of;
use crate::coordinator_shard::shard_log::ShardLog;
use crate::coordinator_shard::shards::Shards;
use crate::group::api::coordinator::Coordinator;
use crate::group::consumer_group::Heartbeat;
use crate::group::coordinator::GroupRequest;
use crate::group::turn::{OffsetsMarker, Reply};
use tidemill_protocol::messages::consumer_group_describe::DescribedGroup;
use tidemill_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatResponse;

/// The group coordinator of a broker.
///
/// It has no shards, and therefore no groups, until `__consumer_offsets` exists.
pub struct GroupService {
    shards: Shards<ServedShard>,
}

impl GroupService {
    /// Creates a coordinator with no shards.
    #[must_use]
    pub fn new(config: GroupCoordinatorConfig, clock: Arc<dyn Clock>) -> Self {
        Self::with_consumer_config(config, ConsumerGroupConfig::default(), clock)
    }

    pub(crate) fn with_consumer_config(
        common: GroupCoordinatorConfig,
        consumer: ConsumerGroupConfig,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self { shards: Shards::new(ServedConfig { common, consumer }, clock) }
    }

    /// Sets the backoff before reloading a shard whose log failed.
    #[cfg(test)]
    pub(super) fn with_reload_pause(self, reload_pause: Duration) -> Self {
        Self { shards: self.shards.with_reload_pause(reload_pause) }
    }

    /// Starts one shard for each partition of `__consumer_offsets`, in order of their indexes, and loads it.
    ///
    /// Does nothing if the shards are already running. Call inside the network runtime.
    pub fn start<L: ShardLog>(&self, logs: Vec<L>, random: &mut dyn Random) {
        self.shards.start(logs, random);
    }

    pub(crate) fn shards(&self) -> &Shards<ServedShard> {
        &self.shards
    }

    /// Returns whether the shards are running.
    #[must_use]
    pub fn is_started(&self) -> bool {
        self.shards.is_started()
    }

    /// Writes a transaction marker to partition `index` of `__consumer_offsets`, which commits or discards
    /// the transaction's pending offsets. Returns once the marker is durable.
    ///
    /// A duplicate marker is written again but has no effect.
    ///
    /// # Errors
    /// COORDINATOR_NOT_AVAILABLE or COORDINATOR_LOAD_IN_PROGRESS, which are retriable. INVALID_PRODUCER_EPOCH
    /// or TRANSACTION_COORDINATOR_FENCED if the log has seen a later epoch; nothing is written.
    pub async fn end_transaction(&self, index: i32, marker: OffsetsMarker) -> Result<(), ErrorCode> {
        match self
            .shards
            .ask_at(index, ServedRequest::Common(GroupRequest::EndTransaction(marker)))
            .await?
            .into_common()
        {
            Reply::TransactionEnded => Ok(()),
            other => unreachable!("unexpected reply to a transaction marker: {other:?}"),
        }
    }

    /// Sends a request as [`Coordinator::ask`] does, and gives the requests of classic members the topic metadata.
    pub(crate) async fn ask_with_image(
        &self,
        group_id: &str,
        request: GroupRequest,
        image: Arc<MetadataImage>,
    ) -> Result<Reply, ErrorCode> {
        let request = match request {
            GroupRequest::Join { .. } | GroupRequest::Sync(_) | GroupRequest::Heartbeat(_) => {
                ServedRequest::ClassicMember { request, image }
            }
            _ => ServedRequest::Common(request),
        };
        self.shards.ask(group_id, request).await.map(ServedReply::into_common)
    }

    pub(crate) async fn consumer_heartbeat(
        &self,
        heartbeat: Heartbeat,
    ) -> Result<ConsumerGroupHeartbeatResponse, ErrorCode> {
        let group_id = heartbeat.request.group_id.clone();
        match self.shards.ask(&group_id, ServedRequest::Heartbeat(Box::new(heartbeat))).await? {
            ServedReply::Heartbeat(response) => Ok(response),
            _ => unreachable!("the reply matches the request"),
        }
    }

    pub(crate) async fn describe_consumer_group(&self, group_id: &str) -> Result<DescribedGroup, ErrorCode> {
        match self.shards.ask(group_id, ServedRequest::Describe { group_id: group_id.to_owned() }).await? {
            ServedReply::Describe(group) => Ok(group),
            _ => unreachable!("the reply matches the request"),
        }
    }

    /// Returns the `__consumer_offsets` partition of a group, or `None` if the shards are not running.
    #[must_use]
    pub fn partition_of(&self, group_id: &str) -> Option<i32> {
        self.is_started().then(|| partition_of(group_id, self.shards.count()))
    }

    /// Deletes the offsets of deleted topics.
    pub async fn forget_topics(&self, topics: &[String]) {
        self.shards.forget_topics(topics).await;
    }

    /// Stops every shard and releases the logs. Pending requests fail with COORDINATOR_NOT_AVAILABLE.
    pub async fn stop(&self) {
        self.shards.stop().await;
    }
}

impl Coordinator for GroupService {
    async fn ask(&self, group_id: &str, request: GroupRequest) -> Result<Reply, ErrorCode> {
        self.shards.ask(group_id, ServedRequest::Common(request)).await.map(ServedReply::into_common)
    }

    async fn ask_all(&self, request: GroupRequest) -> Vec<Result<Reply, ErrorCode>> {
        let replies = self.shards.ask_all(ServedRequest::Common(request)).await;
        replies.into_iter().map(|reply| reply.map(ServedReply::into_common)).collect()
    }
}
