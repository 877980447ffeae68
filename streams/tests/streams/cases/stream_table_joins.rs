//! Builds the topologies for the recorded Kafka Streams cases in `stream_table_joins.json`.

use tidemill_streams::serde::string;
use tidemill_streams::{Consumed, Grouped, Joined, Materialized, StreamsBuilder};

use super::case::Params;
use super::functions::{add, empty, even, letter, pair};
use super::shorthand::{out, stream, table, texts, versioned_table};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, params: &Params, builder: &StreamsBuilder) -> bool {
    let input = || stream(builder, "input");
    match name {
        "stream_table_join" => {
            let table = table(builder, "table");
            out(&input().join_table(&table, |left, right| pair(left, right), Joined::inherited()));
        }
        "stream_table_left_join" => {
            let table = table(builder, "table");
            out(&input().left_join_table(&table, |left, right| pair(left, right), Joined::inherited()));
        }
        "stream_table_left_join_new_keys" => {
            let table = table(builder, "table");
            let joined = Joined::with(texts(), texts());
            let by_letter = input().select_key(|_, value| letter(value));
            let pairs = by_letter.left_join_table(&table, |left, right| pair(left, right), joined);
            // Joiners are not given the key.
            out(&pairs.map_values_with_key(|key, joined| pair(key, joined)));
        }
        "stream_filtered_table_left_join" => {
            let table = table(builder, "table").filter(|_, value| even(value));
            out(&input().left_join_table(&table, |left, right| pair(left, right), Joined::inherited()));
        }
        "stream_aggregate_left_join" => {
            let table = stream(builder, "table").group_by_key(Grouped::inherited()).aggregate(
                empty,
                |_, value, aggregate| add(aggregate, value),
                Materialized::with(texts()),
            );
            out(&input().left_join_table(&table, |left, right| pair(left, right), Joined::inherited()));
        }
        _ => return build_versioned(name, params, builder) || build_global(name, builder),
    }
    true
}

fn build_versioned(name: &str, params: &Params, builder: &StreamsBuilder) -> bool {
    let input = || stream(builder, "input");
    let table = || versioned_table(builder, "table", params);
    let with_grace = || Joined::inherited().named("join").grace(params.ms("grace"));
    match name {
        "stream_versioned_table_join" => {
            out(&input().join_table(&table(), |left, right| pair(left, right), Joined::inherited()));
        }
        "stream_versioned_table_left_join" => {
            out(&input().left_join_table(&table(), |left, right| pair(left, right), Joined::inherited()));
        }
        "stream_versioned_table_join_with_grace" => {
            out(&input().join_table(&table(), |left, right| pair(left, right), with_grace()));
        }
        "stream_versioned_table_left_join_with_grace" => {
            out(&input().left_join_table(&table(), |left, right| pair(left, right), with_grace()));
        }
        _ => return false,
    }
    true
}

fn build_global(name: &str, builder: &StreamsBuilder) -> bool {
    let input = stream(builder, "input");
    let table = builder.global_table("table", Consumed::with(texts(), string()), Materialized::default());
    match name {
        "stream_global_table_join" => {
            out(&input.join_global(&table, |_, value| letter(value), |left, right| pair(left, right)));
        }
        "stream_global_table_left_join" => {
            out(&input.left_join_global(&table, |_, value| letter(value), |left, right| pair(left, right)));
        }
        "stream_global_table_left_join_by_key" => {
            let pairs = input.left_join_global(&table, |key, _| key.clone(), |left, right| pair(left, right));
            // Joiners are not given the key.
            out(&pairs.map_values_with_key(|key, joined| pair(key, joined)));
        }
        _ => return false,
    }
    true
}
