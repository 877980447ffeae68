//! `filter`, `filter_not`, `map_values` and `transform_values` of a table.
//!
//! The result is materialized only if its store is named; otherwise lookups are computed from the parent
//! table.

use std::rc::Rc;
use std::sync::Arc;

use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::operator_role;
use crate::dsl::table_view::{Lookup, TableState, TableStorage, TableStoreSetup, TableValues, TableView};
use crate::dsl::{KTable, Materialized};
use crate::operator::{Operator, OperatorContext};
use crate::operator::{ProcessError, TaskStores};
use crate::record::{Change, Data, Record};
use crate::serde::Serde;
use crate::state::{OldValues, StateError, TableStore};

/// Maps a key and the parent's value, if any, to the result value; `None` if the result has no such row.
type Mapper<K, V, V2> = Arc<dyn Fn(&K, Option<V>) -> Option<V2> + Send + Sync>;

/// Which operator it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TableMapKind {
    Filter,
    MapValues,
    TransformValues,
}

impl TableMapKind {
    /// Returns the prefix of its generated node names.
    fn prefix(self) -> &'static str {
        match self {
            Self::Filter => "KTABLE-FILTER-",
            Self::MapValues => "KTABLE-MAPVALUES-",
            Self::TransformValues => "KTABLE-TRANSFORMVALUES-",
        }
    }
}

impl<K: Data, V: Data> KTable<K, V> {
    /// Keeps the rows that match `predicate`. A row that stops matching is deleted.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, nullable, string};
    /// let builder = StreamsBuilder::new();
    /// let levels = builder.table("levels", Consumed::with(string(), i64()), Materialized::named("levels"));
    /// levels.filter(|_, level| *level > 5).to_stream().to("floods", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("levels", string(), i64());
    /// for level in [3, 7, 4] {
    ///     input.pipe("pier".to_owned(), level, 0)?;
    /// }
    /// assert_eq!(driver.output_topic("floods", string(), nullable(i64())).read_values()?, [Some(7), None]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn filter<P>(&self, predicate: P) -> Self
    where
        P: Fn(&K, &V) -> bool + Send + Sync + 'static,
    {
        self.filtered(predicate, None)
    }

    /// Like [`filter`](Self::filter), and materializes the result if `materialized` is named.
    pub fn filter_materialized<P>(&self, predicate: P, materialized: Materialized<V>) -> Self
    where
        P: Fn(&K, &V) -> bool + Send + Sync + 'static,
    {
        self.filtered(predicate, Some(materialized))
    }

    /// Keeps the rows for which `predicate` does not hold.
    #[must_use]
    pub fn filter_not<P>(&self, predicate: P) -> Self
    where
        P: Fn(&K, &V) -> bool + Send + Sync + 'static,
    {
        self.filtered(move |key, value| !predicate(key, value), None)
    }

    fn filtered<P>(&self, predicate: P, materialized: Option<Materialized<V>>) -> Self
    where
        P: Fn(&K, &V) -> bool + Send + Sync + 'static,
    {
        let materialized = materialized.map(|materialized| materialized.or_value_serde(self.value.clone()));
        let mapper = Arc::new(move |key: &K, value: Option<V>| value.filter(|value| predicate(key, value)));
        self.mapped(mapper, self.value.clone(), materialized, TableMapKind::Filter)
    }

    /// Replaces each value with the result of `mapper`.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, nullable, string};
    /// let builder = StreamsBuilder::new();
    /// let words = builder.table("words", Consumed::with(string(), string()), Materialized::default());
    /// let lengths = words.map_values(|word| word.len() as i64);
    /// lengths.to_stream().to("lengths", Produced::with(string(), nullable(i64())));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("words", string(), string()).pipe("a".to_owned(), "tide".to_owned(), 0)?;
    /// assert_eq!(driver.output_topic("lengths", string(), i64()).read_values()?, [4]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn map_values<V2, F>(&self, mapper: F) -> KTable<K, V2>
    where
        V2: Data,
        F: Fn(V) -> V2 + Send + Sync + 'static,
    {
        self.map_values_with_key(move |_, value| mapper(value))
    }

