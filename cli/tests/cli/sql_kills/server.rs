//! A `tidemill sql` server process with exactly-once processing, which the test kills and restarts.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::json;
use ureq::Agent;

use crate::process::TIDEMILL;

const TIMEOUT: Duration = Duration::from_secs(120);

/// Dropping it kills it.
pub(super) struct Server {
    process: Child,
    address: String,
    log: PathBuf,
}

impl Server {
    /// Starts a server with its state in `dir`, again after it was killed, and waits until it is ready.
    pub(super) fn start(dir: &Path, bootstrap: &str) -> Self {
        let (file, log) = (dir.join("ksql-server.properties"), dir.join("server.log"));
        std::fs::create_dir_all(dir).unwrap();
        let properties = [
            ("bootstrap.servers", bootstrap),
            ("ksql.service.id", "flights"),
            ("ksql.streams.state.dir", dir.to_str().unwrap()),
            ("ksql.streams.auto.offset.reset", "earliest"),
            ("ksql.streams.processing.guarantee", "exactly_once_v2"),
            ("ksql.streams.consumer.session.timeout.ms", "1500"),
            ("ksql.streams.consumer.heartbeat.interval.ms", "200"),
            ("ksql.streams.producer.transaction.timeout.ms", "3000"),
        ];
        let text: String = properties.map(|(key, value)| format!("{key}={value}\n")).concat();
        std::fs::write(&file, text).unwrap();
        let output = std::fs::OpenOptions::new().create(true).append(true).open(&log).unwrap();
        let mut command = Command::new(TIDEMILL);
        command.args(["sql", "--listen", "127.0.0.1:0", "--config"]).arg(file);
        command.env_remove("RUST_LOG").env_remove("TIDEMILL_BOOTSTRAP_SERVER");
        let mut process = command.stdout(Stdio::piped()).stderr(output).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(process.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let address = line.trim().strip_prefix("READY sql=");
        let address =
            address.unwrap_or_else(|| panic!("{line:?}\n{}", std::fs::read_to_string(&log).unwrap()));
        Self { address: address.to_owned(), process, log }
    }

    /// Executes statements that must succeed.
    pub(super) fn execute(&self, statements: &str) {
        let agent: Agent =
            Agent::config_builder().http_status_as_error(false).timeout_global(Some(TIMEOUT)).build().into();
        let request = agent.post(format!("http://{}/ksql", self.address));
        let mut answer = request.send(json!({ "ksql": statements }).to_string()).unwrap();
        let text = answer.body_mut().read_to_string().unwrap();
        assert_eq!(answer.status().as_u16(), 200, "{text}\n{}", self.log());
    }

    /// What it wrote to stderr so far.
    pub(super) fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    /// Ends it without a warning.
    pub(super) fn kill(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Both fail only if it has ended already.
        drop(self.process.kill());
        drop(self.process.wait());
    }
}
