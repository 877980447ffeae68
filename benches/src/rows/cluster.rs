//! Three nodes against three Kafka nodes: the cost of replication, the write stall after a crash, and false failovers.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use rustix::process::Signal;

use super::brokers::{KAFKA, observe};
use crate::bench::{Bench, Plan};
use crate::clients::Load;
use crate::clock;
use crate::cluster::{Cluster, IDS};
use crate::figures::{PEAK, RESIDENT, SECONDS, Sample, cost, mebibytes};
use crate::peers::{Durability, Side};
use crate::topics::{delete_topic_from, record_count};

/// Untimed rounds, in which the three JVMs compile their hot paths.
pub(super) const WARM_UPS: usize = 3;
pub(super) const TOPIC: &str = "replicated";
/// The leader of each partition.
const LEADERS: [i32; 6] = [1, 2, 3, 1, 2, 3];
const RESUME_TIME: Duration = Duration::from_secs(30);
const OVERLOAD: &str = "cluster/a minute under CPU load";
const BUSY_THREADS_PER_CORE: usize = 8;

/// A workload with `acks=all`.
struct ClusterCase {
    name: &'static str,
    durability: Durability,
    record_bytes: usize,
    records: u64,
}

const CASES: [ClusterCase; 3] = [
    ClusterCase {
        name: "cluster/replicate 1 KiB",
        durability: Durability::PageCache,
        record_bytes: 1_024,
        records: 500_000,
    },
    ClusterCase {
        name: "cluster/replicate 100 B",
        durability: Durability::PageCache,
        record_bytes: 100,
        records: 3_000_000,
    },
    ClusterCase {
        name: "cluster/replicate 1 KiB, synced",
        durability: Durability::Synced,
        record_bytes: 1_024,
        records: 200_000,
    },
];

/// The role of the failing partition leader in the quorum.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Victim {
    Voter,
    ActiveController,
}

/// How the leader fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Failure {
    Kill,
    Pause,
}

const STALLS: [(&str, Victim); 2] = [
    ("cluster/write stall after a leader is killed", Victim::Voter),
    ("cluster/write stall after the active controller is killed", Victim::ActiveController),
];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    for durability in [Durability::PageCache, Durability::Synced] {
        let cases = || CASES.iter().filter(|case| case.durability == durability);
        let failures =
            [STALLS[0].0, STALLS[1].0, OVERLOAD].into_iter().filter(|_| durability == Durability::PageCache);
        if !cases().map(|case| case.name).chain(failures).any(|name| bench.wants(name)) {
            continue;
        }
        let dir = tempfile::tempdir_in(&bench.programs.scratch)?;
        let start = |side: Side| Cluster::start(side, durability, dir.path().join(side.name()));
        let mut clusters = [start(Side::Tidemill)?, start(Side::Peer)?];
        let of = |side| usize::from(side == Side::Peer);
        for case in cases() {
            bench.compare(Plan::new(case.name, KAFKA).warm_ups(WARM_UPS), |side| {
                replicate(bench, &clusters[of(side)], case)
            });
        }
        if durability == Durability::PageCache {
            for (name, victim) in STALLS {
                bench.compare(Plan::new(name, KAFKA), |side| {
                    Ok(vec![(SECONDS, stall(bench, &mut clusters[of(side)], victim, Failure::Kill)?)])
                });
            }
            bench.measure(OVERLOAD, || {
                Ok(vec![(cost("leader changes"), false_failovers(bench, &clusters[0])?)])
            });
        }
    }
    Ok(())
}

