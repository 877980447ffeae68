//! Measures a pipeline from three captured tables, through a view that joins them, into a Postgres table.
//!
//! A transaction inserts an order with three items, and updates another order and another item. The peer is Postgres executing
//! these transactions, or the same pipeline of the last release.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;

use super::captured::{self, source_table};
use crate::bench::{Bench, LAST_RELEASE, Plan};
use crate::clients::Ran;
use crate::clock;
use crate::database::Database;
use crate::figures::{CPU_PER_RECORD, PER_SECOND, Sample, cost};
use crate::peers::{Peer, Side, released_binary};
use crate::process::folder_bytes;
use crate::sql_server::SqlServer;
use crate::workers::Worker;

const ORDERS: u64 = 50_000;
const TRANSACTIONS: u64 = 10_000;
const CHANGES_PER_TRANSACTION: u64 = 6;
const TIMED_COMMITS: usize = 100;
const WORK: Duration = Duration::from_secs(900);
const SETTLING: Duration = Duration::from_secs(60);
const TABLES: [&str; 3] = ["customers", "orders", "items"];
const VIEW: &str = "SELECT c.region, o.status, COUNT(*) AS n, SUM(i.qty * i.price) AS revenue \
    FROM customers c JOIN orders o ON o.customer_id = c.id JOIN items i ON i.order_id = o.id GROUP BY c.region, o.status";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    for partitions in [1, 4] {
        let drain = format!("shop/drain, {partitions} partitions");
        let latency = format!("shop/commit to visible, {partitions} partitions");
        if !bench.wants(&drain) && !bench.wants(&latency) {
            continue;
        }
        let measured = bench.with_broker(|broker, dir| {
            let mut shop = Shop::start(bench, broker, dir, partitions)?;
            // Postgres has executed the transactions that the pipeline drains.
            let mut of_postgres = Sample::new();
            bench.compare(Plan::new(&drain, "Postgres"), |side| match side {
                Side::Tidemill => {
                    of_postgres = shop.fall_behind()?;
                    shop.drain()
                }
                Side::Peer => Ok(std::mem::take(&mut of_postgres)),
            });
            bench.measure(&latency, || shop.time_commits());
            shop.await_copy()
        });
        bench.note(&drain, measured);
    }
    Ok(())
}

pub(super) fn measure_against_release(bench: &Bench) -> anyhow::Result<()> {
    for partitions in [1, 4] {
        let drain = format!("released/shop drain, {partitions} partitions");
        let latency = format!("released/shop commit to visible, {partitions} partitions");
        if !bench.wants(&drain) && !bench.wants(&latency) {
            continue;
        }
        let released = released_binary()?;
        let measured = bench.with_broker(|own_broker, own_dir| {
            bench.with_broker_of(&released, |broker, dir| {
                let mut shops = [
                    Shop::start(bench, own_broker, own_dir, partitions)?,
                    Shop::start(bench, broker, dir, partitions)?,
                ];
                bench.compare(Plan::new(&drain, LAST_RELEASE), |side| {
                    let shop = &mut shops[side.index()];
                    shop.fall_behind()?;
                    let sample = shop.drain()?;
                    shop.await_copy().map(|()| sample)
                });
                bench.compare(Plan::new(&latency, LAST_RELEASE), |side| shops[side.index()].time_commits());
                shops.iter_mut().try_for_each(Shop::await_copy)
            })
        });
        bench.note(&drain, measured);
    }
    Ok(())
}

fn schema(orders: u64) -> String {
    format!(
        "CREATE TABLE customers (id int PRIMARY KEY, name text, email text, region int, since date);
         CREATE TABLE orders (id bigserial PRIMARY KEY, customer_id int, status text, placed timestamptz, note text);
         CREATE TABLE items (id bigserial PRIMARY KEY, order_id bigint, product int, qty int, price numeric(10, 2));
         INSERT INTO customers SELECT n, 'customer ' || n, n || '@example.com', n % 100, '2026-01-01' FROM generate_series(0, 4999) n;
         INSERT INTO orders (customer_id, status, placed, note) SELECT n % 5000, 'new', now(), 'note ' || n FROM generate_series(1, {orders}) n;
         INSERT INTO items (order_id, product, qty, price) SELECT id, id * n % 1000, n, id % 9000 / 100.0 FROM orders, generate_series(1, 3) n;
         VACUUM ANALYZE"
    )
}

/// Returns the statements of a transaction that updates the order and the item with this id.
fn transaction(id: &str) -> String {
    format!(
        "BEGIN;
         INSERT INTO orders (customer_id, status, placed, note) VALUES ({id} % 5000, 'new', now(), 'by phone');
         INSERT INTO items (order_id, product, qty, price) SELECT currval('orders_id_seq'), n, n, 9.99 FROM generate_series(1, 3) n;
         UPDATE orders SET status = CASE status WHEN 'new' THEN 'paid' WHEN 'paid' THEN 'sent' ELSE 'new' END WHERE id = {id};
         UPDATE items SET qty = qty % 9 + 1 WHERE id = {id};
         COMMIT"
    )
}

struct Shop<'a> {
    bench: &'a Bench,
    broker: &'a Peer,
    worker: Worker,
    server: SqlServer,
    database: Database,
    /// The number of items, which is the sum of the counts in the view.
    items: u64,
}

