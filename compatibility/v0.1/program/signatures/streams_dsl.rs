//! The public items of `tidemill_streams` (the DSL), one on each line. Compiled, never called.

use bytes::Bytes;
use std::convert::identity;
use std::error::Error;
use std::fmt::Debug;
use std::fmt;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;
use tidemill_streams::serde::Serde;
use tidemill_streams::serde::bytes;
use tidemill_streams::serde::i32;
use tidemill_streams::serde::i64;
use tidemill_streams::{
    BranchedKStream, BufferConfig, CogroupedKStream, Consumed, EmitStrategy, GlobalKTable, Grouped, Joined,
    KGroupedStream, KGroupedTable, KStream, KTable, Materialized, Processor, ProcessorContext, Produced,
    RecordMetadata, Repartitioned, SessionWindowedCogroupedKStream, SessionWindowedKStream, StoreBuilder,
    StreamJoined, StreamsBuilder, TimeWindowedCogroupedKStream, TimeWindowedKStream, KeyLocation, QueryError,
    QueryServer, SharedKeyValueStore, SharedSessionStore, SharedWindowStore, Data, Header, Headers, Record,
    Application, ApplicationState, DeserializationExceptionHandler, ProcessError, ProcessingGuarantee,
    PunctuationId, PunctuationType, RecordFailureHandler, RecordFailureResponse, RestoreProgress,
    SharedRuntime, StartError, StateHost, StreamsConfig, TaskError, TaskMetrics, ThreadError,
    ThreadFailureHandler, ThreadFailureResponse, CustomChange, CustomStore, Emission, KeyValueStore,
    ReadOnlyKeyValueStore, ReadOnlySessionStore, ReadOnlyVersionedStore, ReadOnlyWindowStore, SessionStore,
    StateError, StateMemory, StoreEntry, StoreScan, VersionedKeyValueStore, WindowStore, CommitRule, RunSize,
    TestDriverError, TestDriverOptions, TestInputTopic, TestOutputTopic, TopologyTestDriver, Optimization,
    TaskId, Topology, TopologyError, JoinWindows, SessionWindows, SlidingWindows, TimeWindows, Window,
    Windowed,
};

