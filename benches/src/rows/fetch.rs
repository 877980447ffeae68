//! Fetch benchmarks: hot and cold page cache, one and many consumers, compression, and the `sendfile`
//! baseline.

use crate::bench::{Bench, Plan, create_topic, progress};
use crate::clients::{Load, Programs, Ran};
use crate::loopback::Reader;
use crate::measure::{FetchLimits, Kind, observe};
use crate::peers::{Durability, Pair, Peer, Side};
use crate::targets::OF_SENDFILE;

use super::sendfile::{self, Sendfile, drop_caches, stored_bytes};

const GROUP: &str = "fetch";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Client {
    /// This many `rdkafka_performance` processes, each reading all records.
    Performance(usize),
    Java,
    /// The number of discarding readers, and their number of passes.
    Discarding(usize, u32),
}

use Client::{Discarding, Java, Performance};

/// Data that rows read: topic, codec, partitions, record size, records.
struct Data(&'static str, &'static str, u32, usize, u64);

const KIB: &Data = &Data("kib", "none", 1, 1_024, 1_000_000);
const SMALL: &Data = &Data("small", "none", 1, 100, 4_000_000);
const SPREAD: &Data = &Data("spread", "none", 100, 1_024, 700_000);
const GZIP: &Data = &Data("gzip", "gzip", 1, 1_024, 300_000);
const SNAPPY: &Data = &Data("snappy", "snappy", 1, 1_024, 1_000_000);
const LZ4: &Data = &Data("lz4", "lz4", 1, 1_024, 1_000_000);
const ZSTD: &Data = &Data("zstd", "zstd", 1, 1_024, 1_000_000);
const ALL: &[&Data] = &[KIB, SMALL, SPREAD, GZIP, SNAPPY, LZ4, ZSTD];

/// One row: name, client, data, records to read, and whether the page cache is cold.
struct Case(&'static str, Client, &'static Data, u64, bool);

/// The Java consumer's `receive.buffer.bytes`; librdkafka uses the system default.
const JAVAS_RECEIVE_BUFFER: usize = 65_536;
/// The row that is compared with `sendfile`.
const DISCARDED: &str = "1 KiB, hot, discarded";
/// Passes per discarding reader, since a single pass is too short to time.
const PASSES: u32 = 3;

const CASES: &[Case] = &[
    Case(DISCARDED, Discarding(1, PASSES), KIB, 1_000_000, false),
    Case("100 B, hot, discarded", Discarding(1, PASSES), SMALL, 4_000_000, false),
    Case("1 KiB, cold, discarded", Discarding(1, 1), KIB, 1_000_000, true),
    Case("1 KiB, hot, 16 consumers, discarded", Discarding(16, 1), KIB, 400_000, false),
    Case("1 KiB, hot", Performance(1), KIB, 1_000_000, false),
    Case("100 B, hot", Performance(1), SMALL, 4_000_000, false),
    Case("1 KiB, cold", Performance(1), KIB, 1_000_000, true),
    Case("1 KiB, hot, 4 consumers", Performance(4), KIB, 400_000, false),
    Case("1 KiB, hot, 16 consumers", Performance(16), KIB, 100_000, false),
    Case("1 KiB, hot, 100 partitions", Performance(1), SPREAD, 700_000, false),
    Case("1 KiB, hot, Java", Java, KIB, 1_000_000, false),
    Case("1 KiB, gzip", Performance(1), GZIP, 300_000, false),
    Case("1 KiB, snappy", Performance(1), SNAPPY, 1_000_000, false),
    Case("1 KiB, lz4", Performance(1), LZ4, 1_000_000, false),
    Case("1 KiB, zstd", Performance(1), ZSTD, 1_000_000, false),
];

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    let wanted: Vec<&Case> = CASES.iter().filter(|case| bench.wants(GROUP, case.0)).collect();
    if wanted.is_empty() {
        return Ok(());
    }
    let pair = bench.warm_pair(Durability::PageCache)?;
    for data in ALL.iter().filter(|data| wanted.iter().any(|case| case.2.0 == data.0)) {
        for side in Side::BOTH {
            prepare(bench, pair.get(side), data)?;
        }
    }
    // Flush dirty pages now, so that writeback does not disturb the reads.
    rustix::fs::sync();
    let partition = pair.get(Side::Tidemill).data_dir().join(format!("{}-0", wanted[0].2.0));
    for case in wanted {
        // Measure the baseline again for each row, because load from other machines on the host varies.
        let stored_share = stored_share(bench, &pair, case)?;
        let reader = Reader {
            pace: pace(bench, &pair, case)? * stored_share,
            receive_buffer_bytes: if case.1 == Java { JAVAS_RECEIVE_BUFFER } else { 0 },
        };
        let sendfile = sendfile::measure(bench, &partition, case.4, reader)?;
        let limits = limits(bench, case, sendfile, stored_share);
        one(bench, &pair, case, limits);
        if case.0 == DISCARDED {
            beside_sendfile(bench, limits);
        }
    }
    pair.discard()
}

