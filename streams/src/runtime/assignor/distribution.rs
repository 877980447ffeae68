//! Computes the active, standby and warm-up tasks of each group member, as a pure function.
//!
//! The assignment has three steps (KIP-441):
//!
//! 1. *Balance.* Each task gets a target member, so that the members' shares of a sub-topology differ by at
//!    most one task. Up to its even share, a member is preferred if it owns the task, or else if it has the
//!    most recent state. The remaining tasks go to the members with the fewest tasks.
//! 2. *Warm up.* A member is caught up on a task if its lag is at most `acceptable.recovery.lag`. If the
//!    target is not caught up and another member is, the task runs on that member instead. For at most
//!    `max.warmup.replicas` such tasks, the target gets a warm-up replica.
//! 3. *Replicate.* Each stateful task gets up to `num.standby.replicas` standbys, preferably on the members
//!    with the most recent state, then on the least loaded ones.
//!
//! Every task is active on exactly one member. A standby is never placed in a process that already has the
//! task as an active, warm-up or standby task. Step 2 can leave the active tasks unbalanced until a later
//! rebalance.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::StreamsConfig;
use crate::task_id::TaskId;

/// The settings for standby and warm-up replicas.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StandbyRules {
    /// `num.standby.replicas`
    pub(crate) replicas: usize,
    /// `max.warmup.replicas`
    pub(crate) max_warm_ups: usize,
    /// `acceptable.recovery.lag`, records.
    pub(crate) acceptable_lag: i64,
}

impl From<&StreamsConfig> for StandbyRules {
    fn from(config: &StreamsConfig) -> Self {
        Self {
            replicas: config.standby_replicas,
            max_warm_ups: config.max_warm_ups,
            acceptable_lag: config.acceptable_recovery_lag,
        }
    }
}

/// A stream thread: its current state and its new assignment.
#[derive(Debug, Clone, Default)]
pub(super) struct Member {
    pub(super) process: String,
    /// The tasks it runs now.
    pub(super) owned: BTreeSet<TaskId>,
    /// The local state of its process: the sum of changelog offsets per task.
    pub(super) positions: BTreeMap<TaskId, i64>,
    pub(super) active: Vec<TaskId>,
    pub(super) standby: Vec<TaskId>,
    /// Tasks that it restores in order to take them over.
    pub(super) warm_up: Vec<TaskId>,
}

impl Member {
    fn position(&self, task: TaskId) -> Option<i64> {
        self.positions.get(&task).copied()
    }

    /// Ranks the member's claim to a task: current ownership first, then the most recent state.
    fn claim(&self, task: TaskId) -> (bool, Option<i64>) {
        (self.owned.contains(&task), self.position(task))
    }

    fn load(&self) -> usize {
        self.active.len() + self.standby.len() + self.warm_up.len()
    }

    fn has(&self, task: TaskId) -> bool {
        [&self.active, &self.standby, &self.warm_up].iter().any(|tasks| tasks.contains(&task))
    }
}

/// Assigns every task to one member and places replicas according to `rules`. `tasks` maps each stateful task
/// to the sum of its changelog end offsets.
pub(super) fn distribute(tasks: &BTreeMap<TaskId, Option<i64>>, members: &mut [Member], rules: StandbyRules) {
    if members.is_empty() {
        return;
    }
    let mut by_sub_topology: BTreeMap<usize, Vec<TaskId>> = BTreeMap::new();
    for task in tasks.keys() {
        by_sub_topology.entry(task.sub_topology).or_default().push(*task);
    }
    by_sub_topology.values().for_each(|tasks| balance(tasks, members));
    let stateful: Vec<(TaskId, i64)> =
        tasks.iter().filter_map(|(task, end)| Some((*task, (*end)?))).collect();
    warm_up(&stateful, members, rules);
    for (task, _) in &stateful {
        replicate(*task, members, rules.replicas);
    }
}

fn balance(tasks: &[TaskId], members: &mut [Member]) {
    let fair_share = tasks.len() / members.len();
    let mut given = vec![0; members.len()];
    let mut left = Vec::new();
    for task in tasks {
        let claims = members
            .iter()
            .enumerate()
            .filter(|(number, member)| given[*number] < fair_share && member.claim(*task) > (false, None));
        let home = claims.min_by_key(|(number, member)| (Reverse(member.claim(*task)), given[*number]));
        match home.map(|(number, _)| number) {
            Some(home) => {
                given[home] += 1;
                members[home].active.push(*task);
            }
            None => left.push(*task),
        }
    }
    for task in left {
        let preferred = (0..members.len())
            .min_by_key(|number| {
                let member = &members[*number];
                (given[*number], member.active.len(), Reverse(member.claim(task)))
            })
            .expect("the caller checked that there are members");
        given[preferred] += 1;
        members[preferred].active.push(task);
    }
}

/// Keeps each task on a caught-up member until its target member has caught up.
fn warm_up(stateful: &[(TaskId, i64)], members: &mut [Member], rules: StandbyRules) {
    let mut warm_ups = 0;
    for (task, end) in stateful {
        let is_caught_up = |member: &Member| {
            *end <= rules.acceptable_lag
                || member.position(*task).is_some_and(|position| end - position <= rules.acceptable_lag)
        };
        let owner = members.iter().position(|member| member.active.contains(task));
        let Some(owner) = owner.filter(|owner| !is_caught_up(&members[*owner])) else {
            continue;
        };
        let caught_up = members.iter().enumerate().filter(|(_, member)| is_caught_up(member));
        let keeper = caught_up.min_by_key(|(_, member)| (Reverse(member.claim(*task)), member.load()));
        if let Some((keeper, _)) = keeper {
            members[owner].active.retain(|other| other != task);
            members[keeper].active.push(*task);
            if warm_ups < rules.max_warm_ups {
                warm_ups += 1;
                members[owner].warm_up.push(*task);
            }
        }
    }
}

