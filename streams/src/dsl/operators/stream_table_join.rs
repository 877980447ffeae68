//! Stream-table joins: `join_table`, `join_global` and their left variants.
//!
//! Each stream record looks up the table when it is processed; table updates produce no output. A versioned
//! table is read as of the record's timestamp, and a grace period buffers records so that out-of-order table
//! updates can arrive first.

use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::Arc;

use super::join_buffer::JoinBuffer;
use super::join_kind::JoinKind;
use crate::drop_reason::DropReason;
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::operator_role;
use crate::dsl::table_view::{Lookup, TableValues};
use crate::dsl::{GlobalKTable, Joined, KStream, KTable};
use crate::operator::{Operator, OperatorContext};
use crate::operator::{ProcessError, TaskStores};
use crate::record::{Data, Record};
use crate::serde::Serde;
use crate::state::{StateError, TableStore};
use crate::topology::TopologyError;

/// Joins a stream value with the table value; `None` if there is no result.
type Joiner<V, V2, R> = Arc<dyn Fn(&V, Option<&V2>) -> Option<R> + Send + Sync>;

/// Extracts the table key from a record.
type KeySelector<K, V, K2> = Arc<dyn Fn(&K, &V) -> K2 + Send + Sync>;

impl<K: Data, V: Data> KStream<K, V> {
    /// Inner-joins each record with the table row of its key (Java: `join(KTable, ..)`).
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Joined, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, string};
    /// let builder = StreamsBuilder::new();
    /// let prices = builder.table("prices", Consumed::with(string(), i64()), Materialized::default());
    /// builder
    ///     .stream("orders", Consumed::with(string(), i64()))
    ///     .join_table(&prices, |count, price| count * price, Joined::inherited())
    ///     .to("sales", Produced::with(string(), i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("prices", string(), i64()).pipe("tea".to_owned(), 3, 0)?;
    /// let orders = driver.input_topic("orders", string(), i64());
    /// orders.pipe("tea".to_owned(), 5, 0)?;
    /// orders.pipe("coffee".to_owned(), 1, 0)?;
    /// assert_eq!(driver.output_topic("sales", string(), i64()).read_values()?, [15]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn join_table<V2, R, J>(
        &self,
        table: &KTable<K, V2>,
        joiner: J,
        joined: Joined<K, V>,
    ) -> KStream<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(&V, &V2) -> R + Send + Sync + 'static,
    {
        let joiner = Arc::new(move |value: &V, row: Option<&V2>| row.map(|row| joiner(value, row)));
        self.look_up(table, joiner, joined, JoinKind::Inner)
    }

    /// Left-joins each record with the table row of its key, or with `None` (Java: `leftJoin(KTable, ..)`).
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Joined, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, string};
    /// let builder = StreamsBuilder::new();
    /// let prices = builder.table("prices", Consumed::with(string(), i64()), Materialized::default());
    /// builder
    ///     .stream("orders", Consumed::with(string(), i64()))
    ///     .left_join_table(&prices, |count, price| count * price.copied().unwrap_or(1), Joined::inherited())
    ///     .to("sales", Produced::with(string(), i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("prices", string(), i64()).pipe("tea".to_owned(), 3, 0)?;
    /// let orders = driver.input_topic("orders", string(), i64());
    /// orders.pipe("tea".to_owned(), 5, 0)?;
    /// orders.pipe("coffee".to_owned(), 2, 0)?;
    /// assert_eq!(driver.output_topic("sales", string(), i64()).read_values()?, [15, 2]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn left_join_table<V2, R, J>(
        &self,
        table: &KTable<K, V2>,
        joiner: J,
        joined: Joined<K, V>,
    ) -> KStream<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(&V, Option<&V2>) -> R + Send + Sync + 'static,
    {
        let joiner = Arc::new(move |value: &V, row: Option<&V2>| Some(joiner(value, row)));
        self.look_up(table, joiner, joined, JoinKind::Left)
    }

    /// Inner-joins each record with the global table row whose key `selector` returns (Java:
    /// `join(GlobalKTable, ..)`).
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Materialized, Produced, StreamsBuilder, TopologyTestDriver, serde::string};
    /// let builder = StreamsBuilder::new();
    /// let countries = builder.global_table("countries", Consumed::with(string(), string()), Materialized::default());
    /// builder
    ///     .stream("cities", Consumed::with(string(), string()))
    ///     .join_global(&countries, |_, code| code.clone(), |_, country| country.clone())
    ///     .to("where", Produced::with(string(), string()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("countries", string(), string()).pipe("nl".to_owned(), "Nederland".to_owned(), 0)?;
    /// driver.input_topic("cities", string(), string()).pipe("Delft".to_owned(), "nl".to_owned(), 0)?;
    /// assert_eq!(driver.output_topic("where", string(), string()).read_values()?, ["Nederland"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn join_global<K2, V2, R, S, J>(
        &self,
        table: &GlobalKTable<K2, V2>,
        selector: S,
        joiner: J,
    ) -> KStream<K, R>
    where
        K2: Data,
        V2: Data,
        R: Data,
        S: Fn(&K, &V) -> K2 + Send + Sync + 'static,
        J: Fn(&V, &V2) -> R + Send + Sync + 'static,
    {
        let joiner = Arc::new(move |value: &V, row: Option<&V2>| row.map(|row| joiner(value, row)));
        self.look_up_global(table, Arc::new(selector), joiner, JoinKind::Inner)
    }

    /// Left-joins each record with the global table row whose key `selector` returns, or with `None` (Java:
    /// `leftJoin(GlobalKTable, ..)`).
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Materialized, Produced, StreamsBuilder, TopologyTestDriver, serde::string};
    /// let builder = StreamsBuilder::new();
    /// let countries = builder.global_table("countries", Consumed::with(string(), string()), Materialized::default());
    /// builder
    ///     .stream("cities", Consumed::with(string(), string()))
    ///     .left_join_global(&countries, |_, code| code.clone(), |code, country| country.unwrap_or(code).clone())
    ///     .to("where", Produced::with(string(), string()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("cities", string(), string()).pipe("Delft".to_owned(), "nl".to_owned(), 0)?;
    /// assert_eq!(driver.output_topic("where", string(), string()).read_values()?, ["nl"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn left_join_global<K2, V2, R, S, J>(
        &self,
        table: &GlobalKTable<K2, V2>,
        selector: S,
        joiner: J,
    ) -> KStream<K, R>
    where
        K2: Data,
        V2: Data,
        R: Data,
        S: Fn(&K, &V) -> K2 + Send + Sync + 'static,
        J: Fn(&V, Option<&V2>) -> R + Send + Sync + 'static,
    {
        let joiner = Arc::new(move |value: &V, row: Option<&V2>| Some(joiner(value, row)));
        self.look_up_global(table, Arc::new(selector), joiner, JoinKind::Left)
    }

    fn look_up<V2: Data, R: Data>(
        &self,
        table: &KTable<K, V2>,
        joiner: Joiner<V, V2, R>,
        joined: Joined<K, V>,
        kind: JoinKind,
    ) -> KStream<K, R> {
        let stream = self.copartitioned(joined.name.clone(), joined.key.clone(), joined.value.clone());
        let sources = stream.join_sources(&table.sources);
        let prefix = match kind {
            JoinKind::Inner => "KSTREAM-JOIN-",
            JoinKind::Left => "KSTREAM-LEFTJOIN-",
        };
        let name = self.graph.borrow_mut().name_or_generate(joined.name.as_deref(), prefix);
        let TableValues { mut stores, lookup } = table.view.values();
        let key = joined.key.or_else(|| stream.key.clone());
        let value = joined.value.or_else(|| stream.value.clone());
        let buffer = joined.grace_ms.and_then(|grace_ms| {
            let mut graph = self.graph.borrow_mut();
            if !table.view.is_versioned() {
                graph.report(TopologyError::GraceWithoutVersions { node: name.clone() });
            }
            let serdes = KnownSerdes { key: key.clone(), value: value.clone() };
            JoinBuffer::add(&mut graph, &name, grace_ms, serdes)
        });
        stores.extend(buffer.as_ref().map(|buffer| buffer.store));
        let operator = LookupJoin {
            rows: Arc::new(SameKey { table: lookup, keys: key.clone() }),
            joiner,
            kind,
            values: value,
            buffer,
        };
        let role = operator_role(stores, move |_| operator.clone());
        let mut graph = self.graph.borrow_mut();
        graph.note_store_lookup();
        let node = graph.add_node(name, role, &[stream.node]);
        if kind == JoinKind::Left {
            graph.use_null_keys(node);
        }
        drop(graph);
        KStream::new(Rc::clone(&self.graph), node, KnownSerdes { key, value: None }, sources)
    }

    fn look_up_global<K2: Data, V2: Data, R: Data>(
        &self,
        table: &GlobalKTable<K2, V2>,
        selector: KeySelector<K, V, K2>,
        joiner: Joiner<V, V2, R>,
        kind: JoinKind,
    ) -> KStream<K, R> {
        let mut graph = self.graph.borrow_mut();
        let name = graph.name_or_generate(self.next_name.as_deref(), "KSTREAM-LEFTJOIN-");
        let keys = Arc::clone(&table.serdes.key);
        let operator = LookupJoin {
            rows: Arc::new(SelectedKey { store: table.store, selector, keys, types: PhantomData::<fn(V2)> }),
            joiner,
            kind,
            values: self.value.clone(),
            buffer: None,
        };
        let node = graph.add_node(name, operator_role(Vec::new(), move |_| operator.clone()), &[self.node]);
        if kind == JoinKind::Left {
            graph.use_null_keys(node);
        }
        drop(graph);
        self.with_node(node, None)
    }
}

