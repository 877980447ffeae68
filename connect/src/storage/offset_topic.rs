//! Reads and writes the offset topic, which stores the offsets of source connectors.
//!
//! ```text
//! ["CONNECTOR",{partition}]                        {offset}, or null once it is reset
//! ["CONNECTOR",{"tidemill.checkpoint":"NAME"}]     {checkpoint}
//! ```
//!
//! A checkpoint is the state of the worker or of a task about a topic or table. It lives as long as the offsets do.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use tidemill_connect_api::CHECKPOINT_FIELD;
use tidemill_connect_api::OffsetMap;

use super::local_table::LocalTable;
use super::table::{ReplayState, StorageError, StorageTable, TableEntry};
use crate::config::WorkerConfig;

/// The offset topic and its replayed state.
pub(crate) struct OffsetTopic {
    topic: Arc<str>,
    table: StorageTable<OffsetState>,
}

/// Offsets keyed by connector name and source partition, the latter as JSON with sorted fields.
#[derive(Debug, Default)]
struct OffsetState(BTreeMap<(String, String), StoredOffset>);

#[derive(Debug, Clone, PartialEq)]
struct StoredOffset {
    /// The record key as stored. Other writers may order the fields differently, and compaction needs
    /// identical keys.
    key: Bytes,
    partition: OffsetMap,
    offset: OffsetMap,
}

impl OffsetTopic {
    /// Opens the topic, or a standalone worker's offset file, and replays it.
    pub(crate) async fn open(config: &WorkerConfig) -> Result<Self, StorageError> {
        let table = match &config.offset_file {
            Some(file) => StorageTable::Local(LocalTable::open(file)?),
            None => StorageTable::open(config, &config.offset_topic).await?,
        };
        Ok(Self { topic: config.offset_topic.name.as_str().into(), table })
    }

    /// Waits until the topic has been read to its current end, including the writes of other workers.
    pub(crate) async fn catch_up(&self) -> Result<(), StorageError> {
        self.table.catch_up().await
    }

    /// Returns the topic.
    pub(crate) fn topic(&self) -> &Arc<str> {
        &self.topic
    }

    /// Returns the offset of a partition.
    pub(crate) fn get(&self, connector: &str, partition: &OffsetMap) -> Option<OffsetMap> {
        let partition_key = partition_key(connector, partition);
        self.table.state().0.get(&partition_key).map(|stored| stored.offset.clone())
    }

    /// Returns all source partitions of a connector with their offsets.
    pub(crate) fn all(&self, connector: &str) -> Vec<(OffsetMap, OffsetMap)> {
        let state = self.table.state();
        let of_connector = state.of_connector(connector).filter(|stored| checkpoint_name(stored).is_none());
        of_connector.map(|stored| (stored.partition.clone(), stored.offset.clone())).collect()
    }

    /// Returns a checkpoint. One that cannot be parsed counts as missing.
    pub(crate) fn checkpoint<T: DeserializeOwned>(&self, connector: &str, name: &str) -> Option<T> {
        serde_json::from_value(Json::Object(self.get(connector, &checkpoint_partition(name))?)).ok()
    }

    /// Returns the names of a connector's checkpoints.
    pub(crate) fn checkpoint_names(&self, connector: &str) -> Vec<String> {
        self.table.state().of_connector(connector).filter_map(checkpoint_name).map(str::to_owned).collect()
    }

    /// Returns the entry that stores a checkpoint.
    pub(crate) fn checkpoint_entry(
        &self,
        connector: &str,
        name: &str,
        checkpoint: &impl Serialize,
    ) -> TableEntry {
        (checkpoint_key(connector, name), Some(json!(checkpoint).to_string().into()))
    }

