//! Runs the two compared Connect workers, each a separate process on the loopback interface: the `tidemill`
//! binary of the broker, and Kafka Connect through its own start script (`scripts/kafka`).
//!
//! The connectors of Kafka Connect are tuned; its worker has only the properties without a usable default.

use std::fs::OpenOptions;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use serde_json::Value as Json;

use crate::clients::Ran;
use crate::clock;
use crate::peers::{Peer, Side, free_port};
use crate::process::{self, Mark, spent};
use crate::rest::ask;
use crate::tuning::KAFKA_CONNECT_JVM;

/// Timeout for a worker to start responding.
const START: Duration = Duration::from_secs(120);
/// Timeout for a connector to process its input.
const WORK: Duration = Duration::from_secs(900);
const POLL: Duration = Duration::from_millis(20);
/// Interval between task status checks.
const LOOK: Duration = Duration::from_secs(1);

const WITHOUT_DEFAULTS: [&str; 9] = [
    "group.id=kafka",
    "key.converter=org.apache.kafka.connect.json.JsonConverter",
    "value.converter=org.apache.kafka.connect.json.JsonConverter",
    "config.storage.topic=kafka-configs",
    "offset.storage.topic=kafka-offsets",
    "status.storage.topic=kafka-status",
    "config.storage.replication.factor=1",
    "offset.storage.replication.factor=1",
    "status.storage.replication.factor=1",
];

/// Downloads Kafka Connect and its connectors in advance, so that startup times exclude it.
pub(crate) fn fetch_peer() -> anyhow::Result<()> {
    let status = Command::new("scripts/kafka").arg("connect-libs").stdout(Stdio::null()).status()?;
    ensure!(status.success(), "Kafka Connect and its connectors cannot be fetched");
    Ok(())
}

/// A running worker. Dropping it kills it.
pub(crate) struct Worker {
    child: Child,
    address: String,
}

impl Worker {
    /// Starts a worker for a broker. Also returns the time until its REST API responded.
    pub(crate) fn start(side: Side, broker: &Peer, dir: &Path) -> anyhow::Result<(Self, Duration)> {
        let bootstrap = broker.address();
        std::fs::create_dir_all(dir)?;
        let log = OpenOptions::new().create(true).append(true).open(dir.join("worker.log"))?;
        let address = format!("127.0.0.1:{}", free_port()?);
        let mut command = match side {
            Side::Tidemill => {
                let mut command = broker.tidemill();
                command.args(["connect", "--listen", &address, "--bootstrap-server", &bootstrap]);
                command
            }
            Side::Peer => {
                let mut command = Command::new("scripts/kafka");
                command.arg("connect").arg(dir.join("worker.properties")).args(WITHOUT_DEFAULTS);
                command.envs(KAFKA_CONNECT_JVM.environment());
                command.arg(format!("bootstrap.servers={bootstrap}"));
                command.arg(format!("listeners=http://{address}"));
                command
            }
        };
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let started = clock::now();
        let mut worker = Self { child: command.spawn()?, address };
        worker.wait_for("/")?;
        let ready = started.elapsed();
        // Kafka Connect serves `/` before it has joined its group.
        worker.wait_for("/connectors")?;
        Ok((worker, ready))
    }

    fn wait_for(&mut self, path: &str) -> anyhow::Result<()> {
        clock::until(START, Duration::from_millis(1), || {
            if let Some(status) = self.child.try_wait()? {
                bail!("the worker ended with {status} while it started");
            }
            Ok(ask(&self.address, "GET", path, None).ok().map(|_| ()))
        })
    }

    /// Starts a connector.
    pub(crate) fn create(&self, connector: &str, config: &Json) -> anyhow::Result<()> {
        ask(&self.address, "PUT", &format!("/connectors/{connector}/config"), Some(config)).map(|_| ())
    }

    /// Stops a connector's tasks and keeps its offsets.
    pub(crate) fn stop(&self, connector: &str) -> anyhow::Result<()> {
        ask(&self.address, "PUT", &format!("/connectors/{connector}/stop"), None).map(|_| ())
    }

