//! Fetch benchmarks: hot and cold page cache, one and many consumers, compression, and the `sendfile` baseline.

use anyhow::{Context, ensure};

use super::brokers::{KAFKA, observe, warm_pair};
use crate::bench::{Bench, Plan};
use crate::clients::{Load, Ran};
use crate::figures::{CPU_PER_GIGABYTE, MEGABYTES_PER_SECOND, Sample};
use crate::loopback;
use crate::peers::{Durability, Peer, Side};
use crate::topics::{create_topic, delete_topic};
use crate::workload::timed_thread;

const TOPIC: &str = "fetched";
const SENDFILE: &str = "broker/fetch baseline: sendfile alone";
/// Drops the clean pages of the cache; root only.
const DROP_CACHES: &str = "/proc/sys/vm/drop_caches";

#[derive(Clone, Copy)]
enum FetchClient {
    /// This many `rdkafka_performance` processes, each reading all records.
    Performance(usize),
    Java,
    /// This many readers that discard the responses unparsed, so that the broker is the bottleneck.
    Discarding(usize),
}

#[derive(Clone, Copy)]
struct FetchCase {
    name: &'static str,
    client: FetchClient,
    codec: &'static str,
    partitions: u32,
    record_bytes: usize,
    records: u64,
    is_cold: bool,
}

const KIB: FetchCase = FetchCase {
    name: "1 KiB",
    client: FetchClient::Performance(1),
    codec: "none",
    partitions: 1,
    record_bytes: 1_024,
    records: 1_000_000,
    is_cold: false,
};
const SMALL: FetchCase = FetchCase { name: "100 B", record_bytes: 100, records: 4_000_000, ..KIB };

const CASES: &[FetchCase] = &[
    KIB,
    SMALL,
    FetchCase { name: "1 KiB, discarded", client: FetchClient::Discarding(1), ..KIB },
    FetchCase { name: "100 B, discarded", client: FetchClient::Discarding(1), ..SMALL },
    FetchCase { name: "1 KiB, cold, discarded", client: FetchClient::Discarding(1), is_cold: true, ..KIB },
    FetchCase {
        name: "1 KiB, 16 consumers, discarded",
        client: FetchClient::Discarding(16),
        records: 400_000,
        ..KIB
    },
    FetchCase { name: "1 KiB, cold", is_cold: true, ..KIB },
    FetchCase { name: "1 KiB, 4 consumers", client: FetchClient::Performance(4), records: 400_000, ..KIB },
    FetchCase { name: "1 KiB, 16 consumers", client: FetchClient::Performance(16), records: 100_000, ..KIB },
    FetchCase { name: "1 KiB, 100 partitions", partitions: 100, ..KIB },
    FetchCase { name: "1 KiB, Java", client: FetchClient::Java, ..KIB },
    FetchCase { name: "1 KiB, gzip", codec: "gzip", records: 300_000, ..KIB },
    FetchCase { name: "1 KiB, snappy", codec: "snappy", ..KIB },
    FetchCase { name: "1 KiB, lz4", codec: "lz4", ..KIB },
    FetchCase { name: "1 KiB, zstd", codec: "zstd", ..KIB },
];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    let name = |case: &FetchCase| format!("broker/fetch {}", case.name);
    let wanted: Vec<&FetchCase> = CASES.iter().filter(|case| bench.wants(&name(case))).collect();
    if !wanted.is_empty() {
        let pair = warm_pair(bench, Durability::PageCache)?;
        for case in wanted {
            Side::BOTH.iter().try_for_each(|side| prepare(bench, pair.get(*side), case))?;
            bench.compare(Plan::new(&name(case), KAFKA).warm_ups(1), |side| run(bench, pair.get(side), case));
            Side::BOTH.iter().try_for_each(|side| delete_topic(pair.get(*side), TOPIC))?;
        }
        pair.discard()?;
    }
    bench.measure(SENDFILE, || {
        bench.with_broker(|broker, _| {
            prepare(bench, broker, &KIB)?;
            rustix::fs::sync();
            let segment = broker.data_dir().join(format!("{TOPIC}-0/00000000000000000000.log"));
            let Ran { records: bytes, seconds, user_seconds, system_seconds, .. } =
                timed_thread(|| loopback::send(&segment))?;
            let gigabytes = bytes as f64 / 1e9;
            Ok(vec![
                (CPU_PER_GIGABYTE, (user_seconds + system_seconds) / gigabytes),
                (MEGABYTES_PER_SECOND, gigabytes * 1e3 / seconds),
            ])
        })
    });
    Ok(())
}

fn load<'a>(bench: &Bench, address: &'a str, case: &FetchCase) -> Load<'a> {
    let FetchCase { codec, partitions, record_bytes, records, .. } = *case;
    Load {
        codec,
        partitions,
        record_bytes,
        records: bench.settings.records(records),
        ..Load::new(address, TOPIC)
    }
}

/// Produces the input. Compressed topics use random letters, so that their batches keep a realistic size.
fn prepare(bench: &Bench, broker: &Peer, case: &FetchCase) -> anyhow::Result<()> {
    create_topic(broker, TOPIC, case.partitions)?;
    let address = broker.address();
    let load = load(bench, &address, case);
    if case.codec == "none" { bench.programs.produce(load) } else { bench.programs.java_produce(load) }
        .map(drop)
}

fn run(bench: &Bench, broker: &Peer, case: &FetchCase) -> anyhow::Result<Sample> {
    if case.is_cold {
        std::fs::write(DROP_CACHES, "3")
            .with_context(|| format!("cannot write to {DROP_CACHES}; run as root"))?;
    }
    let address = broker.address();
    let load = load(bench, &address, case);
    observe(&[broker], case.record_bytes, || {
        let ran = match case.client {
            FetchClient::Performance(readers) => bench.programs.consume(load, readers),
            FetchClient::Java => bench.programs.java_consume(load),
            // A single pass over cached data is too short to time.
            FetchClient::Discarding(readers) => {
                bench.programs.drain(load, readers, if case.is_cold || readers > 1 { 1 } else { 3 })
            }
        }?;
        ensure!(ran.records >= load.records, "{} of {} records were read", ran.records, load.records);
        Ok(ran)
    })
}
