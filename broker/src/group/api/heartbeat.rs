//! Heartbeat. Succeeds while the shard is loading, so that members do not look up the coordinator again.

use std::ops::RangeInclusive;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};

use super::coordinator::Coordinator;
use crate::group::coordinator::GroupRequest;
use crate::group::turn::Reply;

/// The supported API versions.
pub const VERSIONS: RangeInclusive<i16> = 0..=4;

/// Handles a request.
pub async fn handle(groups: &impl Coordinator, request: HeartbeatRequest) -> HeartbeatResponse {
    let group_id = request.group_id.clone();
    match groups.ask(&group_id, GroupRequest::Heartbeat(request)).await {
        Ok(Reply::Heartbeat(response)) => response,
        Ok(other) => unreachable!("unexpected reply to heartbeat: {other:?}"),
        Err(ErrorCode::CoordinatorLoadInProgress) => HeartbeatResponse::default(),
        Err(error) => HeartbeatResponse { error_code: error.code(), ..HeartbeatResponse::default() },
    }
}
