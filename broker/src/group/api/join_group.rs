//! JoinGroup. The response is delayed until the group's next generation forms, which may take minutes.

use std::ops::RangeInclusive;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};

use super::coordinator::Coordinator;
use crate::group::coordinator::GroupRequest;
use crate::group::turn::Reply;

/// The supported API versions.
pub const VERSIONS: RangeInclusive<i16> = 0..=9;
/// First version whose response may have no protocol.
const NULL_PROTOCOL_SINCE: i16 = 7;

/// The client that sent a request, as shown by DescribeGroups.
#[derive(Debug, Clone)]
pub struct ClientIdentity {
    /// The client id of the request header.
    pub client_id: String,
    /// The client's address with a slash before it, as Java prints it.
    pub host: String,
}

/// Handles a request.
pub async fn handle(
    groups: &impl Coordinator,
    request: JoinGroupRequest,
    version: i16,
    client: ClientIdentity,
) -> JoinGroupResponse {
    let group_id = request.group_id.clone();
    let member_id = request.member_id.clone();
    let ClientIdentity { client_id, host: client_host } = client;
    let mut response =
        match groups.ask(&group_id, GroupRequest::Join { request, version, client_id, client_host }).await {
            Ok(Reply::Join(response)) => response,
            Ok(other) => unreachable!("unexpected reply to join: {other:?}"),
            Err(error) => refusal(member_id, error),
        };
    if version < NULL_PROTOCOL_SINCE {
        response.protocol_name.get_or_insert_default();
    }
    response
}

fn refusal(member_id: String, error: ErrorCode) -> JoinGroupResponse {
    JoinGroupResponse {
        error_code: error.code(),
        member_id,
        protocol_name: None,
        ..JoinGroupResponse::default()
    }
}
