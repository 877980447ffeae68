//! `map` and `flat_map`: transform both the key and the value of each record.

use crate::dsl::KStream;
use crate::record::{Data, Record};

impl<K: Data, V: Data> KStream<K, V> {
    /// Replaces the key and value of each record with the result of `mapper`.
    ///
    /// This marks the stream for repartitioning by a later grouping or join.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::{i64, string}};
    /// let builder = StreamsBuilder::new();
    /// let ages = builder.stream("ages", Consumed::with(string(), i64()));
    /// ages.map(|name, age| (age, name)).to("names", Produced::with(i64(), string()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("ages", string(), i64()).pipe("Ada".to_owned(), 36, 0)?;
    /// assert_eq!(driver.output_topic("names", i64(), string()).read_key_values()?, [(36, "Ada".to_owned())]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn map<K2, V2, F>(&self, mapper: F) -> KStream<K2, V2>
    where
        K2: Data,
        V2: Data,
        F: Fn(K, V) -> (K2, V2) + Send + Sync + 'static,
    {
        let node = self.add_stateless("KSTREAM-MAP-", move |run| {
            let map = |record: Record<K, V>| {
                let (key, value, timestamp, origin) = record.into_parts();
                let (key, value) = mapper(key, value);
                Record::caused_by(origin, key, value, timestamp)
            };
            run.into_iter().map(map).collect()
        });
        self.with_new_keys(node, None)
    }

    /// Replaces each record with one record per key-value pair that `mapper` returns, in order.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::{i64, string}};
    /// let builder = StreamsBuilder::new();
    /// let lines = builder.stream("lines", Consumed::with(i64(), string()));
    /// lines
    ///     .flat_map(|number, line| line.split(' ').map(|word| (word.to_owned(), number)).collect::<Vec<_>>())
    ///     .to("words", Produced::with(string(), i64()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("lines", i64(), string()).pipe(7, "tide mill".to_owned(), 0)?;
    /// let words = driver.output_topic("words", string(), i64()).read_key_values()?;
    /// assert_eq!(words, [("tide".to_owned(), 7), ("mill".to_owned(), 7)]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn flat_map<K2, V2, I, F>(&self, mapper: F) -> KStream<K2, V2>
    where
        K2: Data,
        V2: Data,
        I: IntoIterator<Item = (K2, V2)>,
        F: Fn(K, V) -> I + Send + Sync + 'static,
    {
        let node = self.add_stateless("KSTREAM-FLATMAP-", move |run: Vec<Record<K, V>>| {
            let mut mapped = Vec::with_capacity(run.len());
            for record in run {
                let (key, value, timestamp, origin) = record.into_parts();
                let pairs = mapper(key, value).into_iter();
                mapped.extend(
                    pairs.map(|(key, value)| Record::caused_by(origin.clone(), key, value, timestamp)),
                );
            }
            mapped
        });
        self.with_new_keys(node, None)
    }
}
