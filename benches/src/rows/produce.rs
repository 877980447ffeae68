//! Produce benchmarks across record sizes, acks, durability, partition counts and compression.

use anyhow::ensure;

use super::brokers::{KAFKA, observe, warm_pair};
use crate::bench::{Bench, Plan};
use crate::clients::Load;
use crate::figures::Sample;
use crate::peers::Durability::{self, PageCache, Synced};
use crate::peers::Peer;
use crate::topics::{admin, create_topic, delete_topic, record_count};

const TOPIC: &str = "produced";

#[derive(Clone, Copy)]
struct ProduceCase {
    name: &'static str,
    durability: Durability,
    /// Whether Kafka's `ProducerPerformance` replaces `rdkafka_performance`.
    is_java: bool,
    acks: &'static str,
    codec: &'static str,
    partitions: u32,
    record_bytes: usize,
    records: u64,
}

const KIB: ProduceCase = ProduceCase {
    name: "1 KiB, acks=all",
    durability: PageCache,
    is_java: false,
    acks: "all",
    codec: "none",
    partitions: 1,
    record_bytes: 1_024,
    records: 1_000_000,
};
const SMALL: ProduceCase =
    ProduceCase { name: "100 B, acks=all", record_bytes: 100, records: 4_000_000, ..KIB };
const JAVA: ProduceCase = ProduceCase { name: "1 KiB, Java", is_java: true, records: 400_000, ..KIB };

const CASES: &[ProduceCase] = &[
    SMALL,
    KIB,
    ProduceCase { name: "100 B, acks=1", acks: "1", ..SMALL },
    ProduceCase { name: "1 KiB, acks=1", acks: "1", ..KIB },
    ProduceCase { name: "100 B, 100 partitions", partitions: 100, ..SMALL },
    ProduceCase { name: "1 KiB, 100 partitions", partitions: 100, ..KIB },
    ProduceCase { name: "100 B, Java", is_java: true, ..SMALL },
    JAVA,
    ProduceCase { name: "1 KiB, gzip", codec: "gzip", records: 100_000, ..JAVA },
    ProduceCase { name: "1 KiB, snappy", codec: "snappy", ..JAVA },
    ProduceCase { name: "1 KiB, lz4", codec: "lz4", ..JAVA },
    ProduceCase { name: "1 KiB, zstd", codec: "zstd", ..JAVA },
    ProduceCase { name: "100 B, synced", durability: Synced, records: 2_000_000, ..SMALL },
    ProduceCase { name: "1 KiB, synced", durability: Synced, records: 400_000, ..KIB },
    ProduceCase {
        name: "1 KiB, synced, 100 partitions",
        durability: Synced,
        partitions: 100,
        records: 200_000,
        ..KIB
    },
];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    let name = |case: &ProduceCase| format!("broker/produce {}", case.name);
    let wanted: Vec<&ProduceCase> = CASES.iter().filter(|case| bench.wants(&name(case))).collect();
    for cases in wanted.chunk_by(|one, next| one.durability == next.durability) {
        let pair = warm_pair(bench, cases[0].durability)?;
        for case in cases {
            bench.compare(Plan::new(&name(case), KAFKA).warm_ups(2), |side| run(bench, pair.get(side), case));
        }
        pair.discard()?;
    }
    Ok(())
}

fn run(bench: &Bench, broker: &Peer, case: &ProduceCase) -> anyhow::Result<Sample> {
    let ProduceCase { acks, codec, partitions, record_bytes, .. } = *case;
    create_topic(broker, TOPIC, partitions)?;
    let address = broker.address();
    let records = bench.settings.records(case.records);
    let load = Load { acks, codec, partitions, record_bytes, records, ..Load::new(&address, TOPIC) };
    let produce =
        || if case.is_java { bench.programs.java_produce(load) } else { bench.programs.produce(load) };
    let sample = observe(&[broker], record_bytes, produce)?;
    let stored = record_count(&admin(broker)?, TOPIC)?;
    ensure!(stored == records, "the topic has {stored} of {records} records");
    delete_topic(broker, TOPIC).map(|()| sample)
}