    /// Replaces each value with the result of `mapper`, which also receives the key.
    #[must_use]
    pub fn map_values_with_key<V2, F>(&self, mapper: F) -> KTable<K, V2>
    where
        V2: Data,
        F: Fn(&K, V) -> V2 + Send + Sync + 'static,
    {
        let mapper = Arc::new(move |key: &K, value: Option<V>| value.map(|value| mapper(key, value)));
        self.mapped(mapper, None, None, TableMapKind::MapValues)
    }

    /// Like [`map_values_with_key`](Self::map_values_with_key), and materializes the result if `materialized`
    /// is named.
    pub fn map_values_materialized<V2, F>(&self, mapper: F, materialized: Materialized<V2>) -> KTable<K, V2>
    where
        V2: Data,
        F: Fn(&K, V) -> V2 + Send + Sync + 'static,
    {
        let mapper = Arc::new(move |key: &K, value: Option<V>| value.map(|value| mapper(key, value)));
        self.mapped(mapper, materialized.value.clone(), Some(materialized), TableMapKind::MapValues)
    }

    /// Replaces each value with the result of `transformer`. It also receives tombstones, as `None`, and may
    /// turn them into values. Returning `None` deletes the row.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{nullable, string};
    /// let builder = StreamsBuilder::new();
    /// let berths = builder.table("berths", Consumed::with(string(), string()), Materialized::default());
    /// let states = berths.transform_values(|_, ship| Some(ship.map_or("free", |_| "taken").to_owned()));
    /// states.to_stream().to("states", Produced::with(string(), nullable(string())));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("berths", string(), nullable(string()));
    /// input.pipe("north".to_owned(), Some("Batavia".to_owned()), 0)?;
    /// input.pipe("north".to_owned(), None, 1)?;
    /// assert_eq!(driver.output_topic("states", string(), string()).read_values()?, ["taken", "free"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn transform_values<V2, F>(&self, transformer: F) -> KTable<K, V2>
    where
        V2: Data,
        F: Fn(&K, Option<V>) -> Option<V2> + Send + Sync + 'static,
    {
        self.mapped(Arc::new(transformer), None, None, TableMapKind::TransformValues)
    }

    /// Like [`transform_values`](Self::transform_values), and materializes the result if `materialized` is
    /// named.
    pub fn transform_values_materialized<V2, F>(
        &self,
        transformer: F,
        materialized: Materialized<V2>,
    ) -> KTable<K, V2>
    where
        V2: Data,
        F: Fn(&K, Option<V>) -> Option<V2> + Send + Sync + 'static,
    {
        let value = materialized.value.clone();
        self.mapped(Arc::new(transformer), value, Some(materialized), TableMapKind::TransformValues)
    }

    fn mapped<V2: Data>(
        &self,
        mapper: Mapper<K, V, V2>,
        value: Option<Arc<dyn Serde<V2>>>,
        materialized: Option<Materialized<V2>>,
        kind: TableMapKind,
    ) -> KTable<K, V2> {
        let mut graph = self.graph.borrow_mut();
        let is_unnamed = materialized.as_ref().is_some_and(|materialized| materialized.name.is_none());
        if is_unnamed && kind != TableMapKind::TransformValues {
            // An unnamed store is not created, but Kafka Streams consumes a name index for it.
            graph.generate_store_name(kind.prefix());
        }
        let name = graph.name_or_generate(self.next_name.as_deref(), kind.prefix());
        let state = TableState::default();
        let node_state = state.clone();
        let node_mapper = Arc::clone(&mapper);
        let is_versioned = self.view.is_versioned();
        let role = operator_role(Vec::new(), move |_| TableMap {
            mapper: Arc::clone(&node_mapper),
            state: node_state.clone(),
            drops_empty_changes: kind == TableMapKind::Filter && !is_versioned,
        });
        let node = graph.add_node(name, role, &[self.node]);
        if kind == TableMapKind::Filter {
            graph.note_table_filter(node);
        }
        drop(graph);
        let serdes = KnownSerdes { key: self.key.clone(), value };
        let named = materialized.and_then(|materialized| Some((materialized.name.clone()?, materialized)));
        let view: Rc<dyn TableView<K, V2>> = match named {
            Some((store_name, materialized)) => {
                let setup = TableStoreSetup {
                    name: store_name,
                    serdes: serdes.for_store(),
                    materialized: &materialized,
                };
                let storage = TableStorage::new(&self.graph, node, state.clone(), setup);
                storage.materialize();
                storage
            }
            None => {
                let old_values = state.old_values.clone();
                Rc::new(MappedView { parent: Rc::clone(&self.view), mapper, old_values })
            }
        };
        if kind == TableMapKind::Filter && self.view.send_old_values(false) {
            // Old values allow skipping the tombstone of a row that never passed the filter.
            state.old_values.request();
        }
        KTable::new(Rc::clone(&self.graph), node, serdes, Rc::clone(&self.sources), view)
    }
}

