//! Compares the SQL server with Flink SQL on the Nexmark queries, using the same events and broker. Our
//! output is verified row by row against a batch computation, and Flink's by row count. For a table, only the
//! last row of each key counts.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, ensure};

use super::streams::with_broker;
use crate::bench::{Bench, create_topic, progress};
use crate::clients::{Ran, Running};
use crate::clock;
use crate::measure::median;
use crate::nexmark::{EVENTS, Events, Outcome, QUERIES, Query, Work, produce, read};
use crate::peers::{Peer, Side};
use crate::sql_server::SqlServer;
use crate::targets::{self, Limit};

pub(super) const GROUP: &str = "sql";
pub(super) const TOPIC: &str = "events";
const RECORDS: u64 = 10_000_000;
/// Age of the first event. All events are within the topics' retention.
const BEGUN_BEFORE: Duration = Duration::from_secs(6 * 3600);
/// Timeout for a Flink query, including startup and warm-up.
const PATIENCE: Duration = Duration::from_secs(900);

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    let name = |query: &Query| format!("{}: {}", query.name, query.title);
    let wanted: Vec<&Query> = QUERIES.iter().filter(|query| bench.wants(GROUP, &name(query))).collect();
    if wanted.is_empty() {
        return Ok(());
    }
    fetch_flink()?;
    let events = site(bench.settings.records(RECORDS))?;
    for query in wanted {
        let name = name(query);
        match compare(bench, query, events) {
            Ok(compared) => note(bench, (&name, query.work), &compared),
            Err(error) => bench.failed(&format!("{GROUP}/{name}"), &error),
        }
    }
    Ok(())
}

/// Installs Flink if it is missing.
pub(super) fn fetch_flink() -> anyhow::Result<()> {
    let fetched = Command::new("scripts/flink").arg("fetch").stdout(Stdio::null()).status()?;
    ensure!(fetched.success(), "Flink cannot be fetched");
    Ok(())
}

/// Both sides' runs of a query.
struct Compared {
    runs: [Vec<Ran>; 2],
    /// The error, if Flink could not be measured.
    missing: Option<anyhow::Error>,
    /// Total size of the event values.
    megabytes: f64,
}

fn note(bench: &mut Bench, (name, work): (&str, Work), compared: &Compared) {
    let Compared { runs, missing, megabytes } = compared;
    let medians = |of: fn(&Ran) -> f64| runs.each_ref().map(|runs| median(runs.iter().map(of).collect()));
    let (of_flink, of_ksqldb) = match work {
        Work::Rows => (targets::QUERY_OF_ROWS, Some(targets::ROWS_OF_KSQLDB)),
        Work::Groups => (targets::QUERY_WITH_STATE, Some(targets::GROUPS_OF_KSQLDB)),
        // ksqlDB's figure is for a stream-table join: see `sql_shapes`.
        Work::Joins => (targets::QUERY_WITH_STATE, None),
    };
    bench.application(GROUP, name, runs, missing.is_none().then_some(of_flink));
    if let Some(error) = missing {
        bench.failed(&format!("{GROUP}/{name}, Flink"), error);
    } else {
        let [ours, theirs] = medians(|ran| ran.peak_bytes as f64);
        bench.hold(GROUP, name, ours / theirs, targets::QUERY_RESIDENT);
        let state = medians(|ran| ran.state_bytes as f64 / 1e6);
        bench.fact(GROUP, &format!("{name}: state on the disk, MB"), state, None);
    }
    if let Some(limit) = of_ksqldb {
        beside_ksqldb(bench, name, (&runs[0], *megabytes), limit);
    }
}

/// Records a query's input megabytes per CPU second, with a target based on ksqlDB's documented figure.
pub(super) fn beside_ksqldb(bench: &mut Bench, name: &str, (runs, megabytes): (&[Ran], f64), limit: Limit) {
    let cpu = median(runs.iter().map(|ran| ran.user_seconds + ran.system_seconds).collect());
    bench.alone(GROUP, &format!("{name}: MB for each CPU second"), megabytes / cpu);
    bench.hold(GROUP, name, megabytes / cpu, limit);
}

