//! Connector configurations that several modules use.

use serde_json::{Value as Json, json};

/// Returns the configuration of an Elasticsearch sink that reads JSON without schemas.
pub(crate) fn sink(url: &str, topic: &str) -> Json {
    json!({
        "connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
        "connection.url": url, "topics": topic, "read.timeout.ms": "30000",
        "key.converter": "org.apache.kafka.connect.storage.StringConverter",
        "value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false",
        "behavior.on.null.values": "delete",
    })
}

/// Returns a configuration with more keys.
pub(crate) fn with(mut config: Json, keys: Json) -> Json {
    config.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
    config
}

/// Returns the keys with which a source creates topics of three partitions.
pub(crate) fn three_partitions() -> Json {
    json!({ "topic.creation.default.partitions": "3", "topic.creation.default.replication.factor": "1" })
}
