//! Validates and plans `GROUP BY`.
//!
//! ```text
//! rows -> project keys and arguments -> aggregate into KSQL_AGG_VARIABLE_0.. -> HAVING -> SELECT
//! ```

use std::sync::Arc;

use tidemill_sql_core::schema::{
    Column, ROWTIME, Schema, SqlType, WINDOW_END, WINDOW_START, is_window_bound,
};

use super::aliases::Aliases;
use super::projection::{ProjectedColumn, column, joined_with_and, select, type_of};
use super::rekey::{fitting_format, is_other_key};
use super::sources::Sources;
use crate::aggregates;
use crate::ast::{Emit, Expression, ExpressionKind, Query, SourceKind, WindowKind};
use crate::catalog::{KeyFormat, WindowInfo, WindowType};
use crate::expressions::{AggregateType, AnalysisError, aggregate_type, unknown_function};
use crate::functions;
use crate::plan::{Aggregation, Node, Step};

/// The `GROUP BY`, `SELECT` and `HAVING` expressions of a query, resolved against its sources.
pub(super) struct Grouping {
    group_by: Vec<Expression>,
    selected: Vec<ProjectedColumn>,
    having: Option<Expression>,
    /// Whether the query is persistent, in which case the key columns are not copied into the value.
    is_stored: bool,
}

/// Returns whether an expression calls an aggregate function.
pub fn has_aggregate(expression: &Expression) -> bool {
    expression.visit(&mut |part| if is_aggregate(part) { Err(()) } else { Ok(()) }).is_err()
}

fn is_aggregate(expression: &Expression) -> bool {
    matches!(&expression.kind, ExpressionKind::Call { function, .. } if aggregates::find(function).is_some())
}

/// The columns and aggregate calls that the clauses refer to.
struct AggregationInputs {
    /// The column that `COUNT(*)` counts, because it is never null.
    rowtime: Arc<str>,
    columns: Vec<Expression>,
    functions: Vec<Expression>,
}

impl AggregationInputs {
    /// Creates an empty set. After a join, `ROWTIME` is prefixed with a source alias.
    fn new(schema: &Schema) -> Self {
        let times = schema.value().find(|column| column.name.ends_with(ROWTIME));
        let rowtime = times.map_or_else(|| ROWTIME.into(), |column| Arc::clone(&column.name));
        Self { rowtime, columns: Vec::new(), functions: Vec::new() }
    }

    /// Records the columns and aggregate calls of an expression, and returns it with each call replaced by
    /// its result column.
    fn of(&mut self, expression: &Expression) -> Result<Expression, AnalysisError> {
        expression.rewritten(&mut |part| {
            match &part.kind {
                ExpressionKind::Column { name, .. } if !is_window_bound(name) => self.need(part),
                ExpressionKind::Call { function, arguments } if is_aggregate(part) => {
                    let argument = arguments.iter().find(|argument| has_aggregate(argument));
                    if let Some(Expression { kind: ExpressionKind::Call { function: inner, .. }, .. }) =
                        argument
                    {
                        let message = format!("Aggregate functions can not be nested: {function}({inner}())");
                        return Err(AnalysisError::at(part.span, message));
                    }
                    let rowtime = || column(&self.rowtime);
                    let arguments = if arguments.is_empty() { vec![rowtime()] } else { arguments.clone() };
                    let name = format!("KSQL_AGG_VARIABLE_{}", self.functions.len());
                    let kind = ExpressionKind::Call { function: Arc::clone(function), arguments };
                    self.functions.push(Expression { kind, span: part.span });
                    return Ok(Some(column(&name.into())));
                }
                _ => {}
            }
            Ok(None)
        })
    }

    /// Replaces the internal result column names in an error message with the original calls.
    fn as_written(&self, error: AnalysisError) -> AnalysisError {
        let mut message = error.message;
        for (index, call) in self.functions.iter().enumerate().rev() {
            message = message.replace(&format!("KSQL_AGG_VARIABLE_{index}"), &call.to_string());
        }
        AnalysisError { message, ..error }
    }

    fn need(&mut self, column: &Expression) {
        if !self.columns.contains(column) {
            self.columns.push(column.clone());
        }
    }
}

