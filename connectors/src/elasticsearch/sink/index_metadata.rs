//! Reads and stores what an index knows about the versions of each topic, in the `_meta` object of its mapping.
//!
//! ```text
//! {"tidemill":{"topics":{"TOPIC":{"id":"hM3..","epoch":"","base":0,"has_outdated_documents":false}}}}
//! ```

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tidemill_connect_api::ConnectorError;

use super::indexes::newest_index;
use super::keyless::change_version;
use super::scroll::Scroll;
use crate::elasticsearch::client::{RequestError, SearchClient};

/// The distance between two bases, which exceeds every offset.
pub(super) const BASE_STEP: i64 = 1 << 40;

/// What an index stores about a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TopicEntry {
    pub(super) id: Option<String>,
    pub(super) epoch: String,
    pub(super) base: i64,
    /// Whether the topic is read from its start with this base, and the documents below it have not been deleted.
    pub(super) has_outdated_documents: bool,
}

/// The `_meta` object of an index, as seen by one consumed topic.
pub(super) struct IndexMetadata<'a> {
    client: &'a SearchClient,
    pub(super) index: &'a str,
    /// The index that has the object, if `index` is an alias.
    concrete_index: String,
    pub(super) topic: &'a str,
    meta: Json,
}

impl<'a> IndexMetadata<'a> {
    pub(super) async fn read(
        client: &'a SearchClient,
        index: &'a str,
        topic: &'a str,
    ) -> Result<Self, ConnectorError> {
        let newest = newest_index(client, index).await;
        let newest =
            newest.map_err(|error| error.during(format!("read the id of topic {topic} in {index}")))?;
        let mut meta = Some(newest.mappings["_meta"].clone()).filter(Json::is_object).unwrap_or_default();
        if !meta["tidemill"]["topics"].is_object() {
            meta["tidemill"] = json!({ "topics": {} });
        }
        Ok(Self { client, index, concrete_index: newest.name, topic, meta })
    }

    pub(super) fn entry(&self) -> Option<TopicEntry> {
        TopicEntry::deserialize(&self.meta["tidemill"]["topics"][self.topic]).ok()
    }

    pub(super) fn set_entry(&mut self, entry: &TopicEntry) {
        self.meta["tidemill"]["topics"][self.topic] = json!(entry);
    }

    pub(super) async fn store(&self) -> Result<(), RequestError> {
        let path = format!("/{}/_mapping", self.index);
        self.client.send(Method::PUT, &path, &json!({ "_meta": self.meta })).await.map(drop)
    }

    pub(super) fn failure(&self, error: RequestError) -> ConnectorError {
        error.during(format!("store the id of topic {} in {}", self.topic, self.index))
    }

    /// Returns the highest base among the entries of all topics.
    pub(super) fn highest_stored_base(&self) -> i64 {
        let entries = self.meta["tidemill"]["topics"].as_object().into_iter().flatten();
        entries.filter_map(|(_, entry)| entry["base"].as_i64()).max().unwrap_or_default()
    }

    /// Returns the highest base among the documents, or 0 if the user may not store a base.
    pub(super) async fn highest_used_base(&self) -> Result<i64, ConnectorError> {
        // If the result cannot be stored, each start of the task would list the documents again.
        match self.store().await {
            Err(error) if error.is_temporary() => return Err(self.failure(error)),
            Err(_) => return Ok(0),
            Ok(()) => {}
        }
        let mut documents = Scroll::new(&self.concrete_index, false);
        let mut highest_version = 0;
        loop {
            let page = documents.next(self.client).await?;
            match page.iter().map(|hit| change_version(&hit.id, hit.version)).max() {
                Some(version) => highest_version = highest_version.max(version),
                None => return Ok(highest_version - highest_version % BASE_STEP),
            }
        }
    }
}
