//! Measures how the cost of repairing and of verifying a captured table grows with its rows.

use anyhow::ensure;
use serde_json::json;

use super::source::name;
use crate::bench::Bench;
use crate::database::Database;
use crate::figures::{Metric, PEAK, Sample, cost, mebibytes};
use crate::peers::Side;
use crate::topics::{admin, record_count};
use crate::workers::Worker;

const TABLE: &str = "orders";
const CONNECTOR: &str = "shop";
const REPAIR: Metric = cost("repair, CPU µs per row");
const VERIFY: Metric = cost("verify, CPU µs per row");

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    for (size, rows) in [("1,000,000", 1_000_000), ("10,000,000", 10_000_000)] {
        bench.measure(&format!("repair/{size} rows"), || run(bench, bench.settings.records(rows)));
    }
    Ok(())
}

/// Captures a table, rewrites it so that a tenth of its keys are gone, and verifies the repaired topic.
fn run(bench: &Bench, rows: u64) -> anyhow::Result<Sample> {
    let mut database = Database::start()?;
    database.make_orders(TABLE, rows)?;
    bench.with_broker(|broker, dir| {
        let (worker, _) = Worker::start(Side::Tidemill, broker, dir)?;
        let url = format!("postgres://postgres@127.0.0.1:{}/postgres", database.port());
        // Without compression, the schemas of the larger run would fill 60 GB.
        let config = json!({ "connector.class": "tidemill.PostgresSource", "url": url, "producer.override.compression.type": "zstd" });
        worker.create(CONNECTOR, &config)?;
        let admin = admin(broker)?;
        let count = || Ok(record_count(&admin, &name(TABLE)).unwrap_or_default());
        worker.wait_until_moved(CONNECTOR, rows, count)?;
        worker.wait_without_warnings(CONNECTOR)?;

        let begun = worker.mark()?;
        database.run(&format!("ALTER TABLE {TABLE} ALTER id TYPE bigint USING id + {}", rows / 10))?;
        worker.wait_until_moved(CONNECTOR, 2 * rows + 2 * (rows / 10), count)?;
        worker.wait_without_warnings(CONNECTOR)?;
        let repaired = worker.mark()?;
        let report = worker.verify(CONNECTOR)?;
        let table = &report["tables"][0];
        ensure!(table["rows"] == rows && table["differing"] == 0, "the topic differs from the table: {report}");
        let repair = worker.spent(rows, begun, repaired)?;
        let verify = worker.spent(rows, repaired, worker.mark()?)?;
        let per_row = |seconds: f64| seconds * 1e6 / rows as f64;
        Ok(vec![(REPAIR, per_row(repair.cpu_seconds())), (VERIFY, per_row(verify.cpu_seconds())), (PEAK, mebibytes(verify.peak_bytes))])
    })
}
