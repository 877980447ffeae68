//! Starts and stops this worker's tasks to match the stored configuration and the group assignment.
//!
//! A task runs if it is assigned to this worker and its connector is neither stopped nor paused. An exactly-once source
//! task also waits until the leader has fenced the previous generation (KIP-618).
//!
//! A task is never reconfigured in place: a new generation, a pause, a resume or a restart request replaces it. All
//! outdated tasks of this worker have stopped, or have been abandoned after `task.shutdown.graceful.timeout.ms`, before
//! any new one starts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemill_connect_api::Connector;
use tokio::sync::Mutex;

use super::running_task::{RunningTask, TaskVersion};
use super::task_job::{SharedState, TaskJob};
use super::task_metrics::TaskMetrics;
use crate::plugins::is_sink;
use crate::secrets::SecretMask;
use crate::storage::{StoredConnector, TargetState, TaskId, TaskState};

/// The tasks running on this worker.
pub(super) struct RunningTasks {
    shared: Arc<SharedState>,
    running: Mutex<BTreeMap<TaskId, RunningTask>>,
}

impl RunningTasks {
    pub(super) fn new(shared: Arc<SharedState>) -> Self {
        Self { shared, running: Mutex::default() }
    }

    /// Stops tasks that are unassigned, outdated or due for a restart, and starts missing ones. Returns the
    /// running tasks.
    pub(super) async fn follow(&self, is_mine: impl Fn(&TaskId) -> bool) -> BTreeSet<TaskId> {
        let mut running = self.running.lock().await;
        let SharedState { configs, statuses, config, .. } = &*self.shared;
        let mut wanted = BTreeMap::new();
        for name in configs.names() {
            let Some(connector) = configs.get(&name).map(Arc::new) else { continue };
            let Some(version) = self.version(&connector) else { continue };
            let tasks = (0..connector.tasks.len()).map(|number| TaskId { connector: name.clone(), number });
            wanted.extend(tasks.filter(&is_mine).map(|id| (id, (version, Arc::clone(&connector)))));
        }
        let ended = running.extract_if(.., |id, task| {
            let is_same = wanted.get(id).is_some_and(|(version, _)| *version == task.version);
            let state = statuses.get(&id.connector, Some(id.number)).state;
            !is_same || task.is_to_restart(id.number, &configs.restarts(&id.connector), state)
        });
        let (ended_ids, ended): (Vec<TaskId>, Vec<RunningTask>) = ended.unzip();
        RunningTask::stop(ended, config.shutdown_timeout).await;
        ended_ids.iter().for_each(|id| statuses.release(id));
        for (id, (version, connector)) in wanted {
            if running.contains_key(&id) {
                continue;
            }
            if version.is_paused {
                statuses.put(&id.connector, Some(id.number), TaskState::Paused, None).await;
            }
            if let Some(job) = self.job(&id, &connector) {
                running.insert(id, RunningTask::start(job, version));
            }
        }
        running.keys().cloned().collect()
    }

    fn plugin(&self, connector: &StoredConnector) -> Option<&Arc<dyn Connector>> {
        self.shared.plugins.find(connector.config.get("connector.class")?)
    }

    /// Returns the version of a connector's tasks that should run, or `None` if they cannot run now.
    fn version(&self, connector: &StoredConnector) -> Option<TaskVersion> {
        let needs_fence = needs_fence(self.plugin(connector)?.as_ref(), self.shared.config.is_exactly_once);
        let can_run = connector.target != TargetState::Stopped && (connector.is_fenced || !needs_fence);
        let is_paused = connector.target == TargetState::Paused;
        can_run.then_some(TaskVersion { generation: connector.generation, is_paused })
    }

    fn job(&self, id: &TaskId, connector: &StoredConnector) -> Option<TaskJob> {
        Some(TaskJob {
            id: id.clone(),
            connector_config: connector.config.clone(),
            submitter: connector.submitter.clone(),
            config: connector.tasks.get(id.number)?.clone(),
            generation: connector.generation,
            plugin: Arc::clone(self.plugin(connector)?),
            masked: SecretMask::default(),
            metrics: Arc::default(),
            health: Arc::default(),
            shared: Arc::clone(&self.shared),
        })
    }

    /// Waits until no task is being started or stopped.
    pub(super) async fn wait_until_idle(&self) {
        drop(self.running.lock().await);
    }

    /// Returns the metrics of all tasks on this worker.
    pub(super) async fn metrics(&self) -> BTreeMap<TaskId, Arc<TaskMetrics>> {
        let running = self.running.lock().await;
        running.iter().map(|(id, task)| (id.clone(), Arc::clone(&task.metrics))).collect()
    }

    /// Abandons all tasks, to simulate a crash.
    pub(super) async fn abandon(&self) {
        self.running.lock().await.clear();
    }
}

/// Returns whether a connector's tasks must wait until the previous generation is fenced (KIP-618).
pub(super) fn needs_fence(plugin: &dyn Connector, is_exactly_once: bool) -> bool {
    is_exactly_once && !is_sink(plugin)
}
