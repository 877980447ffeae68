//! What the REST API talks to. What is stored says what is to run; here everything follows it.
//!
//! What the API may change is in `changes` and `offsets`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use tidemill_access::Authorizer;
use tidemill_client::{Admin, AdminError, ConfigError};
use tidemill_connect_api::Config;
use tidemill_environment::SystemClock;
use tokio::sync::{Mutex, MutexGuard};

use super::division::Division;
use super::request_error::RequestError;
use super::running_tasks::RunningTasks;
use super::task_figures::TaskFigures;
use super::task_job::Surroundings;
use crate::cluster::Member;
use crate::config::WorkerConfig;
use crate::loggers::{self, Loggers};
use crate::plugins::{Plugins, is_sink};
use crate::storage::{
    ConfigTopic, OffsetTopic, Status, StatusTopic, StorageError, StoredConnector, TaskId, TaskState,
};

/// Why a worker does not start.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OpenError {
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("the configuration of the worker's clients is wrong")]
    Client(#[from] ConfigError),
    #[error("the Kafka cluster does not answer (bootstrap.servers)")]
    Cluster(#[from] AdminError),
}

/// See the module.
pub(crate) struct Herder {
    pub(super) surroundings: Arc<Surroundings>,
    division: Division,
    tasks: RunningTasks,
    /// Nothing if the worker is alone.
    member: Option<Member>,
    pub(crate) loggers: Loggers,
    /// Decides who may ask the REST API for what.
    pub(crate) authorizer: Authorizer,
    /// Up to where levels were set that are for all workers.
    levels_until: AtomicI64,
    /// Whoever changes something holds it meanwhile.
    pub(super) changes: Mutex<()>,
}

impl Herder {
    /// Reads what is stored, and starts what is to run here.
    pub(crate) async fn open(
        config: WorkerConfig,
        plugins: Plugins,
        loggers: Loggers,
        worker_id: String,
        authorizer: Authorizer,
    ) -> Result<Arc<Self>, OpenError> {
        let clock = Arc::new(SystemClock::new());
        let admin = config.admin(&Config::new()).and_then(Admin::connect)?;
        // A new topic takes a while to be led: they wait for that together.
        let (configs, offsets, statuses) = tokio::try_join!(
            ConfigTopic::open(&config),
            OffsetTopic::open(&config),
            StatusTopic::open(&config, worker_id.clone()),
        )?;
        let surroundings = Arc::new(Surroundings {
            cluster_id: admin.describe_cluster().await?.cluster_id,
            configs,
            offsets,
            statuses,
            clock: Arc::clone(&clock) as _,
            plugins,
            config,
        });
        let config = &surroundings.config;
        let member = config.group.as_ref().map(|group| Member::join(config, group, worker_id, clock));
        let herder = Arc::new(Self {
            division: Division(Arc::clone(&surroundings)),
            tasks: RunningTasks::new(Arc::clone(&surroundings)),
            member: member.transpose()?,
            loggers,
            authorizer,
            levels_until: AtomicI64::new(surroundings.configs.end()),
            changes: Mutex::default(),
            surroundings,
        });
        herder.settle().await;
        Ok(herder)
    }

    /// Follows what others change, for as long as the worker runs.
    pub(crate) async fn follow(self: Arc<Self>) {
        /// What failed may succeed after this time.
        const LOOK: Duration = Duration::from_secs(30);
        let mut stored = self.surroundings.configs.changes();
        loop {
            let ordered = async {
                match &self.member {
                    Some(member) => member.changed().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                Ok(()) = stored.changed() => {}
                () = ordered => {}
                () = tokio::time::sleep(LOOK) => {}
            }
            self.follow_levels();
            let _changes = self.changes.lock().await;
            self.settle().await;
            if self.outage().is_none() {
                self.surroundings.statuses.republish().await;
            }
        }
    }

    /// Sets the levels that were set for all workers since the last time.
    fn follow_levels(&self) {
        let configs = &self.surroundings.configs;
        let until = configs.end();
        let since = self.levels_until.swap(until, Ordering::Relaxed);
        for (logger, level) in configs.levels_since(since) {
            if let Some(level) = loggers::level(&level) {
                self.loggers.set(&logger, level, self.surroundings.clock.now().wall_ms);
            }
        }
    }

    /// Has everything follow what is stored: connectors, if this worker leads, and the tasks that run here.
    pub(super) async fn settle(&self) {
        if self.is_leader() {
            self.division.settle().await;
        }
        let is_mine = |task: &TaskId| self.member.as_ref().is_none_or(|member| member.has(task));
        let running = self.tasks.follow(is_mine).await;
        if let Some(member) = &self.member {
            member.tell(self.surroundings.configs.all_tasks(), running);
        }
    }

    fn is_leader(&self) -> bool {
        self.member.as_ref().is_none_or(Member::is_leader)
    }

    /// Returns which worker changes connectors, `host:port`, unless it is this one.
    pub(crate) fn other_leader(&self) -> Option<Result<String, RequestError>> {
        let member = self.member.as_ref().filter(|member| !member.is_leader())?;
        Some(member.leader().ok_or(RequestError::NoLeader))
    }

    /// Begins a change, which lasts until the result is dropped.
    pub(super) async fn change(&self) -> Result<MutexGuard<'_, ()>, RequestError> {
        let change = self.changes.lock().await;
        if self.is_leader() { Ok(change) } else { Err(RequestError::NotLeader) }
    }

    /// Stops all tasks.
    pub(crate) async fn stop(&self) {
        let _change = self.changes.lock().await;
        let timeout = self.surroundings.config.shutdown_timeout;
        drop(self.tasks.follow(|_| false).await);
        if let Some(member) = &self.member {
            member.leave(timeout).await;
        }
    }

    /// Ends without a word to anybody, as a crash would.
    pub(crate) async fn abandon(&self) {
        self.member.iter().for_each(Member::abandon);
        self.tasks.abandon().await;
    }

    /// Waits until nobody changes anything.
    pub(crate) async fn rest(&self) {
        drop(self.changes.lock().await);
        self.tasks.rest().await;
    }

    /// Returns what can be run.
    pub(crate) fn plugins(&self) -> &Plugins {
        &self.surroundings.plugins
    }

    /// Returns the id of the Kafka cluster that it belongs to.
    pub(crate) fn cluster_id(&self) -> &str {
        &self.surroundings.cluster_id
    }

    /// Returns how the worker runs.
    pub(crate) fn config(&self) -> &WorkerConfig {
        &self.surroundings.config
    }

    /// Returns all connectors by name.
    pub(crate) fn connectors(&self) -> BTreeMap<String, StoredConnector> {
        let configs = &self.surroundings.configs;
        let names = configs.names().into_iter();
        names.filter_map(|name| configs.get(&name).map(|connector| (name, connector))).collect()
    }

    /// Returns a connector as it is stored.
    pub(crate) fn connector(&self, name: &str) -> Result<StoredConnector, RequestError> {
        let connector = self.surroundings.configs.get(name);
        connector.ok_or_else(|| RequestError::UnknownConnector { connector: name.to_owned() })
    }

    /// Returns a configuration as it may be shown.
    pub(crate) fn shown(&self, config: &Config) -> Config {
        self.plugins().shown(config, &self.config().secrets)
    }

    /// Returns what a connector, or one of its tasks, is doing.
    pub(crate) fn status(&self, name: &str, task: Option<usize>) -> Status {
        let mut status = self.surroundings.statuses.get(name, task);
        if !status.state.is_active() {
            return status;
        }
        let id = task.map(|number| TaskId { connector: name.to_owned(), number });
        let is_unassigned =
            self.member.as_ref().zip(id).is_some_and(|(member, id)| member.is_unassigned(&id));
        let outage = self.outage();
        if is_unassigned || outage.is_some() {
            (status.state, status.trace) = (TaskState::Unassigned, outage.map(str::to_owned));
        }
        status
    }

    /// Returns why no task can make progress, if the worker has lost its cluster or its group.
    pub(crate) fn outage(&self) -> Option<&'static str> {
        /// Shorter interruptions, such as a leader election, are not reported.
        const MIN_OUTAGE: Duration = Duration::from_secs(10);
        if self.surroundings.statuses.cluster_unreachable_for() > MIN_OUTAGE {
            return Some("The worker cannot reach any Kafka broker.");
        }
        let is_cut_off = self.member.as_ref().is_some_and(Member::is_cut_off);
        is_cut_off.then_some("The worker has lost its group coordinator and is rejoining the group.")
    }

    /// Returns the figures of all tasks that run here.
    pub(crate) async fn figures(&self) -> BTreeMap<TaskId, Arc<TaskFigures>> {
        self.tasks.figures().await
    }

    /// Returns how often the workers have shared the tasks, and how long ago they did last; nothing if this one is alone.
    pub(crate) fn rebalances(&self) -> Option<(u64, Duration)> {
        self.member.as_ref().map(Member::rebalances)
    }

    /// Says whether a configuration is one of a sink.
    pub(crate) fn is_sink(&self, config: &Config) -> bool {
        let plugin = config.get("connector.class").and_then(|class| self.plugins().find(class));
        plugin.is_some_and(|plugin| is_sink(plugin.as_ref()))
    }
}
