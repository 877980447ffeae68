//! Analyzes `CREATE STREAM` and `CREATE TABLE` with a column list, which declare a source over a topic.

use std::collections::BTreeSet;

use tidemill_sql_core::formats::{FormatInfo, debezium};
use tidemill_sql_core::schema::{Column, Namespace, Schema, SqlType, StructField, is_system};

use super::properties::{With, check_formats, key_format};
use super::query::Defaults;
use crate::ast::{ColumnConstraint, ColumnDefinition, CreateSource, SourceKind};
use crate::catalog::{Catalog, Source, Topic};
use crate::expressions::AnalysisError;

/// Validates a definition and returns the stream or table.
///
/// # Errors
/// [`AnalysisError`] with ksqlDB's message.
pub fn define(
    statement: &CreateSource,
    catalog: &Catalog,
    defaults: &Defaults,
) -> Result<Source, AnalysisError> {
    let with = With::new(&statement.properties, true)?;
    let missing =
        || AnalysisError::new("Missing required property \"KAFKA_TOPIC\" which has no default value.");
    let topic = with.get("KAFKA_TOPIC").ok_or_else(missing)?.into();
    let mut schema = schema(statement)?;
    check_replaced(statement, catalog)?;
    let is_table = statement.kind == SourceKind::Table;
    if is_table && schema.key().next().is_none() {
        let has_change_events =
            formats_of(&with, defaults).is_ok_and(|[_, value]| debezium::is_format(&value.name));
        if statement.rules.is_none() && !(has_change_events && statement.is_read_only) {
            let hint = if has_change_events {
                " A captured table without a key needs CREATE SOURCE TABLE."
            } else {
                ""
            };
            return Err(AnalysisError::new(format!(
                "Tables require a PRIMARY KEY. Please define the PRIMARY KEY.{hint}"
            )));
        }
        schema.columns.insert(0, Column::key(tidemill_sql_core::schema::ROW_KEY, SqlType::String));
    }
    let window = with.window()?;
    if window.is_some() && schema.key().next().is_none() {
        let message = "Windowed sources require a key column.";
        return Err(AnalysisError::at(with.span("WINDOW_TYPE"), message));
    }
    let [key, value] = formats_of(&with, defaults)?;
    let key = key_format(key, &schema, window);
    // A row whose only value is NULL must not become a tombstone.
    let wraps_single = defaults.wraps_single.filter(|_| statement.rules.is_none());
    let value = with.value_format(value, &schema, wraps_single)?;
    check_formats(&schema, &key, &value, &with)?;
    let timestamp = with.timestamp(&schema)?;
    let declared = || statement.columns.iter().map(|column| &column.name);
    let is_reordered = !declared().eq(schema.columns.iter().map(|column| &column.name));
    Ok(Source {
        column_order: declared().filter(|_| is_reordered).cloned().collect(),
        origin: statement.origin,
        rules: statement.rules.clone(),
        logical_types: with.column_types(&schema, &value)?,
        name: statement.name.clone(),
        kind: statement.kind,
        schema,
        topic: Topic::new(topic, key, value, defaults.registry.as_ref()),
        timestamp,
        is_read_only: statement.is_read_only,
    })
}

/// Returns the key format and the value format of a definition.
///
/// # Errors
/// [`AnalysisError`] if a property is invalid.
pub fn declared_formats(
    statement: &CreateSource,
    defaults: &Defaults,
) -> Result<[FormatInfo; 2], AnalysisError> {
    formats_of(&With::new(&statement.properties, true)?, defaults)
}

fn formats_of(with: &With, defaults: &Defaults) -> Result<[FormatInfo; 2], AnalysisError> {
    let key = with.format("KEY", None)?;
    let of_default = |side, name: &str| with.format_or(side, &FormatInfo::new(&name.to_uppercase()));
    let value = with
        .format("VALUE", None)?
        .map(Ok)
        .or_else(|| defaults.value_format.as_deref().map(|name| of_default("VALUE", name)));
    let value = value.ok_or_else(|| {
        AnalysisError::new(
            "Statement is missing the 'VALUE_FORMAT' property from the WITH clause. Either provide one or set a default via the \
             'ksql.persistence.default.format.value' config.",
        )
    })??;
    // Change events use the same format for keys and values.
    let usual_key = if debezium::is_format(&value.name) { &value.name } else { &*defaults.key_format };
    Ok([key.map_or_else(|| of_default("KEY", usual_key), Ok)?, value])
}

