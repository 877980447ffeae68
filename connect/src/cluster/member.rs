//! This worker as a member of its group.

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

use super::message::{self, Order, Report};
use super::planner::{Planner, Tasks};
use crate::config::{GroupConfig, WorkerConfig};
use crate::storage::TaskId;

/// How long the worker waits for the group before it looks at the clock.
const POLL: Duration = Duration::from_millis(500);

/// See the module.
pub(crate) struct Member {
    consumer: Consumer,
    shared: Arc<Shared>,
    polling: JoinHandle<()>,
}

/// What the member and the group's client share.
struct Shared {
    /// Where the REST API of this worker is, `host:port`.
    address: String,
    session_timeout: Duration,
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
    changed: Notify,
}

struct State {
    planner: Planner,
    /// The tasks of all connectors.
    all: BTreeSet<TaskId>,
    /// Those that were divided last, if this worker leads.
    divided: BTreeSet<TaskId>,
    leader: Option<String>,
    /// What this worker is to run.
    ordered: BTreeSet<TaskId>,
    /// Tasks that the leader assigned to no worker.
    unassigned: BTreeSet<TaskId>,
    /// Whether the session may have expired, and no assignment has arrived since.
    is_cut_off: bool,
    /// What it may still run, and nobody else must.
    held: BTreeSet<TaskId>,
    /// How often the group has shared its tasks since this worker is a member, and when it did last.
    rebalances: (u64, Duration),
}

impl Member {
    /// Joins the group as soon as its coordinator answers.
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
        let state = State {
            planner: Planner::new(group.max_delay),
            all: BTreeSet::new(),
            divided: BTreeSet::new(),
            leader: None,
            ordered: BTreeSet::new(),
            unassigned: BTreeSet::new(),
            is_cut_off: false,
            held: BTreeSet::new(),
            rebalances: (0, clock.now().monotonic),
        };
        let shared = Arc::new(Shared {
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

    /// Returns where the leader's REST API is, if there is a leader.
    pub(crate) fn leader(&self) -> Option<String> {
        self.shared.state.lock().leader.clone()
    }

    /// Says whether this worker leads the group.
    pub(crate) fn is_leader(&self) -> bool {
        self.shared.state.lock().leader.as_ref() == Some(&self.shared.address)
    }

    /// Returns how often the group has shared its tasks since this worker is a member, and how long ago it did last.
    pub(crate) fn rebalances(&self) -> (u64, Duration) {
        let (count, last) = self.shared.state.lock().rebalances;
        (count, self.shared.clock.now().monotonic.saturating_sub(last))
    }

    /// Says whether this worker is to run a task.
    pub(crate) fn has(&self, task: &TaskId) -> bool {
        self.shared.state.lock().ordered.contains(task)
    }

    /// Says whether this worker has lost contact with its group, so that its view of all statuses is stale.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.shared.state.lock().is_cut_off
    }

    /// Says whether the leader assigned a task to no worker.
    pub(crate) fn is_unassigned(&self, task: &TaskId) -> bool {
        self.shared.state.lock().unassigned.contains(task)
    }

    /// Told which tasks there are, and which of them run here. Has the group rebalance if that asks for it.
    pub(crate) fn tell(&self, all: BTreeSet<TaskId>, running: BTreeSet<TaskId>) {
        let is_leader = self.is_leader();
        let needs_rebalance = {
            let mut state = self.shared.state.lock();
            let held: BTreeSet<TaskId> = state.ordered.union(&running).cloned().collect();
            let has_let_go = state.held.iter().any(|task| !held.contains(task) && all.contains(task));
            (state.held, state.all) = (held, all);
            has_let_go || (is_leader && state.all != state.divided)
        };
        if needs_rebalance {
            self.consumer.enforce_rebalance();
        }
    }

    /// Waits until this worker is to run something else, or leads.
    pub(crate) async fn changed(&self) {
        self.shared.changed.notified().await;
    }

    /// Leaves the group, so that others need not wait for the end of the session.
    pub(crate) async fn leave(&self, timeout: Duration) {
        self.polling.abort();
        self.consumer.close(timeout).await;
    }

    /// Falls silent, as if the worker had crashed.
    pub(crate) fn abandon(&self) {
        self.polling.abort();
    }
}

/// Takes part in rebalances, and gives everything up when the group may have given it to others.
async fn poll(consumer: Consumer, shared: Arc<Shared>) {
    if let Err(error) = consumer.subscribe(&[]) {
        return tracing::error!(%error, "the worker cannot join its group");
    }
    loop {
        if let Err(error) = consumer.poll(POLL).await {
            tracing::warn!(%error, "the worker cannot take part in its group (group.id)");
            tokio::time::sleep(POLL).await;
        }
        if shared.needs_rebalance(consumer.unconfirmed_for().unwrap_or_default()) {
            consumer.enforce_rebalance();
        }
    }
}

impl Shared {
    /// Told for how long the coordinator has not confirmed that this worker is a member. Says whether it is time to give the tasks
    /// away that wait for workers which are gone.
    fn needs_rebalance(&self, silence: Duration) -> bool {
        let mut state = self.state.lock();
        if silence > self.session_timeout && state.leader.is_some() {
            tracing::warn!(
                ?silence,
                "the group coordinator does not answer; stopping all tasks until the worker has rejoined"
            );
            state.ordered.clear();
            (state.leader, state.is_cut_off) = (None, true);
            self.changed.notify_one();
            return true;
        }
        let now = self.clock.now().monotonic;
        state.planner.waits_until().is_some_and(|until| until <= now)
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Worker({})", self.address)
    }
}

impl Assignor for Shared {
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
        Some(message::encode(&Report {
            tasks: self.state.lock().held.clone(),
            address: Some(self.address.clone()),
        }))
    }