impl Grouping {
    /// Resolves and validates the clauses of a query with `GROUP BY`.
    pub(super) fn new(
        query: &Query,
        sources: &Sources,
        selected: Vec<ProjectedColumn>,
        is_stored: bool,
    ) -> Result<Self, AnalysisError> {
        let plain = |expression: &Expression| Ok(sources.plain(&sources.qualified(expression)?));
        let group_by = query.group_by.iter().map(plain).collect::<Result<Vec<_>, AnalysisError>>()?;
        let having = query.having.as_ref().map(plain).transpose()?;
        let grouping = Self { group_by, selected, having, is_stored };
        grouping.check(query)?;
        Ok(grouping)
    }

    fn check(&self, query: &Query) -> Result<(), AnalysisError> {
        for group in &self.group_by {
            group.visit(&mut |part| match &part.kind {
                ExpressionKind::Call { function, .. } if is_aggregate(part) => Err(AnalysisError::at(
                    part.span,
                    format!(
                        "GROUP BY does not support aggregate functions: {function} is an aggregate function."
                    ),
                )),
                _ => Ok(()),
            })?;
        }
        if query.window.is_some() {
            self.check_bounds()?;
        }
        let clauses = self.selected.iter().map(|selected| &selected.expression).chain(&self.having);
        if !clauses.clone().any(has_aggregate) {
            let message = "GROUP BY requires aggregate functions in either the SELECT or HAVING clause.";
            let span = self.group_by.first().map(|group| group.span).unwrap_or_default();
            return Err(AnalysisError::at(span, message));
        }
        let loose = |expression: &&Expression| !self.is_of_groups(expression, query.window.is_some());
        let selects: Vec<&Expression> =
            self.selected.iter().map(|selected| &selected.expression).filter(loose).collect();
        let texts =
            |found: &[&Expression]| found.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        if let Some(first) = selects.first() {
            let message = format!(
                "Non-aggregate SELECT expression(s) not part of GROUP BY: {}\nEither add the column(s) to the GROUP BY or remove them \
                 from the SELECT.",
                texts(&selects)
            );
            return Err(AnalysisError::at(first.span, message));
        }
        let mut having = Vec::new();
        if let Some(condition) = &self.having {
            self.loose_columns(condition, query.window.is_some(), &mut having);
        }
        if let Some(first) = having.first() {
            let message = format!(
                "Non-aggregate HAVING expression not part of GROUP BY: {}\nConsider switching the HAVING clause to a WHERE clause before \
                 the GROUP BY.",
                texts(&having)
            );
            return Err(AnalysisError::at(first.span, message));
        }
        Ok(())
    }

    /// Rejects window bounds in `GROUP BY`, `HAVING` and aggregate arguments. They exist only after the
    /// aggregation.
    fn check_bounds(&self) -> Result<(), AnalysisError> {
        let refuse = |part: &Expression| match &part.kind {
            ExpressionKind::Column { name, .. } if is_window_bound(name) => Err(AnalysisError::at(
                part.span,
                format!(
                    "Window bounds column {part} can only be used in the SELECT clause of windowed aggregations and can not be passed to \
                 aggregate functions."
                ),
            )),
            _ => Ok(()),
        };
        self.group_by
            .iter()
            .chain(&self.having)
            .try_for_each(|expression| expression.visit(&mut { refuse }))?;
        self.selected.iter().try_for_each(|selected| {
            selected
                .expression
                .visit(&mut |part| if is_aggregate(part) { part.visit(&mut { refuse }) } else { Ok(()) })
        })
    }

    /// Returns whether an expression has the same value for all rows of a group.
    fn is_of_groups(&self, expression: &Expression, is_windowed: bool) -> bool {
        if self.group_by.contains(expression) || is_aggregate(expression) {
            return true;
        }
        match &expression.kind {
            ExpressionKind::Column { name, .. } => is_windowed && is_window_bound(name),
            _ => expression.parts().into_iter().all(|part| self.is_of_groups(part, is_windowed)),
        }
    }

