//! A `tidemill sql` server process with exactly-once processing, which the test kills and restarts.

use std::path::Path;
use std::process::Command;

use serde_json::json;
use tidemill_testkit::{HttpClient, Process};

use crate::process::TIDEMILL;

/// Dropping it kills it.
pub(super) struct Server {
    pub(super) process: Process,
}

impl Server {
    /// Starts a server with its state in `dir`, again after it was killed, and waits until it is ready.
    pub(super) fn start(dir: &Path, bootstrap: &str) -> Self {
        let file = dir.join("ksql-server.properties");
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
        let mut command = Command::new(TIDEMILL);
        command.args(["sql", "--listen", "127.0.0.1:0", "--config"]).arg(file);
        command.env_remove("RUST_LOG").env_remove("TIDEMILL_BOOTSTRAP_SERVER");
        Self { process: Process::start(&mut command, &dir.join("server.log")) }
    }

    /// Executes statements that must succeed.
    pub(super) fn execute(&self, statements: &str) {
        let http = HttpClient::new(self.process.address("sql"));
        let response = http.send_json("POST", "/ksql", Some(&json!({ "ksql": statements })));
        assert_eq!(response.status, 200, "{}\n{}", response.body, self.process.log());
    }
}