    fn assign(
        &self,
        _metadata: &Metadata,
        members: &[MemberSubscription],
    ) -> Result<BTreeMap<String, MemberAssignment>, AssignError> {
        let (mut running, mut member_ids) = (Tasks::new(), BTreeMap::new());
        for member in members {
            let report: Report = message::decode(member.user_data.as_ref()).ok_or_else(|| AssignError {
                reason: format!("worker {} does not say what it runs", member.member_id),
            })?;
            // A worker keeps its address when its session expires, but not its member id.
            let address = report.address.filter(|address| !running.contains_key(address));
            let name = address.unwrap_or_else(|| member.member_id.clone());
            member_ids.insert(name.clone(), member.member_id.clone());
            running.insert(name, report.tasks);
        }
        let state = &mut *self.state.lock();
        let plan = state.planner.plan(&state.all, &running, self.clock.now().monotonic);
        state.divided.clone_from(&state.all);
        let counts: Vec<usize> = plan.values().map(BTreeSet::len).collect();
        tracing::info!(
            ?counts,
            waits = state.planner.waits_until().is_some(),
            "divided the tasks among workers"
        );
        let mut unassigned = state.all.clone();
        unassigned.retain(|task| !plan.values().any(|tasks| tasks.contains(task)));
        let order = |(name, tasks): (String, BTreeSet<TaskId>)| {
            let order = Order { leader: self.address.clone(), tasks, unassigned: unassigned.clone() };
            let user_data = Some(message::encode(&order));
            (member_ids[&name].clone(), MemberAssignment { partitions: Vec::new(), user_data })
        };
        Ok(plan.into_iter().map(order).collect())
    }

    fn on_assignment(&self, assignment: &MemberAssignment, _group: &ConsumerGroupMetadata) {
        if let Some(Order { leader, tasks, unassigned }) = message::decode(assignment.user_data.as_ref()) {
            let now = self.clock.now().monotonic;
            let mut state = self.state.lock();
            state.rebalances = (state.rebalances.0 + 1, now);
            if leader != self.address {
                state.planner.forget();
                state.divided.clear();
            }
            state.held.extend(tasks.iter().cloned());
            (state.leader, state.ordered) = (Some(leader), tasks);
            (state.unassigned, state.is_cut_off) = (unassigned, false);
        }
        self.changed.notify_one();
    }
}
