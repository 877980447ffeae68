//! `group_by` of a table and its aggregations: a row is added to its group's aggregate, and subtracted when
//! it changes or is deleted.
//!
//! An update within one group is repartitioned as a single record with both values, so the aggregate never
//! shows the subtraction alone. An update that moves a row to another group becomes two records: the
//! subtraction from the old group, then the addition to the new one.
//!
//! ```text
//! value in the repartition topic, in the Kafka Streams format:
//! old value | u8 0        new value | u8 1        varint length of the new value | new value | old value | u8 2
//! ```

use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::Arc;

use crate::dsl::builder::GraphHandle;
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::repartition::RepartitionNodes;
use crate::dsl::roles::operator_role;
use crate::dsl::table_view::{TableState, TableStorage, TableStoreSetup, TableView};
use crate::dsl::{Grouped, KTable, Materialized};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext};
use crate::record::{Change, Data, MapTypes, Record};
use crate::serde::{self, Presence, Serde, SerdeError, StoredFormat};
use crate::state::{Row, TableStore};
use crate::topology::{TopicName, TopologyError};

/// A table whose rows are grouped by a new key.
#[must_use = "grouping does nothing until an aggregation follows"]
pub struct KGroupedTable<K, V> {
    graph: GraphHandle,
    node: usize,
    key: Option<Arc<dyn Serde<K>>>,
    value: Option<Arc<dyn Serde<V>>>,
    /// The user's name of the repartition topic.
    topic_name: Option<String>,
    /// The source of that topic, once there is one.
    repartitioned: std::cell::Cell<Option<usize>>,
    next_name: Option<String>,
}

/// Computes the new aggregate from the key, the value and the old aggregate.
type Step<K, V, A> = Arc<dyn Fn(&K, &V, A) -> A + Send + Sync>;

impl<K: Data, V: Data> KTable<K, V> {
    /// Regroups the rows by the key-value pair that `selector` returns for each.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, nullable, string};
    /// let builder = StreamsBuilder::new();
    /// let homes = builder.table("homes", Consumed::with(string(), string()), Materialized::default());
    /// homes
    ///     .group_by(|name, city| (city.clone(), name.clone()), Grouped::with(string(), string()))
    ///     .count(Materialized::named("inhabitants"))
    ///     .to_stream()
    ///     .to("changes", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("homes", string(), string());
    /// for (name, city) in [("ada", "London"), ("bob", "London"), ("ada", "Delft")] {
    ///     input.pipe(name.to_owned(), city.to_owned(), 0)?;
    /// }
    /// let counts = driver.key_value_store::<String, i64>("inhabitants")?.all(10)?;
    /// let counts: Vec<(&str, i64)> = counts.iter().map(|city| (city.key.as_str(), city.value)).collect();
    /// assert_eq!(counts, [("Delft", 1), ("London", 1)]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn group_by<K2, V2, F>(&self, selector: F, grouped: Grouped<K2, V2>) -> KGroupedTable<K2, V2>
    where
        K2: Data,
        V2: Data,
        F: Fn(&K, &V) -> (K2, V2) + Send + Sync + 'static,
    {
        // The old value is needed to subtract a row from its previous group.
        self.view.send_old_values(true);
        let selector = Arc::new(selector);
        let keys = grouped.key.clone();
        let is_versioned = self.view.is_versioned();
        let role = operator_role(Vec::new(), move |_| SelectGroup {
            selector: Arc::clone(&selector),
            keys: keys.clone(),
            is_versioned,
            types: PhantomData::<fn(K, V) -> (K2, V2)>,
        });
        let mut graph = self.graph.borrow_mut();
        let name = grouped.name.as_deref().or(self.next_name.as_deref());
        let name = graph.name_or_generate(name, "KTABLE-SELECT-");
        let node = graph.add_node(name, role, &[self.node]);
        KGroupedTable {
            graph: Rc::clone(&self.graph),
            node,
            key: grouped.key,
            value: grouped.value,
            topic_name: grouped.name,
            repartitioned: std::cell::Cell::new(None),
            next_name: None,
        }
    }
}

impl<K: Data, V: Data> KGroupedTable<K, V> {
    /// Names the node that the next aggregation adds, instead of a generated name (Java: `Named.as`).
    pub fn named(self, name: &str) -> Self {
        Self { next_name: Some(name.to_owned()), ..self }
    }

