//! `cogroup`: aggregates several grouped streams into one table.
//!
//! Each input has its own aggregator, and all of them update the same aggregate of a key in one shared store.
//! The rules for windows and late records are those of the corresponding aggregation of a single stream.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use super::aggregate::aggregate_role;
use super::session_aggregate::{Merger, session_role, session_serde, session_store_setup};
use super::windowed_aggregate::{time_role, time_store_setup, windowed_serde};
use crate::dsl::aggregation::{Aggregation, Initializer};
use crate::dsl::builder::GraphHandle;
use crate::dsl::grouped::TimeOrSliding;
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::forwarding_role;
use crate::dsl::table_view::{TableState, TableStorage, TableStoreSetup, TableView};
use crate::dsl::window_storage::{WindowStorage, WindowStoreSetup};
use crate::dsl::{KGroupedStream, KTable, Materialized};
use crate::record::{Change, Data};
use crate::serde::Serde;
use crate::topology::{NodeRole, TopologyGraph};
use crate::windows::{SessionWindows, SlidingWindows, TimeWindows, Windowed};

/// The store that the streams are aggregated into.
enum CogroupStore<K, A> {
    Table(TableState),
    Windows(TimeOrSliding, Rc<WindowStorage>),
    Sessions(SessionWindows, Rc<WindowStorage>, Merger<K, A>),
}

/// Repartitions an input if necessary, given the store name. Returns the node whose output is partitioned by
/// key, and its sources.
type MakeRepartition = dyn Fn(&mut TopologyGraph, &str) -> (usize, Rc<BTreeSet<usize>>);
/// Creates the aggregation node of an input.
type MakeRole<K, A> = dyn Fn(&Initializer<A>, &CogroupStore<K, A>) -> NodeRole;

/// One cogrouped stream.
struct CogroupInput<K, A> {
    repartition: Box<MakeRepartition>,
    role: Box<MakeRole<K, A>>,
}

/// Grouped streams to be aggregated into one table; see [`KGroupedStream::cogroup`].
#[must_use = "cogrouping does nothing until an aggregation follows"]
pub struct CogroupedKStream<K, A> {
    graph: GraphHandle,
    key: Option<Arc<dyn Serde<K>>>,
    inputs: Vec<CogroupInput<K, A>>,
    next_name: Option<String>,
}

/// Cogrouped streams in windows of event time.
#[must_use = "windowing does nothing until an aggregation follows"]
pub struct TimeWindowedCogroupedKStream<K, A> {
    cogrouped: CogroupedKStream<K, A>,
    windows: TimeOrSliding,
}

/// Cogrouped streams in sessions.
#[must_use = "windowing does nothing until an aggregation follows"]
pub struct SessionWindowedCogroupedKStream<K, A> {
    cogrouped: CogroupedKStream<K, A>,
    windows: SessionWindows,
}

impl<K: Data, V: Data> KGroupedStream<K, V> {
    /// Starts a cogroup with this stream as its first input; `aggregator` adds its records to the shared
    /// aggregate.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, string};
    /// let builder = StreamsBuilder::new();
    /// let grouped = |topic| builder.stream(topic, Consumed::with(string(), i64())).group_by_key(Grouped::inherited());
    /// grouped("deposits")
    ///     .cogroup(|_, amount, balance| balance + amount)
    ///     .cogroup(&grouped("withdrawals"), |_, amount, balance| balance - amount)
    ///     .aggregate(|| 0, Materialized::with(i64()))
    ///     .to_stream()
    ///     .to("balances", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("deposits", string(), i64()).pipe("ada".to_owned(), 9, 0)?;
    /// driver.input_topic("withdrawals", string(), i64()).pipe("ada".to_owned(), 2, 1)?;
    /// assert_eq!(driver.output_topic("balances", string(), i64()).read_values()?, [9, 7]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn cogroup<A, F>(&self, aggregator: F) -> CogroupedKStream<K, A>
    where
        A: Data,
        F: Fn(&K, &V, A) -> A + Send + Sync + 'static,
    {
        let graph = Rc::clone(&self.graph);
        let key = self.key.clone();
        CogroupedKStream { graph, key, inputs: Vec::new(), next_name: None }.cogroup(self, aggregator)
    }
}

