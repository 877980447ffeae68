//! The worker's membership in its Connect group: joins the group, takes part in rebalances and holds the
//! current task assignment.
//!
//! A subscription lists the worker's held tasks: those that are assigned to it or may still be running on it.
//! A revoked task stays held until it has stopped. The worker then triggers another rebalance, in which the
//! leader can assign the task to another worker (KIP-415).
//!
//! If the coordinator has not confirmed the membership within the session timeout, the group may have
//! reassigned the tasks. The worker then clears its assignment and rejoins.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tidemill_client::{
    AssignError, Assignor, ConfigError, Consumer, ConsumerGroupMetadata, MemberAssignment,
    MemberSubscription, Metadata,
};
use tidemill_connect_api::Config;
use tidemill_environment::Clock;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use super::message::{self, Assignment, Subscription};
use super::planner::{AssignmentPlanner, TasksByWorker};
use crate::config::{GroupConfig, WorkerConfig};
use crate::storage::TaskId;

/// Poll timeout, which bounds how late a session timeout or the end of a rebalance delay is noticed.
const POLL: Duration = Duration::from_millis(500);

/// This worker's group membership.
pub(crate) struct GroupMember {
    consumer: Consumer,
    shared: Arc<SharedMembership>,
    polling: JoinHandle<()>,
}

/// State shared between the member and the consumer, which uses it as its assignor.
struct SharedMembership {
    /// The `host:port` of this worker's REST API.
    address: String,
    session_timeout: Duration,
    clock: Arc<dyn Clock>,
    state: Mutex<MembershipState>,
    changed: Notify,
}

struct MembershipState {
    planner: AssignmentPlanner,
    /// The tasks of all connectors.
    all: BTreeSet<TaskId>,
    /// The tasks covered by the last assignment, if this worker is the leader.
    last_assigned: BTreeSet<TaskId>,
    leader: Option<String>,
    /// The tasks assigned to this worker.
    assigned: BTreeSet<TaskId>,
    /// Tasks that the leader assigned to no worker.
    unassigned: BTreeSet<TaskId>,
    /// Whether the session may have expired, and no assignment has arrived since.
    is_cut_off: bool,
    /// The tasks that may still be running here, which no other worker may run.
    held: BTreeSet<TaskId>,
    /// The number of rebalances since this worker joined, and the monotonic time of the last one.
    rebalances: (u64, Duration),
}

impl GroupMember {
    /// Starts joining the group in the background.
    pub(crate) fn join(
        config: &WorkerConfig,
        group: &GroupConfig,
        address: String,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, ConfigError> {
        let mut consumer = config.consumer(Some(&group.id), &Config::new())?;
        consumer.session_timeout = group.session_timeout;
        consumer.heartbeat_interval = group.heartbeat_interval;
        consumer.max_poll_interval = group.rebalance_timeout;
        let state = MembershipState {
            planner: AssignmentPlanner::new(group.max_delay),
            all: BTreeSet::new(),
            last_assigned: BTreeSet::new(),
            leader: None,
            assigned: BTreeSet::new(),
            unassigned: BTreeSet::new(),
            is_cut_off: false,
            held: BTreeSet::new(),
            rebalances: (0, clock.now().monotonic),
        };
        let shared = Arc::new(SharedMembership {
            address,
            session_timeout: group.session_timeout,
            clock,
            state: Mutex::new(state),
            changed: Notify::new(),
        });
        let consumer = Consumer::connect_with_assignors(consumer, vec![Arc::clone(&shared) as _])?;
        let polling = tokio::spawn(poll(consumer.clone(), Arc::clone(&shared)));
        Ok(Self { consumer, shared, polling })
    }

    /// Returns the address of the leader's REST API, if there is a leader.
    pub(crate) fn leader(&self) -> Option<String> {
        self.shared.state.lock().leader.clone()
    }

    /// Returns whether this worker is the group leader.
    pub(crate) fn is_leader(&self) -> bool {
        self.shared.state.lock().leader.as_ref() == Some(&self.shared.address)
    }

    /// Returns the number of rebalances since this worker joined, and the time since the last one.
    pub(crate) fn rebalances(&self) -> (u64, Duration) {
        let (count, last) = self.shared.state.lock().rebalances;
        (count, self.shared.clock.now().monotonic.saturating_sub(last))
    }

    /// Returns whether a task is assigned to this worker.
    pub(crate) fn has(&self, task: &TaskId) -> bool {
        self.shared.state.lock().assigned.contains(task)
    }

    /// Returns whether this worker has lost contact with its group, so that its view of all statuses is
    /// stale.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.shared.state.lock().is_cut_off
    }

    /// Returns whether the leader left a task unassigned.
    pub(crate) fn is_unassigned(&self, task: &TaskId) -> bool {
        self.shared.state.lock().unassigned.contains(task)
    }

    /// Records all configured tasks and the tasks running here. Triggers a rebalance if a revoked task has
    /// stopped, or if this worker is the leader and the set of tasks has changed.
    pub(crate) fn update_tasks(&self, all: BTreeSet<TaskId>, running: BTreeSet<TaskId>) {
        let is_leader = self.is_leader();
        let needs_rebalance = {
            let mut state = self.shared.state.lock();
            let held: BTreeSet<TaskId> = state.assigned.union(&running).cloned().collect();
            let has_released = state.held.iter().any(|task| !held.contains(task) && all.contains(task));
            state.held = held;
            state.all = all;
            has_released || (is_leader && state.all != state.last_assigned)
        };
        if needs_rebalance {
            self.consumer.enforce_rebalance();
        }
    }

