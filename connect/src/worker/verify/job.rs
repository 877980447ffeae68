//! Runs the verifications of a worker, each on its own thread. The leader keeps the last one of each connector in
//! memory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value as Json, json};
use tokio::sync::watch;

use super::report::{SharedReport, VerificationState};
use super::{sink, source};
use crate::plugins::is_sink;
use crate::storage::StoredConnector;
use crate::storage::{TargetState, TaskState};
use crate::worker::herder::Herder;
use crate::worker::request_error::RequestError;
use crate::worker::scan::TopicScan;
use crate::worker::task_error::{TaskError, explain};
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::{ConnectorCalls, TaskThread};

/// The verifications, by connector.
#[derive(Default)]
pub(in crate::worker) struct Verifications(Mutex<BTreeMap<String, Verification>>);

/// A verification, which is cancelled when it is dropped.
struct Verification {
    progress: SharedReport,
    stop: watch::Sender<bool>,
}

impl Drop for Verification {
    fn drop(&mut self) {
        self.stop.send_replace(true);
    }
}

impl Verifications {
    pub(in crate::worker) fn cancel(&self, connector: &str) {
        self.0.lock().remove(connector);
    }

    pub(in crate::worker) fn cancel_all(&self) {
        self.0.lock().clear();
    }
}

/// What the steps of a verification share.
pub(super) struct VerificationContext<'a> {
    pub(super) job: &'a TaskJob,
    pub(super) calls: &'a ConnectorCalls,
    pub(super) progress: SharedReport,
    pub(super) scan: TopicScan,
}

impl<'a> VerificationContext<'a> {
    pub(super) fn new(
        job: &'a TaskJob,
        calls: &'a Arc<ConnectorCalls>,
        progress: SharedReport,
    ) -> Result<Self, TaskError> {
        let stopping = Arc::clone(calls);
        Ok(Self { job, calls, progress, scan: TopicScan::new(job, move || stopping.is_stopped())? })
    }

    /// Awaits a call of a reader, which may take as long as its table is large.
    pub(super) fn call<T, E: Into<TaskError>>(
        &self,
        call: impl Future<Output = Result<T, E>>,
    ) -> Result<T, TaskError> {
        self.calls.until_stopped(call)?.map_err(Into::into)
    }

    pub(super) fn pause(&self) -> Result<(), TaskError> {
        self.calls.until_stopped(async { tokio::time::sleep(Duration::from_millis(200)).await })
    }

    /// Fails if the connector cannot make progress.
    pub(super) fn check_running(&self) -> Result<(), TaskError> {
        let name = &self.job.id.connector;
        let shared = &self.job.shared;
        let is_started =
            shared.configs.get(name).is_some_and(|connector| connector.target == TargetState::Started);
        let status = shared.statuses.get(name, Some(0));
        let problem = match status.state {
            _ if !is_started => "it is not running; resume it".to_owned(),
            TaskState::Failed if !is_sink(self.job.plugin.as_ref()) => {
                format!("its task has failed: {}", status.trace.unwrap_or_default())
            }
            _ => return Ok(()),
        };
        Err(TaskError::Incomparable(format!("cannot wait for connector {name}, because {problem}")))
    }
}

impl Herder {
    /// Starts to verify a connector, unless the same verification is running. Returns its report.
    pub(crate) fn verify(&self, name: &str, repair: bool) -> Result<Json, RequestError> {
        let StoredConnector { config, submitter, .. } = self.connector(name)?;
        let plugin = config.get("connector.class").and_then(|class| self.plugins().find(class));
        let unavailable =
            || RequestError::BadRequest { reason: format!("the class of connector {name} is not available") };
        let job = TaskJob::detached(
            &self.shared,
            Arc::clone(plugin.ok_or_else(unavailable)?),
            name,
            &config,
            submitter,
        );
        let mut verifications = self.verifications.0.lock();
        if let Some(running) = verifications.get(name).map(|known| known.progress.0.lock().clone())
            && running.state == VerificationState::Running
            && running.repair == repair
        {
            return Ok(json!(running));
        }
        let progress = SharedReport::default();
        progress.0.lock().repair = repair;
        let (stop, stopped) = watch::channel(false);
        drop(tokio::spawn(supervise(job, progress.clone(), stopped)));
        let report = json!(*progress.0.lock());
        verifications.insert(name.to_owned(), Verification { progress, stop });
        Ok(report)
    }

    /// Returns the report of a connector's last verification on this worker.
    pub(crate) fn verification(&self, name: &str) -> Option<Json> {
        Some(json!(*self.verifications.0.lock().get(name)?.progress.0.lock()))
    }

    pub(crate) fn cancel_verification(&self, name: &str) {
        self.verifications.cancel(name);
    }
}

async fn supervise(job: TaskJob, progress: SharedReport, stop: watch::Receiver<bool>) {
    let outcome = match job.with_secrets() {
        Ok(job) => {
            run(job.clone(), progress.clone(), stop).await.map_err(|error| job.masked.hide(&explain(&error)))
        }
        Err(error) => Err(explain(&error)),
    };
    let mut report = progress.0.lock();
    report.state = if outcome.is_ok() { VerificationState::Done } else { VerificationState::Failed };
    report.error = outcome.err();
}

async fn run(job: TaskJob, progress: SharedReport, stop: watch::Receiver<bool>) -> Result<(), TaskError> {
    let clock = Arc::clone(&job.shared.clock);
    let verify = move |calls: &Arc<ConnectorCalls>| {
        let repair = progress.0.lock().repair;
        let run = VerificationContext::new(&job, calls, progress)?;
        if is_sink(job.plugin.as_ref()) { sink::verify(&run, repair) } else { source::verify(&run, repair) }
    };
    TaskThread::start("connect-verify".to_owned(), stop, clock, verify)?.join(Duration::MAX).await
}
