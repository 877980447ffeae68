//! LeaveGroup, with which a classic member leaves and an administrator removes members of either protocol.

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::leave_group::{
    LeaveGroupRequest, LeaveGroupResponse, MemberIdentity, MemberResponse,
};

use super::group::ConsumerGroup;
use crate::group::classic_group::UNKNOWN_MEMBER_ID;
use crate::group::turn::Turn;

impl ConsumerGroup {
    /// Removes the members that a LeaveGroup request names.
    pub(in crate::group) fn leave(
        &mut self,
        turn: &mut Turn<'_>,
        request: &LeaveGroupRequest,
    ) -> LeaveGroupResponse {
        let mut response = LeaveGroupResponse::default();
        for identity in &request.members {
            let leaving_id = self.leaving_member(identity);
            if let Ok(member_id) = &leaving_id {
                tracing::info!(group_id = %self.id, member_id, "a member left");
                self.remove_member(turn, member_id);
            }
            response.members.push(MemberResponse {
                member_id: identity.member_id.clone(),
                group_instance_id: identity.group_instance_id.clone(),
                error_code: leaving_id.err().unwrap_or(ErrorCode::None).code(),
            });
        }
        response
    }

    fn leaving_member(&self, identity: &MemberIdentity) -> Result<String, ErrorCode> {
        let instance_id = identity.group_instance_id.as_deref();
        if identity.member_id == UNKNOWN_MEMBER_ID {
            // Admin clients remove a static member by instance id only.
            let (member_id, _) = self.instance_holder(instance_id).ok_or(ErrorCode::UnknownMemberId)?;
            return Ok(member_id.clone());
        }
        self.identified_member(&identity.member_id, instance_id)?;
        Ok(identity.member_id.clone())
    }
}
