//! Measures the first start in an empty directory: `tidemill dev` until ready, and `tidemill sql` until its
//! first row.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::bench::Bench;
use crate::clients::Running;
use crate::clock;
use crate::figures::{Sample, cost, mebibytes};
use crate::peers::own_binary;

pub(super) const DEV: [&str; 9] = [
    "dev",
    "--kafka-listen",
    "127.0.0.1:0",
    "--connect-listen",
    "127.0.0.1:0",
    "--sql-listen",
    "127.0.0.1:0",
    "--pg-listen",
    "127.0.0.1:0",
];
/// Creates a stream, inserts a row and selects it.
const SCRIPT: &str = "
    CREATE STREAM greetings (text STRING) WITH (KAFKA_TOPIC='greetings', VALUE_FORMAT='JSON', PARTITIONS=1);
    INSERT INTO greetings VALUES ('good morning');
    SELECT text FROM greetings;";
/// How long `tidemill dev` generates data before its memory is sampled.
pub(super) const REST: Duration = Duration::from_secs(5);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    bench.measure("sql/first start", || live(bench));
    Ok(())
}

fn live(bench: &Bench) -> anyhow::Result<Sample> {
    let dir = bench.folder("empty");
    let (dev, ready) = start(bench, &dir, &DEV, "READY ")?;
    std::thread::sleep(REST);
    let resident = mebibytes(dev.resident_bytes()?);
    drop(dev);
    std::fs::remove_dir_all(&dir)?;
    let (shell, first_row) = start(bench, &dir, &["sql", "-o", "jsonl", "-e", SCRIPT], "\"good morning\"")?;
    drop(shell);
    std::fs::remove_dir_all(&dir)?;
    Ok(vec![
        (cost("dev ready, s"), ready),
        (cost("dev MiB"), resident),
        (cost("first row of the shell, s"), first_row),
    ])
}

/// Runs `tidemill` in a new directory and returns the seconds until it printed `text`.
pub(super) fn start(
    bench: &Bench,
    dir: &Path,
    arguments: &[&str],
    text: &str,
) -> anyhow::Result<(Running, f64)> {
    std::fs::create_dir_all(dir)?;
    let mut command = Command::new(own_binary()?);
    command.args(arguments).current_dir(dir);
    let started = clock::now();
    let mut running = bench.programs.spawn(command, "in-an-empty-folder")?;
    let seconds = running.wait_for(text, started)?.as_secs_f64();
    Ok((running, seconds))
}
