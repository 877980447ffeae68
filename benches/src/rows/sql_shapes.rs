//! Benchmarks the query shapes that ksqlDB's documentation gives throughput for but Nexmark lacks. They use
//! Nexmark's events and run without a peer.

use super::sql::{GROUP, beside_ksqldb, site, tidemill};
use super::streams::with_broker;
use crate::bench::{Bench, create_topic};
use crate::nexmark::{BIDS_AND_PEOPLE, Query, SHAPES, produce_by_person};
use crate::peers::Side;
use crate::targets::{self, Limit};

const RECORDS: u64 = 2_000_000;
const TOPICS: [&str; 2] = ["bids", "people"];
/// The targets, in the order of `SHAPES`.
const LIMITS: [Limit; 2] = [targets::TABLE_JOIN_OF_KSQLDB, targets::PIPELINE_OF_KSQLDB];

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    for (query, limit) in SHAPES.iter().zip(LIMITS) {
        let name = format!("{}: {}", query.name, query.title);
        if bench.wants(GROUP, &name)
            && let Err(error) = run(bench, &name, query, limit)
        {
            bench.failed(&format!("{GROUP}/{name}"), &error);
        }
    }
    Ok(())
}

fn run(bench: &mut Bench, name: &str, query: &Query, limit: Limit) -> anyhow::Result<()> {
    let events = site(bench.settings.records(RECORDS))?;
    let (expected, bids) = ((query.batch)(events), events.numbers_of_bids().count() as u64);
    let mut runs = Vec::new();
    let bytes = with_broker(bench, Side::Tidemill, |broker, dir| {
        for topic in TOPICS {
            create_topic(broker, topic, 1)?;
        }
        let bytes = produce_by_person(&broker.address(), TOPICS, events)?;
        for round in 0..bench.settings.application_runs() {
            let id = format!("tidemill-{round}");
            runs.push(tidemill(broker, dir, (&id, BIDS_AND_PEOPLE, query), (bids, &expected))?);
        }
        Ok(bytes)
    })?;
    beside_ksqldb(bench, name, (&runs, bytes as f64 / 1e6), limit);
    bench.application(GROUP, name, &[runs, Vec::new()], None);
    Ok(())
}
