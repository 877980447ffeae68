//! Hands the members of a classic group over to a consumer group (KIP-848).

use bytes::Bytes;
use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::join_group::JoinGroupRequestProtocol;

use super::join::{self, Join};
use super::members::ClassicMember;
use super::persistence::whole_ms;
use super::state::ClassicGroup;
use super::sync;
use crate::group::turn::Turn;

/// The properties with which a classic member joined.
#[derive(Debug)]
pub(in crate::group) struct ClassicProfile {
    pub(in crate::group) instance_id: Option<String>,
    pub(in crate::group) client_id: String,
    pub(in crate::group) client_host: String,
    pub(in crate::group) session_timeout_ms: i32,
    pub(in crate::group) rebalance_timeout_ms: i32,
    /// In order of preference.
    pub(in crate::group) protocols: Vec<JoinGroupRequestProtocol>,
}

impl Join<'_> {
    pub(in crate::group) fn profile(&self) -> ClassicProfile {
        let update = self.update();
        ClassicProfile {
            instance_id: self.request.group_instance_id.clone(),
            client_id: self.client_id.to_owned(),
            client_host: self.client_host.to_owned(),
            session_timeout_ms: whole_ms(update.session_timeout),
            rebalance_timeout_ms: whole_ms(update.rebalance_timeout),
            protocols: update.protocols,
        }
    }
}

impl ClassicMember {
    pub(in crate::group) fn id(&self) -> &str {
        &self.member_id
    }

    /// Returns the leader's last assignment; empty if there is none, or if a rebalance has discarded it.
    pub(in crate::group) fn assignment(&self) -> &Bytes {
        &self.assignment
    }

    pub(in crate::group) fn profile(&self) -> ClassicProfile {
        ClassicProfile {
            instance_id: self.instance_id.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            session_timeout_ms: whole_ms(self.session_timeout),
            rebalance_timeout_ms: whole_ms(self.rebalance_timeout),
            protocols: self.protocols.clone(),
        }
    }
}

impl ClassicGroup {
    pub(in crate::group) fn members(&self) -> impl Iterator<Item = &ClassicMember> {
        self.members.iter()
    }

    pub(in crate::group) fn protocol_name(&self) -> Option<&str> {
        self.protocol_name.as_deref()
    }

    /// Empties the group and writes its record. Parked requests fail, so that their members rejoin.
    pub(in crate::group) fn release_members(&mut self, turn: &mut Turn<'_>) {
        for member_id in self.members.ids() {
            if let Some(token) = self.members.take_join(&member_id) {
                turn.reply(token, join::refusal(&member_id, ErrorCode::RebalanceInProgress));
            }
            if let Some(token) = self.members.take_sync(&member_id) {
                turn.reply(token, sync::refusal(ErrorCode::RebalanceInProgress));
            }
        }
        for member_id in self.members.ids().iter().chain(&self.pending_joins) {
            turn.cancel(self.session_timer(member_id));
        }
        turn.cancel(self.join_timer());
        turn.cancel(self.sync_timer());
        *self = Self::new(self.group_id.clone(), turn.now.wall_ms);
        self.write_record(turn);
    }
}
