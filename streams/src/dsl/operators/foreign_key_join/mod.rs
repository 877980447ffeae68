//! `join_by_foreign_key`: joins each row of a table with the row that it references in another table
//! (KIP-213).
//!
//! ```text
//! left table -> send --(subscriptions, by foreign key)--> receive -> subscription join \
//!                                                                                       --(responses, by left key)--> resolve
//!                                                    right table -> foreign table join /
//! ```
//!
//! The result for a left key is `joiner(left row, right row of its foreign key)`. Without that right row, an
//! inner join has no result, and a left join passes `None`.
//!
//! * An update of a left row subscribes to its foreign key, and unsubscribes from the previous one if that
//!   differs.
//! * An update of a right row is sent to all its subscribers.
//! * A response is joined with the *current* left row. Responses from different right tasks can arrive out of
//!   order, so one is dropped unless it matches that row's foreign key (`key_header`) or the hash of its
//!   value (`messages`).
//!
//! The two rows may be in different tasks. `subscribers` runs in the tasks of the right table, `referrer` in
//! those of the left table.

mod key_header;
mod messages;
mod referrer;
mod subscribers;

use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::Arc;

use self::messages::{
    CombinedKey, CombinedKeySerde, Response, ResponseSerde, Subscription, SubscriptionSerde,
};
use self::referrer::{ResponseResolver, SubscriptionSender};
use self::subscribers::{ForeignTableJoin, SubscriptionJoin, SubscriptionReceiver};
use super::join_kind::JoinKind;
use super::{TableInput, add_table_source};
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::operators::Sink;
use crate::dsl::repartition::RepartitionNodes;
use crate::dsl::roles::{operator_role, source_role};
use crate::dsl::table_view::TableValues;
use crate::dsl::{KTable, Materialized};
use crate::operator::{SourceSerdes, erased};
use crate::record::Data;
use crate::serde::{Serde, nullable};
use crate::state::{KeyValueStore, StoreKind, StoreSerdes};
use crate::topology::{NodeRole, NodeSetup, StoreSpec, TopicName, TopologyError, TopologyGraph};

/// Joins a left value with the referenced right value; `None` if there is no result.
type Joiner<V, VO, R> = Arc<dyn Fn(&V, Option<&VO>) -> Option<R> + Send + Sync>;

/// Extracts the foreign key from a left row.
type Extractor<K, V, KO> = Arc<dyn Fn(&K, &V) -> Option<KO> + Send + Sync>;

/// The user functions and type of a foreign-key join.
struct JoinSpec<K, V, KO, VO, R> {
    extractor: Extractor<K, V, KO>,
    joiner: Joiner<V, VO, R>,
    kind: JoinKind,
}

