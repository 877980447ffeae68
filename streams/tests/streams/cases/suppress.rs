//! Builds the topologies for the recorded Kafka Streams cases in `suppress.json`.

use tidemill_streams::{
    BufferConfig, Data, Grouped, KGroupedStream, KTable, Materialized, StreamsBuilder, Windowed,
};

use super::case::Params;
use super::functions::{Text, add, empty, merge, pair};
use super::shorthand::{
    aggregated, by_letter, out_table, session_windows, sliding_windows, store, stream, table, texts,
    time_windows,
};

/// Adds the named topology, or returns false if the name is unknown.
pub(super) fn build(name: &str, params: &Params, builder: &StreamsBuilder) -> bool {
    let grouped = || stream(builder, "input").group_by_key(Grouped::inherited());
    let rows = || until_time_limit(&table(builder, "input"), params);
    match name {
        "suppress_until_window_closes" => {
            let windows = in_time_windows(&grouped(), params);
            out_table(&windows.suppress_until_window_closes(BufferConfig::unbounded()));
        }
        "suppress_until_window_closes_strict" => {
            let windows = in_time_windows(&grouped(), params);
            out_table(&windows.suppress_until_window_closes(at_most(params)));
        }
        "suppress_until_sliding_window_closes" => {
            let windows = grouped().windowed_by_sliding(sliding_windows(params)).aggregate(
                empty,
                |_, value, aggregate| add(aggregate, value),
                store(params).value_serde(texts()),
            );
            out_table(&windows.suppress_until_window_closes(BufferConfig::unbounded()));
        }
        "suppress_until_session_closes" => {
            let sessions = grouped().windowed_by_session(session_windows(params)).aggregate(
                empty,
                |_, value, aggregate| add(aggregate, value),
                |_, one, other| merge(one, other),
                store(params).value_serde(texts()),
            );
            out_table(&sessions.suppress_until_window_closes(BufferConfig::unbounded()));
        }
        "suppress_until_time_limit" => out_table(&rows()),
        "suppress_count" => {
            out_table(&until_time_limit(&grouped().count(Materialized::default()), params));
        }
        "suppress_then_group" => out_table(&aggregated(&by_letter(&rows()))),
        "suppress_then_join" => {
            out_table(&rows().outer_join(&table(builder, "right"), |left, right| pair(left, right)));
        }
        _ => return false,
    }
    true
}

fn in_time_windows(grouped: &KGroupedStream<Text, Text>, params: &Params) -> KTable<Windowed<Text>, Text> {
    grouped.windowed_by(time_windows(params)).aggregate(
        empty,
        |_, value, aggregate| add(aggregate, value),
        store(params).value_serde(texts()),
    )
}

/// A buffer of so many records that fails when it is full.
fn at_most(params: &Params) -> BufferConfig {
    BufferConfig::unbounded().max_records(usize::try_from(params.number("records")).unwrap())
}

fn until_time_limit<K: Data, V: Data>(table: &KTable<K, V>, params: &Params) -> KTable<K, V> {
    table.suppress_until_time_limit(params.ms("limit"), at_most(params).emit_early_when_full())
}
