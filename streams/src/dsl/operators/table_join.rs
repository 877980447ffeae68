//! Primary-key table-table joins: `join`, `left_join` and `outer_join`.
//!
//! An update `old -> new` of either table looks up the other table's current row for the key, and emits the
//! update `join(old, row) -> join(new, row)` with the greater of the two timestamps. Nothing is emitted if
//! that row is missing and the join type requires it. Out-of-order updates of a versioned table are dropped.

use std::rc::Rc;
use std::sync::Arc;

use crate::drop_reason::DropReason;
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::operator_role;
use crate::dsl::table_view::{Lookup, TableState, TableStorage, TableStoreSetup, TableValues, TableView};
use crate::dsl::{KTable, Materialized};
use crate::operator::{Operator, OperatorContext};
use crate::operator::{ProcessError, TaskStores};
use crate::record::{Change, Data, Record};
use crate::state::{OldValues, StateError, TableStore};
use crate::topology::NodeRole;

/// Joins two values; `None` if a required side is missing.
type Joiner<V, V2, R> = Arc<dyn Fn(Option<&V>, Option<&V2>) -> Option<R> + Send + Sync>;

/// Which tables must have a row for the result to have one.
#[derive(Debug, Clone, Copy)]
struct RequiredSides {
    left: bool,
    right: bool,
}

impl<K: Data, V: Data> KTable<K, V> {
    /// Inner-joins the two tables by key.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, nullable, string};
    /// let builder = StreamsBuilder::new();
    /// let stock = builder.table("stock", Consumed::with(string(), i64()), Materialized::default());
    /// let prices = builder.table("prices", Consumed::with(string(), i64()), Materialized::default());
    /// stock
    ///     .join(&prices, |count, price| count * price)
    ///     .to_stream()
    ///     .to("worth", Produced::with(string(), nullable(i64())));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("stock", string(), i64()).pipe("tea".to_owned(), 5, 0)?;
    /// let prices = driver.input_topic("prices", string(), nullable(i64()));
    /// prices.pipe("tea".to_owned(), Some(3), 0)?;
    /// prices.pipe("tea".to_owned(), None, 1)?;
    /// assert_eq!(driver.output_topic("worth", string(), nullable(i64())).read_values()?, [Some(15), None]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn join<V2, R, J>(&self, other: &KTable<K, V2>, joiner: J) -> KTable<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(&V, &V2) -> R + Send + Sync + 'static,
    {
        self.join_materialized_as(other, inner(joiner), RequiredSides { left: true, right: true }, None)
    }

    /// Like [`join`](Self::join), and materializes the result.
    pub fn join_materialized<V2, R, J>(
        &self,
        other: &KTable<K, V2>,
        joiner: J,
        materialized: Materialized<R>,
    ) -> KTable<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(&V, &V2) -> R + Send + Sync + 'static,
    {
        self.join_materialized_as(
            other,
            inner(joiner),
            RequiredSides { left: true, right: true },
            Some(materialized),
        )
    }

    /// Left-joins the two tables by key: the result has every key of this table.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, nullable, string};
    /// let builder = StreamsBuilder::new();
    /// let stock = builder.table("stock", Consumed::with(string(), i64()), Materialized::default());
    /// let sold = builder.table("sold", Consumed::with(string(), i64()), Materialized::default());
    /// stock
    ///     .left_join(&sold, |count, sold| count - sold.copied().unwrap_or(0))
    ///     .to_stream()
    ///     .to("left", Produced::with(string(), nullable(i64())));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("stock", string(), i64()).pipe("tea".to_owned(), 5, 0)?;
    /// driver.input_topic("sold", string(), i64()).pipe("tea".to_owned(), 3, 0)?;
    /// assert_eq!(driver.output_topic("left", string(), i64()).read_values()?, [5, 2]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn left_join<V2, R, J>(&self, other: &KTable<K, V2>, joiner: J) -> KTable<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(&V, Option<&V2>) -> R + Send + Sync + 'static,
    {
        self.join_materialized_as(other, left(joiner), RequiredSides { left: true, right: false }, None)
    }

    /// Like [`left_join`](Self::left_join), and materializes the result.
    pub fn left_join_materialized<V2, R, J>(
        &self,
        other: &KTable<K, V2>,
        joiner: J,
        materialized: Materialized<R>,
    ) -> KTable<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(&V, Option<&V2>) -> R + Send + Sync + 'static,
    {
        self.join_materialized_as(
            other,
            left(joiner),
            RequiredSides { left: true, right: false },
            Some(materialized),
        )
    }

    /// Outer-joins the two tables by key: the result has every key of either table.
    #[must_use]
    pub fn outer_join<V2, R, J>(&self, other: &KTable<K, V2>, joiner: J) -> KTable<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(Option<&V>, Option<&V2>) -> R + Send + Sync + 'static,
    {
        self.join_materialized_as(other, outer(joiner), RequiredSides { left: false, right: false }, None)
    }

