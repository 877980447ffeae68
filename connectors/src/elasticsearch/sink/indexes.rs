//! Creates a topic's index or data stream on its first record, and adds field mappings from record schemas.

use std::collections::HashMap;
use std::sync::Arc;

use reqwest::Method;
use serde_json::{Value as Json, json};
use tidemill_connect_api::{ConnectorError, Record, Schema};

use super::config::{DocumentTarget, SinkConfig};
use super::mapping;
use crate::elasticsearch::client::{RequestError, SearchClient};
use crate::preset::with_suffix;

/// Fields that a new data stream maps by default.
const DEFAULT_STREAM_FIELDS: [&str; 2] = ["@timestamp", "data_stream"];
/// Room for Postgres's 1,600 columns, each with a subfield, and for their earlier names.
const MAX_OWNED_FIELDS: usize = 10_000;
const MAX_INDEX_BYTES: usize = 255;

/// The indexes that a task has prepared, by topic.
pub(super) struct PreparedIndexes {
    client: Arc<SearchClient>,
    config: Arc<SinkConfig>,
    by_topic: HashMap<Arc<str>, PreparedIndex>,
    /// If set, a conflicting type does not recreate an index.
    pub(super) has_other_writers: bool,
}

/// The index of a topic.
pub(super) struct PreparedIndex {
    pub(super) name: String,
    /// The fields that [`mapping::is_raw`] finds.
    pub(super) raw_fields: Vec<Arc<str>>,
    /// The schema for which the mapping was last compared.
    schema: Option<Arc<Schema>>,
}

impl PreparedIndexes {
    pub(super) fn new(client: Arc<SearchClient>, config: Arc<SinkConfig>) -> Self {
        Self { client, config, by_topic: HashMap::new(), has_other_writers: false }
    }

    /// Returns the name of a topic's index, unless the topic is missing from the mapping to existing resources.
    pub(super) fn configured_name(&self, topic: &str) -> Option<String> {
        self.config.target.name(self.config.index_names.get(topic).map_or(topic, String::as_str))
    }

    /// Returns whether the index of a topic belongs to that topic alone.
    pub(super) fn is_owned(&self, topic: &str) -> bool {
        self.config.is_preset
            && self.config.target == DocumentTarget::Index
            && !self.config.index_names.contains_key(topic)
    }

    /// Returns the name of a topic's index. An owned index whose name another topic has taken gets a suffix.
    pub(super) async fn find(&self, topic: &str) -> Result<String, ConnectorError> {
        let action = || format!("find the index of topic {topic}");
        let reason = "the topic is missing from the mapping of topics to existing resources: add it";
        let name = self.configured_name(topic).ok_or_else(|| ConnectorError::failed(action(), reason))?;
        if !self.is_owned(topic) {
            return Ok(name);
        }
        let suffixed = with_suffix(&name, topic, MAX_INDEX_BYTES);
        let owner = async |name: &str| match mappings(&self.client, name).await {
            Err(RequestError::Refused { status: 404, .. }) => Ok(None),
            found => {
                found.map(|found| owner(&found).map(str::to_owned)).map_err(|error| error.during(action()))
            }
        };
        let is_taken = owner(&name).await?.is_some_and(|owner| owner != topic);
        Ok(if is_taken || owner(&suffixed).await?.is_some() { suffixed } else { name })
    }

    /// Makes the next record of each topic prepare its index again.
    pub(super) fn forget(&mut self) {
        self.by_topic.clear();
    }

    /// Returns the index that a record goes to, after creating it and mapping its fields if necessary.
    pub(super) async fn of(&mut self, record: &Record) -> Result<&PreparedIndex, ConnectorError> {
        let topic = &record.topic;
        if !self.by_topic.contains_key(topic) {
            let mut name = self.find(topic).await?;
            // Another task may take the name at the same time.
            loop {
                self.create_if_missing(&name, topic)
                    .await
                    .map_err(|error| error.during(format!("prepare {name}")))?;
                let found = self.find(topic).await?;
                if std::mem::replace(&mut name, found) == name {
                    break;
                }
            }
            self.by_topic
                .insert(Arc::clone(topic), PreparedIndex { name, raw_fields: Vec::new(), schema: None });
        }
        let is_owned = self.is_owned(topic);
        let index = self.by_topic.get_mut(topic).expect("the entry was inserted above");
        let is_new = |schema: &&Arc<Schema>| {
            index.schema.as_ref().is_none_or(|known| !Arc::ptr_eq(known, schema) && known != *schema)
        };
        if let Some(schema) = record.value.schema.as_ref().filter(is_new) {
            let wanted = mapping::of_documents(schema, self.config.documents.has_compact_maps);
            let wanted = wanted.filter(|_| !self.config.schema_ignored.contain(topic));
            let owner = (self.config.is_preset && !self.has_other_writers).then_some(&**topic);
            let existing = map(&self.client, &index.name, wanted, owner).await;
            let existing =
                existing.map_err(|error| error.during(format!("update the mapping of {}", index.name)))?;
            let raw = schema
                .fields()
                .iter()
                .filter(|field| !is_owned && mapping::is_raw(&field.schema, &existing[&*field.name]));
            index.raw_fields = raw.map(|field| Arc::clone(&field.name)).collect();
            index.schema = Some(Arc::clone(schema));
        }
        Ok(index)
    }

