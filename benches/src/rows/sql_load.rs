//! SQL load benchmarks: many queries on one topic, and key lookups in one table, over HTTP/2 and in-process.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};

use super::sql::{GROUP, TOPIC, site};
use super::streams::with_broker;
use crate::bench::{Bench, create_topic};
use crate::clients::{Job, Load};
use crate::clock;
use crate::measure::median;
use crate::nexmark::{EVENTS, produce};
use crate::peers::{Peer, Side};
use crate::sql_server::{SqlClient, SqlServer};
use crate::targets;
use crate::workload::spread;

const FILTERS: &str = "500 filters on one topic";
const EMPTY: &str = "100 tables of an empty topic";
const LOOKUPS: &str = "lookups in a table of 10 million keys";
const WITHIN: &str = "lookups in a table of 10 million keys, in one process";
const SCAN: &str = "rows of a table of 10 million keys that are scanned each second";
const QUERIES: usize = 500;
const TABLES: usize = 100;
/// Statements in one request.
const TOGETHER: usize = 50;
const EVENTS_FOR_ALL: u64 = 20_000;
/// Warm-up events, which make the queries allocate everything they need.
const FIRST_EVENTS: u64 = 1_000;
/// How long idle queries are observed.
const REST: Duration = Duration::from_secs(10);
/// Timeout for a query to start running.
const START: Duration = Duration::from_secs(60);
const KEYS: u64 = 10_000_000;
const CLIENTS: u64 = 4;
const LOOKUPS_EACH: u64 = 20_000;
/// Concurrent requests per client, on one connection.
const LOOKUPS_AT_ONCE: usize = 4;
const SCANS: usize = 3;

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    let rows: [(&str, super::Group); 4] =
        [(FILTERS, filters), (EMPTY, empty_tables), (LOOKUPS, lookups), (WITHIN, lookups_within)];
    for (name, measure) in rows {
        if bench.wants(GROUP, name)
            && let Err(error) = measure(bench)
        {
            bench.failed(&format!("{GROUP}/{name}"), &error);
        }
    }
    Ok(())
}

/// Measures many filters. Each is a topology that reads all events and has its own output topic.
fn filters(bench: &mut Bench) -> anyhow::Result<()> {
    let events = site(bench.settings.records(EVENTS_FOR_ALL))?;
    let [idle, resident, cores, cpu] = with_broker(bench, Side::Tidemill, |broker, dir| {
        create_topic(broker, TOPIC, 1)?;
        let mut server = SqlServer::start(broker, dir, "filters")?;
        server.execute(EVENTS)?;
        let filter = |number: usize| {
            format!(
                "CREATE STREAM f{number} AS SELECT bid->auction AS auction, bid->price AS price FROM events \
                 WHERE bid->auction % {QUERIES} = {number};"
            )
        };
        let empty = server.resident_bytes()?;
        for first in (0..QUERIES).step_by(TOGETHER) {
            server.execute(&(first..first + TOGETHER).map(filter).collect::<String>())?;
        }
        produce(&broker.address(), TOPIC, site(FIRST_EVENTS)?)?;
        server.wait_until_done(QUERIES)?;
        let begun = server.mark()?;
        std::thread::sleep(REST);
        let rested = server.mark()?;
        let at_rest = server.spent(0, begun, rested)?;
        let idle = server.resident_bytes()?.saturating_sub(empty) as f64 / 1_024.0 / QUERIES as f64;
        produce(&broker.address(), TOPIC, events)?;
        let done = server.wait_until_done(QUERIES)?;
        let worked = server.spent(events.count, rested, done)?;
        let cores = (at_rest.user_seconds + at_rest.system_seconds) / at_rest.seconds;
        let cpu =
            (worked.user_seconds + worked.system_seconds) * 1e6 / (events.count * QUERIES as u64) as f64;
        Ok([idle, server.resident_bytes()? as f64 / 1e6, cores, cpu])
    })?;
    bench.alone(GROUP, "500 filters on one topic, KiB for each at rest", idle);
    bench.hold(GROUP, FILTERS, idle, targets::IDLE_QUERY);
    bench.alone(GROUP, "500 filters on one topic, resident MB", resident);
    bench.hold(GROUP, FILTERS, resident, targets::FILTERS_RESIDENT);
    bench.alone(GROUP, "500 filters on one topic, cores that are busy at rest", cores);
    bench.hold(GROUP, FILTERS, cores, targets::FILTERS_AT_REST);
    bench.alone(GROUP, "500 filters on one topic, µs of CPU for each record and filter", cpu);
    Ok(())
}

/// Measures idle aggregations. Each has an empty repartition topic and state store.
fn empty_tables(bench: &mut Bench) -> anyhow::Result<()> {
    let idle = with_broker(bench, Side::Tidemill, |broker, dir| {
        create_topic(broker, TOPIC, 1)?;
        let server = SqlServer::start(broker, dir, "tables")?;
        server.execute(EVENTS)?;
        let table = |number: usize| {
            format!(
                "CREATE TABLE t{number} AS SELECT bid->auction AS auction, COUNT(*) AS bids FROM events \
                 GROUP BY bid->auction;"
            )
        };
        let empty = server.resident_bytes()?;
        for first in (0..TABLES).step_by(TOGETHER) {
            server.execute(&(first..first + TOGETHER).map(table).collect::<String>())?;
        }
        // A table can be queried once its persistent query is running.
        let mut client = server.client()?;
        for number in 0..TABLES {
            let question = format!("SELECT bids FROM t{number} WHERE auction = 1;");
            clock::until(START, Duration::from_millis(10), || {
                let answer = client.lines(&question)?;
                Ok(answer[0].contains("columnNames").then_some(()))
            })?;
        }
        std::thread::sleep(REST);
        Ok(server.resident_bytes()?.saturating_sub(empty) as f64 / 1_024.0 / TABLES as f64)
    })?;
    bench.alone(GROUP, "100 tables of an empty topic, KiB for each at rest", idle);
    bench.hold(GROUP, EMPTY, idle, targets::IDLE_QUERY);
    Ok(())
}

