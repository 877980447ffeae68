//! Compares event-to-result latency with Flink SQL's. Events are written at a fixed rate, and latency counts
//! from the scheduled send time, to avoid coordinated omission.

use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, ensure};
use serde::Deserialize;
use tidemill_client::{BlockingConsumer, Consumer, ConsumerConfig, TopicPartition};

use super::sql::{GROUP, TOPIC, fetch_flink, site, start_flink};
use super::streams::with_broker;
use crate::bench::{Bench, create_topic, progress};
use crate::clock;
use crate::measure::median;
use crate::nexmark::{DAY_MS, EVENTS, Events, QUERIES, Query, Work, Writer};
use crate::peers::{Peer, Side};
use crate::sql_server::SqlServer;
use crate::targets::{self, Limit};
use crate::workload::properties;

/// A quarter of the events is preloaded; the rest arrive over 24 s.
const RECORDS: u64 = 160_000;
const EVENTS_PER_SECOND: f64 = 5_000.0;
/// Interval between writes.
const STEP: Duration = Duration::from_millis(2);
/// How long a poll waits for rows.
const LOOK: Duration = Duration::from_secs(1);
/// Timeout without a new result row. It covers Flink's startup and warm-up.
const PATIENCE: Duration = Duration::from_secs(180);

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    for query in &QUERIES {
        let goal = match query.name {
            "q0" => targets::ROW_P99,
            "q15" => targets::GROUP_P99,
            _ => continue,
        };
        let name = format!("5,000 events/s, {}: from the event to the result", query.name);
        if bench.wants(GROUP, &name)
            && let Err(error) = compare(bench, &name, query, goal)
        {
            bench.failed(&format!("{GROUP}/{name}"), &error);
        }
    }
    Ok(())
}

/// Runs a query on both sides alternately. Our results are recorded even if Flink fails.
fn compare(bench: &mut Bench, name: &str, query: &Query, goal: Limit) -> anyhow::Result<()> {
    // Ignore the scale: a shorter run would end during the JVM's JIT warm-up.
    let Events { begin_ms, count } = site(RECORDS)?;
    // Start at midnight, so that all bids count towards one of q15's daily rows.
    let events = Events { begin_ms: begin_ms - begin_ms % DAY_MS, count };
    let (mut ours, mut theirs, mut missing) = (Vec::new(), Vec::new(), None);
    for _ in 0..bench.settings.application_runs() {
        ours.push(tidemill(bench, query, events)?);
        if missing.is_none() {
            match flink(bench, query, events) {
                Ok(latencies) => theirs.push(latencies),
                Err(error) => missing = Some(error),
            }
        }
        progress(&format!("{GROUP}/{name}, p50 and p99 in ms: tidemill {ours:.1?}, flink {theirs:.1?}"));
    }
    let of = |runs: &[[f64; 2]], index: usize| median(runs.iter().map(|run| run[index]).collect());
    for (index, share, goal) in [(0, "p50", None), (1, "p99", Some(goal))] {
        let (name, ours) = (format!("{name}, {share}, ms"), of(&ours, index));
        if missing.is_none() {
            bench.fact(GROUP, &name, [ours, of(&theirs, index)], None);
        } else {
            bench.alone(GROUP, &name, ours);
        }
        if let Some(goal) = goal {
            bench.hold(GROUP, &name, ours, goal);
        }
    }
    if let Some(error) = missing {
        bench.failed(&format!("{GROUP}/{name}, Flink"), &error);
    }
    Ok(())
}

fn tidemill(bench: &Bench, query: &Query, events: Events) -> anyhow::Result<[f64; 2]> {
    with_broker(bench, Side::Tidemill, |broker, dir| {
        create_topic(broker, TOPIC, 1)?;
        let mut server = SqlServer::start(broker, dir, "latency")?;
        server.execute(EVENTS)?;
        server.execute(&query.statements())?;
        let effects = Effects::follow(broker, &server.topic("RESULT"), query)?;
        latencies(broker, events, effects, || server.check())
    })
}

fn flink(bench: &Bench, query: &Query, events: Events) -> anyhow::Result<[f64; 2]> {
    fetch_flink()?;
    with_broker(bench, Side::Tidemill, |broker, dir| {
        create_topic(broker, TOPIC, 1)?;
        let (mut running, topic) = start_flink((bench, broker), dir, ("flink-latency", query), events.count)?;
        let effects = Effects::follow(broker, &topic, query)?;
        let latencies = latencies(broker, events, effects, || running.has_succeeded().map(drop))?;
        clock::until(PATIENCE, Duration::from_millis(100), || Ok(running.has_succeeded()?.then_some(())))?;
        Ok(latencies)
    })
}