    /// Returns whether several topics write to an index, according to the configuration and the records so
    /// far.
    pub(super) fn is_shared(&self, index: &str) -> bool {
        let mapped = match &self.config.target {
            DocumentTarget::Existing(names) => names,
            _ => &self.config.index_names,
        };
        mapped.values().filter(|name| *name == index).count() > 1
            || self.by_topic.values().filter(|known| known.name == index).count() > 1
    }

    async fn create_if_missing(&self, name: &str, topic: &str) -> Result<(), RequestError> {
        let path = match &self.config.target {
            DocumentTarget::Existing(_) => return has_fields(&self.client, name).await.map(drop),
            DocumentTarget::Index => format!("/{name}"),
            DocumentTarget::DataStream { .. } => format!("/_data_stream/{name}"),
        };
        match has_fields(&self.client, name).await {
            Err(RequestError::Refused { status: 404, .. }) => {}
            found => return found.map(drop),
        }
        let body = self.is_owned(topic).then(|| owned_index(topic, json!({})));
        match self.create(&path, body).await {
            // Elasticsearch has templates for logs and metrics, OpenSearch has none.
            Err(RequestError::Refused { reason, .. }) if reason.contains("no matching index template") => {
                let template = json!({ "index_patterns": [name], "data_stream": {} });
                self.client.send(Method::PUT, &format!("/_index_template/{name}"), &template).await?;
                self.create(&path, None).await
            }
            created => created,
        }
    }

    async fn create(&self, path: &str, body: Option<Json>) -> Result<(), RequestError> {
        match self.client.call(Method::PUT, path, body.map(|body| body.to_string().into_bytes())).await {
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

/// Returns the definition of an index that belongs to a topic.
fn owned_index(topic: &str, properties: Json) -> Json {
    json!({
        "settings": { "index.mapping.total_fields.limit": MAX_OWNED_FIELDS },
        "mappings": { "_meta": { "tidemill": { "owner": topic, "topics": {} } }, "properties": properties },
    })
}

fn owner(mappings: &Json) -> Option<&str> {
    mappings["_meta"]["tidemill"]["owner"].as_str()
}

/// Returns the mappings of an index. For an alias or a data stream, those of its newest index.
pub(super) async fn mappings(client: &SearchClient, index: &str) -> Result<Json, RequestError> {
    Ok(newest_index(client, index).await?.mappings)
}

/// An index, as opposed to an alias or a data stream.
#[derive(Default)]
pub(super) struct ConcreteIndex {
    pub(super) name: String,
    pub(super) mappings: Json,
}

/// Returns the index with a name, or the newest one behind it.
pub(super) async fn newest_index(client: &SearchClient, name: &str) -> Result<ConcreteIndex, RequestError> {
    let mut answer = client.call(Method::GET, &format!("/{name}/_mapping"), None).await?;
    let Some((name, index)) = answer.as_object_mut().and_then(|indexes| indexes.iter_mut().next_back())
    else {
        return Ok(ConcreteIndex::default());
    };
    Ok(ConcreteIndex { name: name.clone(), mappings: index["mappings"].take() })
}

/// Creates an owned index again if it has a field that would reject the values of its new type. That field is then
/// stored without being indexed. The worker notices the new index, and delivers the topic again.
async fn replace_conflicts(
    client: &SearchClient,
    index: &str,
    mappings: &mut Json,
    wanted: &Json,
) -> Result<(), RequestError> {
    let mut has_conflict = false;
    for (name, field) in mappings["properties"].as_object_mut().into_iter().flatten() {
        if !mapping::accepts(field, &wanted["properties"][name]) {
            tracing::warn!(
                index,
                field = name,
                "creating the index again, because the type of a field has changed"
            );
            *field = json!({ "type": "object", "enabled": false });
            has_conflict = true;
        }
    }
    if has_conflict {
        let definition = owned_index(owner(mappings).unwrap_or_default(), mappings["properties"].clone());
        client.call(Method::DELETE, &format!("/{index}"), None).await?;
        client.send(Method::PUT, &format!("/{index}"), &definition).await?;
    }
    Ok(())
}

/// Maps the `wanted` fields that an index lacks, unless it has dynamic mapping rules. Returns the previous
/// field mappings. `topic` is given if an index that belongs to it may be recreated.
async fn map(
    client: &SearchClient,
    index: &str,
    wanted: Option<Json>,
    topic: Option<&str>,
) -> Result<Json, RequestError> {
    let mut mappings = mappings(client, index).await?;
    if let Some(wanted) = wanted.as_ref().filter(|_| topic.is_some() && owner(&mappings) == topic) {
        replace_conflicts(client, index, &mut mappings, wanted).await?;
    }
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
