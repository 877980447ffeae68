//! Keeps document versions increasing when a topic is recreated or delivered again.
//!
//! A version is a base plus the offset of the record. The index stores the base, so that it also holds for a connector with
//! another name or with reset offsets.

use std::collections::HashMap;
use std::sync::Arc;

use tidemill_connect_api::ConnectorError;
use tidemill_connect_api::TopicBinding;

use super::config::{DocumentConfig, WriteMethod};
use super::index_metadata::{BASE_STEP, IndexMetadata, TopicEntry};
use crate::elasticsearch::client::SearchClient;
use crate::topic_targets::TopicTargets;

/// The entries that a task has read for one log and epoch of a topic.
struct TopicEntries {
    /// Whether records of the epoch were written before this task began with it.
    is_resumed: bool,
    by_index: HashMap<String, TopicEntry>,
    warnings: Vec<String>,
}

/// The version bases that a task has read.
pub(super) struct VersionBases {
    client: Arc<SearchClient>,
    /// Whether versions derive from offsets.
    is_needed: bool,
    /// By consumed topic.
    known: HashMap<Arc<str>, TopicEntries>,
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
        if let Some(entry) = self.entry(topic, index) {
            return Ok(entry.base);
        }
        let binding = targets.binding(topic);
        self.begin(topic, binding.is_some_and(|binding| binding.has_consumed));
        let entries = self.known.get_mut(topic).expect("begin has added the topic");
        let entry = match binding.filter(|_| self.is_needed) {
            Some(binding) => {
                let metadata = IndexMetadata::read(&self.client, index, topic).await?;
                entries.register(metadata, binding).await?
            }
            None => TopicEntry::default(),
        };
        Ok(entries.by_index.entry(index.to_owned()).or_insert(entry).base)
    }

    /// Returns whether an index may have documents of an earlier reading of a topic. Call [`Self::get`] first.
    pub(super) fn has_outdated_documents(&self, topic: &str, index: &str) -> bool {
        self.entry(topic, index).is_some_and(|entry| entry.has_outdated_documents)
    }

    /// Stores that the documents below the base are deleted. Later ones with a low version are the result of a reindex.
    pub(super) async fn note_cleared(&mut self, topic: &str, index: &str) -> Result<(), ConnectorError> {
        let entry = self.known.get_mut(topic).and_then(|entries| entries.by_index.get_mut(index));
        let Some(entry) = entry.filter(|entry| entry.has_outdated_documents) else { return Ok(()) };
        let mut metadata = IndexMetadata::read(&self.client, index, topic).await?;
        let cleared = TopicEntry { has_outdated_documents: false, ..entry.clone() };
        // Another task may have begun a later epoch.
        if metadata.entry().as_ref() == Some(entry) {
            metadata.set_entry(&cleared);
            metadata.store().await.map_err(|error| metadata.failure(error))?;
        }
        *entry = cleared;
        Ok(())
    }

    /// Notes whether the task resumes a topic, unless it has already begun with it.
    pub(super) fn begin(&mut self, topic: &Arc<str>, is_resumed: bool) {
        let new = || TopicEntries { is_resumed, by_index: HashMap::new(), warnings: Vec::new() };
        self.known.entry(Arc::clone(topic)).or_insert_with(new);
    }

    /// Discards the bases of a topic, and returns whether it had any.
    pub(super) fn forget(&mut self, topic: &str) -> bool {
        self.known.remove(topic).is_some_and(|entries| !entries.by_index.is_empty())
    }

    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        self.known.values().flat_map(|entries| entries.warnings.iter().cloned())
    }

    fn entry(&self, topic: &str, index: &str) -> Option<&TopicEntry> {
        self.known.get(topic)?.by_index.get(index)
    }
}

impl TopicEntries {
    /// Returns the entry of a topic in an index, and stores it if it is new.
    async fn register(
        &mut self,
        mut metadata: IndexMetadata<'_>,
        binding: &TopicBinding,
    ) -> Result<TopicEntry, ConnectorError> {
        let known = metadata.entry();
        let mut highest_base = metadata.highest_stored_base();
        // Until a task notices that its index was replaced, it writes to the new one with the base of the old one.
        if known.is_none() && (self.is_resumed || !binding.epoch.is_empty()) {
            match metadata.highest_used_base().await {
                Err(ConnectorError::Failed { .. }) => self.warnings.push(format!(
                    "the new index {} may reject changes of topic {}, because its documents cannot be listed to find \
                     their versions. Grant the privileges read and maintenance, and verify the sink with --repair",
                    metadata.index, metadata.topic
                )),
                used_base => highest_base = highest_base.max(used_base?),
            }
        }
        let entry = next_entry(known.as_ref(), highest_base, binding, self.is_resumed);
        if known.as_ref() == Some(&entry) {
            return Ok(entry);
        }
        metadata.set_entry(&entry);
        match metadata.store().await {
            // A user who may only write documents can do so until a topic is recreated.
            Err(error) if entry.base > 0 || error.is_temporary() => Err(metadata.failure(error)),
            _ => Ok(entry),
        }
    }
}

