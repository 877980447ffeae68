//! `tidemill demo`: streams real flight data through the broker, the clients and a windowed aggregation, then
//! checks the results against a batch computation over the same file.
//!
//! * `flights_file`: reads the input;
//! * `pipeline`: runs the broker, producer, topology and consumer;
//! * `results`: the latest result of each window;
//! * `screen`: the progress display;
//! * `batch`: the reference computation.

mod batch;
mod flights_file;
mod pipeline;
mod results;
mod screen;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;

use crate::interrupt::Interrupt;
use crate::output::{self, counted};

/// Maximum number of differences that are printed.
const MAX_PRINTED_DIFFERENCES: usize = 20;

/// Arguments of `tidemill demo`.
#[derive(Debug, Args)]
pub(crate) struct DemoArguments {
    /// Flight data in the format of nycflights13's flights.csv, plain or gzip [default: January 2013, built
    /// in]
    #[arg(long, value_name = "FILE")]
    data: Option<PathBuf>,
    /// Corrupt one expected window, to test that differences are detected
    #[arg(long, hide = true)]
    plant_difference: bool,
}

pub(crate) fn run(arguments: &DemoArguments) -> anyhow::Result<ExitCode> {
    let interrupt = Interrupt::watch()?;
    let flights = flights_file::read(arguments.data.as_deref())?;
    let mut expected = batch::compute(&flights);
    if arguments.plant_difference
        && let Some(mut first) = expected.first_entry()
    {
        first.get_mut().total_delay += 1;
    }
    let results = pipeline::run(&flights, &interrupt)?;
    let differences = batch::differences(&expected, results.windows());
    for difference in differences.iter().take(MAX_PRINTED_DIFFERENCES) {
        eprintln!("{difference}");
    }
    if let Some(more) = differences.len().checked_sub(MAX_PRINTED_DIFFERENCES).filter(|more| *more > 0) {
        eprintln!("and {more} more");
    }
    output::write(&format!(
        "verified: {}, {}, {}\n",
        counted(flights.len() as u64, "flight"),
        counted(expected.len() as u64, "window"),
        counted(differences.len() as u64, "difference")
    ))?;
    Ok(if differences.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
