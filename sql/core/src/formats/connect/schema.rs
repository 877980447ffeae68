//! Converts between SQL types and Connect schemas.

use std::sync::Arc;

use tidemill_connect_api::{
    DATE, DECIMAL, Field, LogicalType, Schema, SchemaKind, TIME, TIMESTAMP, decimal_scale,
};
use tidemill_converters::{CONDITIONAL, DECIMAL_PRECISION, JSON_DEFAULT, is_union};

use crate::formats::exact_rows::change_event_schema;
use crate::schema::{SqlType, StructField, is_system};

/// The precision that Confluent's converters assume for a decimal without one.
const DEFAULT_PRECISION: u32 = 64;

/// Returns ksqlDB's schema for a type, in which everything is optional. With `name`, structs and maps are named after
/// their path, as Avro requires.
pub(in crate::formats) fn connect_schema(kind: &SqlType, name: Option<&str>) -> Schema {
    let logical = |kind, name| Schema::new(kind).named(name).versioned(1);
    let inner = |kind: &SqlType, suffix: &str| {
        Arc::new(connect_schema(kind, name.map(|name| format!("{name}{suffix}")).as_deref()))
    };
    let named = |kind| Schema { name: name.map(Arc::from), ..Schema::new(kind) };
    let schema = match kind {
        SqlType::Boolean => Schema::new(SchemaKind::Boolean),
        SqlType::Integer => Schema::new(SchemaKind::Int32),
        SqlType::Bigint => Schema::new(SchemaKind::Int64),
        SqlType::Double => Schema::new(SchemaKind::Float64),
        SqlType::String => Schema::new(SchemaKind::String),
        SqlType::Bytes => Schema::new(SchemaKind::Bytes),
        SqlType::Decimal { precision, scale } => logical(SchemaKind::Bytes, DECIMAL)
            .parameter("scale", scale)
            .parameter(DECIMAL_PRECISION, precision),
        SqlType::Date => logical(SchemaKind::Int32, DATE),
        SqlType::Time => logical(SchemaKind::Int32, TIME),
        SqlType::Timestamp => logical(SchemaKind::Int64, TIMESTAMP),
        SqlType::Exact(exact) => change_event_schema(exact),
        SqlType::Array(element) => Schema::new(SchemaKind::Array(inner(element, ""))),
        SqlType::Map(key, value) => named(SchemaKind::Map(inner(key, "_MapKey"), inner(value, "_MapValue"))),
        SqlType::Struct(fields) => {
            let field = |field: &StructField| Field {
                schema: inner(&field.kind, &format!("_{}", field.name)),
                name: Arc::clone(&field.name),
            };
            named(SchemaKind::Struct(fields.iter().map(field).collect()))
        }
    };
    schema.optional()
}

/// Replaces the dots in field names, which Avro and Protobuf forbid, with underscores.
pub(in crate::formats) fn without_dots(kind: &SqlType) -> SqlType {
    let field = |field: &StructField| StructField {
        name: field.name.replace('.', "_").into(),
        kind: without_dots(&field.kind),
    };
    match kind {
        SqlType::Array(element) => SqlType::Array(Box::new(without_dots(element))),
        SqlType::Map(key, value) => SqlType::Map(key.clone(), Box::new(without_dots(value))),
        SqlType::Struct(fields) => SqlType::Struct(fields.iter().map(field).collect()),
        _ => kind.clone(),
    }
}

