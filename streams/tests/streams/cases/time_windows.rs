//! Builds the topologies for the recorded Kafka Streams cases in `time_windows.json`.

use tidemill_streams::{Grouped, Materialized, StreamsBuilder, TimeWindows};

use super::case::Params;
use super::functions::{add, characters, empty, letter};
use super::shorthand::{emit, out_table, store, stream, texts, time_windows};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, params: &Params, builder: &StreamsBuilder) -> bool {
    let by_key = || stream(builder, "input").group_by_key(Grouped::inherited());
    let windowed = || by_key().windowed_by(time_windows(params)).emit_strategy(emit(params));
    match name {
        "time_window_count" => out_table(&windowed().count(store(params))),
        "time_window_reduce" => {
            out_table(&windowed().reduce(|one, other| add(one, other), store(params)));
        }
        "time_window_aggregate" => out_table(&windowed().aggregate(
            empty,
            |_, value, aggregate| add(aggregate, value),
            store(params).value_serde(texts()),
        )),
        "time_window_count_by_letter" => {
            let by_letter =
                stream(builder, "input").group_by(|_, value| letter(value), Grouped::with(texts(), texts()));
            out_table(&by_letter.windowed_by(time_windows(params)).count(store(params)));
        }
        "time_window_aggregate_characters" => {
            let grouped = stream(builder, "input")
                .flat_map_values(characters)
                .group_by_key(Grouped::with(texts(), texts()));
            out_table(&grouped.windowed_by(time_windows(params)).aggregate(
                empty,
                |_, value, aggregate| add(aggregate, value),
                store(params).value_serde(texts()),
            ));
        }
        "unlimited_window_count" => {
            out_table(&by_key().windowed_by(TimeWindows::unlimited()).count(Materialized::default()));
        }
        _ => return false,
    }
    true
}
