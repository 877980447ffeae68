//! The setup and the figures that the rows of two single brokers share.

use crate::bench::Bench;
use crate::clients::{Load, Ran};
use crate::figures::{CPU_PER_GIGABYTE, MEGABYTES_PER_SECOND, RESIDENT, Sample, mebibytes};
use crate::peers::{Durability, Pair, Peer, Side};
use crate::topics::{create_topic, delete_topic};

pub(super) const KAFKA: &str = "Kafka";

/// Starts both brokers and runs each kind of workload on them, to warm up the JVM's JIT compiler.
pub(super) fn warm_pair(bench: &Bench, durability: Durability) -> anyhow::Result<Pair> {
    let pair = Pair::start(&bench.programs.scratch, durability)?;
    for peer in Side::BOTH.map(|side| pair.get(side)) {
        let address = peer.address();
        for (topic, record_bytes, records) in [("warm-1", 1_024, 400_000), ("warm-2", 100, 2_000_000)] {
            let load =
                Load { record_bytes, records: bench.settings.records(records), ..Load::new(&address, topic) };
            create_topic(peer, topic, 1)?;
            bench.programs.produce(load)?;
            bench.programs.consume(load, 1)?;
            delete_topic(peer, topic)?;
        }
    }
    Ok(pair)
}

/// Runs clients against brokers, and returns the cost of all brokers and the memory of the largest.
pub(super) fn observe(
    brokers: &[&Peer],
    record_bytes: usize,
    work: impl FnOnce() -> anyhow::Result<Ran>,
) -> anyhow::Result<Sample> {
    let usage = || brokers.iter().map(|broker| broker.usage()).collect::<anyhow::Result<Vec<_>>>();
    let before = usage()?;
    let ran = work()?;
    let after = usage()?;
    anyhow::ensure!(ran.failed == 0, "{} records failed", ran.failed);
    let cpu_seconds: f64 =
        after.iter().zip(&before).map(|(after, before)| after.cpu_seconds - before.cpu_seconds).sum();
    let bytes = ran.records as f64 * record_bytes as f64;
    Ok(vec![
        (CPU_PER_GIGABYTE, cpu_seconds / (bytes / 1e9)),
        (MEGABYTES_PER_SECOND, bytes / 1e6 / ran.seconds),
        (RESIDENT, mebibytes(after.iter().map(|usage| usage.resident_bytes).max().unwrap_or(0))),
    ])
}
