//! Finds the Postgres types of captured columns, from their logical types and the parameters that the preset source adds.

use std::sync::Arc;

use tidemill_connect_api::{
    COMPOSITE_PARAMETER, ENUM_LABELS_PARAMETER, ENUM_PARAMETER, LogicalType, TYPE_PARAMETER, TimeUnit,
};

use super::schema::{ConnectSchema, sql_name};
use crate::exact::opaque::{COMPOSITE, HSTORE, MONEY};
use crate::schema::{Column, EnumType, ExactType, SqlType};

/// The captured types that compare as text does.
const TEXT_TYPES: [&str; 3] = ["text", "name", "bytea"];
/// The captured types that a change event gives the schema of a type with other operators.
const DISGUISED_TYPES: [&str; 4] = [HSTORE, MONEY, "bit", "varbit"];

/// Gives the columns that ksqlDB's rules infer their exact types. The row describes a key column better than the key does.
pub(super) fn exact_columns(columns: &[Column], value: &ConnectSchema) -> Vec<Column> {
    let column = |column: &Column| {
        let field = value.row().fields.iter().find(|field| sql_name(&field.field) == *column.name);
        let kind = field.and_then(|field| exact_type(field, field));
        Column { kind: kind.unwrap_or_else(|| column.kind.clone()), ..column.clone() }
    };
    let mut exact: Vec<Column> = columns.iter().map(column).collect();
    // Unlike in ksqlDB, the key keeps its place among the columns.
    exact.sort_by_key(|column| {
        value.row().fields.iter().position(|field| sql_name(&field.field) == *column.name)
    });
    exact
}

/// Returns the type of a column or of its elements, or `None` if ksqlDB's type is exact.
fn exact_type(schema: &ConnectSchema, column: &ConnectSchema) -> Option<SqlType> {
    let declared = column.parameters.get(TYPE_PARAMETER).map_or("", |name| name.trim_end_matches("[]"));
    let (name, modifier) = declared.split_once('(').unwrap_or((declared, ""));
    Some(SqlType::Exact(match (schema.logical(), schema.kind.as_str()) {
        (_, "array") => {
            return exact_type(schema.items.as_ref()?, column)
                .map(|element| SqlType::Array(Box::new(element)));
        }
        (_, kind) if kind != "map" && DISGUISED_TYPES.contains(&name) => ExactType::Opaque(name.into()),
        _ if column.parameters.contains_key(COMPOSITE_PARAMETER) => ExactType::Opaque(COMPOSITE.into()),
        (_, "int16") => ExactType::Smallint,
        (_, "float" | "float32") => ExactType::Real,
        (Some(LogicalType::VariableDecimal), _) => ExactType::Numeric,
        (Some(LogicalType::Decimal), _) if schema.sql_type() == SqlType::String => ExactType::Numeric,
        (
            Some(
                LogicalType::Time(TimeUnit::Millis)
                | LogicalType::Timestamp(TimeUnit::Millis)
                | LogicalType::IsoDate,
            ),
            _,
        ) => return None,
        (Some(LogicalType::Time(_) | LogicalType::IsoTime), _) => ExactType::Time,
        (Some(LogicalType::Timestamp(_) | LogicalType::IsoTimestamp), _) => ExactType::Timestamp,
        (Some(LogicalType::ZonedTimestamp), _) => ExactType::Timestamptz,
        (Some(LogicalType::Interval), _) => ExactType::Interval,
        (Some(LogicalType::Uuid), _) => ExactType::Uuid,
        (Some(LogicalType::Json), _) if name == "json" => ExactType::Json,
        (Some(LogicalType::Json), _) => ExactType::Jsonb,
        (Some(LogicalType::Enum), _) => ExactType::Enum(Arc::new(EnumType {
            name: column.parameters.get(ENUM_PARAMETER).map_or("enum", String::as_str).into(),
            labels: enum_labels(schema, column)?.into_iter().map(Arc::from).collect(),
        })),
        (_, "string") => match name {
            "numeric" => ExactType::Numeric,
            "bpchar" => ExactType::Char(modifier.trim_end_matches(')').parse().ok()),
            "varchar" => ExactType::Varchar(modifier.trim_end_matches(')').parse().ok()),
            _ if name.is_empty() || TEXT_TYPES.contains(&name) => return None,
            _ => ExactType::Opaque(name.into()),
        },
        _ => return None,
    }))
}

fn enum_labels(schema: &ConnectSchema, column: &ConnectSchema) -> Option<Vec<String>> {
    match column.parameters.get(ENUM_LABELS_PARAMETER) {
        Some(array) => serde_json::from_str(array).ok(),
        None => Some(schema.parameters.get("allowed")?.split(',').map(str::to_owned).collect()),
    }
}
