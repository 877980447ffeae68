//! Decides which cuts a source task writes, and when.
//!
//! * A new boundary is written at once, but at most every [`MIN_INTERVAL`].
//! * The last cut is repeated every [`HEARTBEAT`], so that readers can tell an idle source from a dead one.
//! * A cut is an anchor if it differs from the last anchor, and that is a heartbeat old. So the last state of an idle source
//!   is an anchor too.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tidemill_client::retention::TopicLog;
use tidemill_cuts::{Cut, SourceMark, TopicCut};

const MIN_INTERVAL: Duration = Duration::from_millis(50);
/// A cut lists all topics, so the interval grows by [`MIN_INTERVAL`] for this many.
const TOPICS_PER_INTERVAL: usize = 100;
const HEARTBEAT: Duration = Duration::from_secs(1);

/// A point between two transactions of the source.
pub(super) struct Boundary {
    pub(super) mark: SourceMark,
    /// The topics, after transforms, that do not hold the state of their tables.
    pub(super) unsettled_topics: BTreeSet<String>,
    /// The monotonic time at which the task had sent all records before it.
    pub(super) reached_at: Duration,
}

pub(super) struct CutLog {
    source: String,
    /// The cut at the last boundary.
    cut: Cut,
    /// The offsets that were acknowledged since the last boundary, by topic.
    written: BTreeMap<String, TopicCut>,
    /// The last description of the topics, and its time. Its end offsets may lie within a transaction, so they count only at
    /// a later boundary.
    described: Option<(Vec<TopicLog>, Duration)>,
    differs_from_written: bool,
    differs_from_anchor: bool,
    written_at: Duration,
    /// `None` if the next cut may be an anchor.
    anchored_at: Option<Duration>,
}

fn ends_of(log: &TopicLog) -> TopicCut {
    let mut part = TopicCut { id: log.id.clone(), ..TopicCut::default() };
    log.end_offsets().into_iter().for_each(|(partition, end)| part.advance(partition, end));
    part
}

impl CutLog {
    /// Creates the log of the connector that writes to `cut_topic`.
    pub(super) fn new(cut_topic: &str) -> Self {
        Self {
            source: cut_topic.to_owned(),
            cut: Cut::default(),
            written: BTreeMap::new(),
            described: None,
            differs_from_written: false,
            differs_from_anchor: false,
            written_at: Duration::ZERO,
            anchored_at: None,
        }
    }

    pub(super) fn topics(&self) -> impl Iterator<Item = &str> {
        self.cut.topics.keys().map(String::as_str)
    }

    /// Adds a topic to which the task has not written yet. It is unsettled until the next boundary.
    pub(super) fn add_topic(&mut self, topic: String, log: Option<&TopicLog>) {
        self.cut.topics.entry(topic).or_insert_with(|| log.map(ends_of).unwrap_or_default());
    }

    pub(super) fn note_written(&mut self, topic: &str, partition: i32, end_offset: i64) {
        if !self.written.contains_key(topic) {
            self.written.insert(topic.to_owned(), TopicCut::default());
        }
        self.written.get_mut(topic).expect("it was inserted above").advance(partition, end_offset);
    }

    /// Notes the topics as they were described just before `now`.
    pub(super) fn note_logs(&mut self, logs: Vec<TopicLog>, now: Duration) {
        for log in &logs {
            let Some(part) = self.cut.topics.get_mut(&log.name) else { continue };
            let ends = ends_of(log);
            let has_lost_records =
                (0..).zip(&part.offsets).any(|(partition, offset)| ends.offset(partition) < *offset);
            if has_lost_records || log.is_recreated(part.id.as_deref()) {
                *part = ends;
                self.written.remove(&log.name);
            } else {
                part.id = ends.id;
            }
        }
        self.described = Some((logs, now));
    }

