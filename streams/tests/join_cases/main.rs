//! Checks joins record by record against the expectations of Apache Kafka's integration tests: `make
//! conformance-cases`.
//!
//! The file in `TIDEMILL_JOIN_CASES` contains named inputs and, for each case, the expected output after each
//! input (`case`). A case is named after Kafka's test, which determines its topology (`joins`). Each case
//! runs on the test `driver` and on a `broker`, with both emission modes. It also runs with all inputs
//! queued, where the run size (records processed together) must not affect the output.

#![expect(clippy::unwrap_used, reason = "a test must fail if its setup fails")]

mod broker;
mod case;
#[expect(dead_code, reason = "other tests use the rest")]
#[path = "../streams/cluster.rs"]
mod cluster;
mod driver;
mod joins;

use std::process::ExitCode;

use tidemill_streams::{Emission, RunSize, StreamsBuilder, Topology};

use case::{Case, Row};

const FILE_VARIABLE: &str = "TIDEMILL_JOIN_CASES";
/// The default, next to the repository.
const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../shared/conformance/streams-joins/joins.json");
const RUN_SIZES: [RunSize; 4] =
    [RunSize::AtMost(usize::MAX), RunSize::Random(1), RunSize::Random(2), RunSize::Random(3)];

type Error = Box<dyn std::error::Error>;

fn main() -> Result<ExitCode, Error> {
    let path = std::env::var(FILE_VARIABLE).unwrap_or_else(|_| FILE.to_owned());
    let cases = case::read(&path)?;
    let mut run = 0;
    let mut failed = 0;
    for case in &cases {
        for emission in [Emission::EveryUpdate, Emission::Coalesced] {
            let ways = [
                ("on the test driver", on_driver(case, emission)),
                ("on a broker", on_broker(case, emission)),
                ("queued", queued(case, emission)),
            ];
            for (way, outcome) in ways {
                run += 1;
                if let Err(difference) = outcome {
                    println!("{}, {emission:?}, {way}: {difference}", case.name);
                    failed += 1;
                }
            }
        }
    }
    println!("joins: {} cases, {run} run, {failed} failed", cases.len());
    Ok(if run > 0 && failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn topology(case: &Case) -> Result<Topology, Error> {
    let builder = StreamsBuilder::new();
    joins::add(&case.name, &builder)?;
    Ok(builder.build()?)
}

fn on_driver(case: &Case, emission: Emission) -> Result<(), Error> {
    let emitted = driver::one_by_one(&topology(case)?, case, emission)?;
    compare(case, emission, &emitted, &case.expected)
}

fn on_broker(case: &Case, emission: Emission) -> Result<(), Error> {
    let emitted = broker::one_by_one(&topology(case)?, case, emission);
    compare(case, emission, &[emitted], &[case.expected.concat()])
}

/// Compares the output after each input, or after all of them.
fn compare(
    case: &Case,
    emission: Emission,
    emitted: &[Vec<Row>],
    expected: &[Vec<Row>],
) -> Result<(), Error> {
    // With caching, Kafka's tests check only the last update of a table.
    let is_cached = emission == Emission::Coalesced && case.name.starts_with("TableTable");
    if is_cached {
        let emitted = emitted.concat();
        let expected = expected.concat();
        return equal("the last update", &emitted.last(), &expected.last());
    }
    emitted
        .iter()
        .zip(expected)
        .enumerate()
        .try_for_each(|(number, (emitted, expected))| equal(&format!("output {number}"), emitted, expected))
}

/// Queues the inputs of each topic and checks that every run size gives the same output as single records.
fn queued(case: &Case, emission: Emission) -> Result<(), Error> {
    let topology = topology(case)?;
    let expected = driver::queued(&topology, case, emission, RunSize::AtMost(1))?;
    RUN_SIZES.into_iter().try_for_each(|run_size| {
        let emitted = driver::queued(&topology, case, emission, run_size)?;
        equal(&format!("{run_size:?}"), &emitted, &expected)
    })
}

fn equal<T: std::fmt::Debug + PartialEq>(what: &str, emitted: &T, expected: &T) -> Result<(), Error> {
    if emitted == expected {
        return Ok(());
    }
    Err(format!("{what} is {emitted:?}, expected {expected:?}").into())
}
