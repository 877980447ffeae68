//! Starts the demo's broker, Connect worker, SQL server and topology in one process. They are connected by the Kafka
//! protocol over loopback, and keep their data in one temporary directory.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use tempfile::TempDir;
use tidemill_broker::Broker;
use tidemill_client::{Admin, AdminConfig, NewTopic, Properties};
use tidemill_connect::Worker;
use tidemill_console::Console;
use tidemill_examples::flights;
use tidemill_sql::SqlServer;
use tidemill_streams::{Application, ApplicationState, StreamsConfig};

use crate::output;
use crate::sql::embedded::{properties, start_broker, start_console, start_sql, start_worker};

const FREE_PORT: &str = "127.0.0.1:0";
/// Shutdown timeout of the topology.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The running servers. After an error, the fields are dropped in this order: clients first, the directory last.
pub(super) struct Servers {
    pub(super) topology: Application,
    pub(super) sql: SqlServer,
    pub(super) worker: Worker,
    pub(super) broker: Broker,
    directory: TempDir,
}

impl Servers {
    pub(super) fn start() -> anyhow::Result<Self> {
        let directory = tempfile::Builder::new().prefix("tidemill-demo-").tempdir();
        let directory = directory.context("cannot create a temporary directory")?;
        let broker = start_broker(directory.path(), FREE_PORT, Properties::new())?;
        let bootstrap = broker.bootstrap_servers();
        create_topics(&bootstrap)?;
        let worker = start_worker(&bootstrap, FREE_PORT, Some(directory.path()), Properties::new())?;
        let sql_keys =
            properties([("ksql.connect.url", &worker.url()), ("tidemill.postgres.listener", FREE_PORT)]);
        let sql = start_sql(&bootstrap, directory.path(), FREE_PORT, sql_keys)?;
        let topology = start_topology(&bootstrap, &directory.path().join("topology"))?;
        Ok(Self { topology, sql, worker, broker, directory })
    }

    /// Returns the directory of all data, which the file connector may read.
    pub(super) fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub(super) fn start_console(&self) -> anyhow::Result<Console> {
        let keys = properties([
            ("bootstrap.servers", &self.broker.bootstrap_servers()),
            ("sql.url", &self.sql.url()),
            ("connect.url", &self.worker.url()),
        ]);
        start_console(keys, FREE_PORT)
    }

    /// Stops the servers and deletes their data.
    pub(super) fn shutdown(self) -> anyhow::Result<()> {
        let state = self.topology.close(CLOSE_TIMEOUT);
        self.sql.shutdown();
        self.worker.shutdown();
        self.broker.shutdown();
        ensure!(
            state == ApplicationState::Stopped,
            "the topology did not stop within {CLOSE_TIMEOUT:?}: its state is {state:?}"
        );
        self.directory.close().context("cannot remove the temporary directory")
    }
}

fn create_topics(bootstrap: &str) -> anyhow::Result<()> {
    let admin = Admin::connect(AdminConfig::new(bootstrap))?.blocking();
    // The results have the timestamps of their flights, so the default retention would delete them.
    let topics = [flights::INPUT_TOPIC, flights::OUTPUT_TOPIC]
        .map(|name| NewTopic::new(name, 1).config("retention.ms", "-1"));
    output::ensure_no_failures(&output::split_results(admin.create_topics(topics.to_vec())?).1)
}

fn start_topology(bootstrap: &str, state_dir: &Path) -> anyhow::Result<Application> {
    let mut config = StreamsConfig::new("tidemill-demo", bootstrap);
    config.state_dir = state_dir.to_owned();
    config.commit_interval = Duration::from_millis(100);
    Ok(Application::start(&flights::topology()?, &config)?)
}
