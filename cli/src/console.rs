//! `tidemill console`: serves the web console until SIGINT or SIGTERM.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use tidemill_console::{Console, ConsoleConfig};

use crate::arguments::ServerOptions;
use crate::interrupt::Termination;
use crate::output;

/// Arguments of `tidemill console`.
#[derive(Debug, Args)]
pub(crate) struct ConsoleArguments {
    /// A properties file with the console's keys and those of a Kafka client
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The REST API of a Kafka Connect worker (connect.url)
    #[arg(long, value_name = "URL")]
    connect_url: Option<String>,
    /// The REST API of a SQL server (sql.url)
    #[arg(long, value_name = "URL")]
    sql_url: Option<String>,
    /// The Schema Registry (schema.registry.url)
    #[arg(long, value_name = "URL")]
    registry_url: Option<String>,
    /// Reject every change (read.only)
    #[arg(long)]
    read_only: bool,
    #[command(flatten)]
    options: ServerOptions,
}

pub(crate) fn run(arguments: &ConsoleArguments) -> anyhow::Result<ExitCode> {
    let mut properties = arguments.options.merged_with(arguments.config.as_deref())?;
    let options = [
        ("connect.url", arguments.connect_url.clone()),
        ("sql.url", arguments.sql_url.clone()),
        ("schema.registry.url", arguments.registry_url.clone()),
        ("read.only", arguments.read_only.then(|| true.to_string())),
    ];
    properties.extend(options.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))));
    let config = ConsoleConfig::from_properties(&properties)?;
    let termination = Termination::watch()?;
    let console = Console::start(config).context("cannot start the console")?;
    output::write(&format!("READY console={}\n", console.address()))?;
    termination.wait();
    Ok(ExitCode::SUCCESS)
}
