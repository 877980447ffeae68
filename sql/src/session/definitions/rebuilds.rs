//! Rebuilds a stream or table whose query cannot be replaced in place. The new query runs alongside the old
//! one and takes over once it has caught up.
//!
//! ```text
//! CREATE TABLE t AS ..             CTAS_T_1 writes T                         t is backed by T
//! CREATE OR REPLACE TABLE t AS ..  CTAS_T_5 writes T_5, CTAS_T_1 continues   t is backed by T
//! cutover                          CTAS_T_1 is terminated                    t is backed by T_5
//! ```

use std::sync::Arc;

use tidemill_sql_core::schema::quoted;
use tidemill_sql_ksql::analyzer::{PersistentQuery, REBUILD};
use tidemill_sql_ksql::ast::{CreateSourceAs, Properties, Statement};
use tidemill_sql_ksql::expressions::AnalysisError;

use super::{Definition, Session, StartedQuery, word};

/// A rebuild that has not been cut over yet.
#[derive(Debug, Clone)]
pub(crate) struct Rebuild {
    /// The old query, which runs until the cutover.
    pub(crate) replaced: Arc<str>,
    /// The `WITH (..)` properties for creating the new topic.
    pub(crate) properties: Properties,
    /// The definition of the stream or table after the cutover.
    definition: Definition,
}

impl Session {
    /// Starts a query that recomputes a stream or table from the earliest offsets of its inputs, into a new
    /// topic.
    ///
    /// # Errors
    /// `refused`, the reason why the query cannot be replaced in place, if rebuilds are disabled or
    /// impossible. A separate error if other queries read the stream or table.
    pub(super) fn rebuild(
        &mut self,
        create: &CreateSourceAs,
        mut query: PersistentQuery,
        definition: Definition,
        refused: AnalysisError,
    ) -> Result<(), AnalysisError> {
        let name = &create.name;
        let replaced = match self.writers(name)[..] {
            [id] if !query.sources.contains(name) => Arc::clone(id),
            _ => return Err(refused),
        };
        if !self.defaults.rebuilds {
            let message = format!(
                "{}\nTo rebuild it alongside the running query, run SET '{REBUILD}' = 'true'; before this statement.",
                refused.message
            );
            return Err(AnalysisError { message, ..refused });
        }
        let readers = self.readers(name);
        if !readers.is_empty() {
            let kind = word(create.kind).to_uppercase();
            let new = quoted(&format!("{name}_NEW"));
            return Err(AnalysisError::new(format!(
                "Cannot rebuild {name}.\nThe following queries read from this source, and would keep reading \
                 its old topic: [{}].\nMove them to a new source first:\n1. Run SET 'auto.offset.reset' = \
                 'earliest'; CREATE {kind} {new} AS SELECT ..; with the new definition of {name}.\n2. Once \
                 DESCRIBE {new} EXTENDED; shows that it has caught up, use CREATE OR REPLACE to make these \
                 queries read from {new}. Terminate and restart any INSERT INTO query.\n3. Repeat this statement.",
                readers.join(", ")
            )));
        }
        let names_topic = create.properties.iter().any(|(key, _)| key.eq_ignore_ascii_case("KAFKA_TOPIC"));
        let existing = self.catalog.source(name).map(|existing| &existing.topic.name);
        if !names_topic || existing == Some(&query.sink.topic.name) {
            query.sink.topic.name = self.new_topic(definition.requested_topic.as_deref().unwrap_or(name));
        }
        let id = self.new_id(create);
        let is_paused = self.queries[&replaced].is_paused;
        self.start(&id, query, &definition.text)?;
        if let Some(started) = Arc::make_mut(&mut self.queries).get_mut(&id) {
            let properties = Arc::make_mut(&mut started.properties);
            // This also removes consumer-specific overrides.
            properties.retain(|key, _| !key.ends_with("auto.offset.reset"));
            properties.insert("ksql.streams.auto.offset.reset".to_owned(), "earliest".to_owned());
            // As with an in-place replacement, the new query is paused if the old one is.
            started.is_paused = is_paused;
            started.rebuild = Some(Rebuild { replaced, properties: create.properties.clone(), definition });
        }
        Ok(())
    }

    /// Returns the sink topic of a rebuild: the requested name with the statement number appended, made
    /// unique among all streams and tables.
    fn new_topic(&self, asked: &str) -> Arc<str> {
        let mut topic = format!("{asked}_{}", self.executed);
        while self.catalog.sources().any(|source| *source.topic.name == *topic) {
            topic.push('_');
        }
        topic.into()
    }

    /// Cuts over to the result of the rebuild query `id`, and terminates the old query. Does nothing if the
    /// cutover has already happened, or the rebuild is paused or terminated.
    pub(crate) fn cut_over(&mut self, id: &str) {
        let queries = Arc::make_mut(&mut self.queries);
        let Some(started) = queries.get_mut(id).filter(|started| !started.is_paused) else { return };
        let Some(rebuild) = started.rebuild.take() else { return };
        let sink = started.query.sink.clone();
        queries.remove(&rebuild.replaced);
        self.put(sink, rebuild.definition);
    }

    /// Returns the pending rebuilds and their queries.
    pub(crate) fn rebuilds(&self) -> impl Iterator<Item = (&Arc<str>, &StartedQuery, &Rebuild)> {
        self.queries.iter().filter_map(|(id, started)| Some((id, started, started.rebuild.as_ref()?)))
    }

    /// Describes the effect of an executed statement that started a rebuild. Returns `None` for other
    /// statements.
    pub(crate) fn rebuild_consequence(&self, statement: &Statement) -> Option<String> {
        let Statement::CreateSourceAs(CreateSourceAs { name, .. }) = statement else { return None };
        let (_, _, Rebuild { replaced, .. }) =
            self.rebuilds().find(|(_, started, _)| started.query.sink.name == *name)?;
        let topic = &self.catalog.source(name)?.topic.name;
        Some(format!(
            "{name} is rebuilt: a new query with its own state and offsets reads its inputs from the earliest \
             retained records and writes to a new topic. {replaced} keeps running until the new query has \
             caught up. Then {name} cuts over atomically, and {replaced} is terminated and its state and \
             offsets are deleted. Topic {topic} is kept but receives no more records."
        ))
    }
}
