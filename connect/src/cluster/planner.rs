//! Decides which worker runs which task: incremental cooperative rebalancing (KIP-415).
//!
//! ```text
//! a task that somebody runs   stays there, or is given up: whoever runs it has to let go before it can go elsewhere
//! a new one                   goes to the worker with the fewest
//! one whose worker is gone    waits for its return, for a while
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::storage::TaskId;

/// The tasks of each worker, by a name that outlasts its membership.
pub(super) type Tasks = BTreeMap<String, BTreeSet<TaskId>>;

/// What the leader remembers from one generation to the next. A new leader remembers nothing: then nothing waits.
#[derive(Debug)]
pub(super) struct Planner {
    max_delay: Duration,
    /// The worker that each task was last assigned to.
    owners: BTreeMap<TaskId, String>,
    /// Until when tasks wait whose workers are gone.
    waits_until: Option<Duration>,
}

impl Planner {
    pub(super) fn new(max_delay: Duration) -> Self {
        Self { max_delay, owners: BTreeMap::new(), waits_until: None }
    }

    /// Told that somebody else leads.
    pub(super) fn forget(&mut self) {
        *self = Self::new(self.max_delay);
    }

    /// Returns when the group has to be asked again, even if nothing changes.
    pub(super) fn waits_until(&self) -> Option<Duration> {
        self.waits_until
    }

    /// Divides `all` tasks among members who run some of them already. What a member runs and is not told to run, it gives up.
    pub(super) fn plan(&mut self, all: &BTreeSet<TaskId>, running: &Tasks, now: Duration) -> Tasks {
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
        free.into_iter().for_each(|task| give(&mut plan, task));
        if self.waits_until.is_none() {
            level(&mut plan);
        }
        self.owners.retain(|task, _| lost.contains(task));
        for (worker, tasks) in &plan {
            self.owners.extend(tasks.iter().map(|task| (task.clone(), worker.clone())));
        }
        plan
    }
}

/// Lets members go on with what they run; if two run the same, as after a partition of the network, one of them.
fn keep(all: &BTreeSet<TaskId>, running: &Tasks) -> Tasks {
    let mut kept = BTreeSet::new();
    let keep = |(member, tasks): (&String, &BTreeSet<TaskId>)| {
        let tasks = tasks.iter().filter(|task| all.contains(task) && kept.insert((*task).clone()));
        (member.clone(), tasks.cloned().collect())
    };
    running.iter().map(keep).collect()
}

/// Gives a task to the member with the fewest; of several, to the one with the fewest of the same connector.
fn give(plan: &mut Tasks, task: TaskId) {
    let load = |tasks: &BTreeSet<TaskId>| {
        (tasks.len(), tasks.iter().filter(|other| other.connector == task.connector).count())
    };
    if let Some(tasks) = plan.values_mut().min_by_key(|tasks| load(tasks)) {
        tasks.insert(task);
    }
}

/// Revokes tasks from workers that have more than their share; the next rebalance assigns them.
fn level(plan: &mut Tasks) {
    let total: usize = plan.values().map(BTreeSet::len).sum();
    let Some(share) = total.checked_div(plan.len()) else { return };
    // So many members may have one more; those that have the most keep it.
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
