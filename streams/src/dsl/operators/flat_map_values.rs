//! `flat_map_values`: maps each value to zero or more values, preserving keys and partitioning.

use crate::dsl::KStream;
use crate::record::{Data, Record};

impl<K: Data, V: Data> KStream<K, V> {
    /// Replaces each record with one record per value that `mapper` returns, in order.
    ///
    /// `mapper` may return an `Option`: `flat_map_values(|line| line.parse().ok())` keeps the lines that
    /// parse.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::string};
    /// let builder = StreamsBuilder::new();
    /// let lines = builder.stream("lines", Consumed::with(string(), string()));
    /// lines
    ///     .flat_map_values(|line| line.split(' ').map(str::to_owned).collect::<Vec<_>>())
    ///     .to("words", Produced::with(string(), string()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("lines", string(), string()).pipe("a".to_owned(), "time and tide".to_owned(), 0)?;
    /// assert_eq!(driver.output_topic("words", string(), string()).read_values()?, ["time", "and", "tide"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn flat_map_values<V2, I, F>(&self, mapper: F) -> KStream<K, V2>
    where
        V2: Data,
        I: IntoIterator<Item = V2>,
        F: Fn(V) -> I + Send + Sync + 'static,
    {
        let node = self.add_stateless("KSTREAM-FLATMAPVALUES-", move |run: Vec<Record<K, V>>| {
            let mut mapped = Vec::with_capacity(run.len());
            for record in run {
                let (key, value, timestamp, origin) = record.into_parts();
                let values = mapper(value).into_iter();
                mapped.extend(
                    values.map(|value| Record::caused_by(origin.clone(), key.clone(), value, timestamp)),
                );
            }
            mapped
        });
        self.with_node(node, None)
    }
}
