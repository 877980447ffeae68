//! The member's handling of JoinGroup, SyncGroup and Heartbeat responses.

use std::time::Duration;

use bytes::Bytes;
use tidemill_protocol::ErrorCode;

use super::membership::{CompletedJoin, MemberError, MemberGeneration, MemberPhase, Membership, OwnerWork};

impl Membership {
    /// Handles the response to JoinGroup `number`.
    pub(super) fn on_join(&mut self, number: u64, answer: Result<CompletedJoin, MemberError>, now: Duration) {
        if number != self.number || self.phase != MemberPhase::Joining {
            return;
        }
        match answer {
            Ok(joined) => {
                self.failures = 0;
                self.last_beat = now;
                self.confirmed = now;
                self.leading = joined.is_leader;
                self.identity =
                    MemberGeneration { generation: joined.generation, member_id: joined.member_id };
                self.joined_as = self.identity.clone();
                self.protocol.clone_from(&joined.protocol);
                self.assignments.clear();
                self.unassigned_members = None;
                if joined.is_leader && !joined.skip_assignment {
                    self.phase = MemberPhase::Leading;
                    self.number += 1;
                    let protocol = joined.protocol;
                    let members = joined.members;
                    self.work = Some(OwnerWork::Assign { number: self.number, protocol, members });
                } else {
                    self.unassigned_members = joined.is_leader.then_some(joined.members);
                    self.sync();
                }
            }
            Err(MemberError::Code { code: ErrorCode::MemberIdRequired, member_id: Some(member_id) }) => {
                self.identity.member_id = member_id;
                self.phase = MemberPhase::Preparing;
            }
            Err(error) => self.on_error(&error, now),
        }
    }

    /// Handles the response to SyncGroup `number`.
    pub(super) fn on_sync(&mut self, number: u64, answer: Result<Bytes, MemberError>, now: Duration) {
        if number != self.number || self.phase != MemberPhase::Syncing {
            return;
        }
        match answer {
            Ok(assignment) => {
                self.phase = MemberPhase::Adopting;
                self.number += 1;
                self.work = Some(OwnerWork::Adopt { number: self.number, assignment });
            }
            Err(error) => self.on_error(&error, now),
        }
    }

    /// Handles the response to heartbeat `number`.
    pub(super) fn on_heartbeat(&mut self, number: u64, answer: Result<(), MemberError>, now: Duration) {
        if self.heartbeat != Some(number) {
            return;
        }
        self.heartbeat = None;
        match answer {
            // The session was renewed no earlier than when the heartbeat was sent.
            Ok(()) => self.confirmed = self.last_beat,
            Err(MemberError::Code { code: ErrorCode::RebalanceInProgress, .. }) => self.request_rejoin(),
            // Retry soon, because the session may be about to expire.
            Err(MemberError::Unreachable) => {
                let early = self.settings.heartbeat_interval.saturating_sub(self.settings.backoff.first);
                self.last_beat = now.saturating_sub(early);
            }
            Err(error) => self.on_error(&error, now),
        }
    }

    fn on_error(&mut self, error: &MemberError, now: Duration) {
        let code = match error {
            MemberError::Unreachable => {
                self.back_off(now);
                return self.prepare();
            }
            MemberError::Code { code, .. } => *code,
        };
        tracing::debug!(error = code.name(), "the coordinator returned an error");
        match code {
            ErrorCode::UnknownMemberId => {
                self.identity = MemberGeneration { generation: -1, member_id: String::new() };
                self.prepare();
            }
            ErrorCode::IllegalGeneration => {
                self.identity.generation = -1;
                self.prepare();
            }
            ErrorCode::RebalanceInProgress => self.prepare(),
            _ if code.is_retriable() => {
                // For a heartbeat, nothing is needed: membership survives a coordinator move.
                if matches!(self.phase, MemberPhase::Joining | MemberPhase::Syncing) {
                    self.back_off(now);
                    self.prepare();
                }
            }
            code => {
                self.abandon();
                self.phase = MemberPhase::Failed(code);
            }
        }
    }

    pub(super) fn back_off(&mut self, now: Duration) {
        self.failures = self.failures.saturating_add(1);
        self.not_before = now + self.settings.backoff.delay(self.failures, &mut self.random);
    }
}
