//! Compares materialized views with Flink SQL on the Nexmark queries. Both are exactly-once and use the same broker, and all
//! runs of a query must have the same output.

use std::path::Path;

use crate::bench::{Bench, Plan};
use crate::clients::Ran;
use crate::figures::PEAK;
use crate::flink::{Flink, Job};
use crate::nexmark::{self, BID, Events, LIMIT, QUERIES, Query};
use crate::outcome::{self, Agreement, Outcome};
use crate::peers::{Peer, Side};
use crate::sql_server::SqlServer;
use crate::topics::{PARTITIONS, admin, create_topic};
use crate::tuning;

pub(super) const PEER: &str = "Flink";
const EVENTS: u64 = 1_000_000;
/// Persons and auctions are 8% of the events, so a query without bids gets more events.
const EVENTS_WITHOUT_BIDS: u64 = 8_000_000;
/// The part of the events in Flink's warm-up.
const WARM_UP_DIVISOR: u64 = 4;

fn name(query: &Query) -> String {
    format!("nexmark/{}", query.name)
}

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    let mut session = None;
    for query in QUERIES.iter().filter(|query| bench.wants(&name(query))) {
        let failures = bench.failures().len();
        bench.note(&name(query), compare(bench, query, &mut session));
        // A failed job ends its session.
        session.take_if(|_| bench.failures().len() > failures);
    }
    drop(session);
    bench.measure(&name(&LIMIT), || {
        with_events(bench, &LIMIT, EVENTS, PARTITIONS, |input| Ok(input.view("limit")?.0.throughput()))
    });
    Ok(())
}

/// The events that a query reads, on a broker.
pub(super) struct Input<'a> {
    query: &'a Query,
    broker: &'a Peer,
    dir: &'a Path,
    records: u64,
    is_partitioned: bool,
}

pub(super) fn with_events<T>(
    bench: &Bench,
    query: &Query,
    events: u64,
    partitions: u32,
    act: impl FnOnce(Input<'_>) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    bench.with_broker(|broker, dir| {
        let records =
            nexmark::produce(broker, Events::new(bench.settings.records(events)), partitions, |topic| {
                query.reads(topic)
            })?;
        act(Input { query, broker, dir, records, is_partitioned: bench.settings.is_partitioned })
    })
}

fn compare(bench: &Bench, query: &Query, session: &mut Option<Flink>) -> anyhow::Result<()> {
    let events = if query.reads(BID) { EVENTS } else { EVENTS_WITHOUT_BIDS };
    if bench.settings.has_peers {
        let flink = match session {
            Some(flink) => flink,
            None => session.insert(Flink::start(&bench.folder("flink"))?),
        };
        with_events(bench, query, events / WARM_UP_DIVISOR, PARTITIONS, |input| input.job("warm-up", flink))?;
    }
    with_events(bench, query, events, PARTITIONS, |input| {
        let mut runs = 0;
        let mut agreement = Agreement::default();
        bench.compare(Plan::new(&name(query), PEER), |side| {
            runs += 1;
            let id = format!("run-{runs}");
            let (ran, outcome) = match session.as_mut().filter(|_| side == Side::Peer) {
                Some(flink) => input.job(&id, flink)?,
                None => input.view(&id)?,
            };
            let mut sample = ran.throughput();
            // The memory of Flink's session grows with each job, so it says nothing about this one.
            sample.retain(|(metric, _)| side == Side::Tidemill || *metric != PEAK);
            agreement.check(outcome).map(|()| sample)
        });
        Ok(())
    })
}

impl Input<'_> {
    /// Summarises and deletes the result topic.
    fn take_outcome(&self, topic: &str) -> anyhow::Result<Outcome> {
        let is_table = self.query.key.is_some() || topic.ends_with("-RESULT");
        let outcome = outcome::read(&self.broker.address(), topic, is_table, nexmark::ROWS)?;
        admin(self.broker)?.delete_topics(&[topic])?;
        Ok(outcome)
    }

    /// Runs the query in a new server, from its `CREATE` to its last commit.
    pub(super) fn view(&self, id: &str) -> anyhow::Result<(Ran, Outcome)> {
        let mut server = SqlServer::start_with(self.broker, self.dir, id, tuning::TIDEMILL_SQL)?;
        server.execute(&nexmark::streams())?;
        let first = server.mark()?;
        server.execute(&self.query.view(self.is_partitioned))?;
        let last = server.wait_for_view()?;
        let ran = server.spent(self.records, first, last)?;
        let topic = server.topic("RESULT");
        drop(server);
        Ok((ran, self.take_outcome(&topic)?))
    }

    /// Runs the query in Flink, up to the end of its topics.
    fn job(&self, id: &str, flink: &mut Flink) -> anyhow::Result<(Ran, Outcome)> {
        let address = self.broker.address();
        let prefix = format!("sink.transactional-id-prefix={id}");
        create_topic(self.broker, id, PARTITIONS)?;
        let guarantee =
            ["sink.delivery-guarantee=exactly-once", &prefix, "properties.transaction.timeout.ms=600000"];
        let connector: &[&str] = match self.query.key {
            Some(_) => &["connector=upsert-kafka", "key.format=json", "value.format=json"],
            None => &["connector=kafka", "format=json"],
        };
        let job = Job {
            sources: nexmark::flink_tables(&address, &["scan.bounded.mode=latest-offset"]),
            query: self.query.text(Side::Peer),
            key: self.query.key,
            sink_options: nexmark::with_options(&address, id, &[connector, &guarantee, tuning::FLINK_SINK]),
        };
        flink.submit(&job, &[])?;
        Ok((flink.finish(self.records)?, self.take_outcome(id)?))
    }
}
