//! Checks of the queries that read exact types as ksqlDB's types, and warnings about the dialect of a query.

use std::collections::BTreeSet;

use tidemill_sql_core::formats::debezium::unquoted_name;
use tidemill_sql_ksql::analyzer::PersistentQuery;
use tidemill_sql_ksql::ast::Statement;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::token_texts;
use tidemill_sql_standard::differing_constructs;
use tidemill_sql_views::View;

use super::{Session, StartedQuery};

const ADVICE: &str = "a materialized view in the postgres dialect keeps all digits";

/// Returns whether a query reads its sources with their declared types.
pub(super) fn is_postgres_view(query: &PersistentQuery) -> bool {
    View::of(&query.plan).is_some_and(|view| !view.plan.settings.dialect.is_ksqldb())
}

fn differences_notice(query: &str) -> Option<String> {
    let constructs = Vec::from_iter(differing_constructs(query)).join(", ");
    (!constructs.is_empty()).then(|| {
        format!(
            "The view has the ksqldb dialect, in which these can differ from Postgres: {constructs}. For Postgres's \
             results, create it after SET 'tidemill.dialect' = 'postgres'."
        )
    })
}

/// Returns the warning about the columns of a table or view whose names Postgres has in upper case.
pub(crate) fn folding_notice<'a>(names: impl Iterator<Item = &'a str>) -> Option<String> {
    let names = Vec::from_iter(BTreeSet::from_iter(names)).join(", ");
    (!names.is_empty()).then(|| {
        format!(
            "The names of these columns do not keep their upper case: {names}. They are in lower case in SELECT *, in \
             JSON and in change events. A query that selects a column by its quoted name gets that name."
        )
    })
}

impl Session {
    /// Rejects a query that would merge the rows of a source, or write rounded values to exact columns.
    pub(super) fn check_exact_types(&self, query: &PersistentQuery) -> Result<(), AnalysisError> {
        let sources = query.sources.iter().filter_map(|name| self.catalog.source(name));
        for source in sources.filter(|_| !is_postgres_view(query)) {
            if source.schema.key().any(|key| key.kind.is_rounded_in_ksqldb()) {
                let message = format!(
                    "ksqlDB's types would round the key of {}, and merge its rows; {ADVICE}",
                    source.name
                );
                return Err(AnalysisError::new(message));
            }
        }
        let sink = self.catalog.source(&query.sink.name).filter(|sink| !sink.is_view());
        match sink
            .and_then(|sink| sink.schema.columns.iter().find(|column| column.kind.is_rounded_in_ksqldb()))
        {
            Some(column) => Err(AnalysisError::new(format!(
                "ksqlDB's types would round the values of {}.{}; {ADVICE}",
                query.sink.name, column.name
            ))),
            None => Ok(()),
        }
    }

    /// Returns the warning about the query that a statement has started, if its dialect has changed, loses digits or differs from
    /// Postgres.
    pub(crate) fn dialect_warning(&self, statement: &Statement, before: &Self) -> Option<String> {
        let name = match statement {
            Statement::CreateView(create) => &create.name,
            Statement::CreateSourceAs(create) => &create.name,
            Statement::InsertInto { target, .. } => target,
            _ => return None,
        };
        let (_, started) = self.newest_query(name)?;
        let changed = (before.plan_of(name).is_some() && before.settings_of(name) != self.settings_of(name))
            .then(|| {
                format!(
                    "{name} now has this session's dialect and time zone, which differ from its earlier ones."
                )
            });
        let rounded = self.rounded_columns(started);
        let rounded =
            (!rounded.is_empty()).then(|| format!("ksqlDB's types round {}; {ADVICE}.", rounded.join(", ")));
        let differing = match statement {
            Statement::CreateView(create) if !is_postgres_view(&started.query) => {
                differences_notice(&create.query)
            }
            Statement::CreateView(create) => {
                let columns = &self.catalog.source(name)?.schema.columns;
                let quoted =
                    token_texts(&create.query).into_iter().filter_map(|(_, token)| unquoted_name(token));
                folding_notice(quoted.filter(|name| columns.iter().any(|column| *column.name == **name)))
            }
            _ => None,
        };
        let is_continuous = matches!(statement, Statement::CreateSourceAs(create) if create.query.emit.is_none() && create.properties.is_empty());
        let continuous = (is_continuous && !self.query_settings().dialect.is_ksqldb()).then(|| {
            format!("{name} is no copy, but follows its sources. For a copy, use CREATE TABLE with columns, and INSERT .. SELECT.")
        });
        [changed, continuous, rounded, differing]
            .into_iter()
            .flatten()
            .reduce(|one, other| format!("{one} {other}"))
    }

    fn rounded_columns(&self, started: &StartedQuery) -> Vec<String> {
        let sources = started.query.sources.iter().filter_map(|name| self.catalog.source(name));
        let mut names = Vec::new();
        for source in sources.filter(|_| !is_postgres_view(&started.query)) {
            let rounded = source.schema.value().filter(|column| column.kind.is_rounded_in_ksqldb());
            let read = rounded.filter(|column| started.reads_column(&source.name, &column.name));
            names.extend(read.map(|column| format!("{}.{}", source.name, column.name)));
        }
        names
    }
}
