//! Converts `INSERT INTO .. VALUES`, or a JSON object, to a record of a stream or table.

use std::cell::RefCell;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_sql_core::formats;
use tidemill_sql_core::formats::FormatInfo;
use tidemill_sql_core::schema::{Column, Namespace, ROWTIME, SqlType, is_system, quoted};
use tidemill_sql_core::value::{Value, simple_text};

use super::lowering::is_in_value;
use super::record_encoder::RecordEncoder;
use crate::ast::{Expression, InsertValues, SourceKind, Span, name_suggestion};
use crate::catalog::{Catalog, Source};
use crate::expressions::{AnalysisError, Scope, caster, compile};

/// A record that `INSERT INTO .. VALUES` writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InsertedRecord {
    /// The topic of the target stream or table.
    pub topic: String,
    /// The serialized key, or `None` for a null key.
    pub key: Option<Vec<u8>>,
    /// The serialized value, or `None` for a null value.
    pub value: Option<Vec<u8>>,
    /// Milliseconds since the Unix epoch, or `None` if the statement does not set `ROWTIME`.
    pub timestamp: Option<i64>,
}

/// A record to insert, with the warning of its formats.
pub struct Insertion {
    pub record: InsertedRecord,
    pub warning: Option<String>,
}

/// Builds the record of an `INSERT INTO .. VALUES` statement.
pub fn insert(catalog: &Catalog, insert: &InsertValues) -> Result<Insertion, AnalysisError> {
    let source = writable(catalog, &insert.target)?;
    record(source, &values_of(source, insert)?)
}

/// Builds a record from a JSON object with one field per column.
///
/// # Errors
/// [`AnalysisError`] if the stream or table is unknown or read-only, or the object does not match its schema.
pub fn insert_object(catalog: &Catalog, name: &str, object: &str) -> Result<Insertion, AnalysisError> {
    let source = writable(catalog, name)?;
    let written = source.schema.columns.iter().filter(|column| is_in_value(column) || is_key(column));
    let columns: Vec<Column> =
        written.map(|column| Column::value(Arc::clone(&column.name), column.kind.clone())).collect();
    let format = formats::rows(&columns, &FormatInfo::new("JSON"), None)?;
    let values =
        format.read(Some(object.as_bytes())).map_err(|error| AnalysisError::new(error.to_string()))?;
    let names = columns.into_iter().map(|column| column.name);
    record(source, &names.zip(values.unwrap_or_default()).collect())
}

fn writable<'a>(catalog: &'a Catalog, name: &str) -> Result<&'a Source, AnalysisError> {
    let unknown = || {
        let hint = match catalog.source(&name.to_uppercase()) {
            Some(known) => format!(
                "\nDid you mean {}? Hint: try removing double quotes from the source name.",
                known.name
            ),
            None => catalog.suggestion(name),
        };
        AnalysisError::new(format!("Cannot insert values into an unknown stream/table: `{name}`{hint}"))
    };
    let source = catalog.source(name).ok_or_else(unknown)?;
    if source.is_read_only {
        let kind = if source.kind == SourceKind::Stream { "stream" } else { "table" };
        return Err(AnalysisError::new(format!("Cannot insert values into read-only {kind}: {name}")));
    }
    if source.is_owned() {
        return Err(AnalysisError::new(format!(
            "Table {name} owns its topic, so only a server's INSERT, COPY and tidemill load can write it."
        )));
    }
    Ok(source)
}

type Values = BTreeMap<Arc<str>, Value>;

