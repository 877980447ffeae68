//! Assigns tasks to workers with incremental cooperative rebalancing (KIP-415).
//!
//! ```text
//! running task              stays on its worker or is revoked; it moves only after that worker has stopped it
//! new task                  goes to the worker with the fewest tasks
//! task of a lost worker     stays unassigned for up to scheduled.rebalance.max.delay.ms
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::storage::TaskId;

/// The tasks of each worker, keyed by a name that is stable when the worker rejoins.
pub(super) type TasksByWorker = BTreeMap<String, BTreeSet<TaskId>>;

/// The leader's state across generations. A new leader starts without it, and so delays no task.
#[derive(Debug)]
pub(super) struct AssignmentPlanner {
    max_delay: Duration,
    /// The worker that each task was last assigned to.
    owners: BTreeMap<TaskId, String>,
    /// The deadline until which the tasks of departed workers stay unassigned.
    waits_until: Option<Duration>,
}

impl AssignmentPlanner {
    pub(super) fn new(max_delay: Duration) -> Self {
        Self { max_delay, owners: BTreeMap::new(), waits_until: None }
    }

    /// Clears the state when another worker becomes the leader.
    pub(super) fn reset(&mut self) {
        *self = Self::new(self.max_delay);
    }

    /// Returns the time of the next scheduled rebalance, which is due even if nothing changes.
    pub(super) fn waits_until(&self) -> Option<Duration> {
        self.waits_until
    }

    /// Assigns `all` tasks to the members in `running`. A running task that is missing from its member's
    /// assignment is revoked.
    pub(super) fn plan(
        &mut self,
        all: &BTreeSet<TaskId>,
        running: &TasksByWorker,
        now: Duration,
    ) -> TasksByWorker {
        let claimed: BTreeSet<&TaskId> = running.values().flatten().collect();
        let mut plan = keep(all, running);
        let mut free: BTreeSet<TaskId> = all.iter().filter(|task| !claimed.contains(task)).cloned().collect();
        let is_lost =
            |task: &&TaskId| self.owners.get(*task).is_some_and(|owner| !running.contains_key(owner));
        let lost: BTreeSet<TaskId> = free.iter().filter(is_lost).cloned().collect();
        self.waits_until = if lost.is_empty() {
            None
        } else {
            Some(self.waits_until.unwrap_or(now + self.max_delay)).filter(|until| now < *until)
        };
        if self.waits_until.is_some() {
            free.retain(|task| !lost.contains(task));
        }
        free.into_iter().for_each(|task| assign(&mut plan, task));
        if self.waits_until.is_none() {
            revoke_excess(&mut plan);
        }
        self.owners.retain(|task, _| lost.contains(task));
        for (worker, tasks) in &plan {
            self.owners.extend(tasks.iter().map(|task| (task.clone(), worker.clone())));
        }
        plan
    }
}

/// Keeps running tasks on their members. A task that runs twice, as after a network partition, stays on only
/// one of them.
fn keep(all: &BTreeSet<TaskId>, running: &TasksByWorker) -> TasksByWorker {
    let mut kept = BTreeSet::new();
    let keep = |(member, tasks): (&String, &BTreeSet<TaskId>)| {
        let tasks = tasks.iter().filter(|task| all.contains(task) && kept.insert((*task).clone()));
        (member.clone(), tasks.cloned().collect())
    };
    running.iter().map(keep).collect()
}

/// Assigns a task to the member with the fewest tasks. Ties go to the member with the fewest tasks of the
/// same connector.
fn assign(plan: &mut TasksByWorker, task: TaskId) {
    let load = |tasks: &BTreeSet<TaskId>| {
        (tasks.len(), tasks.iter().filter(|other| other.connector == task.connector).count())
    };
    if let Some(tasks) = plan.values_mut().min_by_key(|tasks| load(tasks)) {
        tasks.insert(task);
    }
}

/// Revokes tasks from workers that have more than their share; the next rebalance assigns them.
fn revoke_excess(plan: &mut TasksByWorker) {
    let total: usize = plan.values().map(BTreeSet::len).sum();
    let Some(share) = total.checked_div(plan.len()) else { return };
    // This many members may keep one extra task; the most loaded members come first.
    let mut extra = total % plan.len();
    let mut members: Vec<&mut BTreeSet<TaskId>> = plan.values_mut().collect();
    members.sort_by_key(|tasks| std::cmp::Reverse(tasks.len()));
    for tasks in members {
        let may_keep = share + usize::from(extra > 0);
        extra = extra.saturating_sub(1);
        while tasks.len() > may_keep {
            tasks.pop_last();
        }
    }
}
