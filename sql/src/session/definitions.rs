//! Executes `CREATE`, `ALTER` and `DROP` for streams and tables, and tracks the persistent queries that write
//! them.
//!
//! `partitions` checks that joins are co-partitioned, and `rebuilds` handles queries that cannot be replaced
//! in place.

mod partitions;
mod rebuilds;

use std::sync::Arc;

use tidemill_access::Identity;
use tidemill_sql_core::Dialect;

pub(super) use self::rebuilds::Rebuild;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_ksql::analyzer::{
    PersistentQuery, SinkTarget, altered, check_query_upgrade, check_source_upgrade, define,
    materialized_source, persistent_query,
};
use tidemill_sql_ksql::ast::ColumnDefinition;
use tidemill_sql_ksql::ast::{CreateSource, CreateSourceAs, Properties, Query, SourceKind, Span, Statement};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::{Problems, queryable_topology};
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::{ParsedStatement, added_types};

use super::{INSERT_ID_PREFIX, Session, SqlError, StartedQuery};

/// The latest definition of a stream or table.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Definition {
    /// The statement text.
    pub(crate) text: Arc<str>,
    /// Whether it was created by `CREATE .. AS SELECT`.
    pub(crate) is_of_query: bool,
    /// The declared `PARTITIONS`, or else the declared count of the query's first source.
    pub(super) partitions: Option<i32>,
    /// The sink topic according to the statement. A rebuild may have chosen a different one.
    pub(super) requested_topic: Option<Arc<str>>,
    /// The statement that declares the current columns, unless a query creates them.
    pub(crate) declaration: Option<Arc<CreateSource>>,
    /// The caller who submitted that declaration, if ACLs limit it.
    pub(crate) submitter: Option<Identity>,
}

impl Definition {
    pub(super) fn declared(create: &CreateSource, text: &Arc<str>, submitter: Option<Identity>) -> Self {
        Self {
            submitter,
            text: Arc::clone(text),
            is_of_query: false,
            partitions: partitions::declared(&create.properties),
            requested_topic: None,
            declaration: Some(Arc::new(CreateSource {
                or_replace: false,
                if_not_exists: false,
                ..create.clone()
            })),
        }
    }

    /// Returns a statement that creates the stream, table or view as it is now.
    pub(crate) fn statement(&self) -> String {
        self.declaration.as_ref().map_or_else(|| self.text.to_string(), ToString::to_string)
    }
}

fn word(kind: SourceKind) -> &'static str {
    if kind == SourceKind::Stream { "stream" } else { "table" }
}

impl Session {
    pub(super) fn create(&mut self, create: &CreateSource, text: &Arc<str>) -> Result<(), AnalysisError> {
        let source = define(create, &self.catalog, &self.defaults)?;
        if let Some(existing) = self.catalog.source(&source.name) {
            if create.if_not_exists {
                return Ok(());
            }
            check_source_upgrade(existing, &source)?;
        }
        if source.is_read_only && source.kind == SourceKind::Table {
            let query = materialized_source(&source, &self.defaults)?;
            self.start(&format!("CST_{}_{}", source.name, self.executed), query, text)?;
        }
        self.put(source, Definition::declared(create, text, self.details.submitter.clone()));
        Ok(())
    }

