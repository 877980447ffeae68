//! The inputs of a task: its configuration, its plugin and the worker's shared state.

use std::sync::Arc;

use tidemill_access::Identity;
use tidemill_client::Admin;
use tidemill_client::ConsumerConfig;
use tidemill_client::retention::LogInspector;
use tidemill_connect_api::{Config, Connector, Settings, TaskContext};
use tidemill_connect_api::{OffsetMap, StoredOffsets};
use tidemill_environment::Clock;

use super::task_error::TaskError;
use super::task_health::TaskHealth;
use super::task_metrics::TaskMetrics;
use crate::config::WorkerConfig;
use crate::plugins::Plugins;
use crate::plugins::is_sink;
use crate::plugins::with_defaults;
use crate::secrets::SecretMask;
use crate::storage::{ConfigTopic, OffsetTopic, StatusTopic, TaskId};

/// The state shared by the herder and all tasks of a worker.
pub(super) struct SharedState {
    pub(super) config: WorkerConfig,
    pub(super) cluster_id: String,
    pub(super) plugins: Plugins,
    pub(super) configs: ConfigTopic,
    pub(super) offsets: OffsetTopic,
    pub(super) statuses: StatusTopic,
    pub(super) clock: Arc<dyn Clock>,
}

/// Everything needed to run one task.
#[derive(Clone)]
pub(super) struct TaskJob {
    pub(super) id: TaskId,
    /// The connector configuration, from which the worker reads converters, transforms and client overrides.
    pub(super) connector_config: Config,
    /// The caller who submitted it, if ACLs limit that caller.
    pub(super) submitter: Option<Identity>,
    /// The task configuration that the connector generated.
    pub(super) config: Config,
    /// The generation of the task configurations that this job belongs to.
    pub(super) generation: i64,
    pub(super) plugin: Arc<dyn Connector>,
    /// The secrets to mask in messages about the task.
    pub(super) masked: SecretMask,
    pub(super) metrics: Arc<TaskMetrics>,
    pub(super) health: Arc<TaskHealth>,
    pub(super) shared: Arc<SharedState>,
}

impl TaskJob {
    /// Returns a copy of the job with its secret references resolved.
    pub(super) fn with_secrets(&self) -> Result<Self, TaskError> {
        let SharedState { config: worker, plugins, .. } = &*self.shared;
        let configs = [&self.connector_config, &self.config];
        let mut secrets = configs.map(|config| plugins.secrets_in(config, &worker.secrets)).concat();
        let [connector_config, config] = configs.map(|config| {
            let resolve = |(key, value): (&String, &String)| {
                Ok((key.clone(), worker.secrets.resolve(key, value, &mut secrets)?))
            };
            config.iter().map(resolve).collect::<Result<Config, _>>().map_err(TaskError::Secret)
        });
        let masked = SecretMask::new(secrets);
        let connector_config = with_defaults(self.plugin.as_ref(), &connector_config?);
        let config = with_defaults(self.plugin.as_ref(), &config?);
        Ok(Self { connector_config, config, masked, ..self.clone() })
    }

    /// Returns a job for work on a connector outside of its tasks.
    pub(super) fn detached(
        shared: &Arc<SharedState>,
        plugin: Arc<dyn Connector>,
        connector: &str,
        config: &Config,
        submitter: Option<Identity>,
    ) -> Self {
        Self {
            id: TaskId { connector: connector.to_owned(), number: 0 },
            config: plugin.task_configs(config, 1).into_iter().next().unwrap_or_default(),
            connector_config: config.clone(),
            submitter,
            generation: 0,
            plugin,
            masked: SecretMask::default(),
            metrics: Arc::default(),
            health: Arc::default(),
            shared: Arc::clone(shared),
        }
    }

    /// Returns the plugin's defaults, of which some yield to the worker's configuration.
    pub(super) fn defaults(&self) -> Config {
        self.plugin.defaults(&self.connector_config)
    }

    /// Returns the stored offsets of the connector.
    pub(super) fn stored_offsets(&self) -> ConnectorOffsets {
        ConnectorOffsets { shared: Arc::clone(&self.shared), connector: self.id.connector.clone() }
    }

    /// Returns the command that compares and repairs the connector.
    pub(super) fn repair_command(&self) -> String {
        format!("tidemill connector verify {} --repair", self.id.connector)
    }

    /// Returns the configuration of a consumer that looks at the connector's topics. It has the cluster and the identity
    /// of the client that reads or writes them, which the worker's other clients need not share.
    pub(super) fn topic_reader(&self) -> Result<ConsumerConfig, TaskError> {
        let worker = &self.shared.config;
        let mut config = worker.consumer(None, &self.connector_config).map_err(TaskError::Client)?;
        if !is_sink(self.plugin.as_ref()) {
            config.connection =
                worker.producer(&self.connector_config).map_err(TaskError::Client)?.connection;
        }
        Ok(config)
    }

    /// Connects an admin client with the cluster and the identity of [`Self::topic_reader`].
    pub(super) fn topic_admin(&self) -> Result<Admin, TaskError> {
        let mut config = self.shared.config.admin(&self.connector_config).map_err(TaskError::Client)?;
        config.connection = self.topic_reader()?.connection;
        Admin::connect(config).map_err(TaskError::Client)
    }

    pub(super) fn inspector(&self) -> Result<LogInspector, TaskError> {
        Ok(LogInspector::new(self.topic_admin()?, self.topic_reader()?))
    }

    /// Returns the context that is passed to the connector's task when it starts.
    pub(super) fn context(&self) -> Result<TaskContext, TaskError> {
        let settings = Settings::read(self.plugin.keys(), &self.config);
        Ok(TaskContext {
            id: format!("{}-{}", self.id.connector, self.id.number),
            cluster_id: self.shared.cluster_id.clone(),
            settings: settings.map_err(|problems| TaskError::Config { problems })?,
            gauges: Arc::clone(&self.metrics) as _,
        })
    }
}

/// The stored offsets of one connector.
pub(super) struct ConnectorOffsets {
    shared: Arc<SharedState>,
    connector: String,
}

impl StoredOffsets for ConnectorOffsets {
    fn get(&self, partition: &OffsetMap) -> Option<OffsetMap> {
        self.shared.offsets.get(&self.connector, partition)
    }

    fn checkpoint_names(&self) -> Vec<String> {
        self.shared.offsets.checkpoint_names(&self.connector)
    }
}
