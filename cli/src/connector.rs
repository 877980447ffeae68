//! `tidemill connector`: the connectors of a worker, ours or one of Kafka Connect.
//!
//! * `worker`: requests to its REST API;
//! * `definition`: connectors as files have them;
//! * `status`: what connectors and tasks are doing.

mod definition;
mod status;
mod worker;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tidemill_http::path_segment;

use self::definition::{Change, Config, Definition};
use self::worker::Worker;
use crate::arguments::Output;
use crate::output::{self, Row};

/// Arguments of `tidemill connector`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct ConnectorArguments {
    #[command(subcommand)]
    command: ConnectorCommand,
}

#[derive(Debug, Subcommand)]
enum ConnectorCommand {
    /// List connectors with their state
    List(List),
    /// Show what a connector and its tasks are doing, with the cause of what failed
    Status(Shown),
    /// Check configurations against the systems that they name, without changing anything
    Validate(Files),
    /// Show the first records of a connector, as its topics or its sink would get them, without writing anything
    Preview(Preview),
    /// Create the connectors of files, or change those that are there
    Apply(Files),
    /// Show what `apply` would change
    Diff(Files),
    /// Pause connectors; their tasks stay loaded
    Pause(Named),
    /// Resume paused or stopped connectors
    Resume(Named),
    /// Stop connectors and end their tasks
    Stop(Named),
    /// Restart connectors and all their tasks
    Restart(Named),
    /// Delete connectors
    Delete(Named),
    /// Show the offsets of a connector
    Offsets(Shown),
}

#[derive(Debug, Args)]
struct List {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    worker: Worker,
}

#[derive(Debug, Args)]
struct Shown {
    /// Its name
    name: String,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    worker: Worker,
}

#[derive(Debug, Args)]
struct Named {
    /// Their names
    #[arg(required = true)]
    names: Vec<String>,
    #[command(flatten)]
    worker: Worker,
}

#[derive(Debug, Args)]
struct Files {
    /// JSON as Kafka Connect's REST API takes it, or properties; each with the name of its connector
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    worker: Worker,
}

#[derive(Debug, Args)]
struct Preview {
    /// A connector as for `apply`
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// How many records to show at most
    #[arg(long, default_value_t = 10, value_name = "NUMBER")]
    limit: usize,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    worker: Worker,
}

pub(crate) fn run(arguments: &ConnectorArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        ConnectorCommand::List(arguments) => status::list(&arguments.worker, arguments.output.format),
        ConnectorCommand::Status(Shown { name, output, worker }) => status::show(worker, name, output.format),
        ConnectorCommand::Validate(arguments) => validate(arguments),
        ConnectorCommand::Preview(arguments) => preview(arguments),
        ConnectorCommand::Apply(arguments) => apply(arguments),
        ConnectorCommand::Diff(arguments) => diff(arguments),
        ConnectorCommand::Pause(arguments) => each(arguments, "PUT", "/pause", "paused"),
        ConnectorCommand::Resume(arguments) => each(arguments, "PUT", "/resume", "resumed"),
        ConnectorCommand::Stop(arguments) => each(arguments, "PUT", "/stop", "stopped"),
        ConnectorCommand::Restart(arguments) => {
            each(arguments, "POST", "/restart?includeTasks=true", "restarted")
        }
        ConnectorCommand::Delete(arguments) => delete(arguments),
        ConnectorCommand::Offsets(arguments) => offsets(arguments),
    }?;
    Ok(ExitCode::SUCCESS)
}

/// Asks the same of several connectors; what fails for one does not keep the others from it.
fn each(arguments: &Named, method: &str, path: &str, done: &str) -> anyhow::Result<()> {
    let mut failed = Vec::new();
    for name in &arguments.names {
        match arguments.worker.ask(method, &format!("/connectors/{}{path}", path_segment(name)), None) {
            Ok(_) => output::write(&format!("{done} {name}\n"))?,
            Err(error) => failed.push(format!("{name}: {}", output::sentence(&error))),
        }
    }
    output::all_worked(&failed)
}

fn delete(arguments: &Named) -> anyhow::Result<()> {
    for name in &arguments.names {
        let config = arguments.worker.find(&format!("/connectors/{}/config", path_segment(name)))?;
        if let Some(slot) = config.as_ref().and_then(slot_of) {
            eprintln!(
                "note: the replication slot {slot} of {name} stays, and the database retains WAL for it until its disk is full: run \
                 SELECT pg_drop_replication_slot('{slot}')"
            );
        }
    }
    each(arguments, "DELETE", "", "deleted")
}

/// Returns the replication slot that a connector leaves behind, if it reads changes of Postgres.
fn slot_of(config: &Json) -> Option<&str> {
    let class = config["connector.class"].as_str()?;
    let reads_changes = class.ends_with("PostgresConnector") || class == "PostgresSource";
    let drops_slot =
        config["slot.drop.on.stop"].as_str().is_some_and(|value| value.eq_ignore_ascii_case("true"));
    (reads_changes && !drops_slot).then(|| config["slot.name"].as_str().unwrap_or("debezium"))
}

/// Asks something about a configuration that need not be one of a connector.
fn ask_about(worker: &Worker, config: &Config, question: &str) -> anyhow::Result<Json> {
    let class = config.get("connector.class").context("the configuration has no connector.class")?;
    worker.ask(
        "PUT",
        &format!("/connector-plugins/{}/config/{question}", path_segment(class)),
        Some(&json!(config)),
    )
}

