//! Measures the backfill of TPC-H queries as views over captured tables. Each result is compared with Postgres's.

use std::fmt::Display;
use std::io::Write as _;
use std::path::Path;

use anyhow::ensure;
use tpchgen::generators::{
    CustomerGenerator, LineItemGenerator, NationGenerator, OrderGenerator, RegionGenerator, SupplierGenerator,
};

use super::captured::{self, source_table};
use crate::bench::{Bench, LAST_RELEASE, Plan};
use crate::database::Database;
use crate::figures::{PEAK, SECONDS, Sample, cost, mebibytes};
use crate::peers::{Peer, released_binary};
use crate::workers::Worker;

/// The rows of `lineitem` at the scale factors 0.05 and 1.
const LINE_ITEMS: u64 = 300_000;
const LINE_ITEMS_AT_FULL_SCALE: f64 = 6e6;
const TABLES: [(&str, &str); 6] = [
    ("region", "r_regionkey int PRIMARY KEY, r_name text, r_comment text"),
    ("nation", "n_nationkey int PRIMARY KEY, n_name text, n_regionkey int, n_comment text"),
    (
        "supplier",
        "s_suppkey int PRIMARY KEY, s_name text, s_address text, s_nationkey int, s_phone text, s_acctbal numeric(15, 2), s_comment text",
    ),
    (
        "customer",
        "c_custkey int PRIMARY KEY, c_name text, c_address text, c_nationkey int, c_phone text, c_acctbal numeric(15, 2), \
         c_mktsegment text, c_comment text",
    ),
    (
        "orders",
        "o_orderkey int PRIMARY KEY, o_custkey int, o_orderstatus text, o_totalprice numeric(15, 2), o_orderdate date, \
         o_orderpriority text, o_clerk text, o_shippriority int, o_comment text",
    ),
    (
        "lineitem",
        "l_orderkey int, l_partkey int, l_suppkey int, l_linenumber int, l_quantity numeric(15, 2), l_extendedprice numeric(15, 2), \
         l_discount numeric(15, 2), l_tax numeric(15, 2), l_returnflag text, l_linestatus text, l_shipdate date, l_commitdate date, \
         l_receiptdate date, l_shipinstruct text, l_shipmode text, l_comment text, PRIMARY KEY (l_orderkey, l_linenumber)",
    ),
];
/// Each query has a column `total`.
const QUERIES: [(&str, &str); 3] = [
    (
        "TPC-H q3",
        "SELECT l_orderkey, SUM(l_extendedprice * (1 - l_discount)) AS total, o_orderdate, o_shippriority FROM customer, orders, lineitem
         WHERE c_mktsegment = 'BUILDING' AND c_custkey = o_custkey AND l_orderkey = o_orderkey
             AND o_orderdate < DATE '1995-03-15' AND l_shipdate > DATE '1995-03-15'
         GROUP BY l_orderkey, o_orderdate, o_shippriority ORDER BY total DESC, o_orderdate LIMIT 10",
    ),
    (
        "TPC-H q5",
        "SELECT n_name, SUM(l_extendedprice * (1 - l_discount)) AS total FROM customer, orders, lineitem, supplier, nation, region
         WHERE c_custkey = o_custkey AND l_orderkey = o_orderkey AND l_suppkey = s_suppkey AND c_nationkey = s_nationkey
             AND s_nationkey = n_nationkey AND n_regionkey = r_regionkey AND r_name = 'ASIA'
             AND o_orderdate >= DATE '1994-01-01' AND o_orderdate < DATE '1995-01-01'
         GROUP BY n_name",
    ),
    (
        "TPC-H q18",
        "SELECT c_name, c_custkey, o_orderkey, o_orderdate, o_totalprice, SUM(l_quantity) AS total FROM customer, orders, lineitem
         WHERE o_orderkey IN (SELECT l_orderkey FROM lineitem GROUP BY l_orderkey HAVING SUM(l_quantity) > 300)
             AND c_custkey = o_custkey AND o_orderkey = l_orderkey
         GROUP BY c_name, c_custkey, o_orderkey, o_orderdate, o_totalprice ORDER BY o_totalprice DESC, o_orderdate LIMIT 100",
    ),
];
/// Reduces a result to two integers.
const SUMMARY: &str = "SELECT COUNT(*) AS n, CAST(FLOOR(COALESCE(SUM(total), 0)) AS BIGINT) AS total FROM";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    let row = |name: &str| format!("backfill/{name}");
    if !QUERIES.iter().any(|(name, _)| bench.wants(&row(name))) {
        return Ok(());
    }
    bench.with_broker(|broker, dir| {
        let mut tables = CapturedTables::start(bench, broker, dir)?;
        for (name, query) in QUERIES {
            bench.measure(&row(name), || tables.backfill(query));
        }
        Ok(())
    })
}

