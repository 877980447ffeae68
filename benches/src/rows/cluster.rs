//! Three nodes against three Kafka nodes: the cost of replication, the write stall after a crash, and false failovers.

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, ensure};

use crate::bench::{Bench, delete_topic_from, progress};
use crate::clients::Load;
use crate::cluster::{Cluster, IDS};
use crate::measure::median;
use crate::peers::{Durability, Peer, Side};
use crate::targets::{FALSE_FAILOVERS, NODE_RESIDENT, PRODUCE_CPU, STALL};

const GROUP: &str = "cluster";
const TOPIC: &str = "replicated";
/// The leader of each partition.
const LEADERS: [i32; 6] = [1, 2, 3, 1, 2, 3];
const OVERLOAD: &str = "leader changes under CPU load";
const BUSY_THREADS_PER_CORE: usize = 8;

/// A workload with `acks=all`.
struct Case {
    name: &'static str,
    durability: Durability,
    record_bytes: usize,
    records: u64,
}

const CASES: [Case; 3] = [
    Case {
        name: "1 KiB, page cache",
        durability: Durability::PageCache,
        record_bytes: 1_024,
        records: 500_000,
    },
    Case {
        name: "100 B, page cache",
        durability: Durability::PageCache,
        record_bytes: 100,
        records: 3_000_000,
    },
    Case { name: "1 KiB, synced", durability: Durability::Synced, record_bytes: 1_024, records: 200_000 },
];

/// The role of the killed partition leader in the quorum.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Victim {
    Voter,
    ActiveController,
}

const STALLS: [(&str, Victim); 2] = [
    ("write stall after a leader is killed, s", Victim::Voter),
    ("write stall after a leader that is the active controller is killed, s", Victim::ActiveController),
];

/// One run of a [`Case`].
struct Replicated {
    cpu_per_gigabyte: f64,
    megabytes_per_second: f64,
}

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    for durability in [Durability::PageCache, Durability::Synced] {
        let wants = |name: &str| bench.wants(GROUP, name);
        let cases: Vec<&Case> =
            CASES.iter().filter(|case| case.durability == durability && wants(case.name)).collect();
        let is_default = durability == Durability::PageCache;
        let stalls: Vec<_> = STALLS.into_iter().filter(|(name, _)| is_default && wants(name)).collect();
        let overloads = is_default && wants(OVERLOAD);
        if cases.is_empty() && stalls.is_empty() && !overloads {
            continue;
        }
        let dir = bench.folder(GROUP);
        let start = |side: Side| Cluster::start(side, durability, dir.join(side.name()));
        let mut clusters = [start(Side::Tidemill)?, start(Side::Kafka)?];
        for case in cases {
            compare_replication(bench, &clusters, case)?;
        }
        for (name, victim) in stalls {
            let mut seconds = [Vec::new(), Vec::new()];
            for _ in 0..bench.settings.runs {
                for (cluster, seconds) in clusters.iter_mut().zip(&mut seconds) {
                    seconds.push(stall(bench, cluster, victim).with_context(|| cluster.side.name())?);
                }
            }
            progress(&format!("{GROUP}/{name}: runs {seconds:.2?}"));
            bench.fact(GROUP, name, seconds.map(median), Some(STALL));
        }
        if overloads {
            let changes = false_failovers(bench, &clusters[0])?;
            bench.alone(GROUP, OVERLOAD, changes);
            bench.hold(GROUP, OVERLOAD, changes, FALSE_FAILOVERS);
        }
        drop(clusters);
        std::fs::remove_dir_all(dir)?;
    }
    Ok(())
}

