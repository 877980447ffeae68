//! The sessions of followers. Each follower has one slot of its own, so consumers cannot take it.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_protocol::messages::fetch::FetchRequest;

use super::session::INITIAL_EPOCH;
use super::sessions::FetchSessions;

/// The session cache of each follower, by broker id.
#[derive(Debug, Default)]
pub(crate) struct FollowerSessions(Mutex<BTreeMap<i32, Arc<FetchSessions>>>);

impl FollowerSessions {
    /// Returns the cache for a follower's request. One that opens a session replaces the previous session.
    pub(crate) fn of(&self, request: &FetchRequest, seed: impl FnOnce() -> u64) -> Arc<FetchSessions> {
        let mut caches = self.0.lock();
        let follower = request.replica_state.replica_id;
        if request.session_epoch == INITIAL_EPOCH {
            caches.remove(&follower);
        }
        Arc::clone(caches.entry(follower).or_insert_with(|| Arc::new(FetchSessions::new(1, seed()))))
    }
}