    /// Like [`outer_join`](Self::outer_join), and materializes the result.
    pub fn outer_join_materialized<V2, R, J>(
        &self,
        other: &KTable<K, V2>,
        joiner: J,
        materialized: Materialized<R>,
    ) -> KTable<K, R>
    where
        V2: Data,
        R: Data,
        J: Fn(Option<&V>, Option<&V2>) -> R + Send + Sync + 'static,
    {
        self.join_materialized_as(
            other,
            outer(joiner),
            RequiredSides { left: false, right: false },
            Some(materialized),
        )
    }

    fn join_materialized_as<V2: Data, R: Data>(
        &self,
        other: &KTable<K, V2>,
        joiner: Joiner<V, V2, R>,
        needed: RequiredSides,
        materialized: Option<Materialized<R>>,
    ) -> KTable<K, R> {
        let mut graph = self.graph.borrow_mut();
        let store_name = materialized.as_ref().map(|materialized| {
            materialized.name.clone().unwrap_or_else(|| graph.generate_store_name("KTABLE-MERGE-"))
        });
        let name = self.next_name.as_deref();
        let merge_name = graph.name_or_generate(name, "KTABLE-MERGE-");
        let left_name = graph.suffix_or_generate(name, "-join-this", "KTABLE-JOINTHIS-");
        let right_name = graph.suffix_or_generate(name, "-join-other", "KTABLE-JOINOTHER-");
        drop(graph);
        if !needed.right {
            self.view.send_old_values(true);
        }
        if !needed.left {
            other.view.send_old_values(true);
        }
        let state = TableState::default();
        let own = self.view.values();
        let others = other.view.values();
        let reversed: Joiner<V2, V, R> = {
            let joiner = Arc::clone(&joiner);
            Arc::new(move |right, left| joiner(left, right))
        };
        let left_role = side_role(others, joiner.clone(), needed.right, &state, self.view.is_versioned());
        let right_role = side_role(own, reversed, needed.left, &state, other.view.is_versioned());
        let merge_state = state.clone();
        let merge_role = operator_role(Vec::new(), move |_| MergeJoined {
            state: merge_state.clone(),
            types: std::marker::PhantomData::<fn(K, R)>,
        });
        let mut graph = self.graph.borrow_mut();
        let left_node = graph.add_node(left_name, left_role, &[self.node]);
        let right_node = graph.add_node(right_name, right_role, &[other.node]);
        let merge = graph.add_node(merge_name, merge_role, &[left_node, right_node]);
        graph.note_table_join(merge, needed.join_type());
        let sources: std::collections::BTreeSet<usize> =
            self.sources.union(&other.sources).copied().collect();
        graph.copartition(sources.clone());
        drop(graph);
        let value = materialized.as_ref().and_then(|materialized| materialized.value.clone());
        let parents = JoinedView {
            left: Rc::clone(&self.view),
            right: Rc::clone(&other.view),
            joiner,
            state: state.clone(),
        };
        let serdes = KnownSerdes { key: self.key.clone(), value };
        let view: Rc<dyn TableView<K, R>> = match store_name.zip(materialized) {
            Some((store_name, materialized)) => {
                let setup = TableStoreSetup {
                    name: store_name,
                    serdes: serdes.for_store(),
                    materialized: &materialized,
                };
                let storage = TableStorage::new(&self.graph, merge, state, setup);
                storage.materialize();
                storage
            }
            None => Rc::new(parents),
        };
        KTable::new(Rc::clone(&self.graph), merge, serdes, Rc::new(sources), view)
    }
}

impl RequiredSides {
    fn join_type(&self) -> &'static str {
        match self {
            Self { left: true, right: true } => "inner",
            Self { left: true, right: false } => "left",
            Self { left: false, .. } => "outer",
        }
    }
}

fn inner<V: Data, V2: Data, R: Data>(
    joiner: impl Fn(&V, &V2) -> R + Send + Sync + 'static,
) -> Joiner<V, V2, R> {
    Arc::new(move |left, right| Some(joiner(left?, right?)))
}

fn left<V: Data, V2: Data, R: Data>(
    joiner: impl Fn(&V, Option<&V2>) -> R + Send + Sync + 'static,
) -> Joiner<V, V2, R> {
    Arc::new(move |left, right| Some(joiner(left?, right)))
}

fn outer<V: Data, V2: Data, R: Data>(
    joiner: impl Fn(Option<&V>, Option<&V2>) -> R + Send + Sync + 'static,
) -> Joiner<V, V2, R> {
    Arc::new(move |left, right| (left.is_some() || right.is_some()).then(|| joiner(left, right)))
}

/// The view of a join result that is not materialized.
struct JoinedView<K, V, V2, R> {
    left: Rc<dyn TableView<K, V>>,
    right: Rc<dyn TableView<K, V2>>,
    joiner: Joiner<V, V2, R>,
    state: TableState,
}