impl<K: Data, V: Data> KTable<K, V> {
    /// Inner-joins each row with the row of `other` that it references. `extractor` returns the foreign key;
    /// a row without one has no result.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Materialized, Produced, StreamsBuilder, TopologyTestDriver};
    /// # use tidemill_streams::serde::{nullable, string};
    /// let builder = StreamsBuilder::new();
    /// let cities = builder.table("cities", Consumed::with(string(), string()), Materialized::default());
    /// let countries = builder.table("countries", Consumed::with(string(), string()), Materialized::default());
    /// cities
    ///     .join_by_foreign_key(&countries, |_, code| Some(code.clone()), |_, name| name.clone(), Materialized::default())
    ///     .to_stream()
    ///     .to("where", Produced::with(string(), nullable(string())));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let countries = driver.input_topic("countries", string(), string());
    /// countries.pipe("nl".to_owned(), "Nederland".to_owned(), 0)?;
    /// driver.input_topic("cities", string(), string()).pipe("Delft".to_owned(), "nl".to_owned(), 0)?;
    /// countries.pipe("nl".to_owned(), "Netherlands".to_owned(), 1)?;
    /// let places = driver.output_topic("where", string(), string()).read_key_values()?;
    /// let expected = [("Delft", "Nederland"), ("Delft", "Netherlands")];
    /// assert_eq!(places, expected.map(|(city, country)| (city.to_owned(), country.to_owned())));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn join_by_foreign_key<KO, VO, R, E, J>(
        &self,
        other: &KTable<KO, VO>,
        extractor: E,
        joiner: J,
        materialized: Materialized<R>,
    ) -> KTable<K, R>
    where
        KO: Data,
        VO: Data,
        R: Data,
        E: Fn(&K, &V) -> Option<KO> + Send + Sync + 'static,
        J: Fn(&V, &VO) -> R + Send + Sync + 'static,
    {
        let joiner = Arc::new(move |value: &V, row: Option<&VO>| row.map(|row| joiner(value, row)));
        self.join_referred(
            other,
            JoinSpec { extractor: Arc::new(extractor), joiner, kind: JoinKind::Inner },
            materialized,
        )
    }

    /// Left-joins each row with the row of `other` that it references. Rows without a match are joined with
    /// `None`.
    pub fn left_join_by_foreign_key<KO, VO, R, E, J>(
        &self,
        other: &KTable<KO, VO>,
        extractor: E,
        joiner: J,
        materialized: Materialized<R>,
    ) -> KTable<K, R>
    where
        KO: Data,
        VO: Data,
        R: Data,
        E: Fn(&K, &V) -> Option<KO> + Send + Sync + 'static,
        J: Fn(&V, Option<&VO>) -> R + Send + Sync + 'static,
    {
        let joiner = Arc::new(move |value: &V, row: Option<&VO>| Some(joiner(value, row)));
        self.join_referred(
            other,
            JoinSpec { extractor: Arc::new(extractor), joiner, kind: JoinKind::Left },
            materialized,
        )
    }

    fn join_referred<KO: Data, VO: Data, R: Data>(
        &self,
        other: &KTable<KO, VO>,
        spec: JoinSpec<K, V, KO, VO, R>,
        materialized: Materialized<R>,
    ) -> KTable<K, R> {
        other.view.send_old_values(true);
        self.view.send_old_values(true);
        let mut graph = self.graph.borrow_mut();
        let names = ForeignKeyJoinNames::new(&mut graph, self.next_name.as_deref(), &materialized);
        let Some(serdes) = ForeignKeySerdes::of(self, other) else {
            graph.report(TopologyError::NoSerde { node: names.send, part: "keys or values" });
            drop(graph);
            let sources = Rc::clone(&self.sources);
            let input = TableInput { node: self.node, sources, serdes: KnownSerdes::none() };
            return add_table_source(&self.graph, input, names.result, names.store, materialized);
        };
        drop(graph);
        let JoinSpec { extractor, joiner, kind } = spec;
        let subscriptions = self.add_left_side(&names, &serdes, Arc::clone(&extractor), kind);
        let responses = other.add_right_side(&names, &serdes, subscriptions);

        // The responses are resolved in the tasks of the left table.
        let TableValues { stores, lookup } = self.view.values();
        let mut graph = self.graph.borrow_mut();
        let mut sources: BTreeSet<usize> = self.sources.as_ref().clone();
        sources.insert(responses);
        graph.copartition(sources.clone());
        let topic = TopicName::Repartition { name: names.subscription_topic, partitions: None };
        let role = operator_role(stores, move |setup| ResponseResolver {
            table: Arc::clone(&lookup),
            values: Arc::clone(&serdes.value),
            joiner: Arc::clone(&joiner),
            extractor: Arc::clone(&extractor),
            foreign_keys: Arc::clone(&serdes.foreign_key),
            keys: Arc::clone(&serdes.key),
            kind,
            subscriptions: Sink::new(
                topic.resolve(setup.application_id),
                Arc::new(nullable(Arc::clone(&serdes.foreign_key))),
                Arc::new(SubscriptionSerde(Arc::clone(&serdes.key))),
            ),
            dropped_deletions: BTreeMap::new(),
        });
        let resolve = graph.add_node(names.resolve, role, &[responses]);
        drop(graph);
        let serdes = KnownSerdes { key: self.key.clone(), value: materialized.value.clone() };
        let input = TableInput { node: resolve, sources: Rc::new(sources), serdes };
        add_table_source(&self.graph, input, names.result, names.store, materialized)
    }

    /// Adds the node that sends subscriptions, and their topic; returns the source of that topic.
    fn add_left_side<KO: Data, VO: Data>(
        &self,
        names: &ForeignKeyJoinNames,
        serdes: &ForeignKeySerdes<K, V, KO, VO>,
        extractor: Extractor<K, V, KO>,
        kind: JoinKind,
    ) -> usize {
        let send = SubscriptionSender {
            extractor,
            foreign_keys: Arc::clone(&serdes.foreign_key),
            values: Arc::clone(&serdes.value),
            kind,
            is_versioned: self.view.is_versioned(),
        };
        let mut graph = self.graph.borrow_mut();
        let role = operator_role(Vec::new(), move |_| send.clone());
        let send = graph.add_node(names.send.clone(), role, &[self.node]);
        let kind_name = match kind {
            JoinKind::Inner => "inner",
            JoinKind::Left => "left",
        };
        graph.note_table_join(send, kind_name);
        add_subscription_topic(&mut graph, names, send, serdes)
    }

    /// Adds the right table's nodes, which respond to subscriptions and propagate updates; returns the source
    /// of the response topic.
    fn add_right_side<KL: Data, VL: Data>(
        &self,
        names: &ForeignKeyJoinNames,
        serdes: &ForeignKeySerdes<KL, VL, K, V>,
        subscriptions: usize,
    ) -> usize {
        let TableValues { stores, lookup } = self.view.values();
        let mut graph = self.graph.borrow_mut();
        let store = add_subscription_store(&mut graph, &names.subscription_store, serdes);
        let receive = SubscriptionReceiver { store, types: PhantomData::<fn(K, KL)> };
        let role = operator_role(vec![store], move |_| receive.clone());
        let receive = graph.add_node(names.receive.clone(), role, &[subscriptions]);
        let subscription_join = SubscriptionJoin {
            table: lookup,
            foreign_keys: Arc::clone(&serdes.foreign_key),
            types: PhantomData::<fn(KL)>,
        };
        let role = operator_role(stores, move |_| subscription_join.clone());
        let subscription_join = graph.add_node(names.subscription_join.clone(), role, &[receive]);
        let foreign_join = ForeignTableJoin::<K, KL, V> {
            store,
            keys: serdes.combined_key(),
            is_versioned: self.view.is_versioned(),
            types: PhantomData,
        };
        let role = operator_role(vec![store], move |_| foreign_join.clone());
        let foreign_join = graph.add_node(names.foreign_join.clone(), role, &[self.node]);
        let mut together: BTreeSet<usize> = self.sources.as_ref().clone();
        together.insert(subscriptions);
        graph.copartition(together);
        add_response_topic(&mut graph, names, &[subscription_join, foreign_join], serdes)
    }
}