    /// Collects the columns that may differ within a group.
    fn loose_columns<'a>(
        &self,
        expression: &'a Expression,
        is_windowed: bool,
        found: &mut Vec<&'a Expression>,
    ) {
        if self.is_of_groups(expression, is_windowed) {
            return;
        }
        match &expression.kind {
            ExpressionKind::Column { .. } => found.push(expression),
            _ => expression.parts().into_iter().for_each(|part| self.loose_columns(part, is_windowed, found)),
        }
    }

    /// Plans the aggregation of `input`, then `HAVING` and the projection.
    pub(super) fn plan(self, input: Node, query: &Query) -> Result<Node, AnalysisError> {
        let mut needs = AggregationInputs::new(&input.schema);
        let results = |needs: &mut AggregationInputs, selected: &ProjectedColumn| {
            Ok(ProjectedColumn {
                name: Arc::clone(&selected.name),
                expression: needs.of(&selected.expression)?,
            })
        };
        let results: Vec<ProjectedColumn> = self
            .selected
            .iter()
            .map(|selected| results(&mut needs, selected))
            .collect::<Result<_, AnalysisError>>()?;
        for group in &self.group_by {
            needs.of(group)?;
        }
        let having = self.having.as_ref().map(|having| needs.of(having)).transpose()?;
        let keys = self.keys(&input.schema)?;
        let aggregated = self.aggregated(input, &needs, &keys, query)?;
        let filtered = match having {
            Some(condition) => super::clauses::filter(aggregated, condition, "HAVING")
                .map_err(|error| needs.as_written(error))?,
            None => aggregated,
        };
        let is_value =
            |selected: &ProjectedColumn| !self.is_stored || !self.group_by.contains(&selected.expression);
        let values: Vec<ProjectedColumn> = results.into_iter().filter(is_value).collect();
        select(filtered, keys, values)
    }

    /// Returns the key columns, named by their aliases in `SELECT`.
    fn keys(&self, schema: &Schema) -> Result<Vec<Column>, AnalysisError> {
        let mut aliases = Aliases::new([schema]);
        let mut keys = Vec::new();
        for group in &self.group_by {
            let names = self.selected.iter().filter(|selected| selected.expression == *group);
            let names: Vec<&ProjectedColumn> = names.collect();
            let name = match (&names[..], &group.kind) {
                ([selected], _) => Arc::clone(&selected.name),
                ([], ExpressionKind::Column { name, .. }) => Arc::clone(name),
                ([], _) => aliases.for_expression(group),
                ([.., last], _) => {
                    let names: Vec<String> =
                        names.iter().map(|selected| format!("`{}`", selected.name)).collect();
                    let message = format!(
                        "The projection contains a key column more than once: {}.\nEach key column must only be in the projection once. \
                         If you intended to copy the key into the value, then consider using the AS_VALUE function to indicate which \
                         key reference should be copied.",
                        joined_with_and(&names)
                    );
                    return Err(AnalysisError::at(last.expression.span, message));
                }
            };
            keys.push(Column::key(name, type_of(group, schema)?));
        }
        Ok(keys)
    }

    fn key_format(&self, input: &Node, keys: &[Column], query: &Query) -> KeyFormat {
        let kinds: Vec<SqlType> = keys.iter().map(|key| key.kind.clone()).collect();
        let window = query.window.map(|window| match window.kind {
            WindowKind::Tumbling { size } => WindowInfo { kind: WindowType::Tumbling, size: Some(size) },
            WindowKind::Hopping { size, .. } => WindowInfo { kind: WindowType::Hopping, size: Some(size) },
            WindowKind::Session { .. } => WindowInfo { kind: WindowType::Session, size: None },
        });
        KeyFormat {
            window,
            ..fitting_format(&KeyFormat { window: None, ..input.key_format.clone() }, &kinds)
        }
    }

    /// Adds the projection of the aggregate arguments, and the aggregation itself.
    fn aggregated(
        &self,
        input: Node,
        needs: &AggregationInputs,
        keys: &[Column],
        query: &Query,
    ) -> Result<Node, AnalysisError> {
        let key_format = self.key_format(&input, keys, query);
        let is_table = input.kind == SourceKind::Table;
        if is_table && query.window.is_some() {
            let message = "Windowing not supported for table aggregations.";
            return Err(AnalysisError::at(query.window_span, message));
        }
        let is_keyed = !is_other_key(&input.schema, &self.group_by) && !is_table;
        let (functions, arguments) = prepared(needs, &input.schema)?;
        let taken = prepared_columns(&arguments, &input.schema)?;
        let mut types = Vec::new();
        for function in &functions {
            types.push(aggregate_type(function, &taken)?);
        }
        if is_table {
            check_undo(&functions, &types)?;
        }
        let own_keys = input.schema.key().cloned().collect();
        let prepared = select(input, own_keys, arguments)?;
        let names = needs.columns.iter().filter_map(|column| match &column.kind {
            ExpressionKind::Column { name, .. } => Some(Arc::clone(name)),
            _ => None,
        });
        let columns: Vec<Arc<str>> = names.collect();
        let kept = columns
            .iter()
            .filter_map(|name| prepared.schema.value().find(|column| column.name == *name).cloned());
        let results = types.iter().enumerate();
        let results = results
            .map(|(index, found)| Column::value(format!("KSQL_AGG_VARIABLE_{index}"), found.result.clone()));
        let bounds = [WINDOW_START, WINDOW_END].map(|name| Column::value(name, SqlType::Bigint));
        let bounds = bounds.into_iter().filter(|_| query.window.is_some());
        let schema =
            Schema { columns: keys.iter().cloned().chain(kept).chain(results).chain(bounds).collect() };
        let is_final = query.emit == Some(Emit::Final);
        let input = Box::new(prepared);
        let step = Step::Aggregate(Aggregation {
            input,
            group_by: self.group_by.clone(),
            is_keyed,
            columns,
            functions,
            window: query.window,
            is_final,
        });
        Ok(Node { step, schema, kind: SourceKind::Table, key_format })
    }
}

