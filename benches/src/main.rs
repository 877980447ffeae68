//! Measures Tidemill beside Kafka, Kafka Streams, Kafka Connect and Flink in one run. `docs/performance.md` has the method.
//!
//! ```text
//! tidemill-benches run PERFORMANCE LIBRDKAFKA KAFKA_STREAMS               measures the rows, and prints the report
//! tidemill-benches produce|consume BOOTSTRAP TOPIC RECORDS SIZE ACKS      one workload of the native client
//! tidemill-benches drain BOOTSTRAP TOPIC RECORDS PASSES                   reads partition 0 and discards it
//! tidemill-benches generate BOOTSTRAP TOPIC RECORDS SIZE KEYS PARTITIONS  input for the applications
//! tidemill-benches application NAME BOOTSTRAP ID STATE_DIR RECORDS GUARANTEE [KEY=VALUE]
//! ```
//!
//! `rows` defines the benchmarks, `bench` runs them, `outcome` verifies their output, `figures` summarises the runs, and
//! `report` and `chart` present them. `peers`, `cluster`, `workers`, `sql_server`, `flink` and `database` start the systems, with
//! the settings in `tuning`. `clients`, `workload`, `applications` and `nexmark` generate load, `silence` measures output gaps
//! during a rebalance, and `loopback` the kernel's `sendfile`. Each workload, broker, worker and server is a separate process,
//! so that its CPU time and memory can be measured.

mod applications;
mod bench;
mod chart;
mod clients;
mod clock;
mod cluster;
mod database;
mod figures;
mod flink;
mod loopback;
mod nexmark;
mod outcome;
mod peers;
mod process;
mod report;
mod rest;
mod rows;
mod silence;
mod sql_server;
mod topics;
mod tuning;
mod wire;
mod workers;
mod workload;

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
// The allocator that the guide recommends for Tidemill Streams applications.
use mimalloc as _;

use crate::bench::{Bench, Settings};
use crate::clients::{Job, Programs, Ran};

const USAGE: &str = "usage: tidemill-benches run PERFORMANCE LIBRDKAFKA KAFKA_STREAMS";

fn main() -> anyhow::Result<ExitCode> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments.as_slice() {
        ["run", programs @ ..] => return run(programs),
        [kind @ ("produce" | "consume"), bootstrap, topic, records, size, acks] => {
            let workload = workload::Workload {
                bootstrap: (*bootstrap).to_owned(),
                topic: (*topic).to_owned(),
                records: records.parse().context("RECORDS is a number")?,
                size_bytes: size.parse().context("SIZE is a number")?,
                acks: (*acks).to_owned(),
            };
            print(if *kind == "produce" {
                workload::produce(&workload)
            } else {
                workload::consume(&workload)
            }?)?;
        }
        ["drain", bootstrap, topic, records, passes] => {
            let records = records.parse()?;
            let passes = passes.parse()?;
            print(workload::timed(|| Ok(wire::drain(bootstrap, topic, records, passes)?.records))?)?;
        }
        ["generate", bootstrap, topic, records, size, keys, partitions] => {
            let input = workload::GeneratedInput {
                records: records.parse()?,
                size_bytes: size.parse()?,
                keys: keys.parse()?,
                partitions: partitions.parse()?,
            };
            print(workload::generate(bootstrap, topic, input)?)?;
        }
        ["application", name, address, id, state, records, guarantee, settings @ ..] => {
            let state = Path::new(state);
            let records = records.parse().context("RECORDS is a number")?;
            print(applications::run(Job { name, address, id, state, records, guarantee, settings })?)?;
            // Exit without a clean shutdown, as in a crash.
            std::process::exit(0);
        }
        _ => bail!(USAGE),
    }
    Ok(ExitCode::SUCCESS)
}

fn print(ran: Ran) -> anyhow::Result<()> {
    println!("{}", serde_json::to_string(&ran)?);
    Ok(())
}

/// Measures the rows, and fails if one of them cannot be measured or has a wrong output.
fn run(programs: &[&str]) -> anyhow::Result<ExitCode> {
    let [performance, librdkafka, kafka_streams] = programs else { bail!(USAGE) };
    // mimalloc has disabled transparent huge pages for this process, and the peers would inherit that.
    rustix::thread::disable_transparent_huge_pages(false)?;
    let scratch = tempfile::tempdir()?;
    let programs = Programs {
        performance: performance.into(),
        librdkafka: librdkafka.into(),
        native: std::env::current_exe()?,
        kafka_streams: (*kafka_streams).to_owned(),
        scratch: scratch.path().to_owned(),
    };
    let bench = Bench::new(Settings::from_environment()?, programs)?;
    let begun = clock::now();
    rows::GROUPS.iter().for_each(|(group, measure)| bench.note(group, measure(&bench)));
    let text = report::text(&bench.rows(), bench.settings.runs, begun.elapsed().as_secs().div_ceil(60));
    println!("{text}");
    if !bench.failures().is_empty() {
        eprintln!("bench: failed: {}", bench.failures().join("; "));
        return Ok(ExitCode::FAILURE);
    }
    ensure!(!bench.rows().is_empty(), "BENCH_ROWS matches no row");
    if bench.settings.is_standard() {
        report::publish(&bench.rows(), &text)?;
    }
    Ok(ExitCode::SUCCESS)
}
