//! Plans and runs the partition moves of `tidemill cluster rebalance` and `decommission`.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{bail, ensure};
use clap::Args;
use serde::Serialize;
use tidemill_broker::placement::{self, Candidate, TopicAssignment};
use tidemill_client::{
    AlterOperation, BlockingAdmin, ConfigAlteration, ConfigResource, ElectionType, TopicPartition,
};

use crate::arguments::Output;
use crate::output::{self, Row};

/// A broker with this key gets no new replicas (KIP-1066).
const CORDON: &str = "cordoned.log.dirs";
const RATES: [&str; 2] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The number of polls between two progress lines.
const POLLS_PER_LINE: u32 = 8;

/// The options of a command that moves partitions.
#[derive(Debug, Args)]
pub(super) struct MoveOptions {
    /// Print the moves without starting them
    #[arg(long)]
    dry_run: bool,
    /// Limit the bytes per second that each broker sends and receives for the moves
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(i64).range(1..))]
    throttle: Option<i64>,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
struct Move {
    topic: String,
    partition: i32,
    from: Vec<i32>,
    to: Vec<i32>,
}

impl Row for Move {
    const TITLES: &'static [&'static str] = &["TOPIC", "PARTITION", "FROM", "TO"];

    fn cells(&self) -> Vec<String> {
        let list = |replicas: &[i32]| replicas.iter().map(i32::to_string).collect::<Vec<_>>().join(",");
        vec![self.topic.clone(), self.partition.to_string(), list(&self.from), list(&self.to)]
    }
}

pub(super) fn rebalance(
    admin: &BlockingAdmin,
    min_replicas: usize,
    options: &MoveOptions,
) -> anyhow::Result<()> {
    let brokers = candidates(admin)?;
    run(admin, &plan(admin, &brokers, min_replicas)?, &brokers, options)
}

pub(super) fn decommission(admin: &BlockingAdmin, id: i32, options: &MoveOptions) -> anyhow::Result<()> {
    let mut brokers = candidates(admin)?;
    let Some(leaving) = brokers.iter_mut().find(|broker| broker.id == id) else {
        bail!(
            "broker {id} is not registered; `tidemill cluster status` lists the brokers, and `remove-voter` removes a controller"
        );
    };
    leaving.accepts_replicas = false;
    let is_running = leaving.is_active;
    let mut moves = plan(admin, &brokers, 1)?;
    if is_running && !options.dry_run {
        alter(admin, ConfigResource::broker(id), &[CORDON], Some("*"))?;
        // A topic may have been created meanwhile.
        moves = plan(admin, &brokers, 1)?;
    }
    moves.retain(|one| one.from.contains(&id));
    run(admin, &moves, &brokers, options)?;
    if !options.dry_run {
        let is_voter = admin.describe_quorum()?.voters.iter().any(|voter| voter.node_id == id);
        admin.unregister_broker(id)?;
        let next = if is_voter {
            format!("it is still a voter, see `tidemill cluster remove-voter {id}`")
        } else {
            "stop it".to_owned()
        };
        eprintln!("broker {id} is removed; {next}");
    }
    Ok(())
}

pub(super) fn cancel(admin: &BlockingAdmin) -> anyhow::Result<()> {
    let moving: BTreeMap<_, _> =
        admin.list_partition_reassignments()?.into_keys().map(|partition| (partition, None)).collect();
    admin.alter_partition_reassignments(&moving)?.into_iter().try_for_each(|(_, result)| result)?;
    throttle(admin, &candidates(admin)?, None)?;
    eprintln!("cancelled {}", output::counted(moving.len() as u64, "move"));
    Ok(())
}

fn candidates(admin: &BlockingAdmin) -> anyhow::Result<Vec<Candidate>> {
    let mut candidates = Vec::new();
    for registered in admin.list_brokers()? {
        let mut candidate = Candidate::new(registered.broker.node_id, registered.broker.rack);
        candidate.is_active = !registered.is_fenced;
        if candidate.is_active {
            for (_, described) in admin.describe_configs(&[ConfigResource::broker(candidate.id)])? {
                candidate.accepts_replicas = described?.value(CORDON).is_none_or(str::is_empty);
            }
        }
        candidates.push(candidate);
    }
    Ok(candidates)
}