impl<K: Data, A: Data> CogroupedKStream<K, A> {
    /// Adds an input stream; `aggregator` adds its records to the shared aggregate.
    pub fn cogroup<V, F>(mut self, grouped: &KGroupedStream<K, V>, aggregator: F) -> Self
    where
        V: Data,
        F: Fn(&K, &V, A) -> A + Send + Sync + 'static,
    {
        let aggregator = Arc::new(aggregator);
        let stream = grouped.clone();
        let values = grouped.value.clone();
        let repartition = Box::new(move |graph: &mut TopologyGraph, store: &str| {
            stream.repartition_if_needed(graph, store)
        });
        let role = Box::new(move |initializer: &Initializer<A>, target: &CogroupStore<K, A>| {
            let initializer = Arc::clone(initializer);
            let aggregator = Arc::clone(&aggregator);
            let aggregation = Aggregation::aggregate(
                move || initializer(),
                move |key: &K, value: &V, old| aggregator(key, value, old),
            );
            let aggregation = aggregation.over(values.clone());
            match target {
                CogroupStore::Table(state) => aggregate_role(state.clone(), aggregation),
                CogroupStore::Windows(windows, storage) => time_role(*windows, storage, aggregation, false),
                CogroupStore::Sessions(windows, storage, merger) => {
                    session_role(*windows, storage, aggregation, Arc::clone(merger), false)
                }
            }
        });
        self.inputs.push(CogroupInput { repartition, role });
        self
    }

    /// Names the nodes that the aggregation adds, instead of generated names (Java: `Named.as`).
    pub fn named(self, name: &str) -> Self {
        Self { next_name: Some(name.to_owned()), ..self }
    }

    /// Aggregates the records of all streams by key; `initializer` supplies the initial aggregate.
    pub fn aggregate<I>(self, initializer: I, materialized: Materialized<A>) -> KTable<K, A>
    where
        I: Fn() -> A + Send + Sync + 'static,
    {
        let store_name = self.store_name(&materialized);
        let state = TableState::default();
        let added =
            self.add_nodes::<K>(&store_name, Arc::new(initializer), &CogroupStore::Table(state.clone()));
        let serdes = KnownSerdes { key: self.key.clone(), value: materialized.value.clone() };
        let setup =
            TableStoreSetup { name: store_name, serdes: serdes.for_store(), materialized: &materialized };
        let storage = TableStorage::new(&self.graph, added.aggregators[0], state, setup);
        let store = storage.materialize();
        added.aggregators[1..].iter().for_each(|node| self.graph.borrow_mut().connect_store(*node, store));
        let view: Rc<dyn TableView<K, A>> = storage;
        KTable::new(Rc::clone(&self.graph), added.merge, serdes, added.sources, view)
    }

    /// Groups by tumbling or hopping windows as well.
    pub fn windowed_by(self, windows: TimeWindows) -> TimeWindowedCogroupedKStream<K, A> {
        TimeWindowedCogroupedKStream { cogrouped: self, windows: TimeOrSliding::Time(windows) }
    }

    /// Groups by sliding windows as well.
    pub fn windowed_by_sliding(self, windows: SlidingWindows) -> TimeWindowedCogroupedKStream<K, A> {
        TimeWindowedCogroupedKStream { cogrouped: self, windows: TimeOrSliding::Sliding(windows) }
    }

    /// Groups by sessions as well.
    pub fn windowed_by_session(self, windows: SessionWindows) -> SessionWindowedCogroupedKStream<K, A> {
        SessionWindowedCogroupedKStream { cogrouped: self, windows }
    }

    fn store_name(&self, materialized: &Materialized<A>) -> String {
        let mut graph = self.graph.borrow_mut();
        materialized.name.clone().unwrap_or_else(|| graph.generate_store_name("COGROUPKSTREAM-AGGREGATE-"))
    }

