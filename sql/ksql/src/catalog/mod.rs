//! The catalog of streams, tables and custom types. `source` describes a stream or table, and `shared_topic` compares two
//! of them that have one topic.

mod shared_topic;
mod source;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use shared_topic::SharedTopic;
pub use source::{KeyFormat, Source, Topic, WindowType};
pub(crate) use source::{TimestampColumn, ValueFormat, WindowInfo};

use tidemill_sql_core::Dialect;
use tidemill_sql_core::schema::SqlType;

use crate::ast::name_suggestion;

/// The streams, tables and types that statements can refer to. Clones share the sources until one of them
/// changes.
#[derive(Debug, Clone, Default)]
pub struct Catalog {
    sources: Arc<BTreeMap<Arc<str>, Arc<Source>>>,
    types: BTreeMap<Arc<str>, SqlType>,
}

impl Catalog {
    /// Finds a stream or table.
    pub fn source(&self, name: &str) -> Option<&Arc<Source>> {
        self.sources.get(name)
    }

    /// Returns the catalog that the persistent queries and views of a dialect read.
    pub fn in_dialect(&self, dialect: Dialect) -> Self {
        if dialect == Dialect::Postgres || !self.sources().any(|source| source.has_exact_types()) {
            return self.clone();
        }
        let sources = self.sources.iter().map(|(name, source)| (Arc::clone(name), source.in_ksqldb()));
        Self { sources: Arc::new(sources.collect()), types: self.types.clone() }
    }

    /// Returns a "did you mean" suffix for the error about an unknown stream or table.
    pub fn suggestion(&self, name: &str) -> String {
        name_suggestion(name, self.sources.keys().map(|known| &**known))
    }

    /// Returns all streams and tables, ordered by name.
    pub fn sources(&self) -> impl Iterator<Item = &Arc<Source>> {
        self.sources.values()
    }

    /// Adds a stream or table, replacing any with the same name.
    pub fn put(&mut self, source: Source) {
        Arc::make_mut(&mut self.sources).insert(Arc::clone(&source.name), Arc::new(source));
    }

    /// Removes a stream or table.
    pub fn remove(&mut self, name: &str) -> Option<Arc<Source>> {
        Arc::make_mut(&mut self.sources).remove(name)
    }

    /// Finds a custom type.
    pub fn kind(&self, name: &str) -> Option<&SqlType> {
        self.types.get(name)
    }

    /// Returns all custom types.
    pub fn types(&self) -> impl Iterator<Item = (&Arc<str>, &SqlType)> {
        self.types.iter()
    }

    /// Registers a custom type.
    pub fn put_type(&mut self, name: Arc<str>, kind: SqlType) {
        self.types.insert(name, kind);
    }

    /// Removes a custom type.
    pub fn remove_type(&mut self, name: &str) -> Option<SqlType> {
        self.types.remove(name)
    }
}
