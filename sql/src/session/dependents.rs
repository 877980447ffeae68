//! Finds the queries that depend on a stream, table or view, and how a change of it affects them.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_sql_core::schema::quoted;
use tidemill_sql_ksql::analyzer::PersistentQuery;
use tidemill_sql_ksql::ast::{SourceKind, Span, Statement};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::ParsedStatement;
use tidemill_sql_views::View;

use super::{INSERT_ID_PREFIX, Session, Stage, StartedQuery};

impl StartedQuery {
    /// Returns whether the result depends on a column of a source.
    pub(crate) fn reads_column(&self, source: &str, column: &str) -> bool {
        View::of(&self.query.plan).is_none_or(|view| {
            view.plan.scans().any(|(name, scan)| {
                **name == *source && scan.columns.iter().any(|read| *read.name == *column)
            })
        })
    }

    /// Returns why the query cannot read the records of `current`, as a clause.
    pub(crate) fn difference_from(&self, current: &Arc<Source>) -> Option<String> {
        let has_exact_types = self.only_materializes || super::dialects::is_postgres_view(&self.query);
        let current = &if has_exact_types { Arc::clone(current) } else { current.in_ksqldb() };
        let name = &current.name;
        let known = self.query.plan.sources().into_iter().find(|known| known.name == *name)?;
        let mut missing = known.schema.value().filter(|column| current.schema.find(&column.name).is_none());
        if let Some(column) = missing.find(|column| self.reads_column(name, &column.name)) {
            return Some(format!("{name} no longer has the column {}", column.name));
        }
        if !known.has_key_of(current) {
            return Some(format!("the key of {name} has changed"));
        }
        known.retyped_column(current).map(|column| format!("the type of {name}.{} has changed", column.name))
    }
}

impl Session {
    /// Returns why a query no longer fits the captured tables and the views that it reads.
    pub(crate) fn outdated_source(&self, started: &StartedQuery) -> Option<String> {
        if let Some(view) = self.changed_plain_view(started) {
            return Some(format!("the definition of view {view} has changed"));
        }
        let current = started.query.sources.iter().filter(|name| self.replacement_of(name).is_none());
        let current = current.filter_map(|name| self.catalog.source(name));
        current
            .filter(|source| source.is_view() || source.has_change_events())
            .find_map(|source| started.difference_from(source))
    }

    /// Describes each query that cannot follow the newest definition of a view or table.
    pub(crate) fn stranded_readers(&self, name: &Arc<str>) -> Vec<String> {
        let catalog = self.future_catalog();
        let Some(current) = catalog.source(name) else { return Vec::new() };
        let stranded = |id: &str| {
            let started = &self.queries[id];
            let reader = &started.query.sink.name;
            let cause = started.difference_from(current)?;
            if !started.query.sink.is_view() {
                return Some(format!("query {id} cannot follow, because {cause}"));
            }
            let is_newest = self.newest_query(reader).is_some_and(|(newest, _)| **newest == *id);
            let error = self
                .view_statement(reader)
                .and_then(|(create, _)| self.plan_again(&create))
                .err()
                .filter(|_| is_newest)?;
            Some(format!(
                "view {reader} cannot follow, because {cause}: {}",
                error.message.trim_end_matches('.')
            ))
        };
        self.readers(name).into_iter().filter_map(stranded).collect()
    }

    /// Returns some sources, and all that the queries which write them read, directly or not.
    pub(super) fn upstream_of<'a>(&'a self, mut pending: Vec<&'a Arc<str>>) -> BTreeSet<&'a Arc<str>> {
        let mut visited = BTreeSet::new();
        while let Some(source) = pending.pop() {
            if visited.insert(source) {
                pending
                    .extend(self.writers(source).into_iter().flat_map(|id| &self.queries[id].query.sources));
            }
        }
        visited
    }

    pub(super) fn check_no_cycle(&self, query: &PersistentQuery) -> Result<(), AnalysisError> {
        let name = &query.sink.name;
        if self.upstream_of(query.sources.iter().collect()).contains(name) {
            return Err(AnalysisError::new(format!(
                "{name} cannot read itself, directly or through another view"
            )));
        }
        Ok(())
    }

