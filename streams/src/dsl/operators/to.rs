//! `to` and `to_dynamic`: write a stream to topics.

use std::sync::Arc;

use bytes::Bytes;

use crate::dsl::options::Partitioner;
use crate::dsl::{KStream, Produced};
use crate::operator::ProcessError;
use crate::operator::{Operator, OperatorContext, OutgoingRecord, Placement, erased};
use crate::record::{Data, Record};
use crate::serde::{Presence, Serde, SinkScope, without_schema_headers};
use crate::topology::{NodeRole, NodeSetup, TopicName, TopologyError};

/// The buffer space reserved per record. It is generous, because untouched memory is free and reallocation is
/// not.
const EXPECTED_RECORD_BYTES: usize = 256;

impl<K: Data, V: Data> KStream<K, V> {
    /// Writes the records to `topic`, which must exist.
    ///
    /// Records are partitioned by the murmur2 hash of their key, as in the Java client; records without a key
    /// go to any partition. Windowed keys are partitioned by their inner key.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::{nullable, string}};
    /// let builder = StreamsBuilder::new();
    /// let words = builder.stream("words", Consumed::with(nullable(string()), string()));
    /// words.to("copy", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("words", nullable(string()), string()).pipe(None, "tide".to_owned(), 7)?;
    /// let copy = driver.output_topic("copy", nullable(string()), string()).read_records()?;
    /// assert_eq!((copy[0].key.as_deref(), copy[0].value.as_str(), copy[0].timestamp), (None, "tide", 7));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn to(&self, topic: &str, produced: Produced<K, V>) {
        let topic = TopicName::External(topic.to_owned());
        let sink_topic = topic.clone();
        self.add_sink(Some(topic), produced, move |setup| {
            Destination::Topic(sink_topic.resolve(setup.application_id).into())
        });
    }

    /// Writes each record to the topic that `chooser` returns, which must exist (Java:
    /// `to(TopicNameExtractor)`).
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::string};
    /// let builder = StreamsBuilder::new();
    /// let words = builder.stream("words", Consumed::with(string(), string()));
    /// words.to_dynamic(|language, _| format!("words-{language}"), Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("words", string(), string()).pipe("nl".to_owned(), "tij".to_owned(), 7)?;
    /// assert_eq!(driver.output_topic("words-nl", string(), string()).read_values()?, ["tij"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn to_dynamic<F>(&self, chooser: F, produced: Produced<K, V>)
    where
        F: Fn(&K, &V) -> String + Send + Sync + 'static,
    {
        let chooser: TopicChooser<K, V> = Arc::new(chooser);
        self.add_sink(None, produced, move |_| Destination::Chosen(Arc::clone(&chooser)));
    }

    /// Alias of [`to_dynamic`](Self::to_dynamic).
    #[doc(hidden)]
    pub fn to_chosen<F>(&self, chooser: F, produced: Produced<K, V>)
    where
        F: Fn(&K, &V) -> String + Send + Sync + 'static,
    {
        self.to_dynamic(chooser, produced);
    }

    fn add_sink<D>(&self, topic: Option<TopicName>, produced: Produced<K, V>, destination: D)
    where
        D: Fn(&NodeSetup<'_>) -> Destination<K, V> + Send + Sync + 'static,
    {
        let mut graph = self.graph.borrow_mut();
        let name = produced.name.as_deref().or(self.next_name.as_deref());
        let name = graph.name_or_generate(name, "KSTREAM-SINK-");
        let key = produced.key.or_else(|| self.key.clone()).ok_or("keys");
        let value = produced.value.or_else(|| self.value.clone()).ok_or("values");
        let (key, value) = match key.and_then(|key| Ok((key, value?))) {
            Ok(serdes) => serdes,
            Err(part) => return graph.report(TopologyError::NoSerde { node: name, part }),
        };
        let partitioner = produced.partitioner;
        let processor = Arc::new(move |setup: &NodeSetup<'_>| {
            erased(Sink {
                destination: destination(setup),
                key: Arc::clone(&key),
                value: Arc::clone(&value),
                partitioner: partitioner.clone(),
            })
        });
        graph.add_node(name, NodeRole::Sink { topic, processor }, &[self.node]);
    }
}

type TopicChooser<K, V> = Arc<dyn Fn(&K, &V) -> String + Send + Sync>;

enum Destination<K, V> {
    Internal(Arc<str>),
    Topic(Arc<str>),
    Chosen(TopicChooser<K, V>),
}

