//! The table and aggregation topologies whose descriptions are compared with Kafka Streams.

use std::time::Duration;

use tidemill_streams::{
    BufferConfig, CogroupedKStream, Data, EmitStrategy, Grouped, KGroupedStream, KTable, Materialized,
    ProcessError, Processor, ProcessorContext, Produced, Record, SessionWindows, SlidingWindows,
    StoreBuilder, StreamsBuilder, TimeWindows, Windowed,
};

use super::{Dsl, Idle, consumed, my_store, stream, table, table_to_z, to_z};

const MINUTE: Duration = Duration::from_secs(60);

struct Absorb;

impl Processor<String, String, (), ()> for Absorb {
    fn process(
        &mut self,
        _record: Record<String, String>,
        _context: &mut ProcessorContext<'_, '_, (), ()>,
    ) -> Result<(), ProcessError> {
        Ok(())
    }
}

/// The name of each description file, and its topology.
pub(super) const DESCRIBED: &[(&str, Dsl)] = &[
    ("table", |b| table_to_z(&table(b, "a"))),
    ("table_unused", |b| drop(table(b, "a"))),
    ("table_named", |b| {
        table_to_z(&b.table("a", consumed().named("my-source"), my_store()).named("my-to-stream"));
    }),
    ("global_table", |b| drop(b.global_table("g", consumed(), Materialized::default()))),
    ("global_store", |b| {
        b.add_global_store(
            StoreBuilder::<String, String>::key_value("my-store", Idle, Idle),
            "g",
            consumed(),
            || Absorb,
        );
        to_z(&stream(b, "a"));
    }),
    ("table_operators", |b| {
        let table = table(b, "a").filter(|_, _| true).filter_not(|_, _| false).map_values(|value| value);
        to_z(&table.transform_values(|_, value| value).to_stream().select_key(|_, value| value.clone()));
    }),
    ("table_operators_named", |b| {
        let table = table(b, "a").named("my-filter").filter(|_, _| true);
        let table = table.named("my-filter-not").filter_not(|_, _| false);
        let table = table.named("my-map-values").map_values(|value| value);
        let table = table.named("my-transform-values").transform_values(|_, value| value);
        to_z(&table.named("my-to-stream").to_stream().select_key(|_, value| value.clone()));
    }),
    ("table_operators_materialized", |b| {
        let store = |name| Materialized::named(name).value_serde(Idle);
        let table = table(b, "a").filter_materialized(|_, _| true, store("filtered"));
        let table = table.map_values_materialized(|_, value| value, store("mapped"));
        table_to_z(&table.transform_values_materialized(|_, value| value, store("transformed")));
    }),
    ("suppress", |b| {
        table_to_z(&table(b, "a").suppress_until_time_limit(MINUTE, BufferConfig::unbounded()));
    }),
    ("suppress_named", |b| {
        let table = table(b, "a").named("my-suppress");
        table_to_z(&table.suppress_until_time_limit(MINUTE, BufferConfig::unbounded()));
    }),
    ("count", |b| table_to_z(&by_key(b, "a").count(Materialized::default()))),
    ("count_named", |b| table_to_z(&by_key(b, "a").named("my-count").count(Materialized::default()))),
    ("count_materialized", |b| table_to_z(&by_key(b, "a").count(my_store()))),
    ("reduce", |b| table_to_z(&by_key(b, "a").reduce(|one, _| one, Materialized::default()))),
    ("aggregate", |b| {
        table_to_z(&by_key(b, "a").aggregate(String::new, |_, _, all| all, Materialized::with(Idle)));
    }),
    ("word_count", |b| {
        let words = stream(b, "a").flat_map_values(|value| [value]);
        table_to_z(&words.group_by(|_, word| word.clone(), Grouped::with(Idle, Idle)).count(my_store()));
    }),
    ("count_new_keys", |b| table_to_z(&by_value(b, "a").count(Materialized::default()))),
    ("count_new_keys_materialized", |b| {
        let stream = stream(b, "a").select_key(|_, value| value.clone());
        table_to_z(&stream.group_by_key(Grouped::with(Idle, Idle)).count(my_store()));
    }),
    ("count_new_keys_named", |b| {
        let grouped =
            stream(b, "a").group_by(|_, value| value.clone(), Grouped::with(Idle, Idle).named("my-group"));
        table_to_z(&grouped.named("my-count").count(my_store()));
    }),
    ("two_counts_of_new_keys", |b| {
        let stream = stream(b, "a").select_key(|_, value| value.clone());
        let count = || stream.group_by_key(Grouped::with(Idle, Idle)).count(Materialized::default());
        count().to_stream().to("y", Produced::inherited());
        table_to_z(&count());
    }),
    ("two_counts_of_new_keys_and_values", |b| {
        let stream = stream(b, "a").select_key(|_, value| value.clone());
        let count = stream.group_by_key(Grouped::with(Idle, Idle)).count(Materialized::default());
        count.to_stream().to("y", Produced::inherited());
        let mapped = stream.map_values(|value| value).group_by_key(Grouped::with(Idle, Idle));
        table_to_z(&mapped.count(Materialized::default()));
    }),
    ("two_counts_of_a_group", |b| {
        let group = by_value(b, "a");
        group.count(Materialized::default()).to_stream().to("y", Produced::inherited());
        table_to_z(&group.reduce(|one, _| one, Materialized::default()));
    }),
    ("time_window_count", |b| {
        let windowed = by_key(b, "a").windowed_by(TimeWindows::of_size(MINUTE));
        windows_to_z(&windowed.count(Materialized::default()));
    }),
    ("time_window_count_on_close", |b| {
        let windowed = by_key(b, "a").named("my-count").windowed_by(TimeWindows::of_size(MINUTE));
        windows_to_z(&windowed.emit_strategy(EmitStrategy::OnWindowClose).count(my_store()));
    }),
    ("sliding_window_reduce", |b| {
        let windowed = by_key(b, "a").windowed_by_sliding(SlidingWindows::of_time_difference(MINUTE));
        windows_to_z(&windowed.reduce(|one, _| one, Materialized::default()));
    }),
    ("session_window_aggregate", |b| {
        let windowed = by_key(b, "a").windowed_by_session(SessionWindows::with_gap(MINUTE));
        let materialized = Materialized::with(Idle);
        windows_to_z(&windowed.aggregate(String::new, |_, _, all| all, |_, one, _| one, materialized));
    }),
    ("window_suppress", |b| {
        let windowed = by_key(b, "a").windowed_by(TimeWindows::of_size(MINUTE));
        let counts = windowed.count(Materialized::default());
        windows_to_z(&counts.suppress_until_window_closes(BufferConfig::unbounded()));
    }),
    ("cogroup", |b| table_to_z(&cogrouped(b).aggregate(String::new, Materialized::with(Idle)))),
    ("cogroup_named", |b| {
        table_to_z(&cogrouped(b).named("my-cogroup").aggregate(String::new, my_store()));
    }),
    ("cogroup_new_keys", |b| {
        let first = by_value(b, "a").cogroup(|_, _, all: String| all);
        let second =
            stream(b, "b").group_by(|_, value| value.clone(), Grouped::with(Idle, Idle).named("my-group"));
        let cogrouped = first.cogroup(&second, |_, _, all| all);
        table_to_z(&cogrouped.aggregate(String::new, Materialized::with(Idle)));
    }),
    ("cogroup_time_windows", |b| {
        let windowed = cogrouped(b).windowed_by(TimeWindows::of_size(MINUTE));
        windows_to_z(&windowed.aggregate(String::new, Materialized::with(Idle)));
    }),
    ("table_count", |b| {
        let grouped =
            table(b, "a").group_by(|key, value| (value.clone(), key.clone()), Grouped::with(Idle, Idle));
        table_to_z(&grouped.count(Materialized::default()));
    }),
    ("table_reduce_named", |b| {
        let named = Grouped::with(Idle, Idle).named("my-group");
        let grouped = table(b, "a").group_by(|key, value| (value.clone(), key.clone()), named);
        table_to_z(&grouped.named("my-reduce").reduce(|one, _| one, |one, _| one, my_store()));
    }),
    ("table_aggregate_materialized", |b| {
        let grouped =
            table(b, "a").group_by(|key, value| (value.clone(), key.clone()), Grouped::with(Idle, Idle));
        table_to_z(&grouped.aggregate(String::new, |_, _, all| all, |_, _, all| all, my_store()));
    }),
    ("table_join", |b| table_to_z(&table(b, "a").join(&table(b, "b"), |left, _| left.clone()))),
    ("table_left_join", |b| table_to_z(&table(b, "a").left_join(&table(b, "b"), |left, _| left.clone()))),
    ("table_outer_join", |b| table_to_z(&table(b, "a").outer_join(&table(b, "b"), |left, _| left.cloned()))),
    ("table_join_named", |b| {
        table_to_z(&table(b, "a").named("my-join").join(&table(b, "b"), |left, _| left.clone()));
    }),
    ("table_join_materialized", |b| {
        table_to_z(&table(b, "a").join_materialized(&table(b, "b"), |left, _| left.clone(), my_store()));
    }),
    ("table_join_chain", |b| {
        let joined = table(b, "a").join(&table(b, "b"), |left, _| left.clone());
        table_to_z(&joined.left_join(&table(b, "c"), |left, _| left.clone()));
    }),
    ("table_self_join", |b| {
        let table = table(b, "a");
        table_to_z(&table.join(&table, |left, _| left.clone()));
    }),
    ("foreign_key_join", |b| {
        let left = table(b, "a");
        let right = table(b, "b");
        let materialized = Materialized::default();
        table_to_z(&left.join_by_foreign_key(
            &right,
            |_, value| Some(value.clone()),
            |left, _| left.clone(),
            materialized,
        ));
    }),
    ("foreign_key_left_join", |b| {
        let left = table(b, "a");
        let right = table(b, "b");
        let materialized = Materialized::default();
        table_to_z(&left.left_join_by_foreign_key(
            &right,
            |_, value| Some(value.clone()),
            |left, _| left.clone(),
            materialized,
        ));
    }),
    ("foreign_key_join_named", |b| {
        let left = table(b, "a").named("my-join");
        let right = table(b, "b");
        table_to_z(&left.join_by_foreign_key(
            &right,
            |_, value| Some(value.clone()),
            |left, _| left.clone(),
            my_store(),
        ));
    }),
];

fn by_key(builder: &StreamsBuilder, topic: &str) -> KGroupedStream<String, String> {
    stream(builder, topic).group_by_key(Grouped::inherited())
}

fn by_value(builder: &StreamsBuilder, topic: &str) -> KGroupedStream<String, String> {
    stream(builder, topic).group_by(|_, value| value.clone(), Grouped::with(Idle, Idle))
}

fn cogrouped(builder: &StreamsBuilder) -> CogroupedKStream<String, String> {
    by_key(builder, "a").cogroup(|_, _, all: String| all).cogroup(&by_key(builder, "b"), |_, _, all| all)
}

/// Writes the updates of a windowed table into the topic `z`, by the keys without their windows.
fn windows_to_z<V: Data>(table: &KTable<Windowed<String>, V>) {
    to_z(&table.to_stream().select_key(|key, _| key.key.clone()));
}
