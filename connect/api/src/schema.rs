//! Schemas, which describe the types of values like Kafka Connect's `ConnectSchema`.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::value::Value;

/// `org.apache.kafka.connect.data.Decimal`: bytes, the unscaled value in big-endian two's complement. The
/// schema parameter `scale` holds the scale.
pub const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";
/// `org.apache.kafka.connect.data.Date`: int32, days since the Unix epoch.
pub const DATE: &str = "org.apache.kafka.connect.data.Date";
/// `org.apache.kafka.connect.data.Time`: int32, milliseconds since midnight.
pub const TIME: &str = "org.apache.kafka.connect.data.Time";
/// `org.apache.kafka.connect.data.Timestamp`: int64, milliseconds since the Unix epoch.
pub const TIMESTAMP: &str = "org.apache.kafka.connect.data.Timestamp";

/// The physical type of a schema.
#[derive(Debug, Clone, PartialEq)]
pub enum SchemaKind {
    /// A boolean.
    Boolean,
    /// An 8-bit signed integer.
    Int8,
    /// A 16-bit signed integer.
    Int16,
    /// A 32-bit signed integer.
    Int32,
    /// A 64-bit signed integer.
    Int64,
    /// A 32-bit IEEE 754 floating-point number.
    Float32,
    /// A 64-bit IEEE 754 floating-point number.
    Float64,
    /// A UTF-8 string.
    String,
    /// A byte array.
    Bytes,
    /// An array with the given element schema.
    Array(Arc<Schema>),
    /// A map with the given key and value schemas.
    Map(Arc<Schema>, Arc<Schema>),
    /// A struct of named fields, in order.
    Struct(Vec<Field>),
}

impl SchemaKind {
    /// Returns the type name that `JsonConverter` uses.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Boolean => "boolean",
            Self::Int8 => "int8",
            Self::Int16 => "int16",
            Self::Int32 => "int32",
            Self::Int64 => "int64",
            Self::Float32 => "float",
            Self::Float64 => "double",
            Self::String => "string",
            Self::Bytes => "bytes",
            Self::Array(_) => "array",
            Self::Map(..) => "map",
            Self::Struct(_) => "struct",
        }
    }
}

/// A field of a struct.
#[derive(Debug, Clone, PartialEq)]
pub struct Field {
    /// The field name, unique within the struct.
    pub name: Arc<str>,
    /// The field's schema.
    pub schema: Arc<Schema>,
}

impl Field {
    /// Creates a field.
    #[must_use]
    pub fn new(name: &str, schema: Schema) -> Self {
        Self { name: name.into(), schema: Arc::new(schema) }
    }
}

/// A type with its metadata.
///
/// Share one `Arc<Schema>` among records of the same type: converters and transforms cache their work by
/// pointer.
#[derive(Debug, Clone, PartialEq)]
pub struct Schema {
    /// The physical type.
    pub kind: SchemaKind,
    /// Whether a value may be null.
    pub is_optional: bool,
    /// The schema name, which may denote a logical type such as [`TIMESTAMP`] or `io.debezium.data.Json`.
    pub name: Option<Arc<str>>,
    /// The version of the named schema.
    pub version: Option<i32>,
    /// A description.
    pub doc: Option<Arc<str>>,
    /// The parameters of the logical type, such as the `scale` of a decimal.
    pub parameters: BTreeMap<String, String>,
    /// The default for a missing value.
    pub default: Option<Value>,
}

impl Schema {
    /// Creates a required (non-nullable) schema.
    #[must_use]
    pub fn new(kind: SchemaKind) -> Self {
        Self {
            kind,
            is_optional: false,
            name: None,
            version: None,
            doc: None,
            parameters: BTreeMap::new(),
            default: None,
        }
    }

    /// Creates a struct schema with the given fields.
    #[must_use]
    pub fn of_fields<const N: usize>(fields: [(&str, Self); N]) -> Self {
        let field = |(name, schema): (&str, Self)| Field::new(name, schema);
        Self::new(SchemaKind::Struct(fields.into_iter().map(field).collect()))
    }

    /// Makes the schema optional (nullable).
    #[must_use]
    pub fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    /// Sets the schema name.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.into()), ..self }
    }

    /// Sets the schema version.
    #[must_use]
    pub fn versioned(self, version: i32) -> Self {
        Self { version: Some(version), ..self }
    }

    /// Adds a parameter.
    #[must_use]
    pub fn parameter(mut self, name: &str, value: impl ToString) -> Self {
        self.parameters.insert(name.to_owned(), value.to_string());
        self
    }

    /// Returns the fields of a struct; empty for other types.
    #[must_use]
    pub fn fields(&self) -> &[Field] {
        match &self.kind {
            SchemaKind::Struct(fields) => fields,
            _ => &[],
        }
    }

    /// Returns the index of a struct field.
    #[must_use]
    pub fn position(&self, field: &str) -> Option<usize> {
        self.fields().iter().position(|known| &*known.name == field)
    }

    /// Returns whether the schema has this name.
    #[must_use]
    pub fn is_named(&self, name: &str) -> bool {
        self.name.as_deref() == Some(name)
    }
}