    /// Adds an aggregation node per stream and a node that merges their updates. `KR` is the result's key
    /// type.
    fn add_nodes<KR: Data>(
        &self,
        store_name: &str,
        initializer: Initializer<A>,
        target: &CogroupStore<K, A>,
    ) -> CogroupNodes {
        let mut graph = self.graph.borrow_mut();
        let parents: Vec<_> =
            self.inputs.iter().map(|input| (input.repartition)(&mut graph, store_name)).collect();
        let sources: BTreeSet<usize> =
            parents.iter().flat_map(|(_, sources)| sources.iter().copied()).collect();
        graph.copartition(sources.clone());
        let mut aggregators = Vec::new();
        for (number, (input, (parent, _))) in self.inputs.iter().zip(&parents).enumerate() {
            let suffix = format!("-cogroup-agg-{number}");
            let name =
                graph.suffix_or_generate(self.next_name.as_deref(), &suffix, "COGROUPKSTREAM-AGGREGATE-");
            aggregators.push(graph.add_node(name, (input.role)(&initializer, target), &[*parent]));
        }
        let name =
            graph.suffix_or_generate(self.next_name.as_deref(), "-cogroup-merge", "COGROUPKSTREAM-MERGE-");
        let merge = graph.add_node(name, forwarding_role::<KR, Change<A>>(), &aggregators);
        CogroupNodes { aggregators, merge, sources: Rc::new(sources) }
    }

    fn add_windowed(
        &self,
        setup: WindowStoreSetup<'_, K, A>,
        initializer: Initializer<A>,
        target: impl FnOnce(Rc<WindowStorage>) -> CogroupStore<K, A>,
        serdes: KnownSerdes<Windowed<K>, A>,
    ) -> KTable<Windowed<K>, A> {
        let store_name = setup.name.clone();
        let storage = WindowStorage::add(&mut self.graph.borrow_mut(), setup);
        let added = self.add_nodes::<Windowed<K>>(&store_name, initializer, &target(Rc::clone(&storage)));
        added.aggregators.iter().for_each(|node| storage.connect(&self.graph, *node));
        let view: Rc<dyn TableView<Windowed<K>, A>> = storage;
        KTable::new(Rc::clone(&self.graph), added.merge, serdes, added.sources, view)
    }
}

/// The nodes of a cogrouped aggregation.
struct CogroupNodes {
    aggregators: Vec<usize>,
    merge: usize,
    sources: Rc<BTreeSet<usize>>,
}

impl<K: Data, A: Data> TimeWindowedCogroupedKStream<K, A> {
    /// Aggregates the records of all streams by key and window; `initializer` supplies the initial aggregate.
    pub fn aggregate<I>(self, initializer: I, materialized: Materialized<A>) -> KTable<Windowed<K>, A>
    where
        I: Fn() -> A + Send + Sync + 'static,
    {
        let Self { cogrouped, windows } = self;
        let name = cogrouped.store_name(&materialized);
        let setup = time_store_setup(name, windows, &materialized, cogrouped.key.clone(), false);
        let key = windowed_serde(cogrouped.key.clone(), windows);
        let serdes = KnownSerdes { key, value: materialized.value.clone() };
        cogrouped.add_windowed(
            setup,
            Arc::new(initializer),
            |storage| CogroupStore::Windows(windows, storage),
            serdes,
        )
    }
}

impl<K: Data, A: Data> SessionWindowedCogroupedKStream<K, A> {
    /// Aggregates the records of all streams by key and session. `initializer` supplies the initial
    /// aggregate, and `merger` combines the aggregates of two sessions that merge.
    pub fn aggregate<I, M>(
        self,
        initializer: I,
        merger: M,
        materialized: Materialized<A>,
    ) -> KTable<Windowed<K>, A>
    where
        I: Fn() -> A + Send + Sync + 'static,
        M: Fn(&K, A, A) -> A + Send + Sync + 'static,
    {
        let Self { cogrouped, windows } = self;
        let name = cogrouped.store_name(&materialized);
        let setup = session_store_setup(name, windows, &materialized, cogrouped.key.clone(), false);
        let key = session_serde(cogrouped.key.clone());
        let serdes = KnownSerdes { key, value: materialized.value.clone() };
        let merger: Merger<K, A> = Arc::new(merger);
        let target = |storage| CogroupStore::Sessions(windows, storage, merger);
        cogrouped.add_windowed(setup, Arc::new(initializer), target, serdes)
    }
}
