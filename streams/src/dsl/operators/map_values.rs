//! `map_values`: transforms each value, preserving keys and partitioning.

use crate::dsl::KStream;
use crate::record::{Data, Record};

impl<K: Data, V: Data> KStream<K, V> {
    /// Replaces each value with the result of `mapper`.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::{i64, string}};
    /// let builder = StreamsBuilder::new();
    /// let words = builder.stream("words", Consumed::with(string(), string()));
    /// words.map_values(|word| word.len() as i64).to("lengths", Produced::with(string(), i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("words", string(), string()).pipe("a".to_owned(), "tide".to_owned(), 0)?;
    /// assert_eq!(driver.output_topic("lengths", string(), i64()).read_values()?, [4]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn map_values<V2, F>(&self, mapper: F) -> KStream<K, V2>
    where
        V2: Data,
        F: Fn(V) -> V2 + Send + Sync + 'static,
    {
        self.map_values_with_key(move |_, value| mapper(value))
    }

    /// Replaces each value with the result of `mapper`, which also receives the read-only key.
    pub fn map_values_with_key<V2, F>(&self, mapper: F) -> KStream<K, V2>
    where
        V2: Data,
        F: Fn(&K, V) -> V2 + Send + Sync + 'static,
    {
        let node = self.add_stateless("KSTREAM-MAPVALUES-", move |run| {
            let map = |record: Record<K, V>| {
                let (key, value, timestamp, origin) = record.into_parts();
                let value = mapper(&key, value);
                Record::caused_by(origin, key, value, timestamp)
            };
            run.into_iter().map(map).collect()
        });
        self.with_node(node, None)
    }
}
