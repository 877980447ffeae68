//! Reads and writes the offset topic, which stores the offsets of source connectors.
//!
//! ```text
//! ["CONNECTOR",{partition}]   {offset}, or null once it is reset
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Value as Json, json};
use tidemill_connect_api::OffsetMap;

use super::local_table::LocalTable;
use super::table::{Entry, ReplayState, StorageError, Table};
use crate::config::WorkerConfig;

/// The offset topic and its replayed state.
pub(crate) struct OffsetTopic {
    topic: Arc<str>,
    table: Table<OffsetState>,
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
            Some(file) => Table::Local(LocalTable::open(file)?),
            None => Table::open(config, &config.offset_topic).await?,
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

    /// Returns all partitions of a connector with their offsets.
    pub(crate) fn all(&self, connector: &str) -> Vec<(OffsetMap, OffsetMap)> {
        let state = self.table.state();
        let of_connector = state.0.iter().filter(|((name, _), _)| name == connector);
        of_connector.map(|(_, stored)| (stored.partition.clone(), stored.offset.clone())).collect()
    }

    /// Returns the entries that store the given offsets. A `None` offset becomes a tombstone.
    pub(crate) fn entries<'a>(
        &self,
        connector: &str,
        offsets: impl IntoIterator<Item = (&'a OffsetMap, Option<&'a OffsetMap>)>,
    ) -> Vec<Entry> {
        let state = self.table.state();
        let entry = |(partition, offset): (&OffsetMap, Option<&OffsetMap>)| {
            let known = state.0.get(&partition_key(connector, partition)).map(|stored| stored.key.clone());
            let key = known.unwrap_or_else(|| json!([connector, partition]).to_string().into());
            (key, offset.map(|offset| Bytes::from(json!(offset).to_string())))
        };
        offsets.into_iter().map(entry).collect()
    }

    /// Writes entries, and returns when they are acknowledged.
    pub(crate) async fn write(&self, entries: Vec<Entry>) -> Result<(), StorageError> {
        self.table.write(entries).await
    }

    /// Writes entries, and returns when they have been read back and applied.
    pub(crate) async fn put(&self, entries: Vec<Entry>) -> Result<(), StorageError> {
        self.table.put(entries).await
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
    fn a_partition_is_the_same_whatever_the_order_of_its_fields() {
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
