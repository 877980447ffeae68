//! Keeps workers that are not in one group from sharing the storage topics, where each would run all connectors.
//!
//! ```text
//! tidemill-owner    {"instance":"..","group":null,"host":"a","address":"127.0.0.1:8083"}   null after a clean stop
//! tidemill-probe    "INSTANCE"     a new worker asks whether the owner is alive
//! tidemill-answer   "INSTANCE"     the owner, or a member of its group, is alive
//! ```
//!
//! A worker that gets no answer takes the topics over. An owner that was only slow then stops its tasks.

use std::hash::{BuildHasher, RandomState};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tokio::net::TcpStream;

use super::config_topic::ConfigTopic;
use super::table::StorageError;
use crate::config::WorkerConfig;

const OWNER: &str = "tidemill-owner";
const PROBE: &str = "tidemill-probe";
const ANSWER: &str = "tidemill-answer";
/// How long a new worker waits for the answer of an owner that has not stopped cleanly.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// A worker's claim to the storage topics.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StorageOwner {
    /// Unique to one run of one worker.
    instance: String,
    group: Option<String>,
    host: String,
    /// The address of the REST listener on that host.
    address: SocketAddr,
}

/// The latest ownership records of the config topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct OwnershipRecords {
    owner: Option<StorageOwner>,
    probe: Json,
    answer: Json,
}

impl OwnershipRecords {
    pub(super) fn apply(&mut self, key: &str, value: Json) {
        match key {
            OWNER => self.owner = serde_json::from_value(value).ok(),
            PROBE => self.probe = value,
            ANSWER => self.answer = value,
            _ => {}
        }
    }
}

impl StorageOwner {
    /// Describes this worker.
    pub(crate) fn new(config: &WorkerConfig, address: SocketAddr) -> Self {
        Self {
            instance: format!("{:016x}", RandomState::new().hash_one(address)),
            group: config.group.as_ref().map(|group| group.id.clone()),
            host: std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned(),
            address,
        }
    }

    fn admits(&self, worker: &Self) -> bool {
        self.instance == worker.instance || (self.group.is_some() && self.group == worker.group)
    }

    /// Takes the topics, unless a live worker outside of this one's group has them.
    pub(crate) async fn claim(&self, configs: &ConfigTopic, topic: &str) -> Result<(), StorageError> {
        match configs.ownership().owner {
            Some(owner) if owner.admits(self) => return Ok(()),
            Some(owner) if !self.has_seen_the_end_of(&owner).await && self.gets_answer(configs).await? => {
                let user = match &owner.group {
                    Some(group) => format!("the workers with group.id={group} use it"),
                    None => format!("the worker at {} on {} uses it", owner.address, owner.host),
                };
                let reason = format!(
                    "{user}, and this one would run every connector a second time. Give all of them the same \
                     group.id, or give this one its own config.storage.topic, offset.storage.topic and \
                     status.storage.topic"
                );
                return Err(StorageError {
                    action: "use",
                    place: format!("topic {topic}"),
                    source: reason.into(),
                });
            }
            _ => {}
        }
        configs.write(OWNER.to_owned(), Some(json!(self))).await
    }

    /// Returns whether the owner ran alone on this host, and no longer listens. This saves the wait after a crash.
    async fn has_seen_the_end_of(&self, owner: &Self) -> bool {
        if owner.group.is_some() || owner.host != self.host || self.host.is_empty() {
            return false;
        }
        if owner.address == self.address {
            return true;
        }
        let connected = tokio::time::timeout(Duration::from_secs(1), TcpStream::connect(owner.address)).await;
        connected
            .is_ok_and(|connected| connected.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused))
    }

    async fn gets_answer(&self, configs: &ConfigTopic) -> Result<bool, StorageError> {
        let mut changes = configs.changes();
        configs.write(PROBE.to_owned(), Some(json!(self.instance))).await?;
        let answered = async {
            while configs.ownership().answer != *self.instance && changes.changed().await.is_ok() {}
        };
        Ok(tokio::time::timeout(ANSWER_TIMEOUT, answered).await.is_ok())
    }

    /// Returns whether another worker has taken the topics over.
    pub(crate) fn is_evicted(&self, configs: &ConfigTopic) -> bool {
        configs.ownership().owner.is_some_and(|owner| !owner.admits(self))
    }

    /// Answers probes, and claims the topics again once they are free. Runs for as long as the worker does.
    pub(crate) async fn defend(&self, configs: &ConfigTopic) {
        let mut changes = configs.changes();
        while changes.changed().await.is_ok() {
            let OwnershipRecords { owner, probe, answer } = configs.ownership();
            let written = match owner {
                None => configs.write(OWNER.to_owned(), Some(json!(self))).await,
                Some(owner) if owner.admits(self) && probe != answer => {
                    configs.write(ANSWER.to_owned(), Some(probe)).await
                }
                Some(_) => Ok(()),
            };
            if let Err(error) = written {
                tracing::warn!(%error, "cannot confirm the ownership of the storage topics");
            }
        }
    }

    /// Frees the topics of a worker without a group.
    pub(crate) async fn release(&self, configs: &ConfigTopic, timeout: Duration) {
        if self.group.is_none() && configs.ownership().owner.as_ref() == Some(self) {
            // If this fails, the next worker only waits for an answer.
            drop(tokio::time::timeout(timeout, configs.write(OWNER.to_owned(), None)).await);
        }
    }
}
