//! The connector and task configurations that result from replaying the config topic.
//!
//! ```text
//! connector-NAME          {"properties":{..}}                     null deletes the connector
//!                         "tidemill-submitter":{"principal":"User:ann","host":"10.0.0.1"} is added if ACLs limit the caller
//! task-NAME-N             {"properties":{..}}                     takes effect at the next commit record
//! commit-NAME             {"tasks":2}
//! target-state-NAME       {"state":"PAUSED","state.v2":"STOPPED"} older workers do not know STOPPED
//! tasks-fencing-NAME      {"task-count":2}                        earlier tasks are fenced (KIP-618)
//! restart-connector-NAME  {"include-tasks":true,"only-failed":false,"task":1}   "task" is a Tidemill extension
//! logger-cluster-NAME     {"level":"DEBUG"}
//! tidemill-owner          see `ownership`
//! ```
//!
//! After compaction, a connector's records may appear in any order, so order-dependent decisions compare
//! offsets.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tidemill_access::Identity;
use tidemill_connect_api::Config;

use super::ownership::OwnershipRecords;
use super::table::ReplayState;

/// The field of a connector's record that has its submitter. Other workers ignore it.
pub(super) const SUBMITTER: &str = "tidemill-submitter";

/// The requested state of a connector.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum TargetState {
    #[default]
    Started,
    /// The tasks stay assigned but process no records.
    Paused,
    /// The connector has no tasks.
    Stopped,
}

/// A task of a connector.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct TaskId {
    pub(crate) connector: String,
    pub(crate) number: usize,
}

/// A connector as it is stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct StoredConnector {
    pub(crate) config: Config,
    /// The caller who submitted the configuration, if ACLs limit it.
    pub(crate) submitter: Option<Identity>,
    pub(crate) target: TargetState,
    pub(crate) tasks: Vec<Config>,
    /// The offset of the last commit of its task configurations, or -1.
    pub(crate) generation: i64,
    /// Whether the task configurations were committed after the last change that affects them.
    pub(crate) has_current_tasks: bool,
    /// Whether the producers of earlier task generations are fenced.
    pub(crate) is_fenced: bool,
    /// The task count in the last fencing record: the number of producers that the next round must fence.
    pub(crate) fenced_tasks: usize,
}

/// A request to restart tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RestartRequest {
    /// The task number; `None` for all tasks.
    pub(crate) task: Option<usize>,
    pub(crate) only_failed: bool,
    /// The offset of the request in the config topic.
    pub(crate) offset: i64,
}

/// A value with the offset of its record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct WithOffset<T> {
    value: T,
    offset: i64,
}

/// The replayed state of the config topic.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ConfigState {
    configs: BTreeMap<String, Config>,
    submitters: BTreeMap<String, Identity>,
    targets: BTreeMap<String, TargetState>,
    /// For each connector, the offset of the last change that requires new task configurations.
    changes: BTreeMap<String, i64>,
    tasks: BTreeMap<String, WithOffset<Vec<Config>>>,
    /// Task configurations that have no commit record yet.
    uncommitted: BTreeMap<String, Config>,
    fences: BTreeMap<String, WithOffset<usize>>,
    restarts: BTreeMap<(String, Option<usize>), RestartRequest>,
    levels: BTreeMap<String, WithOffset<String>>,
    pub(super) ownership: OwnershipRecords,
    /// The offset after the last applied record.
    end: i64,
}

impl ConfigState {
    /// Returns the names of all connectors.
    pub(super) fn names(&self) -> Vec<String> {
        self.configs.keys().cloned().collect()
    }

    /// Returns a connector.
    pub(super) fn get(&self, name: &str) -> Option<StoredConnector> {
        let config = self.configs.get(name)?.clone();
        let tasks = self.tasks.get(name);
        let generation = tasks.map_or(-1, |tasks| tasks.offset);
        let fence = self.fences.get(name);
        Some(StoredConnector {
            config,
            submitter: self.submitters.get(name).cloned(),
            target: self.targets.get(name).copied().unwrap_or_default(),
            tasks: tasks.map(|tasks| tasks.value.clone()).unwrap_or_default(),
            generation,
            has_current_tasks: self.changes.get(name).is_none_or(|change| generation > *change),
            is_fenced: fence.is_some_and(|fence| fence.offset > generation),
            fenced_tasks: fence.map_or(0, |fence| fence.value),
        })
    }

    /// Returns the tasks of all connectors.
    pub(super) fn all_tasks(&self) -> BTreeSet<TaskId> {
        let tasks = self.tasks.iter().filter(|(name, _)| self.configs.contains_key(*name));
        let of_connector = |(name, tasks): (&String, &WithOffset<Vec<Config>>)| {
            let name = name.clone();
            (0..tasks.value.len()).map(move |number| TaskId { connector: name.clone(), number })
        };
        tasks.flat_map(of_connector).collect()
    }

