//! What a task is given to run.

use std::sync::Arc;

use tidemill_connect_api::{Config, Connector, Settings, TaskContext};
use tidemill_environment::Clock;

use super::task_error::TaskError;
use super::task_figures::TaskFigures;
use crate::config::WorkerConfig;
use crate::plugins::Plugins;
use crate::secrets::Masked;
use crate::storage::{ConfigTopic, OffsetTopic, StatusTopic, TaskId};

/// What the tasks of a worker share.
pub(super) struct Surroundings {
    pub(super) config: WorkerConfig,
    pub(super) cluster_id: String,
    pub(super) plugins: Plugins,
    pub(super) configs: ConfigTopic,
    pub(super) offsets: OffsetTopic,
    pub(super) statuses: StatusTopic,
    pub(super) clock: Arc<dyn Clock>,
}

/// See the module.
#[derive(Clone)]
pub(super) struct TaskJob {
    pub(super) id: TaskId,
    /// Of the connector: what concerns the worker.
    pub(super) connector_config: Config,
    /// Of the task: what the connector made of it.
    pub(super) config: Config,
    /// That of the connector's tasks when it was given out.
    pub(super) generation: i64,
    pub(super) plugin: Arc<dyn Connector>,
    /// What no text about the task may have.
    pub(super) masked: Masked,
    pub(super) figures: Arc<TaskFigures>,
    pub(super) surroundings: Arc<Surroundings>,
}

impl TaskJob {
    /// Puts secrets in the places of the references to them.
    pub(super) fn with_secrets(&self) -> Result<Self, TaskError> {
        let Surroundings { config: worker, plugins, .. } = &*self.surroundings;
        let configs = [&self.connector_config, &self.config];
        let mut secrets = configs.map(|config| plugins.secrets_in(config, &worker.secrets)).concat();
        let [connector_config, config] = configs.map(|config| {
            let resolve = |(key, value): (&String, &String)| {
                Ok((key.clone(), worker.secrets.resolve(key, value, &mut secrets)?))
            };
            config.iter().map(resolve).collect::<Result<Config, _>>().map_err(TaskError::Secret)
        });
        let masked = Masked::new(secrets);
        Ok(Self { connector_config: connector_config?, config: config?, masked, ..self.clone() })
    }

    /// Returns what the connector's task is started with.
    pub(super) fn context(&self) -> Result<TaskContext, TaskError> {
        let settings = Settings::read(self.plugin.keys(), &self.config);
        Ok(TaskContext {
            id: format!("{}-{}", self.id.connector, self.id.number),
            cluster_id: self.surroundings.cluster_id.clone(),
            settings: settings.map_err(|problems| TaskError::Config { problems })?,
            gauges: Arc::clone(&self.figures) as _,
        })
    }
}
