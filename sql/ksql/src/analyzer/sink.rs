//! Derives the sink of a persistent query: a new stream or table, or the existing stream of an `INSERT INTO`.

use std::sync::Arc;

use tidemill_sql_core::formats::{FormatInfo, debezium};
use tidemill_sql_core::schema::{Column, Namespace, Schema, SqlType};
use tidemill_sql_core::value::{Decimal, Rounding};

use super::definition::kind_name;
use super::projection::ProjectedColumn;
use super::properties::{With, check_formats, key_format};
use super::query::{Defaults, SinkTarget};
use super::sources::Sources;
use crate::ast::{ExpressionKind, SourceKind};
use crate::catalog::{Catalog, Source, Topic};
use crate::expressions::AnalysisError;
use crate::plan::Node;

/// Adds a hint to a format error. The hint for aggregations is ksqlDB's, which stores aggregation state in
/// the value format.
pub(super) fn with_hint(error: AnalysisError, has_groups: bool) -> AnalysisError {
    if error.message.starts_with("Key format") && error.message.contains("only supports a single field") {
        let message =
            format!("{}\nFor a key of several columns, add WITH (KEY_FORMAT='JSON').", error.message);
        return AnalysisError { message, ..error };
    }
    if !has_groups || !error.message.starts_with("Value format") {
        return error;
    }
    let message = format!(
        "One of the functions used in the statement has an intermediate type that the value format can not handle. Please remove the \
         function or change the format.\n{}",
        error.message
    );
    AnalysisError { message, ..error }
}

/// Looks up the target of an `INSERT INTO`. Returns `None` for `CREATE .. AS`.
pub(super) fn existing(
    target: SinkTarget<'_>,
    catalog: &Catalog,
) -> Result<Option<Arc<Source>>, AnalysisError> {
    if target.created.is_some() {
        return Ok(None);
    }
    let name = target.name;
    let existing = catalog.source(name).cloned();
    let existing = existing.ok_or_else(|| {
        let meant = catalog.suggestion(name);
        AnalysisError::at(target.span, format!("Source `{name}` does not exist.{meant}"))
    })?;
    if existing.kind == SourceKind::Table {
        let message = format!("INSERT INTO can only be used to insert into a stream. {name} is a table.");
        return Err(AnalysisError::new(message));
    }
    if existing.is_read_only {
        return Err(AnalysisError::new(format!("Cannot insert into read-only stream: {name}")));
    }
    if existing.schema.columns.iter().any(|column| matches!(column.namespace, Namespace::Headers(_))) {
        return Err(AnalysisError::new(format!("Cannot insert into {name} because it has header columns")));
    }
    Ok(Some(existing))
}

/// Casts numeric literals to the `DECIMAL` columns of the target that they fit without rounding.
pub(super) fn with_implicit_casts(
    mut selected: Vec<ProjectedColumn>,
    existing: &Source,
) -> Vec<ProjectedColumn> {
    for ProjectedColumn { name, expression } in &mut selected {
        let column = existing.schema.value().find(|column| column.name == *name);
        let Some(target @ &SqlType::Decimal { precision, scale }) = column.map(|column| &column.kind) else {
            continue;
        };
        let literal = match expression.kind {
            ExpressionKind::Integer(number) => Decimal::new(number.into(), 0),
            ExpressionKind::Bigint(number) => Decimal::new(number.into(), 0),
            ExpressionKind::Decimal(number) => number,
            _ => continue,
        };
        if literal.scale() <= scale && literal.fit(precision, scale, Rounding::HalfUp).is_ok() {
            expression.kind =
                ExpressionKind::Cast { operand: Box::new(expression.clone()), target: target.clone() };
        }
    }
    selected
}

/// Checks that the result of a query matches the kind and schema of its target stream.
pub(super) fn into_existing(plan: &Node, existing: &Source) -> Result<Source, AnalysisError> {
    if plan.kind != existing.kind {
        return Err(AnalysisError::new(format!(
            "Incompatible data sink and query result. Data sink ({}) type is KSTREAM but select query result is KTABLE.",
            existing.name
        )));
    }
    let names = |schema: &Schema| -> Vec<(Arc<str>, SqlType, bool)> {
        let part = |column: &Column| {
            (Arc::clone(&column.name), column.kind.clone(), column.namespace == Namespace::Key)
        };
        schema.columns.iter().map(part).collect()
    };
    if names(&plan.schema) != names(&existing.schema) {
        return Err(AnalysisError::new(format!(
            "Incompatible schema between results and sink.\nResult schema is {}\nSink schema is {}",
            plan.schema, existing.schema
        )));
    }
    Ok(existing.clone())
}

/// Returns the stream or table that a query creates.
pub(super) fn new_sink(
    plan: &Node,
    target: SinkTarget<'_>,
    with: &With,
    sources: &Sources,
    defaults: &Defaults,
) -> Result<Source, AnalysisError> {
    if let Some(created) = target.created.filter(|created| *created != plan.kind) {
        let created = kind_name(created).to_uppercase();
        let result = kind_name(plan.kind).to_uppercase();
        return Err(AnalysisError::new(format!(
            "Invalid result type. Your SELECT query produces a {result}. Please use CREATE {result} AS SELECT statement instead of CREATE \
             {created} AS SELECT."
        )));
    }
    let first = &sources.list[0].source.topic;
    let has_key = plan.schema.key().next().is_some();
    let explicit = with.format("KEY", None)?;
    let info = match (explicit, has_key) {
        (Some(explicit), false) if &*explicit.name != "NONE" => {
            return Err(with.wrong_format("KEY", "Key format specified for stream without key columns."));
        }
        (None, false) if first.key.info.is_registered() && &*plan.key_format.info.name == "JSON" => {
            FormatInfo::new(&first.key.info.name)
        }
        (explicit, false) => explicit.unwrap_or_else(|| plan.key_format.info.clone()),
        (Some(_), true) => {
            with.format("KEY", Some(&first.key.info))?.unwrap_or_else(|| first.key.info.clone())
        }
        (None, true) if &*first.key.info.name == "NONE" => FormatInfo::new(&defaults.key_format),
        (None, true) => with.format_or("KEY", &first.key.info)?,
    };
    let key = key_format(info, &plan.schema, plan.key_format.window);
    let value = with.format("VALUE", Some(&first.value.info))?.unwrap_or_else(|| first.value.info.clone());
    let value = with.value_format(value, &plan.schema, defaults.wraps_single)?;
    check_formats(&plan.schema, &key, &value, with)?;
    let topic = with
        .get("KAFKA_TOPIC")
        .map_or_else(|| format!("{}{}", defaults.topic_prefix, target.name), str::to_owned);
    let typed_columns = if plan.has_logical_types() { &plan.schema.columns[..] } else { &[] };
    let copied = typed_columns.iter().enumerate().filter_map(|(position, column)| {
        let logical = plan.logical_type(position).filter(|logical| debezium::fits(*logical, &column.kind))?;
        Some((Arc::clone(&column.name), logical))
    });
    Ok(Source {
        origin: crate::ast::TableOrigin::default(),
        logical_types: copied.chain(with.column_types(&plan.schema, &value)?).collect(),
        name: Arc::clone(target.name),
        kind: plan.kind,
        schema: plan.schema.clone(),
        topic: Topic::new(topic.into(), key, value, defaults.registry.as_ref()),
        timestamp: with.timestamp(&plan.schema)?,
        is_read_only: false,
        column_order: Vec::new(),
        rules: None,
    })
}