    /// Returns the restart requests for a connector's tasks.
    pub(super) fn restarts(&self, name: &str) -> Vec<RestartRequest> {
        let of_connector = self.restarts.iter().filter(|((connector, _), _)| connector == name);
        of_connector.map(|(_, restart)| *restart).collect()
    }

    /// Returns the cluster-wide log levels that were set at or after `offset`.
    pub(super) fn levels_since(&self, offset: i64) -> BTreeMap<String, String> {
        let new = self.levels.iter().filter(|(_, level)| level.offset >= offset);
        new.map(|(logger, level)| (logger.clone(), level.value.clone())).collect()
    }

    /// Returns the offset after the last applied record.
    pub(super) fn end(&self) -> i64 {
        self.end
    }

    fn change(&mut self, name: &str, offset: i64) {
        self.changes.insert(name.to_owned(), offset);
    }

    fn configure(&mut self, name: &str, value: Option<&Json>, offset: i64) {
        self.submitters.remove(name);
        if let Some(value) = value {
            self.configs.insert(name.to_owned(), properties(value));
            if let Ok(submitter) = Identity::deserialize(&value[SUBMITTER]) {
                self.submitters.insert(name.to_owned(), submitter);
            }
            self.change(name, offset);
        } else {
            self.configs.remove(name);
            self.tasks.remove(name);
            self.restarts.retain(|(connector, _), _| connector != name);
        }
    }

    fn commit(&mut self, name: &str, value: &Json, offset: i64) {
        let count = value["tasks"].as_u64().unwrap_or_default();
        let tasks = (0..count).map(|number| self.uncommitted.remove(&format!("{name}-{number}")));
        let tasks: Option<Vec<Config>> = tasks.collect();
        if tasks.is_none() {
            // Compaction removed some task records, so the connector must generate its task configurations
            // again.
            self.change(name, offset);
        }
        let tasks = WithOffset { value: tasks.unwrap_or_default(), offset };
        self.tasks.insert(name.to_owned(), tasks);
    }

    fn set_target(&mut self, name: &str, value: &Json, offset: i64) {
        let target = match value["state.v2"].as_str().or_else(|| value["state"].as_str()) {
            Some("PAUSED") => TargetState::Paused,
            Some("STOPPED") => TargetState::Stopped,
            _ => TargetState::Started,
        };
        let before = self.targets.insert(name.to_owned(), target).unwrap_or_default();
        if (before == TargetState::Stopped) != (target == TargetState::Stopped) {
            self.change(name, offset);
        }
    }

    fn restart(&mut self, name: &str, value: &Json, offset: i64) {
        let is_set = |key: &str| value[key].as_bool().unwrap_or_default();
        let task = value["task"].as_u64().and_then(|task| usize::try_from(task).ok());
        if task.is_some() || is_set("include-tasks") {
            let restart = RestartRequest { task, only_failed: is_set("only-failed"), offset };
            self.restarts.insert((name.to_owned(), task), restart);
        }
    }
}

impl ReplayState for ConfigState {
    fn apply(&mut self, key: &[u8], value: Option<&[u8]>, offset: i64) {
        self.end = offset + 1;
        let Ok(key) = std::str::from_utf8(key) else { return };
        let parsed = value.and_then(|value| serde_json::from_slice::<Json>(value).ok());
        let value = parsed.clone().unwrap_or_default();
        if let Some(name) = key.strip_prefix("connector-") {
            self.configure(name, parsed.as_ref(), offset);
        } else if let Some(task) = key.strip_prefix("task-") {
            self.uncommitted.extend(parsed.map(|value| (task.to_owned(), properties(&value))));
        } else if let Some(name) = key.strip_prefix("commit-") {
            self.commit(name, &value, offset);
        } else if let Some(name) = key.strip_prefix("target-state-") {
            self.set_target(name, &value, offset);
        } else if let Some(name) = key.strip_prefix("tasks-fencing-") {
            let count = value["task-count"].as_u64().and_then(|count| usize::try_from(count).ok());
            self.fences.insert(name.to_owned(), WithOffset { value: count.unwrap_or_default(), offset });
        } else if let Some(name) = key.strip_prefix("restart-connector-") {
            self.restart(name, &value, offset);
        } else if let Some(logger) = key.strip_prefix("logger-cluster-") {
            let level = value["level"].as_str().map(|level| WithOffset { value: level.to_owned(), offset });
            self.levels.extend(level.map(|level| (logger.to_owned(), level)));
        } else {
            self.ownership.apply(key, value);
        }
    }
}

