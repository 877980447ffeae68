//! Columns and their types, in ksqlDB's JSON notation.

use serde::{Deserialize, Serialize};
use tidemill_sql_core::schema::{Column, Namespace, SqlType};

/// A column, or a field of a struct.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct FieldInfo {
    pub name: String,
    pub schema: SchemaInfo,
    /// `KEY` or `HEADER`. A value column has none.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Only a header column has this member. It is null if the column holds all headers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub header_key: Option<Option<String>>,
}

impl FieldInfo {
    pub(crate) fn value(name: &str, kind: &SqlType) -> Self {
        Self { name: name.to_owned(), schema: SchemaInfo::of(kind), role: None, header_key: None }
    }

    pub(crate) fn key(name: &str, kind: &SqlType) -> Self {
        Self { role: Some("KEY".to_owned()), ..Self::value(name, kind) }
    }

    pub(crate) fn of(column: &Column) -> Self {
        match &column.namespace {
            Namespace::Key => Self::key(&column.name, &column.kind),
            Namespace::Value => Self::value(&column.name, &column.kind),
            Namespace::Headers(key) => Self {
                role: Some("HEADER".to_owned()),
                header_key: Some(key.as_deref().map(str::to_owned)),
                ..Self::value(&column.name, &column.kind)
            },
        }
    }
}

/// A SQL type. The notation has no place for the key type of a map.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SchemaInfo {
    /// The name without parameters, such as `ARRAY`.
    #[serde(rename = "type")]
    pub base_name: String,
    /// The fields of a struct.
    pub fields: Option<Vec<FieldInfo>>,
    /// The elements of an array, or the values of a map.
    pub member_schema: Option<Box<SchemaInfo>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parameters: Option<DecimalParameters>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct DecimalParameters {
    pub precision: u32,
    pub scale: u32,
}

impl SchemaInfo {
    pub(crate) fn of(kind: &SqlType) -> Self {
        let mut schema = Self { base_name: kind.base_name().to_owned(), ..Self::default() };
        match kind {
            SqlType::Array(member) | SqlType::Map(_, member) => {
                schema.member_schema = Some(Box::new(Self::of(member)));
            }
            SqlType::Struct(fields) => {
                schema.fields =
                    Some(fields.iter().map(|field| FieldInfo::value(&field.name, &field.kind)).collect());
            }
            &SqlType::Decimal { precision, scale } => {
                schema.parameters = Some(DecimalParameters { precision, scale });
            }
            _ => {}
        }
        schema
    }
}