    pub(super) fn create_as(
        &mut self,
        create: &CreateSourceAs,
        text: &Arc<str>,
    ) -> Result<(), AnalysisError> {
        let name = &create.name;
        let properties: &Properties = &create.properties;
        let existing = self.catalog.source(name).cloned();
        if let Some(existing) = existing.as_ref().filter(|_| !create.or_replace) {
            if create.if_not_exists {
                return Ok(());
            }
            let message = format!(
                "Cannot add {} '{name}': A {} with the same name already exists",
                word(create.kind),
                word(existing.kind)
            );
            return Err(AnalysisError::at(create.span, message));
        }
        let target = SinkTarget { name, span: Span::default(), created: Some(create.kind), properties };
        let mut query = self.planned(&create.query, target)?;
        let first = || self.definitions.get(&create.query.from.name)?.partitions;
        let definition = Definition {
            text: Arc::clone(text),
            is_of_query: true,
            partitions: partitions::declared(properties).or_else(first),
            requested_topic: Some(Arc::clone(&query.sink.topic.name)),
            declaration: None,
            submitter: None,
        };
        let mut upgrade = Ok(());
        if let Some(existing) = &existing {
            if existing.is_read_only || existing.is_owned() {
                let kind = word(create.kind);
                return Err(AnalysisError::new(format!(
                    "Cannot add {kind} '{name}': CREATE OR REPLACE is not supported on source {kind}s."
                )));
            }
            // Keep the topic that an earlier rebuild chose.
            if self
                .definitions
                .get(name)
                .is_some_and(|known| known.requested_topic == definition.requested_topic)
            {
                query.sink.topic.name = Arc::clone(&existing.topic.name);
            }
            upgrade = check_source_upgrade(existing, &query.sink);
        }
        let id = match upgrade.and_then(|()| self.query_id_for(create, &query)) {
            Ok(Some(id)) => id,
            Ok(None) => return Ok(()),
            Err(refused) => return self.rebuild(create, query, definition, refused),
        };
        let sink = query.sink.clone();
        self.start(&id, query, text)?;
        self.put(sink, definition);
        Ok(())
    }

    /// Returns the id of a new query.
    fn new_id(&self, create: &CreateSourceAs) -> Arc<str> {
        let kind = if create.kind == SourceKind::Stream { "CSAS" } else { "CTAS" };
        format!("{kind}_{}_{}", create.name, self.executed).into()
    }

    /// Returns the id for a query: a new one, or that of the query it replaces in place. Returns `None` if an
    /// identical query is already running.
    fn query_id_for(
        &self,
        create: &CreateSourceAs,
        query: &PersistentQuery,
    ) -> Result<Option<Arc<str>>, AnalysisError> {
        let writers = self.writers(&create.name);
        match writers[..] {
            [] => Ok(Some(self.new_id(create))),
            [id] => {
                let replaced = &self.queries[id].query;
                if replaced.plan == query.plan && replaced.sink == query.sink {
                    return Ok(None);
                }
                check_query_upgrade(replaced, query)?;
                Ok(Some(Arc::clone(id)))
            }
            _ => {
                let writers: Vec<&str> = writers.iter().map(|id| &***id).collect();
                Err(AnalysisError::new(format!(
                    "REPLACE for sink `{}` is not supported because there are multiple queries writing into it: [{}]",
                    create.name,
                    writers.join(", ")
                )))
            }
        }
    }

    /// Plans a persistent query.
    pub(super) fn planned(
        &self,
        query: &Query,
        target: SinkTarget<'_>,
    ) -> Result<PersistentQuery, AnalysisError> {
        let planned =
            persistent_query(query, target, &self.catalog.in_dialect(Dialect::Ksqldb), &self.defaults)?;
        self.check_exact_types(&planned)?;
        self.check_not_rebuilding(&planned)?;
        self.check_not_replaced(&planned).map(|()| planned)
    }

    /// A query may not read or write a stream or table that is being rebuilt, because the cutover would leave it on an
    /// abandoned topic.
    pub(super) fn check_not_rebuilding(&self, planned: &PersistentQuery) -> Result<(), AnalysisError> {
        let is_used = |name: &Arc<str>| planned.sink.name == *name || planned.sources.contains(name);
        match self.rebuilds().find(|(_, started, _)| is_used(&started.query.sink.name)) {
            Some((id, started, _)) => Err(AnalysisError::new(format!(
                "{} is being rebuilt by {id}: wait for the rebuild to finish, or cancel it with TERMINATE {id};",
                started.query.sink.name
            ))),
            None => Ok(()),
        }
    }

    /// Registers a query. An existing query with this id is replaced, and the new one resumes from its
    /// offsets and state.
    pub(super) fn start(
        &mut self,
        id: &str,
        query: PersistentQuery,
        text: &Arc<str>,
    ) -> Result<(), AnalysisError> {
        queryable_topology(Problems::of(id), &query, id.starts_with("CST_"), None)
            .map_err(|error| AnalysisError::new(error.to_string()))?;
        self.register(id, query, text);
        Ok(())
    }