fn prepared_columns(selected: &[ProjectedColumn], schema: &Schema) -> Result<Vec<Column>, AnalysisError> {
    let column = |selected: &ProjectedColumn| {
        Ok(Column::value(Arc::clone(&selected.name), type_of(&selected.expression, schema)?))
    };
    selected.iter().map(column).collect()
}

/// Returns the aggregate calls, rewritten to refer to the input projection, and the columns of that
/// projection.
fn prepared(
    needs: &AggregationInputs,
    schema: &Schema,
) -> Result<(Vec<Expression>, Vec<ProjectedColumn>), AnalysisError> {
    let mut selected: Vec<ProjectedColumn> = Vec::new();
    let mut name_of = |argument: &Expression| {
        if let Some(known) = selected.iter().find(|known| known.expression == *argument) {
            return Arc::clone(&known.name);
        }
        let name: Arc<str> = match &argument.kind {
            ExpressionKind::Column { name, .. } => Arc::clone(name),
            _ => format!("KSQL_INTERNAL_COL_{}", selected.len()).into(),
        };
        selected.push(ProjectedColumn { name: Arc::clone(&name), expression: argument.clone() });
        name
    };
    for column in &needs.columns {
        name_of(column);
    }
    let mut functions = Vec::new();
    for call in &needs.functions {
        let ExpressionKind::Call { function, arguments } = &call.kind else { continue };
        let constants =
            crate::expressions::aggregate_constants(call, &schema.value().cloned().collect::<Vec<_>>())?;
        let columns = arguments.len().saturating_sub(constants);
        let named = arguments[..columns].iter().map(|argument| column(&name_of(argument)));
        let arguments = named.chain(arguments[columns..].iter().cloned()).collect();
        let kind = ExpressionKind::Call { function: Arc::clone(function), arguments };
        functions.push(Expression { kind, span: call.span });
    }
    Ok((functions, selected))
}

/// Rejects functions that cannot retract rows, which a table aggregation requires.
fn check_undo(calls: &[Expression], types: &[AggregateType]) -> Result<(), AnalysisError> {
    let refused: Vec<_> = calls.iter().zip(types).filter(|(_, found)| !found.can_undo).collect();
    let Some((first, _)) = refused.first() else { return Ok(()) };
    let mut names: Vec<String> = refused.iter().map(|(_, found)| found.name.to_owned()).collect();
    names.dedup();
    let plural = if names.len() == 1 { "" } else { "s" };
    let message = format!(
        "The aggregation function{plural} {} cannot be applied to a table source, only to a stream source.",
        joined_with_and(&names)
    );
    Err(AnalysisError::at(first.span, message))
}

/// Rejects calls of unknown functions.
pub(super) fn check_functions(expression: &Expression) -> Result<(), AnalysisError> {
    expression.visit(&mut |part| match &part.kind {
        ExpressionKind::Call { function, .. }
            if !is_aggregate(part) && functions::find(function).is_none() =>
        {
            Err(AnalysisError::at(part.span, unknown_function(function)))
        }
        _ => Ok(()),
    })
}
