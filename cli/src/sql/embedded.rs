//! Starts a broker and a SQL server inside this process, for `tidemill dev` and `tidemill sql`. One directory
//! holds all their data:
//!
//! ```text
//! broker/     topics; locked by the broker
//! state/      state stores of the queries
//! history     shell history
//! begun       exists while `tidemill dev` creates the samples
//! ```

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, anyhow};
use tidemill_broker::{Broker, BrokerConfig, DataDirError, StartError};
use tidemill_sql::{SqlServer, SqlServerConfig};

use crate::arguments::Pair;

/// The default data directory.
pub(crate) const FOLDER: &str = ".tidemill";

/// Starts a broker with its data under `folder`.
///
/// # Errors
/// Fails if the broker cannot start, typically because another process has locked the directory.
pub(crate) fn start_broker(folder: &Path, listen: &str) -> anyhow::Result<Broker> {
    let listener = format!("PLAINTEXT://{listen}");
    let config = BrokerConfig::from_properties(properties([
        ("listeners", &*listener),
        ("log.dirs", path(&folder.join("broker"))?),
        ("group.initial.rebalance.delay.ms", "0"),
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.num.partitions", "1"),
    ]))?;
    Broker::start(config).map_err(|error| match error {
        StartError::DataDir(DataDirError::Locked { .. }) => anyhow!(
            "{} is in use by another `tidemill dev` or `tidemill sql`: connect to its server with \
             `tidemill sql --server URL`, or run in another directory",
            folder.display()
        ),
        error => error.into(),
    })
}

/// Starts a SQL server with its state under `folder`.
///
/// # Errors
/// Fails if the server cannot start, for example because the cluster is unreachable or the port is in use.
pub(crate) fn start_sql(
    bootstrap_servers: &str,
    folder: &Path,
    listen: &str,
    more: &[Pair],
) -> anyhow::Result<SqlServer> {
    let mut properties = properties([
        ("bootstrap.servers", bootstrap_servers),
        ("listeners", listen),
        ("ksql.streams.state.dir", path(&folder.join("state"))?),
    ]);
    properties.extend(more.iter().cloned());
    SqlServer::start(SqlServerConfig::from_properties(&properties)?).context("cannot start the SQL server")
}

/// Collects pairs into a properties map.
pub(crate) fn properties<const N: usize>(pairs: [(&str, &str); N]) -> BTreeMap<String, String> {
    pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
}

fn path(path: &Path) -> anyhow::Result<&str> {
    path.to_str().with_context(|| format!("{} is not UTF-8", path.display()))
}
