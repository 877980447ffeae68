//! Helpers for the case topologies: string sources and sinks, and windows and stores built from case
//! parameters.

use std::time::Duration;

use tidemill_streams::serde::{Serde, nullable, string};
use tidemill_streams::{
    Consumed, Data, EmitStrategy, Grouped, JoinWindows, KGroupedTable, KStream, KTable, Materialized,
    Produced, SessionWindows, SlidingWindows, StreamsBuilder, TimeWindows,
};

use super::case::Params;
use super::functions::{AsText, Text, add, empty, letter, subtract};

/// The serde of text that may be null.
pub(super) fn texts() -> impl Serde<Text> {
    nullable(string())
}

/// Reads a topic as a stream.
pub(super) fn stream(builder: &StreamsBuilder, topic: &str) -> KStream<Text, Text> {
    builder.stream(topic, Consumed::with(texts(), texts()))
}

/// Reads a topic as a table.
pub(super) fn table(builder: &StreamsBuilder, topic: &str) -> KTable<Text, String> {
    builder.table(topic, Consumed::with(texts(), string()), Materialized::default())
}

/// Reads a topic as a table that keeps its versions for `history`, in a store of the same name.
pub(super) fn versioned_table(
    builder: &StreamsBuilder,
    topic: &str,
    params: &Params,
) -> KTable<Text, String> {
    let materialized = Materialized::named(topic).versioned(params.ms("history"));
    builder.table(topic, Consumed::with(texts(), string()), materialized)
}

/// Writes a stream as text.
pub(super) fn out<K: Data + AsText, V: Data + AsText>(stream: &KStream<K, V>) {
    stream.map(|key, value| (key.text(), value.text())).to("output", Produced::with(texts(), texts()));
}

/// Writes the updates of a table as text.
pub(super) fn out_table<K: Data + AsText, V: Data + AsText>(table: &KTable<K, V>) {
    out(&table.to_stream());
}

/// Groups the rows of a table by the letters of their values.
pub(super) fn by_letter<K: Data, V: Data + AsText>(table: &KTable<K, V>) -> KGroupedTable<Text, Text> {
    table.group_by(|_, value| (letter(value), value.text()), Grouped::with(texts(), texts()))
}

/// Aggregates a grouped table by `add` and `subtract`.
pub(super) fn aggregated(grouped: &KGroupedTable<Text, Text>) -> KTable<Text, Text> {
    grouped.aggregate(
        empty,
        |_, value, aggregate| add(aggregate, value),
        |_, value, aggregate| subtract(aggregate, value),
        Materialized::with(texts()),
    )
}

/// The store of a windowed aggregate.
pub(super) fn store<V: Data>(params: &Params) -> Materialized<V> {
    Materialized::named("store").retention(params.ms("retention"))
}

/// Tumbling or hopping windows.
pub(super) fn time_windows(params: &Params) -> TimeWindows {
    TimeWindows::of_size(params.ms("size")).grace(params.ms("grace")).advance_by(params.ms("advance"))
}

/// Sliding windows.
pub(super) fn sliding_windows(params: &Params) -> SlidingWindows {
    SlidingWindows::of_time_difference(params.ms("difference")).grace(params.ms("grace"))
}

/// Sessions.
pub(super) fn session_windows(params: &Params) -> SessionWindows {
    SessionWindows::with_gap(params.ms("gap")).grace(params.ms("grace"))
}

/// The windows of a join of streams.
pub(super) fn join_windows(params: &Params) -> JoinWindows {
    let windows = JoinWindows::of_time_difference(params.ms("after")).grace(params.ms("grace"));
    match params.signed("before") {
        before @ 0.. => windows.before(Duration::from_millis(before.unsigned_abs())),
        later => windows.later_by_at_least(Duration::from_millis(later.unsigned_abs())),
    }
}

/// When a windowed aggregate is forwarded.
pub(super) fn emit(params: &Params) -> EmitStrategy {
    if params.word("emit") == "close" { EmitStrategy::OnWindowClose } else { EmitStrategy::OnWindowUpdate }
}
