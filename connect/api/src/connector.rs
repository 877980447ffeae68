//! The [`Connector`] trait, and the types that source and sink tasks share.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use tidemill_recovery::{Recoverable, Recovery};

use crate::capture::TableTopic;
use crate::config::{Config, ConfigKey, ConfigProblem, Settings};
use crate::record::TopicPartition;
use crate::sink::SinkTask;
use crate::source::SourceTask;
use crate::{StoredOffsets, TableReader, TargetReader};

/// The boxed future that asynchronous connector methods return. It costs one allocation per call, and thus
/// per batch.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// An error that ends a connector's task.
#[derive(Debug, thiserror::Error)]
pub enum ConnectorError {
    /// A transient error, such as an unreachable or overloaded external system. The worker restarts the task
    /// after a backoff.
    #[error("temporarily unable to {action}")]
    Retriable {
        /// The failed action, as a verb phrase such as `read a.txt`.
        action: String,
        /// The cause.
        source: Box<dyn Error + Send + Sync>,
    },
    /// A permanent error. The task stays failed until an operator restarts it.
    #[error("cannot {action}")]
    Failed {
        /// The failed action, as a verb phrase such as `read a.txt`.
        action: String,
        /// The cause.
        source: Box<dyn Error + Send + Sync>,
    },
}

impl ConnectorError {
    /// Creates a transient error.
    pub fn retriable(action: impl Into<String>, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::Retriable { action: action.into(), source: source.into() }
    }

    /// Creates a permanent error.
    pub fn failed(action: impl Into<String>, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::Failed { action: action.into(), source: source.into() }
    }
}

impl Recoverable for ConnectorError {
    fn recovery(&self) -> Recovery {
        match self {
            Self::Retriable { .. } => Recovery::Retry,
            Self::Failed { .. } => Recovery::Fatal,
        }
    }
}

/// A task that has not been started yet.
pub enum Task {
    /// A task that reads from an external system.
    Source(Box<dyn SourceTask>),
    /// A task that writes to an external system.
    Sink(Box<dyn SinkTask>),
}

impl fmt::Debug for Task {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Source(_) => "Source",
            Self::Sink(_) => "Sink",
        })
    }
}

/// A connector plugin, which declares its configuration and creates tasks.
pub trait Connector: Send + Sync {
    /// Returns the class name that `connector.class` selects.
    fn class(&self) -> &'static str;

    /// Returns alternative class names, such as the name of a Java connector whose configurations this one
    /// accepts.
    fn aliases(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns the plugin's version.
    fn version(&self) -> &'static str;

    /// Returns the configuration keys, in display order.
    fn keys(&self) -> &'static [ConfigKey];

    /// Validates a configuration against the external system, and returns all problems found.
    ///
    /// Called only after each value has passed its own validation. The settings also include the common
    /// connector keys, such as a sink's `topics`.
    fn validate<'a>(&'a self, _settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// Returns the keys of the original connector that this one accepts without any effect.
    fn ignored_keys(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// Returns warnings about a configuration that passed [`validate`](Self::validate): set-ups that work but may lose data, each
    /// with its remedy.
    fn advise<'a>(&'a self, _config: &'a Config) -> BoxFuture<'a, Vec<String>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// Returns defaults that [`keys`](Self::keys) cannot state: those that depend on the connector's name, and those
    /// for keys of the worker, such as `value.converter.*`. The connector's and the worker's configurations take
    /// precedence.
    fn defaults(&self, _config: &Config) -> Config {
        Config::new()
    }

    /// Opens a reader of the tables of a source; `None` if they cannot be compared with its topics.
    fn table_reader<'a>(
        &'a self,
        _context: &'a TaskContext,
        _offsets: &'a dyn StoredOffsets,
    ) -> BoxFuture<'a, Result<Option<Box<dyn TableReader>>, ConnectorError>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Opens a reader of the targets of a sink; `None` if they cannot be compared with its topics.
    fn target_reader<'a>(
        &'a self,
        _context: &'a TaskContext,
    ) -> BoxFuture<'a, Result<Option<Box<dyn TargetReader>>, ConnectorError>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Returns whether this is a source whose tasks implement [`SourceTask::tables`].
    fn captures_tables(&self) -> bool {
        false
    }

    /// Returns the topics of the tables that a source would capture with a valid configuration, before transforms.
    fn table_topics<'a>(&'a self, _config: &'a Config) -> BoxFuture<'a, Vec<TableTopic>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// Returns the configuration of each task, for at most `max_tasks` tasks.
    ///
    /// By default, a source has one task and a sink has `max_tasks`, among which the consumer group
    /// distributes the partitions.
    fn task_configs(&self, config: &Config, max_tasks: usize) -> Vec<Config> {
        let count = if matches!(self.new_task(), Task::Sink(_)) { max_tasks } else { 1 };
        vec![config.clone(); count]
    }

    /// Creates a task.
    fn new_task(&self) -> Task;

    /// Called when a user alters or resets the offsets of a stopped sink connector (KIP-875). A `None` offset
    /// resets its partition.
    ///
    /// A sink that stores offsets in its target system must update them here.
    fn alter_offsets<'a>(
        &'a self,
        _context: &'a TaskContext,
        _offsets: &'a BTreeMap<TopicPartition, Option<i64>>,
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Creates a task that reads the first records of a source without side effects on it. At most
    /// `max_records` are needed from each table or other part of the source.
    ///
    /// The default returns the regular task, which suits connectors that never modify their source.
    fn preview_task(&self, _max_records: usize) -> Task {
        self.new_task()
    }
}

/// Receives a task's connector-specific metrics, which the worker exports with its own.
pub trait Gauges: Send + Sync {
    /// Sets a gauge. The name is connector-specific, such as Debezium's `MilliSecondsBehindSource`.
    fn set(&self, name: &'static str, value: f64);
}

/// The context that a task receives when it starts.
#[derive(Clone)]
pub struct TaskContext {
    /// The task's id, `CONNECTOR-NUMBER`, for identifying it in external systems.
    pub id: String,
    /// The id of the worker's Kafka cluster, within which connector names and consumer groups are unique.
    pub cluster_id: String,
    /// The validated task configuration.
    pub settings: Settings,
    /// The destination for the task's metrics.
    pub gauges: Arc<dyn Gauges>,
}
