//! Measures the first start in an empty directory: `tidemill dev` until ready, and `tidemill sql` until its
//! first row.

use std::path::Path;
use std::time::Duration;

use super::sql::GROUP;
use crate::bench::{Bench, progress};
use crate::clients::Running;
use crate::clock;
use crate::measure::median;
use crate::peers::tidemill;
use crate::targets;

const NAMES: [&str; 3] = [
    "start of tidemill dev until all its servers are ready, s",
    "resident memory of tidemill dev, MB",
    "first row of tidemill sql, s",
];
pub(super) const DEV: [&str; 7] = [
    "dev",
    "--kafka-listen",
    "127.0.0.1:0",
    "--connect-listen",
    "127.0.0.1:0",
    "--sql-listen",
    "127.0.0.1:0",
];
/// Creates a stream, inserts a row and selects it.
const SCRIPT: &str = "
    CREATE STREAM greetings (text STRING) WITH (KAFKA_TOPIC='greetings', VALUE_FORMAT='JSON', PARTITIONS=1);
    INSERT INTO greetings VALUES ('good morning');
    SELECT text FROM greetings;";
/// How long `tidemill dev` generates data before its memory is sampled.
pub(super) const REST: Duration = Duration::from_secs(5);

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    if !NAMES.iter().any(|name| bench.wants(GROUP, name)) {
        return Ok(());
    }
    let mut lives: Vec<[f64; 3]> = Vec::new();
    for round in 0..bench.settings.runs {
        let life = live(bench)?;
        progress(&format!("{GROUP}: in an empty folder {}: {life:.3?}", round + 1));
        lives.push(life);
    }
    let limits = [targets::DEV_READY, targets::DEV_RESIDENT, targets::FIRST_ROW];
    for (index, (name, limit)) in NAMES.into_iter().zip(limits).enumerate() {
        let value = median(lives.iter().map(|life| life[index]).collect());
        bench.alone(GROUP, name, value);
        bench.hold(GROUP, name, value, limit);
    }
    Ok(())
}

fn live(bench: &Bench) -> anyhow::Result<[f64; 3]> {
    let dir = bench.folder("empty");
    let (dev, ready) = start(bench, &dir, (&DEV, "READY "))?;
    std::thread::sleep(REST);
    let resident = dev.resident_bytes()? as f64 / 1e6;
    drop(dev);
    std::fs::remove_dir_all(&dir)?;
    let (shell, first_row) = start(bench, &dir, (&["sql", "-o", "jsonl", "-e", SCRIPT], "\"good morning\""))?;
    drop(shell);
    std::fs::remove_dir_all(&dir)?;
    Ok([ready, resident, first_row])
}

/// Runs `tidemill` in a new directory and returns the seconds until it printed `text`.
pub(super) fn start(
    bench: &Bench,
    dir: &Path,
    (arguments, text): (&[&str], &str),
) -> anyhow::Result<(Running, f64)> {
    std::fs::create_dir_all(dir)?;
    let mut command = tidemill()?;
    command.args(arguments).current_dir(dir);
    let started = clock::now();
    let mut running = bench.programs.spawn(command, "in-an-empty-folder")?;
    let seconds = running.wait_for(text, started)?.as_secs_f64();
    Ok((running, seconds))
}
