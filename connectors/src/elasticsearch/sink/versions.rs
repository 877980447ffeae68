//! Keeps document versions increasing when a topic is recreated or delivered again.
//!
//! ```text
//! version  = base + offset
//! _meta    {"tidemill":{"topics":{"TOPIC":{"id":"hM3..","epoch":"","base":0}}}}
//! ```
//!
//! The index stores the base, so that it also holds for a connector with another name or with reset offsets.

use std::collections::HashMap;
use std::sync::Arc;

use reqwest::Method;
use serde_json::{Value as Json, json};
use tidemill_connect_api::ConnectorError;
use tidemill_connect_api::TopicBinding;

use super::config::{DocumentConfig, WriteMethod};
use super::indexes::mappings;
use crate::elasticsearch::client::{RequestError, SearchClient};
use crate::topic_targets::TopicTargets;

/// The distance between two bases, which exceeds every offset.
const BASE_STEP: i64 = 1 << 40;

/// The version bases that a task has read.
pub(super) struct VersionBases {
    client: Arc<SearchClient>,
    /// Whether versions derive from offsets.
    is_needed: bool,
    /// By consumed topic and index.
    known: HashMap<Arc<str>, HashMap<String, i64>>,
}

impl VersionBases {
    pub(super) fn new(client: &Arc<SearchClient>, documents: &DocumentConfig) -> Self {
        let is_needed = documents.method == WriteMethod::Insert
            && documents.version_header.is_none()
            && documents.time_fields.is_none()
            && !documents.key_ignored.all;
        Self { client: Arc::clone(client), is_needed, known: HashMap::new() }
    }

    /// Returns the number to add to the offsets of a consumed topic.
    pub(super) async fn get(
        &mut self,
        targets: &TopicTargets,
        topic: &Arc<str>,
        index: &str,
    ) -> Result<i64, ConnectorError> {
        if let Some(base) = self.known.get(topic).and_then(|bases| bases.get(index)) {
            return Ok(*base);
        }
        let base = match targets.binding(topic).filter(|_| self.is_needed) {
            Some(binding) => stored_base(&self.client, index, topic, binding).await,
            None => Ok(0),
        };
        let base = base.map_err(|error| error.during(format!("store the id of topic {topic} in {index}")))?;
        self.known.entry(Arc::clone(topic)).or_default().insert(index.to_owned(), base);
        Ok(base)
    }

    /// Discards the bases of a topic, and returns whether it had any.
    pub(super) fn forget(&mut self, topic: &str) -> bool {
        self.known.remove(topic).is_some()
    }
}

/// Returns the version base of a consumed topic in an index, and stores it there if it is new.
async fn stored_base(
    client: &SearchClient,
    index: &str,
    topic: &str,
    binding: &TopicBinding,
) -> Result<i64, RequestError> {
    let mut meta =
        Some(mappings(client, index).await?["_meta"].clone()).filter(Json::is_object).unwrap_or_default();
    let entry = next_entry(&meta["tidemill"]["topics"], topic, binding);
    let base = entry["base"].as_i64().unwrap_or_default();
    if entry == meta["tidemill"]["topics"][topic] {
        return Ok(base);
    }
    if !meta["tidemill"]["topics"].is_object() {
        meta["tidemill"] = json!({ "topics": {} });
    }
    meta["tidemill"]["topics"][topic] = entry;
    match client.send(Method::PUT, &format!("/{index}/_mapping"), &json!({ "_meta": meta })).await {
        // A user who may only write documents can do so until a topic is recreated.
        Err(error) if base == 0 && !error.is_temporary() => Ok(0),
        stored => stored.map(|_| base),
    }
}

/// Returns the entry of a topic. It gets a base above all others if its log or its epoch is new.
fn next_entry(topics: &Json, topic: &str, binding: &TopicBinding) -> Json {
    let known = &topics[topic];
    let bases = topics.as_object().into_iter().flatten().filter_map(|(_, entry)| entry["base"].as_i64());
    let highest = bases.max().unwrap_or_default();
    let has_new_log =
        known["id"].as_str().zip(binding.topic_id.as_deref()).is_some_and(|(old, new)| old != new);
    let has_new_epoch = !binding.epoch.is_empty() && known["epoch"] != binding.epoch;
    match known.is_object() {
        _ if has_new_log || has_new_epoch => {
            json!({ "id": binding.topic_id, "epoch": binding.epoch, "base": highest + BASE_STEP })
        }
        true => known.clone(),
        false => json!({ "id": binding.topic_id, "epoch": "", "base": highest }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_base_rises_once_for_each_new_log_or_epoch() {
        let mut topics = json!({});
        let mut base = |id: &str, epoch: &str| {
            let mut binding = TopicBinding::default();
            binding.topic_id = Some(id.to_owned());
            binding.epoch = epoch.to_owned();
            topics["t"] = next_entry(&topics, "t", &binding);
            topics["t"]["base"].as_i64().unwrap() / BASE_STEP
        };
        let bases =
            [base("a", ""), base("a", ""), base("b", ""), base("b", "1"), base("b", "1"), base("b", "")];
        assert_eq!(bases, [0, 0, 1, 2, 2, 2]);
    }
}
