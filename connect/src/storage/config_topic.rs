//! Reads and writes the config topic, which stores connector and task configurations and target states.
//! `config_state` documents the record format.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use tidemill_access::Identity;
use tidemill_connect_api::Config;
use tokio::sync::watch;

use super::config_state::{ConfigState, RestartRequest, SUBMITTER, StoredConnector, TargetState, TaskId};
use super::ownership::OwnershipRecords;
use super::table::{StorageError, StorageTable, TableEntry};
use crate::config::WorkerConfig;

/// The config topic and its replayed state.
pub(crate) struct ConfigTopic {
    table: StorageTable<ConfigState>,
}

fn entry(key: String, value: Option<&Json>) -> TableEntry {
    (key.into(), value.map(|value| value.to_string().into()))
}

impl ConfigTopic {
    /// Opens the topic and replays it.
    pub(crate) async fn open(config: &WorkerConfig) -> Result<Self, StorageError> {
        Ok(Self { table: StorageTable::open(config, &config.config_topic).await? })
    }

    /// Waits until the topic has been read to its current end.
    pub(crate) async fn catch_up(&self) -> Result<(), StorageError> {
        self.table.catch_up().await
    }

    /// Returns a receiver that is notified of each change.
    pub(crate) fn changes(&self) -> watch::Receiver<BTreeMap<i32, i64>> {
        self.table.changes()
    }

    /// Returns the names of all connectors.
    pub(crate) fn names(&self) -> Vec<String> {
        self.table.state().names()
    }

    /// Returns a connector.
    pub(crate) fn get(&self, name: &str) -> Option<StoredConnector> {
        self.table.state().get(name)
    }

    /// Returns the tasks of all connectors.
    pub(crate) fn all_tasks(&self) -> BTreeSet<TaskId> {
        self.table.state().all_tasks()
    }

    /// Returns the restart requests for a connector's tasks.
    pub(crate) fn restarts(&self, name: &str) -> Vec<RestartRequest> {
        self.table.state().restarts(name)
    }

    /// Returns the cluster-wide log levels that were set at or after `offset`.
    pub(crate) fn levels_since(&self, offset: i64) -> BTreeMap<String, String> {
        self.table.state().levels_since(offset)
    }

    /// Returns the offset after the last applied record.
    pub(crate) fn end(&self) -> i64 {
        self.table.state().end()
    }

    /// Stores a connector's configuration, with its submitter if ACLs limit that caller.
    pub(crate) async fn put(
        &self,
        name: &str,
        config: &Config,
        submitter: Option<&Identity>,
    ) -> Result<(), StorageError> {
        let mut value = json!({ "properties": config });
        if let Some(submitter) = submitter {
            value[SUBMITTER] = json!(submitter);
        }
        self.write(format!("connector-{name}"), Some(value)).await
    }

    /// Stores a connector's task configurations, followed by the commit record that applies them atomically.
    pub(crate) async fn put_tasks(&self, name: &str, tasks: &[Config]) -> Result<(), StorageError> {
        let task =
            |(number, task)| entry(format!("task-{name}-{number}"), Some(&json!({ "properties": task })));
        let mut entries: Vec<TableEntry> = tasks.iter().enumerate().map(task).collect();
        entries.push(entry(format!("commit-{name}"), Some(&json!({ "tasks": tasks.len() }))));
        self.table.put(entries).await
    }

    /// Stores a connector's target state.
    pub(crate) async fn put_target(&self, name: &str, target: TargetState) -> Result<(), StorageError> {
        let (state, state_v2) = match target {
            TargetState::Started => ("STARTED", "STARTED"),
            TargetState::Paused => ("PAUSED", "PAUSED"),
            TargetState::Stopped => ("PAUSED", "STOPPED"),
        };
        let value = json!({ "state": state, "state.v2": state_v2 });
        self.write(format!("target-state-{name}"), Some(value)).await
    }

    /// Records that the producers of earlier tasks are fenced, along with the new task count.
    pub(crate) async fn put_fence(&self, name: &str, task_count: usize) -> Result<(), StorageError> {
        self.write(format!("tasks-fencing-{name}"), Some(json!({ "task-count": task_count }))).await
    }

    /// Stores a request to restart one task, or all tasks if `task` is `None`.
    pub(crate) async fn put_restart(
        &self,
        name: &str,
        task: Option<usize>,
        only_failed: bool,
    ) -> Result<(), StorageError> {
        let mut value = json!({ "include-tasks": task.is_none(), "only-failed": only_failed });
        if let Some(task) = task {
            value["task"] = task.into();
        }
        self.write(format!("restart-connector-{name}"), Some(value)).await
    }

    /// Stores a log level for all workers.
    pub(crate) async fn put_level(&self, logger: &str, level: &str) -> Result<(), StorageError> {
        self.write(format!("logger-cluster-{logger}"), Some(json!({ "level": level }))).await
    }

    /// Deletes a connector.
    pub(crate) async fn delete(&self, name: &str) -> Result<(), StorageError> {
        let gone = ["connector", "target-state"].map(|kind| entry(format!("{kind}-{name}"), None));
        self.table.put(gone.to_vec()).await
    }

    pub(super) fn ownership(&self) -> OwnershipRecords {
        self.table.state().ownership.clone()
    }

    pub(super) async fn write(&self, key: String, value: Option<Json>) -> Result<(), StorageError> {
        self.table.put(vec![entry(key, value.as_ref())]).await
    }
}
