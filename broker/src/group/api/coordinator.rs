//! The interface through which the group APIs reach the coordinator shards.

use std::future::Future;

use tidemill_protocol::ErrorCode;

use crate::group::coordinator::GroupRequest;
use crate::group::turn::Reply;

/// Routes group requests to their shards.
///
/// An error means that no shard handled the request: COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE,
/// NOT_COORDINATOR, or an error from [`crate::group::coordinator::GroupShard::handle`]. The reply variant
/// always matches the request.
pub trait Coordinator: Sync {
    /// Sends a request to the shard of `group_id` and returns the reply once it is durable.
    fn ask(
        &self,
        group_id: &str,
        request: GroupRequest,
    ) -> impl Future<Output = Result<Reply, ErrorCode>> + Send;

    /// Sends a request to every shard.
    fn ask_all(&self, request: GroupRequest) -> impl Future<Output = Vec<Result<Reply, ErrorCode>>> + Send;
}
