//! The record of a cut, and the names of cut topics. A cut topic has one partition and one key, and is compacted.
//!
//! ```text
//! {"version":1,"time_ms":1767225600000,"is_anchor":true,
//!  "sources":{"__tidemill-cuts.shop":{"position":26523304,"time_ms":1767225600000}},
//!  "topics":{"shop.public.orders":{"id":"hM3..","offsets":[12,7],"is_settled":true}}}
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidemill_client::ProducerRecord;

/// The metadata of a sink's offset commit at a cut.
pub const CUT_METADATA: &str = "tidemill.cut";

const VERSION: u8 = 1;
pub(crate) const CONNECTOR_PREFIX: &str = "__tidemill-cuts.";
/// It has the form of a changelog, so that a reset of the application deletes the topic.
const APPLICATION_SUFFIX: &str = "-tidemill-cuts-changelog";
const MAX_TOPIC_BYTES: usize = 249;

/// The state of each database that a result derives from, by the cut topic of its connector.
pub type SourceMarks = BTreeMap<String, SourceMark>;

/// One committed state of a database.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceMark {
    /// The position in its log. The state has exactly the transactions that committed before it.
    pub position: u64,
    /// The latest time at which the state is known to have been current, in epoch milliseconds.
    pub time_ms: i64,
}

/// The part of a cut that concerns one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicCut {
    /// The id of the topic; `None` if it does not exist yet, or the cluster has no ids.
    pub id: Option<String>,
    /// The end offset of each partition, exclusive. That of a missing partition is 0.
    pub offsets: Vec<i64>,
    /// Whether the records before the offsets are a state of the source. If not, a reader waits for a later cut.
    pub is_settled: bool,
}

/// The offsets at which the topics of one publisher hold one state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cut {
    /// The latest time at which the publisher had read all of its input, in epoch milliseconds.
    pub time_ms: i64,
    /// No reader skips an anchor, so that all readers of a source have cuts in common.
    pub is_anchor: bool,
    /// The states from which the records derive.
    pub sources: SourceMarks,
    /// Every topic of the publisher, by name.
    pub topics: BTreeMap<String, TopicCut>,
}

#[derive(Serialize, Deserialize)]
struct VersionedCut<C> {
    version: u8,
    #[serde(flatten)]
    cut: C,
}

impl TopicCut {
    /// Returns the end offset of a partition.
    #[must_use]
    pub fn offset(&self, partition: i32) -> i64 {
        usize::try_from(partition).ok().and_then(|index| self.offsets.get(index)).copied().unwrap_or(0)
    }

    /// Moves the end offset of a partition forward to `end_offset`.
    pub fn advance(&mut self, partition: i32, end_offset: i64) {
        let Ok(index) = usize::try_from(partition) else { return };
        if self.offsets.len() <= index {
            self.offsets.resize(index + 1, 0);
        }
        self.offsets[index] = self.offsets[index].max(end_offset);
    }

    /// Returns whether it can concern the topic with this id.
    pub(crate) fn is_of(&self, id: Option<&str>) -> bool {
        self.id.as_deref().zip(id).is_none_or(|(own, other)| own == other)
    }
}

impl Cut {
    /// Returns whether each of the `wanted` sources has the same position in this cut.
    #[must_use]
    pub fn has_positions(&self, wanted: &SourceMarks) -> bool {
        wanted
            .iter()
            .all(|(source, mark)| self.sources.get(source).is_some_and(|own| own.position == mark.position))
    }

    /// Returns its record for a cut topic.
    #[must_use]
    pub fn record(&self, cut_topic: &Arc<str>) -> ProducerRecord {
        let versioned = VersionedCut { version: VERSION, cut: self };
        let value = serde_json::to_vec(&versioned).expect("numbers and strings can be serialized");
        ProducerRecord::new(Arc::clone(cut_topic)).partition(0).key("cut").value(value)
    }

    /// Reads the value of a record; `None` if it is no cut, or one of a later version.
    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let versioned: VersionedCut<Self> = serde_json::from_slice(value).ok()?;
        (versioned.version == VERSION).then_some(versioned.cut)
    }
}

/// Returns the cut topic of a source connector. A character that a topic name cannot have is written as its code.
#[must_use]
pub fn connector_cut_topic(connector: &str) -> String {
    let mut name = CONNECTOR_PREFIX.to_owned();
    for character in connector.chars() {
        if character.is_ascii_alphanumeric() || "._-".contains(character) {
            name.push(character);
        } else {
            name.push_str(&format!("-{:x}-", u32::from(character)));
        }
    }
    name.truncate(MAX_TOPIC_BYTES);
    name
}

/// Returns the cut topic of a Streams application.
#[must_use]
pub fn application_cut_topic(application_id: &str) -> String {
    format!("{application_id}{APPLICATION_SUFFIX}")
}

pub(crate) fn is_connector_cut_topic(name: &str) -> bool {
    name.starts_with(CONNECTOR_PREFIX)
}

pub(crate) fn is_cut_topic(name: &str) -> bool {
    is_connector_cut_topic(name) || name.ends_with(APPLICATION_SUFFIX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORED: &str = r#"{"version":1,"time_ms":5,"is_anchor":true,"sources":{"s":{"position":18446744073709551615,"time_ms":4}},"topics":{"t":{"id":"x","offsets":[12,7],"is_settled":true}}}"#;

    #[test]
    fn version_1_is_read_and_written_unchanged() {
        let cut = Cut::decode(STORED.as_bytes()).unwrap();
        assert_eq!([0, 1, 2].map(|partition| cut.topics["t"].offset(partition)), [12, 7, 0]);
        assert_eq!(cut.record(&"cuts".into()).value.unwrap(), STORED);
    }

    #[test]
    fn another_version_is_not_read() {
        assert_eq!(Cut::decode(STORED.replace(r#""version":1"#, r#""version":2"#).as_bytes()), None);
    }

    #[test]
    fn a_connector_name_becomes_a_valid_topic_name() {
        assert_eq!(connector_cut_topic("shop db/1"), "__tidemill-cuts.shop-20-db-2f-1");
    }
}
