//! `tidemill health`: checks that the cluster responds and has a quorum, every partition has a leader and no disk is full.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::ensure;
use clap::Args;
use serde::Serialize;
use tidemill_broker::FULL_DISK_BYTES;
use tidemill_client::{BlockingAdmin, ErrorCode};
use tidemill_http::{Client, Method, StatusCode};

use crate::arguments::Output;
use crate::connection::Connection;
use crate::output::{self, Row};

/// Exit code for an unhealthy cluster, the same as rpk's.
pub(crate) const UNHEALTHY: u8 = 10;
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// Arguments of `tidemill health`.
#[derive(Debug, Args)]
#[command(after_help = "Exit code: 0 if the cluster is healthy, 10 if it is unhealthy or unreachable.")]
pub(crate) struct HealthArguments {
    /// Request a server's own health check instead, such as http://127.0.0.1:9404/health/ready
    #[arg(long, value_name = "URL", conflicts_with = "format")]
    url: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

/// The health report of a cluster.
#[derive(Debug, Serialize)]
struct HealthRow {
    healthy: bool,
    cluster_id: String,
    controller: Option<i32>,
    brokers: usize,
    topics: usize,
    partitions: usize,
    leaderless_partitions: usize,
    offline_replicas: usize,
    full_disks: usize,
}

impl Row for HealthRow {
    const TITLES: &'static [&'static str] = &[
        "HEALTHY",
        "CLUSTER",
        "CONTROLLER",
        "BROKERS",
        "TOPICS",
        "PARTITIONS",
        "LEADERLESS",
        "OFFLINE REPLICAS",
        "FULL DISKS",
    ];

    fn cells(&self) -> Vec<String> {
        vec![
            if self.healthy { "yes" } else { "no" }.to_owned(),
            self.cluster_id.clone(),
            output::or_dash(self.controller),
            self.brokers.to_string(),
            self.topics.to_string(),
            self.partitions.to_string(),
            self.leaderless_partitions.to_string(),
            self.offline_replicas.to_string(),
            self.full_disks.to_string(),
        ]
    }
}

pub(crate) fn run(arguments: &HealthArguments) -> anyhow::Result<ExitCode> {
    if let Some(url) = &arguments.url {
        return match request_check(url) {
            Ok(text) => output::write(&text).map(|()| ExitCode::SUCCESS),
            Err(error) => Ok(report_unhealthy(&error)),
        };
    }
    let row = match check(&arguments.connection) {
        Ok(row) => row,
        Err(error) => return Ok(report_unhealthy(&error)),
    };
    let healthy = row.healthy;
    output::print(&[row], arguments.output.format)?;
    Ok(if healthy { ExitCode::SUCCESS } else { ExitCode::from(UNHEALTHY) })
}

fn report_unhealthy(error: &anyhow::Error) -> ExitCode {
    eprintln!("unhealthy: {}", output::error_line(error));
    ExitCode::from(UNHEALTHY)
}

/// Returns the response of a check that passes.
fn request_check(url: &str) -> anyhow::Result<String> {
    let mut response = Client::with_timeout(CHECK_TIMEOUT).request(Method::GET, url).send()?;
    let text = response.text()?;
    ensure!(
        response.status == StatusCode::OK,
        "{url} responds with {}: {}",
        response.status,
        text.trim_end()
    );
    Ok(text)
}

fn check(connection: &Connection) -> anyhow::Result<HealthRow> {
    let admin = connection.admin()?;
    let cluster = admin.describe_cluster()?;
    let topics = admin.list_topics()?;
    let partitions = || topics.iter().flat_map(|topic| &topic.partitions);
    let leaderless_partitions = partitions().filter(|partition| partition.leader.is_none()).count();
    let offline_replicas = partitions().map(|partition| partition.offline_replicas.len()).sum();
    let controller = Some(cluster.controller_id).filter(|id| *id >= 0);
    let full_disks = cluster.brokers.iter().map(|broker| count_full_disks(&admin, broker.node_id)).sum();
    Ok(HealthRow {
        healthy: controller.is_some()
            && has_quorum(&admin)
            && leaderless_partitions == 0
            && offline_replicas == 0
            && full_disks == 0,
        cluster_id: cluster.cluster_id,
        controller,
        brokers: cluster.brokers.len(),
        topics: topics.len(),
        partitions: partitions().count(),
        leaderless_partitions,
        offline_replicas,
        full_disks,
    })
}

/// Reports a missing quorum on stderr. Many clusters deny or lack this request, which says nothing about their health.
fn has_quorum(admin: &BlockingAdmin) -> bool {
    let missing =
        admin.describe_quorum().err().filter(|error| error.code() == Some(ErrorCode::RequestTimedOut));
    missing.inspect(|error| eprintln!("unhealthy: {error}")).is_none()
}

/// Reports the full log directories of a broker on stderr, and returns their number.
fn count_full_disks(admin: &BlockingAdmin, broker: i32) -> usize {
    // Managed clusters often deny this request, which says nothing about their health.
    let directories = admin.describe_log_dirs(&[broker]).unwrap_or_else(|error| {
        eprintln!("the disks of broker {broker} were not checked: {error}");
        Vec::new()
    });
    let directories = directories.into_iter().filter_map(|(_, directory)| directory.ok());
    let full: Vec<_> =
        directories.filter(|directory| (0..FULL_DISK_BYTES).contains(&directory.usable_bytes)).collect();
    for directory in &full {
        eprintln!("unhealthy: the disk of {} on broker {broker} is full", directory.path);
    }
    full.len()
}
