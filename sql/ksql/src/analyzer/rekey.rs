//! Plans key changes for `PARTITION BY`, joins and `GROUP BY`, and chooses a key format that supports the new
//! key.

use std::sync::Arc;

use tidemill_sql_core::formats;
use tidemill_sql_core::formats::{FormatInfo, Wrapping};
use tidemill_sql_core::schema::{Column, Schema, SqlType};

use super::aliases::Aliases;
use super::projection::type_of;
use crate::ast::{Expression, ExpressionKind, SourceKind};
use crate::catalog::KeyFormat;
use crate::expressions::AnalysisError;
use crate::plan::{Node, Step};

/// Returns whether these expressions differ from the current key of `schema`.
pub(super) fn is_other_key(schema: &Schema, keys: &[Expression]) -> bool {
    let own: Vec<&Column> = schema.key().collect();
    match (&own[..], keys) {
        ([own], [Expression { kind: ExpressionKind::Column { name, .. }, .. }]) => own.name != *name,
        _ => true,
    }
}

/// Returns whether the keys are `PARTITION BY NULL`, which removes the key.
pub(super) fn is_null(keys: &[Expression]) -> Result<bool, AnalysisError> {
    let has_null = keys.iter().any(|key| key.kind == ExpressionKind::Null);
    if has_null && keys.len() > 1 {
        return Err(AnalysisError::new("Cannot PARTITION BY multiple columns including NULL"));
    }
    Ok(has_null)
}

/// Returns `format` if it supports these key types, and JSON otherwise. `NONE` is treated as `KAFKA`.
pub(super) fn fitting_format(format: &KeyFormat, kinds: &[SqlType]) -> KeyFormat {
    let fits = |name: &str| {
        formats::find(name).is_ok_and(|format| {
            let is_enough = kinds.len() == 1 || format.features.multiple_key_columns;
            is_enough && format.features.for_keys && kinds.iter().all(|kind| (format.check)(kind).is_ok())
        })
    };
    let is_none = &*format.info.name == "NONE";
    let info = if is_none { FormatInfo::new("KAFKA") } else { format.info.clone() };
    let info = if fits(&info.name) { info } else { FormatInfo::new("JSON") };
    KeyFormat { wrapping: key_wrapping(&info.name, kinds.len()), info, window: format.window }
}

/// A single key column is unwrapped if the format supports both forms.
pub(super) fn key_wrapping(format: &str, columns: usize) -> Option<Wrapping> {
    let features = formats::find(format).ok()?.features;
    (columns == 1 && features.wraps_single && features.unwraps_single).then_some(Wrapping::Unwrapped)
}

/// Rekeys rows by these expressions, unless they already have that key.
pub(super) fn rekey(input: Node, keys: Vec<Expression>) -> Result<Node, AnalysisError> {
    if is_null(&keys)? {
        let schema = Schema { columns: input.schema.value().cloned().collect() };
        let key_format = KeyFormat { info: FormatInfo::new("NONE"), wrapping: None, window: None };
        let step = Step::SelectKey { keys: Vec::new(), appended: Vec::new(), input: Box::new(input) };
        return Ok(Node { step, schema, kind: SourceKind::Stream, key_format });
    }
    if is_other_key(&input.schema, &keys) { force_rekey(input, keys) } else { Ok(input) }
}

/// Rekeys rows even if they already have that key, so that it can be written in another format.
pub(super) fn force_rekey(input: Node, keys: Vec<Expression>) -> Result<Node, AnalysisError> {
    if input.key_format.window.is_some() {
        let message = "Implicit repartitioning of windowed sources is not supported. \
                       See https://github.com/confluentinc/ksql/issues/4385.";
        return Err(AnalysisError::new(message));
    }
    rekeyed(input, keys)
}

/// Rekeys a source whose key bytes depend on a schema, so that equal keys reach one partition. A windowed stream can
/// only keep its key.
pub(super) fn reserialize_key(input: Node, keys: Vec<Expression>) -> Result<Node, AnalysisError> {
    let keeps_key = input.kind == SourceKind::Stream && !is_other_key(&input.schema, &keys);
    if keeps_key { rekeyed(input, keys) } else { force_rekey(input, keys) }
}

fn rekeyed(input: Node, keys: Vec<Expression>) -> Result<Node, AnalysisError> {
    if input.kind == SourceKind::Table && is_other_key(&input.schema, &keys) {
        return Err(not_for_tables(&input, &keys));
    }
    let mut aliases = Aliases::new([&input.schema]);
    let mut columns = Vec::new();
    let mut appended = Vec::new();
    for (index, key) in keys.iter().enumerate() {
        let name = match &key.kind {
            ExpressionKind::Column { name, .. } => Arc::clone(name),
            _ => {
                appended.push(index);
                aliases.for_expression(key)
            }
        };
        columns.push(Column::key(name, type_of(key, &input.schema)?));
    }
    let kinds: Vec<SqlType> = columns.iter().map(|column| column.kind.clone()).collect();
    let key_format = fitting_format(&input.key_format, &kinds);
    formats::rows(&columns, &key_format.info, key_format.wrapping)?;
    let new = appended
        .iter()
        .map(|index| Column::value(Arc::clone(&columns[*index].name), columns[*index].kind.clone()));
    let new: Vec<Column> = new.collect();
    let schema =
        Schema { columns: columns.into_iter().chain(input.schema.value().cloned()).chain(new).collect() };
    let kind = input.kind;
    Ok(Node { step: Step::SelectKey { input: Box::new(input), keys, appended }, schema, kind, key_format })
}

fn not_for_tables(input: &Node, keys: &[Expression]) -> AnalysisError {
    let own: Vec<&Column> = input.schema.key().collect();
    let [key] = own[..] else {
        let message = "Cannot repartition a TABLE source. If this is a join, joins on tables with multiple columns is not yet \
                       supported.";
        return AnalysisError::new(message);
    };
    let keys: Vec<String> = keys.iter().map(ToString::to_string).collect();
    AnalysisError::new(format!(
        "Cannot repartition a TABLE source. If this is a join, make sure that the criteria uses the TABLE's key column {} instead of \
         [{}]",
        key.name,
        keys.join(", ")
    ))
}