    /// As [`Self::start`], without checking that the query has a topology.
    pub(super) fn register(&mut self, id: &str, query: PersistentQuery, text: &Arc<str>) {
        let only_materializes = id.starts_with("CST_");
        let replaced = self.queries.get(id);
        let next_order = || self.queries.values().map(|other| other.order + 1).max().unwrap_or_default();
        let started = StartedQuery {
            order: replaced.map_or_else(next_order, |replaced| replaced.order),
            origin: Arc::clone(replaced.map_or(&self.origin, |replaced| &replaced.origin)),
            submitter: self.details.submitter.clone(),
            only_materializes,
            query: Arc::new(query),
            text: Arc::clone(text),
            properties: Arc::clone(&self.properties),
            is_paused: replaced.is_some_and(|replaced| replaced.is_paused),
            rebuild: None,
            replacement: None,
            is_successor: false,
        };
        Arc::make_mut(&mut self.queries).insert(id.into(), started);
    }

    pub(super) fn put(&mut self, source: Source, definition: Definition) {
        Arc::make_mut(&mut self.definitions).insert(Arc::clone(&source.name), definition);
        self.catalog.put(source);
    }

    /// Checks that the joins of an executed statement are co-partitioned. `count` returns the partition count
    /// of an existing topic; unknown counts are not compared. `text` is the script that contains the
    /// statement.
    ///
    /// # Errors
    /// [`SqlError`] naming the first two sources whose counts differ.
    pub(crate) fn check_partitions(
        &self,
        executed: &ParsedStatement,
        text: &str,
        count: &dyn Fn(&str) -> Option<i32>,
    ) -> Result<(), SqlError> {
        let (Statement::CreateSourceAs(CreateSourceAs { query, .. }) | Statement::InsertInto { query, .. }) =
            &executed.statement
        else {
            return Ok(());
        };
        let is_meant = |started: &&StartedQuery| Arc::ptr_eq(&started.text, &executed.text);
        let Some(started) = self.queries.values().find(is_meant) else { return Ok(()) };
        let of_source = |source: &Source| {
            count(&source.topic.name).or_else(|| self.definitions.get(&source.name)?.partitions)
        };
        partitions::check(&started.query.plan, &of_source)
            .map_err(|error| SqlError::in_text(&error.or_at(query.from.span), text, &executed.text))
    }

    /// Returns the source that an `ALTER` statement names, if the statement may add columns to it.
    pub(super) fn alterable_source(
        &self,
        kind: SourceKind,
        name: &Arc<str>,
        span: Span,
    ) -> Result<Arc<Source>, AnalysisError> {
        let existing = self.catalog.source(name);
        let existing = existing.ok_or_else(|| {
            let meant = self.catalog.suggestion(name);
            AnalysisError::at(span, format!("Source {name} does not exist.{meant}"))
        })?;
        let own = word(existing.kind);
        let asked = word(kind);
        if existing.is_read_only {
            return Err(AnalysisError::new(format!(
                "Cannot alter {asked} '{name}': ALTER operations are not supported on source {asked}s."
            )));
        }
        if own != asked {
            return Err(AnalysisError::new(format!(
                "Incompatible data source type is {}, but statement was ALTER {}",
                own.to_uppercase(),
                asked.to_uppercase()
            )));
        }
        let definition = self.definitions.get(name);
        if definition.is_some_and(|definition| definition.is_of_query) {
            let message = "ALTER command is not supported for CREATE ... AS statements.";
            return Err(AnalysisError::new(message));
        }
        Ok(Arc::clone(existing))
    }

    /// Adds columns to a source that [`Self::alterable_source`] has returned.
    pub(super) fn add_columns(
        &mut self,
        existing: &Source,
        columns: &[(Arc<str>, SqlType, Span)],
        text: &Arc<str>,
    ) -> Result<(), AnalysisError> {
        let name = &existing.name;
        let mut columns = columns.to_vec();
        if existing.is_owned() {
            let kinds = added_types(text, &|name| self.catalog.kind(name).cloned());
            for ((_, kind, _), exact) in
                columns.iter_mut().zip(kinds.map_err(|error| AnalysisError::new(error.message))?)
            {
                *kind = exact;
            }
        }
        let altered = altered(existing, &columns)?;
        let definition = self.definitions.get(name).cloned();
        let mut definition =
            definition.ok_or_else(|| AnalysisError::new(format!("{name} has no definition")))?;
        definition.text = Arc::clone(text);
        if let Some(declaration) = &mut definition.declaration {
            let added = columns.iter().cloned().map(|(name, kind, span)| ColumnDefinition {
                name,
                kind,
                constraint: None,
                span,
            });
            Arc::make_mut(declaration).columns.extend(added);
        }
        self.put(altered, definition);
        Ok(())
    }

