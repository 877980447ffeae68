//! `peek`, `for_each` and `print`: run a side effect for each record.

use crate::dsl::KStream;
use crate::record::{Data, Record};

impl<K: Data, V: Data> KStream<K, V> {
    /// Calls `action` for each record and forwards it unchanged.
    ///
    /// ```
    /// # use tidemill_streams::{Consumed, Produced, StreamsBuilder, TopologyTestDriver, serde::string};
    /// let (sender, seen) = std::sync::mpsc::channel();
    /// let builder = StreamsBuilder::new();
    /// let words = builder.stream("words", Consumed::with(string(), string()));
    /// words.peek(move |_, word| drop(sender.send(word.clone()))).to("copy", Produced::inherited());
    ///
    /// let driver = TopologyTestDriver::new(&builder.build()?)?;
    /// driver.input_topic("words", string(), string()).pipe("a".to_owned(), "tide".to_owned(), 0)?;
    /// assert_eq!(seen.recv()?, "tide");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn peek<F>(&self, action: F) -> Self
    where
        F: Fn(&K, &V) + Send + Sync + 'static,
    {
        let node = self.add_stateless("KSTREAM-PEEK-", move |run: Vec<Record<K, V>>| {
            run.iter().for_each(|record| action(&record.key, &record.value));
            run
        });
        self.with_node(node, self.value.clone())
    }

    /// Calls `action` for each record. This is a terminal operation.
    pub fn for_each<F>(&self, action: F)
    where
        F: Fn(K, V) + Send + Sync + 'static,
    {
        self.end("KSTREAM-FOREACH-", action);
    }

    /// Writes each record to standard output, as `[label]: key, value`.
    pub fn print(&self, label: &str)
    where
        K: std::fmt::Debug,
        V: std::fmt::Debug,
    {
        let label = label.to_owned();
        self.end("KSTREAM-PRINTER-", move |key, value| println!("[{label}]: {key:?}, {value:?}"));
    }

    fn end<F>(&self, prefix: &str, action: F)
    where
        F: Fn(K, V) + Send + Sync + 'static,
    {
        self.add_stateless(prefix, move |run: Vec<Record<K, V>>| {
            run.into_iter().for_each(|record| action(record.key, record.value));
            Vec::<Record<K, V>>::new()
        });
    }
}