    /// Deletes the checkpoints of a connector whose names match.
    pub(crate) async fn delete_checkpoints(
        &self,
        connector: &str,
        matches: impl Fn(&str) -> bool,
    ) -> Result<(), StorageError> {
        let names = self.checkpoint_names(connector).into_iter().filter(|name| matches(name));
        self.put(names.map(|name| (checkpoint_key(connector, &name), None)).collect()).await
    }

    /// Returns the entries that store the given offsets. A `None` offset becomes a tombstone.
    pub(crate) fn entries<'a>(
        &self,
        connector: &str,
        offsets: impl IntoIterator<Item = (&'a OffsetMap, Option<&'a OffsetMap>)>,
    ) -> Vec<TableEntry> {
        let state = self.table.state();
        let entry = |(partition, offset): (&OffsetMap, Option<&OffsetMap>)| {
            let known = state.0.get(&partition_key(connector, partition)).map(|stored| stored.key.clone());
            let key = known.unwrap_or_else(|| json!([connector, partition]).to_string().into());
            // An empty checkpoint is deleted.
            let offset =
                offset.filter(|offset| !offset.is_empty() || !partition.contains_key(CHECKPOINT_FIELD));
            (key, offset.map(|offset| Bytes::from(json!(offset).to_string())))
        };
        offsets.into_iter().map(entry).collect()
    }

    /// Writes entries, and returns when they are acknowledged.
    pub(crate) async fn write(&self, entries: Vec<TableEntry>) -> Result<(), StorageError> {
        self.table.write(entries).await
    }

    /// Writes entries, and returns when they have been read back and applied.
    pub(crate) async fn put(&self, entries: Vec<TableEntry>) -> Result<(), StorageError> {
        self.table.put(entries).await
    }
}

fn checkpoint_partition(name: &str) -> OffsetMap {
    OffsetMap::from_iter([(CHECKPOINT_FIELD.to_owned(), name.into())])
}

fn checkpoint_key(connector: &str, name: &str) -> Bytes {
    json!([connector, checkpoint_partition(name)]).to_string().into()
}

fn checkpoint_name(stored: &StoredOffset) -> Option<&str> {
    stored.partition.get(CHECKPOINT_FIELD)?.as_str()
}

impl OffsetState {
    fn of_connector<'a>(&'a self, connector: &'a str) -> impl Iterator<Item = &'a StoredOffset> {
        let from_first = self.0.range((connector.to_owned(), String::new())..);
        from_first.take_while(move |((name, _), _)| name == connector).map(|(_, stored)| stored)
    }
}

fn partition_key(connector: &str, partition: &OffsetMap) -> (String, String) {
    (connector.to_owned(), Json::Object(partition.clone()).to_string())
}

impl ReplayState for OffsetState {
    fn apply(&mut self, key: &[u8], value: Option<&[u8]>, _offset: i64) {
        let Ok(Json::Array(parts)) = serde_json::from_slice(key) else { return };
        let [Json::String(connector), Json::Object(partition)] = parts.as_slice() else { return };
        let partition_key = partition_key(connector, partition);
        match value.and_then(|value| serde_json::from_slice(value).ok()) {
            Some(Json::Object(offset)) => {
                let key = Bytes::copy_from_slice(key);
                self.0.insert(partition_key, StoredOffset { key, partition: partition.clone(), offset });
            }
            _ => drop(self.0.remove(&partition_key)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_partition_keys_ignore_field_order() {
        let mut state = OffsetState::default();
        state.apply(br#"["a",{"server":"x","db":"y"}]"#, Some(br#"{"lsn":1}"#), 0);
        state.apply(br#"["a",{"db":"y","server":"x"}]"#, Some(br#"{"lsn":2}"#), 1);
        state.apply(b"no JSON", Some(b"{}"), 2);
        assert_eq!(state.0.len(), 1);
        assert_eq!(state.0.values().next().unwrap().offset["lsn"], 2);
        state.apply(br#"["a",{"server":"x","db":"y"}]"#, None, 3);
        assert!(state.0.is_empty());
    }
}
