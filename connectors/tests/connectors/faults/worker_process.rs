//! Runs a worker in a child process: this test binary, started with one test and configured through the
//! environment.

use std::fs::OpenOptions;
use std::io::{self, BufRead, BufReader};
use std::net::SocketAddr;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Arc;

use serde_json::{Value as Json, json};
use tidemill_client::{Admin, AdminConfig, Properties};
use tidemill_connect::{Plugins, Worker, WorkerConfig};
use tidemill_connect_api::Connector;
use tracing_subscriber::filter::{EnvFilter, LevelFilter};
use ureq::Agent;

use super::mortal::{Death, Mortal};
use crate::worker::{Connect, ask, eventually};

/// Environment variable with the child's configuration, as JSON.
const ORDER: &str = "TIDEMILL_WORKER";
const SIGKILL: i32 = 9;

/// A worker in a child process, which is killed on drop.
pub(super) struct WorkerProcess {
    process: Child,
    address: SocketAddr,
    agent: Agent,
    log: PathBuf,
    /// Keeps the child's stdout pipe open while it runs.
    _output: BufReader<ChildStdout>,
}

impl WorkerProcess {
    /// Starts a worker configured like that of `connect`, which must be stopped. It logs to `worker.log` in
    /// the test's directory.
    pub(super) fn start(connect: &Connect, death: &Death) -> Self {
        Self::start_with(connect, Some(death), &[])
    }

    /// Starts a worker with extra environment variables. Without `death` it keeps running.
    pub(super) fn start_with(connect: &Connect, death: Option<&Death>, environment: &[(&str, &str)]) -> Self {
        let order = json!({
            "properties": connect.worker_properties(), "files": connect.dir.path(), "death": death.map(Death::to_json),
        });
        let log = connect.dir.path().join("worker.log");
        let errors = OpenOptions::new().create(true).append(true).open(&log).unwrap();
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", "faults::worker_process::worker_process_main", "--ignored", "--nocapture"]);
        command.env(ORDER, order.to_string()).envs(environment.iter().copied());
        let mut process =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(errors).spawn().unwrap();
        let mut output = BufReader::new(process.stdout.take().unwrap());
        let mut line = String::new();
        let address = loop {
            line.clear();
            let read = output.read_line(&mut line).unwrap();
            assert_ne!(read, 0, "the worker does not start: {}", std::fs::read_to_string(&log).unwrap());
            if let Some((_, address)) = line.split_once("READY connect=") {
                break address.trim().parse().unwrap();
            }
        };
        let agent = Agent::config_builder().http_status_as_error(false).build().into();
        Self { process, address, agent, log, _output: output }
    }

    /// Calls `meanwhile` repeatedly until the worker has been killed.
    pub(super) fn wait_for_death(&mut self, mut meanwhile: impl FnMut()) {
        let ended = eventually(|| {
            meanwhile();
            let log = || std::fs::read_to_string(&self.log).unwrap();
            self.process.try_wait().unwrap().ok_or_else(|| format!("the worker lives; its log:\n{}", log()))
        });
        assert_eq!(ended.signal(), Some(SIGKILL), "{ended}");
    }

    /// Sends a request and returns status and body.
    pub(super) fn ask(&self, method: &str, path: &str, body: Option<&Json>) -> (u16, String) {
        ask(&self.agent, self.address, method, path, body)
    }
}

impl Drop for WorkerProcess {
    fn drop(&mut self) {
        // Both calls fail only if the process has already exited.
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

#[test]
#[ignore = "the entry point of worker processes, not a test"]
fn worker_process_main() {
    let order = std::env::var(ORDER).unwrap();
    let order: Json = serde_json::from_str(&order).unwrap();
    let filter = EnvFilter::builder().with_default_directive(LevelFilter::WARN.into()).from_env_lossy();
    tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr).init();
    let properties: Properties = serde_json::from_value(order["properties"].clone()).unwrap();
    let admin = Admin::connect(AdminConfig::new(&properties["bootstrap.servers"])).unwrap();
    let mut plugins = tidemill_connectors::all(order["files"].as_str().map(Path::new));
    if let Some(death) = Death::from_json(&order["death"]) {
        let mortal = |connector| {
            let (death, admin) = (death.clone(), admin.clone());
            Arc::new(Mortal { connector, death, admin }) as Arc<dyn Connector>
        };
        plugins = plugins.into_iter().map(mortal).collect();
    }
    let worker = Worker::start(WorkerConfig::from_properties(&properties).unwrap(), Plugins::new(plugins));
    println!("READY connect={}", worker.as_ref().unwrap_or_else(|error| panic!("{error}")).address());
    // Exit when stdin closes; only the parent holds the pipe.
    io::stdin().read_line(&mut String::new()).unwrap();
}
