//! Reads and writes the status topic, which stores connector and task statuses and each connector's active
//! topics.
//!
//! ```text
//! status-connector-NAME               {"state":"RUNNING","trace":null,"worker_id":"host:port","generation":1}
//! status-task-NAME-N                  the same, with "warnings":[..] if there are any (a Tidemill extension)
//! status-topic-TOPIC:connector-NAME   {"topic":{"name":"TOPIC","connector":"NAME","task":0,"discoverTimestamp":1}}
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value as Json, json};

use super::config_state::TaskId;
use super::table::{ReplayState, StorageError, StorageTable};
use crate::config::WorkerConfig;

/// The state of a connector or task, as in Kafka Connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TaskState {
    Unassigned,
    Running,
    Paused,
    Stopped,
    Restarting,
    Failed,
}

impl TaskState {
    /// All states with their names.
    pub(crate) const ALL: [(Self, &str); 6] = [
        (Self::Unassigned, "UNASSIGNED"),
        (Self::Running, "RUNNING"),
        (Self::Paused, "PAUSED"),
        (Self::Stopped, "STOPPED"),
        (Self::Restarting, "RESTARTING"),
        (Self::Failed, "FAILED"),
    ];

    /// Returns its name.
    pub(crate) fn name(self) -> &'static str {
        Self::ALL.iter().find(|(state, _)| *state == self).map_or("UNASSIGNED", |(_, name)| name)
    }

    /// Returns whether the state claims that a worker is running the task.
    pub(crate) fn is_active(self) -> bool {
        matches!(self, Self::Running | Self::Restarting)
    }

    fn named(name: &str) -> Self {
        Self::ALL.iter().find(|(_, known)| *known == name).map_or(Self::Unassigned, |(state, _)| *state)
    }
}

/// The state of a connector or task, with its error trace and worker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Status {
    pub(crate) state: TaskState,
    pub(crate) trace: Option<String>,
    /// Problems that do not stop the task, such as a table that differs from its source.
    pub(crate) warnings: Vec<String>,
    pub(crate) worker_id: String,
}

#[derive(Debug, Default)]
struct StatusState {
    /// Statuses by record key.
    statuses: BTreeMap<String, Status>,
    /// The topics of each connector.
    topics: BTreeMap<String, BTreeSet<String>>,
}

/// The status topic and its replayed state.
pub(crate) struct StatusTopic {
    table: StorageTable<StatusState>,
    worker_id: String,
    /// The status of each task on this worker. The topic lags behind it while the cluster is unreachable.
    local: Mutex<BTreeMap<TaskId, Status>>,
}

/// Returns the record key for a connector or one of its tasks.
fn key(connector: &str, task: Option<usize>) -> String {
    task.map_or_else(
        || format!("status-connector-{connector}"),
        |task| format!("status-task-{connector}-{task}"),
    )
}

fn topic_key(topic: &str, connector: &str) -> String {
    format!("status-topic-{topic}:connector-{connector}")
}

impl StatusTopic {
    /// Opens the topic and replays it. `worker_id` is recorded in the statuses that this worker writes.
    pub(crate) async fn open(config: &WorkerConfig, worker_id: String) -> Result<Self, StorageError> {
        Ok(Self {
            table: StorageTable::open(config, &config.status_topic).await?,
            worker_id,
            local: Mutex::default(),
        })
    }

    /// Returns the status of a connector, or of one of its tasks.
    pub(crate) fn get(&self, connector: &str, task: Option<usize>) -> Status {
        let id = task.map(|number| TaskId { connector: connector.to_owned(), number });
        if let Some(local) = id.as_ref().and_then(|id| self.local.lock().get(id).cloned()) {
            return local;
        }
        let stored = self.table.state().statuses.get(&key(connector, task)).cloned();
        let is_stopped_here =
            |status: &Status| id.is_some() && status.state.is_active() && status.worker_id == self.worker_id;
        let stored = stored.filter(|status| !is_stopped_here(status));
        stored.unwrap_or_else(|| self.status(TaskState::Unassigned, None))
    }

    /// Notes that a task no longer runs on this worker.
    pub(crate) fn release(&self, task: &TaskId) {
        self.local.lock().remove(task);
    }

    /// Stores the statuses of local tasks that an outage kept from being written.
    pub(crate) async fn republish(&self) {
        let local = self.local.lock().clone();
        for (task, status) in local {
            if self.local.lock().get(&task) == Some(&status) {
                self.store(&task.connector, Some(task.number), status).await;
            }
        }
    }

    /// Returns how long the cluster has been unreachable.
    pub(crate) fn cluster_unreachable_for(&self) -> Duration {
        self.table.cluster_unreachable_for()
    }

    fn status(&self, state: TaskState, trace: Option<String>) -> Status {
        Status { state, trace, warnings: Vec::new(), worker_id: self.worker_id.clone() }
    }