    /// Waits until a new assignment arrives or the current one is lost.
    pub(crate) async fn changed(&self) {
        self.shared.changed.notified().await;
    }

    /// Leaves the group, so that the other workers need not wait for the session timeout.
    pub(crate) async fn leave(&self, timeout: Duration) {
        self.polling.abort();
        self.consumer.close(timeout).await;
    }

    /// Stops polling without leaving the group, to simulate a crash.
    pub(crate) fn abandon(&self) {
        self.polling.abort();
    }
}

/// Takes part in rebalances, and drops all tasks when the group may have reassigned them.
async fn poll(consumer: Consumer, shared: Arc<SharedMembership>) {
    if let Err(error) = consumer.subscribe(&[]) {
        return tracing::error!(%error, "cannot join the Connect group");
    }
    loop {
        if let Err(error) = consumer.poll(POLL).await {
            tracing::warn!(%error, "cannot take part in the Connect group; check group.id");
            tokio::time::sleep(POLL).await;
        }
        if shared.needs_rebalance(consumer.unconfirmed_for().unwrap_or_default()) {
            consumer.enforce_rebalance();
        }
    }
}

impl SharedMembership {
    /// Returns whether a rebalance is needed, because the session may have expired or the delay for the tasks
    /// of departed workers has elapsed. `silence` is the time since the coordinator last confirmed this
    /// worker's membership; beyond the session timeout, the assignment is cleared.
    fn needs_rebalance(&self, silence: Duration) -> bool {
        let mut state = self.state.lock();
        if silence > self.session_timeout && state.leader.is_some() {
            tracing::warn!(
                ?silence,
                "no response from the group coordinator; stopping all tasks until the worker has rejoined"
            );
            state.assigned.clear();
            state.leader = None;
            state.is_cut_off = true;
            self.changed.notify_one();
            return true;
        }
        let now = self.clock.now().monotonic;
        state.planner.waits_until().is_some_and(|until| until <= now)
    }
}

impl fmt::Debug for SharedMembership {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Worker({})", self.address)
    }
}

impl Assignor for SharedMembership {
    fn name(&self) -> &str {
        "tidemill"
    }

    fn protocol_type(&self) -> &str {
        "connect"
    }

    fn is_cooperative(&self) -> bool {
        true
    }

    fn user_data(&self, _topics: &BTreeSet<Arc<str>>) -> Option<Bytes> {
        Some(message::encode(&Subscription {
            tasks: self.state.lock().held.clone(),
            address: Some(self.address.clone()),
        }))
    }

    fn assign(
        &self,
        _metadata: &Metadata,
        members: &[MemberSubscription],
    ) -> Result<BTreeMap<String, MemberAssignment>, AssignError> {
        let mut running = TasksByWorker::new();
        let mut member_ids = BTreeMap::new();
        for member in members {
            let subscription: Subscription =
                message::decode(member.user_data.as_ref()).ok_or_else(|| AssignError {
                    reason: format!("worker {} sent no valid list of its running tasks", member.member_id),
                })?;
            // A worker keeps its address when its session expires, but not its member id.
            let address = subscription.address.filter(|address| !running.contains_key(address));
            let name = address.unwrap_or_else(|| member.member_id.clone());
            member_ids.insert(name.clone(), member.member_id.clone());
            running.insert(name, subscription.tasks);
        }
        let state = &mut *self.state.lock();
        let plan = state.planner.plan(&state.all, &running, self.clock.now().monotonic);
        state.last_assigned.clone_from(&state.all);
        let counts: Vec<usize> = plan.values().map(BTreeSet::len).collect();
        tracing::info!(
            ?counts,
            waits = state.planner.waits_until().is_some(),
            "assigned the tasks to the workers"
        );
        let mut unassigned = state.all.clone();
        unassigned.retain(|task| !plan.values().any(|tasks| tasks.contains(task)));
        let worker_assignment = |(name, tasks): (String, BTreeSet<TaskId>)| {
            let worker_assignment =
                Assignment { leader: self.address.clone(), tasks, unassigned: unassigned.clone() };
            let user_data = Some(message::encode(&worker_assignment));
            (member_ids[&name].clone(), MemberAssignment { partitions: Vec::new(), user_data })
        };
        Ok(plan.into_iter().map(worker_assignment).collect())
    }

    fn on_assignment(&self, assignment: &MemberAssignment, _group: &ConsumerGroupMetadata) {
        if let Some(Assignment { leader, tasks, unassigned }) = message::decode(assignment.user_data.as_ref())
        {
            let now = self.clock.now().monotonic;
            let mut state = self.state.lock();
            state.rebalances = (state.rebalances.0 + 1, now);
            if leader != self.address {
                state.planner.reset();
                state.last_assigned.clear();
            }
            state.held.extend(tasks.iter().cloned());
            state.leader = Some(leader);
            state.assigned = tasks;
            state.unassigned = unassigned;
            state.is_cut_off = false;
        }
        self.changed.notify_one();
    }
}
