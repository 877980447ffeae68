//! The API of sources that capture tables.
//!
//! The last record of each key in the topic of a captured table must be the row's current value. The worker keeps
//! its part of that invariant: it creates such topics compacted, and reports those that lose records.

/// A source task whose topics hold tables. Topics have the names that the task gives its records, before transforms.
pub trait TableSource: Send {
    /// Returns whether the records of a topic are the changes of one table.
    fn is_table_topic(&self, topic: &str) -> bool;

    /// Returns whether a table that has a key can also produce a record without one, such as a truncate event.
    fn has_keyless_events(&self) -> bool;
}

/// The topic of a captured table.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TableTopic {
    /// The topic name.
    pub name: String,
    /// Whether every record has a key, so that the topic can be compacted.
    pub has_keys: bool,
}

impl TableTopic {
    /// Describes a topic.
    #[must_use]
    pub fn new(name: String, has_keys: bool) -> Self {
        Self { name, has_keys }
    }
}
