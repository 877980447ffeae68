//! Materialized views: the cost of a change as the state grows tenfold, and the memory for state that exceeds its budget.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;

use super::sql::GROUP;
use super::streams::with_broker;
use crate::bench::{Bench, create_topic, progress};
use crate::clock;
use crate::measure::median;
use crate::nexmark::Writer;
use crate::peers::Side;
use crate::sql_server::SqlServer;
use crate::targets::{VIEW_GROWTH, VIEW_MEMORY, VIEW_STATE};
use crate::workload::spread;

const KEYS: u64 = 1_000_000;
const CHANGES: u64 = 100_000;
const BUDGET_MIB: u64 = 32;
/// The hexadecimal digits of a row's note, in groups of 16.
const NOTE_WORDS: u64 = 12;
const WORK: Duration = Duration::from_secs(900);
const TABLE: &str = "CREATE TABLE items (id BIGINT PRIMARY KEY, parent BIGINT, version BIGINT, note STRING) \
    WITH (kafka_topic='items', value_format='JSON');";
/// Each view has a column `version`, whose sum is that of the table.
const VIEWS: [(&str, &str); 2] = [
    (
        "view of a key join",
        "SELECT a.id, a.version, a.note, b.parent FROM items a JOIN items b ON a.parent = b.id",
    ),
    (
        "view of an aggregate",
        "SELECT parent, SUM(version) AS version, MAX(note) AS note FROM items GROUP BY parent",
    ),
];

/// The figures of one view at one size.
struct Measured {
    micros_per_change: f64,
    state_mib: f64,
    peak_mib: f64,
}

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    for (name, query) in VIEWS {
        if !bench.wants(GROUP, name) {
            continue;
        }
        let keys = bench.settings.records(KEYS);
        let (small, large) = (run(bench, query, keys / 10)?, run(bench, query, keys)?);
        progress(&format!("{GROUP}/{name}: {:.0} and {:.0} MiB of state", small.state_mib, large.state_mib));
        bench.alone(GROUP, &format!("{name}, µs of CPU for a change, 100,000 keys"), small.micros_per_change);
        bench.alone(
            GROUP,
            &format!("{name}, µs of CPU for a change, 1 million keys"),
            large.micros_per_change,
        );
        bench.hold(GROUP, name, large.micros_per_change / small.micros_per_change, VIEW_GROWTH);
        bench.alone(GROUP, &format!("{name}, MiB of state, 1 million keys"), large.state_mib);
        bench.hold(GROUP, name, large.state_mib / BUDGET_MIB as f64, VIEW_STATE);
        bench.alone(GROUP, &format!("{name}, peak MiB with a budget of {BUDGET_MIB}"), large.peak_mib);
        bench.hold(GROUP, name, large.peak_mib - BUDGET_MIB as f64, VIEW_MEMORY);
    }
    Ok(())
}

/// Loads `keys` rows, and then measures rounds that each update [`CHANGES`] scattered rows.
fn run(bench: &Bench, query: &str, keys: u64) -> anyhow::Result<Measured> {
    with_broker(bench, Side::Tidemill, |broker, dir| {
        create_topic(broker, "items", 1)?;
        let (writer, mut versions) =
            (Writer::connect(&broker.address(), "items")?, vec![0; keys.try_into()?]);
        let mut write = |id: u64, version: u64| {
            versions[usize::try_from(id)?] = version;
            let note: String = (0..NOTE_WORDS)
                .map(|word| format!("{:016x}", spread(spread(id + version * keys).rotate_left(31) ^ word)))
                .collect();
            writer
                .send(Some(id), &json!({ "parent": (id + 1) % keys, "version": version, "note": note }), 1)
                .map(drop)
        };
        (0..keys).try_for_each(|id| write(id, 0))?;
        let budget = (BUDGET_MIB << 20).to_string();
        let mut server = SqlServer::start_with(
            broker,
            dir,
            "views",
            &[("ksql.streams.tidemill.state.memory.bytes", &budget)],
        )?;
        writer.flush()?;
        server.execute(&format!("{TABLE} CREATE MATERIALIZED VIEW measured AS {query};"))?;
        wait_until_idle(&mut server)?;
        let (changes, mut rounds) = (bench.settings.records(CHANGES), Vec::new());
        for round in 1..=bench.settings.runs as u64 {
            let before = server.mark()?;
            (0..changes)
                .try_for_each(|change| write((spread(round * changes + change) >> 20) % keys, round))?;
            writer.flush()?;
            wait_until_idle(&mut server)?;
            rounds.push(server.spent(changes, before, server.mark()?)?);
        }
        let last = rounds.last().context("there is at least one run")?;
        let found =
            server.client()?.lines("SELECT COUNT(*) AS n, SUM(version) AS versions FROM measured;")?.pop();
        let expected = format!("[{keys},{}]", versions.iter().sum::<u64>());
        ensure!(found.as_ref() == Some(&expected), "the view has {found:?} in place of {expected}");
        Ok(Measured {
            micros_per_change: median(
                rounds
                    .iter()
                    .map(|ran| (ran.user_seconds + ran.system_seconds) * 1e6 / changes as f64)
                    .collect(),
            ),
            state_mib: last.state_bytes as f64 / f64::from(1 << 20),
            peak_mib: last.peak_bytes as f64 / f64::from(1 << 20),
        })
    })
}

fn wait_until_idle(server: &mut SqlServer) -> anyhow::Result<()> {
    clock::until(WORK, Duration::from_millis(500), || {
        server.check()?;
        let view = &server.ask("SHOW MATERIALIZED VIEWS;")?[0]["views"][0];
        Ok((view["sourceLag"] == 0 && view["internalLag"] == 0).then_some(()))
    })
}