/// Returns the first `count` Nexmark events.
pub(super) fn site(count: u64) -> anyhow::Result<Events> {
    let begin_ms = i64::try_from((clock::since_epoch() - BEGUN_BEFORE).as_millis())?;
    Ok(Events { begin_ms, count })
}

/// Runs a query on both sides alternately. A Flink failure does not stop our measurement.
fn compare(bench: &Bench, query: &Query, events: Events) -> anyhow::Result<Compared> {
    let expected = (query.batch)(events);
    let (mut ours, mut theirs, mut missing) = (Vec::new(), Vec::new(), None);
    let bytes = with_broker(bench, Side::Tidemill, |broker, dir| {
        create_topic(broker, TOPIC, 1)?;
        let bytes = produce(&broker.address(), TOPIC, events)?;
        for round in 0..bench.settings.application_runs() {
            let id = format!("tidemill-{round}");
            ours.push(tidemill(broker, dir, (&id, EVENTS, query), (events.count, &expected))?);
            if missing.is_none() {
                match flink((bench, broker), dir, (round, query), (events.count, &expected)) {
                    Ok(ran) => theirs.push(ran),
                    Err(error) => missing = Some(error),
                }
            }
        }
        Ok(bytes)
    })?;
    Ok(Compared { runs: [ours, theirs], missing, megabytes: bytes as f64 / 1e6 })
}

fn told(query: &Query, id: &str, ran: Ran) -> Ran {
    let cpu = ran.user_seconds + ran.system_seconds;
    progress(&format!("{GROUP}: {} {id}: {:.2} s, {cpu:.2} CPU s", query.name, ran.seconds));
    ran
}

/// Declares the sources and runs a query, measuring from the statements to the last commit.
pub(super) fn tidemill(
    broker: &Peer,
    dir: &Path,
    (id, declared, query): (&str, &str, &Query),
    (records, expected): (u64, &Outcome),
) -> anyhow::Result<Ran> {
    let mut server = SqlServer::start(broker, dir, id)?;
    let statements = query.statements();
    let first = server.mark()?;
    server.execute(declared)?;
    server.execute(&statements)?;
    let last = server.wait_until_done(statements.matches("CREATE ").count())?;
    let ran = told(query, id, server.spent(records, first, last)?);
    let found = read(&broker.address(), &server.topic("RESULT"), query.work == Work::Groups)?;
    ensure!(found == *expected, "it has written {found:?}, expected {expected:?}");
    Ok(ran)
}

/// Starts a Flink query, preceded by a shorter JIT warm-up run that writes to a separate topic. Returns the
/// process, whose output file is named `id`, and the result topic.
pub(super) fn start_flink(
    (bench, broker): (&Bench, &Peer),
    dir: &Path,
    (id, query): (&str, &Query),
    records: u64,
) -> anyhow::Result<(Running, String)> {
    let topic = format!("{id}-result");
    create_topic(broker, &topic, 1)?;
    create_topic(broker, &format!("{topic}-warm"), 1)?;
    let mut command = Command::new("scripts/flink");
    command
        .args(["run", query.name, &broker.address(), TOPIC, &topic, &records.to_string()])
        .arg(dir.join(id));
    Ok((bench.programs.spawn(command, id)?, topic))
}

fn flink(
    (bench, broker): (&Bench, &Peer),
    dir: &Path,
    (round, query): (usize, &Query),
    (records, expected): (u64, &Outcome),
) -> anyhow::Result<Ran> {
    let id = format!("flink-{round}");
    let (mut running, topic) = start_flink((bench, broker), dir, (&id, query), records)?;
    clock::until(PATIENCE, Duration::from_millis(100), || Ok(running.has_succeeded()?.then_some(())))?;
    let text = std::fs::read_to_string(bench.programs.scratch.join(&id))?;
    let line = text.lines().rfind(|line| line.starts_with('{')).context("Flink's script says nothing")?;
    let ran = told(query, &id, serde_json::from_str(line)?);
    let rows = read(&broker.address(), &topic, query.work == Work::Groups)?.rows;
    ensure!(rows == expected.rows, "it has written {rows} rows, expected {}", expected.rows);
    Ok(ran)
}