fn validate(arguments: &Files) -> anyhow::Result<()> {
    let mut wrong = 0;
    for Definition { name, config, .. } in definition::read_all(&arguments.files)? {
        let answer = ask_about(&arguments.worker, &config, "validate")?;
        let keys = answer["configs"].as_array().into_iter().flatten().map(|key| &key["value"]);
        let errors = |key: &Json| key["errors"].as_array().cloned().unwrap_or_default();
        let problems: Vec<String> = keys
            .flat_map(|key| errors(key).into_iter().map(|error| (key["name"].clone(), error)))
            .map(|(key, error)| format!("{name}: {}: {}\n", text(&key), output::printable(&text(&error))))
            .collect();
        wrong += problems.len();
        output::write(&if problems.is_empty() { format!("{name}: valid\n") } else { problems.concat() })?;
    }
    anyhow::ensure!(wrong == 0, "{} found", output::counted(wrong as u64, "problem"));
    Ok(())
}

#[derive(Debug, Serialize, Deserialize)]
struct PreviewedRow {
    topic: String,
    key: Json,
    value: Json,
    timestamp: Option<i64>,
    /// Why the record would not arrive.
    error: Option<String>,
}

impl Row for PreviewedRow {
    const TITLES: &'static [&'static str] = &["TOPIC", "KEY", "VALUE"];

    fn cells(&self) -> Vec<String> {
        let value = self.error.clone().unwrap_or_else(|| text(&self.value));
        [self.topic.clone(), text(&self.key), value].map(|cell| output::printable(&cell)).to_vec()
    }
}

fn preview(arguments: &Preview) -> anyhow::Result<()> {
    let Preview { file, limit, output, worker } = arguments;
    for Definition { config, .. } in definition::read_all(std::slice::from_ref(file))? {
        let answer = ask_about(worker, &config, &format!("preview?limit={limit}"))?;
        output::print(&serde_json::from_value::<Vec<PreviewedRow>>(answer)?, output.format)?;
    }
    Ok(())
}

fn apply(arguments: &Files) -> anyhow::Result<()> {
    for definition in definition::read_all(&arguments.files)? {
        let done = match definition.changes(&arguments.worker)? {
            None => definition.create(&arguments.worker).map(|()| "created")?,
            Some(changes) if changes.is_empty() => "unchanged",
            Some(_) => {
                let path = format!("/connectors/{}/config", path_segment(&definition.name));
                arguments.worker.ask("PUT", &path, Some(&json!(definition.config)))?;
                "changed"
            }
        };
        output::write(&format!("{done} {}\n", definition.name))?;
    }
    Ok(())
}

/// Creates the connectors of files on a worker of this process.
pub(crate) fn create(worker: SocketAddr, files: &[PathBuf]) -> anyhow::Result<()> {
    let worker = Worker::at(worker);
    definition::read_all(files)?.iter().try_for_each(|definition| definition.create(&worker))
}

/// Creates a connector on a worker of this process, or changes it.
pub(crate) fn put(worker: SocketAddr, name: &str, config: &Json) -> anyhow::Result<()> {
    Worker::at(worker)
        .ask("PUT", &format!("/connectors/{}/config", path_segment(name)), Some(config))
        .map(drop)
}

fn diff(arguments: &Files) -> anyhow::Result<()> {
    for definition in definition::read_all(&arguments.files)? {
        let name = &definition.name;
        let text = match definition.changes(&arguments.worker)? {
            None => format!("{name}: would be created\n"),
            Some(changes) if changes.is_empty() => format!("{name}: unchanged\n"),
            Some(changes) => {
                let lines: String = changes.iter().map(Change::to_string).collect();
                format!("{name}: would be changed\n{lines}")
            }
        };
        output::write(&text)?;
    }
    Ok(())
}

#[derive(Debug, Serialize)]
struct OffsetRow {
    partition: Json,
    offset: Json,
}

impl Row for OffsetRow {
    const TITLES: &'static [&'static str] = &["PARTITION", "OFFSET"];

    fn cells(&self) -> Vec<String> {
        [&self.partition, &self.offset].map(|json| output::printable(&json.to_string())).to_vec()
    }
}

fn offsets(arguments: &Shown) -> anyhow::Result<()> {
    let path = format!("/connectors/{}/offsets", path_segment(&arguments.name));
    let mut answer = arguments.worker.ask("GET", &path, None)?;
    let offsets = answer["offsets"].as_array_mut().map(std::mem::take).unwrap_or_default().into_iter();
    let row =
        |mut entry: Json| OffsetRow { partition: entry["partition"].take(), offset: entry["offset"].take() };
    output::print(&offsets.map(row).collect::<Vec<_>>(), arguments.output.format)
}

/// A text as it is, anything else as JSON.
fn text(json: &Json) -> String {
    json.as_str().map_or_else(|| json.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_of_postgres_has_a_slot_and_others_have_none() {
        let class = "io.debezium.connector.postgresql.PostgresConnector";
        assert_eq!(slot_of(&json!({ "connector.class": class })), Some("debezium"));
        assert_eq!(slot_of(&json!({ "connector.class": "PostgresSource", "slot.name": "a" })), Some("a"));
        assert_eq!(slot_of(&json!({ "connector.class": "PostgresSink", "slot.name": "a" })), None);
        assert_eq!(slot_of(&json!({ "connector.class": class, "slot.drop.on.stop": "true" })), None);
    }
}
