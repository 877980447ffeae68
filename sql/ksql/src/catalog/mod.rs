//! The catalog of streams, tables, plain views and custom types. `source` describes a stream or table, and `shared_topic` compares two
//! of them that have one topic.

mod plain_view;
mod shared_topic;
mod source;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use plain_view::PlainView;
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
    plain_views: Arc<BTreeMap<Arc<str>, Arc<PlainView>>>,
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
        Self { sources: Arc::new(sources.collect()), ..self.clone() }
    }

    /// Returns a "did you mean" suffix for the error about an unknown stream or table.
    pub fn suggestion(&self, name: &str) -> String {
        if self.plain_view(name).is_some() {
            return format!(
                " {name} is a plain view, which has no topic; only batch queries and views can read it."
            );
        }
        name_suggestion(name, self.sources.keys().chain(self.plain_views.keys()).map(|known| &**known))
    }

    pub fn plain_view(&self, name: &str) -> Option<&Arc<PlainView>> {
        self.plain_views.get(name)
    }

    /// Returns all plain views, ordered by name.
    pub fn plain_views(&self) -> impl Iterator<Item = &Arc<PlainView>> {
        self.plain_views.values()
    }

    /// Returns the plain views among `names` and those that they read. Each follows the views that it reads.
    pub fn plain_views_behind<'a>(&'a self, names: impl IntoIterator<Item = &'a str>) -> Vec<Arc<PlainView>> {
        let mut ordered: Vec<Arc<PlainView>> = Vec::new();
        let mut pending: Vec<&Arc<PlainView>> =
            names.into_iter().filter_map(|name| self.plain_view(name)).collect();
        // The views have no cycles, because `CREATE OR REPLACE VIEW` rejects them.
        while let Some(&view) = pending.last() {
            let is_missing = |view: &&Arc<PlainView>| ordered.iter().all(|known| known.name != view.name);
            if let Some(read) = view.reads.iter().filter_map(|name| self.plain_view(name)).find(is_missing) {
                pending.push(read);
            } else if let Some(view) = pending.pop().filter(is_missing) {
                ordered.push(Arc::clone(view));
            }
        }
        ordered
    }

    /// Adds a plain view, replacing any with the same name.
    pub fn put_plain_view(&mut self, view: Arc<PlainView>) {
        Arc::make_mut(&mut self.plain_views).insert(Arc::clone(&view.name), view);
    }

    pub fn remove_plain_view(&mut self, name: &str) {
        Arc::make_mut(&mut self.plain_views).remove(name);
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
