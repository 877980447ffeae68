//! Reads, alters and resets connector offsets (KIP-875): source offsets in the offset topic, and sink offsets
//! in the consumer group.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use serde_json::{Value as Json, json};
use tidemill_client::{Admin, AdminError, ItemResults, OffsetAndMetadata, TopicPartition};
use tidemill_connect_api::{Config, OffsetMap, TopicPartition as SinkPartition};

use super::herder::Herder;
use super::request_error::RequestError;
use super::sink;
use super::task_error::explain;
use crate::storage::{StoredConnector, TargetState};

/// A requested change to the offset of one partition.
pub(crate) struct OffsetChange {
    pub(crate) partition: OffsetMap,
    /// The new offset; `None` resets the offset.
    pub(crate) offset: Option<OffsetMap>,
}

fn object(value: Json) -> OffsetMap {
    value.as_object().cloned().unwrap_or_default()
}

impl Herder {
    /// Returns a connector's offsets.
    pub(crate) async fn offsets(&self, name: &str) -> Result<Vec<(OffsetMap, OffsetMap)>, RequestError> {
        let connector = self.connector(name)?;
        if !self.is_sink(&connector.config) {
            return Ok(self.shared.offsets.all(name));
        }
        let offsets = self.admin(name)?.list_group_offsets(&group(name, &connector.config), None).await;
        let entry = |(partition, offset): (TopicPartition, OffsetAndMetadata)| {
            let TopicPartition { topic, partition } = partition;
            (
                object(json!({ "kafka_topic": &*topic, "kafka_partition": partition })),
                object(json!({ "kafka_offset": offset.offset })),
            )
        };
        Ok(offsets.map_err(|error| failed(name, &error))?.into_iter().map(entry).collect())
    }

    /// Creates an admin client from the worker's settings only, because the connector's overrides may contain
    /// unresolved secrets.
    fn admin(&self, name: &str) -> Result<Admin, RequestError> {
        self.config().admin(&Config::new()).and_then(Admin::connect).map_err(|error| failed(name, &error))
    }

    /// Alters the offsets of a stopped connector, or resets all of them if `changes` is `None`.
    pub(crate) async fn put_offsets(
        &self,
        name: &str,
        changes: Option<Vec<OffsetChange>>,
    ) -> Result<(), RequestError> {
        let _change = self.change().await?;
        let connector = self.connector(name)?;
        if connector.target != TargetState::Stopped {
            return Err(RequestError::NotStopped { connector: name.to_owned() });
        }
        let is_reset = changes.is_none();
        let changes = match changes {
            Some(changes) => changes,
            None => {
                let current = self.offsets(name).await?;
                current.into_iter().map(|(partition, _)| OffsetChange { partition, offset: None }).collect()
            }
        };
        let offsets = &self.shared.offsets;
        offsets.catch_up().await?;
        if self.is_sink(&connector.config) {
            self.put_sink_offsets(name, &connector, &changes).await?;
            // The user's offsets replace what the worker knows of these partitions.
            let altered: Vec<TopicPartition> =
                changes.iter().flat_map(sink_offset).map(|(partition, _)| partition).collect();
            return Ok(sink::accept_offsets(offsets, name, (!is_reset).then_some(&altered[..])).await?);
        }
        let entries =
            offsets.entries(name, changes.iter().map(|change| (&change.partition, change.offset.as_ref())));
        Ok(offsets.put(entries).await?)
    }

    async fn put_sink_offsets(
        &self,
        name: &str,
        connector: &StoredConnector,
        changes: &[OffsetChange],
    ) -> Result<(), RequestError> {
        let changes: Vec<(TopicPartition, Option<i64>)> =
            changes.iter().map(sink_offset).collect::<Result<_, _>>()?;
        let of_sink = |(TopicPartition { topic, partition }, offset): &(TopicPartition, Option<i64>)| {
            (SinkPartition { topic: Arc::clone(topic), partition: *partition }, *offset)
        };
        let admin = self.admin(name)?;
        let group = group(name, &self.connector(name)?.config);
        // Change the group last: a full reset reads its list of partitions from the group, and must be safe
        // to retry.
        self.alter_kept_offsets(name, connector, changes.iter().map(of_sink).collect()).await?;
        let mut offsets = BTreeMap::new();
        let mut forgotten = Vec::new();
        for (partition, offset) in changes {
            match offset {
                Some(offset) => drop(offsets.insert(partition, OffsetAndMetadata::new(offset))),
                None => forgotten.push(partition),
            }
        }
        let halfway = |error: AdminError| RequestError::GroupBehind {
            connector: name.to_owned(),
            reason: explain(&error),
        };
        let check = |results: Result<ItemResults<TopicPartition, ()>, AdminError>| {
            let results = results.map_err(halfway)?;
            results.into_iter().try_for_each(|(_, result)| result.map_err(halfway))
        };
        if !offsets.is_empty() {
            check(admin.alter_group_offsets(&group, &offsets).await)?;
        }
        if !forgotten.is_empty() {
            check(admin.delete_group_offsets(&group, &forgotten).await)?;
        }
        Ok(())
    }
}

/// Returns the consumer group of a sink.
pub(super) fn group(connector: &str, config: &Config) -> String {
    let chosen = config.get("consumer.override.group.id").map(|id| id.trim()).filter(|id| !id.is_empty());
    chosen.map_or_else(|| format!("connect-{connector}"), str::to_owned)
}

fn failed(connector: &str, error: &dyn Error) -> RequestError {
    RequestError::Group { connector: connector.to_owned(), reason: explain(error) }
}

/// Parses `{"kafka_topic":"a","kafka_partition":0}` and `{"kafka_offset":7}`. Numbers may be strings.
fn sink_offset(change: &OffsetChange) -> Result<(TopicPartition, Option<i64>), RequestError> {
    let OffsetChange { partition, offset } = change;
    let number = |map: &OffsetMap, key: &str| match map.get(key)? {
        Json::String(text) => text.trim().parse().ok(),
        value => value.as_i64(),
    };
    let wrong = || {
        let expected = r#"{"partition":{"kafka_topic":"a","kafka_partition":0},"offset":{"kafka_offset":7}}"#;
        RequestError::BadRequest { reason: format!("Sink connector offsets must have the form {expected}") }
    };
    let topic = partition.get("kafka_topic").and_then(Json::as_str).ok_or_else(wrong)?;
    let number_of = number(partition, "kafka_partition").and_then(|number| i32::try_from(number).ok());
    let offset = offset
        .as_ref()
        .map(|offset| number(offset, "kafka_offset").filter(|offset| *offset >= 0).ok_or_else(wrong));
    Ok((TopicPartition::new(topic, number_of.ok_or_else(wrong)?), offset.transpose()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sink_offsets_accept_numeric_strings() {
        let place = |partition, offset| {
            sink_offset(&OffsetChange { partition: object(partition), offset: Some(object(offset)) })
        };
        let read = place(json!({ "kafka_topic": "a", "kafka_partition": "1" }), json!({ "kafka_offset": 7 }));
        assert_eq!(read.unwrap(), (TopicPartition::new("a", 1), Some(7)));
        for offset in [json!({}), json!({ "kafka_offset": -1 }), json!({ "kafka_offset": "x" })] {
            assert!(place(json!({ "kafka_topic": "a", "kafka_partition": 1 }), offset).is_err());
        }
        assert!(place(json!({ "topic": "a" }), json!({ "kafka_offset": 7 })).is_err());
    }
}
