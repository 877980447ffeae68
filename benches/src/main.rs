//! Benchmarks Tidemill against Apache Kafka in one run, with the same broker-neutral clients.
//!
//! ```text
//! tidemill-benches run PERFORMANCE LIBRDKAFKA KAFKA_STREAMS RESULTS   all rows; writes the report, checks the targets
//! tidemill-benches produce|consume BOOTSTRAP TOPIC RECORDS SIZE ACKS     one workload of the native client
//! tidemill-benches drain BOOTSTRAP TOPIC RECORDS PASSES  reads partition 0 and throws it away
//! tidemill-benches sendfile FILE SEND_BUFFER PACE RECEIVE_BUFFER         the kernel baseline
//! tidemill-benches generate BOOTSTRAP TOPIC RECORDS SIZE KEYS PARTITIONS input for the applications
//! tidemill-benches application NAME BOOTSTRAP ID STATE_DIR RECORDS GUARANTEE [KEY=VALUE]
//! ```
//!
//! `rows` defines the benchmarks, `bench` runs them, `measure` summarises the runs, `targets` sets the
//! thresholds and `report` writes the results. `peers`, `cluster`, `workers`, `sql_server` and `database` start the
//! brokers, Connect workers, SQL server and external systems. `clients`, `workload`, `applications` and
//! `nexmark` generate load, and `silence` measures output gaps during a rebalance. Each workload, broker,
//! worker and server is a separate process, so that its CPU time and memory can be measured.

mod applications;
mod bench;
mod clients;
mod clock;
mod cluster;
mod database;
mod loopback;
mod measure;
mod nexmark;
mod peers;
mod process;
mod report;
mod rest;
mod rows;
mod silence;
mod sql_server;
mod targets;
mod wire;
mod workers;
mod workload;

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, bail};
// The allocator that the guide recommends for Tidemill Streams applications.
use mimalloc as _;

use crate::bench::{Bench, Settings, progress};
use crate::clients::{Job, Programs, Ran};

const USAGE: &str = "usage: tidemill-benches run PERFORMANCE LIBRDKAFKA KAFKA_STREAMS RESULTS";

fn main() -> anyhow::Result<ExitCode> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments.as_slice() {
        ["run", programs @ .., results] => return run(programs, Path::new(results)),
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
            let (records, passes) = (records.parse()?, passes.parse()?);
            print(workload::timed(|| Ok(wire::drain(bootstrap, topic, records, passes)?.records))?)?;
        }
        ["sendfile", file, send_buffer, pace, receive_buffer] => {
            let reader =
                loopback::Reader { pace: pace.parse()?, receive_buffer_bytes: receive_buffer.parse()? };
            let send_buffer = send_buffer.parse()?;
            print(workload::timed_thread(|| loopback::send(Path::new(file), send_buffer, reader))?)?;
        }
        ["generate", bootstrap, topic, records, size, keys, partitions] => {
            let numbers = [size.parse()?, keys.parse()?, partitions.parse()?];
            print(workload::generate(bootstrap, topic, records.parse()?, numbers)?)?;
        }
        ["application", name, address, id, state, records, guarantee, settings @ ..] => {
            let (state, records) = (Path::new(state), records.parse().context("RECORDS is a number")?);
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

/// Measures all rows and fails if a target is missed. A failed measurement, such as a missing peer, counts as
/// a miss.
fn run(programs: &[&str], results: &Path) -> anyhow::Result<ExitCode> {
    let [performance, librdkafka, kafka_streams] = programs else { bail!(USAGE) };
    let scratch = tempfile::tempdir()?;
    let programs = Programs {
        performance: performance.into(),
        librdkafka: librdkafka.into(),
        native: std::env::current_exe()?,
        kafka_streams: (*kafka_streams).to_owned(),
        scratch: scratch.path().to_owned(),
    };
    let mut bench = Bench::new(Settings::from_environment()?, programs)?;
    for (group, measure) in rows::GROUPS {
        let begun = clock::now();
        if let Err(error) = measure(&mut bench) {
            bench.failed(group, &error);
        }
        progress(&format!("{group}: {:.0} s", begun.elapsed().as_secs_f64()));
    }
    report::write(&bench, results)?;
    println!("{}", std::fs::read_to_string(results)?);
    println!("{}", report::verdict(bench.targets.iter()));
    let is_met = |target: &targets::Target| target.is_met() || !target.limit.decides;
    Ok(if bench.targets.iter().all(is_met) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Parses `KEY=VALUE` pairs.
pub(crate) fn parsed<'a>(properties: &[&'a str]) -> anyhow::Result<Vec<(&'a str, &'a str)>> {
    let pair =
        |property: &&'a str| property.split_once('=').with_context(|| format!("{property} is not KEY=VALUE"));
    properties.iter().map(pair).collect()
}
