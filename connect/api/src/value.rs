//! Connect values, their validation against a schema, and [`Datum`], which pairs a value with its optional
//! schema.

use std::fmt::{self, Write as _};
use std::sync::Arc;

use bytes::Bytes;
use tidemill_text::NumberText;

use crate::schema::{Field, Schema, SchemaKind};

/// A Connect value. Schemaless objects are maps with string keys.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// Null.
    Null,
    /// See [`SchemaKind::Boolean`].
    Boolean(bool),
    /// See [`SchemaKind::Int8`].
    Int8(i8),
    /// See [`SchemaKind::Int16`].
    Int16(i16),
    /// See [`SchemaKind::Int32`].
    Int32(i32),
    /// See [`SchemaKind::Int64`].
    Int64(i64),
    /// See [`SchemaKind::Float32`].
    Float32(f32),
    /// See [`SchemaKind::Float64`].
    Float64(f64),
    /// See [`SchemaKind::String`]. Records can share a string, so that a repeated one is allocated once.
    String(Arc<str>),
    /// See [`SchemaKind::Bytes`].
    Bytes(Bytes),
    /// See [`SchemaKind::Array`].
    Array(Vec<Value>),
    /// See [`SchemaKind::Map`]. Entries are in insertion order.
    Map(Vec<(Value, Value)>),
    /// The values of a struct's fields, in the order of its schema.
    Struct(Vec<Value>),
}

/// A value that does not match its schema.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("schema mismatch: expected {expected}, found {found}{}", path_text(path))]
pub struct SchemaMismatch {
    /// The type name of the schema.
    pub expected: &'static str,
    /// The type name of the value.
    pub found: &'static str,
    /// The path of the mismatched field, innermost name first.
    pub path: Vec<String>,
}

fn path_text(path: &[String]) -> String {
    let path: Vec<&str> = path.iter().rev().map(String::as_str).collect();
    if path.is_empty() { String::new() } else { format!(" in field {}", path.join(".")) }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::String(text.into())
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::String(text.into())
    }
}

impl Value {
    /// Returns the Connect type name of the value.
    #[must_use]
    pub fn kind_name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean(_) => "boolean",
            Self::Int8(_) => "int8",
            Self::Int16(_) => "int16",
            Self::Int32(_) => "int32",
            Self::Int64(_) => "int64",
            Self::Float32(_) => "float",
            Self::Float64(_) => "double",
            Self::String(_) => "string",
            Self::Bytes(_) => "bytes",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Struct(_) => "struct",
        }
    }

    /// Returns whether the value is [`Null`](Self::Null).
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Returns the string, or `None` for other types.
    #[must_use]
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::String(text) => Some(text),
            _ => None,
        }
    }

    /// Returns an integer of any width as `i64`, or `None` for other types.
    #[must_use]
    pub fn as_integer(&self) -> Option<i64> {
        match self {
            Self::Int8(value) => Some((*value).into()),
            Self::Int16(value) => Some((*value).into()),
            Self::Int32(value) => Some((*value).into()),
            Self::Int64(value) => Some(*value),
            _ => None,
        }
    }

    /// Checks recursively that the value matches `schema`.
    ///
    /// # Errors
    /// [`SchemaMismatch`] for the first nested value that does not match.
    #[inline]
    pub fn check(&self, schema: &Schema) -> Result<(), SchemaMismatch> {
        if self.is_scalar_of(schema) { Ok(()) } else { self.check_nested(schema) }
    }

    /// Returns whether the value is null or a scalar, and matches `schema`. Most fields are, and need no further call.
    #[inline]
    fn is_scalar_of(&self, schema: &Schema) -> bool {
        match self {
            Self::Null => schema.is_optional || schema.default.is_some(),
            Self::Boolean(_) => matches!(schema.kind, SchemaKind::Boolean),
            Self::Int8(_) => matches!(schema.kind, SchemaKind::Int8),
            Self::Int16(_) => matches!(schema.kind, SchemaKind::Int16),
            Self::Int32(_) => matches!(schema.kind, SchemaKind::Int32),
            Self::Int64(_) => matches!(schema.kind, SchemaKind::Int64),
            Self::Float32(_) => matches!(schema.kind, SchemaKind::Float32),
            Self::Float64(_) => matches!(schema.kind, SchemaKind::Float64),
            Self::String(_) => matches!(schema.kind, SchemaKind::String),
            Self::Bytes(_) => matches!(schema.kind, SchemaKind::Bytes),
            Self::Array(_) | Self::Map(_) | Self::Struct(_) => false,
        }
    }

    fn check_nested(&self, schema: &Schema) -> Result<(), SchemaMismatch> {
        match (self, &schema.kind) {
            (Self::Array(elements), SchemaKind::Array(element)) => {
                elements.iter().try_for_each(|value| value.check(element))
            }
            (Self::Map(entries), SchemaKind::Map(key, value)) => {
                entries.iter().try_for_each(|(entry_key, entry_value)| {
                    entry_key.check(key)?;
                    entry_value.check(value)
                })
            }
            (Self::Struct(values), SchemaKind::Struct(fields)) if values.len() == fields.len() => {
                values.iter().zip(fields).try_for_each(|(value, field)| {
                    value.check(&field.schema).map_err(|mut mismatch| {
                        mismatch.path.push(field.name.to_string());
                        mismatch
                    })
                })
            }
            (found, expected) => {
                Err(SchemaMismatch { expected: expected.name(), found: found.kind_name(), path: Vec::new() })
            }
        }
    }
}