/// Serializes records for a topic.
pub(in crate::dsl) struct Sink<K, V> {
    destination: Destination<K, V>,
    key: Arc<dyn Serde<K>>,
    value: Arc<dyn Serde<V>>,
    partitioner: Option<Partitioner<K, V>>,
}

/// The topic of a record, and the byte ranges of its key and value in the run's buffer; `None` is null.
struct SerializedRanges {
    topic: Arc<str>,
    key: Option<(usize, usize)>,
    value: Option<(usize, usize)>,
}

impl<K: Data, V: Data> Sink<K, V> {
    /// Creates a sink for an internal topic, by its name on the cluster.
    pub(in crate::dsl) fn new(topic: String, key: Arc<dyn Serde<K>>, value: Arc<dyn Serde<V>>) -> Self {
        Self { destination: Destination::Internal(topic.into()), key, value, partitioner: None }
    }

    /// Sets a custom partitioner.
    pub(in crate::dsl) fn partitioner(self, partitioner: Partitioner<K, V>) -> Self {
        Self { partitioner: Some(partitioner), ..self }
    }

    fn topic_of(&self, record: &Record<K, V>) -> Arc<str> {
        match &self.destination {
            Destination::Internal(topic) | Destination::Topic(topic) => Arc::clone(topic),
            Destination::Chosen(chooser) => chooser(&record.key, &record.value).into(),
        }
    }

    /// Appends the record to the bytes of its run.
    fn serialize(
        &self,
        record: &Record<K, V>,
        bytes: &mut Vec<u8>,
    ) -> Result<SerializedRanges, ProcessError> {
        let topic = self.topic_of(record);
        let _scope = matches!(self.destination, Destination::Chosen(_)).then(|| SinkScope::enter(&topic));
        Ok(SerializedRanges {
            key: Self::append("key", &record.key, self.key.as_ref(), bytes)?,
            value: Self::append("value", &record.value, self.value.as_ref(), bytes)?,
            topic,
        })
    }

    fn append<T: 'static>(
        part: &'static str,
        value: &T,
        serde: &dyn Serde<T>,
        bytes: &mut Vec<u8>,
    ) -> Result<Option<(usize, usize)>, ProcessError> {
        let start = bytes.len();
        let presence =
            serde.serialize(value, bytes).map_err(|source| ProcessError::Serialize { part, source })?;
        Ok((presence == Presence::Present).then_some((start, bytes.len())))
    }

    fn placement(&self, key: Option<&Bytes>, record: &Record<K, V>) -> Placement {
        match (&self.partitioner, key) {
            (Some(partitioner), _) => {
                let partitioner = Arc::clone(partitioner);
                let key = record.key.clone();
                let value = record.value.clone();
                Placement::Chosen(Box::new(move |partitions| partitioner(&key, &value, partitions)))
            }
            (None, Some(key)) => Placement::ByKey(key.slice_ref(self.key.partitioning_part(key))),
            (None, None) => Placement::Any,
        }
    }
}

impl<K: Data, V: Data> Operator for Sink<K, V> {
    type InKey = K;
    type InValue = V;

    fn process(
        &mut self,
        run: Vec<Record<K, V>>,
        context: &mut OperatorContext<'_>,
    ) -> Result<(), ProcessError> {
        let _scope = match &self.destination {
            Destination::Topic(topic) => Some(SinkScope::enter(topic)),
            Destination::Internal(_) | Destination::Chosen(_) => None,
        };
        // One allocation for the whole run; each record holds slices of it.
        let mut bytes = Vec::with_capacity(run.len() * EXPECTED_RECORD_BYTES);
        let mut ranges = Vec::with_capacity(run.len());
        for record in &run {
            ranges.push(match self.serialize(record, &mut bytes) {
                Ok(ranges) => Some(ranges),
                Err(error) => {
                    context.skip(record.offset(), error)?;
                    None
                }
            });
        }
        let bytes = Bytes::from(bytes);
        let slice = |(start, end): (usize, usize)| bytes.slice(start..end);
        context.output.reserve(run.len());
        for (record, ranges) in run.into_iter().zip(ranges) {
            let Some(ranges) = ranges else { continue };
            let key = ranges.key.map(slice);
            context.output.push(OutgoingRecord {
                topic: ranges.topic,
                placement: self.placement(key.as_ref(), &record),
                key,
                value: ranges.value.map(slice),
                timestamp: record.timestamp,
                headers: without_schema_headers(record.headers, &*self.key, &*self.value),
            });
        }
        Ok(())
    }
}
