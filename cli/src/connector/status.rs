//! `tidemill connector list` and `status`: the states of connectors and their tasks.

use serde::Serialize;
use serde_json::Value as Json;
use tidemill_http::path_segment;

use super::text;
use super::worker::WorkerClient;
use crate::arguments::OutputFormat;
use crate::output::{self, Row};

#[derive(Debug, Serialize)]
struct ConnectorRow {
    connector: String,
    r#type: String,
    state: String,
    tasks: usize,
    failed_tasks: usize,
    /// A task that is retrying counts as one.
    warnings: usize,
    class: String,
}

impl Row for ConnectorRow {
    const TITLES: &'static [&'static str] =
        &["CONNECTOR", "TYPE", "STATE", "TASKS", "FAILED", "WARNINGS", "CLASS"];

    fn cells(&self) -> Vec<String> {
        vec![
            output::printable(&self.connector),
            self.r#type.clone(),
            self.state.clone(),
            self.tasks.to_string(),
            self.failed_tasks.to_string(),
            self.warnings.to_string(),
            output::printable(&self.class),
        ]
    }
}

/// Prints all connectors.
pub(super) fn list(worker: &WorkerClient, format: OutputFormat) -> anyhow::Result<()> {
    let answer = worker.request("GET", "/connectors?expand=status&expand=info", None)?;
    let row = |(name, connector): (&String, &Json)| {
        let tasks: &[Json] = connector["status"]["tasks"].as_array().map_or(&[], Vec::as_slice);
        ConnectorRow {
            connector: name.clone(),
            r#type: text(&connector["status"]["type"]),
            state: text(&connector["status"]["connector"]["state"]),
            tasks: tasks.len(),
            failed_tasks: tasks.iter().filter(|task| task["state"] == "FAILED").count(),
            warnings: tasks.iter().map(|task| warnings_of(task).len() + usize::from(is_retrying(task))).sum(),
            class: text(&connector["info"]["config"]["connector.class"]),
        }
    };
    let rows: Vec<ConnectorRow> = answer.as_object().into_iter().flatten().map(row).collect();
    output::print(&rows, format)
}

/// The state of one task, or of the connector itself if `task` is `None`.
#[derive(Debug, Serialize)]
struct StateRow {
    task: Option<u64>,
    state: String,
    worker: String,
    /// The failure trace, root cause first.
    trace: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

impl Row for StateRow {
    const TITLES: &'static [&'static str] = &["TASK", "STATE", "WORKER", "CAUSE"];

    fn cells(&self) -> Vec<String> {
        let first_line = self.trace.as_deref().and_then(|trace| trace.lines().next());
        vec![
            self.task.map_or_else(|| "connector".to_owned(), |task| task.to_string()),
            self.state.clone(),
            self.worker.clone(),
            output::or_dash(first_line.map(output::printable)),
        ]
    }
}

/// Prints a connector and its tasks.
pub(super) fn show(worker: &WorkerClient, name: &str, format: OutputFormat) -> anyhow::Result<()> {
    let answer = worker.request("GET", &format!("/connectors/{}/status", path_segment(name)), None)?;
    let row = |entry: &Json| StateRow {
        task: entry["id"].as_u64(),
        state: text(&entry["state"]),
        worker: text(&entry["worker_id"]),
        trace: entry["trace"].as_str().map(str::to_owned),
        warnings: warnings_of(entry),
    };
    let tasks = answer["tasks"].as_array().into_iter().flatten();
    let rows: Vec<StateRow> = std::iter::once(&answer["connector"]).chain(tasks).map(row).collect();
    output::print(&rows, format)?;
    if format != OutputFormat::Table {
        return Ok(());
    }
    let mut notes = String::new();
    for row in &rows {
        // The table shows only the first line of a trace, which has one for each stopped topic.
        for line in row
            .trace
            .iter()
            .flat_map(|trace| trace.lines().skip(1))
            .filter(|line| line.starts_with("stopped "))
        {
            notes.push_str(&format!("error: {}\n", output::printable(line)));
        }
        for warning in &row.warnings {
            notes.push_str(&format!("warning: {}\n", output::printable(warning)));
        }
    }
    output::write(&notes)
}

fn warnings_of(status: &Json) -> Vec<String> {
    status["warnings"].as_array().into_iter().flatten().map(text).collect()
}

/// After a retriable error, a task has a trace while it is `RESTARTING`, and for its first minute as `RUNNING`.
fn is_retrying(task: &Json) -> bool {
    task["trace"].is_string() && (task["state"] == "RESTARTING" || task["state"] == "RUNNING")
}