/// The view of a table that is not materialized: lookups map the parent's values.
struct MappedView<K, V, V2> {
    parent: Rc<dyn TableView<K, V>>,
    mapper: Mapper<K, V, V2>,
    old_values: OldValues,
}

impl<K: Data, V: Data, V2: Data> TableView<K, V2> for MappedView<K, V, V2> {
    fn values(&self) -> TableValues<K, V2> {
        let TableValues { stores, lookup } = self.parent.values();
        let lookup = Arc::new(MappedValues { parent: lookup, mapper: Arc::clone(&self.mapper) });
        TableValues { stores, lookup }
    }

    fn send_old_values(&self, force: bool) -> bool {
        if self.parent.send_old_values(force) {
            self.old_values.request();
        }
        self.old_values.are_wanted()
    }

    fn is_versioned(&self) -> bool {
        self.parent.is_versioned()
    }

    fn grace_ms(&self) -> Option<i64> {
        self.parent.grace_ms()
    }
}

struct MappedValues<K, V, V2> {
    parent: Arc<dyn Lookup<K, V>>,
    mapper: Mapper<K, V, V2>,
}

impl<K, V, V2> MappedValues<K, V, V2> {
    fn mapped(&self, key: &K, found: Option<(V, i64)>) -> Option<(V2, i64)> {
        let (value, timestamp) = found.map_or((None, -1), |(value, timestamp)| (Some(value), timestamp));
        Some(((self.mapper)(key, value)?, timestamp))
    }
}

impl<K: Data, V: Data, V2: Data> Lookup<K, V2> for MappedValues<K, V, V2> {
    fn prefetch(
        &self,
        stores: &mut TaskStores,
        keys: &mut dyn Iterator<Item = &K>,
    ) -> Result<(), StateError> {
        self.parent.prefetch(stores, keys)
    }

    fn get(&self, stores: &mut TaskStores, key: &K) -> Result<Option<(V2, i64)>, StateError> {
        let found = self.parent.get(stores, key)?;
        Ok(self.mapped(key, found))
    }

    fn get_as_of(
        &self,
        stores: &mut TaskStores,
        key: &K,
        as_of_ms: i64,
    ) -> Result<Option<(V2, i64)>, StateError> {
        let found = self.parent.get_as_of(stores, key, as_of_ms)?;
        Ok(self.mapped(key, found))
    }
}

struct TableMap<K, V, V2> {
    mapper: Mapper<K, V, V2>,
    state: TableState,
    /// Whether to drop updates whose old and new values are both absent.
    drops_empty_changes: bool,
}

impl<K: Data, V: Data, V2: Data> Operator for TableMap<K, V, V2> {
    type InKey = K;
    type InValue = Change<V>;

    fn process(
        &mut self,
        run: Vec<Record<K, Change<V>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let mapper = &self.mapper;
        let sends_old_values = self.state.old_values.are_wanted();
        let mut updates = match self.state.store() {
            Some(store) => {
                let store = context.stores.get::<TableStore<K, V2>>(store);
                let map = |key: &K, change: Change<V>, timestamp, _| (mapper(key, change.new), timestamp);
                store.update_run(run, map)?.updates
            }
            None => {
                let map = |record: Record<K, Change<V>>| {
                    let (key, Change { new, old, is_latest }, timestamp, origin) = record.into_parts();
                    let new = mapper(&key, new);
                    let old = if sends_old_values { mapper(&key, old) } else { None };
                    Record::caused_by(origin, key, Change { new, old, is_latest }, timestamp)
                };
                run.into_iter().map(map).collect()
            }
        };
        if self.drops_empty_changes && sends_old_values {
            updates.retain(|update| update.value.new.is_some() || update.value.old.is_some());
        }
        context.forward(updates);
        Ok(())
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        if let Some(store) = self.state.store() {
            let updates = context.stores.get::<TableStore<K, V2>>(store).take_held_back()?;
            context.forward(updates);
        }
        Ok(())
    }
}