/// Returns the type that is inferred for a schema, or `None` if SQL cannot represent it. Unless `keeps_case` is set,
/// field names are upper-cased.
pub(in crate::formats) fn sql_type(schema: &Schema, keeps_case: bool) -> Option<SqlType> {
    Some(match (&schema.kind, schema.name.as_deref()) {
        (SchemaKind::Bytes, Some(DECIMAL)) => {
            let precision = schema.parameters.get(DECIMAL_PRECISION).and_then(|digits| digits.parse().ok());
            let scale = decimal_scale(schema).max(0).unsigned_abs();
            SqlType::Decimal { precision: precision.unwrap_or(DEFAULT_PRECISION).max(scale).max(1), scale }
        }
        (SchemaKind::Int32, Some(DATE)) => SqlType::Date,
        (SchemaKind::Int32, Some(TIME)) => SqlType::Time,
        (SchemaKind::Int64, Some(TIMESTAMP)) => SqlType::Timestamp,
        (SchemaKind::Boolean, _) => SqlType::Boolean,
        (SchemaKind::Int8 | SchemaKind::Int16 | SchemaKind::Int32, _) => SqlType::Integer,
        (SchemaKind::Int64, _) => SqlType::Bigint,
        (SchemaKind::Float32 | SchemaKind::Float64, _) => SqlType::Double,
        (SchemaKind::String, _) => SqlType::String,
        (SchemaKind::Bytes, _) => SqlType::Bytes,
        (SchemaKind::Array(element), _) => SqlType::Array(Box::new(sql_type(element, keeps_case)?)),
        (SchemaKind::Map(key, value), _) => {
            let is_scalar = !matches!(
                sql_type(key, true)?,
                SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_) | SqlType::Bytes
            );
            SqlType::Map(
                Box::new(SqlType::String),
                Box::new(sql_type(value, keeps_case).filter(|_| is_scalar)?),
            )
        }
        (SchemaKind::Struct(fields), _) => {
            let field = |field: &Field| {
                let upper = field.name.to_uppercase();
                // A name keeps its case if it would otherwise collide.
                let collides = is_system(&upper)
                    || fields
                        .iter()
                        .any(|other| other.name != field.name && other.name.eq_ignore_ascii_case(&upper));
                let name = if keeps_case || collides { Arc::clone(&field.name) } else { upper.into() };
                Some(StructField { name, kind: sql_type(&field.schema, keeps_case)? })
            };
            SqlType::Struct(fields.iter().map(field).collect::<Option<_>>()?)
        }
    })
}

/// Gives a generated schema the field names, unions, time units, JSON defaults and conditions of a registered one, so that
/// its values can be written with that. Returns the name of a field that `target` lacks, if there is one.
pub(in crate::formats) fn adapted(own: &Schema, target: &Schema) -> Result<Schema, Arc<str>> {
    let inner = |own: &Arc<Schema>, target: &Arc<Schema>| adapted(own, target).map(Arc::new);
    let kind = match (&own.kind, &target.kind) {
        (SchemaKind::Array(own), SchemaKind::Array(target)) => SchemaKind::Array(inner(own, target)?),
        (SchemaKind::Map(_, own), SchemaKind::Map(key, target)) => {
            SchemaKind::Map(Arc::clone(key), inner(own, target)?)
        }
        (SchemaKind::Struct(fields), SchemaKind::Struct(targets)) => {
            let field = |field: &Field| {
                let similar =
                    || targets.iter().find(|target| target.name.to_uppercase() == field.name.to_uppercase());
                let target = targets
                    .iter()
                    .find(|target| target.name == field.name)
                    .or_else(similar)
                    .ok_or_else(|| Arc::clone(&field.name))?;
                Ok(Field { name: Arc::clone(&target.name), schema: inner(&field.schema, &target.schema)? })
            };
            SchemaKind::Struct(fields.iter().map(field).collect::<Result<_, Arc<str>>>()?)
        }
        (SchemaKind::Array(_) | SchemaKind::Map(..) | SchemaKind::Struct(_), SchemaKind::String) => {
            own.kind.clone()
        }
        _ if LogicalType::of(target).is_some() && !target.is_named(DECIMAL) => {
            return Ok(Schema { default: None, ..target.clone() });
        }
        (kind, _) => kind.clone(),
    };
    let name = if is_union(target) { &target.name } else { &own.name };
    let mut schema = Schema { kind, name: name.clone(), is_optional: target.is_optional, ..own.clone() };
    for name in [JSON_DEFAULT, CONDITIONAL] {
        if let Some(value) = target.parameters.get(name) {
            schema.parameters.insert(name.to_owned(), value.clone());
        }
    }
    Ok(schema)
}
