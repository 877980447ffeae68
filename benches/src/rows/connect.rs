//! Compares a Connect worker's startup time and idle memory with Kafka Connect's. Also has helpers for the
//! connector rows.

use anyhow::Context;

use super::streams::with_broker;
use crate::bench::{Bench, progress};
use crate::clients::Ran;
use crate::database::Database;
use crate::measure::median;
use crate::peers::Side;
use crate::targets;
use crate::workers::{Worker, fetch_peer};

pub(super) const GROUP: &str = "connect";
const NAMES: [&str; 2] = ["start until the REST API answers, s", "resident memory at rest, MB"];

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    if !NAMES.iter().any(|name| bench.wants(GROUP, name)) {
        return Ok(());
    }
    fetch_peer()?;
    let mut lives: [Vec<[f64; 2]>; 2] = [Vec::new(), Vec::new()];
    for round in 0..bench.settings.runs {
        for (side, lives) in Side::BOTH.into_iter().zip(&mut lives) {
            let life = with_broker(bench, Side::Tidemill, |broker, dir| {
                let (worker, ready) = Worker::start(side, &broker.address(), dir)?;
                Ok([ready.as_secs_f64(), worker.resident_bytes()? as f64 / 1e6])
            })?;
            progress(&format!("{GROUP}: {} {}: {life:.3?}", side.name(), round + 1));
            lives.push(life);
        }
    }
    let of = |index: usize| {
        lives
            .each_ref()
            .map(|lives| median(lives.iter().filter_map(|life| life.get(index).copied()).collect()))
    };
    let ready = of(0);
    bench.fact(GROUP, NAMES[0], ready, None);
    bench.hold(GROUP, NAMES[0], ready[0], targets::WORKER_START);
    bench.fact(GROUP, NAMES[1], of(1), Some(targets::WORKER_RESIDENT));
    Ok(())
}

/// Measures one connector row.
pub(super) type Measure = fn(&mut Bench, &mut Database) -> anyhow::Result<()>;

/// Measures the selected rows on one database. A failed row does not stop the others.
pub(super) fn with_database(bench: &mut Bench, rows: &[(&str, Measure)]) -> anyhow::Result<()> {
    if !rows.iter().any(|(name, _)| bench.wants(GROUP, name)) {
        return Ok(());
    }
    fetch_peer()?;
    let mut database = Database::start()?;
    for (name, measure) in rows {
        if bench.wants(GROUP, name)
            && let Err(error) = measure(bench, &mut database)
        {
            bench.failed(&format!("{GROUP}/{name}"), &error);
        }
    }
    Ok(())
}

/// Runs both sides alternately for several rounds.
pub(super) fn in_turn(
    bench: &Bench,
    mut run: impl FnMut(Side, usize) -> anyhow::Result<Ran>,
) -> anyhow::Result<[Vec<Ran>; 2]> {
    let mut runs = [Vec::new(), Vec::new()];
    for round in 0..bench.settings.application_runs() {
        for (side, runs) in Side::BOTH.into_iter().zip(&mut runs) {
            let ran = run(side, round).with_context(|| side.name())?;
            let cpu = ran.user_seconds + ran.system_seconds;
            progress(&format!(
                "{GROUP}: {} {}: {:.2} s, {cpu:.2} CPU s",
                side.name(),
                round + 1,
                ran.seconds
            ));
            runs.push(ran);
        }
    }
    Ok(runs)
}
