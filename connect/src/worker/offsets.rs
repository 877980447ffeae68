//! How far connectors have come (KIP-875): of a source its own places, of a sink the offsets of its consumer group.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use serde_json::{Value as Json, json};
use tidemill_client::{Admin, AdminError, ItemResults, OffsetAndMetadata, TopicPartition};
use tidemill_connect_api::{Config, OffsetMap, TopicPartition as SinkPartition};

use super::herder::Herder;
use super::request_error::RequestError;
use super::task_error::explain;
use crate::storage::{StoredConnector, TargetState};

/// A part of what a connector reads, and the place; no place forgets it.
pub(crate) type Place = (OffsetMap, Option<OffsetMap>);

fn object(value: Json) -> OffsetMap {
    value.as_object().cloned().unwrap_or_default()
}

impl Herder {
    /// Returns how far a connector has come.
    pub(crate) async fn offsets(&self, name: &str) -> Result<Vec<(OffsetMap, OffsetMap)>, RequestError> {
        let connector = self.connector(name)?;
        if !self.is_sink(&connector.config) {
            return Ok(self.surroundings.offsets.all(name));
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

    /// Makes an admin of the worker: what the connector overrides may refer to secrets.
    fn admin(&self, name: &str) -> Result<Admin, RequestError> {
        self.config().admin(&Config::new()).and_then(Admin::connect).map_err(|error| failed(name, &error))
    }

    /// Changes or forgets how far a stopped connector has come; without places, all that it has.
    pub(crate) async fn put_offsets(
        &self,
        name: &str,
        places: Option<Vec<Place>>,
    ) -> Result<(), RequestError> {
        let _change = self.change().await?;
        let connector = self.connector(name)?;
        if connector.target != TargetState::Stopped {
            return Err(RequestError::NotStopped { connector: name.to_owned() });
        }
        let places = match places {
            Some(places) => places,
            None => self.offsets(name).await?.into_iter().map(|(partition, _)| (partition, None)).collect(),
        };
        if self.is_sink(&connector.config) {
            return self.put_sink_offsets(name, &connector, &places).await;
        }
        let offsets = &self.surroundings.offsets;
        let entries =
            offsets.entries(name, places.iter().map(|(partition, offset)| (partition, offset.as_ref())));
        Ok(offsets.put(entries).await?)
    }

    async fn put_sink_offsets(
        &self,
        name: &str,
        connector: &StoredConnector,
        places: &[Place],
    ) -> Result<(), RequestError> {
        let places: Vec<(TopicPartition, Option<i64>)> =
            places.iter().map(sink_place).collect::<Result<_, _>>()?;
        let of_sink = |(TopicPartition { topic, partition }, offset): &(TopicPartition, Option<i64>)| {
            (SinkPartition { topic: Arc::clone(topic), partition: *partition }, *offset)
        };
        let (admin, group) = (self.admin(name)?, group(name, &self.connector(name)?.config));
        // The group comes last: a request to forget everything finds there what that is, also when it is sent again.
        self.alter_kept_offsets(name, connector, places.iter().map(of_sink).collect()).await?;
        let mut offsets = BTreeMap::new();
        let mut forgotten = Vec::new();
        for (partition, offset) in places {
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

/// Reads `{"kafka_topic":"a","kafka_partition":0}` and `{"kafka_offset":7}`; numbers may be texts.
fn sink_place((partition, offset): &Place) -> Result<(TopicPartition, Option<i64>), RequestError> {
    let number = |map: &OffsetMap, key: &str| match map.get(key)? {
        Json::String(text) => text.trim().parse().ok(),
        value => value.as_i64(),
    };
    let wrong = || {
        let expected = r#"{"partition":{"kafka_topic":"a","kafka_partition":0},"offset":{"kafka_offset":7}}"#;
        RequestError::BadRequest { reason: format!("The offsets of a sink have the form {expected}") }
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
    fn places_of_sinks_are_read_also_with_numbers_as_texts() {
        let place = |partition, offset| sink_place(&(object(partition), Some(object(offset))));
        let read = place(json!({ "kafka_topic": "a", "kafka_partition": "1" }), json!({ "kafka_offset": 7 }));
        assert_eq!(read.unwrap(), (TopicPartition::new("a", 1), Some(7)));
        for offset in [json!({}), json!({ "kafka_offset": -1 }), json!({ "kafka_offset": "x" })] {
            assert!(place(json!({ "kafka_topic": "a", "kafka_partition": 1 }), offset).is_err());
        }
        assert!(place(json!({ "topic": "a" }), json!({ "kafka_offset": 7 })).is_err());
    }
}