impl<'a> Shop<'a> {
    fn start(bench: &'a Bench, broker: &'a Peer, dir: &Path, partitions: u32) -> anyhow::Result<Self> {
        let orders = bench.settings.records(ORDERS);
        let mut database = Database::start()?;
        database.run(&schema(orders))?;
        let worker = captured::start(broker, dir, &database, &TABLES, partitions)?;
        let server = captured::sql_server(broker, dir, "shop")?;
        TABLES.iter().try_for_each(|table| source_table(&server, table))?;
        server.execute(&format!(
            "CREATE MATERIALIZED VIEW revenue WITH (KAFKA_TOPIC='revenue', FORMAT='DEBEZIUM_JSON') AS {VIEW};"
        ))?;
        worker.create("copy", &captured::sink(broker, &database, "revenue"))?;
        let mut shop = Self { bench, broker, worker, server, database, items: 3 * orders };
        clock::until(WORK, Duration::from_millis(100), || {
            Ok((shop.database.run("SELECT to_regclass('revenue')")? == "revenue").then_some(()))
        })?;
        shop.await_copy().map(|()| shop)
    }

    /// Waits until the target has all items, and equals Postgres's result. That of the last release is eventually consistent.
    fn await_copy(&mut self) -> anyhow::Result<()> {
        self.await_items()?;
        let differing =
            format!("SELECT count(*) FROM ({VIEW} EXCEPT SELECT region, status, n, revenue FROM revenue) d");
        let is_equal = || Ok((self.database.number(&differing)? == 0).then_some(()));
        clock::until(SETTLING, Duration::from_millis(500), is_equal)
            .context("the target differs from Postgres's result")
    }

    fn await_items(&mut self) -> anyhow::Result<()> {
        let has_all = || {
            Ok((self.database.number("SELECT coalesce(sum(n), 0) FROM revenue")? == self.items).then_some(()))
        };
        clock::until(WORK, Duration::from_millis(20), has_all).context("the target does not get all items")
    }

    fn changes(&self) -> u64 {
        self.bench.settings.records(TRANSACTIONS) * CHANGES_PER_TRANSACTION
    }

    /// Runs transactions while the source is stopped, and returns their cost in Postgres.
    fn fall_behind(&mut self) -> anyhow::Result<Sample> {
        self.server.wait_until_quiet()?;
        self.worker.stop("shop")?;
        self.database.wait_until_unread()?;
        let transactions = self.bench.settings.records(TRANSACTIONS);
        let script =
            format!("\\set id random(1, {})\n{};", self.bench.settings.records(ORDERS), transaction(":id"));
        let ran = self.database.run_script(&self.bench.folder("shop.sql"), &script, transactions)?;
        self.items += 3 * transactions;
        Ok(vec![(CPU_PER_RECORD, ran.cpu_seconds() * 1e6 / self.changes() as f64)])
    }

    fn captured_bytes(&self) -> anyhow::Result<u64> {
        let mut bytes = 0;
        for entry in std::fs::read_dir(self.broker.data_dir())? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with("shop.public.") {
                bytes += folder_bytes(&entry.path())?;
            }
        }
        Ok(bytes)
    }

    /// Resumes the source, and returns the cost of the SQL server, the worker and the broker until the target is current.
    fn drain(&mut self) -> anyhow::Result<Sample> {
        let changes = self.changes();
        let bytes_before = self.captured_bytes()?;
        let broker_before = self.broker.usage()?.cpu_seconds;
        let worker_before = self.worker.mark()?;
        let server_before = self.server.mark()?;
        self.worker.resume("shop")?;
        self.await_items()?;
        let server = self.server.spent(changes, server_before, self.server.mark()?)?;
        let worker = self.worker.spent(changes, worker_before, self.worker.mark()?)?;
        let broker_seconds = self.broker.usage()?.cpu_seconds - broker_before;
        let per_change = |amount: f64| amount / changes as f64;
        Ok(vec![
            (
                CPU_PER_RECORD,
                per_change((server.cpu_seconds() + worker.cpu_seconds() + broker_seconds) * 1e6),
            ),
            (cost("SQL server CPU µs per record"), per_change(server.cpu_seconds() * 1e6)),
            (PER_SECOND, changes as f64 / 1e3 / server.seconds),
            (
                cost("captured bytes per record"),
                per_change(self.captured_bytes()?.saturating_sub(bytes_before) as f64),
            ),
        ])
    }

    /// Returns the time from a commit until a read of the view has it, for one transaction at a time.
    fn time_commits(&mut self) -> anyhow::Result<Sample> {
        let mut client = self.server.client()?;
        let mut latencies = Vec::with_capacity(TIMED_COMMITS);
        for id in 1..=TIMED_COMMITS {
            self.database.run(&transaction(&id.to_string()))?;
            self.items += 3;
            let committed = clock::now();
            let expected = format!("[{}]", self.items);
            let is_visible = || {
                Ok((client.lines("SELECT CAST(SUM(n) AS BIGINT) AS n FROM revenue;")?.last()
                    == Some(&expected))
                .then_some(()))
            };
            clock::until(WORK, Duration::from_millis(2), is_visible)?;
            latencies.push(committed.elapsed().as_secs_f64() * 1e3);
        }
        Ok(Ran::default().with_latencies(latencies).latency())
    }
}