fn streams_builder_traits() where StreamsBuilder: Default {}
fn streams_builder_new() { let _: StreamsBuilder = <StreamsBuilder>::new(); }
fn streams_builder_optimized() { let _: StreamsBuilder = <StreamsBuilder>::optimized(); }
fn streams_builder_optimized_by(optimization: Optimization) { let _: StreamsBuilder = <StreamsBuilder>::optimized_by(optimization); }
fn streams_builder_stream<K: Data, V: Data>(this: &StreamsBuilder, topic: &str, consumed: Consumed<K, V>) { let _: KStream<K, V> = this.stream::<K, V>(topic, consumed); }
fn streams_builder_stream_of<K: Data, V: Data>(this: &StreamsBuilder, topics: &[&str], consumed: Consumed<K, V>) { let _: KStream<K, V> = this.stream_of::<K, V>(topics, consumed); }
fn streams_builder_stream_pattern<K: Data, V: Data>(this: &StreamsBuilder, pattern: &str, consumed: Consumed<K, V>) { let _: KStream<K, V> = this.stream_pattern::<K, V>(pattern, consumed); }
fn streams_builder_table<K: Data, V: Data>(this: &StreamsBuilder, topic: &str, consumed: Consumed<K, V>, materialized: Materialized<V>) { let _: KTable<K, V> = this.table::<K, V>(topic, consumed, materialized); }
fn streams_builder_global_table<K: Data, V: Data>(this: &StreamsBuilder, topic: &str, consumed: Consumed<K, V>, materialized: Materialized<V>) { let _: GlobalKTable<K, V> = this.global_table::<K, V>(topic, consumed, materialized); }
fn streams_builder_add_global_store<K, V, K2, V2, P, S>(this: &StreamsBuilder, store: StoreBuilder<K2, V2>, topic: &str, consumed: Consumed<K, V>, supplier: S) where K: Data, V: Data, K2: Data, V2: Data, P: Processor<K, V, (), ()>, S: Fn() -> P + Send + Sync + 'static { let _: () = this.add_global_store::<K, V, K2, V2, P, S>(store, topic, consumed, supplier); }
fn streams_builder_add_state_store<K: Data, V: Data>(this: &StreamsBuilder, store: StoreBuilder<K, V>) { let _: () = this.add_state_store::<K, V>(store); }
fn streams_builder_build(this: &StreamsBuilder) { let _: Result<Topology, TopologyError> = this.build(); }
fn emit_strategy_traits() where EmitStrategy: Debug + Clone + Copy + PartialEq + Eq + Default {}
fn emit_strategy_variants(this: EmitStrategy) { match this { EmitStrategy::OnWindowUpdate => {} EmitStrategy::OnWindowClose => {} } }
fn k_grouped_stream_named<K: Data, V: Data>(this: &KGroupedStream<K, V>, name: &str) { let _: KGroupedStream<K, V> = this.named(name); }
fn k_stream_named<K: Data, V: Data>(this: &KStream<K, V>, name: &str) { let _: KStream<K, V> = this.named(name); }
fn k_stream_key_serde<K: Data, V: Data>(this: &KStream<K, V>, serde: impl Serde<K>) { let _: KStream<K, V> = this.key_serde(serde); }
fn k_stream_counted_as<K: Data, V: Data>(this: KStream<K, V>, label: &'static str) { let _: KStream<K, V> = this.counted_as(label); }
fn k_table_named<K: Data, V: Data>(this: &KTable<K, V>, name: &str) { let _: KTable<K, V> = this.named(name); }
fn k_table_counted_as<K: Data, V: Data>(this: KTable<K, V>, label: &'static str) { let _: KTable<K, V> = this.counted_as(label); }
fn k_table_key_serde<K: Data, V: Data>(this: &KTable<K, V>, serde: impl Serde<K>) { let _: KTable<K, V> = this.key_serde(serde); }
fn k_table_value_serde<K: Data, V: Data>(this: &KTable<K, V>, serde: impl Serde<V>) { let _: KTable<K, V> = this.value_serde(serde); }
fn k_grouped_stream_aggregate<K: Data, V: Data, A, I, F>(this: &KGroupedStream<K, V>, initializer: I, aggregator: F, materialized: Materialized<A>) where A: Data, I: Fn() -> A + Send + Sync + 'static, F: Fn(&K, &V, A) -> A + Send + Sync + 'static { let _: KTable<K, A> = this.aggregate::<A, I, F>(initializer, aggregator, materialized); }
fn k_grouped_stream_reduce<K: Data, V: Data, F>(this: &KGroupedStream<K, V>, reducer: F, materialized: Materialized<V>) where F: Fn(V, &V) -> V + Send + Sync + 'static { let _: KTable<K, V> = this.reduce::<F>(reducer, materialized); }
fn k_grouped_stream_count<K: Data, V: Data>(this: &KGroupedStream<K, V>, materialized: Materialized<i64>) { let _: KTable<K, i64> = this.count(materialized); }
fn k_grouped_stream_cogroup<K: Data, V: Data, A, F>(this: &KGroupedStream<K, V>, aggregator: F) where A: Data, F: Fn(&K, &V, A) -> A + Send + Sync + 'static { let _: CogroupedKStream<K, A> = this.cogroup::<A, F>(aggregator); }
fn cogrouped_k_stream_cogroup<K: Data, A: Data, V, F>(this: CogroupedKStream<K, A>, grouped: &KGroupedStream<K, V>, aggregator: F) where V: Data, F: Fn(&K, &V, A) -> A + Send + Sync + 'static { let _: CogroupedKStream<K, A> = this.cogroup::<V, F>(grouped, aggregator); }
fn cogrouped_k_stream_named<K: Data, A: Data>(this: CogroupedKStream<K, A>, name: &str) { let _: CogroupedKStream<K, A> = this.named(name); }
fn cogrouped_k_stream_aggregate<K: Data, A: Data, I>(this: CogroupedKStream<K, A>, initializer: I, materialized: Materialized<A>) where I: Fn() -> A + Send + Sync + 'static { let _: KTable<K, A> = this.aggregate::<I>(initializer, materialized); }
fn cogrouped_k_stream_windowed_by<K: Data, A: Data>(this: CogroupedKStream<K, A>, windows: TimeWindows) { let _: TimeWindowedCogroupedKStream<K, A> = this.windowed_by(windows); }
fn cogrouped_k_stream_windowed_by_sliding<K: Data, A: Data>(this: CogroupedKStream<K, A>, windows: SlidingWindows) { let _: TimeWindowedCogroupedKStream<K, A> = this.windowed_by_sliding(windows); }
fn cogrouped_k_stream_windowed_by_session<K: Data, A: Data>(this: CogroupedKStream<K, A>, windows: SessionWindows) { let _: SessionWindowedCogroupedKStream<K, A> = this.windowed_by_session(windows); }
fn time_windowed_cogrouped_k_stream_aggregate<K: Data, A: Data, I>(this: TimeWindowedCogroupedKStream<K, A>, initializer: I, materialized: Materialized<A>) where I: Fn() -> A + Send + Sync + 'static { let _: KTable<Windowed<K>, A> = this.aggregate::<I>(initializer, materialized); }
fn session_windowed_cogrouped_k_stream_aggregate<K: Data, A: Data, I, M>(this: SessionWindowedCogroupedKStream<K, A>, initializer: I, merger: M, materialized: Materialized<A>) where I: Fn() -> A + Send + Sync + 'static, M: Fn(&K, A, A) -> A + Send + Sync + 'static { let _: KTable<Windowed<K>, A> = this.aggregate::<I, M>(initializer, merger, materialized); }
fn k_stream_filter<K: Data, V: Data, P>(this: &KStream<K, V>, predicate: P) where P: Fn(&K, &V) -> bool + Send + Sync + 'static { let _: KStream<K, V> = this.filter::<P>(predicate); }
fn k_stream_filter_not<K: Data, V: Data, P>(this: &KStream<K, V>, predicate: P) where P: Fn(&K, &V) -> bool + Send + Sync + 'static { let _: KStream<K, V> = this.filter_not::<P>(predicate); }
fn k_stream_flat_map_values<K: Data, V: Data, V2, I, F>(this: &KStream<K, V>, mapper: F) where V2: Data, I: IntoIterator<Item = V2>, F: Fn(V) -> I + Send + Sync + 'static { let _: KStream<K, V2> = this.flat_map_values::<V2, I, F>(mapper); }
fn k_table_join_by_foreign_key<K: Data, V: Data, KO, VO, R, E, J>(this: &KTable<K, V>, other: &KTable<KO, VO>, extractor: E, joiner: J, materialized: Materialized<R>) where KO: Data, VO: Data, R: Data, E: Fn(&K, &V) -> Option<KO> + Send + Sync + 'static, J: Fn(&V, &VO) -> R + Send + Sync + 'static { let _: KTable<K, R> = this.join_by_foreign_key::<KO, VO, R, E, J>(other, extractor, joiner, materialized); }
fn k_table_left_join_by_foreign_key<K: Data, V: Data, KO, VO, R, E, J>(this: &KTable<K, V>, other: &KTable<KO, VO>, extractor: E, joiner: J, materialized: Materialized<R>) where KO: Data, VO: Data, R: Data, E: Fn(&K, &V) -> Option<KO> + Send + Sync + 'static, J: Fn(&V, Option<&VO>) -> R + Send + Sync + 'static { let _: KTable<K, R> = this.left_join_by_foreign_key::<KO, VO, R, E, J>(other, extractor, joiner, materialized); }
fn k_stream_group_by<K: Data, V: Data, K2, F>(this: &KStream<K, V>, selector: F, grouped: Grouped<K2, V>) where K2: Data, F: Fn(&K, &V) -> K2 + Send + Sync + 'static { let _: KGroupedStream<K2, V> = this.group_by::<K2, F>(selector, grouped); }
fn k_stream_group_by_key<K: Data, V: Data>(this: &KStream<K, V>, grouped: Grouped<K, V>) { let _: KGroupedStream<K, V> = this.group_by_key(grouped); }
fn k_stream_map<K: Data, V: Data, K2, V2, F>(this: &KStream<K, V>, mapper: F) where K2: Data, V2: Data, F: Fn(K, V) -> (K2, V2) + Send + Sync + 'static { let _: KStream<K2, V2> = this.map::<K2, V2, F>(mapper); }
fn k_stream_flat_map<K: Data, V: Data, K2, V2, I, F>(this: &KStream<K, V>, mapper: F) where K2: Data, V2: Data, I: IntoIterator<Item = (K2, V2)>, F: Fn(K, V) -> I + Send + Sync + 'static { let _: KStream<K2, V2> = this.flat_map::<K2, V2, I, F>(mapper); }
fn k_stream_map_values<K: Data, V: Data, V2, F>(this: &KStream<K, V>, mapper: F) where V2: Data, F: Fn(V) -> V2 + Send + Sync + 'static { let _: KStream<K, V2> = this.map_values::<V2, F>(mapper); }
fn k_stream_map_values_with_key<K: Data, V: Data, V2, F>(this: &KStream<K, V>, mapper: F) where V2: Data, F: Fn(&K, V) -> V2 + Send + Sync + 'static { let _: KStream<K, V2> = this.map_values_with_key::<V2, F>(mapper); }
fn k_stream_map_values_async<K: Data + Eq + Hash, V: Data, V2, F, R>(this: &KStream<K, V>, concurrency: usize, mapper: F) where V2: Data, F: Fn(K, V) -> R + Send + Sync + 'static, R: Future<Output = Result<V2, Box<dyn Error + Send + Sync>>> + Send + 'static { let _: KStream<K, V2> = this.map_values_async::<V2, F, R>(concurrency, mapper); }
fn k_stream_merge<K: Data, V: Data>(this: &KStream<K, V>, other: &KStream<K, V>) { let _: KStream<K, V> = this.merge(other); }
fn k_stream_peek<K: Data, V: Data, F>(this: &KStream<K, V>, action: F) where F: Fn(&K, &V) + Send + Sync + 'static { let _: KStream<K, V> = this.peek::<F>(action); }
fn k_stream_for_each<K: Data, V: Data, F>(this: &KStream<K, V>, action: F) where F: Fn(K, V) + Send + Sync + 'static { let _: () = this.for_each::<F>(action); }
fn k_stream_print<K: Data, V: Data>(this: &KStream<K, V>, label: &str) where K: std::fmt::Debug, V: std::fmt::Debug { let _: () = this.print(label); }
fn k_stream_process<K: Data, V: Data, K2, V2, P, S>(this: &KStream<K, V>, supplier: S, stores: &[&str]) where K2: Data, V2: Data, P: Processor<K, V, K2, V2>, S: Fn() -> P + Send + Sync + 'static { let _: KStream<K2, V2> = this.process::<K2, V2, P, S>(supplier, stores); }
fn k_stream_process_values<K: Data, V: Data, V2, P, S>(this: &KStream<K, V>, supplier: S, stores: &[&str]) where V2: Data, P: Processor<K, V, K, V2>, S: Fn() -> P + Send + Sync + 'static { let _: KStream<K, V2> = this.process_values::<V2, P, S>(supplier, stores); }
fn k_stream_repartition<K: Data, V: Data>(this: &KStream<K, V>, repartitioned: Repartitioned<K, V>) { let _: KStream<K, V> = this.repartition(repartitioned); }
fn k_stream_select_key<K: Data, V: Data, K2, F>(this: &KStream<K, V>, selector: F) where K2: Data, F: Fn(&K, &V) -> K2 + Send + Sync + 'static { let _: KStream<K2, V> = this.select_key::<K2, F>(selector); }
fn session_windowed_k_stream_aggregate<K: Data, V: Data, A, I, F, M>(this: &SessionWindowedKStream<K, V>, initializer: I, aggregator: F, merger: M, materialized: Materialized<A>) where A: Data, I: Fn() -> A + Send + Sync + 'static, F: Fn(&K, &V, A) -> A + Send + Sync + 'static, M: Fn(&K, A, A) -> A + Send + Sync + 'static { let _: KTable<Windowed<K>, A> = this.aggregate::<A, I, F, M>(initializer, aggregator, merger, materialized); }
fn session_windowed_k_stream_reduce<K: Data, V: Data, F>(this: &SessionWindowedKStream<K, V>, reducer: F, materialized: Materialized<V>) where F: Fn(V, &V) -> V + Send + Sync + 'static { let _: KTable<Windowed<K>, V> = this.reduce::<F>(reducer, materialized); }
fn session_windowed_k_stream_count<K: Data, V: Data>(this: &SessionWindowedKStream<K, V>, materialized: Materialized<i64>) { let _: KTable<Windowed<K>, i64> = this.count(materialized); }
fn k_stream_split<K: Data, V: Data>(this: &KStream<K, V>) { let _: BranchedKStream<K, V> = this.split(); }
fn branched_k_stream_branch<K: Data, V: Data, P>(this: BranchedKStream<K, V>, predicate: P) where P: Fn(&K, &V) -> bool + Send + Sync + 'static { let _: BranchedKStream<K, V> = this.branch::<P>(predicate); }
fn branched_k_stream_branch_named<K: Data, V: Data, P>(this: BranchedKStream<K, V>, name: &str, predicate: P) where P: Fn(&K, &V) -> bool + Send + Sync + 'static { let _: BranchedKStream<K, V> = this.branch_named::<P>(name, predicate); }
fn branched_k_stream_default_branch<K: Data, V: Data>(this: BranchedKStream<K, V>) { let _: Vec<KStream<K, V>> = this.default_branch(); }
fn branched_k_stream_default_branch_named<K: Data, V: Data>(this: BranchedKStream<K, V>, name: &str) { let _: Vec<KStream<K, V>> = this.default_branch_named(name); }
fn branched_k_stream_no_default_branch<K: Data, V: Data>(this: BranchedKStream<K, V>) { let _: Vec<KStream<K, V>> = this.no_default_branch(); }
fn k_stream_join<K: Data, V: Data, V2, R, J>(this: &KStream<K, V>, other: &KStream<K, V2>, joiner: J, windows: JoinWindows, joined: StreamJoined<K, V, V2>) where V2: Data, R: Data, J: Fn(&V, &V2) -> R + Send + Sync + 'static { let _: KStream<K, R> = this.join::<V2, R, J>(other, joiner, windows, joined); }
fn k_stream_left_join<K: Data, V: Data, V2, R, J>(this: &KStream<K, V>, other: &KStream<K, V2>, joiner: J, windows: JoinWindows, joined: StreamJoined<K, V, V2>) where V2: Data, R: Data, J: Fn(&V, Option<&V2>) -> R + Send + Sync + 'static { let _: KStream<K, R> = this.left_join::<V2, R, J>(other, joiner, windows, joined); }
fn k_stream_outer_join<K: Data, V: Data, V2, R, J>(this: &KStream<K, V>, other: &KStream<K, V2>, joiner: J, windows: JoinWindows, joined: StreamJoined<K, V, V2>) where V2: Data, R: Data, J: Fn(Option<&V>, Option<&V2>) -> R + Send + Sync + 'static { let _: KStream<K, R> = this.outer_join::<V2, R, J>(other, joiner, windows, joined); }
fn k_stream_join_table<K: Data, V: Data, V2, R, J>(this: &KStream<K, V>, table: &KTable<K, V2>, joiner: J, joined: Joined<K, V>) where V2: Data, R: Data, J: Fn(&V, &V2) -> R + Send + Sync + 'static { let _: KStream<K, R> = this.join_table::<V2, R, J>(table, joiner, joined); }
fn k_stream_left_join_table<K: Data, V: Data, V2, R, J>(this: &KStream<K, V>, table: &KTable<K, V2>, joiner: J, joined: Joined<K, V>) where V2: Data, R: Data, J: Fn(&V, Option<&V2>) -> R + Send + Sync + 'static { let _: KStream<K, R> = this.left_join_table::<V2, R, J>(table, joiner, joined); }
fn k_stream_join_global<K: Data, V: Data, K2, V2, R, S, J>(this: &KStream<K, V>, table: &GlobalKTable<K2, V2>, selector: S, joiner: J) where K2: Data, V2: Data, R: Data, S: Fn(&K, &V) -> K2 + Send + Sync + 'static, J: Fn(&V, &V2) -> R + Send + Sync + 'static { let _: KStream<K, R> = this.join_global::<K2, V2, R, S, J>(table, selector, joiner); }
fn k_stream_left_join_global<K: Data, V: Data, K2, V2, R, S, J>(this: &KStream<K, V>, table: &GlobalKTable<K2, V2>, selector: S, joiner: J) where K2: Data, V2: Data, R: Data, S: Fn(&K, &V) -> K2 + Send + Sync + 'static, J: Fn(&V, Option<&V2>) -> R + Send + Sync + 'static { let _: KStream<K, R> = this.left_join_global::<K2, V2, R, S, J>(table, selector, joiner); }
fn buffer_config_traits() where BufferConfig: Debug + Clone + Copy {}
fn buffer_config_unbounded() { let _: BufferConfig = <BufferConfig>::unbounded(); }
fn buffer_config_max_records(this: BufferConfig, records: usize) { let _: BufferConfig = this.max_records(records); }
fn buffer_config_max_bytes(this: BufferConfig, bytes: usize) { let _: BufferConfig = this.max_bytes(bytes); }
fn buffer_config_emit_early_when_full(this: BufferConfig) { let _: BufferConfig = this.emit_early_when_full(); }
fn buffer_config_logging_disabled(this: BufferConfig) { let _: BufferConfig = this.logging_disabled(); }
fn k_table_suppress_until_time_limit<K: Data, V: Data>(this: &KTable<K, V>, limit: Duration, buffer: BufferConfig) { let _: KTable<K, V> = this.suppress_until_time_limit(limit, buffer); }
fn k_table_suppress_until_window_closes<K: Data, V: Data>(this: &KTable<Windowed<K>, V>, buffer: BufferConfig) { let _: KTable<Windowed<K>, V> = this.suppress_until_window_closes(buffer); }
fn k_table_group_by<K: Data, V: Data, K2, V2, F>(this: &KTable<K, V>, selector: F, grouped: Grouped<K2, V2>) where K2: Data, V2: Data, F: Fn(&K, &V) -> (K2, V2) + Send + Sync + 'static { let _: KGroupedTable<K2, V2> = this.group_by::<K2, V2, F>(selector, grouped); }
fn k_grouped_table_named<K: Data, V: Data>(this: KGroupedTable<K, V>, name: &str) { let _: KGroupedTable<K, V> = this.named(name); }
fn k_grouped_table_aggregate<K: Data, V: Data, A, I, F, G>(this: &KGroupedTable<K, V>, initializer: I, adder: F, subtractor: G, materialized: Materialized<A>) where A: Data, I: Fn() -> A + Send + Sync + 'static, F: Fn(&K, &V, A) -> A + Send + Sync + 'static, G: Fn(&K, &V, A) -> A + Send + Sync + 'static { let _: KTable<K, A> = this.aggregate::<A, I, F, G>(initializer, adder, subtractor, materialized); }
fn k_grouped_table_reduce<K: Data, V: Data, F, G>(this: &KGroupedTable<K, V>, adder: F, subtractor: G, materialized: Materialized<V>) where F: Fn(V, &V) -> V + Send + Sync + 'static, G: Fn(V, &V) -> V + Send + Sync + 'static { let _: KTable<K, V> = this.reduce::<F, G>(adder, subtractor, materialized); }
fn k_grouped_table_count<K: Data, V: Data>(this: &KGroupedTable<K, V>, materialized: Materialized<i64>) { let _: KTable<K, i64> = this.count(materialized); }
fn k_table_join<K: Data, V: Data, V2, R, J>(this: &KTable<K, V>, other: &KTable<K, V2>, joiner: J) where V2: Data, R: Data, J: Fn(&V, &V2) -> R + Send + Sync + 'static { let _: KTable<K, R> = this.join::<V2, R, J>(other, joiner); }
fn k_table_join_materialized<K: Data, V: Data, V2, R, J>(this: &KTable<K, V>, other: &KTable<K, V2>, joiner: J, materialized: Materialized<R>) where V2: Data, R: Data, J: Fn(&V, &V2) -> R + Send + Sync + 'static { let _: KTable<K, R> = this.join_materialized::<V2, R, J>(other, joiner, materialized); }
fn k_table_left_join<K: Data, V: Data, V2, R, J>(this: &KTable<K, V>, other: &KTable<K, V2>, joiner: J) where V2: Data, R: Data, J: Fn(&V, Option<&V2>) -> R + Send + Sync + 'static { let _: KTable<K, R> = this.left_join::<V2, R, J>(other, joiner); }
fn k_table_left_join_materialized<K: Data, V: Data, V2, R, J>(this: &KTable<K, V>, other: &KTable<K, V2>, joiner: J, materialized: Materialized<R>) where V2: Data, R: Data, J: Fn(&V, Option<&V2>) -> R + Send + Sync + 'static { let _: KTable<K, R> = this.left_join_materialized::<V2, R, J>(other, joiner, materialized); }
fn k_table_outer_join<K: Data, V: Data, V2, R, J>(this: &KTable<K, V>, other: &KTable<K, V2>, joiner: J) where V2: Data, R: Data, J: Fn(Option<&V>, Option<&V2>) -> R + Send + Sync + 'static { let _: KTable<K, R> = this.outer_join::<V2, R, J>(other, joiner); }
fn k_table_outer_join_materialized<K: Data, V: Data, V2, R, J>(this: &KTable<K, V>, other: &KTable<K, V2>, joiner: J, materialized: Materialized<R>) where V2: Data, R: Data, J: Fn(Option<&V>, Option<&V2>) -> R + Send + Sync + 'static { let _: KTable<K, R> = this.outer_join_materialized::<V2, R, J>(other, joiner, materialized); }
fn k_table_filter<K: Data, V: Data, P>(this: &KTable<K, V>, predicate: P) where P: Fn(&K, &V) -> bool + Send + Sync + 'static { let _: KTable<K, V> = this.filter::<P>(predicate); }
fn k_table_filter_materialized<K: Data, V: Data, P>(this: &KTable<K, V>, predicate: P, materialized: Materialized<V>) where P: Fn(&K, &V) -> bool + Send + Sync + 'static { let _: KTable<K, V> = this.filter_materialized::<P>(predicate, materialized); }
fn k_table_filter_not<K: Data, V: Data, P>(this: &KTable<K, V>, predicate: P) where P: Fn(&K, &V) -> bool + Send + Sync + 'static { let _: KTable<K, V> = this.filter_not::<P>(predicate); }
fn k_table_map_values<K: Data, V: Data, V2, F>(this: &KTable<K, V>, mapper: F) where V2: Data, F: Fn(V) -> V2 + Send + Sync + 'static { let _: KTable<K, V2> = this.map_values::<V2, F>(mapper); }
fn k_table_map_values_with_key<K: Data, V: Data, V2, F>(this: &KTable<K, V>, mapper: F) where V2: Data, F: Fn(&K, V) -> V2 + Send + Sync + 'static { let _: KTable<K, V2> = this.map_values_with_key::<V2, F>(mapper); }
fn k_table_map_values_materialized<K: Data, V: Data, V2, F>(this: &KTable<K, V>, mapper: F, materialized: Materialized<V2>) where V2: Data, F: Fn(&K, V) -> V2 + Send + Sync + 'static { let _: KTable<K, V2> = this.map_values_materialized::<V2, F>(mapper, materialized); }
fn k_table_transform_values<K: Data, V: Data, V2, F>(this: &KTable<K, V>, transformer: F) where V2: Data, F: Fn(&K, Option<V>) -> Option<V2> + Send + Sync + 'static { let _: KTable<K, V2> = this.transform_values::<V2, F>(transformer); }
fn k_table_transform_values_materialized<K: Data, V: Data, V2, F>(this: &KTable<K, V>, transformer: F, materialized: Materialized<V2>) where V2: Data, F: Fn(&K, Option<V>) -> Option<V2> + Send + Sync + 'static { let _: KTable<K, V2> = this.transform_values_materialized::<V2, F>(transformer, materialized); }
fn k_stream_to<K: Data, V: Data>(this: &KStream<K, V>, topic: &str, produced: Produced<K, V>) { let _: () = this.to(topic, produced); }
fn k_stream_to_chosen<K: Data, V: Data, F>(this: &KStream<K, V>, chooser: F, produced: Produced<K, V>) where F: Fn(&K, &V) -> String + Send + Sync + 'static { let _: () = this.to_chosen::<F>(chooser, produced); }
fn k_table_to_stream<K: Data, V: Data>(this: &KTable<K, V>) { let _: KStream<K, Option<V>> = this.to_stream(); }
fn k_stream_to_table<K: Data, V: Data>(this: &KStream<K, Option<V>>, materialized: Materialized<V>) { let _: KTable<K, V> = this.to_table(materialized); }
fn time_windowed_k_stream_aggregate<K: Data, V: Data, A, I, F>(this: &TimeWindowedKStream<K, V>, initializer: I, aggregator: F, materialized: Materialized<A>) where A: Data, I: Fn() -> A + Send + Sync + 'static, F: Fn(&K, &V, A) -> A + Send + Sync + 'static { let _: KTable<Windowed<K>, A> = this.aggregate::<A, I, F>(initializer, aggregator, materialized); }
fn time_windowed_k_stream_reduce<K: Data, V: Data, F>(this: &TimeWindowedKStream<K, V>, reducer: F, materialized: Materialized<V>) where F: Fn(V, &V) -> V + Send + Sync + 'static { let _: KTable<Windowed<K>, V> = this.reduce::<F>(reducer, materialized); }
fn time_windowed_k_stream_count<K: Data, V: Data>(this: &TimeWindowedKStream<K, V>, materialized: Materialized<i64>) { let _: KTable<Windowed<K>, i64> = this.count(materialized); }
fn k_grouped_stream_windowed_by<K: Data, V: Data>(this: &KGroupedStream<K, V>, windows: TimeWindows) { let _: TimeWindowedKStream<K, V> = this.windowed_by(windows); }
fn k_grouped_stream_windowed_by_sliding<K: Data, V: Data>(this: &KGroupedStream<K, V>, windows: SlidingWindows) { let _: TimeWindowedKStream<K, V> = this.windowed_by_sliding(windows); }
fn k_grouped_stream_windowed_by_session<K: Data, V: Data>(this: &KGroupedStream<K, V>, windows: SessionWindows) { let _: SessionWindowedKStream<K, V> = this.windowed_by_session(windows); }
fn time_windowed_k_stream_emit_strategy<K, V>(this: TimeWindowedKStream<K, V>, emit: EmitStrategy) { let _: TimeWindowedKStream<K, V> = this.emit_strategy(emit); }
fn session_windowed_k_stream_emit_strategy<K, V>(this: SessionWindowedKStream<K, V>, emit: EmitStrategy) { let _: SessionWindowedKStream<K, V> = this.emit_strategy(emit); }
fn consumed_with<K: Data, V: Data>(key: impl Serde<K>, value: impl Serde<V>) { let _: Consumed<K, V> = <Consumed<K, V>>::with(key, value); }
fn consumed_timestamp_extractor<K: Data, V: Data, F>(this: Consumed<K, V>, extractor: F) where F: Fn(&Record<K, V>, i64) -> i64 + Send + Sync + 'static { let _: Consumed<K, V> = this.timestamp_extractor::<F>(extractor); }
fn consumed_named<K: Data, V: Data>(this: Consumed<K, V>, name: &str) { let _: Consumed<K, V> = this.named(name); }
fn produced_with<K: Data, V: Data>(key: impl Serde<K>, value: impl Serde<V>) { let _: Produced<K, V> = <Produced<K, V>>::with(key, value); }
fn produced_inherited<K: Data, V: Data>() { let _: Produced<K, V> = <Produced<K, V>>::inherited(); }
fn produced_partitioner<K: Data, V: Data, F>(this: Produced<K, V>, partitioner: F) where F: Fn(&K, &V, i32) -> i32 + Send + Sync + 'static { let _: Produced<K, V> = this.partitioner::<F>(partitioner); }
fn produced_named<K: Data, V: Data>(this: Produced<K, V>, name: &str) { let _: Produced<K, V> = this.named(name); }
fn grouped_with<K: Data, V: Data>(key: impl Serde<K>, value: impl Serde<V>) { let _: Grouped<K, V> = <Grouped<K, V>>::with(key, value); }
fn grouped_inherited<K: Data, V: Data>() { let _: Grouped<K, V> = <Grouped<K, V>>::inherited(); }
fn grouped_named<K: Data, V: Data>(this: Grouped<K, V>, name: &str) { let _: Grouped<K, V> = this.named(name); }
fn repartitioned_with<K: Data, V: Data>(key: impl Serde<K>, value: impl Serde<V>) { let _: Repartitioned<K, V> = <Repartitioned<K, V>>::with(key, value); }
fn repartitioned_inherited<K: Data, V: Data>() { let _: Repartitioned<K, V> = <Repartitioned<K, V>>::inherited(); }
fn repartitioned_named<K: Data, V: Data>(this: Repartitioned<K, V>, name: &str) { let _: Repartitioned<K, V> = this.named(name); }
fn repartitioned_partitions<K: Data, V: Data>(this: Repartitioned<K, V>, partitions: i32) { let _: Repartitioned<K, V> = this.partitions(partitions); }
fn joined_with<K: Data, V: Data>(key: impl Serde<K>, value: impl Serde<V>) { let _: Joined<K, V> = <Joined<K, V>>::with(key, value); }
fn joined_inherited<K: Data, V: Data>() { let _: Joined<K, V> = <Joined<K, V>>::inherited(); }
fn joined_named<K: Data, V: Data>(this: Joined<K, V>, name: &str) { let _: Joined<K, V> = this.named(name); }
fn joined_grace<K: Data, V: Data>(this: Joined<K, V>, grace: Duration) { let _: Joined<K, V> = this.grace(grace); }
fn stream_joined_with<K: Data, V: Data, V2: Data>(key: impl Serde<K>, value: impl Serde<V>, other_value: impl Serde<V2>) { let _: StreamJoined<K, V, V2> = <StreamJoined<K, V, V2>>::with(key, value, other_value); }
fn stream_joined_inherited<K: Data, V: Data, V2: Data>() { let _: StreamJoined<K, V, V2> = <StreamJoined<K, V, V2>>::inherited(); }
fn stream_joined_named<K: Data, V: Data, V2: Data>(this: StreamJoined<K, V, V2>, name: &str) { let _: StreamJoined<K, V, V2> = this.named(name); }
fn stream_joined_store_name<K: Data, V: Data, V2: Data>(this: StreamJoined<K, V, V2>, name: &str) { let _: StreamJoined<K, V, V2> = this.store_name(name); }
fn stream_joined_in_memory<K: Data, V: Data, V2: Data>(this: StreamJoined<K, V, V2>) { let _: StreamJoined<K, V, V2> = this.in_memory(); }
fn stream_joined_logging_disabled<K: Data, V: Data, V2: Data>(this: StreamJoined<K, V, V2>) { let _: StreamJoined<K, V, V2> = this.logging_disabled(); }
fn materialized_with<V: Data>(value: impl Serde<V>) { let _: Materialized<V> = <Materialized<V>>::with(value); }
fn materialized_named<V: Data>(name: &str) { let _: Materialized<V> = <Materialized<V>>::named(name); }
fn materialized_value_serde<V: Data>(this: Materialized<V>, value: impl Serde<V>) { let _: Materialized<V> = this.value_serde(value); }
fn materialized_in_memory<V: Data>(this: Materialized<V>) { let _: Materialized<V> = this.in_memory(); }
fn materialized_logging_disabled<V: Data>(this: Materialized<V>) { let _: Materialized<V> = this.logging_disabled(); }
fn materialized_emission<V: Data>(this: Materialized<V>, emission: Emission) { let _: Materialized<V> = this.emission(emission); }
fn materialized_retention<V: Data>(this: Materialized<V>, retention: Duration) { let _: Materialized<V> = this.retention(retention); }
fn materialized_versioned<V: Data>(this: Materialized<V>, history: Duration) { let _: Materialized<V> = this.versioned(history); }
#[derive(Debug)] struct MinimalProcessor; impl<K: Data, V: Data, K2: Data, V2: Data> Processor<K, V, K2, V2> for MinimalProcessor { fn process(&mut self, record: Record<K, V>, context: &mut ProcessorContext<'_, '_, K2, V2>) -> Result<(), ProcessError> { unreachable!() } }
#[derive(Debug)] struct FullProcessor; impl<K: Data, V: Data, K2: Data, V2: Data> Processor<K, V, K2, V2> for FullProcessor { fn init(&mut self, _context: &mut ProcessorContext<'_, '_, K2, V2>) -> Result<(), ProcessError> { unreachable!() } fn process(&mut self, record: Record<K, V>, context: &mut ProcessorContext<'_, '_, K2, V2>) -> Result<(), ProcessError> { unreachable!() } fn end_run(&mut self, _context: &mut ProcessorContext<'_, '_, K2, V2>) -> Result<(), ProcessError> { unreachable!() } fn flush(&mut self, _context: &mut ProcessorContext<'_, '_, K2, V2>) -> Result<(), ProcessError> { unreachable!() } fn punctuate(&mut self, _punctuation: PunctuationId, _timestamp: i64, _context: &mut ProcessorContext<'_, '_, K2, V2>) -> Result<(), ProcessError> { unreachable!() } fn close(&mut self) { unreachable!() } }
fn record_metadata_traits() where RecordMetadata: Debug + Clone + PartialEq + Eq {}
fn record_metadata_literal(this: RecordMetadata) -> RecordMetadata { RecordMetadata { topic: identity::<Arc<str>>(this.topic), partition: identity::<i32>(this.partition), offset: identity::<i64>(this.offset) } }
fn processor_context_forward<'a, 'b, K2: Data, V2: Data>(this: &mut ProcessorContext<'a, 'b, K2, V2>, record: Record<K2, V2>) { let _: () = this.forward(record); }
fn processor_context_forward_to<'a, 'b, K2: Data, V2: Data>(this: &mut ProcessorContext<'a, 'b, K2, V2>, child: &str, record: Record<K2, V2>) { let _: Result<(), ProcessError> = this.forward_to(child, record); }
fn processor_context_key_value_store<'a, 'b, K2: Data, V2: Data, K: Data, V: Data>(this: &mut ProcessorContext<'a, 'b, K2, V2>, name: &str) { let _: Result<&mut KeyValueStore<K, V>, ProcessError> = this.key_value_store::<K, V>(name); }
fn processor_context_window_store<'a, 'b, K2: Data, V2: Data, K: Data, V: Data>(this: &mut ProcessorContext<'a, 'b, K2, V2>, name: &str) { let _: Result<WindowStore<'_, K, V>, ProcessError> = this.window_store::<K, V>(name); }
fn processor_context_session_store<'a, 'b, K2: Data, V2: Data, K: Data, V: Data>(this: &mut ProcessorContext<'a, 'b, K2, V2>, name: &str) { let _: Result<SessionStore<'_, K, V>, ProcessError> = this.session_store::<K, V>(name); }
fn processor_context_versioned_store<'a, 'b, K2: Data, V2: Data, K: Data, V: Data>(this: &mut ProcessorContext<'a, 'b, K2, V2>, name: &str) { let _: Result<VersionedKeyValueStore<'_, K, V>, ProcessError> = this.versioned_store::<K, V>(name); }
fn processor_context_custom_store<'a, 'b, K2: Data, V2: Data, S: CustomStore>(this: &mut ProcessorContext<'a, 'b, K2, V2>, name: &str) { let _: Result<&mut S, ProcessError> = this.custom_store::<S>(name); }
fn processor_context_schedule<'a, 'b, K2: Data, V2: Data>(this: &mut ProcessorContext<'a, 'b, K2, V2>, interval: Duration, kind: PunctuationType) { let _: PunctuationId = this.schedule(interval, kind); }
fn processor_context_cancel<'a, 'b, K2: Data, V2: Data>(this: &mut ProcessorContext<'a, 'b, K2, V2>, punctuation: PunctuationId) { let _: () = this.cancel(punctuation); }
fn processor_context_commit<'a, 'b, K2: Data, V2: Data>(this: &mut ProcessorContext<'a, 'b, K2, V2>) { let _: () = this.commit(); }
fn processor_context_record_metadata<'a, 'b, K2: Data, V2: Data>(this: &ProcessorContext<'a, 'b, K2, V2>) { let _: Option<RecordMetadata> = this.record_metadata(); }
fn processor_context_record_position<'a, 'b, K2: Data, V2: Data>(this: &ProcessorContext<'a, 'b, K2, V2>) { let _: Option<(i32, i64)> = this.record_position(); }
fn processor_context_current_stream_time_ms<'a, 'b, K2: Data, V2: Data>(this: &ProcessorContext<'a, 'b, K2, V2>) { let _: i64 = this.current_stream_time_ms(); }
fn processor_context_current_system_time_ms<'a, 'b, K2: Data, V2: Data>(this: &ProcessorContext<'a, 'b, K2, V2>) { let _: i64 = this.current_system_time_ms(); }
fn processor_context_task_id<'a, 'b, K2: Data, V2: Data>(this: &ProcessorContext<'a, 'b, K2, V2>) { let _: TaskId = this.task_id(); }
fn store_builder_custom<S: CustomStore>(name: &str, make: impl Fn() -> S + Send + Sync + 'static) { let _: StoreBuilder<Bytes, Bytes> = <StoreBuilder<Bytes, Bytes>>::custom::<S>(name, make); }
fn store_builder_key_value<K: Data, V: Data>(name: &str, key: impl Serde<K>, value: impl Serde<V>) { let _: StoreBuilder<K, V> = <StoreBuilder<K, V>>::key_value(name, key, value); }
fn store_builder_window<K: Data, V: Data>(name: &str, key: impl Serde<K>, value: impl Serde<V>, size: Duration, retention: Duration) { let _: StoreBuilder<K, V> = <StoreBuilder<K, V>>::window(name, key, value, size, retention); }
fn store_builder_session<K: Data, V: Data>(name: &str, key: impl Serde<K>, value: impl Serde<V>, retention: Duration) { let _: StoreBuilder<K, V> = <StoreBuilder<K, V>>::session(name, key, value, retention); }
fn store_builder_versioned<K: Data, V: Data>(name: &str, key: impl Serde<K>, value: impl Serde<V>, history: Duration) { let _: StoreBuilder<K, V> = <StoreBuilder<K, V>>::versioned(name, key, value, history); }
fn store_builder_in_memory<K: Data, V: Data>(this: StoreBuilder<K, V>) { let _: StoreBuilder<K, V> = this.in_memory(); }
fn store_builder_logging_disabled<K: Data, V: Data>(this: StoreBuilder<K, V>) { let _: StoreBuilder<K, V> = this.logging_disabled(); }