pub(super) fn measure_against_release(bench: &Bench) -> anyhow::Result<()> {
    let row = |name: &str| format!("released/backfill of {name}");
    if !QUERIES.iter().any(|(name, _)| bench.wants(&row(name))) {
        return Ok(());
    }
    let released = released_binary()?;
    bench.with_broker(|own_broker, own_dir| {
        bench.with_broker_of(&released, |broker, dir| {
            let mut sides = [
                CapturedTables::start(bench, own_broker, own_dir)?,
                CapturedTables::start(bench, broker, dir)?,
            ];
            for (name, query) in QUERIES {
                bench
                    .compare(Plan::new(&row(name), LAST_RELEASE), |side| sides[side.index()].backfill(query));
            }
            Ok(())
        })
    })
}

/// Writes generated rows, each of which ends with a delimiter.
fn write_rows(file: &Path, rows: impl Iterator<Item = impl Display>) -> anyhow::Result<()> {
    let mut text = Vec::new();
    for row in rows {
        writeln!(text, "{}", row.to_string().trim_end_matches('|'))?;
    }
    Ok(std::fs::write(file, text)?)
}

fn load(database: &mut Database, scale: f64, file: &Path) -> anyhow::Result<()> {
    for (table, columns) in TABLES {
        match table {
            "region" => write_rows(file, RegionGenerator::new(scale, 1, 1).iter()),
            "nation" => write_rows(file, NationGenerator::new(scale, 1, 1).iter()),
            "supplier" => write_rows(file, SupplierGenerator::new(scale, 1, 1).iter()),
            "customer" => write_rows(file, CustomerGenerator::new(scale, 1, 1).iter()),
            "orders" => write_rows(file, OrderGenerator::new(scale, 1, 1).iter()),
            _ => write_rows(file, LineItemGenerator::new(scale, 1, 1).iter()),
        }?;
        database.run(&format!("CREATE TABLE {table} ({columns})"))?;
        database.run(&format!("\\copy {table} FROM '{}' (DELIMITER '|')", file.display()))?;
    }
    database.run("VACUUM ANALYZE").map(drop)
}

/// The tables of TPC-H in a database, and in the topics of a broker.
struct CapturedTables<'a> {
    broker: &'a Peer,
    dir: &'a Path,
    _worker: Worker,
    database: Database,
    runs: usize,
}

impl<'a> CapturedTables<'a> {
    fn start(bench: &Bench, broker: &'a Peer, dir: &'a Path) -> anyhow::Result<Self> {
        let mut database = Database::start()?;
        let scale = bench.settings.records(LINE_ITEMS) as f64 / LINE_ITEMS_AT_FULL_SCALE;
        load(&mut database, scale, &bench.folder("table.csv"))?;
        let worker = captured::start(broker, dir, &database, &TABLES.map(|(name, _)| name), 1)?;
        Ok(Self { broker, dir, _worker: worker, database, runs: 0 })
    }

    /// Creates a view in a new server, whose source tables have loaded, and returns the cost until it has the result.
    fn backfill(&mut self, query: &str) -> anyhow::Result<Sample> {
        let expected =
            format!("[{}]", self.database.run(&format!("{SUMMARY} ({query}) result"))?.replace('|', ","));
        self.runs += 1;
        let id = format!("run-{}", self.runs);
        let mut server = captured::sql_server(self.broker, self.dir, &id)?;
        for (table, _) in TABLES {
            source_table(&server, table)?;
        }
        server.wait_until_done(TABLES.len())?;
        server.wait_until_quiet()?;
        let first = server.mark()?;
        server.execute(&format!("CREATE MATERIALIZED VIEW result AS {query};"))?;
        let last = server.wait_for_view_among(TABLES.len() + 1)?;
        let ran = server.spent(1, first, last)?;
        let found = server.client()?.lines(&format!("{SUMMARY} result;"))?.pop();
        ensure!(found.as_ref() == Some(&expected), "the view has {found:?} in place of {expected}");
        Ok(vec![
            (cost("CPU s"), ran.cpu_seconds()),
            (SECONDS, ran.seconds),
            (PEAK, mebibytes(ran.peak_bytes)),
        ])
    }
}
