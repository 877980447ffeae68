//! Measures reads of a view of a million rows beside the same materialized view in Postgres, with pgbench and prepared statements.

use anyhow::ensure;
use serde_json::json;

use crate::bench::{Bench, Plan};
use crate::clients::Ran;
use crate::database::{Database, run_pgbench};
use crate::figures::{Sample, cost, rate};
use crate::nexmark::JsonTopicWriter;
use crate::peers::{Side, free_port};
use crate::sql_server::SqlServer;

const ROWS: u64 = 1_000_000;
const ROWS_PER_CUSTOMER: u64 = 10;
const SEEK_QUERIES: u64 = 10_000;
/// A join is planned for each execution.
const JOIN_QUERIES: u64 = 1_000;
const VIEW: &str = "CREATE MATERIALIZED VIEW v AS SELECT id, customer, amount * 2 AS amount, note FROM t; CREATE INDEX ON v (customer);";
/// The variable `k` is both an id and a customer.
const SEEKS: [(&str, &str); 4] = [
    ("reads/key lookup", "SELECT * FROM v WHERE id = :k"),
    ("reads/range of ten keys", "SELECT * FROM v WHERE id BETWEEN :k AND :last"),
    ("reads/first page", "SELECT * FROM v ORDER BY id LIMIT 10"),
    ("reads/indexed filter", "SELECT * FROM v WHERE customer = :k"),
];
const JOIN: (&str, &str) = (
    "reads/join of ten rows",
    "SELECT a.id, b.note FROM v a JOIN v b ON b.id = a.customer WHERE a.id BETWEEN :k AND :last",
);

fn sample(ran: &Ran) -> Sample {
    let queries = ran.records as f64;
    vec![
        (cost("CPU µs per query"), ran.cpu_seconds() * 1e6 / queries),
        (rate("queries per s"), queries / ran.seconds),
    ]
}

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    if !SEEKS.iter().chain([&JOIN]).any(|(name, _)| bench.wants(name)) {
        return Ok(());
    }
    let rows = bench.settings.records(ROWS);
    let customers = rows / ROWS_PER_CUSTOMER;
    let mut database = Database::start()?;
    database.run(&format!(
        "CREATE TABLE t AS SELECT n::bigint AS id, n::bigint % {customers} AS customer, n::bigint AS amount, 'note ' || n AS note \
         FROM generate_series(0, {rows} - 1) n; {VIEW} CREATE UNIQUE INDEX ON v (id); VACUUM ANALYZE"
    ))?;
    bench.with_broker(|broker, dir| {
        let mut writer = JsonTopicWriter::create(broker, "t", 1)?;
        for id in 0..rows {
            let value = json!({ "customer": id % customers, "amount": id, "note": format!("note {id}") });
            writer.send(Some(&id.to_be_bytes()), &value, 1)?;
        }
        writer.flush()?;
        let port = free_port()?.to_string();
        let listener = format!("tidemill.postgres.listener=127.0.0.1:{port}");
        let mut server =
            SqlServer::start_with(broker, dir, "reads", &[&listener, "tidemill.dialect=postgres"])?;
        server.execute(&format!(
            "CREATE TABLE t (id BIGINT PRIMARY KEY, customer BIGINT, amount BIGINT, note STRING) \
             WITH (kafka_topic='t', key_format='KAFKA', value_format='JSON'); {VIEW}"
        ))?;
        server.wait_for_view()?;
        server.wait_until_quiet()?;
        let count = server.client()?.lines("SELECT COUNT(*) FROM v WHERE customer = 7;")?.pop();
        ensure!(
            count == Some(format!("[{ROWS_PER_CUSTOMER}]")),
            "the count of a customer's rows is {count:?}"
        );
        let file = bench.folder("read.sql");
        for (name, query) in SEEKS.into_iter().chain([JOIN]) {
            let queries = bench.settings.records(if name == JOIN.0 { JOIN_QUERIES } else { SEEK_QUERIES });
            let script = format!("\\set k random(0, {customers} - 1)\n\\set last :k + 9\n{query};");
            bench.compare(Plan::new(name, "Postgres").warm_ups(1), |side| {
                if side == Side::Peer {
                    return database.run_script(&file, &script, queries).map(|ran| sample(&ran));
                }
                let first = server.mark()?;
                run_pgbench(&port, &file, &script, queries)?;
                Ok(sample(&server.spent(queries, first, server.mark()?)?))
            });
        }
        Ok(())
    })
}
