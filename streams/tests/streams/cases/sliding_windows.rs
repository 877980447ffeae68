//! Builds the topologies for the recorded Kafka Streams cases in `sliding_windows.json`.

use tidemill_streams::{Grouped, StreamsBuilder};

use super::case::Params;
use super::functions::{add, empty};
use super::shorthand::{emit, out_table, sliding_windows, store, stream, texts};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, params: &Params, builder: &StreamsBuilder) -> bool {
    let windowed = stream(builder, "input")
        .group_by_key(Grouped::inherited())
        .windowed_by_sliding(sliding_windows(params))
        .emit_strategy(emit(params));
    match name {
        "sliding_window_count" => out_table(&windowed.count(store(params))),
        "sliding_window_reduce" => out_table(&windowed.reduce(|one, other| add(one, other), store(params))),
        "sliding_window_aggregate" => out_table(&windowed.aggregate(
            empty,
            |_, value, aggregate| add(aggregate, value),
            store(params).value_serde(texts()),
        )),
        _ => return false,
    }
    true
}