impl<K: Data, V: Data, V2: Data, R: Data> TableView<K, R> for JoinedView<K, V, V2, R> {
    fn values(&self) -> TableValues<K, R> {
        let left = self.left.values();
        let right = self.right.values();
        let mut stores = left.stores;
        stores.extend(right.stores);
        let joiner = Arc::clone(&self.joiner);
        TableValues {
            stores,
            lookup: Arc::new(JoinedValues { left: left.lookup, right: right.lookup, joiner }),
        }
    }

    fn send_old_values(&self, _force: bool) -> bool {
        self.left.send_old_values(true);
        self.right.send_old_values(true);
        self.state.old_values.request();
        true
    }

    fn is_versioned(&self) -> bool {
        false
    }
}

struct JoinedValues<K, V, V2, R> {
    left: Arc<dyn Lookup<K, V>>,
    right: Arc<dyn Lookup<K, V2>>,
    joiner: Joiner<V, V2, R>,
}

impl<K: Data, V: Data, V2: Data, R: Data> Lookup<K, R> for JoinedValues<K, V, V2, R> {
    fn get(&self, stores: &mut TaskStores, key: &K) -> Result<Option<(R, i64)>, StateError> {
        let left = self.left.get(stores, key)?;
        let right = self.right.get(stores, key)?;
        let latest = left.as_ref().map_or(-1, |row| row.1).max(right.as_ref().map_or(-1, |row| row.1));
        let joined = (self.joiner)(left.as_ref().map(|row| &row.0), right.as_ref().map(|row| &row.0));
        Ok(joined.map(|joined| (joined, latest)))
    }
}

fn side_role<K: Data, V: Data, V2: Data, R: Data>(
    other: TableValues<K, V2>,
    joiner: Joiner<V, V2, R>,
    needs_other: bool,
    state: &TableState,
    is_versioned: bool,
) -> NodeRole {
    let lookup = other.lookup;
    let old_values = state.old_values.clone();
    operator_role(other.stores, move |_| JoinSide {
        other: Arc::clone(&lookup),
        joiner: Arc::clone(&joiner),
        needs_other,
        old_values: old_values.clone(),
        is_versioned,
    })
}

/// Joins the updates of one table with the rows of the other.
struct JoinSide<K, V, V2, R> {
    other: Arc<dyn Lookup<K, V2>>,
    joiner: Joiner<V, V2, R>,
    /// Whether there is no result without the other's row.
    needs_other: bool,
    old_values: OldValues,
    is_versioned: bool,
}

impl<K: Data, V: Data, V2: Data, R: Data> Operator for JoinSide<K, V, V2, R> {
    type InKey = K;
    type InValue = Change<V>;

    fn process(
        &mut self,
        run: Vec<Record<K, Change<V>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        self.other.prefetch(context.stores, &mut run.iter().map(|record| &record.key))?;
        let sends_old_values = self.old_values.are_wanted();
        let mut updates = Vec::with_capacity(run.len());
        for record in run {
            let (key, Change { new, old, is_latest }, timestamp, origin) = record.into_parts();
            if self.is_versioned && !is_latest {
                // An out-of-order update does not change the latest result.
                context.drops.add(context.metrics, DropReason::OutOfOrder, origin.offset);
                continue;
            }
            let other = self.other.get(context.stores, &key)?;
            if other.is_none() && (self.needs_other || (new.is_none() && old.is_none())) {
                continue;
            }
            let latest = other.as_ref().map_or(timestamp, |row| timestamp.max(row.1));
            let other = other.as_ref().map(|row| &row.0);
            let new = (self.joiner)(new.as_ref(), other);
            let old = if sends_old_values { (self.joiner)(old.as_ref(), other) } else { None };
            updates.push(Record::caused_by(origin, key, Change { new, old, is_latest }, latest));
        }
        context.forward(updates);
        Ok(())
    }
}

/// Merges the updates of both sides, and stores them if the result is materialized.
struct MergeJoined<K, R> {
    state: TableState,
    types: std::marker::PhantomData<fn(K, R)>,
}

impl<K: Data, R: Data> Operator for MergeJoined<K, R> {
    type InKey = K;
    type InValue = Change<R>;

    fn process(
        &mut self,
        run: Vec<Record<K, Change<R>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let updates = match self.state.store() {
            Some(store) => {
                let store = context.stores.get::<TableStore<K, R>>(store);
                store.update_run(run, |_, change, timestamp, _| (change.new, timestamp))?.updates
            }
            None => run,
        };
        context.forward(updates);
        Ok(())
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        if let Some(store) = self.state.store() {
            let updates = context.stores.get::<TableStore<K, R>>(store).take_held_back()?;
            context.forward(updates);
        }
        Ok(())
    }
}
