//! The recent cuts of every publisher, and which publisher governs a topic.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crate::record::{Cut, SourceMark, SourceMarks, TopicCut, is_connector_cut_topic};

/// This many of the latest cuts of a publisher are kept, and as many anchors before them.
const KEPT_CUTS: usize = 128;

/// A cut that was read from a cut topic.
#[derive(Debug)]
pub(crate) struct ReadCut {
    /// Ascends in the order in which the cuts of all publishers were read.
    pub(crate) sequence: u64,
    /// The timestamp of its record.
    pub(crate) written_ms: i64,
    pub(crate) cut: Cut,
}

/// The cuts of one cut topic, oldest first. There is at least one.
#[derive(Debug)]
pub(crate) struct Publisher {
    pub(crate) cut_topic: Arc<str>,
    pub(crate) cuts: VecDeque<ReadCut>,
}

impl Publisher {
    pub(crate) fn latest(&self) -> &ReadCut {
        self.cuts.back().expect("a publisher is added with a cut")
    }

    /// Returns the source from which its cuts derive, if that is exactly one. Only such cuts can be matched with others.
    pub(crate) fn only_source(&self) -> Option<&str> {
        let sources =
            self.cuts.iter().rev().map(|read| &read.cut.sources).find(|sources| !sources.is_empty())?;
        sources.keys().next().map(String::as_str).filter(|_| sources.len() == 1)
    }

    /// Returns the cuts at which a topic is settled, latest first.
    fn settled(&self, topic: &str) -> impl Iterator<Item = &Cut> {
        let is_settled = move |cut: &&Cut| cut.topics.get(topic).is_some_and(|part| part.is_settled);
        self.cuts.iter().rev().map(|read| &read.cut).filter(is_settled)
    }
}

/// The recent cuts of all publishers of a cluster.
#[derive(Debug, Default)]
pub struct CutHistory {
    publishers: BTreeMap<Arc<str>, Publisher>,
    next_sequence: u64,
    /// The cut topic of each topic whose publisher is known before its first cut.
    pub(crate) expected: BTreeMap<Arc<str>, Arc<str>>,
}

impl CutHistory {
    pub(crate) fn add(&mut self, cut_topic: &Arc<str>, written_ms: i64, cut: Cut) {
        let new_publisher = || Publisher { cut_topic: Arc::clone(cut_topic), cuts: VecDeque::new() };
        let cuts = &mut self.publishers.entry(Arc::clone(cut_topic)).or_insert_with(new_publisher).cuts;
        cuts.push_back(ReadCut { sequence: self.next_sequence, written_ms, cut });
        self.next_sequence += 1;
        if let Some(leaving) = cuts.len().checked_sub(KEPT_CUTS + 1) {
            if !cuts[leaving].cut.is_anchor {
                cuts.remove(leaving);
            } else if leaving == KEPT_CUTS {
                cuts.pop_front();
            }
        }
    }

    pub(crate) fn remove(&mut self, cut_topic: &str) {
        self.publishers.remove(cut_topic);
    }

    /// Returns the publisher whose cuts the readers of a topic follow: the last one to have written a cut for it. One that
    /// has only announced the topic, without offsets, yields to any other.
    pub(crate) fn governor(&self, topic: &str, topic_id: Option<&str>) -> Option<&Publisher> {
        let rank = |publisher: &Publisher| {
            let latest = publisher.latest();
            let part = latest.cut.topics.get(topic).filter(|part| part.is_of(topic_id))?;
            Some((!part.offsets.is_empty(), latest.written_ms))
        };
        let ranked = self.publishers.values().filter_map(|publisher| Some((rank(publisher)?, publisher)));
        ranked.max_by_key(|(rank, _)| *rank).map(|(_, publisher)| publisher)
    }

    /// Returns whether the cuts in a cut topic are those of a connector, or derive from them.
    #[must_use]
    pub fn has_sources(&self, cut_topic: &str) -> bool {
        let mut cuts =
            self.publishers.get(cut_topic).into_iter().flat_map(|publisher| publisher.cuts.iter().rev());
        is_connector_cut_topic(cut_topic) || cuts.any(|read| !read.cut.sources.is_empty())
    }

    /// Returns the position of the latest cut of each connector, by its cut topic.
    #[must_use]
    pub fn latest_sources(&self) -> SourceMarks {
        let connectors =
            self.publishers.values().filter(|publisher| is_connector_cut_topic(&publisher.cut_topic));
        connectors.flat_map(|publisher| publisher.latest().cut.sources.clone()).collect()
    }

    /// Returns what the latest cut in a cut topic says about a topic.
    #[must_use]
    pub fn latest(&self, cut_topic: &str, topic: &str) -> Option<&TopicCut> {
        self.publishers.get(cut_topic)?.latest().cut.topics.get(topic)
    }

    /// Returns the recent cuts in a cut topic at which a topic is settled, latest first.
    pub fn settled<'a>(&'a self, cut_topic: &str, topic: &'a str) -> impl Iterator<Item = &'a Cut> + use<'a> {
        self.publishers.get(cut_topic).into_iter().flat_map(move |publisher| publisher.settled(topic))
    }

    /// Returns the earliest time at which one of these states is known to have been current; `None` if there are none.
    ///
    /// A connector repeats its last cut with a later time while its database is idle.
    #[must_use]
    pub fn current_until_ms(&self, marks: &SourceMarks) -> Option<i64> {
        let confirmed_ms = |source: &str, mark: &SourceMark| {
            let cuts =
                self.publishers.get(source).into_iter().flat_map(|publisher| publisher.cuts.iter().rev());
            let mut repeated = cuts.filter_map(|read| read.cut.sources.get(source));
            repeated.find(|other| other.position == mark.position).map_or(mark.time_ms, |other| other.time_ms)
        };
        marks.iter().map(|(source, mark)| confirmed_ms(source, mark).max(mark.time_ms)).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn anchors_are_kept_longer_than_other_cuts() {
        let mut history = CutHistory::default();
        for number in 0..10_000 {
            history.add(&"cuts".into(), number, Cut { is_anchor: number % 20 == 0, ..Cut::default() });
        }
        let cuts = &history.publishers["cuts"].cuts;
        assert_eq!(cuts.len(), 2 * KEPT_CUTS);
        assert!(cuts.iter().take(KEPT_CUTS).all(|read| read.cut.is_anchor));
        assert_eq!(cuts[KEPT_CUTS].written_ms, 10_000 - KEPT_CUTS as i64);
    }
}
