//! Resolves Avro unions against SQL types.
//!
//! A union of several types is a `STRUCT` with a field for each *alternative*. A schema may change between a type and a
//! union that contains it, so either side can be the union:
//!
//! ```text
//! writer               column                               result
//! ["string", "long"]   STRUCT<STRING STRING, LONG BIGINT>   the field of the chosen branch is set
//! ["string", "long"]   STRING                               the value of the chosen branch
//! "int"                STRUCT<STRING STRING, LONG BIGINT>   the field of the type, or of one that it is promoted to, is set
//! ```

use std::sync::Arc;

use tidemill_connect_api::{Field, LogicalType, Schema, SchemaKind};
use tidemill_converters::is_union;

use super::coercion::{Coercion, Rules};
use super::names::denotes;
use crate::schema::{Column, SqlType, StructField};

/// Returns the conversion of a value, if its schema or its column is a union.
pub(super) fn resolve(schema: &Schema, kind: &SqlType) -> Option<Coercion> {
    if is_union(schema) {
        return Some(resolve_branches(schema.fields(), kind));
    }
    if fits(schema, kind) {
        return None;
    }
    alternative(schema.name.as_deref(), schema, kind)
}

/// Returns the conversion of a whole record to a `STRUCT` of the columns, if only one of the two is a union.
pub(in crate::formats) fn resolve_root(schema: &Schema, columns: &[Column]) -> Option<Coercion> {
    let is_column = |branch: &Field| columns.iter().any(|column| denotes(&column.name, &branch.name));
    if is_union(schema) && schema.fields().iter().any(is_column) {
        return None;
    }
    let field = |column: &Column| StructField { name: Arc::clone(&column.name), kind: column.kind.clone() };
    resolve(schema, &SqlType::Struct(columns.iter().map(field).collect()))
}

fn resolve_branches(branches: &[Field], kind: &SqlType) -> Coercion {
    let alternatives: Vec<Option<Coercion>> =
        branches.iter().map(|branch| alternative(Some(&branch.name), &branch.schema, kind)).collect();
    let is_union_column = alternatives.iter().any(Option::is_some);
    // The only record of a union belongs to a `STRUCT` even if it has lost all the declared fields.
    let same_shape_count = branches.iter().filter(|branch| has_same_shape(&branch.schema, kind)).count();
    let belongs = |schema| fits(schema, kind) || (same_shape_count == 1 && has_same_shape(schema, kind));
    let with_demotions = branches.iter().zip(alternatives).map(|(branch, alternative)| {
        (branch, alternative.or_else(|| demoted(&branch.schema, branches, kind)))
    });
    let resolved = with_demotions.map(|(branch, alternative)| match (alternative, kind) {
        (Some(alternative), _) => alternative,
        // Like any field that the column does not declare, the alternative is ignored. The reader warns of it.
        (None, SqlType::Struct(fields)) if is_union_column => {
            Coercion::Undeclared { branch: Arc::clone(&branch.name), count: fields.len() }
        }
        _ if belongs(&branch.schema) => Coercion::of_type(&branch.schema, kind, Rules::Avro),
        _ => Coercion::Mismatch { found: format!("union branch {}", branch.name), kind: kind.clone() },
    });
    Coercion::Branches(resolved.collect())
}

/// Returns the conversion into the field of a union's `STRUCT` that stands for a type: the field with the type's full
/// name, with its simple name, or with the name of a type that can read it.
fn alternative(full_name: Option<&str>, schema: &Schema, kind: &SqlType) -> Option<Coercion> {
    let SqlType::Struct(fields) = kind else { return None };
    let simple_name = full_name.and_then(|name| name.rsplit('.').next());
    let mut names = full_name.into_iter().chain(simple_name).chain(readable_as(schema).iter().copied());
    // A record that has lost all the declared fields still belongs to its alternative, unless it fits the column itself.
    let can_hold =
        |field: &SqlType| fits(schema, field) || (has_same_shape(schema, field) && !fits(schema, kind));
    let position = names.find_map(|name| {
        let exact = fields.iter().position(|field| *field.name == *name);
        let named = exact.or_else(|| fields.iter().position(|field| denotes(&field.name, name)));
        named.filter(|position| can_hold(&fields[*position].kind))
    })?;
    let coercion = Box::new(Coercion::of_type(schema, &fields[position].kind, Rules::Avro));
    Some(Coercion::Alternative { position, count: fields.len(), coercion })
}

