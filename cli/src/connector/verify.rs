//! `tidemill connector verify`: starts a comparison on the worker, follows its progress and prints the differences.

use std::io::IsTerminal;
use std::time::Duration;

use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tidemill_http::path_segment;

use super::worker::WorkerClient;
use crate::arguments::{Output, OutputFormat};
use crate::output::{self, Row};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Without a terminal, progress is printed after this many polls.
const LOGGED_POLLS: u32 = 20;

#[derive(Debug, Args)]
pub(super) struct Verify {
    /// Connector name
    name: String,
    /// Have the connector correct the tables that differ or that its status reports, then compare them again
    #[arg(long)]
    repair: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    worker: WorkerClient,
}

#[derive(Debug, Deserialize)]
struct Report {
    state: String,
    step: String,
    read: u64,
    total_tables: usize,
    tables: Vec<TableRow>,
    error: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
struct TableRow {
    table: String,
    topics: Vec<String>,
    rows: u64,
    differing: u64,
    keys: Vec<DifferingKey>,
    changed: u64,
    skipped: Option<String>,
    remaining: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
struct DifferingKey {
    key: String,
    difference: String,
}

impl TableRow {
    fn is_wrong(&self) -> bool {
        self.remaining.unwrap_or(self.differing) > 0
    }

    /// Returns a line for each listed key.
    fn key_lines(&self) -> String {
        let table = output::printable(&self.table);
        let line = |key: &DifferingKey| {
            let difference = match key.difference.as_str() {
                "only_in_topic" => "only in the topic",
                "only_in_table" => "only in the table",
                _ => "values differ",
            };
            format!("{table}: {}: {difference}\n", output::printable(&key.key))
        };
        let mut lines: String = self.keys.iter().map(line).collect();
        let unlisted = self.differing - self.keys.len() as u64;
        if unlisted > 0 {
            lines.push_str(&format!("{table}: and {} more\n", output::thousands(unlisted)));
        }
        lines
    }
}

impl Row for TableRow {
    const TITLES: &'static [&'static str] = &["TABLE", "TOPIC", "ROWS", "DIFFERING", "RESULT"];

    fn cells(&self) -> Vec<String> {
        let mut result = match (&self.skipped, self.remaining) {
            (Some(reason), _) => format!("not compared: {reason}"),
            (_, Some(0)) => "repaired".to_owned(),
            (_, Some(remaining)) => format!("{} after the repair", output::counted(remaining, "difference")),
            _ if self.differing > 0 => "differs".to_owned(),
            _ => "equal".to_owned(),
        };
        if self.changed > 0 {
            result.push_str(&format!(" ({} written meanwhile)", output::counted(self.changed, "key")));
        }
        let counts = [self.rows, self.differing].map(output::thousands);
        [output::printable(&self.table), self.topics.join(",")]
            .into_iter()
            .chain(counts)
            .chain([result])
            .collect()
    }
}

pub(super) fn run(arguments: &Verify) -> anyhow::Result<()> {
    let Verify { name, repair, output: Output { format }, worker } = arguments;
    let path = format!("/connectors/{}/verification", path_segment(name));
    worker.request("POST", &path, Some(&json!({ "repair": repair })))?;
    let report = follow(worker, &path)?;
    output::print(&report.tables, *format)?;
    if *format == OutputFormat::Table {
        output::write(&report.tables.iter().map(TableRow::key_lines).collect::<String>())?;
    }
    if let Some(error) = report.error {
        anyhow::bail!("cannot verify {name}: {error}");
    }
    let wrong =
        output::counted(report.tables.iter().filter(|table| table.is_wrong()).count() as u64, "table");
    let next =
        if *repair { "the connector's status may have the cause" } else { "add --repair to correct them" };
    anyhow::ensure!(!report.tables.iter().any(TableRow::is_wrong), "found differences in {wrong}; {next}");
    Ok(())
}

/// Prints the progress of a verification to standard error, and returns its final report.
fn follow(worker: &WorkerClient, path: &str) -> anyhow::Result<Report> {
    let is_terminal = std::io::stderr().is_terminal();
    let mut polls = 0;
    loop {
        let report: Report = serde_json::from_value(worker.request("GET", path, None)?)?;
        let is_running = report.state == "RUNNING";
        let read =
            if report.read > 0 { format!(": {}", output::thousands(report.read)) } else { String::new() };
        let line = format!(
            "[{}/{}] {}{read}",
            report.tables.len(),
            report.total_tables,
            output::printable(&report.step)
        );
        if is_terminal {
            eprint!("\r\x1b[K{}", if is_running { &line } else { "" });
        } else if is_running && polls % LOGGED_POLLS == 1 {
            eprintln!("{line}");
        }
        if !is_running {
            return Ok(report);
        }
        polls += 1;
        std::thread::sleep(POLL_INTERVAL);
    }
}