fn compare_replication(bench: &mut Bench, clusters: &[Cluster; 2], case: &Case) -> anyhow::Result<()> {
    /// Untimed rounds, in which the three JVMs compile their hot paths.
    const WARM_UP: usize = 3;
    let mut runs = [Vec::new(), Vec::new()];
    for round in 0..WARM_UP + bench.settings.runs {
        for (cluster, runs) in clusters.iter().zip(&mut runs) {
            let run = replicate(bench, cluster, case).with_context(|| cluster.side.name())?;
            runs.extend((round >= WARM_UP).then_some(run));
        }
    }
    let medians =
        |of: fn(&Replicated) -> f64| runs.each_ref().map(|runs| median(runs.iter().map(of).collect()));
    let name = |figure: &str| format!("{}, {figure}", case.name);
    bench.fact(
        GROUP,
        &name("CPU s of all nodes per GB"),
        medians(|run| run.cpu_per_gigabyte),
        Some(PRODUCE_CPU),
    );
    bench.fact(GROUP, &name("MB/s"), medians(|run| run.megabytes_per_second), None);
    let (memory, peaks) =
        (name("peak MB of the largest node"), [peak_megabytes(&clusters[0])?, peak_megabytes(&clusters[1])?]);
    bench.fact(GROUP, &memory, peaks, None);
    bench.hold(GROUP, &memory, peaks[0], NODE_RESIDENT);
    Ok(())
}

fn peak_megabytes(cluster: &Cluster) -> anyhow::Result<f64> {
    cluster.nodes.iter().try_fold(0.0, |most: f64, node| Ok(most.max(node.usage()?.peak_bytes as f64 / 1e6)))
}

fn replicate(bench: &Bench, cluster: &Cluster, case: &Case) -> anyhow::Result<Replicated> {
    let cpu_seconds =
        || cluster.nodes.iter().map(|node| Ok(node.usage()?.cpu_seconds)).sum::<anyhow::Result<f64>>();
    cluster.create_topic(TOPIC, &LEADERS)?;
    let (address, records) = (cluster.bootstrap(), bench.settings.records(case.records));
    let load = Load {
        record_bytes: case.record_bytes,
        records,
        partitions: LEADERS.len().try_into()?,
        ..Load::new(&address, TOPIC)
    };
    rustix::fs::sync();
    let before = cpu_seconds()?;
    let ran = bench.programs.produce(load)?;
    let spent = cpu_seconds()? - before;
    let partitions = cluster.partitions()?;
    ensure!(
        partitions.iter().all(|one| one.in_sync_replicas.len() == IDS.len()),
        "a replica has left the ISR"
    );
    check_and_delete(cluster, records)?;
    let bytes = records as f64 * case.record_bytes as f64;
    Ok(Replicated {
        cpu_per_gigabyte: spent / (bytes / 1e9),
        megabytes_per_second: bytes / 1e6 / ran.seconds,
    })
}

/// Kills the leader under a steady producer, and returns the longest time to an acknowledgement in seconds.
fn stall(bench: &Bench, cluster: &mut Cluster, victim: Victim) -> anyhow::Result<f64> {
    const RECORDS: u64 = 300;
    let controller = cluster.admin()?.describe_quorum()?.leader_id;
    let leader = if victim == Victim::ActiveController { controller } else { controller % 3 + 1 };
    cluster.create_topic(TOPIC, &[leader])?;
    let address = cluster.bootstrap();
    let load = Load { record_bytes: 100, records: RECORDS, ..Load::new(&address, TOPIC) };
    let ran = bench.programs.steady(load, || cluster.node(leader).map(Peer::kill))?;
    cluster.node(leader)?.start()?;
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
    let (address, records) = (cluster.bootstrap(), bench.settings.records(600_000));
    let load = Load { record_bytes: 1_024, records, ..Load::new(&address, TOPIC) };
    let (before, is_done) = (epochs()?, AtomicBool::new(false));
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
fn check_and_delete(cluster: &Cluster, records: u64) -> anyhow::Result<()> {
    let stored = cluster.committed_records(TOPIC)?;
    ensure!(stored == records, "{} has {stored} of {records} records", cluster.side.name());
    delete_topic_from(&cluster.nodes, TOPIC)
}