    pub(super) fn drop_source(
        &mut self,
        kind: SourceKind,
        name: &Arc<str>,
        span: Span,
        if_exists: bool,
    ) -> Result<(), AnalysisError> {
        let (title, other) =
            if kind == SourceKind::Stream { ("Stream", "TABLE") } else { ("Table", "STREAM") };
        match self.catalog.source(name) {
            None if if_exists => return Ok(()),
            None => {
                let meant = self.catalog.suggestion(name);
                return Err(AnalysisError::at(span, format!("{title} {name} does not exist.{meant}")));
            }
            Some(source) if source.kind != kind => {
                let message = format!(
                    "Incompatible data source type is {other}, but statement was DROP {}",
                    title.to_uppercase()
                );
                return Err(AnalysisError::new(message));
            }
            Some(_) => {}
        }
        let readers = self.readers(name);
        let writers = self.writers(name);
        // The query that created the source is terminated with it.
        let writers = writers.into_iter().map(|id| &**id).filter(|id| id.starts_with(INSERT_ID_PREFIX));
        let writers: Vec<&str> = writers.collect();
        if !readers.is_empty() || !writers.is_empty() {
            return Err(AnalysisError::new(format!(
                "Cannot drop {name}.\nThe following queries read from this source: [{}].\nThe following queries write into this source: \
                 [{}].\nYou need to terminate them before dropping {name}. To drop what depends on it too, add CASCADE.",
                readers.join(", "),
                writers.join(", ")
            )));
        }
        self.check_no_view_reads(name)?;
        Arc::make_mut(&mut self.queries).retain(|_, started| started.query.sink.name != *name);
        self.catalog.remove(name);
        Arc::make_mut(&mut self.definitions).remove(name);
        Ok(())
    }

    /// Returns the ids of the queries that read a stream or table.
    pub(super) fn readers(&self, name: &Arc<str>) -> Vec<&str> {
        let reads =
            |started: &StartedQuery| !started.only_materializes && started.query.sources.contains(name);
        self.queries.iter().filter(|(_, started)| reads(started)).map(|(id, _)| &**id).collect()
    }

    /// Returns the ids of the queries that write a stream or table.
    pub(super) fn writers(&self, name: &Arc<str>) -> Vec<&Arc<str>> {
        let writes = |started: &StartedQuery| !started.only_materializes && started.query.sink.name == *name;
        self.queries.iter().filter(|(_, started)| writes(started)).map(|(id, _)| id).collect()
    }

    /// Describes the effect on running queries, their state and their offsets if a statement changes an
    /// existing stream or table.
    pub(crate) fn consequence(&self, statement: &Statement) -> Option<String> {
        match statement {
            Statement::CreateSourceAs(CreateSourceAs { name, or_replace: true, .. }) => {
                let writers = self.writers(name);
                let id = writers.first()?;
                Some(format!(
                    "{id} is replaced in place: it resumes from its committed offsets and keeps its state. \
                     Existing output is not rewritten, so new columns are null in earlier records."
                ))
            }
            Statement::CreatePlainView(create) => self.plain_view_consequence(&create.name),
            Statement::RenamePlainView { name, .. } => self.rename_consequence(name),
            Statement::CreateSource(CreateSource { name, or_replace: true, .. })
            | Statement::AlterSource { name, .. } => {
                let readers = self.readers(name);
                (!readers.is_empty()).then(|| {
                    format!(
                        "Queries that read {name} keep the columns that it had when they were started: [{}]. \
                         Use CREATE OR REPLACE to give them the new columns.",
                        readers.join(", ")
                    )
                })
            }
            _ => None,
        }
    }

    /// Returns the latest definition of a stream or table.
    pub(crate) fn definition(&self, name: &str) -> Option<&Definition> {
        self.definitions.get(name)
    }
}

#[cfg(test)]
mod tests;
