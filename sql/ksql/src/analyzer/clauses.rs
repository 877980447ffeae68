//! Plans filters and table functions, and rejects invalid combinations of clauses.

use tidemill_sql_core::schema::{Column, ROWTIME, Schema, SqlType, WINDOW_END, WINDOW_START};
use tidemill_sql_core::value::{Value, parse_time_text};

use super::aggregation::has_aggregate;
use super::projection::{ProjectedColumn, column, type_of};
use super::sources::{NamedSource, Sources};
use crate::ast::{AliasedSource, Expression, ExpressionKind, Query, SourceKind};
use crate::expressions::{AnalysisError, Scope, compile};
use crate::functions;
use crate::plan::{Node, Step};

/// Rejects sources that a persistent query cannot read.
pub(super) fn check_query(query: &Query, sources: &Sources) -> Result<(), AnalysisError> {
    let is_windowed_table = |known: &NamedSource| {
        known.source.kind == SourceKind::Table && known.source.topic.key.window.is_some()
    };
    let windowed = query.sources().zip(&sources.list).find(|(_, known)| is_windowed_table(known));
    if let Some((written, _)) = windowed {
        let message = "KSQL does not support persistent queries on windowed tables.";
        return Err(AnalysisError::at(written.span, message));
    }
    check_formats_of_sources(query, sources)
}

/// Rejects `JOIN` and `GROUP BY` on sources with the `KAFKA` value format.
pub(super) fn check_formats_of_sources(query: &Query, sources: &Sources) -> Result<(), AnalysisError> {
    let kafka: Vec<&AliasedSource> = query
        .sources()
        .zip(&sources.list)
        .filter(|(_, known)| &*known.source.topic.value.info.name == "KAFKA")
        .map(|(written, _)| written)
        .collect();
    let refused = match (sources.is_join(), query.group_by.is_empty()) {
        (true, _) => "JOIN",
        (_, false) => "GROUP BY",
        _ => return Ok(()),
    };
    let Some(first) = kafka.first() else { return Ok(()) };
    let names: Vec<&str> = kafka.iter().map(|written| &*written.alias).collect();
    let message = format!(
        "Source(s) {} are using the 'KAFKA' value format. This format does not yet support {refused}.",
        names.join(", ")
    );
    Err(AnalysisError::at(first.span, message))
}

/// Converts string literals that are compared with `ROWTIME` or a window bound to epoch milliseconds.
fn with_epoch_millis(condition: &Expression) -> Result<Expression, AnalysisError> {
    let is_time_column = |side: &Expression| {
        let ExpressionKind::Column { name, .. } = &side.kind else { return false };
        [ROWTIME, WINDOW_START, WINDOW_END].iter().any(|known| name.ends_with(known))
    };
    let number = |side: &mut Expression| -> Result<(), AnalysisError> {
        let ExpressionKind::String(text) = &side.kind else { return Ok(()) };
        let timestamp = parse_time_text(text.trim(), &SqlType::Timestamp);
        let timestamp = timestamp.map_err(|error| AnalysisError::at(side.span, error.to_string()))?;
        side.kind = ExpressionKind::Bigint(if let Value::Timestamp(ms) = timestamp { ms } else { 0 });
        Ok(())
    };
    condition.rewritten(&mut |part| {
        let mut part = part.clone();
        match &mut part.kind {
            ExpressionKind::Comparison { left, right, .. } if is_time_column(left) => number(right)?,
            ExpressionKind::Comparison { left, right, .. } if is_time_column(right) => number(left)?,
            ExpressionKind::Between { operand, lower, upper } if is_time_column(operand) => {
                number(lower)?;
                number(upper)?;
            }
            _ => return Ok(None),
        }
        Ok(Some(part))
    })
}

/// Adds a filter step. `clause` names the clause in error messages.
pub(super) fn filter(input: Node, condition: Expression, clause: &str) -> Result<Node, AnalysisError> {
    let condition = with_epoch_millis(&condition)?;
    let values: Vec<Column> = input.schema.value().cloned().collect();
    let compiled = compile(&condition, &Scope::new(&values)).map_err(|error| AnalysisError {
        message: format!("Error in {clause} expression: {}", error.message),
        ..error
    })?;
    if compiled.kind != Some(SqlType::Boolean) {
        let kind = compiled.kind.map_or_else(|| "NULL".to_owned(), |kind| kind.to_string());
        return Err(AnalysisError::at(
            condition.span,
            format!(
                "Type error in {clause} expression: Should evaluate to boolean but is {condition} ({kind}) instead."
            ),
        ));
    }
    let schema = input.schema.clone();
    let kind = input.kind;
    let key_format = input.key_format.clone();
    Ok(Node { step: Step::Filter { input: Box::new(input), condition }, schema, kind, key_format })
}

