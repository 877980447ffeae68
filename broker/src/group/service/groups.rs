//! The group coordinator service: starts the shards and routes requests to them.

use std::future::Future;
use std::sync::Arc;
#[cfg(test)]
use std::time::Duration;

use tidemill_environment::{Clock, Random};
use tidemill_protocol::ErrorCode;

use crate::config::broker_config::GroupCoordinatorConfig;
use crate::coordinator_shard::partitioning::partition_of;
use crate::coordinator_shard::shard_log::ShardLog;
use crate::coordinator_shard::shards::Shards;
use crate::group::api::coordinator::Coordinator;
use crate::group::coordinator::{GroupRequest, GroupShard};
use crate::group::turn::{OffsetsMarker, Reply};

/// The group coordinator of a broker.
///
/// It has no shards, and therefore no groups, until `__consumer_offsets` exists.
pub struct GroupService {
    shards: Shards<GroupShard>,
}

impl GroupService {
    /// Creates a coordinator with no shards.
    #[must_use]
    pub fn new(config: GroupCoordinatorConfig, clock: Arc<dyn Clock>) -> Self {
        Self { shards: Shards::new(config, clock) }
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

    pub(crate) fn shards(&self) -> &Shards<GroupShard> {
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
        match self.shards.ask_at(index, GroupRequest::EndTransaction(marker)).await? {
            Reply::TransactionEnded => Ok(()),
            other => unreachable!("unexpected reply to a transaction marker: {other:?}"),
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
    fn ask(
        &self,
        group_id: &str,
        request: GroupRequest,
    ) -> impl Future<Output = Result<Reply, ErrorCode>> + Send {
        self.shards.ask(group_id, request)
    }

    fn ask_all(&self, request: GroupRequest) -> impl Future<Output = Vec<Result<Reply, ErrorCode>>> + Send {
        self.shards.ask_all(request)
    }
}