/// Writes a quarter of the events, waits for their results, then writes the rest at the fixed rate. Returns
/// the p50 and p99 latency of the paced bids in milliseconds. `check` fails if the query has stopped.
fn latencies(
    broker: &Peer,
    events: Events,
    mut effects: Effects,
    mut check: impl FnMut() -> anyhow::Result<()>,
) -> anyhow::Result<[f64; 2]> {
    let (writer, first) = (Writer::connect(&broker.address(), TOPIC)?, events.count / 4);
    writer.write(events, 0..first)?;
    let bids: Vec<u64> = events.numbers_of_bids().collect();
    effects.wait_for(bids.partition_point(|number| *number < first), &mut check)?;
    let begun = clock::now();
    std::thread::scope(|scope| {
        let writing = scope.spawn(|| write_in_time(&writer, events, first, begun));
        let waited = effects.wait_for(bids.len(), &mut check);
        writing.join().unwrap_or_else(|_| Err(anyhow!("the writer has panicked")))?;
        waited
    })?;
    // Exclude the first third as JIT warm-up.
    let first_counted = first + (events.count - first) / 3;
    let taken_ms = |(number, effect): (&u64, &Instant)| {
        let due = (number - first) as f64 / EVENTS_PER_SECOND;
        ((*effect - begun).as_secs_f64() - due) * 1e3
    };
    let counted = bids.iter().zip(&effects.times).filter(|(number, _)| **number >= first_counted);
    let mut latencies: Vec<f64> = counted.map(taken_ms).collect();
    latencies.sort_unstable_by(f64::total_cmp);
    let share =
        |percent: usize| latencies.get(latencies.len() * percent / 100).copied().context("there were bids");
    Ok([share(50)?, share(99)?])
}

/// Writes the events from `first` onwards at their scheduled times.
fn write_in_time(writer: &Writer, events: Events, first: u64, begun: Instant) -> anyhow::Result<()> {
    let mut next = first;
    while next < events.count {
        std::thread::sleep(STEP);
        let due = first + (begun.elapsed().as_secs_f64() * EVENTS_PER_SECOND) as u64;
        let end = due.min(events.count);
        writer.write(events, next..end)?;
        next = end;
    }
    Ok(())
}

/// Tracks when each bid appears in a query's result.
struct Effects {
    consumer: BlockingConsumer,
    /// Whether result rows count bids; otherwise there is one row per bid.
    is_counting: bool,
    /// The time at which each bid appeared, in bid order.
    times: Vec<Instant>,
}

/// A row that counts bids: ours, or Flink's.
#[derive(Deserialize)]
struct Counted {
    #[serde(rename = "BIDS", alias = "all_bids")]
    bids: usize,
}

impl Effects {
    fn follow(broker: &Peer, topic: &str, query: &Query) -> anyhow::Result<Self> {
        let config = properties(&[("bootstrap.servers", &broker.address())]);
        let consumer = Consumer::connect(ConsumerConfig::from_properties(&config)?)?.blocking();
        let partition = TopicPartition::new(topic, 0);
        consumer.assign(vec![partition.clone()])?;
        consumer.seek(&partition, 0)?;
        Ok(Self { consumer, is_counting: query.work == Work::Groups, times: Vec::new() })
    }

    /// Waits until the result reflects the first `bids` bids.
    fn wait_for(
        &mut self,
        bids: usize,
        check: &mut impl FnMut() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let mut changed = clock::now();
        while self.times.len() < bids {
            check()?;
            let polled = self.consumer.poll(LOOK)?;
            let now = clock::now();
            for batch in polled.batches() {
                for record in batch.records() {
                    let value = record?.value.unwrap_or_default();
                    let found = if self.is_counting {
                        serde_json::from_slice::<Counted>(value)?.bids
                    } else {
                        self.times.len() + 1
                    };
                    ensure!(found <= bids, "{found} bids have taken effect, but there are {bids}");
                    self.times.resize(found.max(self.times.len()), now);
                }
                changed = now;
            }
            let found = self.times.len();
            ensure!(
                now - changed < PATIENCE,
                "no row for {PATIENCE:?}: {found} of {bids} bids have taken effect"
            );
        }
        Ok(())
    }
}