/// The result of a table lookup.
enum LookupResult<V2> {
    /// The lookup key is null.
    NoKey,
    /// The row's value, if there is one.
    Row(Option<V2>),
}

/// Finds the table's rows for records.
trait RowLookup<K, V, V2>: Send + Sync {
    /// Loads the rows for a run into the cache.
    fn prefetch(&self, stores: &mut TaskStores, run: &[Record<K, V>]) -> Result<(), StateError>;

    /// Finds the row for a record.
    fn find(&self, stores: &mut TaskStores, record: &Record<K, V>) -> Result<LookupResult<V2>, StateError>;
}

/// Looks up a table by the record's key.
struct SameKey<K, V2> {
    table: Arc<dyn Lookup<K, V2>>,
    keys: Option<Arc<dyn Serde<K>>>,
}

impl<K: Data, V: Data, V2: Data> RowLookup<K, V, V2> for SameKey<K, V2> {
    fn prefetch(&self, stores: &mut TaskStores, run: &[Record<K, V>]) -> Result<(), StateError> {
        self.table.prefetch(stores, &mut run.iter().map(|record| &record.key))
    }

    fn find(&self, stores: &mut TaskStores, record: &Record<K, V>) -> Result<LookupResult<V2>, StateError> {
        if self.keys.as_ref().is_some_and(|keys| keys.is_null(&record.key)) {
            return Ok(LookupResult::NoKey);
        }
        let row = self.table.get_as_of(stores, &record.key, record.timestamp)?;
        Ok(LookupResult::Row(row.map(|(value, _)| value)))
    }
}

