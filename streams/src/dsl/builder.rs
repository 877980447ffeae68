//! [`StreamsBuilder`], the entry point of the DSL: defines sources, tables and stores, and builds the
//! topology.

use std::any::TypeId;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use super::global_ktable::{GlobalKTable, add_global_store, add_global_table};
use super::kstream::{KStream, KnownSerdes};
use super::ktable::KTable;
use super::operators::{TableInput, add_table_source};
use super::options::{Consumed, DecoderTypes, Materialized};
use super::processor::Processor;
use super::roles::{named_or_matching_role, source_role};
use super::source_changelog::source_changelog;
use super::state_store::StoreBuilder;
use crate::operator::SourceSerdes;
use crate::record::{Data, Record};
use crate::serde::nullable;
use crate::state::StoreSerdes;
use crate::topology::{Optimization, TopicName, TopicPattern, Topology, TopologyError, TopologyGraph};

/// The graph that the streams and tables of one builder add to.
pub(super) type GraphHandle = Rc<RefCell<TopologyGraph>>;

/// Collects streams and tables into a [`Topology`].
///
/// ```
/// use tidemill_streams::serde::string;
/// use tidemill_streams::{Consumed, Produced, StreamsBuilder};
///
/// let builder = StreamsBuilder::new();
/// builder
///     .stream("words", Consumed::with(string(), string()))
///     .map_values(|word| word.to_uppercase())
///     .to("loud-words", Produced::with(string(), string()));
/// let topology = builder.build()?;
/// assert!(topology.describe().contains("Sink: KSTREAM-SINK-0000000002 (topic: loud-words)"));
/// # Ok::<(), tidemill_streams::TopologyError>(())
/// ```
#[derive(Default)]
pub struct StreamsBuilder {
    pub(crate) graph: GraphHandle,
    /// How the source node of each stream decodes its records.
    decoder_types: RefCell<BTreeMap<usize, DecoderTypes>>,
}

impl StreamsBuilder {
    /// Creates an empty builder.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty builder with all optimizations, which remove redundant internal topics and stores
    /// (Kafka Streams: `topology.optimization=all`).
    ///
    /// Optimizing changes the internal topics, so reset an existing application first.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, StreamsBuilder, TopologyError, serde::string};
    /// fn sinks(builder: StreamsBuilder) -> Result<usize, TopologyError> {
    ///     let words = builder.stream("words", Consumed::with(string(), string()));
    ///     let initials = words.select_key(|_, word| word.chars().take(1).collect::<String>()).key_serde(string());
    ///     initials.group_by_key(Grouped::inherited()).count(Materialized::named("words"));
    ///     initials.group_by_key(Grouped::inherited()).reduce(|_, word| word.clone(), Materialized::named("last"));
    ///     Ok(builder.build()?.describe().matches("Sink:").count())
    /// }
    ///
    /// assert_eq!((sinks(StreamsBuilder::new())?, sinks(StreamsBuilder::optimized())?), (2, 1));
    /// # Ok::<(), TopologyError>(())
    /// ```
    #[must_use]
    pub fn optimized() -> Self {
        Self::optimized_by(Optimization::ALL)
    }

    /// Creates an empty builder with the selected optimizations; see [`optimized`](Self::optimized).
    #[must_use]
    pub fn optimized_by(optimization: Optimization) -> Self {
        let builder = Self::default();
        builder.graph.borrow_mut().optimize(optimization);
        builder
    }

    /// Reads `topic` as a stream of independent records.
    ///
    /// Records whose key or value is null are dropped and counted unless their serde is
    /// [`nullable`](crate::serde::nullable). A topic may be read several times, if the types are the same.
    /// All of its streams then use the serdes and the timestamp extractor of the first call. A later call logs a
    /// warning if its own have other Rust types; their settings are not compared.
    pub fn stream<K: Data, V: Data>(&self, topic: &str, consumed: Consumed<K, V>) -> KStream<K, V> {
        self.stream_of(&[topic], consumed)
    }

    /// Reads several topics as one stream. Records of different topics are interleaved by timestamp.
    pub fn stream_of<K: Data, V: Data>(&self, topics: &[&str], consumed: Consumed<K, V>) -> KStream<K, V> {
        let topics = topics.iter().map(|topic| TopicName::External((*topic).to_owned())).collect();
        self.add_stream(topics, None, consumed)
    }

