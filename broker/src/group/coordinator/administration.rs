//! Describes and deletes groups, and expires unused offsets and groups.

use std::collections::BTreeSet;

use tidemill_protocol::ErrorCode;
use tidemill_protocol::messages::delete_groups::DeletableGroupResult;
use tidemill_protocol::messages::describe_groups::DescribedGroup;

use super::any_group::AnyGroup;
use super::shard::GroupShard;
use crate::group::consumer_group;
use crate::group::offsets::{OffsetExpiry, OffsetKey};
use crate::group::records;
use crate::group::timers::TimerKey;
use crate::group::turn::Turn;
use tidemill_protocol::messages::consumer_group_describe;

/// The state that DescribeGroups reports for an unknown group.
const DEAD: &str = "Dead";

impl GroupShard {
    /// Describes a group. One that does not exist is `Dead` with GROUP_ID_NOT_FOUND (KIP-1043); versions before 6
    /// drop the error.
    pub(super) fn describe(&self, group_id: &str) -> DescribedGroup {
        match self.any_group(group_id) {
            Some(AnyGroup::Classic(group)) => group.describe(),
            Some(AnyGroup::Consumer(group)) => {
                consumer_group::describe_as_classic(group, &self.consumer_config)
            }
            None => DescribedGroup {
                error_code: ErrorCode::GroupIdNotFound.code(),
                error_message: Some(format!("group {group_id} not found")),
                group_id: group_id.to_owned(),
                group_state: DEAD.to_owned(),
                ..DescribedGroup::default()
            },
        }
    }

    pub(crate) fn describe_consumer_group(
        &self,
        group_id: &str,
    ) -> Result<consumer_group_describe::DescribedGroup, ErrorCode> {
        match self.any_group(group_id) {
            Some(AnyGroup::Consumer(group)) => Ok(consumer_group::describe(group, &self.consumer_config)),
            None if group_id.is_empty() => Err(ErrorCode::InvalidGroupId),
            _ => Err(ErrorCode::GroupIdNotFound),
        }
    }

    /// Deletes an empty group and its offsets, including pending transactional offsets.
    pub(super) fn delete(&mut self, turn: &mut Turn<'_>, group_id: &str) -> DeletableGroupResult {
        let checked = match self.any_group(group_id) {
            None => Err(ErrorCode::GroupIdNotFound),
            Some(group) => group.check_delete(),
        };
        if checked.is_ok() {
            let mut keys: BTreeSet<OffsetKey> =
                self.offsets.keys_of(group_id, |_, _| true).into_iter().collect();
            keys.extend(self.pending.keys_of(group_id).cloned());
            for key in keys {
                self.delete_offset(turn, key);
            }
            self.remove_group(turn, group_id);
        }
        let error = checked.err().unwrap_or(ErrorCode::None);
        DeletableGroupResult { group_id: group_id.to_owned(), error_code: error.code() }
    }

    fn remove_group(&mut self, turn: &mut Turn<'_>, group_id: &str) {
        turn.append(records::group_tombstone(group_id));
        self.groups.remove(group_id);
        self.delete_consumer_group(turn, group_id);
        // Session timers of pending member ids are not cancelled. They do nothing once the group is removed.
        turn.cancel(TimerKey::Join { group_id: group_id.to_owned() });
        turn.cancel(TimerKey::Sync { group_id: group_id.to_owned() });
    }

    /// Deletes expired offsets, and empty groups without offsets. Offsets with a pending transactional commit
    /// are kept, as are their groups.
    pub(super) fn expire_offsets(&mut self, turn: &mut Turn<'_>) {
        let group_ids: Vec<String> = self.group_ids().into_iter().cloned().collect();
        let mut forgotten = 0;
        for group_id in group_ids {
            let Some(group) = self.any_group(&group_id) else {
                continue;
            };
            let mut expired = self.offsets.expired(
                &group_id,
                &OffsetExpiry {
                    since: group.offset_retention(),
                    retention: self.config.offsets_retention,
                    now_ms: turn.now.wall_ms,
                    is_subscribed: &|topic| group.is_subscribed_to(topic),
                },
            );
            expired.retain(|key| !self.pending.contains(&key.group_id, &key.topic, key.partition));
            let is_vacant = group.is_vacant() && !self.pending.has_group(&group_id);
            forgotten += expired.len();
            for key in expired {
                self.delete_offset(turn, key);
            }
            if is_vacant && !self.offsets.has_group(&group_id) {
                self.remove_group(turn, &group_id);
            }
        }
        if forgotten > 0 {
            tracing::info!(removed = forgotten, "removed expired offsets");
        }
    }
}
