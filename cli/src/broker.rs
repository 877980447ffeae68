//! `tidemill broker`: runs a broker until SIGINT or SIGTERM.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use tidemill_broker::config::{environment, layers};
use tidemill_broker::{Broker, BrokerConfig};
use tidemill_config::read_properties;

use crate::arguments::{Pair, pair};
use crate::interrupt::Termination;
use crate::output;

/// The key of the cluster id, as in `meta.properties`.
const CLUSTER_ID: &str = "cluster.id";

/// Arguments of `tidemill broker`.
#[derive(Debug, Args)]
#[command(after_help = "-X http.listener=HOST:PORT serves health checks and /metrics over HTTP.")]
pub(crate) struct BrokerArguments {
    /// Same as --config
    #[arg(value_name = "FILE", conflicts_with = "config")]
    file: Option<PathBuf>,
    /// Configuration file in the format of Kafka's server.properties
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Data directory (log.dirs)
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Address of a single PLAINTEXT listener; port 0 selects a free port
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// A broker property; overrides KAFKA_* environment variables and the file
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = pair)]
    properties: Vec<Pair>,
    /// A broker property that applies only if no flag, variable or file sets it, as in a container image
    #[arg(long = "default", value_name = "KEY=VALUE", value_parser = pair)]
    defaults: Vec<Pair>,
}

pub(crate) fn run(arguments: &BrokerArguments) -> anyhow::Result<ExitCode> {
    let config = configuration(arguments)?;
    let mut termination = Termination::watch()?;
    let broker = Broker::start(config)?;
    if termination.wait_for(&broker)? {
        let role = if broker.has_broker_role() { "kafka" } else { "controller" };
        output::write(&format!("READY {role}={}\n", broker.address()))?;
        termination.wait();
    }
    broker.shutdown();
    Ok(ExitCode::SUCCESS)
}

/// Merges the configuration. Precedence, highest first: flags, environment, file, `--default`, built-in defaults.
fn configuration(arguments: &BrokerArguments) -> anyhow::Result<BrokerConfig> {
    let mut flags: BTreeMap<String, String> = arguments.properties.iter().cloned().collect();
    if let Some(address) = &arguments.listen {
        flags.insert("listeners".to_owned(), format!("PLAINTEXT://{address}"));
    }
    if let Some(dir) = &arguments.data_dir {
        let dir = dir.to_str().with_context(|| format!("{} is not UTF-8", dir.display()))?;
        flags.insert("log.dirs".to_owned(), dir.to_owned());
    }
    let variables: Vec<(String, String)> = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    let mut from_environment =
        environment::read(variables.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    if let Some(cluster_id) = from_environment.cluster_id.take() {
        from_environment.properties.insert(CLUSTER_ID.to_owned(), cluster_id);
    }
    for name in &from_environment.ignored {
        tracing::info!("{name} has no effect: it configures Kafka's Java start scripts");
    }
    let file = arguments.config.as_deref().or(arguments.file.as_deref());
    let file = file.map(read_properties).transpose()?.unwrap_or_default();
    let replaced = from_environment.properties.get("listeners").or(file.get("listeners"));
    if let (Some(_), Some(replaced)) = (
        &arguments.listen,
        replaced.filter(|listeners| listeners.contains("SSL") || listeners.contains("SASL")),
    ) {
        tracing::warn!(
            "--listen replaces listeners={replaced} with a listener that has neither TLS nor SASL"
        );
    }
    warn_about_overridden_variables(&flags, &from_environment.properties);
    let mut merged: BTreeMap<String, String> = arguments.defaults.iter().cloned().collect();
    merged.extend(layers::merge(flags, from_environment.properties, file));
    // The cluster id is used to format the data directory; it is not a Kafka configuration key.
    let cluster_id = merged.remove(CLUSTER_ID);
    let mut config = BrokerConfig::from_properties(merged)?;
    config.cluster_id = cluster_id;
    if let (Some(_), Some(advertised)) = (&arguments.listen, config.fixed.get("advertised.listeners")) {
        tracing::warn!("--listen does not change advertised.listeners: clients are sent to {advertised}");
    }
    config.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    Ok(config)
}

/// The values are not logged, because they may be secrets.
fn warn_about_overridden_variables(flags: &BTreeMap<String, String>, variables: &BTreeMap<String, String>) {
    for (key, value) in variables {
        let flag = flags.get(key).or_else(|| flags.get("log.dirs").filter(|_| key == "log.dir"));
        if flag.is_some_and(|flag| flag != value) {
            tracing::warn!("a command-line flag overrides the KAFKA_* variable for {key}");
        }
    }
}
