//! `to_table`, and the table source node that turns upserts and tombstones into table updates.

use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::Arc;

use crate::drop_reason::DropReason;
use crate::dsl::builder::GraphHandle;
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::repartition::Repartition;
use crate::dsl::roles::operator_role;
use crate::dsl::table_view::{TableState, TableStorage, TableStoreSetup, TableView};
use crate::dsl::{KStream, KTable, Materialized};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Change, Data, Record};
use crate::serde::{Serde, nullable};
use crate::state::TableStore;

impl<K: Data, V: Data> KStream<K, Option<V>> {
    /// Converts the stream into a table: each record replaces the value of its key, and `None` deletes the
    /// key.
    ///
    /// The stream is repartitioned first if its key was changed.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Materialized, StreamsBuilder, TopologyTestDriver, serde::{i64, nullable, string}};
    /// let builder = StreamsBuilder::new();
    /// let levels = builder.stream("levels", Consumed::with(string(), nullable(i64())));
    /// levels.to_table(Materialized::named("latest").value_serde(i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("levels", string(), nullable(i64()));
    /// input.pipe("pier".to_owned(), Some(4), 0)?;
    /// input.pipe("pier".to_owned(), Some(7), 1)?;
    /// let latest = driver.key_value_store::<String, i64>("latest")?;
    /// assert_eq!(latest.get(&"pier".to_owned())?.map(|entry| entry.value), Some(7));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn to_table(&self, materialized: Materialized<V>) -> KTable<K, V> {
        let mut graph = self.graph.borrow_mut();
        let name = graph.name_or_generate(self.next_name.as_deref(), "KSTREAM-TOTABLE-");
        let store_name =
            materialized.name.clone().unwrap_or_else(|| graph.generate_store_name("KSTREAM-TOTABLE-"));
        let mut parent = self.node;
        let mut sources = Rc::clone(&self.sources);
        if self.key_changed {
            let value = materialized
                .value
                .clone()
                .map(|value| -> Arc<dyn Serde<Option<V>>> { Arc::new(nullable(value)) })
                .or_else(|| self.value.clone());
            let topic = Repartition { prefix: name.clone(), key: self.key.clone(), value, partitions: None };
            parent = topic.add(&mut graph, self.node, None);
            sources = Rc::new(BTreeSet::from([parent]));
        }
        drop(graph);
        let serdes = KnownSerdes { key: self.key.clone(), value: materialized.value.clone() };
        let input = TableInput { node: parent, sources, serdes };
        add_table_source(&self.graph, input, name, store_name, materialized)
    }
}

/// The stream of upserts and tombstones that a table source node reads.
pub(in crate::dsl) struct TableInput<K, V> {
    /// The node that forwards the stream.
    pub(in crate::dsl) node: usize,
    /// The source nodes that determine its partitioning.
    pub(in crate::dsl) sources: Rc<BTreeSet<usize>>,
    /// The serdes of the table. A value serde in [`Materialized`] takes precedence.
    pub(in crate::dsl) serdes: KnownSerdes<K, V>,
}

/// Adds the table source node `name` as a child of the node of `input`.
pub(in crate::dsl) fn add_table_source<K: Data, V: Data>(
    graph: &GraphHandle,
    input: TableInput<K, V>,
    name: String,
    store_name: String,
    materialized: Materialized<V>,
) -> KTable<K, V> {
    let TableInput { node: parent, sources, mut serdes } = input;
    let state = TableState::default();
    let node_state = state.clone();
    let keys = serdes.key.clone();
    let role = operator_role(Vec::new(), move |_| TableSource {
        state: node_state.clone(),
        keys: keys.clone(),
        types: PhantomData::<fn(V)>,
    });
    let node = graph.borrow_mut().add_node(name, role, &[parent]);
    serdes.value = materialized.value.clone().or(serdes.value);
    let setup = TableStoreSetup { name: store_name, serdes: serdes.for_store(), materialized: &materialized };
    let storage = TableStorage::new(graph, node, state, setup);
    if materialized.name.is_some() {
        storage.materialize();
    }
    let view: Rc<dyn TableView<K, V>> = storage;
    KTable::new(Rc::clone(graph), node, serdes, sources, view)
}

struct TableSource<K, V> {
    state: TableState,
    keys: Option<Arc<dyn Serde<K>>>,
    types: PhantomData<fn(V)>,
}

impl<K: Data, V: Data> Operator for TableSource<K, V> {
    type InKey = K;
    type InValue = Option<V>;

    fn process(
        &mut self,
        mut run: Vec<Record<K, Option<V>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let Some(store) = self.state.store() else {
            context.drop_records(&mut run, &DropReason::NullKey, |record| {
                self.keys.as_ref().is_some_and(|keys| keys.is_null(&record.key))
            });
            let change = |record: Record<K, Option<V>>| {
                let (key, new, timestamp, origin) = record.into_parts();
                Record::caused_by(origin, key, Change::new(new, None), timestamp)
            };
            context.forward(run.into_iter().map(change).collect());
            return Ok(());
        };
        let store = context.stores.get::<TableStore<K, V>>(store);
        let updated = store.update_run(run, |_, new, timestamp, _| (new, timestamp))?;
        context.report_drops(updated.dropped);
        context.forward(updated.updates);
        Ok(())
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        if let Some(store) = self.state.store() {
            let updates = context.stores.get::<TableStore<K, V>>(store).take_held_back()?;
            context.forward(updates);
        }
        Ok(())
    }
}