/// The serdes of both tables.
struct ForeignKeySerdes<K, V, KO, VO> {
    key: Arc<dyn Serde<K>>,
    value: Arc<dyn Serde<V>>,
    foreign_key: Arc<dyn Serde<KO>>,
    foreign_value: Arc<dyn Serde<VO>>,
}

impl<K: Data, V: Data, KO: Data, VO: Data> ForeignKeySerdes<K, V, KO, VO> {
    fn of(table: &KTable<K, V>, other: &KTable<KO, VO>) -> Option<Self> {
        Some(Self {
            key: table.key.clone()?,
            value: table.value.clone()?,
            foreign_key: other.key.clone()?,
            foreign_value: other.value.clone()?,
        })
    }

    fn combined_key(&self) -> CombinedKeySerde<KO, K> {
        CombinedKeySerde { foreign: Arc::clone(&self.foreign_key), own: Arc::clone(&self.key) }
    }
}

fn add_subscription_store<K: Data, V: Data, KO: Data, VO: Data>(
    graph: &mut TopologyGraph,
    name: &str,
    serdes: &ForeignKeySerdes<K, V, KO, VO>,
) -> usize {
    let key: Arc<dyn Serde<CombinedKey<KO, K>>> = Arc::new(serdes.combined_key());
    let value: Arc<dyn Serde<Subscription<K>>> = Arc::new(SubscriptionSerde(Arc::clone(&serdes.key)));
    let serdes = StoreSerdes { key, value };
    graph.add_store(StoreSpec::new(name, StoreKind::KeyValue, serdes, KeyValueStore::new))
}

fn add_subscription_topic<K: Data, V: Data, KO: Data, VO: Data>(
    graph: &mut TopologyGraph,
    names: &ForeignKeyJoinNames,
    parent: usize,
    serdes: &ForeignKeySerdes<K, V, KO, VO>,
) -> usize {
    let key: Arc<dyn Serde<Option<KO>>> = Arc::new(nullable(Arc::clone(&serdes.foreign_key)));
    let value: Arc<dyn Serde<Subscription<K>>> = Arc::new(SubscriptionSerde(Arc::clone(&serdes.key)));
    let topic = TopicName::Repartition { name: names.subscription_topic.clone(), partitions: None };
    let sink_name = names.subscription_sink.clone();
    let source_name = names.subscription_source.clone();
    RepartitionNodes { topic, sink_name, source_name }.add(graph, parent, key, value)
}

