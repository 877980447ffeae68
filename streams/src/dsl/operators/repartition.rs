//! `repartition`: explicitly repartitions a stream through an internal topic.

use std::rc::Rc;

use crate::dsl::kstream::KnownSerdes;
use crate::dsl::repartition::Repartition;
use crate::dsl::{KStream, Repartitioned};
use crate::record::Data;

impl<K: Data, V: Data> KStream<K, V> {
    /// Repartitions the stream by key through an internal topic, optionally with a given partition count.
    /// Downstream operators run in separate tasks.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, Repartitioned, StreamsBuilder, serde::string};
    /// let builder = StreamsBuilder::new();
    /// builder
    ///     .stream("words", Consumed::with(string(), string()))
    ///     .repartition(Repartitioned::inherited().named("wide").partitions(12))
    ///     .to("copy", Produced::inherited());
    /// assert!(builder.build()?.describe().contains("Sink: wide-repartition-sink (topic: wide-repartition)"));
    /// # Ok::<(), tidemill_streams::TopologyError>(())
    /// ```
    pub fn repartition(&self, repartitioned: Repartitioned<K, V>) -> Self {
        let mut graph = self.graph.borrow_mut();
        let prefix = repartitioned.name.unwrap_or_else(|| graph.generate_name("KSTREAM-REPARTITION-"));
        let key = repartitioned.key.or_else(|| self.key.clone());
        let value = repartitioned.value.or_else(|| self.value.clone());
        let partitions = repartitioned.partitions;
        let topic = Repartition { prefix, key: key.clone(), value: value.clone(), partitions };
        let source = topic.add_own(&mut graph, self.node, None, false);
        drop(graph);
        Self::of_source(Rc::clone(&self.graph), source, KnownSerdes { key, value })
    }
}
