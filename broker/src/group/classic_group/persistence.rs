//! Converts a classic group to and from its group metadata record in `__consumer_offsets`.

use std::time::Duration;

use tidemill_protocol::messages::group_metadata_record::{GroupMetadataValue, MemberMetadata};
use tidemill_protocol::messages::join_group::JoinGroupRequestProtocol;

use super::members::{ClassicMember, Members};
use super::state::{ClassicGroup, GroupState};
use crate::group::records;
use crate::group::turn::Turn;

impl ClassicGroup {
    /// Appends the group's current metadata.
    pub(in crate::group) fn write_record(&self, turn: &mut Turn<'_>) {
        turn.append(records::group_metadata(&self.group_id, &self.to_record()));
    }

    /// Appends the record of a newly created group, unless this step already wrote one. Every group in memory
    /// must also be in the log.
    pub(in crate::group) fn write_new_record(&self, turn: &mut Turn<'_>) {
        if turn.output.records.is_empty() {
            turn.append(records::group_metadata(
                &self.group_id,
                &Self::new(self.group_id.clone(), self.state_since_ms).to_record(),
            ));
        }
    }

    /// Returns the group's metadata record.
    #[must_use]
    pub fn to_record(&self) -> GroupMetadataValue {
        let protocol = self.protocol_name.as_deref().unwrap_or_default();
        GroupMetadataValue {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation: self.generation_id,
            protocol: self.protocol_name.clone(),
            leader: self.leader_id.clone(),
            current_state_timestamp: self.state_since_ms,
            members: self.members.iter().map(|member| member.to_record(protocol)).collect(),
        }
    }

    /// Restores a group from `record`: stable if it has members, otherwise empty.
    ///
    /// A record with members and no leader was written by a downgrade. That group must rebalance, because only a
    /// leader that has computed the assignment watches the subscribed topics for new partitions.
    #[must_use]
    pub fn from_record(group_id: String, record: GroupMetadataValue) -> Self {
        let mut members = Members::default();
        for member in record.members {
            members
                .insert(ClassicMember::from_record(member, record.protocol.as_deref().unwrap_or_default()));
        }
        let state = match &record.leader {
            _ if members.is_empty() => GroupState::Empty,
            Some(_) => GroupState::Stable,
            None => GroupState::PreparingRebalance,
        };
        let mut group = Self {
            state,
            generation_id: record.generation,
            protocol_type: Some(record.protocol_type).filter(|protocol_type| !protocol_type.is_empty()),
            protocol_name: record.protocol,
            leader_id: record.leader.filter(|leader| members.contains(leader)),
            members,
            ..Self::new(group_id, record.current_state_timestamp)
        };
        if group.leader_id.is_none() {
            group.leader_id = group.members.iter().next().map(|member| member.member_id.clone());
        }
        group.subscribed_topics = group.read_subscribed_topics();
        group
    }

    /// Starts the member sessions after loading, and rebalances a group that was downgraded or exceeds
    /// `group.max.size`.
    pub(in crate::group) fn on_loaded(&mut self, turn: &mut Turn<'_>) {
        for member_id in self.members.ids() {
            self.restart_session(turn, &member_id);
        }
        if self.state == GroupState::PreparingRebalance || self.members.len() > turn.config.max_size {
            self.prepare_rebalance(turn);
        }
    }
}

impl ClassicMember {
    fn to_record(&self, protocol: &str) -> MemberMetadata {
        MemberMetadata {
            member_id: self.member_id.clone(),
            group_instance_id: self.instance_id.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout: whole_ms(self.rebalance_timeout),
            session_timeout: whole_ms(self.session_timeout),
            subscription: self.metadata(protocol),
            assignment: self.assignment.clone(),
        }
    }

    fn from_record(record: MemberMetadata, protocol: &str) -> Self {
        let session_timeout = from_ms(record.session_timeout);
        Self {
            member_id: record.member_id,
            instance_id: record.group_instance_id,
            client_id: record.client_id,
            client_host: record.client_host,
            session_timeout,
            // Version 0 records have no rebalance timeout.
            rebalance_timeout: if record.rebalance_timeout < 0 {
                session_timeout
            } else {
                from_ms(record.rebalance_timeout)
            },
            protocols: vec![JoinGroupRequestProtocol {
                name: protocol.to_owned(),
                metadata: record.subscription,
            }],
            assignment: record.assignment,
            is_new: false,
            awaiting_join: None,
            awaiting_sync: None,
        }
    }
}

pub(super) fn whole_ms(timeout: Duration) -> i32 {
    i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX)
}

fn from_ms(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
}
