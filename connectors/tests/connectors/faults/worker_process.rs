//! Runs a worker in a child process, so that it can be killed.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::sync::Arc;

use serde_json::{Value as Json, json};
use tidemill_client::{Admin, AdminConfig, Properties};
use tidemill_connect::{Plugins, Worker, WorkerConfig};
use tidemill_connect_api::Connector;
use tidemill_testkit::{ChildProgram, HttpClient, Process, Signal, eventually};
use tracing_subscriber::filter::{EnvFilter, LevelFilter};

use super::mortal::{Death, Mortal};
use crate::worker::Connect;

/// Starts worker processes for the current test.
pub(crate) struct WorkerProgram(ChildProgram);

/// A worker in a child process, which is killed on drop.
pub(super) struct WorkerProcess {
    pub(super) process: Process,
    pub(super) http: HttpClient,
}

impl WorkerProgram {
    /// Must be the first statement of the test, like [`ChildProgram::new`].
    pub(crate) fn new() -> Self {
        Self(ChildProgram::new(run_worker))
    }

    /// Starts a worker configured like that of `connect`, which must be stopped. Without `death` it keeps
    /// running.
    pub(super) fn start(
        &self,
        connect: &Connect,
        death: Option<&Death>,
        environment: &[(&str, &str)],
    ) -> WorkerProcess {
        let mut command = self.0.command(&json!({
            "properties": connect.worker_properties(), "files": connect.dir.path(), "death": death.map(Death::to_json),
        }));
        command.envs(environment.iter().copied());
        let process = Process::start(&mut command, &connect.dir.path().join("worker.log"));
        WorkerProcess { http: HttpClient::new(process.address("connect")), process }
    }
}

impl WorkerProcess {
    /// Calls `meanwhile` repeatedly until the worker has been killed.
    pub(super) fn wait_for_death(&mut self, mut meanwhile: impl FnMut()) {
        let status = eventually(|| {
            meanwhile();
            self.process
                .exit_status()
                .ok_or_else(|| format!("the worker is running:\n{}", self.process.log()))
        });
        assert_eq!(status.signal(), Some(Signal::KILL.as_raw()), "{status}");
    }

    /// Creates a connector.
    pub(super) fn create(&self, name: &str, config: &Json) {
        let response = self.http.send_json("PUT", &format!("/connectors/{name}/config"), Some(config));
        assert_eq!(response.status, 201, "{response:?}");
    }
}

/// The main function of the child process.
fn run_worker(arguments: &Json) {
    let filter = EnvFilter::builder().with_default_directive(LevelFilter::WARN.into()).from_env_lossy();
    tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr).init();
    let properties: Properties = serde_json::from_value(arguments["properties"].clone()).unwrap();
    let admin = Admin::connect(AdminConfig::new(&properties["bootstrap.servers"])).unwrap();
    let mut plugins = tidemill_connectors::all(arguments["files"].as_str().map(Path::new));
    if let Some(death) = Death::from_json(&arguments["death"]) {
        let mortal = |connector| {
            Arc::new(Mortal { connector, death: death.clone(), admin: admin.clone() }) as Arc<dyn Connector>
        };
        plugins = plugins.into_iter().map(mortal).collect();
    }
    let worker = Worker::start(WorkerConfig::from_properties(&properties).unwrap(), Plugins::new(plugins));
    println!("READY connect={}", worker.as_ref().unwrap_or_else(|error| panic!("{error}")).address());
    loop {
        std::thread::park();
    }
}
