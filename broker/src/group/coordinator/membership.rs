//! Routes JoinGroup, SyncGroup, Heartbeat, LeaveGroup and ConsumerGroupHeartbeat requests to their group.

use std::time::Duration;

use tidemill_environment::Random;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use tidemill_protocol::messages::leave_group::{
    LeaveGroupRequest, LeaveGroupResponse, MemberIdentity, MemberResponse,
};
use tidemill_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};

use super::shard::GroupShard;
use crate::catalog::image::MetadataImage;
use crate::group::classic_group::{ClassicGroup, Join, UNKNOWN_MEMBER_ID};
use crate::group::consumer_group::{ClassicContext, ConsumerGroup, Heartbeat, HeartbeatError};
use crate::group::turn::{Reply, ReplyToken, Turn};
use tidemill_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatResponse;

impl GroupShard {
    /// Handles a JoinGroup request. A client without a member id creates the group if it does not exist, and an empty
    /// consumer group becomes a classic group.
    pub(super) fn join(
        &mut self,
        turn: &mut Turn<'_>,
        join: &Join<'_>,
        image: &MetadataImage,
        random: &mut dyn Random,
    ) {
        let request = join.request;
        let group_id = &request.group_id;
        if let Err(error) = self.check_join(group_id, request.session_timeout_ms) {
            return join.refuse(turn, &request.member_id, error);
        }
        if let Some(group) = self.consumer_groups.get_mut(group_id).filter(|group| !group.is_empty()) {
            let context = ClassicContext { config: &self.consumer_config, image };
            return match group.classic_join(turn, context, join, random) {
                Ok(response) => turn.reply(join.token, Reply::Join(response)),
                Err(error) => join.refuse(turn, &request.member_id, error),
            };
        }
        self.join_classic(turn, join, random);
        if self.groups.get(group_id).is_some_and(|group| !group.is_vacant()) {
            self.delete_consumer_group(turn, group_id);
        }
    }

    pub(super) fn route_consumer_heartbeat(
        &mut self,
        turn: &mut Turn<'_>,
        heartbeat: &Heartbeat,
    ) -> Result<ConsumerGroupHeartbeatResponse, HeartbeatError> {
        heartbeat.check(&self.consumer_config)?;
        let group_id = &heartbeat.request.group_id;
        if heartbeat.is_joining() && !self.consumer_groups.contains_key(group_id) {
            self.upgrade(turn, heartbeat)?;
            self.consumer_groups
                .entry(group_id.clone())
                .or_insert_with(|| ConsumerGroup::new(group_id.clone()));
        }
        // A member that was removed before a downgrade rejoins after this error.
        self.consumer_groups.get_mut(group_id).ok_or(ErrorCode::UnknownMemberId)?.heartbeat(
            turn,
            &self.consumer_config,
            heartbeat,
        )
    }

    fn join_classic(&mut self, turn: &mut Turn<'_>, join: &Join<'_>, random: &mut dyn Random) {
        let request = join.request;
        if let Some(group) = self.groups.get_mut(&request.group_id) {
            group.join(turn, join, random);
            return;
        }
        if request.member_id != UNKNOWN_MEMBER_ID {
            join.refuse(turn, &request.member_id, ErrorCode::UnknownMemberId);
            return;
        }
        let mut group = ClassicGroup::new(request.group_id.clone(), turn.now.wall_ms);
        group.join(turn, join, random);
        if !group.is_vacant() {
            group.write_new_record(turn);
            self.groups.insert(request.group_id.clone(), group);
        }
    }

    fn check_join(&self, group_id: &str, session_timeout_ms: i32) -> Result<(), ErrorCode> {
        if group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        let bounds = self.config.min_session_timeout..=self.config.max_session_timeout;
        let timeout = u64::try_from(session_timeout_ms).map(Duration::from_millis);
        if timeout.is_ok_and(|timeout| bounds.contains(&timeout)) {
            Ok(())
        } else {
            Err(ErrorCode::InvalidSessionTimeout)
        }
    }

    pub(super) fn sync(
        &mut self,
        turn: &mut Turn<'_>,
        request: &SyncGroupRequest,
        image: &MetadataImage,
        token: ReplyToken,
    ) {
        let result = if let Some(group) = self.consumer_groups.get_mut(&request.group_id) {
            group.classic_sync(turn, ClassicContext { config: &self.consumer_config, image }, request)
        } else if let Some(group) = self.groups.get_mut(&request.group_id) {
            return group.sync(turn, request, token);
        } else {
            Err(missing_group(&request.group_id))
        };
        let failed = |error: ErrorCode| SyncGroupResponse { error_code: error.code(), ..Default::default() };
        turn.reply(token, Reply::Sync(result.unwrap_or_else(failed)));
    }

    /// Handles a Heartbeat request. All classic members send them, so this is where a due downgrade happens.
    pub(super) fn heartbeat(
        &mut self,
        turn: &mut Turn<'_>,
        request: &HeartbeatRequest,
        image: &MetadataImage,
        token: ReplyToken,
    ) {
        self.downgrade(turn, &request.group_id, image);
        let result = if let Some(group) = self.consumer_groups.get_mut(&request.group_id) {
            group.classic_heartbeat(turn, ClassicContext { config: &self.consumer_config, image }, request)
        } else if let Some(group) = self.groups.get_mut(&request.group_id) {
            return group.heartbeat(turn, request, token);
        } else {
            Err(missing_group(&request.group_id))
        };
        let error_code = result.err().unwrap_or(ErrorCode::None).code();
        turn.reply(token, Reply::Heartbeat(HeartbeatResponse { error_code, ..HeartbeatResponse::default() }));
    }

    pub(super) fn leave(&mut self, turn: &mut Turn<'_>, request: &LeaveGroupRequest, token: ReplyToken) {
        if let Some(group) = self.consumer_groups.get_mut(&request.group_id) {
            let response = group.leave(turn, request);
            return turn.reply(token, Reply::Leave(response));
        }
        if let Some(group) = self.groups.get_mut(&request.group_id) {
            group.leave(turn, request, token);
            return;
        }
        let mut response = LeaveGroupResponse::default();
        match missing_group(&request.group_id) {
            ErrorCode::UnknownMemberId => {
                let unknown = |member: &MemberIdentity| MemberResponse {
                    member_id: member.member_id.clone(),
                    group_instance_id: member.group_instance_id.clone(),
                    error_code: ErrorCode::UnknownMemberId.code(),
                };
                response.members = request.members.iter().map(unknown).collect();
            }
            error => response.error_code = error.code(),
        }
        turn.reply(token, Reply::Leave(response));
    }
}

/// Returns the error for a member request to a group that does not exist.
fn missing_group(group_id: &str) -> ErrorCode {
    if group_id.is_empty() { ErrorCode::InvalidGroupId } else { ErrorCode::UnknownMemberId }
}