/// Returns whether an expression calls a table function.
pub fn has_table_function(expression: &Expression) -> bool {
    let is_call = |part: &Expression| matches!(&part.kind, ExpressionKind::Call { function, .. } if functions::find_table(function).is_some());
    expression.visit(&mut |part| if is_call(part) { Err(()) } else { Ok(()) }).is_err()
}

/// Moves table function calls out of the projection into a preceding flat-map step.
pub(super) fn table_functions(
    input: Node,
    selected: Vec<ProjectedColumn>,
) -> Result<(Node, Vec<ProjectedColumn>), AnalysisError> {
    let mut calls: Vec<Expression> = Vec::new();
    let mut rewritten = Vec::with_capacity(selected.len());
    for ProjectedColumn { name, expression } in selected {
        let expression = expression.rewritten(&mut |part| {
            let ExpressionKind::Call { function, arguments } = &part.kind else { return Ok(None) };
            if functions::find_table(function).is_none() {
                return Ok(None);
            }
            for argument in arguments {
                argument.visit(&mut |nested| match &nested.kind {
                    ExpressionKind::Call { function: inner, .. }
                        if functions::find_table(inner).is_some() =>
                    {
                        let message = format!("Table functions cannot be nested: {function}({inner}())");
                        Err(AnalysisError::at(nested.span, message))
                    }
                    _ => Ok(()),
                })?;
            }
            calls.push(part.clone());
            Ok::<_, AnalysisError>(Some(column(&format!("KSQL_SYNTH_{}", calls.len() - 1).into())))
        })?;
        rewritten.push(ProjectedColumn { name, expression });
    }
    let Some(first) = calls.first() else { return Ok((input, rewritten)) };
    if input.kind == SourceKind::Table {
        let message = "Table source is not supported with table functions";
        return Err(AnalysisError::at(first.span, message));
    }
    let mut columns = input.schema.columns.clone();
    for (index, call) in calls.iter().enumerate() {
        let SqlType::Array(element) = type_of(call, &input.schema)? else { continue };
        columns.push(Column::value(format!("KSQL_SYNTH_{index}"), *element));
    }
    let kind = input.kind;
    let key_format = input.key_format.clone();
    let step = Step::FlatMap { input: Box::new(input), functions: calls };
    Ok((Node { step, schema: Schema { columns }, kind, key_format }, rewritten))
}

/// Rejects table functions and duplicate `GROUP BY` expressions in an aggregation.
pub(super) fn check_grouped(
    query: &Query,
    selected: &[ProjectedColumn],
    sources: &Sources,
) -> Result<(), AnalysisError> {
    if let Some(selected) = selected.iter().find(|selected| has_table_function(&selected.expression)) {
        let message = "Table functions cannot be used with aggregations.";
        return Err(AnalysisError::at(selected.expression.span, message));
    }
    let groups =
        query.group_by.iter().map(|group| sources.qualified(group)).collect::<Result<Vec<_>, _>>()?;
    for (index, group) in query.group_by.iter().enumerate() {
        if groups[..index].contains(&groups[index]) {
            return Err(AnalysisError::at(group.span, format!("Duplicate GROUP BY expression: {group}")));
        }
    }
    Ok(())
}

/// Returns the `GROUP BY` expressions that are missing from the projection. Fails if the query has no `GROUP
/// BY`.
pub(super) fn missing_groups(
    query: &Query,
    sources: &Sources,
    selected: &[ProjectedColumn],
) -> Result<Vec<Expression>, AnalysisError> {
    if query.group_by.is_empty() {
        let calls = selected.iter().map(|selected| &selected.expression).filter(|call| has_aggregate(call));
        let calls: Vec<&Expression> = calls.collect();
        let texts: Vec<String> =
            calls.iter().map(|call| call.to_string().replace("(*)", "(ROWTIME)")).collect();
        let message = format!(
            "CREATE TABLE AS SELECT statement does not support aggregate function [{}] without a GROUP BY clause. For a single total, group by a constant: SELECT 1 AS k, .. GROUP BY 1.",
            texts.join(", ")
        );
        return Err(AnalysisError::at(calls.first().map(|call| call.span).unwrap_or_default(), message));
    }
    let mut missing = Vec::new();
    for group in &query.group_by {
        let plain = sources.plain(&sources.qualified(group)?);
        if !selected.iter().any(|selected| selected.expression == plain) {
            missing.push(plain);
        }
    }
    Ok(missing)
}
