//! Checks that apply to new statements only. A stored statement that fails them still loads and runs
//! unchanged.

use tidemill_sql_core::schema::SqlType;

use crate::ast::{Expression, ExpressionKind, Query, SelectItem, Statement, WindowClause, WindowKind};
use crate::catalog::{Catalog, SharedTopic, Source};
use crate::expressions::AnalysisError;
use crate::functions::check_constant;

/// The maximum number of hopping windows that one record may update.
const MAX_WINDOWS_PER_RECORD: u128 = 100_000;

/// Checks a statement; `catalog` already contains the source that it creates.
///
/// # Errors
/// [`AnalysisError`] if the statement can never produce a useful result.
pub fn admit_statement(statement: &Statement, catalog: &Catalog) -> Result<(), AnalysisError> {
    statement.persistent_query().map_or(Ok(()), admit_query)?;
    let (name, properties) = match statement {
        Statement::CreateSource(create) => (&create.name, &create.properties),
        Statement::CreateSourceAs(create) => (&create.name, &create.properties),
        _ => return Ok(()),
    };
    let timestamp = properties.iter().find(|(name, _)| name.eq_ignore_ascii_case("TIMESTAMP"));
    match (catalog.source(name), timestamp) {
        (Some(source), Some((_, column))) => {
            check_timestamp(source).map_err(|error| error.or_at(column.span))
        }
        _ => Ok(()),
    }
}

/// Checks that the sources of a query agree on how to decode a topic that they share.
///
/// # Errors
/// As [`admit_statement`].
pub fn admit_sources(query: &Query, catalog: &Catalog) -> Result<(), AnalysisError> {
    for shared in SharedTopic::among(query.sources().filter_map(|source| catalog.source(&source.name))) {
        if let Some(message) = shared.conflict() {
            let second = query.sources().find(|source| source.name == shared.second.name);
            return Err(AnalysisError::at(second.map(|source| source.span).unwrap_or_default(), message));
        }
    }
    Ok(())
}

/// Checks the constant arguments and the window of a query.
///
/// # Errors
/// As [`admit_statement`].
pub fn admit_query(query: &Query) -> Result<(), AnalysisError> {
    if let Some(window) = query.window {
        windows_per_record(window).map_err(|error| error.or_at(query.window_span))?;
    }
    let selected = query.select.iter().filter_map(|item| match item {
        SelectItem::Expression { expression, .. } | SelectItem::AllFields(expression) => Some(expression),
        SelectItem::All { .. } => None,
    });
    let conditions = query.joins.iter().map(|join| &join.on).chain(&query.filter).chain(&query.having);
    selected
        .chain(conditions)
        .chain(&query.group_by)
        .chain(&query.partition_by)
        .try_for_each(admit_expression)
}

/// Checks the constant arguments of the calls in an expression.
///
/// # Errors
/// As [`admit_statement`].
pub fn admit_expression(expression: &Expression) -> Result<(), AnalysisError> {
    expression.visit(&mut |part| {
        let ExpressionKind::Call { function, arguments } = &part.kind else { return Ok(()) };
        for (position, argument) in arguments.iter().enumerate() {
            if let ExpressionKind::String(text) = &argument.kind {
                check_constant(function, position, text).map_err(|error| {
                    AnalysisError::at(
                        argument.span,
                        format!("Argument {} of {function} is invalid: {error}", position + 1),
                    )
                })?;
            }
        }
        Ok(())
    })
}

/// Returns how many windows one record updates.
///
/// # Errors
/// [`AnalysisError`] if the count exceeds `MAX_WINDOWS_PER_RECORD`.
pub(crate) fn windows_per_record(window: WindowClause) -> Result<u128, AnalysisError> {
    let WindowKind::Hopping { size, advance } = window.kind else { return Ok(1) };
    match size.as_millis().div_ceil(advance.as_millis().max(1)) {
        count @ ..=MAX_WINDOWS_PER_RECORD => Ok(count),
        count => Err(AnalysisError::new(format!(
            "Each record would update {count} hopping windows; the limit is {MAX_WINDOWS_PER_RECORD}. Use a smaller SIZE or a larger ADVANCE BY."
        ))),
    }
}

fn check_timestamp(source: &Source) -> Result<(), AnalysisError> {
    let Some(timestamp) = &source.timestamp else { return Ok(()) };
    match source.schema.find(&timestamp.name).map(|column| &column.kind) {
        None | Some(SqlType::Bigint | SqlType::Timestamp) => Ok(()),
        Some(kind) if kind.is_text() => Ok(()),
        Some(kind) => Err(AnalysisError::new(format!(
            "Timestamp column, `{}`, should be LONG(INT64), TIMESTAMP, or a String with a timestamp_format specified. It is {kind}.",
            timestamp.name
        ))),
    }
}