/// Measures key lookups from clients with one connection each, then full table scans.
fn lookups(bench: &mut Bench) -> anyhow::Result<()> {
    let (keys, each) = (bench.settings.records(KEYS), bench.settings.records(LOOKUPS_EACH));
    let (per_second, p99, scanned) = with_broker(bench, Side::Tidemill, |broker, dir| {
        number(bench, broker, keys)?;
        let mut server = SqlServer::start(broker, dir, "lookups")?;
        server.execute(
            "CREATE SOURCE TABLE numbers (id BIGINT PRIMARY KEY, bytes BYTES) WITH (kafka_topic='numbers', value_format='KAFKA');",
        )?;
        server.wait_until_done(1)?;
        // Wait for the store's compaction to finish.
        std::thread::sleep(REST);
        let clients = (0..CLIENTS).map(|_| server.client()).collect::<anyhow::Result<Vec<SqlClient>>>()?;
        let begun = clock::now();
        let answered: Vec<anyhow::Result<Vec<f64>>> = std::thread::scope(|scope| {
            let ask = |(client, number): (_, u64)| {
                scope.spawn(move || ask_many(client, keys, number * each..(number + 1) * each))
            };
            let asking: Vec<_> = clients.into_iter().zip(0..).map(ask).collect();
            let answer = asking.into_iter().map(|asking| asking.join());
            answer.map(|answer| answer.unwrap_or_else(|_| Err(anyhow!("a client has panicked")))).collect()
        });
        let mut latencies = answered.into_iter().collect::<anyhow::Result<Vec<_>>>()?.concat();
        let per_second = latencies.len() as f64 / begun.elapsed().as_secs_f64();
        latencies.sort_unstable_by(f64::total_cmp);
        let p99 = latencies.get(latencies.len() * 99 / 100).copied();
        Ok((per_second, p99.context("there were lookups")?, scan(&server, keys)))
    })?;
    bench.alone(GROUP, "lookups in a table of 10 million keys, each second", per_second);
    bench.hold(GROUP, LOOKUPS, per_second, targets::LOOKUPS);
    bench.alone(GROUP, "lookups in a table of 10 million keys, p99, ms", p99);
    bench.hold(GROUP, LOOKUPS, p99, targets::LOOKUP_P99);
    match scanned {
        Ok(per_second) => bench.alone(GROUP, SCAN, per_second),
        Err(error) => bench.failed(&format!("{GROUP}/{SCAN}"), &error),
    }
    Ok(())
}

/// Measures lookups directly in an application's state store, as the server does for a pull query.
fn lookups_within(bench: &mut Bench) -> anyhow::Result<()> {
    let keys = bench.settings.records(KEYS);
    let ran = with_broker(bench, Side::Tidemill, |broker, dir| {
        number(bench, broker, keys)?;
        let job = Job {
            name: "lookups",
            address: &broker.address(),
            id: "lookups",
            state: &dir.join("lookups"),
            records: keys,
            guarantee: "at_least_once",
            settings: &["commit.interval.ms=1000"],
        };
        bench.programs.application(Side::Tidemill, job)
    })?;
    let per_second = ran.records as f64 / ran.seconds;
    bench.alone(GROUP, "lookups in a table of 10 million keys, in one process, each second", per_second);
    bench.hold(GROUP, WITHIN, per_second, targets::LOOKUPS_WITHIN);
    Ok(())
}

/// Fills the table's topic.
fn number(bench: &Bench, broker: &Peer, keys: u64) -> anyhow::Result<()> {
    create_topic(broker, "numbers", 1)?;
    let address = broker.address();
    let load = Load { records: keys, record_bytes: 16, ..Load::new(&address, "numbers") };
    bench.programs.generate(load, 0).map(drop)
}

/// Looks up existing keys and returns each latency in milliseconds.
fn ask_many(mut client: SqlClient, keys: u64, numbers: Range<u64>) -> anyhow::Result<Vec<f64>> {
    let query = |number: u64| {
        format!("SELECT bytes FROM numbers WHERE id = {};", spread(number * 7 % keys).cast_signed())
    };
    let answers = client.lines_of_all(numbers.map(query), LOOKUPS_AT_ONCE)?;
    let milliseconds = |(took, lines): (Duration, Vec<String>)| {
        ensure!(lines.len() == 2, "a key has {} rows", lines.len() - 1);
        Ok(took.as_secs_f64() * 1e3)
    };
    answers.into_iter().map(milliseconds).collect()
}

/// Counts the table's rows several times and returns the median rows per second.
fn scan(server: &SqlServer, keys: u64) -> anyhow::Result<f64> {
    let mut client = server.client()?;
    let count = |_| {
        let begun = clock::now();
        let row = client.lines("SELECT COUNT(*) AS n FROM numbers;")?.pop().unwrap_or_default();
        ensure!(row == format!("[{keys}]"), "there are {keys} rows, the answer is {row}");
        Ok(keys as f64 / begun.elapsed().as_secs_f64())
    };
    (0..SCANS).map(count).collect::<anyhow::Result<_>>().map(median)
}