    /// Resumes a stopped connector.
    pub(crate) fn resume(&self, connector: &str) -> anyhow::Result<()> {
        ask(&self.address, "PUT", &format!("/connectors/{connector}/resume"), None).map(|_| ())
    }

    /// Deletes a connector, so that the next worker on the same broker does not resume it.
    pub(crate) fn delete(&self, connector: &str) -> anyhow::Result<()> {
        ask(&self.address, "DELETE", &format!("/connectors/{connector}"), None).map(|_| ())
    }

    /// Measures a connector until `count` reports `records`. The first quarter is excluded, to allow for the
    /// peer's JIT warm-up.
    pub(crate) fn moved(
        &self,
        connector: &str,
        records: u64,
        mut count: impl FnMut() -> anyhow::Result<u64>,
    ) -> anyhow::Result<Ran> {
        let (before, first) =
            self.wait_until_moved(connector, records / 4, &mut count).context("the first quarter")?;
        let (_, last) = self.wait_until_moved(connector, records, count)?;
        self.spent(records.saturating_sub(before), first, last)
    }

    /// Waits until `count` reaches `records`, and returns the count and a mark.
    pub(crate) fn wait_until_moved(
        &self,
        connector: &str,
        records: u64,
        mut count: impl FnMut() -> anyhow::Result<u64>,
    ) -> anyhow::Result<(u64, Mark)> {
        let mut looked = clock::now();
        clock::until(WORK, POLL, || {
            if looked.elapsed() > LOOK {
                self.check(connector)?;
                looked = clock::now();
            }
            let moved = count()?;
            Ok(if moved >= records { Some((moved, self.mark()?)) } else { None })
        })
        .with_context(|| format!("{connector} does not move {records} records"))
    }

    /// Waits until the first task of a connector reports no problem and no repair.
    pub(crate) fn wait_without_warnings(&self, connector: &str) -> anyhow::Result<()> {
        clock::until(WORK, LOOK, || {
            self.check(connector)?;
            let status = ask(&self.address, "GET", &format!("/connectors/{connector}/status"), None)?;
            Ok(status["tasks"][0]["warnings"].as_array().is_none_or(Vec::is_empty).then_some(()))
        })
    }

    /// Compares a connector with its topics, and returns the report.
    pub(crate) fn verify(&self, connector: &str) -> anyhow::Result<Json> {
        let path = format!("/connectors/{connector}/verification");
        ask(&self.address, "POST", &path, None)?;
        clock::until(2 * WORK, LOOK, || {
            Ok(Some(ask(&self.address, "GET", &path, None)?).filter(|report| report["state"] != "RUNNING"))
        })
    }

    /// Fails if the connector or one of its tasks has failed.
    fn check(&self, connector: &str) -> anyhow::Result<()> {
        let status = ask(&self.address, "GET", &format!("/connectors/{connector}/status"), None)?;
        let tasks = status["tasks"].as_array().into_iter().flatten();
        match tasks.chain([&status["connector"]]).find(|part| part["state"] == "FAILED") {
            Some(part) => bail!("{connector} failed: {}", part["trace"].as_str().unwrap_or_default()),
            None => Ok(()),
        }
    }

    /// Samples the current time and the worker's CPU time.
    pub(crate) fn mark(&self) -> anyhow::Result<Mark> {
        Mark::of(&self.id())
    }

    /// Returns the worker's elapsed and CPU time for `records` between two marks.
    pub(crate) fn spent(&self, records: u64, first: Mark, last: Mark) -> anyhow::Result<Ran> {
        spent(&self.id(), records, &[(first, last)])
    }

    pub(crate) fn resident_bytes(&self) -> anyhow::Result<u64> {
        process::resident_bytes(&self.id())
    }

    fn id(&self) -> String {
        self.child.id().to_string()
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // Its state is discarded, so no graceful shutdown is needed.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
