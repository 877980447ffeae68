//! `merge`: combines two streams into one.

use std::rc::Rc;

use crate::dsl::KStream;
use crate::dsl::kstream::KnownSerdes;
use crate::dsl::roles::forwarding_role;
use crate::record::Data;

impl<K: Data, V: Data> KStream<K, V> {
    /// Merges both streams, preserving the order within each.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::string};
    /// let builder = StreamsBuilder::new();
    /// let north = builder.stream("north", Consumed::with(string(), string()));
    /// let south = builder.stream("south", Consumed::with(string(), string()));
    /// north.merge(&south).to("all", Produced::with(string(), string()));
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("south", string(), string()).pipe("a".to_owned(), "ebb".to_owned(), 0)?;
    /// driver.input_topic("north", string(), string()).pipe("a".to_owned(), "flow".to_owned(), 0)?;
    /// assert_eq!(driver.output_topic("all", string(), string()).read_values()?, ["ebb", "flow"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn merge(&self, other: &Self) -> Self {
        let mut graph = self.graph.borrow_mut();
        let name = graph.name_or_generate(self.next_name.as_deref(), "KSTREAM-MERGE-");
        let node = graph.add_node(name, forwarding_role::<K, V>(), &[self.node, other.node]);
        drop(graph);
        let sources = Rc::new(self.sources.union(&other.sources).copied().collect());
        // The streams may have different serdes.
        let merged = Self::new(Rc::clone(&self.graph), node, KnownSerdes::none(), sources);
        Self { key_changed: self.key_changed || other.key_changed, ..merged }
    }
}