    /// Returns the statements that `DROP .. CASCADE` executes before its own, in order; none for another statement.
    pub(crate) fn cascade(&self, parsed: &ParsedStatement) -> Vec<ParsedStatement> {
        let name = match &parsed.statement {
            Statement::DropSource { name, cascades: true, .. } if self.catalog.source(name).is_some() => name,
            Statement::DropPlainView { name, cascades: true, .. }
                if self.catalog.plain_view(name).is_some() =>
            {
                name
            }
            _ => return Vec::new(),
        };
        let mut statements = Vec::new();
        self.collect_dependents(
            name,
            parsed.subject,
            &mut BTreeSet::from([Arc::clone(name)]),
            &mut statements,
        );
        statements
    }

    /// Adds the statements that remove the dependents of `name`. `visited` has the names and query ids so far.
    fn collect_dependents(
        &self,
        name: &Arc<str>,
        span: Span,
        visited: &mut BTreeSet<Arc<str>>,
        statements: &mut Vec<ParsedStatement>,
    ) {
        for (id, started) in self.queries.iter().filter(|(_, started)| !started.only_materializes) {
            let sink = &started.query.sink;
            let is_insert = id.starts_with(INSERT_ID_PREFIX);
            let is_reader = started.query.sources.contains(name) || started.reads_plain_view(name);
            if !(is_reader || is_insert && sink.name == *name) {
                continue;
            }
            let is_serving =
                !is_insert && started.rebuild.is_none() && started.stage() != Some(Stage::Building);
            if is_serving && visited.insert(Arc::clone(&sink.name)) {
                self.collect_dependents(&sink.name, span, visited, statements);
                statements.push(drop_statement(sink, span));
            } else if !is_serving
                && (is_insert || !visited.contains(&sink.name))
                && visited.insert(Arc::clone(id))
            {
                let text = format!("TERMINATE {};", quoted(id)).into();
                statements.push(ParsedStatement {
                    statement: Statement::Terminate(Some(Arc::clone(id))),
                    text,
                    subject: span,
                });
            }
        }
        for view in self.catalog.plain_views().filter(|view| view.reads.contains(name)) {
            if visited.insert(Arc::clone(&view.name)) {
                self.collect_dependents(&view.name, span, visited, statements);
                statements.push(ParsedStatement {
                    statement: Statement::DropPlainView {
                        name: Arc::clone(&view.name),
                        if_exists: false,
                        cascades: false,
                    },
                    text: format!("DROP VIEW {};", quoted(&view.name)).into(),
                    subject: span,
                });
            }
        }
    }

    pub(super) fn drop_with_dependents(&mut self, parsed: &ParsedStatement) -> Result<(), AnalysisError> {
        if let Statement::DropSource { name, span, is_view, .. } = &parsed.statement {
            let advice = match self.catalog.source(name).map(|source| source.is_view()) {
                Some(false) if *is_view => Some("is not a materialized view; use DROP STREAM or DROP TABLE"),
                Some(true) if !is_view => Some("is a materialized view; use DROP MATERIALIZED VIEW"),
                _ => self.catalog.plain_view(name).map(|_| "is a plain view; use DROP VIEW"),
            };
            if let Some(advice) = advice {
                return Err(AnalysisError::at(*span, format!("{name} {advice}")));
            }
        }
        let mut changed = self.clone();
        for dependent in self.cascade(parsed) {
            changed.statement(&dependent)?;
        }
        match &parsed.statement {
            Statement::DropSource { kind, name, span, if_exists, .. } => {
                changed.drop_source(*kind, name, *span, *if_exists)?
            }
            Statement::DropPlainView { name, if_exists, .. } => changed.drop_plain_view(name, *if_exists)?,
            _ => {}
        }
        *self = changed;
        Ok(())
    }
}

fn drop_statement(source: &Source, span: Span) -> ParsedStatement {
    let is_view = source.is_view();
    let kind = match source.kind {
        _ if is_view => "MATERIALIZED VIEW",
        SourceKind::Table => "TABLE",
        SourceKind::Stream => "STREAM",
    };
    let name = Arc::clone(&source.name);
    ParsedStatement {
        text: format!("DROP {kind} {};", quoted(&name)).into(),
        statement: Statement::DropSource {
            is_view,
            kind: source.kind,
            name,
            span,
            if_exists: false,
            deletes_topic: is_view,
            cascades: false,
        },
        subject: span,
    }
}
