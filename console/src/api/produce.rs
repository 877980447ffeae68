//! Writes one record.

use axum::extract::Path;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::json;
use tidemill_client::{Producer, ProducerConfig, ProducerRecord};
use tidemill_registry_client::{RegistryClient, Side, Version, wire};
use tidemill_schemas::Json;

use crate::error::{ApiError, ApiResult, blocking, ok, only, parse};
use crate::session::Session;

const SETTINGS: [(&str, &str); 4] = [
    ("linger.ms", "0"),
    ("max.block.ms", "10000"),
    ("request.timeout.ms", "10000"),
    ("delivery.timeout.ms", "15000"),
];

/// A key or a value.
#[derive(Deserialize)]
#[serde(tag = "format", content = "text", rename_all = "lowercase")]
enum Part {
    Text(String),
    Hex(String),
    /// JSON for the latest schema of the topic's subject.
    Schema(String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewRecord {
    key: Option<Part>,
    value: Option<Part>,
    partition: Option<i32>,
    headers: Vec<(String, String)>,
}

fn encode(part: Part, side: Side, topic: &str, registry: Option<&RegistryClient>) -> ApiResult<Bytes> {
    let invalid = |error: &dyn std::fmt::Display| ApiError::invalid(format_args!("invalid {side}: {error}"));
    Ok(match part {
        Part::Text(text) => text.into(),
        Part::Hex(text) => {
            hex::decode(text.replace(char::is_whitespace, "")).map_err(|error| invalid(&error))?.into()
        }
        Part::Schema(text) => {
            let registry = registry.ok_or_else(|| invalid(&"the console has no schema.registry.url"))?;
            let latest = registry.version(&side.subject(topic), Version::Latest, false);
            let writer = latest
                .and_then(|latest| registry.schema_of(&latest)?.for_writing())
                .map_err(|error| invalid(&error))?;
            let json = Json::parse(text.as_bytes()).map_err(|error| invalid(&error))?;
            let mut output = wire::header(writer.id).to_vec();
            writer.schema.json_to_payload(&json, None, &mut output).map_err(|error| invalid(&error))?;
            output.into()
        }
    })
}

pub(super) async fn produce(Session(user): Session, Path(topic): Path<String>, body: Bytes) -> ApiResult {
    let NewRecord { key, value, partition, headers } = parse(&body)?;
    // The producer would create a missing topic.
    only(user.admin.describe_topics(&[&topic]).await?)?;
    let (producer, record) = blocking(move || {
        let part = |part: Option<Part>, side| {
            part.map(|part| encode(part, side, &topic, user.registry.as_ref())).transpose()
        };
        let mut record = headers
            .into_iter()
            .fold(ProducerRecord::new(&*topic), |record, (key, value)| record.header(key, value));
        record.key = part(key, Side::Key)?;
        record.value = part(value, Side::Value)?;
        record.partition = partition;
        let producer =
            ProducerConfig::from_properties(&user.properties(&SETTINGS)).and_then(Producer::connect);
        Ok((producer.map_err(ApiError::upstream)?, record))
    })
    .await?;
    let written = producer.send(record).await.map_err(ApiError::invalid)?.await.map_err(ApiError::invalid)?;
    ok(&json!({ "partition": written.partition, "offset": written.offset.to_string() }))
}
