//! `tidemill connector`: manages connectors through the REST API of a Tidemill or Kafka Connect worker.
//!
//! * `worker`: the REST client;
//! * `definition`: connector configuration files;
//! * `status`: the `list` and `status` subcommands;
//! * `verify`: the `verify` subcommand.

mod definition;
mod status;
mod verify;
mod worker;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tidemill_http::path_segment;

use self::definition::{Config, ConfigChange, Definition};
use self::worker::WorkerClient;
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
    /// Show the state of a connector and its tasks, with the cause of any failure
    Status(Shown),
    /// Validate configurations, including against the external systems, without changing anything
    Validate(Files),
    /// Show the first records that a connector would write, without writing them
    Preview(Preview),
    /// Create or update connectors from configuration files
    Apply(Files),
    /// Show what `apply` would change
    Diff(Files),
    /// Pause connectors; their tasks stay loaded
    Pause(Named),
    /// Resume paused or stopped connectors
    Resume(Named),
    /// Stop connectors and shut down their tasks
    Stop(Named),
    /// Restart connectors and all their tasks
    Restart(Named),
    /// Delete connectors
    Delete(Named),
    /// Show the offsets of a connector
    Offsets(Shown),
    /// Compare a source's tables with its topics, or a sink's topics with its targets, while it runs
    Verify(verify::Verify),
}

#[derive(Debug, Args)]
struct List {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    worker: WorkerClient,
}

#[derive(Debug, Args)]
struct Shown {
    /// Connector name
    name: String,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    worker: WorkerClient,
}

#[derive(Debug, Args)]
struct Named {
    /// Connector names
    #[arg(required = true)]
    names: Vec<String>,
    #[command(flatten)]
    worker: WorkerClient,
}

#[derive(Debug, Args)]
struct Files {
    /// Connector configuration files, as JSON (the REST API's format) or properties; each must set the
    /// connector name
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    worker: WorkerClient,
}

#[derive(Debug, Args)]
struct Preview {
    /// Connector configuration file, as for `apply`
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Maximum number of records to show
    #[arg(long, default_value_t = 10, value_name = "NUMBER")]
    limit: usize,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    worker: WorkerClient,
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
        ConnectorCommand::Verify(arguments) => verify::run(arguments),
    }?;
    Ok(ExitCode::SUCCESS)
}

/// Sends the same request for each connector, and continues after a failure.
fn each(arguments: &Named, method: &str, path: &str, done: &str) -> anyhow::Result<()> {
    let mut failed = Vec::new();
    for name in &arguments.names {
        match arguments.worker.request(method, &format!("/connectors/{}{path}", path_segment(name)), None) {
            Ok(_) => output::write(&format!("{done} {name}\n"))?,
            Err(error) => failed.push(format!("{name}: {}", output::error_line(&error))),
        }
    }
    output::ensure_no_failures(&failed)
}

fn delete(arguments: &Named) -> anyhow::Result<()> {
    for name in &arguments.names {
        let config = arguments.worker.find(&format!("/connectors/{}/config", path_segment(name)))?;
        if let Some(slot) = config.as_ref().and_then(slot_of) {
            eprintln!(
                "note: deleting {name} does not drop its replication slot {slot}, which retains WAL until \
                 the database's disk is full; to drop it, run SELECT pg_drop_replication_slot('{slot}'). \
                 Its publication remains too"
            );
        }
    }
    each(arguments, "DELETE", "", "deleted")
}

/// Returns the replication slot that a Postgres source connector leaves behind when it is deleted.
fn slot_of(config: &Json) -> Option<String> {
    let class = config["connector.class"].as_str()?;
    let default = match class {
        "tidemill.PostgresSource" => {
            tidemill_connectors::PostgresSourcePreset::slot_name(config["name"].as_str()?)
        }
        _ if class.ends_with("PostgresConnector") || class == "PostgresSource" => "debezium".to_owned(),
        _ => return None,
    };
    let drops_slot =
        config["slot.drop.on.stop"].as_str().is_some_and(|value| value.eq_ignore_ascii_case("true"));
    (!drops_slot).then(|| config["slot.name"].as_str().map_or(default, str::to_owned))
}

/// Sends a configuration to an endpoint of its plugin, such as `validate`. The connector need not exist.
fn call_plugin(worker: &WorkerClient, config: &Config, question: &str) -> anyhow::Result<Json> {
    let class = config.get("connector.class").context("the configuration has no connector.class")?;
    worker.request(
        "PUT",
        &format!("/connector-plugins/{}/config/{question}", path_segment(class)),
        Some(&json!(config)),
    )
}

fn validate(arguments: &Files) -> anyhow::Result<()> {
    let mut wrong = 0;
    for Definition { name, config, .. } in definition::read_all(&arguments.files)? {
        let answer = call_plugin(&arguments.worker, &config, "validate")?;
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
    /// The error that would prevent delivery of the record.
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
        let answer = call_plugin(worker, &config, &format!("preview?limit={limit}"))?;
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
                arguments.worker.request("PUT", &path, Some(&json!(definition.config)))?;
                "changed"
            }
        };
        output::write(&format!("{done} {}\n", definition.name))?;
    }
    Ok(())
}

/// Creates the connectors defined in `files` on an embedded worker.
pub(crate) fn create(worker: &tidemill_connect::Worker, files: &[PathBuf]) -> anyhow::Result<()> {
    let worker = WorkerClient::local(worker);
    definition::read_all(files)?.iter().try_for_each(|definition| definition.create(&worker))
}

/// Creates or updates a connector on an embedded worker.
pub(crate) fn put(worker: &tidemill_connect::Worker, name: &str, config: &Json) -> anyhow::Result<()> {
    WorkerClient::local(worker)
        .request("PUT", &format!("/connectors/{}/config", path_segment(name)), Some(config))
        .map(drop)
}

fn diff(arguments: &Files) -> anyhow::Result<()> {
    for definition in definition::read_all(&arguments.files)? {
        let name = &definition.name;
        let text = match definition.changes(&arguments.worker)? {
            None => format!("{name}: would be created\n"),
            Some(changes) if changes.is_empty() => format!("{name}: unchanged\n"),
            Some(changes) => {
                let lines: String = changes.iter().map(ConfigChange::to_string).collect();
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
    let mut answer = arguments.worker.request("GET", &path, None)?;
    let offsets = answer["offsets"].as_array_mut().map(std::mem::take).unwrap_or_default().into_iter();
    let row =
        |mut entry: Json| OffsetRow { partition: entry["partition"].take(), offset: entry["offset"].take() };
    output::print(&offsets.map(row).collect::<Vec<_>>(), arguments.output.format)
}

/// Returns a string without quotes, and any other value as JSON.
fn text(json: &Json) -> String {
    json.as_str().map_or_else(|| json.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_postgres_sources_have_a_persistent_slot() {
        let class = "io.debezium.connector.postgresql.PostgresConnector";
        assert_eq!(slot_of(&json!({ "connector.class": class })).as_deref(), Some("debezium"));
        assert_eq!(
            slot_of(&json!({ "connector.class": "PostgresSource", "slot.name": "a" })).as_deref(),
            Some("a")
        );
        assert_eq!(slot_of(&json!({ "connector.class": "PostgresSink", "slot.name": "a" })), None);
        assert_eq!(slot_of(&json!({ "connector.class": class, "slot.drop.on.stop": "true" })), None);
    }
}
