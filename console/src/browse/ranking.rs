//! Keeps the oldest or the newest matches of a search, and tells which partitions may still have better ones.
//!
//! One partition is ordered by offset. Several are ordered by time, which is assumed to ascend within each of them.

use std::collections::BTreeMap;

use super::record::{MatchedRecord, Position, Selection};

/// The end of a topic that a search starts from.
#[derive(Clone, Copy)]
pub(super) enum TopicEnd {
    Oldest,
    Newest,
}

/// Lower is nearer to the start of the search.
type Rank = (i64, i64);

pub(super) struct Ranking {
    end: TopicEnd,
    is_by_time: bool,
    limit: usize,
    kept: BTreeMap<(Rank, i32), MatchedRecord>,
    /// The furthest record that has been read in each partition, whether it has matched or not.
    reached: BTreeMap<i32, Rank>,
    has_changed: bool,
}

impl Ranking {
    pub(super) fn new(end: TopicEnd, partitions: usize, limit: usize) -> Self {
        let (kept, reached) = Default::default();
        Self { end, is_by_time: partitions > 1, limit, kept, reached, has_changed: false }
    }

    fn rank(&self, position: Position) -> Rank {
        let time = if self.is_by_time { position.timestamp } else { 0 };
        match self.end {
            TopicEnd::Oldest => (time, position.offset),
            TopicEnd::Newest => (!time, !position.offset),
        }
    }

    pub(super) fn add(&mut self, selection: Selection) {
        for position in selection.extremes {
            let rank = self.rank(position);
            let reached = self.reached.entry(position.partition).or_insert(rank);
            *reached = rank.max(*reached);
        }
        for record in selection.matches {
            let key = (self.rank(record.position), record.position.partition);
            self.kept.insert(key, record);
            let dropped = (self.kept.len() > self.limit).then(|| self.kept.pop_last()).flatten();
            self.has_changed |= dropped.is_none_or(|(dropped, _)| dropped != key);
        }
    }

    /// Returns whether the unread records of a partition can change the result.
    pub(super) fn needs(&self, partition: i32) -> bool {
        match (self.kept.last_key_value(), self.reached.get(&partition)) {
            (Some(((last, _), _)), Some(reached)) if self.kept.len() == self.limit => reached < last,
            _ => true,
        }
    }

    /// Returns the lines of all matches, if they differ from those of the previous call.
    pub(super) fn take_change(&mut self) -> Option<String> {
        std::mem::take(&mut self.has_changed)
            .then(|| self.kept.values().map(|record| &*record.line).collect())
    }
}
