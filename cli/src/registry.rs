//! `tidemill registry`: runs a Schema Registry until SIGINT or SIGTERM.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use tidemill_registry::{Registry, RegistryConfig};

use crate::arguments::{ServerOptions, check_image_variables};
use crate::interrupt::Termination;
use crate::output;

/// Arguments of `tidemill registry`.
#[derive(Debug, Args)]
pub(crate) struct RegistryArguments {
    /// Configuration in the format of Confluent's schema-registry.properties
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    options: ServerOptions,
}

pub(crate) fn run(arguments: &RegistryArguments) -> anyhow::Result<ExitCode> {
    let mut properties = arguments.options.merged_with(arguments.config.as_deref())?;
    // The prefixed key takes precedence over `bootstrap.servers`, but not over the option.
    if arguments.options.bootstrap_server.is_some() {
        properties.remove("kafkastore.bootstrap.servers");
    }
    check_image_variables("SCHEMA_REGISTRY_", std::env::vars_os(), &properties)?;
    let config = RegistryConfig::from_properties(&properties)?;
    let termination = Termination::watch()?;
    let registry = Registry::start(config).context("cannot start the Schema Registry")?;
    output::write(&format!("READY registry={}\n", registry.address()))?;
    termination.wait();
    Ok(ExitCode::SUCCESS)
}
