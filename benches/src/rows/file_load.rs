//! Measures `tidemill load` beside Postgres's `COPY`, with one CSV file of ten columns.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::ensure;

use crate::bench::{Bench, Plan};
use crate::clock;
use crate::database::Database;
use crate::figures::{Sample, cost, mebibytes, rate};
use crate::peers::Side;
use crate::process::peak_resident_bytes;
use crate::sql_server::SqlServer;

const ROWS: u64 = 1_000_000;
const STREAM: &str = "sql/load a file into a stream";
const TABLE: &str = "sql/load a file into a table with a key";
const LARGE: &str = "sql/load a file four times as large";

#[derive(Clone, Copy)]
struct FileLoad<'a> {
    file: &'a Path,
    rows: u64,
    has_key: bool,
}

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    for (name, factor) in
        [(STREAM, 1), (TABLE, 1), (LARGE, 4)].into_iter().filter(|(name, _)| bench.wants(name))
    {
        let file = bench.folder("orders.csv");
        let load =
            FileLoad { file: &file, rows: bench.settings.records(factor * ROWS), has_key: name == TABLE };
        let mut database = Database::start()?;
        database.make_orders("orders", load.rows)?;
        database.run(&format!("\\copy orders TO '{}' CSV HEADER\n", file.display()))?;
        bench.compare(Plan::new(name, "Postgres"), |side| match side {
            Side::Tidemill => into_tidemill(bench, load),
            Side::Peer => into_postgres(&mut database, load),
        });
        std::fs::remove_file(file)?;
    }
    Ok(())
}

fn speed(rows: u64, elapsed: Duration) -> Sample {
    vec![(rate("thousand records per s"), rows as f64 / 1e3 / elapsed.as_secs_f64())]
}

fn into_postgres(database: &mut Database, load: FileLoad<'_>) -> anyhow::Result<Sample> {
    let indexes = if load.has_key { "INCLUDING INDEXES" } else { "" };
    database.run(&format!(
        "DROP TABLE IF EXISTS loaded; CREATE TABLE loaded (LIKE orders {indexes}); CHECKPOINT"
    ))?;
    let started = clock::now();
    database.run(&format!("\\copy loaded FROM '{}' CSV HEADER\n", load.file.display()))?;
    let elapsed = started.elapsed();
    ensure!(database.number("SELECT count(*) FROM loaded")? == load.rows, "Postgres lacks rows");
    // Otherwise autovacuum would run beside the next load.
    database.run("DROP TABLE loaded; CHECKPOINT")?;
    Ok(speed(load.rows, elapsed))
}

fn into_tidemill(bench: &Bench, load: FileLoad<'_>) -> anyhow::Result<Sample> {
    bench.with_broker(|broker, dir| {
        let server = SqlServer::start(broker, dir, "load")?;
        let mut command = broker.tidemill();
        command
            .arg("load")
            .arg(load.file)
            .args(["--server", &server.address])
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        if load.has_key {
            command.args(["--key", "id"]);
        }
        let started = clock::now();
        let mut loader = command.spawn()?;
        let mut loader_bytes = 0;
        let status = clock::until(Duration::from_secs(300), Duration::from_millis(10), || {
            loader_bytes = peak_resident_bytes(&loader.id().to_string()).unwrap_or(loader_bytes);
            Ok(loader.try_wait()?)
        })?;
        let mut sample = speed(load.rows, started.elapsed());
        ensure!(status.success(), "tidemill load ended with {status}");
        sample.push((cost("loader MiB"), mebibytes(loader_bytes)));
        sample.push((cost("server MiB"), mebibytes(server.resident_bytes()?)));
        let count = server.client()?.lines("SELECT COUNT(*) FROM orders;")?.pop();
        ensure!(count == Some(format!("[{}]", load.rows)), "the count of the loaded rows is {count:?}");
        Ok(sample)
    })
}