    /// Aggregates the rows of each group: `adder` adds a row to the aggregate, and `subtractor` removes one.
    pub fn aggregate<A, I, F, G>(
        &self,
        initializer: I,
        adder: F,
        subtractor: G,
        materialized: Materialized<A>,
    ) -> KTable<K, A>
    where
        A: Data,
        I: Fn() -> A + Send + Sync + 'static,
        F: Fn(&K, &V, A) -> A + Send + Sync + 'static,
        G: Fn(&K, &V, A) -> A + Send + Sync + 'static,
    {
        let first = Arc::new(move |_: &V| initializer());
        let steps =
            GroupSteps { first, adder: Arc::new(adder), subtractor: Arc::new(subtractor), adds_first: true };
        self.add_aggregation("KTABLE-AGGREGATE-", steps, materialized)
    }

    /// Reduces the rows of each group with `adder` and `subtractor`. The first value becomes the aggregate.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{i64, string};
    /// let builder = StreamsBuilder::new();
    /// let balances = builder.table("balances", Consumed::with(string(), i64()), Materialized::default());
    /// balances
    ///     .group_by(|_, balance| ("all".to_owned(), *balance), Grouped::with(string(), i64()))
    ///     .reduce(|sum, balance| sum + balance, |sum, balance| sum - balance, Materialized::named("sum"));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("balances", string(), i64());
    /// for (name, balance) in [("ada", 5), ("bob", 2), ("ada", 1)] {
    ///     input.pipe(name.to_owned(), balance, 0)?;
    /// }
    /// let sum = driver.key_value_store::<String, i64>("sum")?.get(&"all".to_owned())?;
    /// assert_eq!(sum.map(|sum| sum.value), Some(3));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn reduce<F, G>(&self, adder: F, subtractor: G, materialized: Materialized<V>) -> KTable<K, V>
    where
        F: Fn(V, &V) -> V + Send + Sync + 'static,
        G: Fn(V, &V) -> V + Send + Sync + 'static,
    {
        let steps = GroupSteps {
            first: Arc::new(V::clone),
            adder: Arc::new(move |_: &K, value: &V, aggregate| adder(aggregate, value)),
            subtractor: Arc::new(move |_: &K, value: &V, aggregate| subtractor(aggregate, value)),
            adds_first: false,
        };
        self.add_aggregation("KTABLE-REDUCE-", steps, materialized.or_value_serde(self.value.clone()))
    }

    /// Counts the rows of each group.
    pub fn count(&self, materialized: Materialized<i64>) -> KTable<K, i64> {
        let steps = GroupSteps {
            first: Arc::new(|_: &V| 0),
            adder: Arc::new(|_: &K, _: &V, count| count + 1),
            subtractor: Arc::new(|_: &K, _: &V, count| count - 1),
            adds_first: true,
        };
        self.add_aggregation(
            "KTABLE-AGGREGATE-",
            steps,
            materialized.or_value_serde(Some(Arc::new(serde::i64()))),
        )
    }

    fn add_aggregation<A: Data>(
        &self,
        prefix: &str,
        steps: GroupSteps<K, V, A>,
        materialized: Materialized<A>,
    ) -> KTable<K, A> {
        let mut graph = self.graph.borrow_mut();
        let store_name =
            materialized.name.clone().unwrap_or_else(|| graph.generate_store_name("KTABLE-AGGREGATE-"));
        let name = self.next_name.as_deref();
        let sink_name = graph.suffix_or_generate(name, "-sink", "KSTREAM-SINK-");
        let source_name = graph.suffix_or_generate(name, "-source", "KSTREAM-SOURCE-");
        let node_name = graph.name_or_generate(name, prefix);
        let (Some(key), Some(value)) = (self.key.clone(), self.value.clone()) else {
            graph.report(TopologyError::NoSerde { node: sink_name, part: "keys or values" });
            drop(graph);
            return self.unbuildable(&store_name, &materialized);
        };
        let existing = if self.topic_name.is_some() { self.repartitioned.get() } else { None };
        let source = existing.unwrap_or_else(|| {
            let prefix = self.topic_name.as_ref().unwrap_or(&store_name);
            let topic = TopicName::Repartition { name: format!("{prefix}-repartition"), partitions: None };
            let changes: Arc<dyn Serde<Change<V>>> = Arc::new(ChangeSerde(value));
            let nodes = RepartitionNodes { topic, sink_name, source_name };
            nodes.add(&mut graph, self.node, Arc::clone(&key), changes)
        });
        self.repartitioned.set(Some(source));
        let state = TableState::default();
        let node_state = state.clone();
        let role = operator_role(Vec::new(), move |_| GroupAggregate {
            state: node_state.clone(),
            steps: steps.clone(),
        });
        let node = graph.add_node(node_name, role, &[source]);
        drop(graph);
        let serdes = KnownSerdes { key: Some(key), value: materialized.value.clone() };
        let setup =
            TableStoreSetup { name: store_name, serdes: serdes.for_store(), materialized: &materialized };
        let storage = TableStorage::new(&self.graph, node, state, setup);
        storage.materialize();
        let view: Rc<dyn TableView<K, A>> = storage;
        let sources = Rc::new(BTreeSet::from([source]));
        KTable::new(Rc::clone(&self.graph), node, serdes, sources, view)
    }

