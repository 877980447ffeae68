//! Builds the topologies for the recorded Kafka Streams cases in `cogroup.json`.

use tidemill_streams::{CogroupedKStream, Grouped, KGroupedStream, Materialized, StreamsBuilder};

use super::case::Params;
use super::functions::{Text, add, empty, letter, merge, wrap};
use super::shorthand::{out_table, session_windows, sliding_windows, store, stream, texts, time_windows};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, params: &Params, builder: &StreamsBuilder) -> bool {
    let cogrouped = || with_right(&stream(builder, "left").group_by_key(Grouped::inherited()), builder);
    match name {
        "cogroup" => out_table(&cogrouped().aggregate(empty, Materialized::with(texts()))),
        "cogroup_by_letter" => {
            let left =
                stream(builder, "left").group_by(|_, value| letter(value), Grouped::with(texts(), texts()));
            out_table(&with_right(&left, builder).aggregate(empty, Materialized::with(texts())));
        }
        "cogroup_time_windows" => {
            let windowed = cogrouped().windowed_by(time_windows(params));
            out_table(&windowed.aggregate(empty, store(params).value_serde(texts())));
        }
        "cogroup_sliding_windows" => {
            let windowed = cogrouped().windowed_by_sliding(sliding_windows(params));
            out_table(&windowed.aggregate(empty, store(params).value_serde(texts())));
        }
        "cogroup_session_windows" => {
            let windowed = cogrouped().windowed_by_session(session_windows(params));
            let materialized = store(params).value_serde(texts());
            out_table(&windowed.aggregate(empty, |_, one, other| merge(one, other), materialized));
        }
        _ => return false,
    }
    true
}

/// Cogroups a stream with the one of the topic `right`, whose values are wrapped.
fn with_right(left: &KGroupedStream<Text, Text>, builder: &StreamsBuilder) -> CogroupedKStream<Text, Text> {
    let right = stream(builder, "right").group_by_key(Grouped::inherited());
    left.cogroup(|_, value, aggregate: Text| add(aggregate, value))
        .cogroup(&right, |_, value, aggregate| add(aggregate, wrap(value)))
}
