//! The stream topologies whose descriptions are compared with Kafka Streams.

use std::time::Duration;

use tidemill_streams::{
    Consumed, JoinWindows, Joined, KStream, Materialized, ProcessError, Processor, ProcessorContext,
    Produced, Record, Repartitioned, StoreBuilder, StreamJoined, StreamsBuilder,
};

use super::{Dsl, Idle, consumed, my_store, stream, table, table_to_z, to_z};

const MINUTE: Duration = Duration::from_secs(60);

/// The name of each description file, and its topology.
pub(super) const DESCRIBED: &[(&str, Dsl)] = &[
    ("source_and_sink", |b| to_z(&stream(b, "a"))),
    ("source_and_sink_named", |b| {
        b.stream("a", consumed().named("my-source")).to("z", Produced::inherited().named("my-sink"));
    }),
    ("source_of_two_topics", |b| to_z(&b.stream_of(&["b", "a"], consumed()))),
    ("source_by_pattern", |b| to_z(&b.stream_pattern("a.*", consumed()))),
    ("sources_of_one_topic", |b| {
        stream(b, "a").to("y", Produced::inherited());
        to_z(&stream(b, "a").filter(|_, _| true));
    }),
    ("sub_topologies", |b| {
        stream(b, "a").to("y", Produced::inherited());
        to_z(&stream(b, "b"));
    }),
    ("stateless", stateless),
    ("stateless_named", stateless_named),
    ("merge", |b| to_z(&stream(b, "a").merge(&stream(b, "b")))),
    ("merge_named", |b| to_z(&stream(b, "a").named("my-merge").merge(&stream(b, "b")))),
    ("split", |b| {
        end_branches(&stream(b, "a").split().branch(|_, _| true).branch(|_, _| true).default_branch());
    }),
    ("split_named", |b| {
        let split = stream(b, "a").named("my-split-").split();
        let split = split.branch_named("x", |_, _| true).branch(|_, _| true);
        end_branches(&split.default_branch_named("rest"));
    }),
    ("split_without_default", |b| {
        for branch in stream(b, "a").split().branch(|_, _| true).no_default_branch() {
            to_z(&branch.map_values(|value| value));
        }
    }),
    ("process", |b| {
        to_z(&stream(b, "a").process(|| Forward, &[]).process_values(|| Forward, &[]));
    }),
    ("process_named", |b| {
        let processed = stream(b, "a").named("my-process").process(|| Forward, &[]);
        to_z(&processed.named("my-process-values").process_values(|| Forward, &[]));
    }),
    ("process_with_store", |b| {
        b.add_state_store(StoreBuilder::<String, String>::key_value("my-store", Idle, Idle));
        to_z(&stream(b, "a").process(|| Forward, &["my-store"]));
    }),
    ("repartition", |b| to_z(&stream(b, "a").repartition(Repartitioned::inherited()))),
    ("repartition_named", |b| {
        to_z(&stream(b, "a").repartition(Repartitioned::inherited().named("my-repartition")));
    }),
    ("repartition_with_partitions", |b| {
        to_z(&stream(b, "a").repartition(Repartitioned::inherited().partitions(3)));
    }),
    ("to_table", |b| table_to_z(&rows(b).to_table(Materialized::default()))),
    ("to_table_named", |b| table_to_z(&rows(b).named("my-table").to_table(Materialized::default()))),
    ("to_table_new_keys", |b| {
        let by_new_key = rows(b).select_key(|key, _| key.clone()).key_serde(Idle);
        table_to_z(&by_new_key.to_table(Materialized::with(Idle)));
    }),
    ("to_table_materialized", |b| table_to_z(&rows(b).to_table(my_store()))),
    ("stream_join", |b| {
        to_z(&stream(b, "a").join(
            &stream(b, "b"),
            |left, _| left.clone(),
            windows(),
            StreamJoined::inherited(),
        ));
    }),
    ("stream_join_named", |b| {
        to_z(&stream(b, "a").join(&stream(b, "b"), |left, _| left.clone(), windows(), named()));
    }),
    ("stream_join_with_store_names", |b| {
        to_z(&stream(b, "a").outer_join(&stream(b, "b"), |left, _| left.cloned(), windows(), stores()));
    }),
    ("stream_join_new_keys", |b| {
        let left = by_value(b, "a");
        let right = by_value(b, "b");
        to_z(&left.join(&right, |left, _| left.clone(), windows(), StreamJoined::with(Idle, Idle, Idle)));
    }),
    ("stream_join_new_keys_named", |b| {
        to_z(&by_value(b, "a").left_join(&stream(b, "b"), |left, _| left.clone(), windows(), named()));
    }),
    ("stream_left_join", |b| {
        let joined = StreamJoined::inherited();
        to_z(&stream(b, "a").left_join(&stream(b, "b"), |left, _| left.clone(), windows(), joined));
    }),
    ("stream_outer_join", |b| {
        let joined = StreamJoined::inherited();
        to_z(&stream(b, "a").outer_join(&stream(b, "b"), |left, _| left.cloned(), windows(), joined));
    }),
    ("stream_outer_join_named", |b| {
        to_z(&stream(b, "a").outer_join(&stream(b, "b"), |left, _| left.cloned(), windows(), named()));
    }),
    ("stream_self_join", |b| {
        let stream = stream(b, "a");
        to_z(&stream.join(&stream, |left, _| left.clone(), windows(), StreamJoined::inherited()));
    }),
    ("stream_table_join", |b| {
        to_z(&stream(b, "a").join_table(&table(b, "b"), |left, _| left.clone(), Joined::inherited()));
    }),
    ("stream_table_left_join_named", |b| {
        let joined = Joined::inherited().named("my-join");
        to_z(&stream(b, "a").left_join_table(&table(b, "b"), |left, _| left.clone(), joined));
    }),
    ("stream_table_join_new_keys", |b| {
        let joined = Joined::with(Idle, Idle);
        to_z(&by_value(b, "a").join_table(&table(b, "b"), |left, _| left.clone(), joined));
    }),
    ("stream_table_join_new_keys_named", |b| {
        let joined = Joined::with(Idle, Idle).named("my-join");
        to_z(&by_value(b, "a").join_table(&table(b, "b"), |left, _| left.clone(), joined));
    }),
    ("stream_table_join_with_grace", |b| {
        let stream = stream(b, "a");
        let table = b.table("b", consumed(), my_store().versioned(5 * MINUTE));
        let joined = Joined::inherited().named("my-join").grace(MINUTE);
        to_z(&stream.join_table(&table, |left, _| left.clone(), joined));
    }),
    ("stream_global_table_join", |b| {
        let stream = stream(b, "a");
        let table = b.global_table("g", consumed(), Materialized::default());
        to_z(&stream.join_global(&table, |_, value| value.clone(), |left, _| left.clone()));
    }),
    ("stream_global_table_left_join_named", |b| {
        let stream = stream(b, "a");
        let table = b.global_table("g", consumed(), my_store());
        let joined = stream.named("my-join");
        to_z(&joined.left_join_global(&table, |_, value| value.clone(), |left, _| left.clone()));
    }),
];