    /// Stores the status of a connector or task if it has changed. A failed write is only logged.
    pub(crate) async fn put(
        &self,
        connector: &str,
        task: Option<usize>,
        state: TaskState,
        trace: Option<String>,
    ) {
        match task {
            Some(number) => {
                let id = TaskId { connector: connector.to_owned(), number };
                self.put_task(&id, state, trace, Vec::new()).await;
            }
            None => self.store(connector, None, self.status(state, trace)).await,
        }
    }

    /// Stores the status of a task with its warnings.
    pub(crate) async fn put_task(
        &self,
        id: &TaskId,
        state: TaskState,
        trace: Option<String>,
        warnings: Vec<String>,
    ) {
        let status = Status { warnings, ..self.status(state, trace) };
        self.local.lock().insert(id.clone(), status.clone());
        self.store(&id.connector, Some(id.number), status).await;
    }

    async fn store(&self, connector: &str, task: Option<usize>, status: Status) {
        let key = key(connector, task);
        if self.table.state().statuses.get(&key) == Some(&status) {
            return;
        }
        let mut value = json!({
            "state": status.state.name(), "trace": status.trace, "worker_id": status.worker_id, "generation": 1,
        });
        if !status.warnings.is_empty() {
            value["warnings"] = status.warnings.into();
        }
        if let Err(error) = self.table.put(vec![(key.into(), Some(value.to_string().into()))]).await {
            tracing::warn!(%error, connector, "cannot store a status");
        }
    }

    /// Deletes the status of a connector or task.
    pub(crate) async fn remove(&self, connector: &str, task: Option<usize>) {
        let key = key(connector, task);
        let is_known = self.table.state().statuses.contains_key(&key);
        if is_known && let Err(error) = self.table.put(vec![(key.into(), None)]).await {
            tracing::warn!(%error, connector, "cannot delete a status");
        }
    }

    /// Returns the topics that a connector has used.
    pub(crate) fn topics(&self, connector: &str) -> BTreeSet<String> {
        self.table.state().topics.get(connector).cloned().unwrap_or_default()
    }

    /// Returns whether a topic is recorded as active for a connector.
    pub(crate) fn has_topic(&self, connector: &str, topic: &str) -> bool {
        self.table.state().topics.get(connector).is_some_and(|topics| topics.contains(topic))
    }

    /// Records that a task uses a topic.
    pub(crate) async fn add_topic(&self, task: &TaskId, topic: &str, now_ms: i64) {
        let TaskId { connector, number } = task;
        let value = json!({ "topic": {
            "name": topic, "connector": connector, "task": number, "discoverTimestamp": now_ms,
        } });
        let entry = (topic_key(topic, connector).into(), Some(value.to_string().into()));
        if let Err(error) = self.table.put(vec![entry]).await {
            tracing::warn!(%error, connector, "cannot record an active topic of the connector");
        }
    }

    /// Clears a connector's active topics.
    pub(crate) async fn reset_topics(&self, connector: &str) -> Result<(), StorageError> {
        let gone =
            self.topics(connector).into_iter().map(|topic| (topic_key(&topic, connector).into(), None));
        self.table.put(gone.collect()).await
    }
}

impl ReplayState for StatusState {
    fn apply(&mut self, key: &[u8], value: Option<&[u8]>, _offset: i64) {
        let Ok(key) = std::str::from_utf8(key) else { return };
        let value = value.and_then(|value| serde_json::from_slice::<Json>(value).ok());
        if let Some((topic, connector)) =
            key.strip_prefix("status-topic-").and_then(|key| key.split_once(":connector-"))
        {
            let topics = self.topics.entry(connector.to_owned()).or_default();
            if value.is_some() {
                topics.insert(topic.to_owned())
            } else {
                topics.remove(topic)
            };
            return;
        }
        let Some(value) = value else {
            self.statuses.remove(key);
            return;
        };
        let status = Status {
            state: TaskState::named(value["state"].as_str().unwrap_or_default()),
            trace: value["trace"].as_str().map(str::to_owned),
            warnings: serde_json::from_value(value["warnings"].clone()).unwrap_or_default(),
            worker_id: value["worker_id"].as_str().unwrap_or_default().to_owned(),
        };
        self.statuses.insert(key.to_owned(), status);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_and_topic_records_are_distinguished_by_key() {
        let mut state = StatusState::default();
        let status = br#"{"state":"FAILED","trace":"why","worker_id":"a:1","generation":3}"#;
        state.apply(b"status-task-shop-0", Some(status), 0);
        state.apply(b"status-topic-a.b:connector-shop", Some(b"{\"topic\":{}}"), 1);
        let stored = &state.statuses["status-task-shop-0"];
        assert_eq!((stored.state, stored.trace.as_deref()), (TaskState::Failed, Some("why")));
        assert!(state.topics["shop"].contains("a.b"));
        state.apply(b"status-task-shop-0", None, 2);
        state.apply(b"status-topic-a.b:connector-shop", None, 3);
        assert!(state.statuses.is_empty() && state.topics["shop"].is_empty());
    }
}
