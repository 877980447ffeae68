//! `tidemill streams describe`: the state and the topology that an application has recorded.

use anyhow::Context;
use clap::Args;
use serde::Serialize;
use tidemill_streams::DeployedState;

use crate::arguments::Output;
use crate::connection::Connection;
use crate::output::{self, Row};

/// Arguments of `tidemill streams describe`.
#[derive(Debug, Args)]
pub(super) struct Describe {
    /// The application.id
    application: String,
    /// Print the processor nodes instead, as Topology::describe does
    #[arg(long)]
    topology: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

/// A store or a repartition topic.
#[derive(Debug, Serialize)]
struct StateRow {
    name: String,
    kind: String,
    key: Option<String>,
    value: Option<String>,
    inputs: Vec<String>,
    topic: Option<String>,
    orphaned: bool,
}

impl StateRow {
    fn new(state: DeployedState, orphaned: bool) -> Self {
        Self {
            name: state.name,
            kind: state.kind,
            key: state.key.map(|format| format.name),
            value: state.value.map(|format| format.name),
            inputs: Vec::from_iter(state.inputs),
            topic: state.topic,
            orphaned,
        }
    }
}

impl Row for StateRow {
    const TITLES: &'static [&'static str] = &["NAME", "KIND", "KEY", "VALUE", "INPUTS", "TOPIC"];

    fn cells(&self) -> Vec<String> {
        vec![
            self.name.clone(),
            if self.orphaned { format!("{} (orphaned)", self.kind) } else { self.kind.clone() },
            output::or_dash(self.key.as_ref()),
            output::or_dash(self.value.as_ref()),
            self.inputs.join(", "),
            output::or_dash(self.topic.as_ref()),
        ]
    }
}

pub(super) fn run(arguments: &Describe) -> anyhow::Result<()> {
    let Describe { application, connection, .. } = arguments;
    let deployed = super::deployed(&connection.admin()?, connection, application)?.topology;
    let deployed = deployed.with_context(|| {
        format!(
            "application {application} has recorded no topology; Java applications, SQL queries and those with \
             tidemill.topology.check=off do not"
        )
    })?;
    if arguments.topology {
        print!("{}", deployed.description);
        return Ok(());
    }
    let current = deployed.state.into_iter().map(|state| StateRow::new(state, false));
    let orphaned = deployed.orphaned.into_iter().map(|state| StateRow::new(state, true));
    output::print(&Vec::from_iter(current.chain(orphaned)), arguments.output.format)
}
