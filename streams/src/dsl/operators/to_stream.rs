//! `to_stream`: the updates of a table as a stream.

use std::rc::Rc;
use std::sync::Arc;

use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::stateless_role;
use crate::dsl::{KStream, KTable};
use crate::record::{Change, Data, Record};
use crate::serde::{Serde, nullable};

impl<K: Data, V: Data> KTable<K, V> {
    /// Returns the stream of this table's updates, in which `None` is a tombstone.
    ///
    /// [`Emission`](crate::Emission) determines whether updates of the same key are coalesced.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Grouped, Materialized, Produced, StreamsBuilder, serde::string};
    /// let builder = StreamsBuilder::new();
    /// let words = builder.stream("words", Consumed::with(string(), string()));
    /// let counts = words.group_by_key(Grouped::inherited()).count(Materialized::default());
    /// counts.to_stream().filter(|_, count| count.is_some_and(|count| count > 1)).to("seen-twice", Produced::inherited());
    /// assert!(builder.build()?.describe().contains("KTABLE-TOSTREAM-0000000003"));
    /// # Ok::<(), tidemill_streams::TopologyError>(())
    /// ```
    pub fn to_stream(&self) -> KStream<K, Option<V>> {
        let mut graph = self.graph.borrow_mut();
        let name = graph.name_or_generate(self.next_name.as_deref(), "KTABLE-TOSTREAM-");
        let role = stateless_role(|run: Vec<Record<K, Change<V>>>| {
            let update = |record: Record<K, Change<V>>| {
                let (key, change, timestamp, origin) = record.into_parts();
                Record::caused_by(origin, key, change.new, timestamp)
            };
            run.into_iter().map(update).collect()
        });
        let node = graph.add_node(name, role, &[self.node]);
        drop(graph);
        let value =
            self.value.clone().map(|value| -> Arc<dyn Serde<Option<V>>> { Arc::new(nullable(value)) });
        let serdes = KnownSerdes { key: self.key.clone(), value };
        KStream::new(Rc::clone(&self.graph), node, serdes, Rc::clone(&self.sources))
    }
}