/// A value with its optional schema. `Display` follows Java's `toString`, except that bytes are written as
/// base64.
#[derive(Debug, Clone, PartialEq)]
pub struct Datum {
    /// The schema.
    pub schema: Option<Arc<Schema>>,
    /// The value.
    pub value: Value,
}

impl Datum {
    /// A schemaless null.
    pub const NULL: Self = Self { schema: None, value: Value::Null };

    /// Pairs a value with its schema.
    #[must_use]
    pub fn new(schema: Arc<Schema>, value: Value) -> Self {
        Self { schema: Some(schema), value }
    }

    /// Creates a schemaless datum.
    #[must_use]
    pub fn schemaless(value: Value) -> Self {
        Self { schema: None, value }
    }

    /// Returns a field of a struct, or an entry of a map with string keys.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<&Value> {
        match &self.value {
            Value::Struct(values) => values.get(self.schema.as_ref()?.position(name)?),
            Value::Map(entries) => {
                entries.iter().find(|(key, _)| key.as_text() == Some(name)).map(|(_, value)| value)
            }
            _ => None,
        }
    }
}

impl fmt::Display for Datum {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_value(formatter, self.schema.as_deref(), &self.value)
    }
}

fn write_value(formatter: &mut fmt::Formatter<'_>, schema: Option<&Schema>, value: &Value) -> fmt::Result {
    match value {
        Value::Null => formatter.write_str("null"),
        Value::Boolean(value) => write!(formatter, "{value}"),
        Value::Int8(value) => write!(formatter, "{value}"),
        Value::Int16(value) => write!(formatter, "{value}"),
        Value::Int32(value) => write!(formatter, "{value}"),
        Value::Int64(value) => write!(formatter, "{value}"),
        Value::Float32(value) => write!(formatter, "{}", NumberText(*value)),
        Value::Float64(value) => write!(formatter, "{}", NumberText(*value)),
        Value::String(value) => formatter.write_str(value),
        Value::Bytes(value) => {
            use base64::Engine as _;
            formatter.write_str(&base64::engine::general_purpose::STANDARD.encode(value))
        }
        Value::Array(elements) => {
            let element = match schema.map(|schema| &schema.kind) {
                Some(SchemaKind::Array(element)) => Some(&**element),
                _ => None,
            };
            write_list(formatter, ["[", ", ", "]"], elements, |formatter, value| {
                write_value(formatter, element, value)
            })
        }
        Value::Map(entries) => {
            let (key, value) = match schema.map(|schema| &schema.kind) {
                Some(SchemaKind::Map(key, value)) => (Some(&**key), Some(&**value)),
                _ => (None, None),
            };
            write_list(formatter, ["{", ", ", "}"], entries, |formatter, entry| {
                write_value(formatter, key, &entry.0)?;
                formatter.write_char('=')?;
                write_value(formatter, value, &entry.1)
            })
        }
        Value::Struct(values) => {
            let fields = schema.map_or(&[][..], Schema::fields);
            let present: Vec<(&Field, &Value)> =
                fields.iter().zip(values).filter(|(_, value)| !value.is_null()).collect();
            write_list(formatter, ["Struct{", ",", "}"], &present, |formatter, (field, value)| {
                write!(formatter, "{}=", field.name)?;
                write_value(formatter, Some(&field.schema), value)
            })
        }
    }
}

fn write_list<T>(
    formatter: &mut fmt::Formatter<'_>,
    [open, between, close]: [&str; 3],
    items: &[T],
    write: impl Fn(&mut fmt::Formatter<'_>, &T) -> fmt::Result,
) -> fmt::Result {
    formatter.write_str(open)?;
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            formatter.write_str(between)?;
        }
        write(formatter, item)?;
    }
    formatter.write_str(close)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mismatch_names_the_field() {
        let address = Schema::of_fields([("street", Schema::new(SchemaKind::String))]);
        let schema =
            Schema::of_fields([("id", Schema::new(SchemaKind::Int64)), ("address", address.optional())]);
        let value = |id, address| Value::Struct(vec![id, address]);
        assert_eq!(value(Value::Int64(1), Value::Null).check(&schema), Ok(()));
        let error = value(Value::Int64(1), Value::Struct(vec![Value::Null])).check(&schema).unwrap_err();
        assert_eq!(error.to_string(), "schema mismatch: expected string, found null in field address.street");
        let error = value(Value::Int32(1), Value::Null).check(&schema).unwrap_err();
        assert_eq!(error.to_string(), "schema mismatch: expected int64, found int32 in field id");
    }

    #[test]
    fn a_struct_prints_as_in_java() {
        let numbers = SchemaKind::Array(Arc::new(Schema::new(SchemaKind::Float64)));
        let schema = Schema::of_fields([
            ("id", Schema::new(SchemaKind::Int64)),
            ("gone", Schema::new(SchemaKind::String).optional()),
            ("numbers", Schema::new(numbers)),
        ]);
        let numbers = Value::Array(vec![Value::Float64(1.0), Value::Float64(1e10)]);
        let value = Value::Struct(vec![Value::Int64(7), Value::Null, numbers]);
        assert_eq!(Datum::new(Arc::new(schema), value).to_string(), "Struct{id=7,numbers=[1.0, 1.0E10]}");
        let map = Value::Map(vec![(Value::from("a"), Value::Boolean(true))]);
        assert_eq!(Datum::schemaless(map).to_string(), "{a=true}");
    }
}
