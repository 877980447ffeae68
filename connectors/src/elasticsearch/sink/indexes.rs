//! Creates a topic's index or data stream on its first record, and adds field mappings from record schemas.

use std::collections::HashMap;
use std::sync::Arc;

use reqwest::Method;
use serde_json::{Value as Json, json};
use tidemill_connect_api::{ConnectorError, Record, Schema};

use super::config::{SinkConfig, Target};
use super::mapping;
use crate::elasticsearch::client::{RequestError, SearchClient};

/// Fields that a new data stream maps by default.
const DEFAULT_STREAM_FIELDS: [&str; 2] = ["@timestamp", "data_stream"];

/// The indexes that a task has prepared, by topic.
pub(super) struct Indexes {
    client: Arc<SearchClient>,
    config: Arc<SinkConfig>,
    by_topic: HashMap<Arc<str>, Index>,
}

/// The index of a topic.
pub(super) struct Index {
    pub(super) name: String,
    /// The fields that [`mapping::is_raw`] finds.
    pub(super) raw_fields: Vec<Arc<str>>,
    /// The schema for which the mapping was last compared.
    schema: Option<Arc<Schema>>,
}

impl Indexes {
    pub(super) fn new(client: Arc<SearchClient>, config: Arc<SinkConfig>) -> Self {
        Self { client, config, by_topic: HashMap::new() }
    }

    /// Returns the name of a topic's index, unless the topic is missing from the mapping to existing resources.
    pub(super) fn name(&self, topic: &str) -> Option<String> {
        self.config.target.name(self.config.index_names.get(topic).map_or(topic, String::as_str))
    }

    /// Makes the next record of each topic prepare its index again.
    pub(super) fn forget(&mut self) {
        self.by_topic.clear();
    }

    /// Returns the index that a record goes to, after creating it and mapping its fields if necessary.
    pub(super) async fn of(&mut self, record: &Record) -> Result<&Index, ConnectorError> {
        let topic = &record.topic;
        if !self.by_topic.contains_key(topic) {
            let name = self.name(topic).ok_or_else(|| {
                let reason = "the topic is missing from the mapping of topics to existing resources: add it";
                ConnectorError::failed(format!("find the index of topic {topic}"), reason)
            })?;
            self.create_if_missing(&name).await.map_err(|error| error.during(format!("prepare {name}")))?;
            self.by_topic.insert(Arc::clone(topic), Index { name, raw_fields: Vec::new(), schema: None });
        }
        let index = self.by_topic.get_mut(topic).expect("the entry was inserted above");
        let is_new = |schema: &&Arc<Schema>| {
            index.schema.as_ref().is_none_or(|known| !Arc::ptr_eq(known, schema) && known != *schema)
        };
        if let Some(schema) = record.value.schema.as_ref().filter(is_new) {
            let wanted = mapping::of_documents(schema, self.config.documents.has_compact_maps);
            let wanted = wanted.filter(|_| !self.config.schema_ignored.contain(topic));
            let existing = map(&self.client, &index.name, wanted).await;
            let existing =
                existing.map_err(|error| error.during(format!("update the mapping of {}", index.name)))?;
            let raw = schema
                .fields()
                .iter()
                .filter(|field| mapping::is_raw(&field.schema, &existing[&*field.name]));
            index.raw_fields = raw.map(|field| Arc::clone(&field.name)).collect();
            index.schema = Some(Arc::clone(schema));
        }
        Ok(index)
    }

    /// Returns whether several topics write to an index, according to the configuration and the records so
    /// far.
    pub(super) fn is_shared(&self, index: &str) -> bool {
        let mapped = match &self.config.target {
            Target::Existing(names) => names,
            _ => &self.config.index_names,
        };
        mapped.values().filter(|name| *name == index).count() > 1
            || self.by_topic.values().filter(|known| known.name == index).count() > 1
    }

    async fn create_if_missing(&self, name: &str) -> Result<(), RequestError> {
        let path = match &self.config.target {
            Target::Existing(_) => return has_fields(&self.client, name).await.map(drop),
            Target::Index => format!("/{name}"),
            Target::DataStream { .. } => format!("/_data_stream/{name}"),
        };
        match has_fields(&self.client, name).await {
            Err(RequestError::Refused { status: 404, .. }) => {}
            found => return found.map(drop),
        }
        match self.create(&path).await {
            // Elasticsearch has templates for logs and metrics, OpenSearch has none.
            Err(RequestError::Refused { reason, .. }) if reason.contains("no matching index template") => {
                let template = json!({ "index_patterns": [name], "data_stream": {} });
                self.client.send(Method::PUT, &format!("/_index_template/{name}"), &template).await?;
                self.create(&path).await
            }
            created => created,
        }
    }

    async fn create(&self, path: &str) -> Result<(), RequestError> {
        match self.client.call(Method::PUT, path, None).await {
            // Another task created it first.
            Err(RequestError::Refused { reason, .. })
                if reason.starts_with("resource_already_exists_exception") =>
            {
                Ok(())
            }
            created => created.map(drop),
        }
    }
}

/// Maps the `wanted` fields that an index lacks, unless it has dynamic mapping rules. Returns the previous
/// field mappings.
async fn map(client: &SearchClient, index: &str, wanted: Option<Json>) -> Result<Json, RequestError> {
    let answer = client.call(Method::GET, &format!("/{index}/_mapping"), None).await?;
    // The last index behind an alias or a data stream is the newest.
    let last = answer.as_object().and_then(|indexes| indexes.values().next_back());
    let mappings = last.map_or(&Json::Null, |index| &index["mappings"]);
    let existing = &mappings["properties"];
    let has_rules =
        any_own(existing) && ["dynamic", "dynamic_templates"].iter().any(|key| !mappings[key].is_null());
    if let Some(Json::Object(mut fields)) =
        wanted.map(|mut wanted| wanted["properties"].take()).filter(|_| !has_rules)
    {
        fields.retain(|name, _| existing[name].is_null());
        if !fields.is_empty() {
            client.send(Method::PUT, &format!("/{index}/_mapping"), &json!({ "properties": fields })).await?;
        }
    }
    Ok(existing.clone())
}

/// Returns whether an index has any mapped fields beyond the defaults.
async fn has_fields(client: &SearchClient, index: &str) -> Result<bool, RequestError> {
    let answer = client.call(Method::GET, &format!("/{index}/_mapping"), None).await?;
    // For an alias or data stream, the response lists the backing indexes.
    let mut behind = answer.as_object().into_iter().flatten();
    Ok(behind.any(|(_, index)| any_own(&index["mappings"]["properties"])))
}

fn any_own(properties: &Json) -> bool {
    let mut names = properties.as_object().into_iter().flatten();
    names.any(|(name, _)| !DEFAULT_STREAM_FIELDS.contains(&name.as_str()))
}
