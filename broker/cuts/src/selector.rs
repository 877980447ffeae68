//! Chooses the cuts at which one reader commits.
//!
//! * A cut is *usable* if all of the reader's topics are settled in it, and it is not before a record that the reader has
//!   processed. So a reader never goes back in time.
//! * Publishers that derive from one source form a group, such as a connector and a view over its tables. The cuts of a group
//!   must have the same position in that source.
//! * A reader takes the first anchor after its previous cut, or else the latest cut.
//! * A topic without a publisher has no limit, unless one is expected.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemill_client::TopicPartition;

use crate::history::{CutHistory, Publisher, ReadCut};
use crate::record::{CONNECTOR_PREFIX, SourceMarks, is_connector_cut_topic};

/// A connector writes a cut every second. A record that is this much later than its last one has another writer.
const ABANDONED_AFTER_MS: i64 = 30_000;

/// The progress of a reader in one partition.
#[derive(Debug, Clone)]
pub struct ReadPartition {
    /// The partition.
    pub partition: TopicPartition,
    /// The id of its topic, if the cluster has ids.
    pub topic_id: Option<String>,
    /// The offset after the last processed record.
    pub consumed: i64,
    /// The timestamp of a record that was fetched before the history was last brought up to date; -1 if there is none.
    pub record_ms: i64,
}

/// The offsets up to which a reader processes next.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Target {
    /// The end offset of each partition that has a publisher, exclusive.
    pub limits: BTreeMap<TopicPartition, i64>,
    /// The states of the sources at the limits.
    pub sources: SourceMarks,
    /// Whether the reader must commit at the limits.
    pub is_anchor: bool,
    /// Whether the limits are a cut. If not, a publisher has no usable one yet.
    pub is_complete: bool,
    /// The cut topics that the reader follows.
    pub cut_topics: BTreeSet<Arc<str>>,
    /// The topics that have no limit because their connector has stopped writing cuts, each with its cut topic.
    pub abandoned: BTreeMap<Arc<str>, Arc<str>>,
}

impl Target {
    /// Returns a warning for each abandoned topic.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (topic, cut_topic) in &self.abandoned {
            warnings.push(format!(
                "topic {topic} has records that no cut in {cut_topic} covers, so the result may show a part of a \
                 transaction. If another program writes the topic now, delete {cut_topic}"
            ));
        }
        warnings
    }

    /// Returns a warning about a topic that should have cuts, unless it has some or is abandoned.
    #[must_use]
    pub fn missing_cuts_warning(&self, topic: &str) -> Option<String> {
        let is_governed = self.limits.keys().any(|partition| *partition.topic == *topic);
        (!is_governed && !self.abandoned.contains_key(topic)).then(|| {
            format!(
                "topic {topic} has no cuts, so the result may show a part of a transaction. See the log of its source, whose \
                 worker must have this release, and allow this server to read the topics {CONNECTOR_PREFIX}*"
            )
        })
    }
}

/// A publisher, and the reader's partitions that it governs.
struct GovernedInputs<'a> {
    publisher: &'a Publisher,
    partitions: Vec<&'a ReadPartition>,
}

impl<'a> GovernedInputs<'a> {
    fn is_usable(&self, read: &ReadCut) -> bool {
        self.partitions.iter().all(|input| {
            let TopicPartition { topic, partition } = &input.partition;
            let Some(part) = read.cut.topics.get(&**topic) else { return false };
            // The topic may have more partitions than the reader knows of.
            let is_read = |number: i32| {
                self.partitions
                    .iter()
                    .any(|other| other.partition.partition == number && other.partition.topic == *topic)
            };
            let is_covered =
                || (0..).zip(&part.offsets).all(|(number, offset)| *offset == 0 || is_read(number));
            part.is_settled
                && part.is_of(input.topic_id.as_deref())
                && part.offset(*partition) >= input.consumed
                && (*partition > 0 || is_covered())
        })
    }

    /// Returns the usable cuts from a sequence number on, oldest first.
    fn usable_from(&self, sequence: u64) -> impl DoubleEndedIterator<Item = &'a ReadCut> {
        let cuts = &self.publisher.cuts;
        cuts.range(cuts.partition_point(|read| read.sequence < sequence)..)
            .filter(|read| self.is_usable(read))
    }
}

/// The cut that a reader has last taken from a publisher.
#[derive(Debug)]
struct TakenCut {
    sequence: u64,
    sources: SourceMarks,
}

/// The choices of one reader.
#[derive(Debug, Default)]
pub struct CutSelector {
    /// By cut topic.
    taken: BTreeMap<Arc<str>, TakenCut>,
}

