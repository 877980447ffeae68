//! Benchmarks a Streams application with much state: restore, crash recovery, rebalance and memory.

use std::path::Path;
use std::time::Duration;

use tidemill_client::NewTopic;

use super::streams::{EXACTLY_ONCE, PEER, RECORD_BYTES, TWO_THREADS};
use crate::bench::{Bench, Plan};
use crate::clients::{Job, Load};
use crate::clock;
use crate::figures::{PEAK, SECONDS, Sample, cost, mebibytes};
use crate::peers::{Peer, Side};
use crate::silence::Listener;
use crate::topics::{PARTITIONS, create, create_topic};

/// Changelog records with unique keys; a gigabyte in total.
const RECORDS: u64 = 10_000_000;
/// The state of which a second instance takes half.
const MOVED_RECORDS: u64 = 4_000_000;
const APPLICATION: &str = "stateful";
/// Timeout for tasks to move to a second process. Kafka Streams runs a probing rebalance once a minute.
const MOVED: Duration = Duration::from_secs(600);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    bench.compare(Plan::new("streams/restore 10 million records", PEER), |side| restore(bench, side, 1));
    bench.compare(Plan::new("streams/restart after a crash with 1 GB of state", PEER), |side| {
        restore(bench, side, 2)
    });
    bench.compare(Plan::new("streams/pause when an instance joins", PEER), |side| pause(bench, side));
    bench.measure("streams/1 GB of state with a budget of 256 MiB", || memory(bench));
    Ok(())
}

fn generate(bench: &Bench, address: &str, topic: &str, records: u64) -> anyhow::Result<()> {
    let load =
        Load { records, record_bytes: RECORD_BYTES, partitions: PARTITIONS, ..Load::new(address, topic) };
    bench.programs.generate(load, 0).map(drop)
}

/// Creates an application's topics and fills its changelog. Returns the broker's address.
fn prepare(bench: &Bench, broker: &Peer, records: u64) -> anyhow::Result<String> {
    let changelog = format!("{APPLICATION}-latest-changelog");
    ["left", "out"].into_iter().try_for_each(|topic| create_topic(broker, topic, PARTITIONS))?;
    // Compacted like a real changelog, but the lag prevents compaction during the measurement.
    let compacted =
        NewTopic::new(&*changelog, i32::try_from(PARTITIONS)?).config("cleanup.policy", "compact");
    create(broker, compacted.config("min.compaction.lag.ms", "86400000"))?;
    generate(bench, &broker.address(), &changelog, records)?;
    rustix::fs::sync();
    Ok(broker.address())
}

fn job<'a>(name: &'a str, address: &'a str, state: &'a Path, records: u64) -> Job<'a> {
    Job { name, address, id: APPLICATION, state, records, guarantee: EXACTLY_ONCE, settings: &[] }
}

/// Starts the application several times, each ending as in a crash, and measures the last start.
fn restore(bench: &Bench, side: Side, starts: usize) -> anyhow::Result<Sample> {
    bench.with_broker(|broker, state| {
        let records = bench.settings.records(RECORDS);
        let address = prepare(bench, broker, records)?;
        let run = || {
            bench.programs.application(
                side,
                Job { settings: &[TWO_THREADS], ..job("restore", &address, state, records) },
            )
        };
        (1..starts).try_for_each(|_| run().map(drop))?;
        let ran = run()?;
        Ok(vec![
            (SECONDS, ran.seconds),
            (cost("CPU s"), ran.cpu_seconds()),
            (PEAK, mebibytes(ran.peak_bytes)),
        ])
    })
}

/// Measures the longest gap in the output of any partition while a second process joins one that holds all state.
fn pause(bench: &Bench, side: Side) -> anyhow::Result<Sample> {
    bench.with_broker(|broker, state| {
        let address = prepare(bench, broker, bench.settings.records(MOVED_RECORDS))?;
        let start = |folder, records| {
            bench.programs.start_application(side, job("follow", &address, &state.join(folder), records))
        };
        let mut first = start("first", i64::MAX.unsigned_abs())?;
        let mut listener = Listener::new(&address, PARTITIONS)?;
        clock::until(MOVED, Duration::ZERO, || {
            listener.step()?;
            first.has_succeeded()?;
            Ok(listener.has_heard_all().then_some(()))
        })?;
        // The second process exits a few seconds after it receives its first record.
        let mut second = start("second", 2_000)?;
        listener.begin();
        clock::until(MOVED, Duration::ZERO, || {
            listener.step()?;
            first.has_succeeded()?;
            Ok(second.has_succeeded()?.then_some(()))
        })?;
        Ok(vec![(SECONDS, listener.longest().as_secs_f64())])
    })
}

fn memory(bench: &Bench) -> anyhow::Result<Sample> {
    bench.with_broker(|broker, state| {
        create_topic(broker, "left", PARTITIONS)?;
        let address = broker.address();
        let records = bench.settings.records(RECORDS);
        generate(bench, &address, "left", records)?;
        let settings = &[TWO_THREADS, "tidemill.state.memory.bytes=268435456"];
        let job = Job { guarantee: "at_least_once", settings, ..job("latest", &address, state, records) };
        Ok(bench.programs.application(Side::Tidemill, job)?.unit_cost())
    })
}
