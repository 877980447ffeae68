//! Creates the demo's view and connector, and follows the flights through them and the topology.
//!
//! ```text
//! flights.csv -> file connector -> topic flights -+-> topology -> topic flights-by-hour
//!                                                 +-> view departures
//! ```
//!
//! Each flight adds exactly one to `scheduled` in its window, so the sum over the latest results is the number of flights
//! processed. The results are final when that sum equals the number of input flights.

use std::time::Duration;

use anyhow::{Context, bail};
use tidemill_client::{BlockingConsumer, Consumer, ConsumerConfig, TopicPartition};
use tidemill_environment::{Clock, SystemClock};
use tidemill_examples::flights;

use super::flights_file::Flight;
use super::results::Results;
use super::screen::{Progress, Screen, rate};
use super::servers::Servers;
use crate::connector;
use crate::interrupt::Interrupt;
use crate::output::{self, counted, thousands};
use crate::sql::embedded::properties;
use crate::sql::{Settings, SqlClient};

const CONNECTOR: &str = include_str!("connector.json");
/// The file that the connector reads.
const INPUT_FILE: &str = "flights.csv";
const STATEMENTS: &str = include_str!("view.sql");
const VIEW_QUERY: &str = "SELECT origin, time_hour, scheduled, departed, delay_minutes FROM departures;";
/// The demo fails after this long without progress.
const STALL_LIMIT: Duration = Duration::from_secs(120);
/// How long one poll for the topology's results waits.
const POLL_TIMEOUT: Duration = Duration::from_millis(50);
/// The pause between two queries of the view.
const QUERY_INTERVAL: Duration = Duration::from_millis(500);

/// The results of both aggregations.
#[derive(Debug, Default)]
pub(super) struct Aggregations {
    pub(super) topology: Results,
    pub(super) view: Results,
}

/// Sends all flights through the pipeline, and returns the final results.
pub(super) fn run(
    flights: &[Flight],
    servers: &Servers,
    interrupt: &Interrupt,
) -> anyhow::Result<Aggregations> {
    let sql = SqlClient::at(&servers.sql.url());
    output::write(&format!(
        "The broker is at {}, with its data in {}\n\n\
         1. A Rust topology (examples/flights/topology.rs) aggregates the topic {} by airport and hour.\n\n\
         2. A SQL view does the same:\n\n{STATEMENTS}\n",
        servers.broker.bootstrap_servers(),
        servers.directory().display(),
        flights::INPUT_TOPIC,
    ))?;
    sql.execute(STATEMENTS, &Settings::default())?;
    let total = flights.len() as u64;
    output::write(&format!(
        "3. A connector reads {} into that topic:\n\n{CONNECTOR}\n",
        counted(total, "flight")
    ))?;
    start_connector(flights, servers)?;
    follow(total, servers, &sql, interrupt)
}

fn start_connector(flights: &[Flight], servers: &Servers) -> anyhow::Result<()> {
    let write = |name: &str, contents: &str| {
        let path = servers.directory().join(name);
        std::fs::write(&path, contents).with_context(|| format!("cannot write {}", path.display()))?;
        anyhow::Ok(path)
    };
    let lines: String = flights.iter().flat_map(|flight| [&flight.line, "\n"]).collect();
    write(INPUT_FILE, &lines)?;
    connector::create(&servers.worker, &[write("connector.json", CONNECTOR)?])
}

/// Reads both results until each covers all flights.
fn follow(
    total: u64,
    servers: &Servers,
    sql: &SqlClient,
    interrupt: &Interrupt,
) -> anyhow::Result<Aggregations> {
    let clock = SystemClock::new();
    let consumer = output_consumer(&servers.broker.bootstrap_servers())?;
    let mut screen = Screen::new();
    let mut results = Aggregations::default();
    let mut progress = Progress { total, ..Progress::default() };
    let mut last_advance = Duration::ZERO;
    let mut next_query = QUERY_INTERVAL;
    while progress.topology < total || progress.view < total {
        if interrupt.is_set() {
            bail!("interrupted before every flight was counted");
        }
        if let Some(error) = servers.topology.failure() {
            bail!("the topology failed: {error}");
        }
        read_topology_output(&consumer, &mut results.topology)?;
        if clock.now().monotonic >= next_query {
            match sql.rows(VIEW_QUERY) {
                // On a busy machine, the view's first epoch can take longer than a read waits.
                Err(error) if format!("{error:#}").contains("is backfilling") => {}
                rows => results.view = Results::of_view(&rows?)?,
            }
            next_query = clock.now().monotonic + QUERY_INTERVAL;
        }
        let previous = progress;
        progress = Progress {
            total,
            connector: input_records(&consumer)?,
            topology: results.topology.scheduled(),
            view: results.view.scheduled(),
            elapsed: clock.now().monotonic,
        };
        if progress.stages() != previous.stages() {
            last_advance = progress.elapsed;
        } else if progress.elapsed > last_advance + STALL_LIMIT {
            bail!("no progress for {STALL_LIMIT:?}: {}", progress.counts());
        }
        screen.show(progress, &results.topology)?;
    }
    screen.finish(progress, &results.topology)?;
    output::write(&format!(
        "\n{} through connector, topology and view in {:.1} s: {} flights per second\n",
        counted(total, "flight"),
        progress.elapsed.as_secs_f64(),
        thousands(rate(total, progress.elapsed))
    ))?;
    Ok(results)
}

fn output_consumer(bootstrap: &str) -> anyhow::Result<BlockingConsumer> {
    let keys = properties([("bootstrap.servers", bootstrap), ("max.poll.records", "100000")]);
    let consumer = Consumer::connect(ConsumerConfig::from_properties(&keys)?)?.blocking();
    let partition = TopicPartition::new(flights::OUTPUT_TOPIC, 0);
    consumer.assign(vec![partition.clone()])?;
    consumer.seek(&partition, 0)?;
    Ok(consumer)
}

fn read_topology_output(consumer: &BlockingConsumer, results: &mut Results) -> anyhow::Result<()> {
    for batch in consumer.poll(POLL_TIMEOUT)?.batches() {
        for record in batch.records() {
            let record = record?;
            results.add(record.key, record.value)?;
        }
    }
    Ok(())
}

/// Returns the number of flights that the connector has written.
fn input_records(consumer: &BlockingConsumer) -> anyhow::Result<u64> {
    let end_offsets = consumer.end_offsets(&[TopicPartition::new(flights::INPUT_TOPIC, 0)])?;
    Ok(u64::try_from(end_offsets.into_values().sum::<i64>())?)
}
