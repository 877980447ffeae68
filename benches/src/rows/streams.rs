//! Compares Tidemill Streams with Kafka Streams: the same applications, data and broker, with one thread
//! each.

use std::path::Path;

use crate::bench::{Bench, create_topic};
use crate::clients::{Job, Load, Ran};
use crate::peers::{Durability, Peer, Side};
use crate::targets::{self, Limit};

pub(super) const GROUP: &str = "streams";
pub(super) const RECORD_BYTES: usize = 100;
const GUARANTEES: [(&str, &str); 2] =
    [("at_least_once", "at least once"), ("exactly_once_v2", "exactly once")];

/// One application: row name, name in both programs, input topics, keys, records per topic and target.
struct Case(&'static str, &'static str, &'static [&'static str], u64, u64, Limit);

const BOTH: &[&str] = &["left", "right"];
const LEFT: &[&str] = &["left"];

const CASES: &[Case] = &[
    Case("filter and map", "filter-map", LEFT, 1_000, 6_000_000, targets::STATELESS),
    Case("count, 1,000 keys", "count", LEFT, 1_000, 6_000_000, targets::STATEFUL),
    Case("count, 1,000,000 keys", "count", LEFT, 1_000_000, 3_000_000, targets::STATEFUL),
    Case("hopping-window count", "windowed-count", LEFT, 1_000, 2_000_000, targets::STATEFUL),
    Case("stream-stream join within 10 s", "stream-join", BOTH, 10_000, 500_000, targets::STATEFUL),
    Case("table-table join", "table-join", BOTH, 100_000, 1_000_000, targets::STATEFUL),
    Case("foreign-key join", "foreign-key-join", BOTH, 100_000, 300_000, targets::STATEFUL),
];

pub(super) fn measure(bench: &mut Bench) -> anyhow::Result<()> {
    for case in CASES {
        for guarantee in GUARANTEES {
            for (broker, place) in [(Side::Tidemill, ""), (Side::Kafka, ", on Kafka's broker")] {
                let name = format!("{}, {}{place}", case.0, guarantee.1);
                if bench.wants(GROUP, &name)
                    && let Err(error) = compare(bench, broker, case, (&name, guarantee.0))
                {
                    bench.failed(&format!("{GROUP}/{name}"), &error);
                }
            }
        }
    }
    Ok(())
}

/// Runs `act` with a new broker and a directory for application state.
pub(super) fn with_broker<T>(
    bench: &Bench,
    broker: Side,
    act: impl FnOnce(&Peer, &Path) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let dir = bench.folder(GROUP);
    let peer = Peer::create_started(broker, Durability::PageCache, dir.join("broker"))?;
    let outcome = act(&peer, &dir.join("state"));
    drop(peer);
    std::fs::remove_dir_all(dir)?;
    outcome
}

fn compare(
    bench: &mut Bench,
    broker: Side,
    case: &Case,
    (name, guarantee): (&str, &str),
) -> anyhow::Result<()> {
    let Case(_, application, topics, keys, records, limit) = *case;
    let records = bench.settings.records(records);
    let mut runs: [Vec<Ran>; 2] = [Vec::new(), Vec::new()];
    // The broker has little effect on the application, so one round on Kafka is enough.
    let rounds = if broker == Side::Kafka { 1 } else { bench.settings.application_runs() };
    with_broker(bench, broker, |peer, state| {
        create_topic(peer, "out", 1)?;
        for topic in topics {
            create_topic(peer, topic, 1)?;
            let address = peer.address();
            let load = Load { records, record_bytes: RECORD_BYTES, ..Load::new(&address, topic) };
            bench.programs.generate(load, keys)?;
        }
        for round in 0..rounds {
            for (side, runs) in Side::BOTH.into_iter().zip(&mut runs) {
                let id = format!("{}-{round}", side.name());
                let job = Job {
                    name: application,
                    address: &peer.address(),
                    id: &id,
                    state: &state.join(&id),
                    records: records * topics.len() as u64,
                    guarantee,
                    settings: &[],
                };
                runs.push(bench.programs.application(side, job)?);
            }
        }
        Ok(())
    })?;
    bench.application(GROUP, name, &runs, Some(limit));
    Ok(())
}