    /// Returns a placeholder table after an error has been reported to the graph.
    fn unbuildable<A: Data>(&self, store_name: &str, materialized: &Materialized<A>) -> KTable<K, A> {
        let state = TableState::default();
        let setup = TableStoreSetup { name: store_name.to_owned(), serdes: None, materialized };
        let storage = TableStorage::new(&self.graph, self.node, state, setup);
        let view: Rc<dyn TableView<K, A>> = storage;
        KTable::new(Rc::clone(&self.graph), self.node, KnownSerdes::none(), Rc::default(), view)
    }
}

struct SelectGroup<K, V, K2, V2, F> {
    selector: Arc<F>,
    keys: Option<Arc<dyn Serde<K2>>>,
    is_versioned: bool,
    types: PhantomData<MapTypes<K, V, K2, V2>>,
}

impl<K, V, K2, V2, F> Operator for SelectGroup<K, V, K2, V2, F>
where
    K: Data,
    V: Data,
    K2: Data,
    V2: Data,
    F: Fn(&K, &V) -> (K2, V2) + Send + Sync + 'static,
{
    type InKey = K;
    type InValue = Change<V>;

    fn process(
        &mut self,
        run: Vec<Record<K, Change<V>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let mut selected = Vec::with_capacity(run.len());
        for record in run {
            let (key, Change { new, old, is_latest }, timestamp, origin) = record.into_parts();
            if self.is_versioned && !is_latest {
                continue;
            }
            let select = |value: Option<V>| {
                let (group, value) = (self.selector)(&key, &value?);
                let bytes = self.serialized(&group)?;
                Some((group, value, bytes))
            };
            let old = select(old);
            let new = select(new);
            let mut forward = |group: K2, change: Change<V2>| {
                selected.push(Record::caused_by(
                    origin.clone(),
                    group,
                    Change { is_latest, ..change },
                    timestamp,
                ));
            };
            match (old, new) {
                (Some((_, old, old_group)), Some((group, new, new_group))) if old_group == new_group => {
                    forward(group, Change::new(Some(new), Some(old)));
                }
                (old, new) => {
                    old.into_iter()
                        .for_each(|(group, value, _)| forward(group, Change::new(None, Some(value))));
                    new.into_iter()
                        .for_each(|(group, value, _)| forward(group, Change::new(Some(value), None)));
                }
            }
        }
        context.forward(selected);
        Ok(())
    }
}

impl<K, V, K2: Data, V2, F> SelectGroup<K, V, K2, V2, F> {
    /// Returns the serialized group key, by which groups are compared; `None` for a null key, whose rows are
    /// dropped. The sink reports serialization errors.
    fn serialized(&self, group: &K2) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        match self.keys.as_ref()?.serialize(group, &mut bytes) {
            Ok(Presence::Null) => None,
            Ok(Presence::Present) | Err(_) => Some(bytes),
        }
    }
}

/// The initializer, adder and subtractor of a table aggregation.
struct GroupSteps<K, V, A> {
    /// Creates the initial aggregate, given the first row.
    first: Arc<dyn Fn(&V) -> A + Send + Sync>,
    adder: Step<K, V, A>,
    subtractor: Step<K, V, A>,
    /// Whether the first row must still be added to the result of `first`.
    adds_first: bool,
}

impl<K, V, A> Clone for GroupSteps<K, V, A> {
    fn clone(&self) -> Self {
        let first = Arc::clone(&self.first);
        let adder = Arc::clone(&self.adder);
        Self { first, adder, subtractor: Arc::clone(&self.subtractor), adds_first: self.adds_first }
    }
}

struct GroupAggregate<K, V, A> {
    state: TableState,
    steps: GroupSteps<K, V, A>,
}

impl<K: Data, V: Data, A: Data> Operator for GroupAggregate<K, V, A> {
    type InKey = K;
    type InValue = Change<V>;