/// Returns the entry of a topic. It gets a base above all others if its log or its epoch is new.
fn next_entry(
    known: Option<&TopicEntry>,
    highest_base: i64,
    binding: &TopicBinding,
    is_resumed: bool,
) -> TopicEntry {
    let known_id = known.and_then(|known| known.id.as_deref());
    let has_new_log = known_id.zip(binding.topic_id.as_deref()).is_some_and(|(old, new)| old != new);
    let known_epoch = known.map_or("", |known| &known.epoch);
    // Another sink has read the topic since. Its base makes the server reject the changes that it has applied.
    let is_overtaken = is_resumed && start_ms(&binding.epoch) < start_ms(known_epoch);
    let has_new_epoch = !binding.epoch.is_empty() && known_epoch != binding.epoch && !is_overtaken;
    let base = match known {
        // The versions that the documents have make the server reject redelivered changes.
        None if is_resumed && has_new_epoch => highest_base.max(BASE_STEP),
        _ if has_new_log || has_new_epoch => highest_base.saturating_add(BASE_STEP),
        Some(known) => return known.clone(),
        None => highest_base,
    };
    // A transform can route a topic to several indexes, some of which a rereading only reaches after a restart.
    let is_reread = !is_resumed || (binding.is_routed && known.is_some());
    TopicEntry {
        id: binding.topic_id.clone(),
        epoch: binding.epoch.clone(),
        base,
        has_outdated_documents: base > 0 && is_reread,
    }
}

fn start_ms(epoch: &str) -> i64 {
    epoch.parse().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follow(known: Option<&TopicEntry>, id: &str, epoch: &str, is_resumed: bool) -> TopicEntry {
        let mut binding = TopicBinding::default();
        binding.topic_id = Some(id.to_owned());
        binding.epoch = epoch.to_owned();
        next_entry(known, known.map_or(0, |known| known.base), &binding, is_resumed)
    }

    #[test]
    fn the_base_rises_once_for_each_new_log_or_epoch() {
        let mut known = None;
        let mut base = |id: &str, epoch: &str| {
            let entry = follow(known.as_ref(), id, epoch, false);
            known.insert(entry).base / BASE_STEP
        };
        let bases =
            [base("a", ""), base("a", ""), base("b", ""), base("b", "1"), base("b", "1"), base("b", "")];
        assert_eq!(bases, [0, 0, 1, 2, 2, 2]);
    }

    #[test]
    fn a_resumed_sink_keeps_the_base_of_a_later_repair_by_another_sink() {
        let later = follow(None, "a", "20", false);
        assert_eq!(follow(Some(&later), "a", "10", true), later);
        assert!(follow(Some(&later), "a", "10", false).base > later.base, "clocks may differ");
    }

    #[test]
    fn a_resumed_sink_keeps_the_base_that_a_new_index_already_uses() {
        let mut binding = TopicBinding::default();
        binding.epoch = "1".to_owned();
        assert_eq!(next_entry(None, 2 * BASE_STEP, &binding, true).base, 2 * BASE_STEP);
        assert_eq!(next_entry(None, 2 * BASE_STEP, &binding, false).base, 3 * BASE_STEP);
    }

    #[test]
    fn a_resumed_rereading_outdates_the_documents_of_a_routed_index() {
        let mut binding = TopicBinding::default();
        binding.epoch = "1".to_owned();
        let outdates = |binding: &TopicBinding| {
            next_entry(Some(&TopicEntry::default()), 0, binding, true).has_outdated_documents
        };
        assert!(!outdates(&binding));
        binding.is_routed = true;
        assert!(outdates(&binding));
    }

    #[test]
    fn documents_are_outdated_only_if_the_topic_is_read_from_its_start() {
        assert!(follow(None, "a", "1", false).has_outdated_documents);
        assert!(!follow(None, "a", "1", true).has_outdated_documents);
        assert!(!follow(None, "a", "", false).has_outdated_documents);
    }
}