/// Places up to `replicas` standbys of a task, each in a different process.
fn replicate(task: TaskId, members: &mut [Member], replicas: usize) {
    for _ in 0..replicas {
        let taken: BTreeSet<String> =
            members.iter().filter(|member| member.has(task)).map(|member| member.process.clone()).collect();
        let free = members.iter_mut().filter(|member| !taken.contains(&member.process));
        let Some(next) = free.min_by_key(|member| (Reverse(member.position(task)), member.load())) else {
            return;
        };
        next.standby.push(task);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{prop_assert, prop_assert_eq, proptest};

    use super::*;

    const NO_STANDBYS: StandbyRules = StandbyRules { replicas: 0, max_warm_ups: 2, acceptable_lag: 10 };

    fn tasks(sub_topologies: usize, partitions: i32) -> BTreeMap<TaskId, Option<i64>> {
        (0..sub_topologies)
            .flat_map(|sub_topology| (0..partitions).map(move |partition| TaskId { sub_topology, partition }))
            .map(|task| (task, Some(1_000)))
            .collect()
    }

    /// Returns a member whose process has the state of these tasks up to offset 1,000.
    fn member(process: &str, with_state: &[TaskId]) -> Member {
        let positions = with_state.iter().map(|task| (*task, 1_000)).collect();
        Member { process: process.to_owned(), positions, ..Member::default() }
    }

    fn ids(tasks: &BTreeMap<TaskId, Option<i64>>) -> Vec<TaskId> {
        tasks.keys().copied().collect()
    }

    #[test]
    fn tasks_stay_where_their_state_is() {
        let all = tasks(2, 2);
        let id = ids(&all);
        let mut members = [member("a", &[id[1], id[2]]), member("b", &[id[0], id[3]])];
        distribute(&all, &mut members, NO_STANDBYS);
        assert_eq!(members[0].active, [id[1], id[2]]);
        assert_eq!(members[1].active, [id[0], id[3]]);
    }

    #[test]
    fn task_stays_with_its_owner_when_threads_share_state() {
        let all = tasks(1, 2);
        let id = ids(&all);
        let mut members = [member("a", &id), member("a", &id)];
        members[0].owned.insert(id[1]);
        members[1].owned.insert(id[0]);
        distribute(&all, &mut members, NO_STANDBYS);
        assert_eq!((&members[0].active[..], &members[1].active[..]), (&id[1..], &id[..1]));
    }

    #[test]
    fn new_member_warms_up_its_share_before_taking_over() {
        let all = tasks(1, 4);
        let id = ids(&all);
        let mut members = [member("a", &id), member("b", &[])];
        distribute(&all, &mut members, NO_STANDBYS);
        assert_eq!((members[0].active.len(), members[1].active.len()), (4, 0));
        assert_eq!(members[1].warm_up, id[2..]);

        let mut members = [member("a", &id), member("b", &id[2..])];
        members[1].positions.values_mut().for_each(|position| *position -= 10);
        distribute(&all, &mut members, NO_STANDBYS);
        assert_eq!((&members[0].active[..], &members[1].active[..]), (&id[..2], &id[2..]));
    }

    #[test]
    fn stateless_tasks_move_immediately() {
        let all: BTreeMap<_, _> = tasks(1, 4).into_keys().map(|task| (task, None)).collect();
        let mut members = [member("a", &[]), member("b", &[])];
        members[0].owned = all.keys().copied().collect();
        distribute(&all, &mut members, NO_STANDBYS);
        assert_eq!((members[0].active.len(), members[1].active.len()), (2, 2));
    }

    #[test]
    fn standbys_are_placed_in_distinct_processes() {
        let all = tasks(1, 3);
        let mut members = ["a", "a", "b", "c"].map(|process| member(process, &[]));
        distribute(&all, &mut members, StandbyRules { replicas: 2, ..NO_STANDBYS });
        for task in all.keys() {
            let having = members.iter().filter(|member| member.has(*task));
            let processes: BTreeSet<&str> = having.map(|member| member.process.as_str()).collect();
            assert_eq!(processes.len(), 3, "{members:?}");
        }
    }

    proptest! {
        #[test]
        fn tasks_have_one_owner_and_are_balanced_if_all_members_are_caught_up(
            partitions in 0_i32..12,
            count in 1_usize..6,
            state in proptest::collection::vec(proptest::bool::ANY, 0..150),
            is_everywhere in proptest::bool::ANY,
        ) {
            let all = tasks(2, partitions);
            let mut bits = state.into_iter().chain(std::iter::repeat(false));
            let mut members: Vec<Member> = (0..count)
                .map(|number| {
                    let with_state = all.keys().copied().filter(|_| is_everywhere || bits.next() == Some(true));
                    member(&number.to_string(), &with_state.collect::<Vec<_>>())
                })
                .collect();
            distribute(&all, &mut members, NO_STANDBYS);
            let mut given: Vec<TaskId> = members.iter().flat_map(|one| one.active.clone()).collect();
            given.sort_unstable();
            prop_assert_eq!(given, ids(&all));
            let counts: Vec<usize> = members.iter().map(|one| one.active.len()).collect();
            let spread = counts.iter().max().unwrap() - counts.iter().min().unwrap();
            prop_assert!(!is_everywhere || spread <= 1, "{:?}", counts);
        }
    }
}
