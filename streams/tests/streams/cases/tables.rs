//! Builds the topologies for the recorded Kafka Streams cases in `tables.json`.

use tidemill_streams::serde::string;
use tidemill_streams::{Consumed, Materialized, StreamsBuilder};

use super::case::Params;
use super::functions::{even, letter, pair, wrap};
use super::shorthand::{aggregated, by_letter, out, out_table, stream, table, texts};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, _params: &Params, builder: &StreamsBuilder) -> bool {
    let input = || table(builder, "input");
    let store = || Materialized::named("store").value_serde(string());
    match name {
        "table" => out_table(&input()),
        "table_materialized" => {
            out_table(&builder.table("input", Consumed::with(texts(), string()), store()));
        }
        "table_to_stream_new_keys" => out(&input().to_stream().select_key(|_, value| letter(value))),
        "stream_to_table" => out_table(&stream(builder, "input").to_table(Materialized::default())),
        "stream_to_table_materialized" => out_table(&stream(builder, "input").to_table(store())),
        "stream_to_table_new_keys" => {
            let by_letter = stream(builder, "input").select_key(|_, value| letter(value));
            out_table(&by_letter.key_serde(texts()).to_table(Materialized::default()));
        }
        "table_filter" => out_table(&input().filter(|_, value| even(value))),
        "table_filter_materialized" => {
            out_table(&input().filter_materialized(|_, value| even(value), store()));
        }
        "table_filter_not" => out_table(&input().filter_not(|_, value| even(value))),
        "table_filter_not_materialized" => {
            out_table(&input().filter_materialized(|_, value| !even(value), store()));
        }
        "table_filter_then_group" => {
            out_table(&aggregated(&by_letter(&input().filter(|_, value| even(value)))));
        }
        "table_map_values" => out_table(&input().map_values(wrap)),
        "table_map_values_with_key" => {
            out_table(&input().map_values_with_key(|key, value| pair(key, value)));
        }
        "table_map_values_materialized" => {
            out_table(&input().map_values_materialized(|_, value| wrap(value), store()));
        }
        "table_map_values_to_null" => out_table(&input().map_values(letter)),
        // The Java transformer also wraps null.
        "table_transform_values" => out_table(&input().transform_values(|_, value| Some(wrap(value)))),
        "table_transform_values_materialized" => {
            out_table(&input().transform_values_materialized(|_, value| Some(wrap(value)), store()));
        }
        "table_filter_then_map_values" => {
            let filtered = input().filter(|_, value| even(value));
            out_table(&filtered.map_values_materialized(|_, value| wrap(value), store()));
        }
        _ => return false,
    }
    true
}
