//! Checks the targets of a reader for small histories.

use super::*;
use crate::record::{Cut, SourceMark, TopicCut};

const SOURCE: &str = "__tidemill-cuts.shop";
const VIEW: &str = "view-tidemill-cuts-changelog";

/// Returns a cut in which each topic has one partition. A negative offset is not settled.
fn cut(position: u64, offsets: &[(&str, i64)]) -> Cut {
    let part = |offset: i64| TopicCut { id: None, offsets: vec![offset.abs()], is_settled: offset >= 0 };
    Cut {
        sources: [(SOURCE.to_owned(), SourceMark { position, time_ms: 0 })].into(),
        topics: offsets.iter().map(|(topic, offset)| ((*topic).to_owned(), part(*offset))).collect(),
        ..Cut::default()
    }
}

fn anchor(cut: Cut) -> Cut {
    Cut { is_anchor: true, ..cut }
}

/// A reader that processes up to each of its targets.
#[derive(Default)]
struct Reader {
    history: CutHistory,
    selector: CutSelector,
    inputs: Vec<ReadPartition>,
    target: Target,
}

impl Reader {
    fn of(topics: &[&str]) -> Self {
        let input = |topic: &&str| ReadPartition {
            partition: TopicPartition::new(*topic, 0),
            topic_id: Some("id".to_owned()),
            consumed: 0,
            record_ms: -1,
        };
        Self { inputs: topics.iter().map(input).collect(), ..Self::default() }
    }

    fn publish(&mut self, cut_topic: &str, cut: Cut) {
        self.history.add(&cut_topic.into(), 0, cut);
    }

    fn advance(&mut self) -> Vec<i64> {
        self.target = self.selector.next(&self.history, &self.inputs, self.target.is_complete);
        for input in &mut self.inputs {
            input.consumed = self.target.limits.get(&input.partition).copied().unwrap_or(input.consumed);
        }
        self.target.limits.values().copied().collect()
    }
}

#[test]
fn a_new_reader_takes_the_latest_cut_and_then_skips_no_anchor() {
    let mut reader = Reader::of(&["a"]);
    reader.publish(SOURCE, anchor(cut(1, &[("a", 1)])));
    reader.publish(SOURCE, cut(2, &[("a", 2)]));
    assert_eq!(reader.advance(), [2]);
    for position in 3..=7 {
        let next = cut(position, &[("a", position.cast_signed())]);
        reader.publish(SOURCE, if position == 4 { anchor(next) } else { next });
    }
    assert_eq!((reader.advance(), reader.target.is_anchor), (vec![4], true));
    assert_eq!((reader.advance(), reader.target.is_anchor), (vec![7], false));
    assert_eq!(reader.advance(), [7]);
}

#[test]
fn only_the_readers_of_an_unsettled_topic_wait() {
    for (topics, limits, is_complete) in [(&["a"][..], vec![5], true), (&["a", "b"], vec![0, 0], false)] {
        let mut reader = Reader::of(topics);
        reader.publish(SOURCE, cut(1, &[("a", 5), ("b", -3)]));
        assert_eq!((reader.advance(), reader.target.is_complete), (limits, is_complete));
    }
}

#[test]
fn a_reader_stays_at_its_cut_rather_than_going_back() {
    let mut reader = Reader::of(&["a"]);
    reader.publish(SOURCE, cut(9, &[("a", 9)]));
    reader.advance();
    reader.publish(SOURCE, cut(4, &[("a", 4)]));
    assert_eq!((reader.advance(), reader.target.is_complete), (vec![9], true));
    assert_eq!(reader.target.sources[SOURCE].position, 9);
}

#[test]
fn a_table_and_a_view_of_its_source_are_read_at_one_position() {
    let mut reader = Reader::of(&["a", "v"]);
    (1..=3).for_each(|position| reader.publish(SOURCE, cut(position, &[("a", 10 * position.cast_signed())])));
    reader.publish(VIEW, cut(2, &[("v", 7)]));
    assert_eq!(reader.advance(), [20, 7]);
    reader.publish(VIEW, cut(4, &[("v", 8)]));
    assert_eq!(reader.advance(), [20, 7]);
    reader.publish(SOURCE, cut(4, &[("a", 40)]));
    assert_eq!(reader.advance(), [40, 8]);
}

#[test]
fn a_cut_with_an_unknown_partition_is_not_used() {
    let mut reader = Reader::of(&["a"]);
    let mut grown = cut(1, &[("a", 5)]);
    grown.topics.get_mut("a").unwrap().advance(1, 2);
    reader.publish(SOURCE, grown);
    assert_eq!((reader.advance(), reader.target.is_complete), (vec![0], false));
}

#[test]
fn a_topic_has_no_limit_without_a_publisher_of_its_own() {
    let mut reader = Reader::of(&["other", "recreated", "written"]);
    let mut last = cut(1, &[("recreated", 5), ("written", 5)]);
    last.topics.get_mut("recreated").unwrap().id = Some("earlier".to_owned());
    reader.publish(SOURCE, last);
    assert_eq!(reader.advance(), [5]);
    reader.inputs[2].record_ms = ABANDONED_AFTER_MS + 1;
    assert_eq!(reader.advance(), [0; 0]);
    assert!(reader.target.is_complete && reader.target.abandoned.contains_key("written"));
}

#[test]
fn an_announcement_takes_effect_when_the_earlier_publisher_is_gone() {
    let mut reader = Reader::of(&["v"]);
    reader.publish(VIEW, cut(1, &[("v", 5)]));
    let announcement = Cut { topics: [("v".to_owned(), TopicCut::default())].into(), ..Cut::default() };
    reader.publish("next-tidemill-cuts-changelog", announcement);
    assert_eq!(reader.advance(), [5]);
    reader.history.remove(VIEW);
    assert_eq!((reader.advance(), reader.target.is_complete), (vec![5], true));
}

#[test]
fn a_reader_waits_for_the_first_cut_of_an_expected_publisher() {
    let mut reader = Reader::of(&["view"]);
    reader.history.expected.insert("view".into(), VIEW.into());
    assert_eq!(reader.advance(), [0]);
    assert!(!reader.target.is_complete);
    reader.publish(VIEW, cut(1, &[("view", 4)]));
    assert_eq!(reader.advance(), [4]);
    assert!(reader.target.is_complete);
}
