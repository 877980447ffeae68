//! Three nodes with 2,000 idle partitions each against three such Kafka nodes: the cost of a write, and the write stall.

use anyhow::ensure;

use super::brokers::KAFKA;
use super::cluster::{Failure, TOPIC, Victim, WARM_UPS, check_and_delete, stall};
use crate::bench::{Bench, Plan};
use crate::clients::Load;
use crate::cluster::{Cluster, IDS};
use crate::figures::{CPU_PER_RECORD, SECONDS, Sample};
use crate::peers::{Durability, Side};

const IDLE_TOPICS: usize = 20;
const PARTITIONS_PER_TOPIC: u32 = 100;
const WRITES: u64 = 10_000;
const ALONE: &str = "idle/single writes to the only partition";
const AMONG_IDLE: &str = "idle/single writes among 2,000 idle partitions";
const STALLS: [(&str, Victim, Failure); 4] = [
    ("idle/write stall after a leader is killed", Victim::Voter, Failure::Kill),
    ("idle/write stall after the active controller is killed", Victim::ActiveController, Failure::Kill),
    ("idle/write stall after a leader is paused", Victim::Voter, Failure::Pause),
    ("idle/write stall after the active controller is paused", Victim::ActiveController, Failure::Pause),
];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    if ![ALONE, AMONG_IDLE].into_iter().chain(STALLS.map(|(name, ..)| name)).any(|name| bench.wants(name)) {
        return Ok(());
    }
    let dir = tempfile::tempdir_in(&bench.programs.scratch)?;
    let start = |side: Side| Cluster::start(side, Durability::PageCache, dir.path().join(side.name()));
    let mut clusters = [start(Side::Tidemill)?, start(Side::Peer)?];
    let of = |side| usize::from(side == Side::Peer);
    bench.compare(Plan::new(ALONE, KAFKA).warm_ups(WARM_UPS), |side| {
        write_singly(bench, &clusters[of(side)], WRITES)
    });
    clusters.iter().try_for_each(|cluster| add_idle_partitions(bench, cluster))?;
    bench.compare(Plan::new(AMONG_IDLE, KAFKA).warm_ups(1), |side| {
        // Kafka would take minutes for as many writes.
        write_singly(bench, &clusters[of(side)], if side == Side::Peer { WRITES / 10 } else { WRITES })
    });
    for (name, victim, failure) in STALLS {
        bench.compare(Plan::new(name, KAFKA), |side| {
            Ok(vec![(SECONDS, stall(bench, &mut clusters[of(side)], victim, failure)?)])
        });
    }
    Ok(())
}

/// Creates the partitions with their leaders spread evenly, and writes a few records to each.
fn add_idle_partitions(bench: &Bench, cluster: &Cluster) -> anyhow::Result<()> {
    let address = cluster.bootstrap();
    for number in 0..IDLE_TOPICS {
        let name = format!("idle-{number}");
        let leaders: Vec<i32> =
            IDS.into_iter().cycle().skip(number).take(PARTITIONS_PER_TOPIC as usize).collect();
        cluster.create_topic(&name, &leaders)?;
        let load = Load {
            record_bytes: 100,
            records: 1_000,
            partitions: PARTITIONS_PER_TOPIC,
            ..Load::new(&address, &name)
        };
        bench.programs.generate(load, 0)?;
    }
    cluster.wait_until_in_sync()
}

/// Returns the CPU time of all three nodes for one record with `acks=all`, including their periodic work.
fn write_singly(bench: &Bench, cluster: &Cluster, writes: u64) -> anyhow::Result<Sample> {
    cluster.create_topic(TOPIC, &[1])?;
    let address = cluster.bootstrap();
    let records = bench.settings.records(writes);
    let load = Load { record_bytes: 100, records, ..Load::new(&address, TOPIC) };
    let cpu_seconds =
        || cluster.nodes.iter().map(|node| Ok(node.usage()?.cpu_seconds)).sum::<anyhow::Result<f64>>();
    let before = cpu_seconds()?;
    let ran = bench.programs.work(&bench.programs.librdkafka, "single", load)?;
    let spent = cpu_seconds()? - before;
    ensure!(ran.failed == 0, "{} records failed", ran.failed);
    check_and_delete(cluster, records)?;
    Ok(vec![(CPU_PER_RECORD, spent * 1e6 / records as f64)])
}
