//! Starts servers inside this process, for `tidemill dev`, `tidemill demo` and `tidemill sql`. One directory holds all
//! their data:
//!
//! ```text
//! broker/     topics; locked by the broker
//! state/      state stores of the queries
//! history     shell history
//! security/   certificates and the admin's client file of `tidemill dev --secure`
//! begun       exists while `tidemill dev` creates the samples
//! ```

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, anyhow, ensure};
use tidemill_broker::{Broker, BrokerConfig, DataDirError, StartError};
use tidemill_client::Properties;
use tidemill_connect::{Worker, WorkerConfig};
use tidemill_console::{Console, ConsoleConfig};
use tidemill_registry::{Registry, RegistryConfig};
use tidemill_sql::{SqlServer, SqlServerConfig};

use crate::{logging, output};

/// The default data directory.
pub(crate) const FOLDER: &str = ".tidemill";
/// The subdirectory whose presence marks a data directory as secured.
pub(crate) const SECURITY_FOLDER: &str = "security";

/// Starts a broker with its data under `folder`.
///
/// # Errors
/// Fails if the broker cannot start, typically because another process has locked the directory.
pub(crate) fn start_broker(folder: &Path, listen: &str, security: Properties) -> anyhow::Result<Broker> {
    start_configured(folder, broker_config(folder, listen, security, Properties::new())?)
}

/// Returns the configuration of an embedded broker, with `security` and `more` on top of the usual keys.
pub(crate) fn broker_config(
    folder: &Path,
    listen: &str,
    security: Properties,
    more: Properties,
) -> anyhow::Result<BrokerConfig> {
    ensure!(
        !security.is_empty() || !folder.join(SECURITY_FOLDER).exists(),
        "{} belongs to `tidemill dev --secure` and would be served without authentication: run that command, or use \
         another directory",
        folder.display()
    );
    let listener = format!("PLAINTEXT://{listen}");
    let mut keys = properties([
        ("listeners", &*listener),
        ("log.dirs", path(&folder.join("broker"))?),
        ("group.initial.rebalance.delay.ms", "0"),
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.num.partitions", "1"),
    ]);
    keys.extend(security.into_iter().chain(more));
    Ok(BrokerConfig::from_properties(keys)?)
}

/// Starts a broker whose data is inside `folder`.
pub(crate) fn start_configured(folder: &Path, config: BrokerConfig) -> anyhow::Result<Broker> {
    Broker::start(config).map_err(|error| match error {
        StartError::DataDir(DataDirError::Locked { .. }) => anyhow!(
            "{} is in use by another `tidemill dev` or `tidemill sql`: connect to its server with \
             `tidemill sql --server URL`, or run in another directory",
            folder.display()
        ),
        error => error.into(),
    })
}

/// Starts a Schema Registry. If it cannot start, the other servers run without one.
///
/// The directory may come from a release without a registry, and have another topic named `_schemas`.
pub(crate) fn start_registry(bootstrap_servers: &str, listen: &str, more: Properties) -> Option<Registry> {
    let mut properties = properties([("bootstrap.servers", bootstrap_servers), ("listeners", listen)]);
    properties.extend(more);
    let start = || anyhow::Ok(Registry::start(RegistryConfig::from_properties(&properties)?)?);
    let warn = |error: &_| {
        output::warn(&format_args!("no Schema Registry is running: {}", output::error_line(error)))
    };
    start().inspect_err(warn).ok()
}

/// Starts a SQL server with its state under `folder`.
///
/// # Errors
/// Fails if the server cannot start, for example because the cluster is unreachable or the port is in use.
pub(crate) fn start_sql(
    bootstrap_servers: &str,
    folder: &Path,
    listen: &str,
    more: Properties,
) -> anyhow::Result<SqlServer> {
    let mut properties = properties([
        ("bootstrap.servers", bootstrap_servers),
        ("listeners", listen),
        ("ksql.streams.state.dir", path(&folder.join("state"))?),
    ]);
    properties.extend(more);
    SqlServer::start(SqlServerConfig::from_properties(&properties)?).context("cannot start the SQL server")
}

/// Starts a Connect worker. It has the file connectors if `files` names their directory.
pub(crate) fn start_worker(
    bootstrap_servers: &str,
    listen: &str,
    files: Option<&Path>,
    more: Properties,
) -> anyhow::Result<Worker> {
    let mut properties = properties([
        ("bootstrap.servers", bootstrap_servers),
        ("listeners", listen),
        ("offset.storage.partitions", "1"),
        ("status.storage.partitions", "1"),
    ]);
    properties.extend(more);
    let config = WorkerConfig::from_properties(&properties)?;
    let worker = Worker::builder(config).plugins(tidemill_connectors::all(files));
    worker.log_filter(logging::change).start().context("cannot start the Connect worker")
}

/// Starts the console for the servers in `keys`. It gets none of the admin's credentials.
pub(crate) fn start_console(mut keys: Properties, listen: &str) -> anyhow::Result<Console> {
    keys.retain(|key, _| {
        !["sasl.jaas.config", "authentication.method", "super.users"].contains(&key.as_str())
    });
    keys.entry("listeners".to_owned()).or_insert_with(|| listen.to_owned());
    Console::start(ConsoleConfig::from_properties(&keys)?).context("cannot start the console")
}

/// Collects pairs into a properties map.
pub(crate) fn properties<const N: usize>(pairs: [(&str, &str); N]) -> BTreeMap<String, String> {
    pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
}

/// Converts a path for use as a configuration value.
pub(crate) fn path(path: &Path) -> anyhow::Result<&str> {
    path.to_str().with_context(|| format!("{} is not UTF-8", path.display()))
}
