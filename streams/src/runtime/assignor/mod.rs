//! The partition assignor, which distributes tasks over the application's consumer group.
//!
//! A task is assigned as its partition of every topic that its sub-topology reads. The group leader computes
//! the assignment (`distribution`) from the members' subscription data (`messages`) and the changelog end
//! offsets. Rebalancing is cooperative: a task that moves is revoked in one rebalance and assigned in the
//! next (KIP-429).
//!
//! A member gets the partitions of a task only when no other member reports owning any of them. Until then it
//! keeps the task's state, if any, up to date as a standby.
//!
//! While a changed topology is rolled out, only the members with the leader's task layout (`deployment`) get tasks.

mod deployment;
mod distribution;
mod messages;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use tidemill_client::{
    AssignError, Assignor, ConsumerGroupMetadata, MemberAssignment, MemberSubscription, Metadata,
    TopicPartition,
};

pub(crate) use deployment::Deployment;
pub(crate) use distribution::StandbyRules;
pub use messages::StateHost;

use super::errors::kinds::ThreadError;
use super::restore::changelogs::Changelogs;
use super::topics::internal::TopicPlan;
use super::topics::sources::SourceTopics;
use crate::state::StateDirectory;
use crate::task_id::TaskId;
use distribution::{Member, distribute};
use messages::{AssignmentInfo, SubscriptionInfo};

/// Group information shared by the threads of a process.
#[derive(Debug, Default)]
pub(crate) struct GroupView {
    /// `application.server`
    endpoint: String,
    deployment: Deployment,
    hosts: RwLock<Vec<StateHost>>,
    stops_all: AtomicBool,
}

impl GroupView {
    pub(super) fn new(endpoint: Option<&str>, deployment: Deployment) -> Self {
        Self { endpoint: endpoint.unwrap_or_default().to_owned(), deployment, ..Self::default() }
    }

    /// Returns the instances that serve interactive queries.
    pub(crate) fn hosts(&self) -> Vec<StateHost> {
        self.hosts.read().clone()
    }

    /// Requests that every member stop at the next rebalance.
    pub(super) fn stop_all(&self) {
        self.stops_all.store(true, Ordering::Release);
    }
}

/// Passes the outcome of a rebalance from the assignor to its stream thread.
#[derive(Debug, Default)]
pub(super) struct AssignmentInbox {
    instructions: Mutex<Option<AssignmentInstructions>>,
    /// The error that prevented this thread, as group leader, from computing an assignment.
    failure: Mutex<Option<ThreadError>>,
}

/// The parts of the latest assignment that are not partitions.
#[derive(Debug)]
pub(super) struct AssignmentInstructions {
    /// A member requested the shutdown of the whole application.
    pub(super) stops: bool,
    /// The assignment was computed for an earlier deployment of this member, which must request a new one.
    pub(super) is_outdated: bool,
    /// The assignment was computed for another task layout.
    pub(super) has_other_layout: bool,
    /// More tasks arrive with the next rebalance.
    pub(super) awaits_tasks: bool,
    /// Some members have yet to follow the shutdown request.
    pub(super) awaits_members: bool,
    /// The standby tasks, including warm-ups.
    pub(super) standbys: BTreeSet<TaskId>,
    /// The standbys that become active here once they have caught up.
    pub(super) warm_ups: BTreeSet<TaskId>,
}

impl AssignmentInbox {
    /// Takes the instructions received since the last call.
    pub(super) fn take(&self) -> Option<AssignmentInstructions> {
        self.instructions.lock().take()
    }

    /// Takes the error of a failed assignment, if any.
    pub(super) fn take_failure(&self) -> Option<ThreadError> {
        self.failure.lock().take()
    }

    fn fail(&self, error: ThreadError) -> AssignError {
        let reason = error.to_string();
        *self.failure.lock() = Some(error);
        AssignError { reason }
    }
}

/// The task assignor.
pub(super) struct TaskAssignor {
    /// Weak, so that a consumer that is being closed does not keep the directory locked.
    pub(super) directory: Weak<StateDirectory>,
    /// Weak, so that it does not keep the user's closures either.
    pub(super) sources: Weak<SourceTopics>,
    pub(super) changelogs: Changelogs,
    pub(super) rules: StandbyRules,
    pub(super) view: Arc<GroupView>,
    pub(super) inbox: Arc<AssignmentInbox>,
    /// Only the first assignment can be that of an earlier process.
    pub(super) has_assignment: AtomicBool,
}

