//! Decides when a member rejoins its group to receive tasks that their owners must revoke first.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::task_id::TaskId;

/// How long to wait for promised tasks before forcing a rebalance. Their owner may have failed before
/// revoking them, and a static member rejoins without a rebalance.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The wait of a member for promised tasks.
#[derive(Default)]
pub(super) struct AwaitedTasks {
    deadline: Option<Duration>,
    /// The standby tasks of the last assignment, which include the promised ones.
    standbys: BTreeSet<TaskId>,
}

impl AwaitedTasks {
    /// Notes an assignment, and returns whether to rejoin at once. The owner rejoins as soon as it has revoked the tasks, but
    /// only a heartbeat would tell this member so. An assignment without progress is not followed by a rejoin, which could
    /// repeat forever.
    pub(super) fn note(&mut self, awaits_tasks: bool, standbys: &BTreeSet<TaskId>, now: Duration) -> bool {
        let has_progressed = self.deadline.is_none() || self.standbys != *standbys;
        self.deadline = awaits_tasks.then_some(now + TIMEOUT);
        self.standbys.clone_from(standbys);
        awaits_tasks && has_progressed
    }

    /// Returns whether the wait has timed out, and then ends it.
    pub(super) fn take_timeout(&mut self, now: Duration) -> bool {
        self.deadline.take_if(|deadline| now >= *deadline).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_rejoins_after_each_assignment_that_makes_progress() {
        let [first, second] = [0, 1].map(|partition| TaskId { sub_topology: 0, partition });
        let mut awaited = AwaitedTasks::default();
        let now = Duration::ZERO;
        assert!(!awaited.note(false, &[first, second].into(), now));
        assert!(awaited.note(true, &[first, second].into(), now));
        assert!(awaited.note(true, &[second].into(), now));
        assert!(!awaited.note(true, &[second].into(), now));
        assert!(!awaited.take_timeout(now));
        assert!(awaited.take_timeout(TIMEOUT));
        assert!(!awaited.take_timeout(TIMEOUT));
    }
}
