//! Compares the event-to-result latency of a stateless persistent query with Flink SQL's, both at least once. Bids are written
//! at a fixed rate, and latency counts from the scheduled send time, to avoid coordinated omission.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, ensure};
use serde::Deserialize;
use tidemill_client::{Consumer, ConsumerConfig, TopicPartition};

use super::nexmark::PEER;
use crate::bench::{Bench, Plan};
use crate::clients::Ran;
use crate::clock;
use crate::figures::Sample;
use crate::flink::{Flink, Job};
use crate::nexmark::{self, BID, BID_COLUMNS, Bid, Events, JsonTopicWriter, QUERIES};
use crate::peers::{Peer, Side};
use crate::sql_server::SqlServer;
use crate::topics::{PARTITIONS, create_topic};
use crate::workload::properties;

/// About 20 s of bids. It is not scaled, because a shorter run would end during the JVM's warm-up.
const EVENTS: u64 = 110_000;
const BIDS_PER_SECOND: f64 = 5_000.0;
/// Interval between writes.
const STEP: Duration = Duration::from_millis(2);
/// Timeout without a new result row.
const PATIENCE: Duration = Duration::from_secs(60);
const RESULT: &str = "result";

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    bench.compare(Plan::new("sql/latency of a stateless query", PEER), |side| {
        bench.with_broker(|broker, dir| {
            let writer = JsonTopicWriter::create(broker, BID, PARTITIONS)?;
            let address = broker.address();
            let query = QUERIES[0].text(side);
            create_topic(broker, RESULT, PARTITIONS)?;
            if side == Side::Tidemill {
                let server = SqlServer::start(broker, dir, "latency")?;
                server.execute(&format!(
                    "CREATE STREAM bid ({BID_COLUMNS}) WITH (KAFKA_TOPIC='{BID}', VALUE_FORMAT='JSON');
                     CREATE STREAM result WITH (KAFKA_TOPIC='{RESULT}') AS {query};"
                ))?;
                return latencies(broker, writer);
            }
            let sink = [
                "connector=kafka",
                "format=json",
                "sink.delivery-guarantee=at-least-once",
                "properties.linger.ms=0",
            ];
            let sources = nexmark::flink_tables(&address, &[]);
            let sink_options = nexmark::with_options(&address, RESULT, &[&sink]);
            let mut flink = Flink::start(dir)?;
            let job = Job { sources, query, key: None, sink_options };
            flink.submit(
                &job,
                &["table.exec.mini-batch.enabled=false", "execution.checkpointing.mode=AT_LEAST_ONCE"],
            )?;
            latencies(broker, writer)
        })
    });
    Ok(())
}

fn latencies(broker: &Peer, mut writer: JsonTopicWriter) -> anyhow::Result<Sample> {
    let bids = Vec::from_iter(Events::new(EVENTS).bids());
    let begun = clock::now();
    let arrivals = std::thread::scope(|scope| {
        let writing = scope.spawn(|| write_in_time(&mut writer, &bids, begun));
        let arrivals = arrivals(broker, bids.len());
        writing.join().map_err(|_| anyhow!("the writer has panicked"))??;
        arrivals
    })?;
    let taken_ms = |(number, bid): (usize, &Bid)| {
        let arrived = arrivals.get(&bid.ts).context("a bid is missing from the result")?;
        Ok(((*arrived - begun).as_secs_f64() - number as f64 / BIDS_PER_SECOND) * 1e3)
    };
    // The first half is the warm-up.
    let latencies =
        bids.iter().enumerate().skip(bids.len() / 2).map(taken_ms).collect::<anyhow::Result<_>>()?;
    Ok(Ran::default().with_latencies(latencies).latency())
}

fn write_in_time(writer: &mut JsonTopicWriter, bids: &[Bid], begun: Instant) -> anyhow::Result<()> {
    let mut next = 0;
    while next < bids.len() {
        std::thread::sleep(STEP);
        let due = bids.len().min((begun.elapsed().as_secs_f64() * BIDS_PER_SECOND) as usize);
        bids[next..due].iter().try_for_each(|bid| writer.send(None, bid, bid.ts))?;
        writer.flush()?;
        next = due;
    }
    Ok(())
}

/// The column that identifies a bid.
#[derive(Deserialize)]
struct ResultRow {
    #[serde(alias = "TS")]
    ts: i64,
}

/// Returns the time at which each bid appeared in the result.
fn arrivals(broker: &Peer, bids: usize) -> anyhow::Result<HashMap<i64, Instant>> {
    let config = properties(&[("bootstrap.servers", &broker.address()), ("auto.offset.reset", "earliest")]);
    let consumer = Consumer::connect(ConsumerConfig::from_properties(&config)?)?.blocking();
    let mut arrivals = HashMap::with_capacity(bids);
    consumer.assign(
        (0..PARTITIONS.cast_signed()).map(|partition| TopicPartition::new(RESULT, partition)).collect(),
    )?;
    while arrivals.len() < bids {
        let polled = consumer.poll(PATIENCE)?;
        let now = clock::now();
        ensure!(!polled.is_empty(), "no row for {PATIENCE:?} after {} of {bids} bids", arrivals.len());
        for record in polled.batches().flat_map(|batch| batch.records()) {
            let row: ResultRow = serde_json::from_slice(record?.value.unwrap_or_default())?;
            arrivals.entry(row.ts).or_insert(now);
        }
    }
    Ok(arrivals)
}