impl fmt::Debug for TaskAssignor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("TaskAssignor").field("rules", &self.rules).finish_non_exhaustive()
    }
}

impl TaskAssignor {
    /// Members of release 0.2 report no deployment.
    fn has_other_layout(&self, deployment: Option<Deployment>) -> bool {
        deployment.is_some_and(|deployment| deployment.layout != self.view.deployment.layout)
    }

    /// Returns the sum of the changelog end offsets of each task; `None` for tasks without changelogs.
    fn ends(&self, tasks: &BTreeMap<TaskId, Vec<TopicPartition>>) -> BTreeMap<TaskId, Option<i64>> {
        let has_state = |task: &TaskId| self.changelogs.has_any(task.sub_topology);
        let mut ends: BTreeMap<TaskId, Option<i64>> =
            tasks.keys().map(|task| (*task, has_state(task).then_some(0))).collect();
        match self.changelogs.ends(tasks.keys().copied()) {
            Ok(found) => ends.extend(found.into_iter().map(|(task, end)| (task, Some(end)))),
            // Without end offsets every member counts as caught up: tasks move immediately and restore
            // afterwards.
            Err(error) => tracing::warn!(%error, "cannot list changelog end offsets; assigning without lags"),
        }
        ends
    }
}

fn tasks(plan: &TopicPlan, metadata: &Metadata) -> BTreeMap<TaskId, Vec<TopicPartition>> {
    let mut tasks: BTreeMap<TaskId, Vec<TopicPartition>> = BTreeMap::new();
    for topic in plan.readers.keys().filter_map(|topic| metadata.topics.get(topic.as_str())) {
        for partition in &topic.partitions {
            let partition = TopicPartition::new(Arc::clone(&topic.name), partition.partition);
            if let Some(id) = plan.task_of(&partition) {
                tasks.entry(id).or_default().push(partition);
            }
        }
    }
    tasks
}

fn member(plan: &TopicPlan, subscription: &MemberSubscription, report: &SubscriptionInfo) -> Member {
    Member {
        // A member without valid user data counts as a separate process.
        process: if report.process.is_empty() { &subscription.member_id } else { &report.process }.clone(),
        owned: subscription.owned.iter().filter_map(|partition| plan.task_of(partition)).collect(),
        positions: report.positions.clone(),
        ..Member::default()
    }
}

/// Returns the instances that serve interactive queries, each with the tasks of all its threads.
fn hosts(members: &[Member], reports: &[SubscriptionInfo]) -> Vec<StateHost> {
    let mut hosts: BTreeMap<&str, StateHost> = BTreeMap::new();
    for (member, report) in members.iter().zip(reports).filter(|(_, report)| !report.endpoint.is_empty()) {
        let host = hosts.entry(&report.endpoint).or_default();
        host.endpoint.clone_from(&report.endpoint);
        host.active.extend(&member.active);
        host.standby.extend(member.standby.iter().chain(&member.warm_up));
    }
    hosts.into_values().collect()
}