    fn process(
        &mut self,
        run: Vec<Record<K, Change<V>>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let store = context.stores.get::<TableStore<K, A>>(self.state.stored());
        let GroupSteps { first, adder, subtractor, adds_first } = &self.steps;
        let updated = store.update_run(run, |key, change: Change<V>, timestamp, row: Row<A>| {
            let subtracted = match (row.value, &change.old) {
                (Some(aggregate), Some(old)) => Some(subtractor(key, old, aggregate)),
                (aggregate, _) => aggregate,
            };
            let added = match (subtracted, &change.new) {
                (aggregate, None) => aggregate,
                (Some(aggregate), Some(new)) => Some(adder(key, new, aggregate)),
                (None, Some(new)) if *adds_first => Some(adder(key, new, first(new))),
                (None, Some(new)) => Some(first(new)),
            };
            (added, timestamp.max(row.timestamp))
        })?;
        context.report_drops(updated.dropped);
        context.forward(updated.updates);
        Ok(())
    }

    fn flush(&mut self, context: &mut OperatorContext<'_>) -> Result<(), ProcessError> {
        let updates = context.stores.get::<TableStore<K, A>>(self.state.stored()).take_held_back()?;
        context.forward(updates);
        Ok(())
    }
}

/// The serde of table updates in a repartition topic.
struct ChangeSerde<V>(Arc<dyn Serde<V>>);

const OLD: u8 = 0;
const NEW: u8 = 1;
const BOTH: u8 = 2;
/// Added to the marker if the value also has an is-latest byte.
const WITH_LATEST: u8 = 3;

impl<V: Data> Serde<Change<V>> for ChangeSerde<V> {
    fn serialize(&self, change: &Change<V>, output: &mut Vec<u8>) -> Result<Presence, SerdeError> {
        let marker = match (&change.new, &change.old) {
            (Some(new), Some(old)) => {
                let mut bytes = Vec::new();
                self.0.serialize(new, &mut bytes)?;
                write_varint(bytes.len(), output);
                output.extend_from_slice(&bytes);
                self.0.serialize(old, output)?;
                BOTH
            }
            (Some(new), None) => {
                self.0.serialize(new, output)?;
                NEW
            }
            (None, Some(old)) => {
                self.0.serialize(old, output)?;
                OLD
            }
            (None, None) => return Ok(Presence::Null),
        };
        output.push(marker);
        Ok(Presence::Present)
    }

    fn deserialize(&self, bytes: Option<&[u8]>) -> Result<Change<V>, SerdeError> {
        let invalid = || SerdeError::Invalid { type_name: "an update", reason: "unknown layout".to_owned() };
        let (marker, mut values) = bytes.and_then(<[u8]>::split_last).ok_or_else(invalid)?;
        if *marker >= WITH_LATEST {
            values = values.split_last().ok_or_else(invalid)?.1;
        }
        let value = |bytes: &[u8]| self.0.deserialize(Some(bytes)).map(Some);
        let (new, old) = match *marker % WITH_LATEST {
            OLD => (None, value(values)?),
            NEW => (value(values)?, None),
            _ => {
                let (length, rest) = read_varint(values).ok_or_else(invalid)?;
                let (new, old) = rest.split_at_checked(length).ok_or_else(invalid)?;
                (value(new)?, value(old)?)
            }
        };
        Ok(Change::new(new, old))
    }

    fn stored_format(&self) -> Option<StoredFormat> {
        self.0.stored_format()
    }
}

/// Writes a length as Kafka's variable-length integers: zigzag, 7 bits a byte.
fn write_varint(length: usize, output: &mut Vec<u8>) {
    let mut left = length << 1;
    while left >= 0x80 {
        output.push(left as u8 | 0x80);
        left >>= 7;
    }
    output.push(left as u8);
}

fn read_varint(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let mut number = 0_usize;
    for (position, byte) in bytes.iter().enumerate().take(5) {
        number |= usize::from(byte & 0x7f) << (7 * position);
        if byte & 0x80 == 0 {
            return Some((number >> 1, &bytes[position + 1..]));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::serde::string;

    #[test]
    fn an_update_has_kafkas_bytes_and_reads_back() {
        let serde = ChangeSerde(Arc::new(string()) as Arc<dyn Serde<String>>);
        let text = |text: &str| Some(text.to_owned());
        for (change, expected) in [
            (Change::new(None, text("ab")), &b"ab\0"[..]),
            (Change::new(text("c"), None), b"c\x01"),
            (Change::new(text("c"), text("ab")), b"\x02cab\x02"),
        ] {
            let mut bytes = Vec::new();
            serde.serialize(&change, &mut bytes).unwrap();
            assert_eq!(bytes, expected);
            assert_eq!(serde.deserialize(Some(&bytes)), Ok(change));
        }
    }

    #[test]
    fn lengths_of_any_size_read_back() {
        for length in [0, 63, 64, 1_000_000] {
            let mut bytes = Vec::new();
            write_varint(length, &mut bytes);
            assert_eq!(read_varint(&bytes), Some((length, &[][..])));
        }
    }
}
