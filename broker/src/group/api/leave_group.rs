//! LeaveGroup: one member in versions 0 to 2, a list of members from version 3 on (KIP-345).

use std::ops::RangeInclusive;

use tidemill_protocol::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse, MemberIdentity};

use super::coordinator::Coordinator;
use crate::group::coordinator::GroupRequest;
use crate::group::turn::Reply;

/// The supported API versions.
pub const VERSIONS: RangeInclusive<i16> = 0..=5;
/// First version that names its members in a list.
const MEMBERS_SINCE: i16 = 3;

/// Handles a request.
pub async fn handle(
    groups: &impl Coordinator,
    mut request: LeaveGroupRequest,
    version: i16,
) -> LeaveGroupResponse {
    let group_id = request.group_id.clone();
    if version < MEMBERS_SINCE {
        let member_id = std::mem::take(&mut request.member_id);
        request.members = vec![MemberIdentity { member_id, ..MemberIdentity::default() }];
    }
    let mut response = match groups.ask(&group_id, GroupRequest::Leave(request)).await {
        Ok(Reply::Leave(response)) => response,
        Ok(other) => unreachable!("unexpected reply to leave: {other:?}"),
        Err(error) => LeaveGroupResponse { error_code: error.code(), ..LeaveGroupResponse::default() },
    };
    if version < MEMBERS_SINCE
        && let Some(member) = response.members.pop()
    {
        response.error_code = member.error_code;
    }
    response
}
