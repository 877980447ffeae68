//! `tidemill storage`: works on a node's identity and data directory while it is stopped.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::ensure;
use clap::{Args, Subcommand};

use crate::output;

/// Arguments of `tidemill storage`.
#[derive(Debug, Args)]
#[command(after_help = "A node formats an empty data directory at its first start.")]
pub(crate) struct StorageArguments {
    #[command(subcommand)]
    command: StorageCommand,
}

#[derive(Debug, Subcommand)]
enum StorageCommand {
    /// Print a new id for CLUSTER_ID
    RandomUuid,
    /// Make a stopped controller the only voter, after a majority of the voters has lost its disks
    #[command(
        after_help = "Stop all nodes first. Metadata changes that this voter had not received are lost. The \
                            directories of topics that they created are kept with the suffix -stray."
    )]
    RecoverQuorum {
        /// The surviving voter's data directory
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
        /// Confirm that no other voter will start again with its old metadata-quorum directory
        #[arg(long)]
        yes: bool,
    },
}

pub(crate) fn run(arguments: &StorageArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        StorageCommand::RandomUuid => {
            output::write(&format!("{}\n", tidemill_broker::storage::random_cluster_id()))?
        }
        StorageCommand::RecoverQuorum { data_dir, yes } => {
            ensure!(
                *yes,
                "this can lose metadata, and split the cluster if another voter returns; confirm with --yes"
            );
            let node_id = tidemill_broker::storage::recover_quorum(data_dir)?;
            eprintln!(
                "warning: release 0.2 cannot follow a recovery; upgrade any such node before you start it"
            );
            eprintln!(
                "node {node_id} is now the only voter; start the nodes, and add the others with `tidemill cluster add-voter`"
            );
        }
    }
    Ok(ExitCode::SUCCESS)
}
