//! Measures the cost of the Schema Registry: a filter over Avro beside the same filter over JSON, and the memory that
//! the registry adds to an idle `tidemill dev`.

use std::path::Path;

use anyhow::ensure;

use super::sql::{GROUP, site};
use super::sql_start::{DEV, REST, start};
use super::streams::with_broker;
use crate::bench::{Bench, create_topic, progress};
use crate::measure::median;
use crate::nexmark::{Outcome, produce_by_person, read};
use crate::peers::{Peer, Side, free_port};
use crate::sql_server::SqlServer;
use crate::targets;

const FILTER: &str = "filter over Avro";
const MEMORY: &str = "memory that the Schema Registry adds to an idle tidemill dev, MB";
const RECORDS: u64 = 4_000_000;
const COLUMNS: &str = "auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING, extra STRING";
/// About a third of the bids have at least this price.
const MIN_PRICE: u64 = 1_000_000;
const FORMATS: [&str; 2] = ["AVRO", "JSON"];

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    if bench.wants(GROUP, FILTER)
        && let Err(error) = filters(bench)
    {
        bench.failed(&format!("{GROUP}/{FILTER}"), &error);
    }
    if bench.wants(GROUP, MEMORY) {
        let added =
            (0..bench.settings.runs).map(|_| Ok(idle(bench, &[])? - idle(bench, &["--no-registry"])?));
        let added = median(added.collect::<anyhow::Result<_>>()?);
        bench.alone(GROUP, MEMORY, added);
        bench.hold(GROUP, MEMORY, added, targets::REGISTRY_RESIDENT);
    }
    Ok(())
}

/// Returns the resident megabytes of `tidemill dev` without samples.
fn idle(bench: &Bench, options: &[&str]) -> anyhow::Result<f64> {
    let dir = bench.folder("empty");
    let (dev, _) = start(bench, &dir, (&[&DEV[..], &["--no-samples"], options].concat(), "READY "))?;
    std::thread::sleep(REST);
    let resident = dev.resident_bytes()? as f64 / 1e6;
    drop(dev);
    std::fs::remove_dir_all(&dir)?;
    Ok(resident)
}

fn filters(bench: &mut Bench) -> anyhow::Result<()> {
    let events = site(bench.settings.records(RECORDS))?;
    let bids = events.prices().count() as f64;
    let passing = events.prices().filter(|price| *price >= MIN_PRICE).count() as u64;
    let mut costs = [Vec::new(), Vec::new()];
    with_broker(bench, Side::Tidemill, |broker, dir| {
        ["bids", "people"].into_iter().try_for_each(|topic| create_topic(broker, topic, 1))?;
        produce_by_person(&broker.address(), ["bids", "people"], events)?;
        let (listen, bootstrap) = (format!("127.0.0.1:{}", free_port()?), broker.address());
        let arguments = ["registry", "--listen", &listen, "--bootstrap-server", &bootstrap];
        let _registry = start(bench, dir, (&arguments, "READY "))?;
        let servers = Servers { broker, dir, registry: format!("http://{listen}") };
        servers.copy_bids()?;
        for round in 0..bench.settings.runs {
            let mut outcomes = Vec::new();
            for (format, costs) in FORMATS.into_iter().zip(&mut costs) {
                let (cpu, outcome) = servers.filter(format, round)?;
                progress(&format!("{GROUP}: filter over {format} {round}: {cpu:.2} CPU s"));
                costs.push(cpu / bids * 1e9);
                outcomes.push(outcome);
            }
            let is_right = outcomes[0] == outcomes[1] && outcomes[0].rows == passing;
            ensure!(is_right, "the filters have written {outcomes:?}, expected {passing} equal rows");
        }
        Ok(())
    })?;
    let [avro, json] = costs.map(median);
    bench.alone(GROUP, &format!("{FILTER}: CPU for a record, ns"), avro);
    bench.alone(GROUP, &format!("{FILTER}: the same filter over JSON, ns"), json);
    bench.hold(GROUP, FILTER, avro / json, targets::AVRO_FILTER);
    Ok(())
}

/// Starts SQL servers that share a broker and a registry.
struct Servers<'a> {
    broker: &'a Peer,
    dir: &'a Path,
    registry: String,
}

impl Servers<'_> {
    fn start(&self, id: &str) -> anyhow::Result<SqlServer> {
        SqlServer::start_with(self.broker, self.dir, id, &[("ksql.schema.registry.url", &self.registry)])
    }

    /// Copies the bids to one topic for each format.
    fn copy_bids(&self) -> anyhow::Result<()> {
        let mut server = self.start("copy")?;
        server.execute(&format!(
            "CREATE STREAM bids ({COLUMNS}) WITH (KAFKA_TOPIC='bids', VALUE_FORMAT='JSON');"
        ))?;
        for format in FORMATS {
            let with = format!("KAFKA_TOPIC='bids-{format}', VALUE_FORMAT='{format}'");
            server.execute(&format!("CREATE STREAM in_{format} WITH ({with}) AS SELECT * FROM bids;"))?;
        }
        server.wait_until_done(FORMATS.len()).map(drop)
    }

    /// Runs a filter that reads and writes one format. Returns its CPU seconds and its rows.
    fn filter(&self, format: &str, round: usize) -> anyhow::Result<(f64, Outcome)> {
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
        let rows = read(&self.broker.address(), &server.topic("CHECKED"), false)?;
        Ok((ran.user_seconds + ran.system_seconds, rows))
    }
}