/// Returns the moves that balance the cluster, including those that are in progress.
fn plan(admin: &BlockingAdmin, brokers: &[Candidate], min_replicas: usize) -> anyhow::Result<Vec<Move>> {
    let moving = admin.list_partition_reassignments()?;
    let mut before = BTreeMap::new();
    let mut targets = BTreeMap::<String, TopicAssignment>::new();
    for mut topic in admin.list_topics()? {
        topic.partitions.sort_by_key(|partition| partition.partition);
        for partition in topic.partitions {
            let mut from = partition.replicas.clone();
            let mut to = partition.replicas;
            if let Some(running) = moving.get(&TopicPartition::new(&*topic.name, partition.partition)) {
                from = running.replicas.iter().copied().filter(|id| !running.adding.contains(id)).collect();
                to = running.replicas.iter().copied().filter(|id| !running.removing.contains(id)).collect();
            }
            before.insert((topic.name.to_string(), partition.partition), from);
            targets.entry(topic.name.to_string()).or_default().push(to);
        }
    }
    let balanced = placement::rebalance(brokers, &targets, min_replicas)?;
    let moves = before.into_iter().zip(balanced.into_values().flatten());
    Ok(moves
        .map(|(((topic, partition), from), to)| Move { topic, partition, from, to })
        .filter(|one| one.from != one.to)
        .collect())
}

fn run(
    admin: &BlockingAdmin,
    moves: &[Move],
    brokers: &[Candidate],
    options: &MoveOptions,
) -> anyhow::Result<()> {
    output::print(moves, options.output.format)?;
    let count = output::counted(moves.len() as u64, "partition");
    if options.dry_run {
        eprintln!("{count} would move");
        return Ok(());
    }
    let is_down = |id: &i32| brokers.iter().any(|broker| broker.id == *id && !broker.is_active);
    if let Some(down) =
        moves.iter().flat_map(|one| one.to.iter().filter(|id| !one.from.contains(id))).find(|id| is_down(id))
    {
        bail!("the moves need broker {down}, which is down; start it, or add another broker");
    }
    if options.throttle.is_some() {
        throttle(admin, brokers, options.throttle)?;
    }
    let targets = moves
        .iter()
        .map(|one| (TopicPartition::new(one.topic.as_str(), one.partition), Some(one.to.clone())));
    admin
        .alter_partition_reassignments(&targets.collect())?
        .into_iter()
        .try_for_each(|(_, result)| result)?;
    follow(admin, moves.len())?;
    throttle(admin, brokers, None)?;
    let topics = admin.list_topics()?;
    let all = topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|one| TopicPartition::new(&*topic.name, one.partition))
    });
    // A preferred leader that is out of sync is elected by the controller later.
    admin.elect_leaders(ElectionType::Preferred, &all.collect::<Vec<_>>())?;
    eprintln!("moved {count}");
    Ok(())
}

/// Waits until no partition is moving, and prints the progress.
fn follow(admin: &BlockingAdmin, total: usize) -> anyhow::Result<()> {
    for poll in 1.. {
        let moving = admin.list_partition_reassignments()?;
        if moving.is_empty() {
            break;
        }
        if poll % POLLS_PER_LINE == 0 {
            let mut sizes: BTreeMap<(TopicPartition, i32), i64> = BTreeMap::new();
            let running: Vec<i32> =
                admin.describe_cluster()?.brokers.iter().map(|broker| broker.node_id).collect();
            for (broker, directory) in admin.describe_log_dirs(&running).unwrap_or_default() {
                sizes.extend(
                    directory
                        .into_iter()
                        .flat_map(|one| one.replicas)
                        .map(|one| ((one.partition, broker), one.size_bytes)),
                );
            }
            let mut missing_bytes = 0;
            for (partition, one) in &moving {
                let size = |id: &i32| sizes.get(&(partition.clone(), *id)).copied().unwrap_or(0);
                let largest = one.replicas.iter().map(size).max().unwrap_or(0);
                missing_bytes += one.adding.iter().map(|id| (largest - size(id)).unsigned_abs()).sum::<u64>();
                ensure!(
                    one.replicas.iter().any(|id| running.contains(id) && !one.adding.contains(id)),
                    "{partition} has no running replica to copy; start one, or run `tidemill cluster rebalance --cancel`"
                );
            }
            let done = total.saturating_sub(moving.len());
            eprintln!(
                "{done} of {total} partitions moved, {} bytes to copy",
                output::thousands(missing_bytes)
            );
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Sets or removes the limit on all running brokers. It applies to the replicas that are being added.
fn throttle(admin: &BlockingAdmin, brokers: &[Candidate], rate: Option<i64>) -> anyhow::Result<()> {
    let rate = rate.map(|rate| rate.to_string());
    let mut running = brokers.iter().filter(|broker| broker.is_active);
    running.try_for_each(|broker| alter(admin, ConfigResource::broker(broker.id), &RATES, rate.as_deref()))
}

fn alter(
    admin: &BlockingAdmin,
    resource: ConfigResource,
    keys: &[&str],
    value: Option<&str>,
) -> anyhow::Result<()> {
    let operation = if value.is_some() { AlterOperation::Set } else { AlterOperation::Delete };
    let alteration =
        |key: &&str| ConfigAlteration { name: (*key).to_owned(), operation, value: value.map(str::to_owned) };
    let results = admin.incremental_alter_configs(&[(resource, keys.iter().map(alteration).collect())])?;
    Ok(results.into_iter().try_for_each(|(_, result)| result)?)
}
