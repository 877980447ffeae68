//! `tidemill cluster status`: one row for each node on stdout, and the problems on stderr.

use std::collections::BTreeMap;
use std::process::ExitCode;

use serde::Serialize;
use tidemill_client::{BlockingAdmin, ConfigDescription, ConfigResource, QuorumDescription, TopicMetadata};

use crate::arguments::OutputFormat;
use crate::health::UNHEALTHY;
use crate::output::{self, Row};

/// A voter counts as down after this time without contact.
const VOTER_SILENCE_MS: i64 = 3_000;
/// The number of partitions that a problem names.
const EXAMPLES: usize = 5;

#[derive(Debug, Default, Serialize)]
struct NodeRow {
    id: i32,
    /// `active`, `fenced` or `unknown`; `None` without the broker role.
    broker: Option<&'static str>,
    /// `leader`, `voter`, `down` or `observer`; `None` if unknown.
    quorum: Option<&'static str>,
    address: Option<String>,
    rack: Option<String>,
    leaders: usize,
    replicas: usize,
    out_of_sync: usize,
}

impl Row for NodeRow {
    const TITLES: &'static [&'static str] =
        &["NODE", "BROKER", "QUORUM", "ADDRESS", "RACK", "LEADERS", "REPLICAS", "OUT OF SYNC"];

    fn cells(&self) -> Vec<String> {
        let texts = [self.broker, self.quorum, self.address.as_deref(), self.rack.as_deref()];
        let texts = texts.map(|text| output::printable(&output::or_dash(text)));
        let counts = [self.leaders, self.replicas, self.out_of_sync].map(|count| count.to_string());
        [self.id.to_string()].into_iter().chain(texts).chain(counts).collect()
    }
}

pub(super) fn print(admin: &BlockingAdmin, format: OutputFormat) -> anyhow::Result<ExitCode> {
    let mut nodes = BTreeMap::new();
    for registered in admin.list_brokers()? {
        let known = &registered.broker;
        let row = node(&mut nodes, registered.broker.node_id);
        row.broker = Some(if registered.is_fenced { "fenced" } else { "active" });
        row.address = Some(format!("{}:{}", known.host, known.port));
        row.rack = known.rack.clone();
    }
    let topics = admin.list_topics()?;
    for partition in topics.iter().flat_map(|topic| &topic.partitions) {
        for id in &partition.replicas {
            let row = node(&mut nodes, *id);
            row.replicas += 1;
            row.leaders += usize::from(partition.leader == Some(*id));
            row.out_of_sync += usize::from(!partition.in_sync_replicas.contains(id));
        }
    }
    let mut problems = partition_problems(&topics);
    match admin.describe_quorum() {
        Ok(quorum) => {
            add_quorum(&mut nodes, &quorum);
            let moving = admin.list_partition_reassignments()?.len() as u64;
            if moving > 0 {
                eprintln!(
                    "moving {}; follow with `tidemill cluster rebalance`",
                    output::counted(moving, "partition")
                );
            }
        }
        Err(error) => {
            // Without a quorum no broker is fenced, so the metadata does not show which are running.
            nodes
                .values_mut()
                .filter(|row| row.broker == Some("active"))
                .for_each(|row| row.broker = Some("unknown"));
            problems.push(error.to_string());
        }
    }
    let rows: Vec<NodeRow> = nodes.into_values().collect();
    let down = rows.iter().filter(|row| row.broker == Some("fenced") || row.quorum == Some("down"));
    problems.extend(down.map(|row| format!("node {} is down, cut off or starting", row.id)));
    output::print(&rows, format)?;
    let running = rows.iter().find(|row| row.broker == Some("active"));
    if let Some(config) = running.and_then(|row| broker_config(admin, row.id)) {
        let warnings = [missing_replicas(&config, &topics), missing_voters(&config, &rows)];
        warnings.iter().flatten().for_each(|warning| eprintln!("warning: {warning}"));
    }
    problems.iter().for_each(|problem| eprintln!("unhealthy: {problem}"));
    Ok(if problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(UNHEALTHY) })
}

fn node(nodes: &mut BTreeMap<i32, NodeRow>, id: i32) -> &mut NodeRow {
    nodes.entry(id).or_insert_with(|| NodeRow { id, ..NodeRow::default() })
}

fn add_quorum(nodes: &mut BTreeMap<i32, NodeRow>, quorum: &QuorumDescription) {
    quorum.observers.iter().for_each(|observer| node(nodes, observer.node_id).quorum = Some("observer"));
    for voter in &quorum.voters {
        let row = node(nodes, voter.node_id);
        row.quorum = Some(match voter.silent_ms {
            _ if voter.node_id == quorum.leader_id => "leader",
            Some(..VOTER_SILENCE_MS) => "voter",
            _ => "down",
        });
        row.address = row.address.take().or(voter.address.clone());
    }
}

fn partition_problems(topics: &[TopicMetadata]) -> Vec<String> {
    let mut offline = Vec::new();
    let mut behind = Vec::new();
    for topic in topics {
        for partition in &topic.partitions {
            let name = format!("{}-{}", topic.name, partition.partition);
            if partition.leader.is_none() {
                offline.push(name);
            } else if partition.in_sync_replicas.len() < partition.replicas.len() {
                behind.push(name);
            }
        }
    }
    let mut problems = Vec::new();
    if !offline.is_empty() {
        problems.push(format!(
            "{}; start their replicas and read the active controller's log, or if the replicas are lost, run \
             `tidemill cluster elect-unclean --all`",
            counted_names("offline partition", &offline)
        ));
    }
    if !behind.is_empty() {
        problems.push(counted_names("under-replicated partition", &behind));
    }
    problems
}

/// Returns `None` if the request is denied, as managed clusters often do.
fn broker_config(admin: &BlockingAdmin, broker: i32) -> Option<ConfigDescription> {
    let (_, config) = admin.describe_configs(&[ConfigResource::broker(broker)]).ok()?.pop()?;
    config.ok()
}

/// Reports a quorum that is smaller than configured, as after a recovery.
fn missing_voters(config: &ConfigDescription, rows: &[NodeRow]) -> Option<String> {
    let configured = config.value("controller.quorum.voters")?.split_terminator(',').count();
    let actual = rows.iter().filter(|row| row.quorum.is_some_and(|role| role != "observer")).count();
    (1..configured).contains(&actual).then(|| {
        format!(
            "controller.quorum.voters lists {configured} voters, but the quorum has {actual}; add the others with \
             `tidemill cluster add-voter ID`"
        )
    })
}

/// Names the topics that have fewer replicas than a new topic would get. That may be intended, so it is not a problem.
fn missing_replicas(config: &ConfigDescription, topics: &[TopicMetadata]) -> Option<String> {
    let factor: usize = config.value("default.replication.factor")?.trim().parse().ok()?;
    let has_fewer =
        |topic: &&TopicMetadata| topic.partitions.iter().any(|partition| partition.replicas.len() < factor);
    let names: Vec<String> = topics.iter().filter(has_fewer).map(|topic| topic.name.to_string()).collect();
    (!names.is_empty()).then(|| {
        format!(
            "fewer replicas than default.replication.factor={factor} in {}; add them with `tidemill cluster rebalance \
             --min-replicas {factor}`",
            counted_names("topic", &names)
        )
    })
}

fn counted_names(noun: &str, names: &[String]) -> String {
    let more = if names.len() > EXAMPLES { ", ..." } else { "" };
    let examples = names[..names.len().min(EXAMPLES)].join(", ");
    format!("{}: {examples}{more}", output::counted(names.len() as u64, noun))
}
