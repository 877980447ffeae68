//! Builds the topology of each of Kafka's join integration tests from the test's name.

use std::time::Duration;

use tidemill_streams::serde::{i64, nullable, string};
use tidemill_streams::{
    Consumed, JoinWindows, Joined, KStream, KTable, Materialized, Produced, StreamJoined, StreamsBuilder,
};

/// A nullable integer key.
pub(crate) type Key = Option<i64>;
/// A nullable string value.
pub(crate) type Text = Option<String>;

type Stream = KStream<Key, Text>;
type Table = KTable<Key, String>;

/// The history retention of versioned stores.
const HISTORY: Duration = Duration::from_secs(5 * 60);
/// How long Kafka's stream-table joins with a grace period buffer the stream.
const GRACE: Duration = Duration::from_millis(2);

#[derive(Debug, Clone, Copy)]
enum Kind {
    Inner,
    Left,
    Outer,
}

/// Adds the topology of a test, from `left` and `right` to `output`.
pub(crate) fn add(case: &str, builder: &StreamsBuilder) -> Result<(), String> {
    let unknown = || format!("no topology is known for {case}");
    let (class, test) = case.split_once("IntegrationTest.test").ok_or_else(unknown)?;
    let output = match &*class.replace("Join", "") {
        "StreamStream" => streams(test, builder),
        "StreamTable" => stream_and_table(test, builder, Joined::inherited()),
        "StreamTableWithGrace" => stream_and_table(test, builder, Joined::inherited().grace(GRACE)),
        "TableTable" => tables(test, builder),
        _ => None,
    };
    output.ok_or_else(unknown)?.to("output", Produced::with(nullable(i64()), nullable(string())));
    Ok(())
}

fn streams(test: &str, builder: &StreamsBuilder) -> Option<Stream> {
    let left = stream(builder, "left");
    if test == "SelfJoin" {
        return Some(join_streams(&left, &left, Kind::Inner));
    }
    let right = stream(builder, "right");
    if let Some(kind) = test.strip_suffix("Repartitioned") {
        let left = left.map(|key, value| (key, value));
        let right = right.flat_map(|key, value| vec![(key, value)]).select_key(|key, _| *key);
        return Some(join_streams(&left, &right, *kinds(kind)?.first()?));
    }
    if let Some(kind) = test.strip_prefix("Multi") {
        let kind = *kinds(kind)?.first()?;
        return Some(join_streams(&join_streams(&left, &right, kind), &right, kind));
    }
    Some(join_streams(&left, &right, *kinds(test)?.first()?))
}

fn stream_and_table(test: &str, builder: &StreamsBuilder, joined: Joined<Key, Text>) -> Option<Stream> {
    let left = stream(builder, "left");
    let (kind, is_versioned) =
        test.strip_suffix("WithVersionedStore").map_or((test, false), |kind| (kind, true));
    let right = table(builder, "right", is_versioned);
    let joined = match kinds(kind)?.as_slice() {
        [Kind::Inner] => left.join_table(&right, |left, right| both(left.as_ref(), Some(right)), joined),
        [Kind::Left] => left.left_join_table(&right, |left, right| both(left.as_ref(), right), joined),
        _ => return None,
    };
    Some(joined.map_values(Some))
}

fn tables(test: &str, builder: &StreamsBuilder) -> Option<Stream> {
    let (joins, left_is_versioned, right_is_versioned) =
        if let Some(joins) = test.strip_suffix("WithVersionedStores") {
            (joins, true, true)
        } else if let Some(joins) = test.strip_suffix("WithLeftVersionedOnly") {
            (joins, true, false)
        } else if let Some(joins) = test.strip_suffix("WithRightVersionedOnly") {
            (joins, false, true)
        } else {
            (test, false, false)
        };
    let left = table(builder, "left", left_is_versioned);
    let right = table(builder, "right", right_is_versioned);
    let kinds = kinds(joins)?;
    let (last, before) = kinds.split_last()?;
    let left = before.iter().fold(left, |left, kind| match kind {
        Kind::Inner => left.join(&right, |left, right| both(Some(left), Some(right))),
        Kind::Left => left.left_join(&right, |left, right| both(Some(left), right)),
        Kind::Outer => left.outer_join(&right, both),
    });
    let store = Materialized::named("joined").value_serde(string());
    let joined = match last {
        Kind::Inner => left.join_materialized(&right, |left, right| both(Some(left), Some(right)), store),
        Kind::Left => left.left_join_materialized(&right, |left, right| both(Some(left), right), store),
        Kind::Outer => left.outer_join_materialized(&right, both, store),
    };
    Some(joined.to_stream())
}

/// Reads the joins of a test's name: `InnerLeft` is two.
fn kinds(name: &str) -> Option<Vec<Kind>> {
    let mut rest = name;
    let mut kinds = Vec::new();
    while !rest.is_empty() {
        let known = [("Inner", Kind::Inner), ("Left", Kind::Left), ("Outer", Kind::Outer)];
        let found = known.into_iter().find_map(|(name, kind)| Some((rest.strip_prefix(name)?, kind)));
        let (behind, kind) = found?;
        rest = behind;
        kinds = [kinds, vec![kind]].concat();
    }
    Some(kinds)
}

fn stream(builder: &StreamsBuilder, topic: &str) -> Stream {
    builder.stream(topic, Consumed::with(nullable(i64()), nullable(string())))
}

fn table(builder: &StreamsBuilder, topic: &str, is_versioned: bool) -> Table {
    let store = Materialized::named(topic).logging_disabled();
    let store = if is_versioned { store.versioned(HISTORY) } else { store };
    builder.table(topic, Consumed::with(nullable(i64()), string()), store)
}

fn join_streams(left: &Stream, right: &Stream, kind: Kind) -> Stream {
    let windows =
        JoinWindows::of_time_difference(Duration::from_secs(10)).grace(Duration::from_secs(24 * 60 * 60));
    let joined = StreamJoined::with(nullable(i64()), nullable(string()), nullable(string()));
    let text = |value: Option<&Text>| value.and_then(Option::as_ref).cloned();
    let join = move |left: Option<&Text>, right: Option<&Text>| {
        Some(both(text(left).as_ref(), text(right).as_ref()))
    };
    match kind {
        Kind::Inner => left.join(right, move |left, right| join(Some(left), Some(right)), windows, joined),
        Kind::Left => left.left_join(right, move |left, right| join(Some(left), right), windows, joined),
        Kind::Outer => left.outer_join(right, join, windows, joined),
    }
}

fn both(left: Option<&String>, right: Option<&String>) -> String {
    let text = |value: Option<&String>| value.map_or("null", String::as_str).to_owned();
    format!("{}-{}", text(left), text(right))
}
