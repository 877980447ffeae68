//! Who of a group runs which task.
//!
//! Partitions are assigned, tasks are meant: a task goes with its partition of every topic its sub-topology reads. The member
//! that leads decides (`distribution`) by what the others tell it (`messages`) and by the ends of the changelogs. Members keep
//! what they have while the group rebalances; a task that is to move is first given up and then given (KIP-429).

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

pub(crate) use distribution::StandbyRules;
pub use messages::StateHost;

use super::errors::kinds::ThreadError;
use super::restore::changelogs::Changelogs;
use super::topics::sources::SourceTopics;
use crate::state::StateDirectory;
use crate::task_id::TaskId;
use distribution::{Member, distribute};
use messages::{Notice, Report};

/// What the threads of a process know of their group.
#[derive(Debug, Default)]
pub(crate) struct GroupView {
    /// `application.server`
    endpoint: String,
    hosts: RwLock<Vec<StateHost>>,
    stops_all: AtomicBool,
}

impl GroupView {
    pub(super) fn new(endpoint: Option<&str>) -> Self {
        Self { endpoint: endpoint.unwrap_or_default().to_owned(), ..Self::default() }
    }

    /// Returns the processes that answer queries.
    pub(crate) fn hosts(&self) -> Vec<StateHost> {
        self.hosts.read().clone()
    }

    /// Has every member stop with the next rebalance.
    pub(super) fn stop_all(&self) {
        self.stops_all.store(true, Ordering::Release);
    }
}

/// What the leader told a thread and the thread has not looked at yet.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    notice: Mutex<Option<Notice>>,
    /// Why the thread, which leads, assigned nothing.
    refusal: Mutex<Option<ThreadError>>,
}

/// What a thread is to do by the last assignment.
pub(super) struct Instructions {
    /// Another member had everything stopped.
    pub(super) stops: bool,
    /// Tasks are to come with the next rebalance.
    pub(super) awaits_tasks: bool,
    /// The tasks whose state is to be followed.
    pub(super) standbys: BTreeSet<TaskId>,
    /// Those of them that are to run when they have caught up.
    pub(super) warm_ups: BTreeSet<TaskId>,
}

impl Inbox {
    /// Returns what is new.
    pub(super) fn take(&self) -> Option<Instructions> {
        let notice = self.notice.lock().take()?;
        let warm_ups: BTreeSet<TaskId> = notice.warm_ups.into_iter().collect();
        let standbys = notice.standbys.into_iter().chain(warm_ups.iter().copied()).collect();
        let (stops, awaits_tasks) = (notice.stops_all, notice.awaits_tasks);
        Some(Instructions { stops, awaits_tasks, standbys, warm_ups })
    }

    /// Returns why nothing can be assigned, if that is so.
    pub(super) fn take_refusal(&self) -> Option<ThreadError> {
        self.refusal.lock().take()
    }

    fn refuse(&self, error: ThreadError) -> AssignError {
        let reason = error.to_string();
        *self.refusal.lock() = Some(error);
        AssignError { reason }
    }
}

/// The assignor of every application: all its members know the same topology.
pub(super) struct TaskAssignor {
    /// Weak, so that a consumer that is being closed does not keep the directory locked.
    pub(super) directory: Weak<StateDirectory>,
    /// Weak, so that it does not keep the user's closures either.
    pub(super) sources: Weak<SourceTopics>,
    pub(super) changelogs: Changelogs,
    pub(super) rules: StandbyRules,
    pub(super) view: Arc<GroupView>,
    pub(super) inbox: Arc<Inbox>,
}

impl fmt::Debug for TaskAssignor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("TaskAssignor").field("rules", &self.rules).finish_non_exhaustive()
    }
}

impl TaskAssignor {
    /// Returns where the changelogs of each task end, as one sum; nothing for tasks without.
    fn ends(&self, tasks: &BTreeMap<TaskId, Vec<TopicPartition>>) -> BTreeMap<TaskId, Option<i64>> {
        let has_state = |task: &TaskId| self.changelogs.has_any(task.sub_topology);
        let mut ends: BTreeMap<TaskId, Option<i64>> =
            tasks.keys().map(|task| (*task, has_state(task).then_some(0))).collect();
        match self.changelogs.ends(tasks.keys().copied()) {
            Ok(found) => ends.extend(found.into_iter().map(|(task, end)| (task, Some(end)))),
            // Without ends nobody has to catch up: tasks move at once, and restore where they go.
            Err(error) => tracing::warn!(%error, "tasks are assigned without a look at their changelogs"),
        }
        ends
    }
}

