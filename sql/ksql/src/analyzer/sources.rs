//! Name resolution: finds the sources of a query, and the source of each column reference.

use std::collections::HashMap;
use std::sync::Arc;

use tidemill_sql_core::schema::{Schema, extended, is_window_bound};

use super::aliases::may_be_synthetic_key;
use crate::ast::{AliasedSource, Expression, ExpressionKind, Query, name_suggestion};
use crate::catalog::{Catalog, Source};
use crate::expressions::AnalysisError;

/// A source of a query.
#[derive(Debug, Clone)]
pub(super) struct NamedSource {
    pub(super) alias: Arc<str>,
    pub(super) source: Arc<Source>,
    /// The schema visible to the query, including pseudo columns.
    pub(super) schema: Schema,
}

/// The sources of a query.
#[derive(Debug, Clone)]
pub(super) struct Sources {
    pub(super) list: Vec<NamedSource>,
    /// Indexes into `list`, by the names of the columns that the sources have.
    having: HashMap<Arc<str>, Vec<usize>>,
    /// Whether the query has a `WINDOW` clause, and so may refer to window bounds.
    has_window: bool,
}

/// Returns the name of a source's column after a join.
pub(super) fn joined_name(alias: &str, column: &str) -> Arc<str> {
    format!("{alias}_{column}").into()
}

impl Sources {
    /// Finds all sources of a query.
    pub(super) fn new(query: &Query, catalog: &Catalog) -> Result<Self, AnalysisError> {
        let mut list: Vec<NamedSource> = Vec::new();
        for AliasedSource { name, alias, span } in query.sources() {
            let source = catalog.source(name);
            let source = source.ok_or_else(|| {
                AnalysisError::at(*span, format!("{name} does not exist.{}", catalog.suggestion(name)))
            })?;
            if list.iter().any(|known| known.source.name == *name) {
                let message = if list.len() > 1 {
                    format!(
                        "N-way joins do not support multiple occurrences of the same source. Source: '{name}'."
                    )
                } else {
                    format!("Can not join '{name}' to '{name}': self joins are not yet supported.")
                };
                return Err(AnalysisError::at(*span, message));
            }
            let schema = extended(&source.schema, source.topic.key.window.is_some());
            list.push(NamedSource { alias: Arc::clone(alias), source: Arc::clone(source), schema });
        }
        let mut having: HashMap<Arc<str>, Vec<usize>> = HashMap::new();
        for (index, known) in list.iter().enumerate() {
            for column in known.schema.value() {
                let having = having.entry(Arc::clone(&column.name)).or_default();
                if having.last() != Some(&index) {
                    having.push(index);
                }
            }
        }
        Ok(Self { list, having, has_window: query.window.is_some() })
    }

    pub(super) fn is_join(&self) -> bool {
        self.list.len() > 1
    }

    /// Returns the aliases of the sources that have a column.
    pub(super) fn with_column(&self, name: &str) -> Vec<&Arc<str>> {
        self.having.get(name).into_iter().flatten().map(|index| &self.list[*index].alias).collect()
    }

    pub(super) fn find(&self, alias: &str) -> Option<&NamedSource> {
        self.list.iter().find(|known| &*known.alias == alias)
    }

    /// Qualifies each column reference with its source. Unknown columns are left unchanged.
    pub(super) fn qualified(&self, expression: &Expression) -> Result<Expression, AnalysisError> {
        self.check_lambdas(expression, &[])?;
        expression.rewritten(&mut |part| {
            let ExpressionKind::Column { source: None, name } = &part.kind else { return Ok(None) };
            let source = match self.with_column(name)[..] {
                [] => return Ok(None),
                [source] => Some(Arc::clone(source)),
                ref several => {
                    let several: Vec<String> =
                        several.iter().map(|alias| format!("{alias}.{name}")).collect();
                    let message = format!("Column '{name}' is ambiguous. Could be {}.", several.join(" or "));
                    return Err(AnalysisError::at(part.span, message));
                }
            };
            let kind = ExpressionKind::Column { source, name: Arc::clone(name) };
            Ok(Some(Expression { kind, span: part.span }))
        })
    }

    fn check_lambdas(&self, expression: &Expression, outer: &[Arc<str>]) -> Result<(), AnalysisError> {
        let ExpressionKind::Lambda { parameters, body } = &expression.kind else {
            return expression.parts().into_iter().try_for_each(|part| self.check_lambdas(part, outer));
        };
        for parameter in parameters {
            if !self.with_column(parameter).is_empty() {
                let message = format!("Lambda function argument can't be a column name: {parameter}");
                return Err(AnalysisError::at(expression.span, message));
            }
            if outer.contains(parameter) {
                let message = "Reusing lambda arguments in nested lambda is not allowed";
                return Err(AnalysisError::at(expression.span, message));
            }
        }
        self.check_lambdas(body, &[outer, parameters].concat())
    }

    /// Rewrites qualified references to the column names of the plan, which have an alias prefix in a join.
    pub(super) fn plain(&self, expression: &Expression) -> Expression {
        let plain = |part: &Expression| -> Result<Option<Expression>, AnalysisError> {
            let ExpressionKind::Column { source: Some(source), name } = &part.kind else { return Ok(None) };
            let name = if self.is_join() { joined_name(source, name) } else { Arc::clone(name) };
            Ok(Some(Expression { kind: ExpressionKind::Column { source: None, name }, span: part.span }))
        };
        // The rewrite never fails.
        expression.rewritten(&mut { plain }).unwrap_or_else(|_| expression.clone())
    }

    /// Checks that all columns exist, and returns the aliases of their sources. `clause` names the clause in
    /// error messages.
    pub(super) fn check(
        &self,
        expression: &Expression,
        clause: &str,
    ) -> Result<Vec<Arc<str>>, AnalysisError> {
        let mut used = Vec::new();
        expression.visit(&mut |part| {
            let ExpressionKind::Column { source, name } = &part.kind else { return Ok(()) };
            let having = self.with_column(name);
            let found = match source {
                Some(source) => having.into_iter().find(|alias| *alias == source),
                None if is_window_bound(name) && having.len() > 1 => None,
                None => having.first().copied(),
            };
            if let Some(alias) = found {
                used.push(Arc::clone(alias));
                return Ok(());
            }
            if self.has_window && is_window_bound(name) {
                return Ok(());
            }
            if clause == "SELECT" && source.is_none() && self.is_join() && may_be_synthetic_key(name) {
                return Ok(());
            }
            Err(self.unresolved(part, source.as_ref(), name, clause))
        })?;
        used.sort();
        used.dedup();
        Ok(used)
    }

    /// Returns the error for an unknown column, with a suggestion.
    fn unresolved(
        &self,
        part: &Expression,
        source: Option<&Arc<str>>,
        name: &str,
        clause: &str,
    ) -> AnalysisError {
        let is_asked = |known: &&NamedSource| source.is_none_or(|source| *source == known.alias);
        let columns = self.list.iter().filter(is_asked).flat_map(|known| known.schema.value());
        let meant = name_suggestion(name, columns.map(|column| &*column.name));
        let rule = if clause == "PARTITION BY" {
            format!(
                " '{part}' must be a column in the source schema since PARTITION BY is applied on the input."
            )
        } else {
            String::new()
        };
        AnalysisError::at(part.span, format!("{clause} column '{part}' cannot be resolved.{rule}{meant}"))
    }
}