fn properties(value: &Json) -> Config {
    let properties = value["properties"].as_object().into_iter().flatten();
    properties.filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state_of(records: &[(&str, &str)]) -> ConfigState {
        let mut state = ConfigState::default();
        for (offset, (key, value)) in (0..).zip(records) {
            state.apply(key.as_bytes(), (!value.is_empty()).then_some(value.as_bytes()), offset);
        }
        state
    }

    const CONFIG: (&str, &str) = ("connector-a", r#"{"properties":{"file":"x"}}"#);
    const TASK: (&str, &str) = ("task-a-0", r#"{"properties":{"file":"x"}}"#);
    const COMMIT: (&str, &str) = ("commit-a", r#"{"tasks":1}"#);

    #[test]
    fn tasks_take_effect_at_their_commit_and_are_deleted_with_the_connector() {
        let before = state_of(&[CONFIG, TASK]).get("a").unwrap();
        assert_eq!(
            (before.tasks.len(), before.target, before.has_current_tasks),
            (0, TargetState::Started, false)
        );
        let divided = state_of(&[CONFIG, TASK, COMMIT, ("session-key", r#"{"key":"x"}"#)]);
        let connector = divided.get("a").unwrap();
        assert_eq!(
            (&connector.tasks, connector.has_current_tasks, connector.generation),
            (&vec![before.config], true, 2)
        );
        assert_eq!(divided.all_tasks().len(), 1);
        let deleted = state_of(&[CONFIG, TASK, COMMIT, ("connector-a", "")]);
        assert_eq!((deleted.get("a"), deleted.all_tasks().len()), (None, 0));
    }

    #[test]
    fn tasks_are_regenerated_after_a_change_a_stop_or_a_lost_task_record() {
        const STOP: (&str, &str) = ("target-state-a", r#"{"state":"PAUSED","state.v2":"STOPPED"}"#);
        const PAUSE: (&str, &str) = ("target-state-a", r#"{"state":"PAUSED","state.v2":"PAUSED"}"#);
        let has_current_tasks =
            |records: &[(&str, &str)]| state_of(records).get("a").unwrap().has_current_tasks;
        assert!(has_current_tasks(&[CONFIG, TASK, COMMIT, PAUSE]));
        assert!(!has_current_tasks(&[CONFIG, TASK, COMMIT, STOP]));
        assert!(!has_current_tasks(&[CONFIG, TASK, COMMIT, CONFIG]));
        assert!(!has_current_tasks(&[CONFIG, COMMIT]));
    }

    #[test]
    fn a_submitter_applies_only_to_the_configuration_in_its_record() {
        const SUBMITTED: (&str, &str) = (
            "connector-a",
            r#"{"properties":{"file":"x"},"tidemill-submitter":{"principal":"User:ann","host":"10.0.0.1"}}"#,
        );
        let submitter = |records: &[(&str, &str)]| state_of(records).get("a").unwrap().submitter;
        assert_eq!(submitter(&[CONFIG, SUBMITTED]), Some(Identity::new("ann", [10, 0, 0, 1].into())));
        assert_eq!(submitter(&[SUBMITTED, CONFIG]), None);
    }

    #[test]
    fn a_target_state_applies_even_if_it_precedes_the_configuration() {
        let paused = ("target-state-a", r#"{"state":"PAUSED","state.v2":"PAUSED"}"#);
        assert_eq!(state_of(&[paused, CONFIG]).get("a").unwrap().target, TargetState::Paused);
    }

    #[test]
    fn a_fencing_record_applies_only_to_the_preceding_commit() {
        const FENCE: (&str, &str) = ("tasks-fencing-a", r#"{"task-count":3}"#);
        let fence = |records: &[(&str, &str)]| {
            let connector = state_of(records).get("a").unwrap();
            (connector.is_fenced, connector.fenced_tasks)
        };
        assert_eq!(fence(&[CONFIG, TASK, COMMIT]), (false, 0));
        assert_eq!(fence(&[CONFIG, TASK, COMMIT, FENCE]), (true, 3));
        assert_eq!(fence(&[CONFIG, TASK, COMMIT, FENCE, TASK, COMMIT]), (false, 3));
    }

    #[test]
    fn requests_to_restart_are_kept_for_each_task_and_for_all() {
        let all = ("restart-connector-a", r#"{"include-tasks":true,"only-failed":true}"#);
        let one = ("restart-connector-a", r#"{"include-tasks":false,"only-failed":false,"task":1}"#);
        let none = ("restart-connector-a", r#"{"include-tasks":false,"only-failed":false}"#);
        let restarts = state_of(&[CONFIG, all, one, none]).restarts("a");
        assert_eq!(
            restarts,
            [
                RestartRequest { task: None, only_failed: true, offset: 1 },
                RestartRequest { task: Some(1), only_failed: false, offset: 2 },
            ]
        );
    }
}
