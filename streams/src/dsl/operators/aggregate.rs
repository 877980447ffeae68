//! `aggregate`, `reduce` and `count` of a grouped stream, without windows.
//!
//! Each record replaces the aggregate of its key with `aggregator(key, value, old aggregate)`. The result has
//! the greater timestamp of the record and the old aggregate. Records with a null key or value are dropped.

use std::rc::Rc;
use std::sync::Arc;

use crate::drop_reason::DropReason;
use crate::dsl::aggregation::Aggregation;
use crate::dsl::grouped::{AggregationNames, skip_number_of_count};
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::operator_role;
use crate::dsl::table_view::{TableState, TableStorage, TableStoreSetup, TableView};
use crate::dsl::{KGroupedStream, KTable, Materialized};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Data, Record};
use crate::serde;
use crate::state::{Row, TableStore};

impl<K: Data, V: Data> KGroupedStream<K, V> {
    /// Aggregates the records of each key. `aggregator` computes the new aggregate from the key, the value
    /// and the old aggregate; `initializer` supplies the initial aggregate.
    ///
    /// Records with a null key or value are dropped and counted. The aggregate has the greatest timestamp of
    /// its records.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, string};
    /// let builder = StreamsBuilder::new();
    /// builder
    ///     .stream("deposits", Consumed::with(string(), i64()))
    ///     .group_by_key(Grouped::inherited())
    ///     .aggregate(|| 0, |_, amount, balance| balance + amount, Materialized::with(i64()))
    ///     .to_stream()
    ///     .to("balances", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("deposits", string(), i64());
    /// input.pipe("ada".to_owned(), 5, 0)?;
    /// input.pipe("ada".to_owned(), 7, 1)?;
    /// assert_eq!(driver.output_topic("balances", string(), i64()).read_values()?, [5, 12]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn aggregate<A, I, F>(
        &self,
        initializer: I,
        aggregator: F,
        materialized: Materialized<A>,
    ) -> KTable<K, A>
    where
        A: Data,
        I: Fn() -> A + Send + Sync + 'static,
        F: Fn(&K, &V, A) -> A + Send + Sync + 'static,
    {
        self.add_aggregation(
            "KSTREAM-AGGREGATE-",
            Aggregation::aggregate(initializer, aggregator),
            materialized,
        )
    }

    /// Combines the values of each key with `reducer(aggregate, value)`. The first value becomes the
    /// aggregate.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, string};
    /// let builder = StreamsBuilder::new();
    /// builder
    ///     .stream("levels", Consumed::with(string(), i64()))
    ///     .group_by_key(Grouped::inherited())
    ///     .reduce(|highest, level| highest.max(*level), Materialized::default())
    ///     .to_stream()
    ///     .to("high-water", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("levels", string(), i64());
    /// for level in [4, 9, 2] {
    ///     input.pipe("pier".to_owned(), level, 0)?;
    /// }
    /// assert_eq!(driver.output_topic("high-water", string(), i64()).read_values()?, [4, 9, 9]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn reduce<F>(&self, reducer: F, materialized: Materialized<V>) -> KTable<K, V>
    where
        F: Fn(V, &V) -> V + Send + Sync + 'static,
    {
        self.add_aggregation(
            "KSTREAM-REDUCE-",
            Aggregation::reduce(reducer),
            materialized.or_value_serde(self.value.clone()),
        )
    }

    /// Counts the records of each key.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, StreamsBuilder, TopologyTestDriver, serde::string};
    /// let builder = StreamsBuilder::new();
    /// let words = builder.stream("words", Consumed::with(string(), string()));
    /// words.group_by_key(Grouped::inherited()).count(Materialized::named("counts"));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("words", string(), string());
    /// input.pipe("ebb".to_owned(), String::new(), 0)?;
    /// input.pipe("ebb".to_owned(), String::new(), 1)?;
    /// let counts = driver.key_value_store::<String, i64>("counts")?;
    /// assert_eq!(counts.get(&"ebb".to_owned())?.map(|entry| entry.value), Some(2));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn count(&self, materialized: Materialized<i64>) -> KTable<K, i64> {
        skip_number_of_count(&mut self.graph.borrow_mut(), &materialized);
        let materialized = materialized.or_value_serde(Some(Arc::new(serde::i64())));
        self.add_aggregation("KSTREAM-AGGREGATE-", Aggregation::count(), materialized)
    }

    fn add_aggregation<A: Data>(
        &self,
        prefix: &str,
        aggregation: Aggregation<K, V, A>,
        materialized: Materialized<A>,
    ) -> KTable<K, A> {
        let mut graph = self.graph.borrow_mut();
        let names = AggregationNames::new(&mut graph, &materialized, self.next_name.as_deref(), prefix);
        let (parent, sources) = self.repartition_if_needed(&mut graph, &names.store);
        let state = TableState::default();
        let role = aggregate_role(state.clone(), aggregation.over(self.value.clone()));
        let node = graph.add_node(names.node, role, &[parent]);
        drop(graph);
        let serdes = KnownSerdes { key: self.key.clone(), value: materialized.value.clone() };
        let setup =
            TableStoreSetup { name: names.store, serdes: serdes.for_store(), materialized: &materialized };
        let storage = TableStorage::new(&self.graph, node, state, setup);
        storage.materialize();
        let view: Rc<dyn TableView<K, A>> = storage;
        KTable::new(Rc::clone(&self.graph), node, serdes, sources, view)
    }
}

/// Creates the role of a node that aggregates records into the table of `state`.
pub(super) fn aggregate_role<K: Data, V: Data, A: Data>(
    state: TableState,
    aggregation: Aggregation<K, V, A>,
) -> crate::topology::NodeRole {
    operator_role(Vec::new(), move |_| Aggregate { state: state.clone(), aggregation: aggregation.clone() })
}

struct Aggregate<K, V, A> {
    state: TableState,
    aggregation: Aggregation<K, V, A>,
}

impl<K: Data, V: Data, A: Data> Operator for Aggregate<K, V, A> {
    type InKey = K;
    type InValue = V;

    fn process(
        &mut self,
        mut run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        context
            .drop_records(&mut run, &DropReason::NullValue, |record| self.aggregation.is_null(&record.value));
        let store = context.stores.get::<TableStore<K, A>>(self.state.stored());
        let aggregator = &self.aggregation.aggregator;
        let mut updated = store.update_run(run, |key, value, timestamp, row: Row<A>| {
            (Some(aggregator(key, &value, row.value)), timestamp.max(row.timestamp))
        })?;
        if self.state.old_values.are_wanted() {
            // As in Kafka Streams, the old value of a first update is the initial aggregate.
            for update in updated.updates.iter_mut().filter(|update| update.value.old.is_none()) {
                update.value.old = self.aggregation.initial();
            }
        }
        context.report_drops(updated.dropped);
        context.forward(updated.updates);
        Ok(())
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let store = context.stores.get::<TableStore<K, A>>(self.state.stored());
        let updates = store.take_held_back()?;
        context.forward(updates);
        Ok(())
    }
}
