//! Benchmarks a Streams application with a gigabyte of state: restore, crash recovery, rebalance and memory.

use std::path::Path;
use std::time::Duration;

use tidemill_client::NewTopic;

use super::streams::{GROUP, RECORD_BYTES, with_broker};
use crate::bench::{Bench, create, create_topic, progress};
use crate::clients::{Job, Load};
use crate::clock;
use crate::measure::median;
use crate::peers::{Peer, Side};
use crate::silence::Listener;
use crate::targets;

/// Changelog records with unique keys; a gigabyte in total.
const RECORDS: u64 = 10_000_000;
const EXACTLY_ONCE: &str = "exactly_once_v2";
const RESTORE: &str = "restore of 10 million records, s";
const RESUME: &str = "first record after a crash with 1 GB of state, exactly once, s";
const PAUSE: &str =
    "longest silence of a partition while a second process takes over half of 1 GB of state, s";
const MEMORY: &str = "most resident memory with 1 GB of state and a budget of 256 MiB, MB";
const BUDGET_BYTES: u64 = 256 * 1024 * 1024;
/// Timeout for tasks to move to a second process. Kafka Streams runs a probing rebalance once a minute.
const MOVED: Duration = Duration::from_secs(600);

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    let rows: [(&str, super::Group); 3] = [(RESTORE, restore), (PAUSE, pause), (MEMORY, memory)];
    for (name, measure) in rows {
        if bench.wants(GROUP, name)
            && let Err(error) = measure(bench)
        {
            bench.failed(&format!("{GROUP}/{name}"), &error);
        }
    }
    Ok(())
}

/// Creates an application's topics and pre-fills its changelog. Returns the broker's address.
fn prepare(bench: &Bench, peer: &Peer, side: Side, partitions: u32) -> anyhow::Result<String> {
    let changelog = format!("{}-latest-changelog", side.name());
    for topic in ["left", "out"] {
        create_topic(peer, topic, partitions)?;
    }
    // Compacted like a real changelog, but the lag prevents compaction during the measurement.
    let compacted =
        NewTopic::new(&*changelog, i32::try_from(partitions)?).config("cleanup.policy", "compact");
    create(peer, compacted.config("min.compaction.lag.ms", "86400000"))?;
    let address = peer.address();
    let records = bench.settings.records(RECORDS);
    let load = Load { records, record_bytes: RECORD_BYTES, partitions, ..Load::new(&address, &changelog) };
    bench.programs.generate(load, 0)?;
    Ok(address)
}

/// Measures restoring from the changelog, then resuming after a crash, on both sides.
fn restore(bench: &mut Bench) -> anyhow::Result<()> {
    let mut figures: [Vec<[f64; 2]>; 2] = [Vec::new(), Vec::new()];
    for round in 0..bench.settings.application_runs() {
        for (side, figures) in Side::BOTH.into_iter().zip(&mut figures) {
            let seconds = with_broker(bench, Side::Tidemill, |peer, state| {
                let address = prepare(bench, peer, side, 1)?;
                let run = |records| {
                    let job = Job { records, ..job("restore", &address, side, state) };
                    Ok::<_, anyhow::Error>(bench.programs.application(side, job)?.seconds)
                };
                let restored = run(0)?;
                let load = Load { records: 1, record_bytes: RECORD_BYTES, ..Load::new(&address, "left") };
                bench.programs.generate(load, 0)?;
                Ok([restored, run(1)?])
            })?;
            progress(&format!("{GROUP}: {} {}: {seconds:.3?}", side.name(), round + 1));
            figures.push(seconds);
        }
    }
    let of = |side: usize, index: usize| median(figures[side].iter().map(|run| run[index]).collect());
    bench.fact(GROUP, RESTORE, [of(0, 0), of(1, 0)], Some(targets::RESTORED));
    bench.fact(GROUP, RESUME, [of(0, 1), of(1, 1)], None);
    bench.hold(GROUP, RESUME, of(0, 1), targets::RESUMED);
    Ok(())
}

fn job<'a>(name: &'a str, address: &'a str, side: Side, state: &'a Path) -> Job<'a> {
    Job { name, address, id: side.name(), state, records: 0, guarantee: EXACTLY_ONCE, settings: &[] }
}

/// Measures the output pause when a second process joins one that holds all state.
fn pause(bench: &mut Bench) -> anyhow::Result<()> {
    let mut seconds = [0.0; 2];
    for (side, seconds) in Side::BOTH.into_iter().zip(&mut seconds) {
        *seconds = with_broker(bench, Side::Tidemill, |peer, state| {
            let address = prepare(bench, peer, side, 2)?;
            let settings: &[&str] = match side {
                Side::Tidemill => &[],
                Side::Kafka => &["probing.rebalance.interval.ms=60000"],
            };
            let folders = ["first", "second"].map(|process| state.join(process));
            let job = |process: usize, records| Job {
                records,
                settings,
                ..job("follow", &address, side, &folders[process])
            };
            let mut first = bench.programs.start_application(side, job(0, i64::MAX.unsigned_abs()))?;
            let mut listener = Listener::new(&address, 2)?;
            clock::until(MOVED, Duration::ZERO, || {
                listener.step()?;
                first.has_succeeded()?;
                Ok(listener.has_heard_all().then_some(()))
            })?;
            // The second process exits a few seconds after it receives its first record.
            let mut second = bench.programs.start_application(side, job(1, 1_000))?;
            listener.begin();
            clock::until(MOVED, Duration::ZERO, || {
                listener.step()?;
                first.has_succeeded()?;
                Ok(second.has_succeeded()?.then_some(()))
            })?;
            Ok(listener.longest().as_secs_f64())
        })?;
    }
    bench.fact(GROUP, PAUSE, seconds, Some(targets::PAUSED));
    Ok(())
}

/// Measures memory with state four times as large as the memory budget.
fn memory(bench: &mut Bench) -> anyhow::Result<()> {
    let ran = with_broker(bench, Side::Tidemill, |peer, state| {
        create_topic(peer, "left", 1)?;
        let address = peer.address();
        let records = bench.settings.records(RECORDS);
        let load = Load { records, record_bytes: RECORD_BYTES, ..Load::new(&address, "left") };
        bench.programs.generate(load, 0)?;
        let budget = format!("tidemill.state.memory.bytes={BUDGET_BYTES}");
        let job = job("latest", &address, Side::Tidemill, state);
        let job = Job { records, guarantee: "at_least_once", settings: &[&budget], ..job };
        bench.programs.application(Side::Tidemill, job)
    })?;
    bench.alone(GROUP, MEMORY, ran.peak_bytes as f64 / 1e6);
    let allowed = BUDGET_BYTES as f64 * 1.1 + 64.0 * 1024.0 * 1024.0;
    bench.hold(GROUP, MEMORY, ran.peak_bytes as f64 / allowed, targets::BUDGET);
    Ok(())
}
