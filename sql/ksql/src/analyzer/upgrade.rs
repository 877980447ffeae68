//! Checks which changes `ALTER` and `CREATE OR REPLACE` may make in place, following ksqlDB's rules.
//!
//! A stream or table may gain trailing columns. A query may change its filters and projections, but the
//! contents of its state stores and internal topics must stay compatible, so that it can resume from them.

use std::sync::Arc;

use tidemill_sql_core::formats::{FormatInfo, Wrapping};
use tidemill_sql_core::schema::{Column, Schema, SqlType, is_system, quoted};

use super::properties::{With, check_formats};
use super::query::PersistentQuery;
use crate::ast::{Expression, SourceKind, Span};
use crate::catalog::Source;
use crate::expressions::AnalysisError;
use crate::plan::{JoinMethod, Node, Step};

/// Returns a stream or table with the given columns appended.
///
/// # Errors
/// [`AnalysisError`] if a name is reserved or taken, or the value format does not support the columns.
pub fn altered(existing: &Source, columns: &[(Arc<str>, SqlType, Span)]) -> Result<Source, AnalysisError> {
    let mut altered = existing.clone();
    for (name, kind, span) in columns {
        if is_system(name) {
            let message =
                format!("'{name}' is a reserved column name. You cannot use it as a name for a column.");
            return Err(AnalysisError::at(*span, message));
        }
        if altered.schema.find(name).is_some() {
            let name = quoted(name);
            let message =
                format!("Cannot add column {name} to schema. A column with the same name already exists.");
            return Err(AnalysisError::at(*span, message));
        }
        altered.schema.columns.push(Column::value(Arc::clone(name), kind.clone()));
    }
    if altered.topic.value.wrapping.take() == Some(Wrapping::Unwrapped) {
        let message = "'WRAP_SINGLE_VALUE' is only valid for single-field value schemas";
        return Err(AnalysisError::new(message));
    }
    check_formats(&altered.schema, &altered.topic.key, &altered.topic.value, &With::default())?;
    Ok(altered)
}

/// Checks that `new` may replace the stream or table `existing`.
///
/// # Errors
/// [`AnalysisError`] listing all incompatible differences.
pub fn check_source_upgrade(existing: &Source, new: &Source) -> Result<(), AnalysisError> {
    let name = quoted(&existing.name);
    let issue = |property: &str, old: &str, new: &str| {
        format!("DataSource '{name}' has {property} = {old} which is not upgradeable to {new}")
    };
    let properties =
        |source| [("type", kind(source)), ("topic", topic(source)), ("timestampColumn", timestamp(source))];
    let both = properties(existing).into_iter().zip(properties(new));
    let differs = |((property, old), (_, new)): ((&str, String), (&str, String))| {
        (old != new).then(|| issue(property, &old, &new))
    };
    let mut issues: Vec<String> = both.filter_map(differs).collect();
    if let Some(changed) = changed_columns(&existing.schema, &new.schema) {
        let schemas = issue("schema", &existing.schema.to_string(), &new.schema.to_string());
        issues.push(format!("{schemas}. ({changed})"));
    }
    if issues.is_empty() {
        return Ok(());
    }
    Err(AnalysisError::new(format!("Cannot upgrade data source: {}", issues.join("\n\tAND "))))
}

fn kind(source: &Source) -> String {
    let name = if source.kind == SourceKind::Stream { "KSTREAM" } else { "KTABLE" };
    name.to_owned()
}

fn topic(source: &Source) -> String {
    let key = &source.topic.key;
    let value = &source.topic.value;
    let format = |info: &FormatInfo, is_unwrapped: bool| {
        let properties = info.properties.iter().map(|(name, value)| format!(" {name}='{value}'"));
        let unwrapped = is_unwrapped.then(|| " unwrapped".to_owned());
        format!("{}{}", info.name, properties.chain(unwrapped).collect::<String>())
    };
    let window = key.window.map(|window| {
        let size = window.size.map(|size| format!(" of {} ms", size.as_millis())).unwrap_or_default();
        format!(" in {:?} windows{size}", window.kind)
    });
    format!(
        "{} (keys: {}{}, values: {})",
        source.topic.name,
        format(&key.info, false),
        window.unwrap_or_default(),
        format(&value.info, value.wrapping == Some(Wrapping::Unwrapped))
    )
}

fn timestamp(source: &Source) -> String {
    source.timestamp.as_ref().map_or_else(
        || "none".to_owned(),
        |column| format!("{} {}", column.name, column.format.as_deref().unwrap_or_default()),
    )
}

