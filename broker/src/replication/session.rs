//! A follower's side of a fetch session (KIP-227). After the first request, only the partitions that have changed are sent.
//!
//! Partitions are identified by their position in the fetcher's list.

use std::collections::BTreeSet;

use crate::fetch_session::session::{INITIAL_EPOCH, epoch_after};

/// The session with one leader.
#[derive(Debug, Default)]
pub(super) struct FollowerSession {
    /// 0 if the leader has not granted a session. A full request closes the session with this id.
    pub(super) id: i32,
    /// The epoch of the next request.
    pub(super) epoch: i32,
    /// The partitions that the leader has in the session.
    members: BTreeSet<usize>,
    /// The partitions that the next request must examine: those whose log may have changed, and those that are paused.
    pending: BTreeSet<usize>,
}

impl FollowerSession {
    /// Makes the next request a full one.
    pub(super) fn reset(&mut self) {
        *self = Self { id: self.id, ..Self::default() };
    }

    /// Returns the partitions to examine for the next request. A full one has all `count`, starting at `first`.
    pub(super) fn take_pending(&mut self, count: usize, first: usize) -> Vec<usize> {
        let pending = std::mem::take(&mut self.pending);
        if self.epoch == INITIAL_EPOCH {
            (0..count).cycle().skip(first).take(count).collect()
        } else {
            pending.into_iter().collect()
        }
    }

    /// Notes that the request has the partition.
    pub(super) fn include(&mut self, position: usize) {
        self.members.insert(position);
    }

    /// Notes that the partition cannot be fetched now. Returns whether the request must remove it from the session.
    pub(super) fn pause(&mut self, position: usize) -> bool {
        self.pending.insert(position);
        self.members.remove(&position)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Notes a successful response with the leader's session id.
    pub(super) fn advance(&mut self, id: i32) {
        self.id = id;
        if id == 0 { self.reset() } else { self.epoch = epoch_after(self.epoch) }
    }

    /// Notes that a response has the partition, so that the next request reports its new position.
    pub(super) fn touch(&mut self, position: usize) {
        self.pending.insert(position);
    }
}