/// Adds the topic of responses, which go to the partition that the subscription came from.
fn add_response_topic<K: Data, V: Data, KO: Data, VO: Data>(
    graph: &mut TopologyGraph,
    names: &ForeignKeyJoinNames,
    parents: &[usize],
    serdes: &ForeignKeySerdes<K, V, KO, VO>,
) -> usize {
    let key = Arc::clone(&serdes.key);
    let value: Arc<dyn Serde<Response<VO>>> = Arc::new(ResponseSerde(Arc::clone(&serdes.foreign_value)));
    let topic = TopicName::Repartition { name: names.response_topic.clone(), partitions: None };
    let sink_topic = topic.clone();
    let sink_key = Arc::clone(&key);
    let sink_value = Arc::clone(&value);
    let processor = Arc::new(move |setup: &NodeSetup<'_>| {
        let topic = sink_topic.resolve(setup.application_id);
        let sink = Sink::new(topic, Arc::clone(&sink_key), Arc::clone(&sink_value));
        erased(sink.partitioner(Arc::new(|_: &K, response: &Response<VO>, _| response.partition)))
    });
    graph.add_node(
        names.response_sink.clone(),
        NodeRole::Sink { topic: Some(topic.clone()), processor },
        parents,
    );
    let serdes = SourceSerdes { key, value, extractor: None };
    graph.add_node(names.response_source.clone(), source_role(vec![topic], serdes), &[])
}

/// The names of a join's nodes, topics and stores, identical to those of Kafka Streams.
struct ForeignKeyJoinNames {
    subscription_topic: String,
    send: String,
    subscription_sink: String,
    subscription_source: String,
    subscription_store: String,
    receive: String,
    subscription_join: String,
    foreign_join: String,
    response_topic: String,
    response_sink: String,
    response_source: String,
    resolve: String,
    result: String,
    store: String,
}

impl ForeignKeyJoinNames {
    fn new<R>(graph: &mut TopologyGraph, name: Option<&str>, materialized: &Materialized<R>) -> Self {
        let mut next = |suffix: &str, prefix: &str| graph.suffix_or_generate(name, suffix, prefix);
        let join = |part: &str| format!("KTABLE-FK-JOIN-{part}");
        let subscription_topic =
            next("-subscription-registration", &join("SUBSCRIPTION-REGISTRATION-")) + "-topic";
        let send = next("-subscription-registration-processor", &join("SUBSCRIPTION-REGISTRATION-"));
        let subscription_sink = next("-subscription-registration-sink", "KTABLE-SINK-");
        let subscription_source = next("-subscription-registration-source", "KTABLE-SOURCE-");
        let subscription_store = next("-subscription-store", &join("SUBSCRIPTION-STATE-STORE-"));
        let receive = next("-subscription-receive", &join("SUBSCRIPTION-PROCESSOR-"));
        let subscription_join = next("-subscription-join-foreign", &join("SUBSCRIPTION-PROCESSOR-"));
        let foreign_join = next("-foreign-join-subscription", &join("SUBSCRIPTION-PROCESSOR-"));
        let response_topic = next("-subscription-response", &join("SUBSCRIPTION-RESPONSE-")) + "-topic";
        let response_sink = next("-subscription-response-sink", "KTABLE-SINK-");
        let response_source = next("-subscription-response-source", "KTABLE-SOURCE-");
        let resolve =
            next("-subscription-response-resolver", &join("SUBSCRIPTION-RESPONSE-RESOLVER-PROCESSOR-"));
        let result = next("-result", &join("OUTPUT-"));
        let store = materialized.name.clone().unwrap_or_else(|| graph.generate_store_name(&join("OUTPUT-")));
        Self {
            subscription_topic,
            send,
            subscription_sink,
            subscription_source,
            subscription_store,
            receive,
            subscription_join,
            foreign_join,
            response_topic,
            response_sink,
            response_source,
            resolve,
            result,
            store,
        }
    }
}