/// Returns stored bytes per value byte, which reflects compression and record overhead.
fn stored_share(bench: &Bench, pair: &Pair, case: &Case) -> anyhow::Result<f64> {
    let Data(topic, _, _, record_bytes, records) = *case.2;
    let values = bench.settings.records(records) as f64 * record_bytes as f64;
    Ok(stored_bytes(&pair.get(Side::Tidemill).data_dir(), topic)? as f64 / values)
}

/// Measures each client's rate in MB/s of values; 0 for an unthrottled reader.
fn pace(bench: &Bench, pair: &Pair, case: &Case) -> anyhow::Result<f64> {
    let readers = match case.1 {
        Performance(readers) => readers,
        Java => 1,
        Discarding(..) => return Ok(0.0),
    };
    let ran = read(&bench.programs, pair.get(Side::Tidemill), case, bench.settings.records(case.3))?;
    Ok(ran.records as f64 * case.2.3 as f64 / 1e6 / ran.seconds / readers as f64)
}

/// Returns the machine's baselines for a case.
fn limits(bench: &Bench, case: &Case, sendfile: Sendfile, stored_share: f64) -> FetchLimits {
    let topic = case.2.0;
    let discarding = CASES
        .iter()
        .filter(|other| matches!(other.1, Discarding(1, _)) && other.2.0 == topic && other.4 == case.4)
        .find_map(|other| bench.rows.iter().find(|row| row.group == GROUP && row.name == other.0))
        .map(|row| row.medians(Side::Tidemill).megabytes_per_second);
    FetchLimits {
        sendfile: sendfile.megabytes_per_second / stored_share,
        sendfile_cpu: sendfile.cpu_per_gigabyte * stored_share,
        discarding,
    }
}

/// Produces the input. Compressed topics use random letters, so that their batches keep a realistic size.
fn prepare(bench: &Bench, peer: &Peer, data: &Data) -> anyhow::Result<()> {
    let Data(topic, codec, partitions, record_bytes, records) = *data;
    progress(&format!("producing {topic} for {}", peer.side.name()));
    create_topic(peer, topic, partitions)?;
    let (address, records) = (peer.address(), bench.settings.records(records));
    let load = Load { codec, partitions, record_bytes, records, ..Load::new(&address, topic) };
    if codec == "none" {
        bench.programs.produce(load)?
    } else {
        bench.programs.java_produce(load)?
    };
    Ok(())
}

fn one(bench: &mut Bench, pair: &Pair, case: &Case, limits: FetchLimits) {
    let Case(name, client, data, records, cold) = *case;
    let records = bench.settings.records(records);
    let label = match client {
        Performance(_) => "rdkafka_performance",
        Java => "ConsumerPerformance",
        Discarding(..) => "discarding reader",
    };
    let kind = Kind::Fetch(limits);
    let plan = Plan { group: GROUP, name: name.into(), client: label, kind, record_bytes: data.3 };
    bench.compare(pair, plan, |programs: &Programs, peer| {
        if cold {
            drop_caches()?;
        }
        observe(peer, || read(programs, peer, case, records))
    });
}

/// Runs the clients of a case, each of which reads `records` records.
fn read(programs: &Programs, peer: &Peer, case: &Case, records: u64) -> anyhow::Result<Ran> {
    let Data(topic, _, partitions, record_bytes, _) = *case.2;
    let address = peer.address();
    let load = Load { partitions, record_bytes, records, ..Load::new(&address, topic) };
    match case.1 {
        Performance(readers) => programs.consume(load, readers),
        Java => programs.java_consume(load),
        Discarding(readers, passes) => programs.drain(load, readers, passes),
    }
}

fn beside_sendfile(bench: &mut Bench, limits: FetchLimits) {
    let Some(row) = bench.rows.iter().rfind(|row| row.name == DISCARDED) else {
        return;
    };
    let shares = Side::BOTH.map(|side| row.medians(side).megabytes_per_second / limits.sendfile);
    bench.alone(GROUP, "sendfile over loopback, MB/s of values", limits.sendfile);
    bench.alone(GROUP, "sendfile over loopback, CPU s of the sender for each GB", limits.sendfile_cpu);
    bench.fact(GROUP, "hot 1 KiB discarded, share of sendfile", shares, None);
    bench.hold(GROUP, DISCARDED, shares[0], OF_SENDFILE);
}