impl CutSelector {
    /// Returns the next target, which is the previous one if there is no later cut. `is_at_cut` tells whether the processed
    /// records are a consistent state, at which the reader can stay.
    pub fn next(&mut self, history: &CutHistory, inputs: &[ReadPartition], is_at_cut: bool) -> Target {
        let mut target = Target { is_complete: true, ..Target::default() };
        let governed = governed_inputs(history, inputs, &mut target);
        target.is_complete &= is_at_cut || target.cut_topics.is_empty();
        self.taken.retain(|cut_topic, _| governed.contains_key(cut_topic));
        let mut groups: BTreeMap<&str, Vec<&GovernedInputs<'_>>> = BTreeMap::new();
        for (cut_topic, member) in &governed {
            groups.entry(member.publisher.only_source().unwrap_or(cut_topic)).or_default().push(member);
        }
        for (source, members) in groups {
            match self.choose(source, &members) {
                Some(cuts) => {
                    members.iter().zip(cuts).for_each(|(member, read)| self.take(member, read, &mut target))
                }
                None => {
                    let partitions = members.iter().flat_map(|member| &member.partitions);
                    target.limits.extend(partitions.map(|input| (input.partition.clone(), input.consumed)));
                    target.is_complete &= is_at_cut;
                }
            }
        }
        for (source, mark) in self.taken.values().flat_map(|taken| &taken.sources) {
            let earliest = target.sources.entry(source.clone()).or_insert(*mark);
            if mark.position < earliest.position {
                *earliest = *mark;
            }
        }
        target.cut_topics.extend(governed.into_keys());
        target
    }

    fn take(&mut self, member: &GovernedInputs<'_>, read: &ReadCut, target: &mut Target) {
        for ReadPartition { partition, .. } in &member.partitions {
            let limit = read.cut.topics[&*partition.topic].offset(partition.partition);
            target.limits.insert(partition.clone(), limit);
        }
        target.is_anchor |= self.is_new_anchor(member, read);
        let taken = TakenCut { sequence: read.sequence, sources: read.cut.sources.clone() };
        self.taken.insert(Arc::clone(&member.publisher.cut_topic), taken);
    }

    fn previous(&self, member: &GovernedInputs<'_>) -> Option<u64> {
        self.taken.get(&member.publisher.cut_topic).map(|taken| taken.sequence)
    }

    fn is_new_anchor(&self, member: &GovernedInputs<'_>, read: &ReadCut) -> bool {
        read.cut.is_anchor && self.previous(member).is_some_and(|previous| previous < read.sequence)
    }

    /// Returns a cut for each member of a group.
    fn choose<'a>(&self, source: &str, members: &[&GovernedInputs<'a>]) -> Option<Vec<&'a ReadCut>> {
        let (leader, others) = members.split_first()?;
        let position = |read: &ReadCut| read.cut.sources.get(source).map(|mark| mark.position);
        let with_others = |first: &'a ReadCut| {
            let mut cuts = vec![first];
            for other in others {
                let wanted = position(first)?;
                let mut usable = other.usable_from(self.previous(other).unwrap_or(0));
                cuts.push(usable.rfind(|read| position(read) == Some(wanted))?);
            }
            Some(cuts)
        };
        let candidates = || leader.usable_from(self.previous(leader).unwrap_or(0));
        let mut anchors = candidates().filter(|read| self.is_new_anchor(leader, read));
        anchors.find_map(with_others).or_else(|| candidates().rev().find_map(with_others))
    }
}

/// Returns the partitions of each publisher by its cut topic, and notes the abandoned topics in `target`. It also notes
/// the publishers that have no cut yet, and holds their topics back.
fn governed_inputs<'a>(
    history: &'a CutHistory,
    inputs: &'a [ReadPartition],
    target: &mut Target,
) -> BTreeMap<Arc<str>, GovernedInputs<'a>> {
    let mut topics: BTreeMap<&Arc<str>, Vec<&ReadPartition>> = BTreeMap::new();
    for input in inputs {
        topics.entry(&input.partition.topic).or_default().push(input);
    }
    let mut governed = BTreeMap::new();
    for (topic, partitions) in topics {
        let Some(publisher) = history.governor(topic, partitions[0].topic_id.as_deref()) else {
            if let Some(cut_topic) = history.expected.get(topic) {
                target.cut_topics.insert(Arc::clone(cut_topic));
                target
                    .limits
                    .extend(partitions.iter().map(|input| (input.partition.clone(), input.consumed)));
            }
            continue;
        };
        let cut_topic = Arc::clone(&publisher.cut_topic);
        let deadline_ms = publisher.latest().written_ms.saturating_add(ABANDONED_AFTER_MS);
        if is_connector_cut_topic(&cut_topic) && partitions.iter().any(|input| input.record_ms > deadline_ms)
        {
            target.abandoned.insert(Arc::clone(topic), cut_topic);
            continue;
        }
        let new_member = GovernedInputs { publisher, partitions: Vec::new() };
        governed.entry(cut_topic).or_insert(new_member).partitions.extend(partitions);
    }
    governed
}

#[cfg(test)]
mod tests;
