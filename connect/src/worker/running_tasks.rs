//! The tasks that run on this worker: they follow what is stored, and what the worker was given.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemill_connect_api::Connector;
use tokio::sync::Mutex;

use super::running_task::{RunningTask, TaskVersion};
use super::task_figures::TaskFigures;
use super::task_job::{Surroundings, TaskJob};
use crate::plugins::is_sink;
use crate::secrets::Masked;
use crate::storage::{StoredConnector, TargetState, TaskId, TaskState};

/// See the module.
pub(super) struct RunningTasks {
    surroundings: Arc<Surroundings>,
    running: Mutex<BTreeMap<TaskId, RunningTask>>,
}

impl RunningTasks {
    pub(super) fn new(surroundings: Arc<Surroundings>) -> Self {
        Self { surroundings, running: Mutex::default() }
    }

    /// Ends what is not to run, or not like this, and starts what is missing. Returns what runs from now on.
    pub(super) async fn follow(&self, is_mine: impl Fn(&TaskId) -> bool) -> BTreeSet<TaskId> {
        let mut running = self.running.lock().await;
        let Surroundings { configs, statuses, config, .. } = &*self.surroundings;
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
        self.surroundings.plugins.find(connector.config.get("connector.class")?)
    }

    /// Returns which tasks of a connector are to run; nothing if none can run now.
    fn version(&self, connector: &StoredConnector) -> Option<TaskVersion> {
        let needs_fence =
            needs_fence(self.plugin(connector)?.as_ref(), self.surroundings.config.is_exactly_once);
        let can_run = connector.target != TargetState::Stopped && (connector.is_fenced || !needs_fence);
        let is_paused = connector.target == TargetState::Paused;
        can_run.then_some(TaskVersion { generation: connector.generation, is_paused })
    }

    fn job(&self, id: &TaskId, connector: &StoredConnector) -> Option<TaskJob> {
        Some(TaskJob {
            id: id.clone(),
            connector_config: connector.config.clone(),
            config: connector.tasks.get(id.number)?.clone(),
            generation: connector.generation,
            plugin: Arc::clone(self.plugin(connector)?),
            masked: Masked::default(),
            figures: Arc::default(),
            surroundings: Arc::clone(&self.surroundings),
        })
    }

    /// Waits until nobody starts or ends tasks.
    pub(super) async fn rest(&self) {
        drop(self.running.lock().await);
    }

    /// Returns the figures of all tasks that run here.
    pub(super) async fn figures(&self) -> BTreeMap<TaskId, Arc<TaskFigures>> {
        let running = self.running.lock().await;
        running.iter().map(|(id, task)| (id.clone(), Arc::clone(&task.figures))).collect()
    }

    /// Gives all tasks up, as if the worker had crashed.
    pub(super) async fn abandon(&self) {
        self.running.lock().await.clear();
    }
}

/// Says whether tasks must wait until nobody writes for earlier ones any more (KIP-618).
pub(super) fn needs_fence(plugin: &dyn Connector, is_exactly_once: bool) -> bool {
    is_exactly_once && !is_sink(plugin)
}
