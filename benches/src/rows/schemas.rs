//! Measures the cost of the Schema Registry: a filter over Avro beside the same filter over JSON, and the memory that
//! the registry adds to an idle `tidemill dev`.

use std::path::Path;

use anyhow::ensure;

use super::sql_start::{DEV, REST, start};
use crate::bench::{Bench, Plan};
use crate::clients::Ran;
use crate::figures::{RESIDENT, mebibytes};
use crate::nexmark::{self, BID, BID_COLUMNS as COLUMNS, Events};
use crate::outcome::{self, Agreement, Outcome};
use crate::peers::{Peer, Side, free_port};
use crate::sql_server::SqlServer;
use crate::topics::PARTITIONS;

const FILTER: &str = "sql/filter over Avro";
const RECORDS: u64 = 4_000_000;
/// About a third of the bids have at least this price.
const MIN_PRICE: u64 = 1_000_000;
const FORMATS: [&str; 2] = ["AVRO", "JSON"];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    bench.measure("sql/memory that the Schema Registry adds", || {
        Ok(vec![(RESIDENT, idle(bench, &[])? - idle(bench, &["--no-registry"])?)])
    });
    if bench.wants(FILTER) { filters(bench) } else { Ok(()) }
}

/// Returns the resident MiB of `tidemill dev` without samples.
fn idle(bench: &Bench, options: &[&str]) -> anyhow::Result<f64> {
    let dir = bench.folder("empty");
    let (dev, _) = start(bench, &dir, &[&DEV[..], &["--no-samples"], options].concat(), "READY ")?;
    std::thread::sleep(REST);
    let resident = mebibytes(dev.resident_bytes()?);
    drop(dev);
    std::fs::remove_dir_all(&dir)?;
    Ok(resident)
}

fn filters(bench: &Bench) -> anyhow::Result<()> {
    let events = Events::new(bench.settings.records(RECORDS));
    let passing = events.bids().filter(|bid| bid.price >= MIN_PRICE).count() as u64;
    bench.with_broker(|broker, dir| {
        let records = nexmark::produce(broker, events, PARTITIONS, |topic| topic == BID)?;
        let listen = format!("127.0.0.1:{}", free_port()?);
        let bootstrap = broker.address();
        let arguments = ["registry", "--listen", &listen, "--bootstrap-server", &bootstrap];
        let _registry = start(bench, dir, &arguments, "READY ")?;
        let servers = Servers { broker, dir, registry: format!("http://{listen}") };
        servers.copy_bids()?;
        let mut runs = 0;
        let mut agreement = Agreement::default();
        bench.compare(Plan::new(FILTER, "Tidemill over JSON"), |side| {
            runs += 1;
            let (ran, outcome) = servers.filter(FORMATS[usize::from(side == Side::Peer)], runs)?;
            ensure!(outcome.rows == passing, "the filter has written {} of {passing} rows", outcome.rows);
            agreement.check(outcome).map(|()| Ran { records, ..ran }.throughput())
        });
        Ok(())
    })
}

/// Starts SQL servers that share a broker and a registry.
struct Servers<'a> {
    broker: &'a Peer,
    dir: &'a Path,
    registry: String,
}

impl Servers<'_> {
    fn start(&self, id: &str) -> anyhow::Result<SqlServer> {
        SqlServer::start_with(
            self.broker,
            self.dir,
            id,
            &[&format!("ksql.schema.registry.url={}", self.registry)],
        )
    }

    /// Copies the bids to one topic for each format.
    fn copy_bids(&self) -> anyhow::Result<()> {
        let mut server = self.start("copy")?;
        server.execute(&format!(
            "CREATE STREAM bids ({COLUMNS}) WITH (KAFKA_TOPIC='{BID}', VALUE_FORMAT='JSON');"
        ))?;
        for format in FORMATS {
            let with = format!("KAFKA_TOPIC='bids-{format}', VALUE_FORMAT='{format}'");
            server.execute(&format!("CREATE STREAM in_{format} WITH ({with}) AS SELECT * FROM bids;"))?;
        }
        server.wait_until_done(FORMATS.len()).map(drop)
    }

    /// Runs a filter that reads and writes one format. Returns its time and its rows.
    fn filter(&self, format: &str, round: usize) -> anyhow::Result<(Ran, Outcome)> {
        let mut server = self.start(&format!("{format}-{round}"))?;
        let first = server.mark()?;
        server.execute(&format!(
            "CREATE STREAM bids ({COLUMNS}) WITH (KAFKA_TOPIC='bids-{format}', VALUE_FORMAT='{format}');
             CREATE STREAM result AS SELECT * FROM bids WHERE price >= {MIN_PRICE};"
        ))?;
        let last = server.wait_until_done(1)?;
        let ran = server.spent(1, first, last)?;
        server.execute("CREATE STREAM checked WITH (VALUE_FORMAT='JSON') AS SELECT * FROM result;")?;
        server.wait_until_done(2)?;
        let rows = outcome::read(&self.broker.address(), &server.topic("CHECKED"), false, nexmark::ROWS)?;
        Ok((ran, rows))
    }
}
