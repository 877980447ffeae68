//! Latency benchmarks: end-to-end at a fixed rate of 1 KiB records, and sequential transactions of 100 records of 100 B.

use anyhow::ensure;

use super::brokers::{KAFKA, warm_pair};
use crate::bench::{Bench, Plan};
use crate::clients::Load;
use crate::peers::Durability;
use crate::topics::{create_topic, delete_topic};

const TOPIC: &str = "paced";
/// The first second of paced records is discarded, so a run has at least two.
const MIN_RECORDS: u64 = 20_000;

struct PacedCase {
    name: &'static str,
    /// The workload of `librdkafka.c`.
    work: &'static str,
    record_bytes: usize,
    records: u64,
}

const CASES: [PacedCase; 2] = [
    PacedCase {
        name: "broker/latency at 10,000 records/s",
        work: "latency",
        record_bytes: 1_024,
        records: 60_000,
    },
    PacedCase {
        name: "broker/latency of transactions",
        work: "transact",
        record_bytes: 100,
        records: 100_000,
    },
];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    for (durability, suffix) in [(Durability::PageCache, ""), (Durability::Synced, ", synced")] {
        let name = |case: &PacedCase| format!("{}{suffix}", case.name);
        if !CASES.iter().any(|case| bench.wants(&name(case))) {
            continue;
        }
        let pair = warm_pair(bench, durability)?;
        for case in &CASES {
            bench.compare(Plan::new(&name(case), KAFKA).warm_ups(1), |side| {
                let broker = pair.get(side);
                let records = bench.settings.records(case.records).max(MIN_RECORDS);
                create_topic(broker, TOPIC, 1)?;
                let address = broker.address();
                let load = Load { record_bytes: case.record_bytes, records, ..Load::new(&address, TOPIC) };
                let ran = bench.programs.work(&bench.programs.librdkafka, case.work, load)?;
                ensure!(ran.failed == 0, "{} records failed", ran.failed);
                delete_topic(broker, TOPIC).map(|()| ran.latency())
            });
        }
        pair.discard()?;
    }
    Ok(())
}
