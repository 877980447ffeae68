//! `tidemill demo`: a connector reads real flight data into the broker, a topology and a SQL view each aggregate it, and
//! both results are compared with a batch computation over the same file.
//!
//! * `flights_file`: reads the input;
//! * `servers`: starts the broker, the Connect worker, the SQL server and the topology;
//! * `pipeline`: creates the view and the connector, and follows their progress;
//! * `results`: the latest result of each window;
//! * `screen`: the progress display;
//! * `batch`: the reference computation.

mod batch;
mod flights_file;
mod pipeline;
mod results;
mod screen;
mod servers;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use tidemill_console::Console;

use self::batch::Window;
use self::servers::Servers;
use crate::interrupt::Interrupt;
use crate::output::{self, counted};

/// A query to try on the view.
const EXAMPLE_QUERY: &str = "SELECT * FROM departures ORDER BY delay_minutes DESC LIMIT 5;";
/// The interval between checks for a signal while the user explores.
const SIGNAL_POLL: Duration = Duration::from_millis(100);
/// Maximum number of differences that are printed for each aggregation.
const MAX_PRINTED_DIFFERENCES: usize = 20;

/// Arguments of `tidemill demo`.
#[derive(Debug, Args)]
pub(crate) struct DemoArguments {
    /// Flight data in the format of nycflights13's flights.csv, plain or gzip [default: January 2013, built
    /// in]
    #[arg(long, value_name = "FILE")]
    data: Option<PathBuf>,
    /// Keep the servers running afterwards, with the web console, until Ctrl-C
    #[arg(long)]
    explore: bool,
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
    let servers = Servers::start()?;
    let results = pipeline::run(&flights, &servers, &interrupt)?;

    let mut differing_windows = BTreeSet::new();
    for (source, results) in [("topology", &results.topology), ("view", &results.view)] {
        let differences = batch::differences(source, &expected, results.windows());
        report(source, results.windows().len(), &differences)?;
        differing_windows.extend(differences.into_keys());
    }
    let verdict = format!(
        "verified: {}, {}, {}\n",
        counted(flights.len() as u64, "flight"),
        counted(expected.len() as u64, "window"),
        counted(differing_windows.len() as u64, "difference")
    );

    if arguments.explore {
        let console = servers.start_console()?;
        output::write(&format!("\n{}\n{verdict}", addresses(&servers, &console)))?;
        while !interrupt.is_set() {
            std::thread::sleep(SIGNAL_POLL);
        }
        drop(console);
        servers.shutdown()?;
    } else {
        servers.shutdown()?;
        output::write(&format!("\n{}\n{verdict}", explore_hint(arguments)))?;
    }
    Ok(if differing_windows.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn report(source: &str, windows: usize, differences: &BTreeMap<Window, String>) -> anyhow::Result<()> {
    for (window, difference) in differences.iter().take(MAX_PRINTED_DIFFERENCES) {
        eprintln!("{window}: {difference}");
    }
    if differences.len() > MAX_PRINTED_DIFFERENCES {
        eprintln!("and {} more", differences.len() - MAX_PRINTED_DIFFERENCES);
    }
    output::write(&format!(
        "The {source} has {}, with {} from the batch computation.\n",
        counted(windows as u64, "window"),
        counted(differences.len() as u64, "difference")
    ))
}

fn explore_hint(arguments: &DemoArguments) -> String {
    let program = std::env::args_os().next().unwrap_or_else(|| "tidemill".into());
    let data = arguments.data.as_ref().map(|path| format!(" --data {}", shell_word(path.as_os_str())));
    format!(
        "To explore the pipeline and query the view in the web console, keep the servers running:\n  \
         {} demo{} --explore\n",
        shell_word(&program),
        data.unwrap_or_default()
    )
}

/// Quotes a path for a shell, unless it needs no quotes.
fn shell_word(path: &OsStr) -> String {
    let path = path.to_string_lossy();
    if path.chars().all(|character| character.is_alphanumeric() || "/._-".contains(character)) {
        return path.into_owned();
    }
    format!("'{}'", path.replace('\'', r"'\''"))
}

fn addresses(servers: &Servers, console: &Console) -> String {
    let psql = servers
        .sql
        .postgres_address()
        .map(|address| format!("The same query works in: psql -h {} -p {}\n", address.ip(), address.port()));
    format!(
        "The console is at {}\nIt shows the pipeline and the records of each topic. Try this in its SQL editor:\n  \
         {EXAMPLE_QUERY}\n{}The SQL shell is: tidemill sql --server {}\nThe Connect worker is at {}\n\
         Ctrl-C stops the servers and deletes their data.\n",
        console.url(),
        psql.unwrap_or_default(),
        servers.sql.url(),
        servers.worker.url()
    )
}
