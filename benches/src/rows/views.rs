//! The growth of the cost of materialized views: with partitions, with state that exceeds the default budget, and with a hot key.

use std::time::Duration;

use anyhow::ensure;
use serde_json::json;

use super::nexmark::with_events;
use crate::bench::Bench;
use crate::clock;
use crate::figures::{cost, mebibytes};
use crate::nexmark::{JsonTopicWriter, QUERIES};
use crate::outcome::Agreement;
use crate::sql_server::SqlServer;
use crate::workload::spread;

const EVENTS: u64 = 1_000_000;
const CHANGES: u64 = 50_000;
/// The hexadecimal digits of a row's note, in groups of 16.
const NOTE_WORDS: u64 = 12;
const TABLE: &str = "CREATE TABLE items (id BIGINT PRIMARY KEY, parent BIGINT, version BIGINT, note STRING) \
    WITH (kafka_topic='items', value_format='JSON');";
/// Each view has a column `version`, whose sum is that of the table.
const VIEWS: [(&str, &str); 2] = [
    ("key join", "SELECT a.id, a.version, a.note, b.parent FROM items a JOIN items b ON a.parent = b.id"),
    ("aggregate", "SELECT parent, SUM(version) AS version, MAX(note) AS note FROM items GROUP BY parent"),
];
/// The rows of one key, which a self-join pairs with each other.
const HOT_ROWS: u64 = 2_000;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    let query = QUERIES.iter().find(|query| query.name.starts_with("q17 ")).expect("Nexmark has this query");
    for partitions in [1, 10, 100] {
        let name = format!("growth/view of q17, PARTITIONS={partitions}");
        if bench.wants(&name) {
            let mut runs = 0;
            let mut agreement = Agreement::default();
            with_events(bench, query, EVENTS, partitions, |input| {
                bench.measure(&name, || {
                    runs += 1;
                    let (ran, outcome) = input.view(&format!("run-{runs}"))?;
                    agreement.check(outcome).map(|()| ran.unit_cost())
                });
                Ok(())
            })?;
        }
    }
    hot_key(bench);
    for (title, query) in VIEWS {
        for (size, keys) in [("100,000", 100_000), ("1,000,000", 1_000_000)] {
            let name = format!("growth/{title} view, {size} keys");
            if bench.wants(&name) {
                bench.note(&name, changes(bench, &name, query, bench.settings.records(keys)));
            }
        }
    }
    Ok(())
}

fn require_row(server: &SqlServer, query: &str, expected: &str) -> anyhow::Result<()> {
    let found = server.client()?.lines(query)?.pop();
    ensure!(found.as_deref() == Some(expected), "the view has {found:?} in place of {expected}");
    Ok(())
}

/// Measures the cost of each pair of a join whose result is quadratic.
fn hot_key(bench: &Bench) {
    bench.measure("growth/view of 4 million pairs of one key", || {
        bench.with_broker(|broker, dir| {
            let mut writer = JsonTopicWriter::create(broker, "items", 1)?;
            (0..HOT_ROWS).try_for_each(|id| writer.send(Some(&id.to_be_bytes()), &json!({ "parent": 1, "version": id }), 1))?;
            writer.flush()?;
            let mut server = SqlServer::start(broker, dir, "views")?;
            let first = server.mark()?;
let pairs = HOT_ROWS * HOT_ROWS;
            let query = "SELECT COUNT(*) AS n, SUM(a.version - b.version) AS d FROM items a JOIN items b ON a.parent = b.parent";
            server.execute(&format!("{TABLE} CREATE MATERIALIZED VIEW measured AS {query};"))?;
            server.wait_for_view()?;
            // The backlog of a join is not part of the lag.
            let is_complete = || require_row(&server, "SELECT n, d FROM measured;", &format!("[{pairs},0]")).ok();
            clock::until(Duration::from_secs(300), Duration::from_millis(200), || Ok(is_complete()))?;
            Ok(server.spent(pairs, first, server.mark()?)?.unit_cost())
        })
    });
}

/// Loads `keys` rows, and then measures runs that each update [`CHANGES`] scattered rows. The peak includes the load.
fn changes(bench: &Bench, name: &str, query: &str, keys: u64) -> anyhow::Result<()> {
    bench.with_broker(|broker, dir| {
        let mut writer = JsonTopicWriter::create(broker, "items", 1)?;
        let mut versions = vec![0; keys.try_into()?];
        let mut write = |version: u64, ids: &mut dyn Iterator<Item = u64>| {
            for id in ids {
                versions[usize::try_from(id)?] = version;
                let word =
                    |word| format!("{:016x}", spread(spread(id + version * keys).rotate_left(31) ^ word));
                let note: String = (0..NOTE_WORDS).map(word).collect();
                writer.send(
                    Some(&id.to_be_bytes()),
                    &json!({ "parent": (id + 1) % keys, "version": version, "note": note }),
                    1,
                )?;
            }
            writer.flush().map(|()| versions.iter().sum::<u64>())
        };
        write(0, &mut (0..keys))?;
        let mut server = SqlServer::start(broker, dir, "views")?;
        server.execute(&format!("{TABLE} CREATE MATERIALIZED VIEW measured AS {query};"))?;
        server.wait_for_view()?;
        let changes = bench.settings.records(CHANGES);
        let mut round = 0;
        let mut total = 0;
        bench.measure(name, || {
            round += 1;
            let first = server.mark()?;
            total = write(
                round,
                &mut (0..changes).map(|change| (spread(round * changes + change) >> 20) % keys),
            )?;
            let last = server.wait_for_view()?;
            let ran = server.spent(changes, first, last)?;
            Ok([ran.unit_cost(), vec![(cost("MiB of state"), mebibytes(ran.state_bytes))]].concat())
        });
        require_row(
            &server,
            "SELECT COUNT(*) AS n, SUM(version) AS versions FROM measured;",
            &format!("[{keys},{total}]"),
        )
    })
}
