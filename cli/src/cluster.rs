//! `tidemill cluster`: shows the nodes of a cluster, moves partitions between them, and adds or removes nodes.

mod moves;
mod status;

use std::process::ExitCode;

use anyhow::{bail, ensure};
use clap::{Args, Subcommand};
use tidemill_client::{BlockingAdmin, ElectionType, TopicPartition};

use self::moves::MoveOptions;
use crate::arguments::Output;
use crate::connection::Connection;
use crate::output;

/// Arguments of `tidemill cluster`.
#[derive(Debug, Args)]
pub(crate) struct ClusterArguments {
    #[command(subcommand)]
    command: ClusterCommand,
}

#[derive(Debug, Subcommand)]
enum ClusterCommand {
    /// List the brokers and voters, and the partitions that need attention
    #[command(
        after_help = "Exit code: 10 if there is no quorum, a node is down, or a partition is offline or under-replicated."
    )]
    Status {
        #[command(flatten)]
        output: Output,
        #[command(flatten)]
        connection: Connection,
    },
    /// Spread replicas and leaders evenly over the brokers and racks
    #[command(after_help = "The moves continue if this command is interrupted. Run it again to follow them.")]
    Rebalance {
        /// Add replicas to every partition that has fewer
        #[arg(long, value_name = "N", default_value_t = 1)]
        min_replicas: usize,
        /// Cancel the moves that are in progress, and remove their throttle
        #[arg(long, conflicts_with_all = ["min_replicas", "dry_run", "throttle"])]
        cancel: bool,
        #[command(flatten)]
        options: MoveOptions,
        #[command(flatten)]
        connection: Connection,
    },
    /// Move all replicas off a broker, running or not, and remove it from the cluster
    Decommission {
        /// The broker's node.id
        id: i32,
        #[command(flatten)]
        options: MoveOptions,
        #[command(flatten)]
        connection: Connection,
    },
    /// Bring the offline partitions of a topic online with the longest running replica; committed records may be lost
    ElectUnclean {
        /// The topic
        topic: String,
        /// Confirm the possible loss of records
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        connection: Connection,
    },
    /// Make a running controller a voter
    AddVoter {
        /// The controller's node.id
        id: i32,
        #[command(flatten)]
        connection: Connection,
    },
    /// Remove a voter from the quorum
    RemoveVoter {
        /// The voter's node.id
        id: i32,
        #[command(flatten)]
        connection: Connection,
    },
}

pub(crate) fn run(arguments: &ClusterArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        ClusterCommand::Status { output, connection } => {
            return status::print(&connection.admin()?, output.format);
        }
        ClusterCommand::Rebalance { cancel: true, connection, .. } => moves::cancel(&connection.admin()?)?,
        ClusterCommand::Rebalance { min_replicas, options, connection, .. } => {
            moves::rebalance(&connection.admin()?, *min_replicas, options)?;
        }
        ClusterCommand::Decommission { id, options, connection } => {
            moves::decommission(&connection.admin()?, *id, options)?
        }
        ClusterCommand::ElectUnclean { topic, yes, connection } => {
            elect_unclean(&connection.admin()?, topic, *yes)?
        }
        ClusterCommand::AddVoter { id, connection } => {
            connection.admin()?.add_voter(*id)?;
            eprintln!("node {id} is a voter; add it to controller.quorum.voters on all nodes");
        }
        ClusterCommand::RemoveVoter { id, connection } => {
            connection.admin()?.remove_voter(*id)?;
            eprintln!("node {id} is no longer a voter; remove it from controller.quorum.voters on all nodes");
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn elect_unclean(admin: &BlockingAdmin, name: &str, is_confirmed: bool) -> anyhow::Result<()> {
    let Some(topic) = admin.list_topics()?.into_iter().find(|topic| *topic.name == *name) else {
        bail!("topic {name} does not exist");
    };
    let offline = topic.partitions.iter().filter(|partition| partition.leader.is_none());
    let offline: Vec<_> = offline.map(|partition| TopicPartition::new(name, partition.partition)).collect();
    let count = output::counted(offline.len() as u64, "partition");
    ensure!(!offline.is_empty(), "topic {name} has no offline partition");
    ensure!(is_confirmed, "{count} of {name} may lose committed records; confirm with --yes");
    admin.elect_leaders(ElectionType::Unclean, &offline)?.into_iter().try_for_each(|(_, result)| result)?;
    eprintln!("elected leaders for {count}");
    Ok(())
}
