//! `tidemill cluster`: shows the nodes of a cluster, moves partitions between them, and adds or removes nodes.

mod moves;
mod status;

use std::collections::BTreeSet;
use std::process::ExitCode;

use anyhow::ensure;
use clap::{Args, Subcommand};
use tidemill_client::{BlockingAdmin, ElectionType, ErrorCode, TopicPartition};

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
    /// Bring offline partitions online with the longest running replica; committed records may be lost
    ElectUnclean {
        /// The topic
        #[arg(required_unless_present = "all")]
        topic: Option<String>,
        /// Include every topic, also those of consumer groups and transactions
        #[arg(long, conflicts_with = "topic")]
        all: bool,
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
        ClusterCommand::ElectUnclean { topic, yes, connection, .. } => {
            elect_unclean(&connection.admin()?, topic.as_deref(), *yes)?
        }
        ClusterCommand::AddVoter { id, connection } => {
            connection.admin()?.add_voter(*id)?;
            eprintln!("node {id} is a voter; controller.quorum.voters must list it on all nodes");
        }
        ClusterCommand::RemoveVoter { id, connection } => {
            connection.admin()?.remove_voter(*id)?;
            eprintln!("node {id} is no longer a voter; remove it from controller.quorum.voters on all nodes");
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Without a name, it covers all topics.
fn elect_unclean(admin: &BlockingAdmin, name: Option<&str>, is_confirmed: bool) -> anyhow::Result<()> {
    let mut topics = admin.list_topics()?;
    if let Some(name) = name {
        topics.retain(|topic| *topic.name == *name);
        ensure!(!topics.is_empty(), "topic {name} does not exist");
    }
    let mut offline = Vec::new();
    let mut absent: BTreeSet<i32> = BTreeSet::new();
    for topic in &topics {
        let leaderless = topic.partitions.iter().filter(|partition| partition.leader.is_none());
        for partition in leaderless {
            offline.push(TopicPartition::new(&*topic.name, partition.partition));
            absent.extend(&partition.replicas);
        }
    }
    for broker in admin.describe_cluster()?.brokers {
        absent.remove(&broker.node_id);
    }
    for id in absent {
        eprintln!(
            "warning: broker {id} is not running, so records that only it has would be lost; if it has release 0.2, \
             upgrade it before it returns"
        );
    }
    let scope = name.map_or_else(|| "the cluster".to_owned(), |name| format!("topic {name}"));
    let count = output::counted(offline.len() as u64, "partition");
    ensure!(!offline.is_empty(), "{scope} has no offline partition");
    ensure!(is_confirmed, "{count} of {scope} may lose committed records; confirm with --yes");
    let results = admin.elect_leaders(ElectionType::Unclean, &offline)?;
    let mut failures: Vec<_> = results.into_iter().filter_map(|(_, result)| result.err()).collect();
    // A partition that has a leader by now needs no election.
    failures.retain(|error| error.code() != Some(ErrorCode::ElectionNotNeeded));
    failures.iter().for_each(|error| eprintln!("{error}"));
    ensure!(failures.is_empty(), "{} of {count} are still offline", failures.len());
    eprintln!("elected leaders for {count}");
    Ok(())
}
