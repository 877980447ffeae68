//! Runs a SQL server until SIGINT or SIGTERM.

use std::process::ExitCode;

use anyhow::Context;
use tidemill_sql::{SqlServer, SqlServerConfig};

use super::SqlArguments;
use crate::arguments::check_image_variables;
use crate::interrupt::Termination;
use crate::output;

pub(super) fn run(arguments: &SqlArguments) -> anyhow::Result<ExitCode> {
    let mut properties = arguments.options.merged_with(arguments.config.as_deref())?;
    properties.extend(arguments.dialect_property());
    check_image_variables("KSQL_", std::env::vars_os(), &properties)?;
    let config = SqlServerConfig::from_properties(&properties)?;
    let termination = Termination::watch()?;
    let server = SqlServer::start(config).context("cannot start the SQL server")?;
    output::write(&format!("READY sql={}{}\n", server.address(), postgres_field(&server)))?;
    termination.wait();
    server.shutdown();
    Ok(ExitCode::SUCCESS)
}

/// Returns the end of the READY line.
pub(crate) fn postgres_field(server: &SqlServer) -> String {
    server.postgres_address().map(|address| format!(" pg={address}")).unwrap_or_default()
}
