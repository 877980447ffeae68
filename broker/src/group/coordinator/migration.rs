//! Changes the protocol of a group that has members (KIP-848).
//!
//! ```text
//!                  a member with group.protocol=consumer joins
//! classic group  ----------------------------------------------->  consumer group, which also serves classic members
//!                <-----------------------------------------------
//!                  only classic members remain, all in one epoch
//! ```
//! The classic group's record decides the protocol: the group is classic while that record has members. A large step
//! is split into several batches, so an upgrade writes that record last and a downgrade writes it first. After a crash
//! between the batches, loading deletes the incomplete consumer group.
//!
//! An upgrade writes an empty classic group instead of a tombstone, which replay ignores for a group with offsets.

use tidemill_protocol::ErrorCode;

use super::shard::GroupShard;
use crate::catalog::image::MetadataImage;
use crate::group::classic_group::ClassicGroup;
use crate::group::consumer_group::{ConsumerGroup, Heartbeat, HeartbeatError, UpgradeError};
use crate::group::records;
use crate::group::turn::Turn;

impl GroupShard {
    /// Upgrades the classic group that a member of the consumer protocol joins. Does nothing if there is none.
    pub(super) fn upgrade(
        &mut self,
        turn: &mut Turn<'_>,
        heartbeat: &Heartbeat,
    ) -> Result<(), HeartbeatError> {
        let group_id = &heartbeat.request.group_id;
        let Some(classic) = self.groups.get_mut(group_id).filter(|group| !group.is_vacant()) else {
            return Ok(());
        };
        let upgraded = if self.consumer_config.migration_policy.allows_upgrade() {
            ConsumerGroup::upgraded_from(group_id, classic, &heartbeat.image)
        } else {
            Err(UpgradeError::Policy)
        };
        let mut group = upgraded.map_err(|reason| {
            let message = format!(
                "group {group_id} uses the classic protocol and cannot be upgraded while it has members: {reason}; \
                 set group.protocol=classic, or stop all members first"
            );
            HeartbeatError::new(ErrorCode::GroupIdNotFound, message)
        })?;
        group.check_admission(&self.consumer_config, heartbeat)?;
        group.write_records(turn);
        classic.release_members(turn);
        group.on_loaded(turn, &self.consumer_config);
        tracing::info!(group_id, members = group.member_count(), "upgraded a group to the consumer protocol");
        self.consumer_groups.insert(group_id.clone(), group);
        Ok(())
    }

    /// Downgrades a consumer group if the policy and its members allow it. The classic group starts with a rebalance.
    pub(super) fn downgrade(&mut self, turn: &mut Turn<'_>, group_id: &str, image: &MetadataImage) {
        let Some(group) = self.consumer_groups.get(group_id) else { return };
        let members = group.member_count();
        if !self.consumer_config.migration_policy.allows_downgrade() || members > self.config.max_size {
            return;
        }
        let Some(record) = group.downgraded(image, turn.now.wall_ms) else { return };
        turn.append(records::group_metadata(group_id, &record));
        self.delete_consumer_group(turn, group_id);
        let mut classic = ClassicGroup::from_record(group_id.to_owned(), record);
        classic.on_loaded(turn);
        self.groups.insert(group_id.to_owned(), classic);
        tracing::info!(group_id, members, "downgraded a group to the classic protocol");
    }

    /// Deletes the consumer groups that an interrupted upgrade or downgrade has left in the log.
    pub(super) fn delete_superseded_consumer_groups(&mut self, turn: &mut Turn<'_>) {
        let is_classic =
            |group_id: &String| self.groups.get(group_id).is_some_and(|group| !group.is_vacant());
        for (_, group) in self.consumer_groups.extract_if(.., |group_id, _| is_classic(group_id)) {
            group.delete(turn);
        }
    }

    pub(super) fn delete_consumer_group(&mut self, turn: &mut Turn<'_>, group_id: &str) {
        if let Some(group) = self.consumer_groups.remove(group_id) {
            group.delete(turn);
        }
    }
}
