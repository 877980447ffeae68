//! The stored state of each table, in checkpoints beside the source offset.
//!
//! ```text
//! table:"public"."orders"   {"name":..,"topic":..,"fingerprint":{..},"drift":{"cause":..,"stage":..},"generation":3,"lsn":..}
//! tables:                   {"server":{..},"request":1767225600000}
//! ```
//!
//! The worker commits checkpoints before the offset, so after a crash they can be newer than it. Each change to a
//! repair therefore has a generation, which the offset repeats.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tidemill_connect_api::{CHECKPOINT_FIELD, OffsetMap, SourceOffset, StoredOffsets};

use super::fingerprint::Fingerprint;
use super::observation::ServerState;
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::config::selection::TableName;

const TABLE_PREFIX: &str = "table:";
const SHARED: &str = "tables:";

/// The checkpoint of a table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TableState {
    pub(super) name: TableName,
    pub(super) topic: String,
    pub(super) has_key: bool,
    /// Whether the topic may have rows without a key that no truncate event follows.
    #[serde(default)]
    pub(super) has_keyless_rows: bool,
    /// `None` if no check has seen the table yet, or if it is no longer captured.
    pub(super) fingerprint: Option<Arc<Fingerprint>>,
    /// Whether the table no longer exists under its name.
    pub(super) is_gone: bool,
    /// The commit LSN of a TRUNCATE that no check has seen yet.
    pub(super) truncated_lsn: Option<u64>,
    /// The commit LSN of a change that contradicts the fingerprint, if no check has followed it yet.
    pub(super) redefined_lsn: Option<u64>,
    /// Whether the table has changed under a name that is not captured, and no check has followed yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_ignored_changes: bool,
    /// Why some records lack a value, and the remedy.
    pub(super) loss: Option<String>,
    pub(super) drift: Option<Drift>,
    /// The generation of the last change to a repair, and the position of the stream at that time.
    pub(super) generation: u64,
    pub(super) lsn: u64,
}

/// A difference between a table and its topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Drift {
    pub(super) cause: String,
    pub(super) stage: RepairStage,
}

impl Drift {
    /// The start of the cause for a topic that has lost records.
    pub(super) const DAMAGED_TOPIC: &str = "its topic has changed";
    /// The cause for a repair that only the user has asked for.
    pub(super) const REQUESTED: &str = "a comparison has found differences";

    /// Returns whether the source has seen the table change without events.
    pub(super) fn is_of_table(&self) -> bool {
        !self.cause.starts_with(Self::DAMAGED_TOPIC) && self.cause != Self::REQUESTED
    }
}

/// The stage of a repair.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum RepairStage {
    /// The repair waits for the user's request.
    Reported,
    /// The worker must mark the topic.
    Marking(RepairMethod),
    /// The topic is marked, and the rows must be requested.
    Marked(Json),
    /// An incremental snapshot sends the rows.
    Copying(Json),
    /// A blocking snapshot sends the rows.
    Snapshot(Json),
    /// The worker deletes the stale keys. `has_rows` says whether rows were sent before.
    Sweeping { marks: Json, has_rows: bool },
}

/// How a repair sends the rows of its table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum RepairMethod {
    /// The table has none at this point of the stream.
    None,
    /// It takes a snapshot of its own.
    Own,
    /// The snapshot of all tables is about to send them.
    Shared,
    /// The same, but nothing is swept: a topic that is not empty is reported.
    First,
}

/// The checkpoint of what concerns all tables.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct SharedState {
    /// `None` before the first check.
    pub(super) server: Option<ServerState>,
    /// The last request for a repair that was accepted.
    pub(super) request: i64,
    /// Whether a repair has been running since that request. The checkpoints of its tables can become visible later than
    /// this one, because they are in other partitions.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_request_running: bool,
}

/// The committed checkpoints of a connector.
#[derive(Default)]
pub(crate) struct StoredTables {
    pub(super) shared: SharedState,
    pub(super) tables: BTreeMap<TableName, TableState>,
}

impl StoredTables {
    /// Returns the tables that had no key at the last check.
    pub(crate) fn keyless(&self) -> Vec<TableName> {
        self.tables.values().filter(|table| !table.has_key).map(|table| table.name.clone()).collect()
    }

    /// Reads the checkpoints, and gives the tables the topics that they had.
    pub(crate) fn load(options: &SourceOptions, offsets: &dyn StoredOffsets) -> Self {
        let names = offsets.checkpoint_names().into_iter().filter(|name| name.starts_with(TABLE_PREFIX));
        let tables = names.filter_map(|name| read::<TableState>(offsets, &name));
        let tables: BTreeMap<_, _> = tables.map(|table| (table.name.clone(), table)).collect();
        tables.values().for_each(|table| options.topics.restore(&table.name, &table.topic));
        Self { shared: read(offsets, SHARED).unwrap_or_default(), tables }
    }

    /// Returns whether a request has been accepted, and no repair is running.
    pub(crate) fn is_repaired(&self, request: i64) -> bool {
        self.shared.request >= request
            && !self.shared.is_request_running
            && !self.tables.values().any(TableState::is_repairing)
    }
}

impl TableState {
    pub(super) fn new(name: &TableName, options: &SourceOptions, has_key: bool) -> Self {
        Self {
            name: name.clone(),
            topic: options.topics.of(name),
            has_key,
            has_keyless_rows: false,
            fingerprint: None,
            is_gone: false,
            truncated_lsn: None,
            redefined_lsn: None,
            has_ignored_changes: false,
            loss: None,
            drift: None,
            generation: 0,
            lsn: 0,
        }
    }

    pub(super) fn stage(&self) -> Option<&RepairStage> {
        self.drift.as_ref().map(|drift| &drift.stage)
    }

    pub(super) fn is_repairing(&self) -> bool {
        self.stage().is_some_and(|stage| *stage != RepairStage::Reported)
    }
}

/// Returns the checkpoint of a table; an empty one for `None`.
pub(super) fn table_checkpoint(name: &TableName, state: Option<&TableState>) -> SourceOffset {
    checkpoint(&format!("{TABLE_PREFIX}{}", name.quoted()), json!(state))
}

pub(super) fn shared_checkpoint(shared: &SharedState) -> SourceOffset {
    checkpoint(SHARED, json!(shared))
}

fn checkpoint(name: &str, state: Json) -> SourceOffset {
    let offset = if let Json::Object(fields) = state { fields } else { OffsetMap::new() };
    SourceOffset { partition: Arc::new(partition(name)), offset }
}

fn partition(name: &str) -> OffsetMap {
    OffsetMap::from_iter([(CHECKPOINT_FIELD.to_owned(), name.into())])
}

fn read<T: DeserializeOwned>(offsets: &dyn StoredOffsets, name: &str) -> Option<T> {
    serde_json::from_value(Json::Object(offsets.get(&partition(name))?)).ok()
}
