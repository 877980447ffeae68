//! `tidemill connect`: runs a Connect worker until SIGINT or SIGTERM.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use tidemill_connect::{Worker, WorkerConfig};

use crate::arguments::{ServerOptions, check_image_variables};
use crate::connector;
use crate::interrupt::Termination;
use crate::logging;
use crate::output;

/// Arguments of `tidemill connect`.
#[derive(Debug, Args)]
#[command(
    after_help = "With --standalone, connector configurations are read from the given files: tidemill connect --standalone worker.properties a.json"
)]
pub(crate) struct ConnectArguments {
    /// Worker configuration in the format of Kafka Connect's connect-distributed.properties
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Run a standalone worker, which stores offsets in a file; FILE has the format of
    /// connect-standalone.properties
    #[arg(long, value_name = "FILE", conflicts_with = "config")]
    standalone: Option<PathBuf>,
    /// Connector configuration files for a standalone worker, as JSON (the REST API's format) or properties
    #[arg(value_name = "CONNECTOR", requires = "standalone")]
    connectors: Vec<PathBuf>,
    #[command(flatten)]
    options: ServerOptions,
    /// Directory that file connectors may read and write; without it, file connectors are disabled
    #[arg(long, value_name = "DIR")]
    files: Option<PathBuf>,
}

pub(crate) fn run(arguments: &ConnectArguments) -> anyhow::Result<ExitCode> {
    let file = arguments.standalone.as_deref().or(arguments.config.as_deref());
    let properties = arguments.options.merged_with(file)?;
    check_image_variables("CONNECT_", std::env::vars_os(), &properties)?;
    let config = match arguments.standalone {
        Some(_) => WorkerConfig::standalone(&properties),
        None => WorkerConfig::from_properties(&properties),
    }?;
    let termination = Termination::watch()?;
    let worker = Worker::builder(config).plugins(tidemill_connectors::all(arguments.files.as_deref()));
    let worker = worker.log_filter(logging::change).start().context("cannot start the Connect worker")?;
    connector::create(&worker, &arguments.connectors)?;
    output::write(&format!("READY connect={}\n", worker.address()))?;
    termination.wait();
    worker.shutdown();
    Ok(ExitCode::SUCCESS)
}