/// Rejects an existing name unless the statement has `OR REPLACE` or `IF NOT EXISTS`. Read-only sources
/// cannot be replaced.
fn check_replaced(statement: &CreateSource, catalog: &Catalog) -> Result<(), AnalysisError> {
    let kind = kind_name(statement.kind);
    let name = &statement.name;
    let existing = catalog.source(&statement.name);
    if let Some(existing) = existing.filter(|_| !statement.or_replace && !statement.if_not_exists) {
        let message = format!(
            "Cannot add {kind} '{name}': A {} with the same name already exists",
            kind_name(existing.kind)
        );
        return Err(AnalysisError::at(statement.span, message));
    }
    if statement.or_replace && existing.is_some_and(|existing| existing.is_owned()) {
        return Err(AnalysisError::new(format!(
            "Cannot replace table '{name}', which owns its topic; drop it first."
        )));
    }
    let is_read_only = statement.is_read_only || existing.is_some_and(|existing| existing.is_read_only);
    if statement.or_replace && is_read_only {
        return Err(AnalysisError::new(format!(
            "Cannot add {kind} '{name}': CREATE OR REPLACE is not supported on source {kind}s."
        )));
    }
    Ok(())
}

pub(super) fn kind_name(kind: SourceKind) -> &'static str {
    match kind {
        SourceKind::Stream => "stream",
        SourceKind::Table => "table",
    }
}

/// Returns the type of a `HEADERS` column.
fn headers_type() -> SqlType {
    let field = |name: &str, kind| StructField { name: name.into(), kind };
    SqlType::Array(Box::new(SqlType::Struct(vec![
        field("KEY", SqlType::String),
        field("VALUE", SqlType::Bytes),
    ])))
}

fn schema(statement: &CreateSource) -> Result<Schema, AnalysisError> {
    if statement.columns.is_empty() {
        return Err(AnalysisError::new(
            "No columns supplied. The statement does not define any columns, and only AVRO, PROTOBUF, JSON_SR and the Debezium formats infer them.",
        ));
    }
    let mut names = BTreeSet::new();
    let mut columns = Vec::with_capacity(statement.columns.len());
    for definition in &statement.columns {
        let ColumnDefinition { name, kind, span, .. } = definition;
        let failed = |message: String| AnalysisError::at(*span, message);
        if is_system(name) {
            return Err(failed(format!(
                "'{name}' is a reserved column name. You cannot use it as a name for a column."
            )));
        }
        if !names.insert(name) {
            return Err(failed(format!("Duplicate column names: {name}")));
        }
        columns.push(Column {
            name: name.clone(),
            kind: kind.clone(),
            namespace: namespace(definition, statement.kind)?,
        });
    }
    Ok(Schema::new(columns))
}

fn namespace(definition: &ColumnDefinition, source: SourceKind) -> Result<Namespace, AnalysisError> {
    let ColumnDefinition { name, kind, constraint, span } = definition;
    let failed = |message: String| Err(AnalysisError::at(*span, message));
    match (constraint, source) {
        (None, _) => Ok(Namespace::Value),
        (Some(ColumnConstraint::Key), SourceKind::Stream)
        | (Some(ColumnConstraint::PrimaryKey), SourceKind::Table) => Ok(Namespace::Key),
        (Some(ColumnConstraint::Key), SourceKind::Table) => {
            failed(format!("Column `{name}` is a 'KEY' column: please use 'PRIMARY KEY' for tables."))
        }
        (Some(ColumnConstraint::PrimaryKey), SourceKind::Stream) => {
            failed(format!("Column `{name}` is a 'PRIMARY KEY' column: please use 'KEY' for streams."))
        }
        (Some(ColumnConstraint::Headers), _) if *kind != headers_type() => failed(format!(
            "Invalid type for HEADERS column: expected ARRAY<STRUCT<`KEY` STRING, `VALUE` BYTES>>, got {kind}"
        )),
        (Some(ColumnConstraint::Header(key)), _) if *kind != SqlType::Bytes => {
            failed(format!("Invalid type for HEADER('{key}') column: expected BYTES, got {kind}"))
        }
        (Some(ColumnConstraint::Headers), _) => Ok(Namespace::Headers(None)),
        (Some(ColumnConstraint::Header(key)), _) => Ok(Namespace::Headers(Some(key.to_string()))),
    }
}