impl Assignor for TaskAssignor {
    fn name(&self) -> &'static str {
        "tidemill-streams"
    }

    fn is_cooperative(&self) -> bool {
        true
    }

    fn user_data(&self, _topics: &BTreeSet<Arc<str>>) -> Option<Bytes> {
        let directory = self.directory.upgrade()?;
        let report = SubscriptionInfo {
            stops_all: self.view.stops_all.load(Ordering::Acquire),
            process: directory.process_id().to_owned(),
            endpoint: self.view.endpoint.clone(),
            positions: directory.positions(),
            deployment: Some(self.view.deployment),
        };
        Some(report.encode())
    }

    fn assign(
        &self,
        metadata: &Metadata,
        members: &[MemberSubscription],
    ) -> Result<BTreeMap<String, MemberAssignment>, AssignError> {
        let stopped = || AssignError { reason: "the application has stopped".to_owned() };
        let sources = self.sources.upgrade().ok_or_else(stopped)?;
        let plan = sources.plan_again(metadata).map_err(|error| self.inbox.fail(error))?;
        let tasks = tasks(&plan, metadata);
        let mut ordered: Vec<&MemberSubscription> = members.iter().collect();
        ordered.sort_unstable_by(|one, other| one.order().cmp(&other.order()));
        let report = |member: &&MemberSubscription| {
            member.user_data.as_deref().and_then(SubscriptionInfo::decode).unwrap_or_default()
        };
        ordered.sort_by_cached_key(|member| self.has_other_layout(report(member).deployment));
        let reports: Vec<SubscriptionInfo> = ordered.iter().map(report).collect();
        let subscribed = ordered.iter().zip(&reports);
        let mut given: Vec<Member> =
            subscribed.map(|(subscription, report)| member(&plan, subscription, report)).collect();
        let ends = self.ends(&tasks);
        let with_own_layout = reports.partition_point(|report| !self.has_other_layout(report.deployment));
        distribute(&ends, &mut given[..with_own_layout], self.rules);
        let stops_all = reports.iter().any(|report| report.stops_all);
        let awaits_members = stops_all && !reports.iter().all(|report| report.stops_all);
        let hosts = hosts(&given, &reports);
        let layout = self.view.deployment.layout;
        let assignment = |(member, report): (&Member, &SubscriptionInfo)| {
            // A task is assigned only after its current owner has revoked it. After a change of the layout, several
            // members can own parts of it.
            let is_free = |task: &&TaskId| {
                given.iter().all(|other| std::ptr::eq(other, member) || !other.owned.contains(task))
            };
            let free = member.active.iter().filter(is_free).filter_map(|task| tasks.get(task));
            // Until then the next owner keeps it as a standby, so that it stays caught up.
            let waits = |task: &&TaskId| !is_free(task) && ends.get(*task).is_some_and(Option::is_some);
            let standbys = member.standby.iter().chain(member.active.iter().filter(waits)).copied().collect();
            let warm_ups = member.warm_up.clone();
            let awaits_tasks = !member.active.iter().all(|task| is_free(&task));
            let notice = AssignmentInfo {
                stops_all,
                awaits_tasks,
                awaits_members,
                standbys,
                warm_ups,
                hosts: hosts.clone(),
                deployment: report.deployment.map(|reported| Deployment { layout, ..reported }),
            };
            MemberAssignment {
                partitions: free.flatten().cloned().collect(),
                user_data: Some(notice.encode()),
            }
        };
        let ids = ordered.iter().map(|member| member.member_id.clone());
        Ok(ids.zip(given.iter().zip(&reports).map(assignment)).collect())
    }

    fn on_assignment(&self, assignment: &MemberAssignment, _group: &ConsumerGroupMetadata) {
        let mut notice = assignment.user_data.as_deref().and_then(AssignmentInfo::decode).unwrap_or_default();
        let is_first = !self.has_assignment.swap(true, Ordering::AcqRel);
        let is_outdated =
            is_first && notice.deployment.is_none_or(|known| known.settings != self.view.deployment.settings);
        let has_other_layout = self.has_other_layout(notice.deployment);
        if has_other_layout {
            if !is_outdated {
                tidemill_config::warn(
                    &"the group leader runs a topology with other input topics or stores; this instance gets no tasks \
                      until both run the same version",
                );
            }
            // The task ids are those of the other topology.
            notice.hosts.clear();
            notice.standbys.clear();
            notice.warm_ups.clear();
        }
        // A leader of release 0.2 does not compare layouts.
        let has_state = |task: &TaskId| self.changelogs.has_any(task.sub_topology);
        let warm_ups: BTreeSet<TaskId> = notice.warm_ups.into_iter().filter(has_state).collect();
        let standbys =
            notice.standbys.into_iter().filter(has_state).chain(warm_ups.iter().copied()).collect();
        *self.view.hosts.write() = notice.hosts;
        *self.inbox.instructions.lock() = Some(AssignmentInstructions {
            stops: notice.stops_all,
            is_outdated,
            has_other_layout,
            awaits_tasks: notice.awaits_tasks,
            awaits_members: notice.awaits_members,
            standbys,
            warm_ups,
        });
    }
}