/// Returns the conversion of a number into the field of a narrower type that the union no longer has. As in a plain
/// column, a value that does not fit makes a bad record.
fn demoted(schema: &Schema, branches: &[Field], kind: &SqlType) -> Option<Coercion> {
    let narrower: &[&str] = match schema.kind {
        SchemaKind::Int64 => &["int"],
        SchemaKind::Float32 => &["long", "int"],
        SchemaKind::Float64 => &["float", "long", "int"],
        _ => &[],
    };
    let mut former = narrower.iter().filter(|name| branches.iter().all(|branch| *branch.name != ***name));
    former.find_map(|name| alternative(Some(name), schema, kind))
}

/// Returns whether a type can hold a value directly. A record needs a field that the `STRUCT` has too.
fn fits(schema: &Schema, kind: &SqlType) -> bool {
    let (SchemaKind::Struct(fields), SqlType::Struct(declared)) = (&schema.kind, kind) else {
        return has_same_shape(schema, kind);
    };
    // A field may have the name of its own record, so the name alone does not tell a union's `STRUCT` from the record's.
    let is_declared = |field: &Field| {
        let can_hold = |kind| {
            is_union(&field.schema)
                || has_same_shape(&field.schema, kind)
                || has_alternative(&field.schema, kind)
        };
        declared.iter().any(|known| denotes(&known.name, &field.name) && can_hold(&known.kind))
    };
    fields.is_empty() || fields.iter().any(is_declared)
}

/// Returns whether a `STRUCT` has a field that is named after an unnamed type.
fn has_alternative(schema: &Schema, kind: &SqlType) -> bool {
    let SqlType::Struct(fields) = kind else { return false };
    readable_as(schema).iter().any(|name| fields.iter().any(|field| denotes(&field.name, name)))
}

/// Returns whether both are scalars, arrays, maps or structs.
fn has_same_shape(schema: &Schema, kind: &SqlType) -> bool {
    match (&schema.kind, kind) {
        (SchemaKind::Array(_), SqlType::Array(_))
        | (SchemaKind::Map(..), SqlType::Map(..))
        | (SchemaKind::Struct(_), SqlType::Struct(_)) => true,
        (_, SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_)) => false,
        (SchemaKind::Struct(_), _) => LogicalType::of(schema) == Some(LogicalType::VariableDecimal),
        (SchemaKind::Array(_) | SchemaKind::Map(..), _) => false,
        _ => true,
    }
}

/// Returns the unnamed Avro types that can read a value: its own, and then its promotions (Avro specification, Schema
/// Resolution).
fn readable_as(schema: &Schema) -> &'static [&'static str] {
    match schema.kind {
        SchemaKind::Boolean => &["boolean"],
        SchemaKind::Int8 | SchemaKind::Int16 | SchemaKind::Int32 => &["int", "long", "float", "double"],
        SchemaKind::Int64 => &["long", "float", "double"],
        SchemaKind::Float32 => &["float", "double"],
        SchemaKind::Float64 => &["double"],
        SchemaKind::String => &["string", "bytes"],
        SchemaKind::Bytes => &["bytes", "string"],
        SchemaKind::Array(_) => &["array"],
        // A map whose keys are not strings is an array of entries.
        SchemaKind::Map(..) => &["map", "array"],
        SchemaKind::Struct(_) => &[],
    }
}
