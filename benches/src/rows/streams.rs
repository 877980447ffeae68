//! Compares Tidemill Streams with Kafka Streams: the same applications, data and broker, with two threads each.

use std::path::Path;

use crate::bench::{Bench, Plan};
use crate::clients::{Job, Load, Ran};
use crate::outcome::{self, Agreement};
use crate::peers::{Peer, Side};
use crate::topics::{PARTITIONS, create_topic, delete_topic};

pub(super) const PEER: &str = "Kafka Streams";
pub(super) const RECORD_BYTES: usize = 100;
pub(super) const TWO_THREADS: &str = "num.stream.threads=2";
pub(super) const EXACTLY_ONCE: &str = "exactly_once_v2";
/// With the default of 100 ms, only Tidemill would commit less often while it lags.
const LONG_TRANSACTIONS: &str = "commit.interval.ms=1000";
const OUTPUT: &str = "out";

#[derive(Clone, Copy)]
struct StreamsCase {
    name: &'static str,
    /// The name in both programs.
    application: &'static str,
    topics: &'static [&'static str],
    keys: u64,
    /// In each topic.
    records: u64,
    partitions: u32,
    /// Whether an output record replaces the last one with its key.
    is_table: bool,
    /// Whether cached records pass through an internal topic. A run ends when the application is idle, so it must not
    /// wait for the 30 s between commits that at-least-once processing has by default.
    needs_commits: bool,
}

const COUNT: StreamsCase = StreamsCase {
    name: "count of 1,000 keys",
    application: "count",
    topics: &["left"],
    keys: 1_000,
    records: 6_000_000,
    partitions: PARTITIONS,
    is_table: true,
    needs_commits: false,
};
const JOIN: StreamsCase = StreamsCase {
    name: "table-table join",
    application: "table-join",
    topics: &["left", "right"],
    keys: 100_000,
    records: 1_000_000,
    ..COUNT
};

const CASES: &[StreamsCase] = &[
    StreamsCase { name: "filter and map", application: "filter-map", is_table: false, ..COUNT },
    COUNT,
    StreamsCase { name: "count of a million keys", keys: 1_000_000, records: 2_000_000, ..COUNT },
    StreamsCase { name: "hopping-window count", application: "windowed-count", records: 2_000_000, ..COUNT },
    StreamsCase {
        name: "stream-stream join",
        application: "stream-join",
        keys: 10_000,
        records: 500_000,
        is_table: false,
        ..JOIN
    },
    JOIN,
    StreamsCase {
        name: "foreign-key join",
        application: "foreign-key-join",
        records: 300_000,
        needs_commits: true,
        ..JOIN
    },
];

const GROWN: StreamsCase = StreamsCase { keys: 100_000, records: 3_000_000, ..COUNT };
const GROWTH: &[StreamsCase] = &[
    StreamsCase { name: "1 partition", partitions: 1, ..GROWN },
    StreamsCase { name: "10 partitions", partitions: 10, ..GROWN },
    StreamsCase { name: "100 partitions", partitions: 100, ..GROWN },
    StreamsCase { name: "10 partitions, ten times the keys", partitions: 10, keys: 1_000_000, ..GROWN },
];

pub(super) fn measure(bench: &Bench) -> anyhow::Result<()> {
    for (guarantee, title) in [(EXACTLY_ONCE, "exactly once"), ("at_least_once", "at least once")] {
        for case in CASES {
            let name = format!("streams/{}, {title}", case.name);
            with_input(bench, &name, case, |mut input| {
                bench.compare(Plan::new(&name, PEER), |side| Ok(input.run(side, guarantee)?.throughput()));
            })?;
        }
    }
    Ok(())
}

pub(super) fn measure_growth(bench: &Bench) -> anyhow::Result<()> {
    GROWTH.iter().try_for_each(|case| {
        let name = format!("growth/Streams count, {}", case.name);
        with_input(bench, &name, case, |mut input| {
            bench.measure(&name, || Ok(input.run(Side::Tidemill, EXACTLY_ONCE)?.unit_cost()))
        })
    })
}

/// The topics of a case on a broker.
struct CaseTopics<'a> {
    bench: &'a Bench,
    case: &'a StreamsCase,
    broker: &'a Peer,
    state: &'a Path,
    runs: usize,
    agreement: Agreement,
}

fn with_input(
    bench: &Bench,
    name: &str,
    case: &StreamsCase,
    act: impl FnOnce(CaseTopics<'_>),
) -> anyhow::Result<()> {
    if !bench.wants(name) {
        return Ok(());
    }
    bench.with_broker(|broker, state| {
        let address = broker.address();
        let records = bench.settings.records(case.records);
        let partitions = case.partitions;
        for topic in case.topics {
            create_topic(broker, topic, partitions)?;
            bench.programs.generate(
                Load { records, partitions, record_bytes: RECORD_BYTES, ..Load::new(&address, topic) },
                case.keys,
            )?;
        }
        act(CaseTopics { bench, case, broker, state, runs: 0, agreement: Agreement::default() });
        Ok(())
    })
}

impl CaseTopics<'_> {
    /// Runs a new application, and verifies its output.
    fn run(&mut self, side: Side, guarantee: &str) -> anyhow::Result<Ran> {
        self.runs += 1;
        let id = format!("run-{}", self.runs);
        let address = &self.broker.address();
        let case = self.case;
        create_topic(self.broker, OUTPUT, case.partitions)?;
        let records = self.bench.settings.records(case.records) * case.topics.len() as u64;
        let job = Job {
            name: case.application,
            address,
            id: &id,
            state: &self.state.join(&id),
            records,
            guarantee,
            settings: if guarantee == EXACTLY_ONCE || case.needs_commits {
                &[TWO_THREADS, LONG_TRANSACTIONS]
            } else {
                &[TWO_THREADS]
            },
        };
        let ran = self.bench.programs.application(side, job)?;
        self.agreement.check(outcome::read(address, OUTPUT, case.is_table, outcome::BYTES)?)?;
        delete_topic(self.broker, OUTPUT).map(|()| ran)
    }
}
