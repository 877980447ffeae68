//! Builds the topologies for the recorded Kafka Streams cases in `aggregations.json`.

use tidemill_streams::{Grouped, Materialized, StreamsBuilder};

use super::case::Params;
use super::functions::{AsText, add, characters, empty, letter, subtract};
use super::shorthand::{aggregated, by_letter, out_table, stream, table, texts};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, _params: &Params, builder: &StreamsBuilder) -> bool {
    let by_key = || stream(builder, "input").group_by_key(Grouped::inherited());
    let stream_by_letter =
        || stream(builder, "input").group_by(|_, value| letter(value), Grouped::with(texts(), texts()));
    let table_by_letter = || by_letter(&table(builder, "input"));
    match name {
        "count" => out_table(&by_key().count(Materialized::default())),
        "reduce" => out_table(&by_key().reduce(|one, other| add(one, other), Materialized::default())),
        "aggregate" => out_table(&by_key().aggregate(
            empty,
            |_, value, aggregate| add(aggregate, value),
            Materialized::with(texts()),
        )),
        "count_by_letter" => out_table(&stream_by_letter().count(Materialized::default())),
        "aggregate_by_letter" => out_table(&stream_by_letter().aggregate(
            empty,
            |_, value, aggregate| add(aggregate, value),
            Materialized::with(texts()),
        )),
        "aggregate_characters" => {
            let grouped = stream(builder, "input")
                .flat_map_values(characters)
                .group_by_key(Grouped::with(texts(), texts()));
            let materialized = Materialized::with(texts());
            out_table(&grouped.aggregate(empty, |_, value, aggregate| add(aggregate, value), materialized));
        }
        "table_count_by_letter" => out_table(&table_by_letter().count(Materialized::default())),
        "table_reduce_by_letter" => out_table(&table_by_letter().reduce(
            |one, other| add(one, other),
            |one, other| subtract(one, other),
            Materialized::default(),
        )),
        "table_aggregate_by_letter" => out_table(&aggregated(&table_by_letter())),
        "keys_by_count" => {
            let counts = by_key().count(Materialized::default());
            let by_count =
                counts.group_by(|key, count| (count.text(), key.clone()), Grouped::with(texts(), texts()));
            out_table(&aggregated(&by_count));
        }
        _ => return false,
    }
    true
}
