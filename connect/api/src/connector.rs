//! Kinds of connectors, and what they have in common.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use tidemill_recovery::{Recoverable, Recovery};

use crate::config::{Config, ConfigKey, ConfigProblem, Settings};
use crate::record::TopicPartition;
use crate::sink::SinkTask;
use crate::source::SourceTask;

/// What methods return that wait: one allocation for a batch.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Why a connector cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum ConnectorError {
    /// The same may succeed later: the other side does not answer, or is busy. The task starts again after a while.
    #[error("cannot {action} for the moment")]
    Retriable {
        /// What was attempted.
        action: String,
        /// Why it failed.
        source: Box<dyn Error + Send + Sync>,
    },
    /// Somebody has to do something about it.
    #[error("cannot {action}")]
    Failed {
        /// What was attempted.
        action: String,
        /// Why it failed.
        source: Box<dyn Error + Send + Sync>,
    },
}

impl ConnectorError {
    /// Says that something failed in a way that may pass.
    pub fn retriable(action: impl Into<String>, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::Retriable { action: action.into(), source: source.into() }
    }

    /// Says that something failed and will fail again.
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

/// A task that is not started.
pub enum Task {
    /// It reads another system.
    Source(Box<dyn SourceTask>),
    /// It writes another system.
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

/// A kind of connector.
pub trait Connector: Send + Sync {
    /// Returns the name by which configurations choose it: `connector.class`.
    fn class(&self) -> &'static str;

    /// Returns other names for it, such as that of the Java class whose configurations it takes.
    fn aliases(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns its version.
    fn version(&self) -> &'static str;

    /// Returns its keys, in the order in which they are shown.
    fn keys(&self) -> &'static [ConfigKey];

    /// Looks at the systems that a configuration names, whose values are valid one by one; returns all that is wrong. The settings
    /// have the keys that all connectors have, too, such as a sink's `topics`.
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

    /// Divides the work into `max_tasks` tasks at most, and returns the configuration of each. Unless a connector says
    /// otherwise, one task reads a source, and as many as there may be write a sink: the worker divides the topics among them.
    fn task_configs(&self, config: &Config, max_tasks: usize) -> Vec<Config> {
        let count = if matches!(self.new_task(), Task::Sink(_)) { max_tasks } else { 1 };
        vec![config.clone(); count]
    }

    /// Makes a task.
    fn new_task(&self) -> Task;

    /// Told that somebody changes from where a stopped sink is to go on; partitions without an offset are forgotten. One that keeps
    /// offsets itself has to change them too (KIP-875).
    fn alter_offsets<'a>(
        &'a self,
        _context: &'a TaskContext,
        _offsets: &'a BTreeMap<TopicPartition, Option<i64>>,
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Makes a task that shows the first records of a source and leaves nothing behind there; of each of its parts no more than
    /// `max_records` are wanted. One that never changes its source can be the task itself.
    fn preview_task(&self, _max_records: usize) -> Task {
        self.new_task()
    }
}

/// Takes the figures of a task that only its connector knows: the worker shows them beside its own.
pub trait Gauges: Send + Sync {
    /// Sets a figure, by a name of the connector's kind, such as Debezium's `MilliSecondsBehindSource`.
    fn set(&self, name: &'static str, value: f64);
}

/// What every task is started with.
#[derive(Clone)]
pub struct TaskContext {
    /// Names the task in other systems: `CONNECTOR-NUMBER`.
    pub id: String,
    /// The id of the Kafka cluster of its worker: names of connectors and their consumer groups belong to it.
    pub cluster_id: String,
    /// Its configuration.
    pub settings: Settings,
    /// Where it shows its figures.
    pub gauges: Arc<dyn Gauges>,
}
