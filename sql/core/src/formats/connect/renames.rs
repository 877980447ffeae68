//! Gives a renamed field the name that its column has.
//!
//! A field keeps its identity across versions by its Protobuf number, or by its Avro aliases. A field without a column takes
//! another of its names, if that is the name of a column without a field. A column with the field's own name comes first.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_connect_api::{Field, Schema, SchemaKind};
use tidemill_converters::{ALIASES, FIELD_NUMBER, is_union};

use super::names::denotes;
use super::oneofs::split_position;
use crate::schema::{SqlType, StructField};

/// Renames the fields of one writer's schema.
#[derive(Default)]
pub(in crate::formats) struct Renaming {
    /// Whether a record still has a field without a column, and a column without a field.
    pub(in crate::formats) is_incomplete: bool,
}

/// Returns whether a field is a Protobuf oneof, whose members are fields of its message.
fn is_oneof(field: &Field) -> bool {
    is_union(&field.schema) && field.schema.fields().iter().any(|member| number(member).is_some())
}

fn number(field: &Field) -> Option<&String> {
    field.schema.parameters.get(FIELD_NUMBER)
}

/// Returns the name and the aliases of a field.
fn names(field: &Field) -> impl Iterator<Item = &str> {
    let aliases = field.schema.parameters.get(ALIASES).into_iter().flat_map(|aliases| aliases.lines());
    std::iter::once(&*field.name).chain(aliases)
}

fn own_fields(record: &Schema) -> impl Iterator<Item = &Field> {
    record
        .fields()
        .iter()
        .flat_map(|field| if is_oneof(field) { field.schema.fields() } else { std::slice::from_ref(field) })
}

/// Returns the records in a type, below its arrays, maps and unions.
fn records(schema: &Schema) -> Vec<&Schema> {
    match &schema.kind {
        SchemaKind::Array(inner) | SchemaKind::Map(_, inner) => records(inner),
        SchemaKind::Struct(members) if is_union(schema) => {
            members.iter().flat_map(|member| records(&member.schema)).collect()
        }
        SchemaKind::Struct(_) => vec![schema],
        _ => Vec::new(),
    }
}

/// Returns the columns for the fields of a record: those of a `STRUCT`, and those inside its oneofs and alternatives.
fn columns_of<'a>(kind: &'a SqlType, record: &Schema) -> Vec<&'a StructField> {
    let fields = match kind {
        SqlType::Array(inner) | SqlType::Map(_, inner) => return columns_of(inner, record),
        SqlType::Struct(fields) => fields,
        _ => return Vec::new(),
    };
    let simple_name = record.name.as_deref().and_then(|name| name.rsplit('.').next()).unwrap_or_default();
    let mut columns = Vec::new();
    for column in fields.iter() {
        let is_field = own_fields(record).any(|field| denotes(&column.name, &field.name));
        let is_group = split_position(&column.name).is_some()
            || [simple_name, "array", "map"].iter().any(|name| denotes(&column.name, name));
        columns.push(column);
        if is_group && !is_field {
            columns.extend(columns_of(&column.kind, record));
        }
    }
    columns
}

/// Returns whether one Protobuf type can read the other. The number of a removed field may be used again for any type.
fn is_like(one: &Schema, other: &Schema) -> bool {
    use SchemaKind::{Array, Boolean, Bytes, Int8, Int16, Int32, Int64, String};
    match (&one.kind, &other.kind) {
        (Array(one), Array(other)) => is_like(one, other),
        (Boolean | Int8 | Int16 | Int32 | Int64, Boolean | Int8 | Int16 | Int32 | Int64)
        | (String | Bytes, String | Bytes) => true,
        (one, other) => std::mem::discriminant(one) == std::mem::discriminant(other),
    }
}

/// Returns the fields among `candidates` that are versions of `field`.
fn versions_of<'a>(field: &'a Field, candidates: &[&'a Field]) -> Vec<&'a Field> {
    if number(field).is_some() {
        return candidates
            .iter()
            .copied()
            .filter(|other| number(other) == number(field) && is_like(&other.schema, &field.schema))
            .collect();
    }
    // A field that was renamed twice need not have its first name as an alias.
    let mut known: BTreeSet<&str> = names(field).collect();
    loop {
        let is_linked = |other: &&Field| names(other).any(|name| known.contains(name));
        let linked: Vec<&Field> = candidates.iter().copied().filter(is_linked).collect();
        let count = known.len();
        known.extend(linked.iter().copied().flat_map(names));
        if known.len() == count {
            return linked;
        }
    }
}

impl Renaming {
    /// Returns `schema` with the names of `kind`. `versions` are the schemas of the same value in other versions.
    pub(in crate::formats) fn apply(
        &mut self,
        schema: &Schema,
        kind: &SqlType,
        versions: &[&Schema],
    ) -> Schema {
        let mut inner = |inner: &Schema| Arc::new(self.apply(inner, kind, versions));
        let renamed = match &schema.kind {
            SchemaKind::Array(element) => SchemaKind::Array(inner(element)),
            SchemaKind::Map(key, value) => SchemaKind::Map(Arc::clone(key), inner(value)),
            SchemaKind::Struct(members) if is_union(schema) => {
                let member = |member: &Field| Field { schema: inner(&member.schema), ..member.clone() };
                SchemaKind::Struct(members.iter().map(member).collect())
            }
            SchemaKind::Struct(_) => self.record(schema, kind, versions),
            _ => return schema.clone(),
        };
        Schema { kind: renamed, ..schema.clone() }
    }

    fn record(&mut self, record: &Schema, kind: &SqlType, versions: &[&Schema]) -> SchemaKind {
        let mut candidates: Vec<&Field> = own_fields(record).collect();
        for version in versions {
            let found = records(version);
            let is_only = found.len() == 1;
            candidates.extend(
                found.into_iter().filter(|other| is_only || other.name == record.name).flat_map(own_fields),
            );
        }
        let columns = columns_of(kind, record);
        let has_field =
            |column: &&StructField| own_fields(record).any(|field| denotes(&column.name, &field.name));
        let mut free: Vec<&StructField> =
            columns.iter().copied().filter(|column| !has_field(column)).collect();
        let mut has_free_field = false;
        let mut rename = |field: &Field| {
            let lineage = versions_of(field, &candidates);
            let own = columns.iter().copied().find(|column| denotes(&column.name, &field.name));
            let column = own.or_else(|| {
                let is_meant = |column: &&StructField| {
                    lineage.iter().copied().flat_map(names).any(|name| denotes(&column.name, name))
                };
                free.iter().position(is_meant).map(|position| free.remove(position))
            });
            let Some(column) = column else {
                has_free_field = true;
                return field.clone();
            };
            let schemas: Vec<&Schema> = lineage.iter().map(|version| &*version.schema).collect();
            Field {
                name: Arc::clone(if own.is_some() { &field.name } else { &column.name }),
                schema: Arc::new(self.apply(&field.schema, &column.kind, &schemas)),
            }
        };
        let mut fields = Vec::new();
        for field in record.fields() {
            fields.push(if is_oneof(field) {
                let kind = SchemaKind::Struct(field.schema.fields().iter().map(&mut rename).collect());
                Field::new(&field.name, Schema { kind, ..Schema::clone(&field.schema) })
            } else {
                rename(field)
            });
        }
        self.is_incomplete |= has_free_field && !free.is_empty();
        SchemaKind::Struct(fields)
    }
}