    pub(super) fn note_boundary(&mut self, boundary: &Boundary) {
        let described = self.described.take_if(|(_, described_at)| *described_at <= boundary.reached_at);
        for log in described.into_iter().flat_map(|(logs, _)| logs) {
            log.end_offsets()
                .into_iter()
                .for_each(|(partition, end)| self.note_written(&log.name, partition, end));
        }
        let previous = self.cut.sources.insert(self.source.clone(), boundary.mark);
        let mut has_changed = previous.is_none_or(|previous| previous.position != boundary.mark.position);
        for (topic, written) in std::mem::take(&mut self.written) {
            let Some(part) = self.cut.topics.get_mut(&topic) else { continue };
            for (partition, end_offset) in (0..).zip(written.offsets) {
                has_changed |= end_offset > part.offset(partition);
                part.advance(partition, end_offset);
            }
        }
        for (topic, part) in &mut self.cut.topics {
            let is_settled = !boundary.unsettled_topics.contains(topic);
            has_changed |= std::mem::replace(&mut part.is_settled, is_settled) != is_settled;
        }
        self.cut.time_ms = boundary.mark.time_ms;
        self.differs_from_written |= has_changed;
        self.differs_from_anchor |= has_changed;
    }

    pub(super) fn time_until_due(&self, now: Duration) -> Duration {
        let factor = u32::try_from(self.cut.topics.len() / TOPICS_PER_INTERVAL + 1).unwrap_or(u32::MAX);
        let interval = if self.differs_from_written {
            MIN_INTERVAL.saturating_mul(factor).min(HEARTBEAT)
        } else {
            HEARTBEAT
        };
        (self.written_at + interval).saturating_sub(now)
    }

    /// Returns the cut to write now.
    pub(super) fn take_cut(&mut self, now: Duration) -> &Cut {
        self.cut.is_anchor =
            self.differs_from_anchor && self.anchored_at.is_none_or(|time| now >= time + HEARTBEAT);
        if self.cut.is_anchor {
            self.differs_from_anchor = false;
            self.anchored_at = Some(now);
        }
        self.differs_from_written = false;
        self.written_at = now;
        &self.cut
    }

    /// Makes the next cut an anchor if it differs from the last one, and returns whether it does.
    pub(super) fn make_last_anchor(&mut self) -> bool {
        self.anchored_at = None;
        self.differs_from_anchor
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Duration {
        Duration::from_millis(10_000 + millis)
    }

    fn boundary(position: u64, unsettled: &[&str]) -> Boundary {
        Boundary {
            mark: SourceMark { position, time_ms: 0 },
            unsettled_topics: unsettled.iter().map(|topic| (*topic).to_owned()).collect(),
            reached_at: at(0),
        }
    }

    #[test]
    fn a_cut_covers_only_the_records_before_its_boundary() {
        let mut log = CutLog::new("cuts");
        ["a", "b"].into_iter().for_each(|topic| log.add_topic(topic.to_owned(), None));
        assert!(log.take_cut(at(0)).topics.values().all(|part| !part.is_settled));
        log.note_written("a", 1, 7);
        log.note_boundary(&boundary(5, &["b"]));
        log.note_written("a", 1, 9);
        let cut = log.take_cut(at(50));
        assert_eq!(cut.topics["a"], TopicCut { id: None, offsets: vec![0, 7], is_settled: true });
        assert!(!cut.topics["b"].is_settled);
    }

    #[test]
    fn the_last_state_of_an_idle_source_becomes_an_anchor_once() {
        let mut log = CutLog::new("cuts");
        log.note_boundary(&boundary(1, &[]));
        assert!(log.take_cut(at(0)).is_anchor);
        log.note_boundary(&boundary(2, &[]));
        assert_eq!(log.time_until_due(at(20)), Duration::from_millis(30));
        assert!(!log.take_cut(at(50)).is_anchor);
        assert_eq!(log.time_until_due(at(50)), HEARTBEAT);
        assert!(log.take_cut(at(1_050)).is_anchor);
        log.note_boundary(&boundary(2, &[]));
        assert!(!log.take_cut(at(2_050)).is_anchor);
    }
}