/// The sub-topology that reads each topic.
type Readers = BTreeMap<String, usize>;

fn tasks(readers: &Readers, metadata: &Metadata) -> BTreeMap<TaskId, Vec<TopicPartition>> {
    let mut tasks: BTreeMap<TaskId, Vec<TopicPartition>> = BTreeMap::new();
    for (topic, sub_topology) in readers {
        let Some(topic) = metadata.topics.get(topic.as_str()) else {
            continue;
        };
        for partition in &topic.partitions {
            let id = TaskId { sub_topology: *sub_topology, partition: partition.partition };
            let partition = TopicPartition::new(Arc::clone(&topic.name), partition.partition);
            tasks.entry(id).or_default().push(partition);
        }
    }
    tasks
}

fn member(readers: &Readers, subscription: &MemberSubscription, report: &Report) -> Member {
    let task = |partition: &TopicPartition| {
        let sub_topology = *readers.get(&*partition.topic)?;
        Some(TaskId { sub_topology, partition: partition.partition })
    };
    Member {
        // What tells nothing of itself is a process of its own.
        process: if report.process.is_empty() { &subscription.member_id } else { &report.process }.clone(),
        owned: subscription.owned.iter().filter_map(task).collect(),
        positions: report.positions.clone(),
        ..Member::default()
    }
}

/// The processes that answer queries, with the tasks of all their threads.
fn hosts(members: &[Member], reports: &[Report]) -> Vec<StateHost> {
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
        let report = Report {
            stops_all: self.view.stops_all.load(Ordering::Acquire),
            process: directory.process_id().to_owned(),
            endpoint: self.view.endpoint.clone(),
            positions: directory.positions(),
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
        let plan = sources.plan_again(metadata).map_err(|error| self.inbox.refuse(error))?;
        let tasks = tasks(&plan.readers, metadata);
        let mut ordered: Vec<&MemberSubscription> = members.iter().collect();
        ordered.sort_unstable_by(|one, other| one.order().cmp(&other.order()));
        let report = |member: &&MemberSubscription| {
            member.user_data.as_deref().and_then(Report::decode).unwrap_or_default()
        };
        let reports: Vec<Report> = ordered.iter().map(report).collect();
        let subscribed = ordered.iter().zip(&reports);
        let mut given: Vec<Member> =
            subscribed.map(|(subscription, report)| member(&plan.readers, subscription, report)).collect();
        let ends = self.ends(&tasks);
        distribute(&ends, &mut given, self.rules);
        let stops_all = reports.iter().any(|report| report.stops_all);
        let hosts = hosts(&given, &reports);
        let assignment = |member: &Member| {
            // Whoever still has a task gives it up first.
            let is_free = |task: &&TaskId| {
                member.owned.contains(task) || given.iter().all(|other| !other.owned.contains(task))
            };
            let free = member.active.iter().filter(is_free).filter_map(|task| tasks.get(task));
            // Until then the next owner stays as close to it as it is.
            let waits = |task: &&TaskId| !is_free(task) && ends.get(*task).is_some_and(Option::is_some);
            let standbys = member.standby.iter().chain(member.active.iter().filter(waits)).copied().collect();
            let warm_ups = member.warm_up.clone();
            let awaits_tasks = !member.active.iter().all(|task| is_free(&task));
            let notice = Notice { stops_all, awaits_tasks, standbys, warm_ups, hosts: hosts.clone() };
            MemberAssignment {
                partitions: free.flatten().cloned().collect(),
                user_data: Some(notice.encode()),
            }
        };
        let ids = ordered.iter().map(|member| member.member_id.clone());
        Ok(ids.zip(given.iter().map(assignment)).collect())
    }

    fn on_assignment(&self, assignment: &MemberAssignment, _group: &ConsumerGroupMetadata) {
        let notice = assignment.user_data.as_deref().and_then(Notice::decode).unwrap_or_default();
        self.view.hosts.write().clone_from(&notice.hosts);
        *self.inbox.notice.lock() = Some(notice);
    }
}
