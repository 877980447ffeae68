//! SQL load benchmarks: many queries on one topic, and key lookups in one table, over HTTP/2 and in-process.

use std::ops::Range;
use std::time::Duration;

use anyhow::{anyhow, ensure};

use crate::bench::Bench;
use crate::clients::{Job, Load, Ran};
use crate::clock;
use crate::figures::{PER_SECOND, Sample, cost, rate};
use crate::nexmark::{self, BID, Events};
use crate::peers::{Peer, Side};
use crate::sql_server::{SqlClient, SqlServer};
use crate::topics::{PARTITIONS, admin, create_topic, record_count};
use crate::workload::spread;

const TABLES: usize = 100;
/// Statements in one request.
const TOGETHER: usize = 50;
const EVENTS_FOR_ALL: u64 = 50_000;
/// How long idle queries are observed.
const REST: Duration = Duration::from_secs(10);
/// Timeout for a query to start running.
const START: Duration = Duration::from_secs(60);
const KEYS: u64 = 10_000_000;
const CLIENTS: u64 = 4;
const LOOKUPS_EACH: u64 = 20_000;
/// Concurrent requests per client, on one connection.
const LOOKUPS_AT_ONCE: usize = 4;

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    bench.measure("sql/100 idle tables", || empty_tables(bench));
    bench.measure("sql/lookups among 10 million keys", || lookups(bench));
    bench.measure("sql/lookups among 10 million keys, in one process", || lookups_within(bench));
    Ok(())
}

pub(super) fn measure_growth(bench: &Bench) -> anyhow::Result<()> {
    for queries in [10, 100] {
        bench.measure(&format!("growth/{queries} filters of one topic"), || filters(bench, queries));
    }
    Ok(())
}

/// Measures the cost of a record in one of many filters. Each reads all bids and has its own output topic.
fn filters(bench: &Bench, queries: usize) -> anyhow::Result<Sample> {
    bench.with_broker(|broker, dir| {
        let events = Events::new(bench.settings.records(EVENTS_FOR_ALL));
        let bids = nexmark::produce(broker, events, PARTITIONS, |topic| topic == BID)?;
        let mut server = SqlServer::start(broker, dir, "filters")?;
        server.execute(&nexmark::streams())?;
        let filter = |number| format!("CREATE STREAM f{number} AS SELECT auction, price FROM bid WHERE auction >= 0 AND auction % {queries} = {number};");
        let first = server.mark()?;
        Vec::from_iter((0..queries).map(filter)).chunks(TOGETHER).try_for_each(|statements| server.execute(&statements.concat()))?;
        let last = server.wait_until_done(queries)?;
let admin = admin(broker)?;
        let written = (0..queries).map(|number| record_count(&admin, &server.topic(&format!("F{number}")))).sum::<anyhow::Result<u64>>()?;
        ensure!(written == bids, "the filters have written {written} of {bids} bids");
        Ok(server.spent(bids * queries as u64, first, last)?.unit_cost())
    })
}

/// Measures idle aggregations. Each has an empty repartition topic and state store.
fn empty_tables(bench: &Bench) -> anyhow::Result<Sample> {
    bench.with_broker(|broker, dir| {
        nexmark::produce(broker, Events::new(0), 1, |_| false)?;
        let server = SqlServer::start(broker, dir, "tables")?;
        server.execute(&nexmark::streams())?;
        let table = |number: usize| {
            format!("CREATE TABLE t{number} AS SELECT auction, COUNT(*) AS bids FROM bid GROUP BY auction;")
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
        let first = server.mark()?;
        std::thread::sleep(REST);
        let rested = server.spent(0, first, server.mark()?)?;
        Ok(vec![
            (
                cost("KiB each"),
                server.resident_bytes()?.saturating_sub(empty) as f64 / 1_024.0 / TABLES as f64,
            ),
            (cost("busy cores"), rested.cpu_seconds() / rested.seconds),
        ])
    })
}

/// Measures key lookups from clients with one connection each, then a full table scan.
fn lookups(bench: &Bench) -> anyhow::Result<Sample> {
    let keys = bench.settings.records(KEYS);
    let each = bench.settings.records(LOOKUPS_EACH);
    bench.with_broker(|broker, dir| {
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
        let latencies = answered.into_iter().collect::<anyhow::Result<Vec<_>>>()?.concat();
        let mut sample = vec![(PER_SECOND, latencies.len() as f64 / 1e3 / begun.elapsed().as_secs_f64())];
        sample.extend(Ran::default().with_latencies(latencies).latency());
        sample.push((rate("thousand rows scanned per s"), scan(&server, keys)? / 1e3));
        Ok(sample)
    })
}

/// Measures lookups directly in an application's state store, as the server does for a pull query.
fn lookups_within(bench: &Bench) -> anyhow::Result<Sample> {
    let keys = bench.settings.records(KEYS);
    let ran = bench.with_broker(|broker, dir| {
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
    Ok(vec![(PER_SECOND, ran.records as f64 / 1e3 / ran.seconds)])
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

/// Counts the table's rows, and returns the rows per second.
fn scan(server: &SqlServer, keys: u64) -> anyhow::Result<f64> {
    let mut client = server.client()?;
    let begun = clock::now();
    let row = client.lines("SELECT COUNT(*) AS n FROM numbers;")?.pop().unwrap_or_default();
    ensure!(row == format!("[{keys}]"), "there are {keys} rows, the answer is {row}");
    Ok(keys as f64 / begun.elapsed().as_secs_f64())
}