/// Looks up a global table by a key selected from the record.
struct SelectedKey<K, V, K2, V2> {
    store: usize,
    selector: KeySelector<K, V, K2>,
    keys: Arc<dyn Serde<K2>>,
    types: PhantomData<fn(V2)>,
}

impl<K: Data, V: Data, K2: Data, V2: Data> RowLookup<K, V, V2> for SelectedKey<K, V, K2, V2> {
    fn prefetch(&self, _stores: &mut TaskStores, _run: &[Record<K, V>]) -> Result<(), StateError> {
        Ok(())
    }

    fn find(&self, stores: &mut TaskStores, record: &Record<K, V>) -> Result<LookupResult<V2>, StateError> {
        let key = (self.selector)(&record.key, &record.value);
        if self.keys.is_null(&key) {
            return Ok(LookupResult::NoKey);
        }
        let row = stores.get::<TableStore<K2, V2>>(self.store).get(&key)?;
        Ok(LookupResult::Row(row.map(|(value, _)| value)))
    }
}

struct LookupJoin<K, V, V2, R> {
    rows: Arc<dyn RowLookup<K, V, V2>>,
    joiner: Joiner<V, V2, R>,
    kind: JoinKind,
    values: Option<Arc<dyn Serde<V>>>,
    buffer: Option<JoinBuffer>,
}

impl<K, V, V2, R> Clone for LookupJoin<K, V, V2, R> {
    fn clone(&self) -> Self {
        Self {
            rows: Arc::clone(&self.rows),
            joiner: Arc::clone(&self.joiner),
            kind: self.kind,
            values: self.values.clone(),
            buffer: self.buffer.clone(),
        }
    }
}

impl<K: Data, V: Data, V2: Data, R: Data> LookupJoin<K, V, V2, R> {
    fn join(
        &self,
        record: Record<K, V>,
        context: &mut OperatorContext<'_>,
    ) -> Result<Option<Record<K, R>>, ProcessError> {
        let found = self.rows.find(context.stores, &record)?;
        if matches!(found, LookupResult::NoKey) && self.kind == JoinKind::Inner {
            context.drops.add(context.metrics, DropReason::NullKey, record.offset());
            return Ok(None);
        }
        let row = if let LookupResult::Row(row) = found { row } else { None };
        let joined = (self.joiner)(&record.value, row.as_ref());
        Ok(joined.map(|joined| record.with_value(joined)))
    }
}

impl<K: Data, V: Data, V2: Data, R: Data> Operator for LookupJoin<K, V, V2, R> {
    type InKey = K;
    type InValue = V;

    fn init(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        self.buffer.as_mut().map_or(Ok(()), |buffer| buffer.init::<K, V>(context))
    }

    fn process(
        &mut self,
        mut run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        context.drop_records(&mut run, &DropReason::NullValue, |record| {
            self.values.as_ref().is_some_and(|values| values.is_null(&record.value))
        });
        let mut joined = Vec::with_capacity(run.len());
        if let Some(buffer) = &mut self.buffer {
            let mut due = Vec::new();
            for record in run {
                due.extend(buffer.exchange(record, context)?);
            }
            run = due;
        }
        self.rows.prefetch(context.stores, &run)?;
        for record in run {
            joined.extend(context.attempt(record.offset(), |context| self.join(record, context))?);
        }
        context.forward(joined);
        Ok(())
    }
}
