//! The leader's duties: generating task configurations, fencing earlier source tasks and publishing connector
//! statuses.
//!
//! All decisions depend only on stored state, so a new leader continues where the previous one stopped.

use std::sync::Arc;

use tidemill_client::Admin;
use tidemill_connect_api::Config;

use super::running_tasks::needs_fence;
use super::task_error::explain;
use super::task_job::SharedState;
use crate::storage::{StoredConnector, TargetState, TaskState};

/// Brings the stored task configurations in line with the connector configurations.
pub(super) struct TaskGenerator(pub(super) Arc<SharedState>);

impl TaskGenerator {
    /// Regenerates the task configurations of every changed connector, and updates all connector statuses.
    pub(super) async fn reconcile(&self) {
        for name in self.0.configs.names() {
            let Some(connector) = self.0.configs.get(&name) else { continue };
            let (state, trace) = match (connector.target, self.generate(&name, &connector).await) {
                (TargetState::Stopped, _) => (TaskState::Stopped, None),
                (_, Err(trace)) => (TaskState::Failed, Some(trace)),
                (TargetState::Started, _) => (TaskState::Running, None),
                (TargetState::Paused, _) => (TaskState::Paused, None),
            };
            self.0.statuses.put(&name, None, state, trace).await;
        }
    }

    /// Generates and stores a connector's task configurations if they are outdated. The error is the trace
    /// for its status.
    async fn generate(&self, name: &str, connector: &StoredConnector) -> Result<(), String> {
        let SharedState { configs, config: worker, plugins, .. } = &*self.0;
        let class = connector.config.get("connector.class").map_or("", String::as_str);
        let plugin = plugins
            .find(class)
            .ok_or_else(|| format!("connector class {class} is not available on this worker"))?;
        if !connector.has_current_tasks {
            let tasks = match connector.target {
                TargetState::Stopped => Vec::new(),
                _ => plugin.task_configs(&connector.config, max_tasks(&connector.config)),
            };
            configs.put_tasks(name, &tasks).await.map_err(|error| explain(&error))?;
        }
        let connector = configs.get(name).unwrap_or_default();
        if needs_fence(plugin.as_ref(), worker.is_exactly_once) && !connector.is_fenced {
            self.fence(name, &connector).await?;
        }
        Ok(())
    }

    /// Fences the producers of the previous task generation, on whichever worker they still run (KIP-618).
    async fn fence(&self, name: &str, connector: &StoredConnector) -> Result<(), String> {
        let worker = &self.0.config;
        let ids: Vec<String> =
            (0..connector.fenced_tasks).map(|task| worker.transactional_id(name, task)).collect();
        if !ids.is_empty() {
            let admin = worker.admin(&Config::new()).and_then(Admin::connect);
            let admin = admin.map_err(|error| explain(&error))?;
            let fenced = admin.fence_producers(&ids.iter().map(String::as_str).collect::<Vec<_>>()).await;
            for (_, fenced) in fenced.map_err(|error| explain(&error))? {
                fenced.map_err(|error| explain(&error))?;
            }
        }
        let stored = self.0.configs.put_fence(name, connector.tasks.len()).await;
        stored.map_err(|error| explain(&error))
    }
}

pub(super) fn max_tasks(config: &Config) -> usize {
    config.get("tasks.max").and_then(|value| value.trim().parse().ok()).unwrap_or(1)
}