fn replicate(bench: &Bench, cluster: &Cluster, case: &ClusterCase) -> anyhow::Result<Sample> {
    cluster.create_topic(TOPIC, &LEADERS)?;
    let address = cluster.bootstrap();
    let records = bench.settings.records(case.records);
    let load = Load {
        record_bytes: case.record_bytes,
        records,
        partitions: LEADERS.len().try_into()?,
        ..Load::new(&address, TOPIC)
    };
    let mut sample =
        observe(&Vec::from_iter(&cluster.nodes), case.record_bytes, || bench.programs.produce(load))?;
    let partitions = cluster.partitions()?;
    ensure!(
        partitions.iter().all(|one| one.in_sync_replicas.len() == IDS.len()),
        "a replica has left the ISR"
    );
    check_and_delete(cluster, records)?;
    let peak_bytes = cluster
        .nodes
        .iter()
        .try_fold(0, |most, node| node.usage().map(|usage| usage.peak_bytes.max(most)))?;
    sample.retain(|(metric, _)| *metric != RESIDENT);
    sample.push((PEAK, mebibytes(peak_bytes)));
    Ok(sample)
}

/// Makes the leader fail under a steady producer, and returns the longest time to an acknowledgement in seconds.
pub(super) fn stall(
    bench: &Bench,
    cluster: &mut Cluster,
    victim: Victim,
    failure: Failure,
) -> anyhow::Result<f64> {
    const RECORDS: u64 = 300;
    let controller = cluster.admin()?.describe_quorum()?.leader_id;
    let leader = if victim == Victim::ActiveController { controller } else { controller % 3 + 1 };
    cluster.create_topic(TOPIC, &[leader])?;
    let address = cluster.bootstrap();
    let load = Load { record_bytes: 100, records: RECORDS, ..Load::new(&address, TOPIC) };
    let node = cluster.node(leader)?;
    let ran = match failure {
        Failure::Kill => bench.programs.steady("steady", load, || {
            node.kill();
            Ok(())
        }),
        Failure::Pause => bench.programs.steady("impatient", load, || node.signal(Signal::STOP)),
    };
    match failure {
        Failure::Kill => node.start().map(drop)?,
        Failure::Pause => node.signal(Signal::CONT)?,
    }
    let ran = ran?;
    // A node that has just resumed answers with its former state for a moment.
    let is_current =
        || Ok(record_count(&cluster.admin()?, TOPIC).is_ok_and(|count| count >= RECORDS).then_some(()));
    clock::until(RESUME_TIME, Duration::from_millis(200), is_current).context("records are missing")?;
    cluster.wait_until_in_sync()?;
    check_and_delete(cluster, RECORDS)?;
    Ok(ran.max_ms.context("the producer reports its latency")? / 1e3)
}

/// Counts the changes of partition leaders and of the active controller during a minute of writes on saturated cores.
fn false_failovers(bench: &Bench, cluster: &Cluster) -> anyhow::Result<f64> {
    cluster.create_topic(TOPIC, &LEADERS)?;
    let epochs = || -> anyhow::Result<i32> {
        let leaders: i32 = cluster.partitions()?.iter().map(|partition| partition.leader_epoch).sum();
        Ok(leaders + cluster.admin()?.describe_quorum()?.leader_epoch)
    };
    let address = cluster.bootstrap();
    let records = bench.settings.records(600_000);
    let load = Load { record_bytes: 1_024, records, ..Load::new(&address, TOPIC) };
    let before = epochs()?;
    let is_done = AtomicBool::new(false);
    let threads = std::thread::available_parallelism()?.get() * BUSY_THREADS_PER_CORE;
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    std::hint::black_box(());
                }
            });
        }
        let ran = bench.programs.work(&bench.programs.librdkafka, "latency", load);
        is_done.store(true, Ordering::Relaxed);
        ran
    })?;
    let changes = epochs()? - before;
    check_and_delete(cluster, records)?;
    Ok(changes.into())
}

/// Requires that the topic has exactly `records` committed records, and deletes it.
pub(super) fn check_and_delete(cluster: &Cluster, records: u64) -> anyhow::Result<()> {
    let stored = record_count(&cluster.admin()?, TOPIC)?;
    ensure!(stored == records, "{} has {stored} of {records} records", cluster.side.name());
    delete_topic_from(&cluster.nodes, TOPIC)
}