    /// Reads all topics whose whole name matches a regular expression as one stream, including topics created
    /// later.
    ///
    /// The application checks for new and deleted topics every `metadata.max.age.ms`, five minutes by
    /// default. Its internal topics never match, and the pattern must not match a topic of another source. If
    /// the stream feeds a store or repartition topic, at least one topic must match at startup, and later
    /// topics must not have more partitions.
    ///
    /// The syntax is that of the crate [`regex`](https://docs.rs/regex/latest/regex/#syntax), which has no look-around and no
    /// back-references.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::string};
    /// let builder = StreamsBuilder::new();
    /// let visits = builder.stream_pattern("visits-.*", Consumed::with(string(), string()));
    /// visits.to("all-visits", Produced::with(string(), string()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// for place in ["pier", "quay"] {
    ///     let visits = driver.input_topic(&format!("visits-{place}"), string(), string());
    ///     visits.pipe("ann".to_owned(), place.to_owned(), 0)?;
    /// }
    /// assert_eq!(driver.output_topic("all-visits", string(), string()).read_values()?, ["pier", "quay"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn stream_pattern<K: Data, V: Data>(&self, pattern: &str, consumed: Consumed<K, V>) -> KStream<K, V> {
        let pattern = TopicPattern::new(pattern);
        let pattern = pattern.map_err(|error| self.graph.borrow_mut().report(error)).ok();
        self.add_stream(Vec::new(), pattern, consumed)
    }

    /// Adds a source for these topics or this pattern, or reuses an identical one.
    fn add_stream<K: Data, V: Data>(
        &self,
        topics: Vec<TopicName>,
        pattern: Option<TopicPattern>,
        consumed: Consumed<K, V>,
    ) -> KStream<K, V> {
        let mut graph = self.graph.borrow_mut();
        let name = graph.name_or_generate(consumed.name.as_deref(), "KSTREAM-SOURCE-");
        let serdes =
            KnownSerdes { key: Some(Arc::clone(&consumed.key)), value: Some(Arc::clone(&consumed.value)) };
        let existing = graph.find_source(&topics, pattern.as_ref(), TypeId::of::<(K, V)>());
        let decoder_types = consumed.decoder_types;
        // The source of a table has no entry, because its serdes are wrapped to accept tombstones.
        if existing.is_some_and(|node| self.decoder_types.borrow().get(&node) != Some(&decoder_types)) {
            tracing::warn!(
                source = %name,
                ?topics,
                "another stream or table already reads these topics, so the serdes and the timestamp extractor of this one are \
                 ignored; read the topics once, and derive both from the result"
            );
        }
        let node = existing.unwrap_or_else(|| {
            let Consumed { key, value, extractor, .. } = consumed;
            let role = named_or_matching_role(topics, pattern, SourceSerdes { key, value, extractor });
            let node = graph.add_node(name, role, &[]);
            self.decoder_types.borrow_mut().insert(node, decoder_types);
            node
        });
        drop(graph);
        KStream::of_source(Rc::clone(&self.graph), node, serdes)
    }

    /// Reads `topic` as a table: each record replaces the value of its key, and a tombstone deletes the key.
    ///
    /// The table is materialized only if `materialized` names a store, or if an operator needs its values.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Materialized, StreamsBuilder, TopologyTestDriver, serde::{i64, nullable, string}};
    /// let builder = StreamsBuilder::new();
    /// builder.table("levels", Consumed::with(string(), i64()), Materialized::named("levels"));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let input = driver.input_topic("levels", string(), nullable(i64()));
    /// input.pipe("pier".to_owned(), Some(4), 0)?;
    /// input.pipe("quay".to_owned(), Some(7), 0)?;
    /// input.pipe("pier".to_owned(), None, 1)?;
    /// let levels = driver.key_value_store::<String, i64>("levels")?.all(10)?;
    /// assert_eq!(levels.iter().map(|level| level.value).collect::<Vec<_>>(), [7]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn table<K: Data, V: Data>(
        &self,
        topic: &str,
        consumed: Consumed<K, V>,
        materialized: Materialized<V>,
    ) -> KTable<K, V> {
        let mut graph = self.graph.borrow_mut();
        let store_name = match &materialized.name {
            Some(name) => name.clone(),
            None => graph.generate_store_name(&format!("{topic}-")),
        };
        let source_name = graph.suffix_or_generate(consumed.name.as_deref(), "-source", "KSTREAM-SOURCE-");
        let table_name = graph.name_or_generate(consumed.name.as_deref(), "KTABLE-SOURCE-");
        let key = Arc::clone(&consumed.key);
        let value = Arc::clone(&consumed.value);
        let topics = vec![TopicName::External(topic.to_owned())];
        let source_serdes = table_serdes(consumed);
        let materialized = if graph.optimization().reuse_source_topics {
            let stored = materialized.value.clone().unwrap_or_else(|| Arc::clone(&value));
            let stored = StoreSerdes { key: Arc::clone(&key), value: stored };
            let changelog = source_changelog(topic, source_serdes.clone(), stored);
            Materialized { source: Some(changelog), ..materialized }
        } else {
            materialized
        };
        let source = graph.add_node(source_name, source_role(topics, source_serdes), &[]);
        drop(graph);
        let sources = Rc::new(BTreeSet::from([source]));
        let serdes = KnownSerdes { key: Some(key), value: Some(value) };
        let input = TableInput { node: source, sources, serdes };
        add_table_source(&self.graph, input, table_name, store_name, materialized)
    }

    /// Reads `topic` into a global table, which is fully replicated in every instance and can be joined by
    /// any key.
    ///
    /// See [`KStream::join_global`](crate::KStream::join_global).
    pub fn global_table<K: Data, V: Data>(
        &self,
        topic: &str,
        consumed: Consumed<K, V>,
        materialized: Materialized<V>,
    ) -> GlobalKTable<K, V> {
        add_global_table(&self.graph, topic, consumed, materialized)
    }

    /// Adds a global store, which is fully replicated in every instance and updated from `topic` by a custom
    /// processor.
    ///
    /// `supplier` creates one processor per partition, and only these processors write the store. It must be
    /// a key-value store and has no changelog: the topic is reprocessed at every start. Other processors can
    /// read it if they connect to it.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, ProcessError, Processor, ProcessorContext, Produced, Record, StoreBuilder};
    /// # use tidemill_streams::{StreamsBuilder, TopologyTestDriver, serde::{i64, string}};
    /// /// Keeps the highest level of each place.
    /// struct Highest;
    ///
    /// impl Processor<String, i64, (), ()> for Highest {
    ///     fn process(
    ///         &mut self,
    ///         record: Record<String, i64>,
    ///         context: &mut ProcessorContext<'_, '_, (), ()>,
    ///     ) -> Result<(), ProcessError> {
    ///         let highest = context.key_value_store::<String, i64>("highest")?;
    ///         let level = highest.get(&record.key)?.map_or(record.value, |level| level.max(record.value));
    ///         Ok(highest.put(&record.key, level, record.timestamp)?)
    ///     }
    /// }
    ///
    /// /// Looks up the highest level of a place.
    /// struct Answer;
    ///
    /// impl Processor<String, String, String, i64> for Answer {
    ///     fn process(
    ///         &mut self,
    ///         question: Record<String, String>,
    ///         context: &mut ProcessorContext<'_, '_, String, i64>,
    ///     ) -> Result<(), ProcessError> {
    ///         let level = context.key_value_store::<String, i64>("highest")?.get(&question.value)?;
    ///         context.forward(question.with_value(level.unwrap_or(-1)));
    ///         Ok(())
    ///     }
    /// }
    ///
    /// let builder = StreamsBuilder::new();
    /// let highest = StoreBuilder::key_value("highest", string(), i64());
    /// builder.add_global_store(highest, "levels", Consumed::with(string(), i64()), || Highest);
    /// let questions = builder.stream("questions", Consumed::with(string(), string()));
    /// questions.process(|| Answer, &["highest"]).to("answers", Produced::with(string(), i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// let levels = driver.input_topic("levels", string(), i64());
    /// let questions = driver.input_topic("questions", string(), string());
    /// for level in [4, 9, 2] {
    ///     levels.pipe("pier".to_owned(), level, 0)?;
    ///     questions.pipe("ann".to_owned(), "pier".to_owned(), 0)?;
    /// }
    /// assert_eq!(driver.output_topic("answers", string(), i64()).read_values()?, [4, 9, 9]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn add_global_store<K, V, K2, V2, P, S>(
        &self,
        store: StoreBuilder<K2, V2>,
        topic: &str,
        consumed: Consumed<K, V>,
        supplier: S,
    ) where
        K: Data,
        V: Data,
        K2: Data,
        V2: Data,
        P: Processor<K, V, (), ()>,
        S: Fn() -> P + Send + Sync + 'static,
    {
        add_global_store(&self.graph, store, topic, consumed, supplier);
    }

    /// Adds a store that processors connect to by name; see [`KStream::process`](crate::KStream::process).
    pub fn add_state_store<K: Data, V: Data>(&self, store: StoreBuilder<K, V>) {
        self.graph.borrow_mut().add_store(store.build());
    }

    /// Keeps the entries of all stores that were added so far in the store `host`, so that they share its changelog. Each key
    /// follows the `key_prefix` of its store's name. No other key may start with that prefix.
    ///
    /// # Panics
    /// If there is no such store, or any store is not a key-value store.
    #[doc(hidden)]
    pub fn embed_stores(&self, host: &str, key_prefix: impl Fn(&str) -> Vec<u8>) {
        let mut graph = self.graph.borrow_mut();
        let host = graph.find_store(host).expect("the caller has added the store");
        graph.embed_stores(host, key_prefix);
    }

    /// Builds the topology.
    ///
    /// # Errors
    /// The first [`TopologyError`] that occurred while the topology was defined.
    pub fn build(&self) -> Result<Topology, TopologyError> {
        self.graph.borrow().build()
    }
}

/// Makes the value serde nullable, so that the source accepts tombstones.
fn table_serdes<K: Data, V: Data>(consumed: Consumed<K, V>) -> SourceSerdes<K, Option<V>> {
    let Consumed { key, value, extractor, .. } = consumed;
    let extractor = extractor.map(|extractor| -> crate::operator::TimestampExtractor<K, Option<V>> {
        Arc::new(move |record: &Record<K, Option<V>>, partition_time| match &record.value {
            Some(value) => extractor(&record.clone().with_value(value.clone()), partition_time),
            // A tombstone has no value to extract a timestamp from.
            None => record.timestamp,
        })
    });
    SourceSerdes { key, value: Arc::new(nullable(value)), extractor }
}
