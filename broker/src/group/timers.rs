//! The timer keys of a group shard.

/// Identifies a timer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum TimerKey {
    /// The join timeout, which ends the join phase.
    Join {
        /// The group.
        group_id: String,
    },
    /// The sync timeout, which removes members that have not synced.
    Sync {
        /// The group.
        group_id: String,
    },
    /// A session timeout, which removes the member.
    Session {
        /// The group.
        group_id: String,
        /// The member, or a pending member id.
        member_id: String,
    },
    /// The periodic check for expired offsets.
    OffsetExpiry,
}