/// Evaluates the values of an `INSERT`, by column.
fn values_of(source: &Source, insert: &InsertValues) -> Result<Values, AnalysisError> {
    let all = &source.schema.columns;
    let unplaced = |column: &Column| (Arc::clone(&column.name), Span::default());
    let is_header = |column: &Column| !is_in_value(column) && !is_key(column);
    let names: Vec<(Arc<str>, Span)> = match &insert.columns[..] {
        [] if insert.values.len() == all.len() => all.iter().map(unplaced).collect(),
        [] => {
            let mut columns = Vec::from_iter(all.iter().filter(|column| !is_header(column)));
            // The column of a JSON object's other properties may be omitted.
            if columns.len() > insert.values.len() {
                columns.retain(|column| *column.name != *tidemill_converters::ADDITIONAL_PROPERTIES);
            }
            columns.into_iter().map(unplaced).collect()
        }
        named => named.to_vec(),
    };
    let headers: Vec<&(Arc<str>, Span)> =
        names.iter().filter(|(name, _)| source.schema.find(name).is_some_and(is_header)).collect();
    if let Some((_, span)) = headers.first() {
        let headers: Vec<&str> = headers.iter().map(|(name, _)| &**name).collect();
        let message = format!("Cannot insert into HEADER columns: {}", headers.join(", "));
        return Err(AnalysisError::at(*span, message));
    }
    if names.len() != insert.values.len() {
        let names: Vec<&str> = names.iter().map(|(name, _)| &**name).collect();
        let message = format!(
            "Expected a value for each column. Expected Columns: [{}]. Got {} values",
            names.join(", "),
            insert.values.len()
        );
        // Point at the first surplus value, or at the last value if some are missing.
        let value = insert.values.get(names.len()).or(insert.values.last());
        return Err(AnalysisError::at(value.map(|value| value.span).unwrap_or_default(), message));
    }
    let mut values = Values::new();
    for ((name, span), expression) in names.into_iter().zip(&insert.values) {
        let kind = match source.schema.find(&name) {
            Some(column) => column.kind.clone(),
            None if &*name == ROWTIME => SqlType::Bigint,
            None if is_system(&name) => {
                let message = format!("Inserting into column `{name}` is not allowed.");
                return Err(AnalysisError::at(span, message));
            }
            None => {
                let meant = name_suggestion(&name, all.iter().map(|column| &*column.name));
                return Err(AnalysisError::at(span, format!("Column name `{name}` does not exist.{meant}")));
            }
        };
        let value = value_of(expression, &kind, &name)?;
        values.insert(name, value);
    }
    Ok(values)
}

pub fn is_key(column: &Column) -> bool {
    column.namespace == Namespace::Key
}

/// Evaluates a constant expression and casts it to the type of the column `name`.
fn value_of(expression: &Expression, kind: &SqlType, name: &str) -> Result<Value, AnalysisError> {
    let compiled = compile(expression, &Scope::new(&[]))?;
    let failed = |message: String| AnalysisError::at(expression.span, message);
    let failure = RefCell::new(None);
    let value = compiled.evaluate_watched(&[], &|error| {
        // Unlike a query, an `INSERT` fails if a function fails, instead of writing a null.
        failure.borrow_mut().get_or_insert(error.to_string());
    });
    let value = value.map_err(|error| failed(error.to_string()))?;
    if let Some(error) = failure.into_inner() {
        return Err(failed(error));
    }
    let Some(own) = &compiled.kind else { return Ok(Value::Null) };
    let cast = caster(own, kind).map_err(|error| failed(error.message))?(value.clone())
        .map_err(|error| failed(error.to_string()))?;
    // Reject a cast to an integer type that would change the value.
    let is_cut = own.is_number() && matches!(kind, SqlType::Integer | SqlType::Bigint) && !value.is_null();
    if is_cut && value.compare(&cast) != Some(Ordering::Equal) {
        let text = simple_text(&value).unwrap_or_default();
        let own = own.base_name();
        return Err(failed(format!("Expected type {kind} for field {} but got {own}({text})", quoted(name))));
    }
    Ok(cast)
}

fn record(source: &Source, values: &Values) -> Result<Insertion, AnalysisError> {
    let of = |column: &Column| values.get(&column.name).cloned().unwrap_or(Value::Null);
    if source.kind == SourceKind::Table && source.schema.key().any(|key| of(key).is_null()) {
        let names: Vec<&str> = source.schema.key().map(|key| &*key.name).collect();
        return Err(AnalysisError::new(format!(
            "Failed to insert values into '{}'. Value for primary key column(s) {} is required for tables",
            source.name,
            names.join(", ")
        )));
    }
    let failed = |reason: &dyn std::fmt::Display| {
        AnalysisError::new(format!("Failed to insert values into '{}'. {reason}", source.name))
    };
    let encoder = RecordEncoder::new(source).map_err(|error| failed(&error))?;
    let row: Vec<Value> = encoder.columns().iter().map(of).collect();
    let mut bytes = Vec::new();
    let key = encoder
        .key(&row, &mut bytes)
        .map_err(|error| failed(&error.into_serde("a key")))?
        .map(<[u8]>::to_vec);
    let value =
        encoder.value(&row, &mut bytes).map_err(|error| failed(&error.into_serde("a value of the topic")))?;
    let record = InsertedRecord {
        topic: source.topic.name.to_string(),
        key,
        value: value.map(<[u8]>::to_vec),
        timestamp: values.get(ROWTIME).and_then(Value::as_bigint),
    };
    let warnings = encoder.warnings();
    Ok(Insertion { record, warning: (!warnings.is_empty()).then(|| warnings.join("; ")) })
}
