//! Alters the offsets that a sink stores in its target system, when its consumer group offsets are altered
//! (KIP-875).
//!
//! The connector is called on a task thread, because secrets are resolved only for tasks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_connect_api::TopicPartition;
use tokio::sync::watch;

use super::herder::Herder;
use super::request_error::RequestError;
use super::task_error::{TaskError, explain};
use super::task_job::TaskJob;
use super::task_thread::{ConnectorCalls, TaskThread};
use crate::secrets::SecretMask;
use crate::storage::StoredConnector;

/// The time limit for the connector's `alter_offsets` call.
const TIMEOUT: Duration = Duration::from_secs(30);

impl Herder {
    /// Passes new offsets to a stopped sink connector. A `None` offset resets its partition.
    pub(super) async fn alter_kept_offsets(
        &self,
        name: &str,
        connector: &StoredConnector,
        offsets: BTreeMap<TopicPartition, Option<i64>>,
    ) -> Result<(), RequestError> {
        let plugin = connector.config.get("connector.class").and_then(|class| self.plugins().find(class));
        let Some(plugin) = plugin.map(Arc::clone) else { return Ok(()) };
        let job =
            TaskJob::detached(&self.shared, plugin, name, &connector.config, connector.submitter.clone());
        let failed = |error: TaskError, masked: &SecretMask| RequestError::KeptOffsets {
            connector: name.to_owned(),
            reason: masked.hide(&explain(&error)),
        };
        let job = job.with_secrets().map_err(|error| failed(error, &SecretMask::default()))?;
        let masked = job.masked.clone();
        let context = job.context().map_err(|error| failed(error, &masked))?;
        let run = move |calls: &Arc<ConnectorCalls>| -> Result<(), TaskError> {
            Ok(calls.call("alter_offsets", job.plugin.alter_offsets(&context, &offsets))?)
        };
        let (_stop, stopped) = watch::channel(false);
        let clock = Arc::clone(&self.shared.clock);
        let thread = TaskThread::start("connect-offsets".to_owned(), stopped, clock, run);
        let mut thread = thread.map_err(|error| failed(error, &masked))?;
        thread.join(TIMEOUT).await.map_err(|error| failed(error, &masked))
    }
}