/// Describes changed, missing or reordered columns with ksqlDB's message.
fn changed_columns(existing: &Schema, new: &Schema) -> Option<String> {
    let missing = |old: &[&Column], new: &[&Column]| {
        let is_missing = |(index, column): &(usize, &&Column)| new.get(*index) != Some(*column);
        let columns = old.iter().enumerate().filter(is_missing).map(|(_, column)| (*column).clone());
        Schema { columns: columns.collect() }
    };
    let old_keys: Vec<&Column> = existing.key().collect();
    let new_keys: Vec<&Column> = new.key().collect();
    if old_keys != new_keys {
        let changed = if old_keys.len() < new_keys.len() {
            missing(&new_keys, &old_keys)
        } else {
            missing(&old_keys, &new_keys)
        };
        return Some(format!(
            "Key columns must be identical. The following key columns are changed, missing or reordered: [{changed}]"
        ));
    }
    let old: Vec<&Column> = existing.value().collect();
    let new: Vec<&Column> = new.value().collect();
    let changed = missing(&old, &new);
    (!changed.columns.is_empty())
        .then(|| format!("The following columns are changed, missing or reordered: [{changed}]"))
}

/// ksqlDB's name for a step that affects stored data, and the properties of it that must not change.
type StatefulStep = (&'static str, Vec<(&'static str, String)>);

/// Checks that `new` may replace the query `existing` and reuse its state.
///
/// # Errors
/// [`AnalysisError`] naming the first step that differs.
pub fn check_query_upgrade(existing: &PersistentQuery, new: &PersistentQuery) -> Result<(), AnalysisError> {
    let old = stateful_steps(&existing.plan)?;
    let new = stateful_steps(&new.plan)?;
    let differ = |step: &str, property: &str, old: &str, new: &str| {
        Err(AnalysisError::new(format!(
            "Query is not upgradeable. Plan step of type {step} must have matching {property}. Values differ: {old} vs. {new}"
        )))
    };
    // Both lists end with a source, so a difference in length shows up as a difference in class.
    for ((step, properties), (new_step, new_properties)) in old.iter().zip(&new) {
        if step != new_step {
            return differ(step, "class", step, new_step);
        }
        for ((property, old), (_, new)) in properties.iter().zip(new_properties) {
            if old != new {
                return differ(step, property, old, new);
            }
        }
    }
    Ok(())
}

/// Returns the steps of a plan that affect stored data, from the sink to the source.
fn stateful_steps(plan: &Node) -> Result<Vec<StatefulStep>, AnalysisError> {
    let list = |expressions: &[Expression]| {
        format!("[{}]", expressions.iter().map(Expression::sql).collect::<Vec<_>>().join(", "))
    };
    let mut kept = Vec::new();
    let mut node = plan;
    loop {
        node = match &node.step {
            Step::Filter { input, .. } | Step::Select { input, .. } | Step::FlatMap { input, .. } => input,
            Step::SelectKey { input, keys, .. } => {
                kept.push(("StreamSelectKey", vec![("keys", list(keys))]));
                input
            }
            Step::Aggregate(step) if step.window.is_none() && step.input.kind == SourceKind::Stream => {
                let properties = vec![
                    ("columns not part of aggregate", format!("[{}]", step.columns.join(", "))),
                    ("aggregate functions", list(&step.functions)),
                    ("aggregate schema", step.input.schema.to_string()),
                ];
                kept.push(("StreamAggregate", properties));
                kept.push(("StreamGroupBy", vec![("group by clause", list(&step.group_by))]));
                &step.input
            }
            Step::Source(source) => {
                let class = if source.kind == SourceKind::Stream { "StreamSource" } else { "TableSource" };
                let properties = vec![("topic", topic(source)), ("timestampColumn", timestamp(source))];
                kept.push((class, properties));
                return Ok(kept);
            }
            Step::Aggregate(_) | Step::Join(_) | Step::View(_) => {
                let message = format!("Upgrades not yet supported for {}", class(&node.step));
                return Err(AnalysisError::new(message));
            }
        };
    }
}

/// Returns ksqlDB's name for a step that does not support in-place upgrades.
fn class(step: &Step) -> &'static str {
    match step {
        Step::Join(join) => match join.method {
            JoinMethod::Streams(_) => "StreamStreamJoin",
            JoinMethod::StreamTable => "StreamTableJoin",
            JoinMethod::Tables => "TableTableJoin",
            JoinMethod::ForeignKey(_) => "ForeignKeyTableTableJoin",
        },
        Step::Aggregate(step) if step.window.is_some() => "StreamWindowedAggregate",
        _ => "TableAggregate",
    }
}