fn stateless(builder: &StreamsBuilder) {
    let stream = stream(builder, "a")
        .filter(|_, _| true)
        .filter_not(|_, _| false)
        .map(|key, value| (key, value))
        .map_values(|value| value)
        .flat_map(|key, value| [(key, value)])
        .flat_map_values(|value| [value])
        .select_key(|key, _| key.clone())
        .peek(|_, _| {});
    stream.print("");
    stream.for_each(|_, _| {});
}

fn stateless_named(builder: &StreamsBuilder) {
    let stream = stream(builder, "a")
        .named("my-filter")
        .filter(|_, _| true)
        .named("my-filter-not")
        .filter_not(|_, _| false)
        .named("my-map")
        .map(|key, value| (key, value))
        .named("my-map-values")
        .map_values(|value| value)
        .named("my-flat-map")
        .flat_map(|key, value| [(key, value)])
        .named("my-flat-map-values")
        .flat_map_values(|value| [value])
        .named("my-select-key")
        .select_key(|key, _| key.clone())
        .named("my-peek")
        .peek(|_, _| {});
    stream.named("my-print").print("");
    stream.named("my-foreach").for_each(|_, _| {});
}

/// Writes three branches into topics. In Java the sink of a branch is added, and numbered, before the next
/// branch.
fn end_branches(branches: &[KStream<String, String>]) {
    for (branch, (topic, number)) in branches.iter().zip([("x", 3), ("y", 5), ("z", 7)]) {
        branch.to(topic, Produced::inherited().named(&format!("KSTREAM-SINK-{number:010}")));
    }
}

/// Reads a topic whose values may be null.
fn rows(builder: &StreamsBuilder) -> KStream<String, Option<String>> {
    builder.stream("a", Consumed::with(Idle, Idle))
}

fn by_value(builder: &StreamsBuilder, topic: &str) -> KStream<String, String> {
    stream(builder, topic).select_key(|_, value| value.clone())
}

fn windows() -> JoinWindows {
    JoinWindows::of_time_difference(MINUTE)
}

fn stores() -> StreamJoined<String, String, String> {
    StreamJoined::with(Idle, Idle, Idle).store_name("my-store")
}

fn named() -> StreamJoined<String, String, String> {
    stores().named("my-join")
}

/// Forwards every record.
struct Forward;

impl Processor<String, String, String, String> for Forward {
    fn process(
        &mut self,
        record: Record<String, String>,
        context: &mut ProcessorContext<'_, '_, String, String>,
    ) -> Result<(), ProcessError> {
        context.forward(record);
        Ok(())
    }
}
