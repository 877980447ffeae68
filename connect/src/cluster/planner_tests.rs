//! Tests of the task planner: as workers join and leave, no task runs twice and the assignment ends up
//! balanced.

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::prelude::{Strategy, any, prop, prop_oneof, proptest};

use super::planner::{AssignmentPlanner, TasksByWorker};
use crate::storage::TaskId;

const DELAY: Duration = Duration::from_secs(300);

fn tasks(connector: &str, count: usize) -> BTreeSet<TaskId> {
    (0..count).map(|number| TaskId { connector: connector.to_owned(), number }).collect()
}

fn workers(names: &[&str]) -> TasksByWorker {
    names.iter().map(|name| ((*name).to_owned(), BTreeSet::new())).collect()
}

fn sizes(tasks: &TasksByWorker) -> Vec<usize> {
    let mut sizes: Vec<usize> = tasks.values().map(BTreeSet::len).collect();
    sizes.sort_unstable();
    sizes
}

#[test]
fn a_new_worker_gets_its_share_after_the_tasks_are_revoked() {
    let mut planner = AssignmentPlanner::new(DELAY);
    let all = tasks("a", 6);
    let mut running = planner.plan(&all, &workers(&["one", "two"]), Duration::ZERO);
    assert_eq!(sizes(&running), [3, 3]);
    running.insert("three".to_owned(), BTreeSet::new());
    let between = planner.plan(&all, &running, Duration::ZERO);
    assert_eq!(sizes(&between), [0, 2, 2]);
    let after = planner.plan(&all, &between, Duration::ZERO);
    assert_eq!(sizes(&after), [2, 2, 2]);
    assert_eq!(planner.plan(&all, &after, Duration::ZERO), after);
}

#[test]
fn tasks_of_a_departed_worker_are_delayed_but_new_tasks_are_not() {
    let mut planner = AssignmentPlanner::new(DELAY);
    let mut all = tasks("a", 4);
    let mut running = planner.plan(&all, &workers(&["one", "two"]), Duration::ZERO);
    running.remove("one");
    all.extend(tasks("b", 1));
    let waiting = planner.plan(&all, &running, Duration::from_secs(10));
    assert_eq!((sizes(&waiting), planner.waits_until()), (vec![3], Some(Duration::from_secs(310))));
    let still = planner.plan(&all, &waiting, Duration::from_secs(309));
    assert_eq!((sizes(&still), planner.waits_until()), (vec![3], Some(Duration::from_secs(310))));
    let after = planner.plan(&all, &still, Duration::from_secs(310));
    assert_eq!((sizes(&after), planner.waits_until()), (vec![5], None));
}

#[test]
fn a_worker_that_dropped_its_tasks_or_returns_gets_them_without_delay() {
    let mut planner = AssignmentPlanner::new(DELAY);
    let all = tasks("a", 4);
    planner.plan(&all, &workers(&["one", "two"]), Duration::ZERO);
    let mut running = planner.plan(&all, &workers(&["one", "two"]), Duration::from_secs(15));
    assert_eq!((sizes(&running), planner.waits_until()), (vec![2, 2], None));
    running.remove("one");
    let mut running = planner.plan(&all, &running, Duration::from_secs(20));
    running.insert("one".to_owned(), BTreeSet::new());
    let returned = planner.plan(&all, &running, Duration::from_secs(25));
    assert_eq!((sizes(&returned), planner.waits_until()), (vec![2, 2], None));
}

#[test]
fn a_task_running_on_two_workers_stays_on_only_one() {
    let mut planner = AssignmentPlanner::new(DELAY);
    let all = tasks("a", 1);
    let running = [("one".to_owned(), all.clone()), ("two".to_owned(), all.clone())].into();
    assert_eq!(sizes(&planner.plan(&all, &running, Duration::ZERO)), [0, 1]);
}

/// An event between two generations.
#[derive(Debug, Clone)]
enum Event {
    Join(u8),
    Leave(u8),
    Create(u8, usize),
    Delete(u8),
    Wait(u64),
    /// Resets the planner's state.
    NewLeader,
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        (0..6_u8).prop_map(Event::Join),
        (0..6_u8).prop_map(Event::Leave),
        (0..4_u8, 1..9_usize).prop_map(|(name, count)| Event::Create(name, count)),
        (0..4_u8).prop_map(Event::Delete),
        (0..400_u64).prop_map(Event::Wait),
        any::<()>().prop_map(|()| Event::NewLeader),
    ]
}

proptest! {
    #[test]
    fn no_task_ever_runs_twice_and_all_are_shared_in_the_end(events in prop::collection::vec(event(), 1..40)) {
        let mut planner = AssignmentPlanner::new(DELAY);
        let mut now = Duration::ZERO;
        let mut all = BTreeSet::new();
        let mut running = workers(&["0"]);
        for event in events {
            match event {
                Event::Join(name) => {
                    running.entry(name.to_string()).or_default();
                }
                Event::Leave(name) if running.len() > 1 => drop(running.remove(&name.to_string())),
                Event::Leave(_) => {}
                Event::Create(name, count) => {
                    all.retain(|task: &TaskId| task.connector != name.to_string());
                    all.extend(tasks(&name.to_string(), count));
                }
                Event::Delete(name) => all.retain(|task| task.connector != name.to_string()),
                Event::Wait(seconds) => now += Duration::from_secs(seconds),
                Event::NewLeader => planner = AssignmentPlanner::new(DELAY),
            }
            let plan = planner.plan(&all, &running, now);
            // Until all revoked tasks have stopped, the old and the new assignment may run concurrently.
            for (worker, given) in &plan {
                for (other, runs) in running.iter().filter(|(other, _)| *other != worker) {
                    assert!(given.is_disjoint(runs), "{worker} is assigned a task that {other} is running");
                }
            }
            running = plan;
        }
        for _ in 0..3 {
            now += DELAY;
            running = planner.plan(&all, &running, now);
        }
        let sizes = sizes(&running);
        assert_eq!(sizes.iter().sum::<usize>(), all.len());
        assert!(sizes[sizes.len() - 1] - sizes[0] <= 1, "{sizes:?}");
        assert_eq!(planner.plan(&all, &running, now), running);
    }
}
