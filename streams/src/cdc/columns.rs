//! A serde deserializer over a Connect value, which reads logical types by their meaning instead of by their encoding.

use std::sync::LazyLock;

use serde::de::value::{Error, SeqDeserializer};
use serde::de::{DeserializeSeed, Deserializer, Error as _, IntoDeserializer, MapAccess, Visitor};
use serde::forward_to_deserialize_any;
use tidemill_connect_api::{
    Datum, LogicalType, Placeholder, Schema, SchemaKind, Value, decimal_scale, decimal_text,
};

static PLACEHOLDER: LazyLock<Placeholder> = LazyLock::new(Placeholder::default);

/// A row, a column or a part of one.
#[derive(Clone, Copy)]
pub(super) struct Column<'a> {
    pub(super) value: &'a Value,
    schema: Option<&'a Schema>,
}

/// A field of a struct, or an entry of a map.
pub(super) struct Entry<'a> {
    pub(super) name: Value,
    pub(super) column: Column<'a>,
}

impl<'a> Column<'a> {
    pub(super) fn of(datum: &'a Datum) -> Self {
        Self { value: &datum.value, schema: datum.schema.as_deref() }
    }

    /// Returns the fields of a struct or the entries of a map.
    pub(super) fn entries(self) -> Vec<Entry<'a>> {
        match (self.value, self.schema.map(|schema| &schema.kind)) {
            (Value::Struct(values), Some(SchemaKind::Struct(fields))) => {
                let columns = values.iter().zip(fields).map(|(value, field)| Entry {
                    name: Value::String(field.name.clone()),
                    column: Self { value, schema: Some(&field.schema) },
                });
                columns.collect()
            }
            (Value::Map(entries), kind) => {
                let schema = if let Some(SchemaKind::Map(_, values)) = kind { Some(&**values) } else { None };
                entries
                    .iter()
                    .map(|(name, value)| Entry { name: name.clone(), column: Self { value, schema } })
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    pub(super) fn field(self, name: &str) -> Option<Self> {
        let mut entries = self.entries().into_iter();
        entries.find(|entry| entry.name.as_text() == Some(name)).map(|entry| entry.column)
    }

    fn logical_type(self) -> Option<LogicalType> {
        let name = self.schema?.name.as_deref()?;
        // A Protobuf message loses the package of its name.
        let is_variable_decimal = name.rsplit('.').next() == Some("VariableScaleDecimal");
        if is_variable_decimal { Some(LogicalType::VariableDecimal) } else { LogicalType::named(name) }
    }

    fn decimal(self) -> Option<String> {
        match (self.logical_type()?, self.value) {
            (LogicalType::Decimal, Value::Bytes(bytes)) => {
                Some(decimal_text(bytes, decimal_scale(self.schema?)))
            }
            (LogicalType::VariableDecimal, Value::Struct(parts)) => match parts.as_slice() {
                [Value::Int32(scale), Value::Bytes(bytes)] => Some(decimal_text(bytes, *scale)),
                _ => None,
            },
            _ => None,
        }
    }

    /// Returns a date or time in ISO 8601. A timestamp that is a number has no time zone.
    fn iso_text(self) -> Option<String> {
        let text = self.logical_type()?.iso_text(self.value.as_integer()?)?;
        Some(text.trim_end_matches('Z').to_owned())
    }

    /// Returns the digits of a decimal, or a string that may hold some.
    fn number_text(self) -> Option<String> {
        self.decimal().or_else(|| self.value.as_text().map(str::to_owned))
    }

    /// Rejects the placeholder of an unchanged TOASTed value. A struct or map is checked field by field, because the fields
    /// that a type ignores may have one.
    fn check_available(self) -> Result<(), Error> {
        let is_column =
            !matches!(self.value, Value::Struct(_) | Value::Map(_)) || self.logical_type().is_some();
        if is_column && PLACEHOLDER.matches(self.value) {
            return Err(Error::custom(
                "the event omits this unchanged value; set REPLICA IDENTITY FULL on the table",
            ));
        }
        Ok(())
    }

    fn visit_integer<'de, V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let integer = self.value.as_integer().or_else(|| self.decimal()?.parse().ok());
        match integer {
            Some(integer) => visitor.visit_i64(integer),
            None => self.deserialize_any(visitor),
        }
    }

    fn visit_float<'de, V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.check_available()?;
        match self.number_text().and_then(|text| text.parse().ok()) {
            Some(float) => visitor.visit_f64(float),
            None => self.deserialize_any(visitor),
        }
    }

    fn visit_text<'de, V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.check_available()?;
        match self.value {
            Value::String(text) => visitor.visit_str(text),
            Value::Bytes(bytes) if self.logical_type() != Some(LogicalType::Decimal) => {
                visitor.visit_bytes(bytes)
            }
            Value::Float32(float) => visitor.visit_string(float.to_string()),
            Value::Float64(float) => visitor.visit_string(float.to_string()),
            _ => self.deserialize_any(visitor),
        }
    }

    fn visit_elements<'de, V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.check_available()?;
        match self.value {
            Value::Struct(_) => SeqDeserializer::new(self.entries().into_iter().map(|entry| entry.column))
                .deserialize_any(visitor),
            _ => self.deserialize_any(visitor),
        }
    }

    /// Returns the content of a `json` or `jsonb` column.
    fn document(self) -> Result<Option<serde_json::Value>, Error> {
        self.check_available()?;
        let text = self.value.as_text().filter(|_| self.logical_type() == Some(LogicalType::Json));
        text.map(serde_json::from_str).transpose().map_err(Error::custom)
    }
}

/// Defines methods of a deserializer that all call `$visit`.
macro_rules! forward_to {
    ($visit:ident: $($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.$visit(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for Column<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if let Some(document) = self.document()? {
            return document.deserialize_any(visitor).map_err(Error::custom);
        }
        if let Some(text) = self.decimal().or_else(|| self.iso_text()) {
            return visitor.visit_string(text);
        }
        match self.value {
            Value::Null => visitor.visit_unit(),
            Value::Boolean(value) => visitor.visit_bool(*value),
            Value::Int8(value) => visitor.visit_i8(*value),
            Value::Int16(value) => visitor.visit_i16(*value),
            Value::Int32(value) => visitor.visit_i32(*value),
            Value::Int64(value) => visitor.visit_i64(*value),
            Value::Float32(value) => visitor.visit_f32(*value),
            Value::Float64(value) => visitor.visit_f64(*value),
            Value::String(text) => visitor.visit_str(text),
            // `serde_json::Value` has no bytes.
            Value::Bytes(bytes) => SeqDeserializer::new(bytes.iter().copied()).deserialize_any(visitor),
            Value::Array(elements) => {
                let kind = self.schema.map(|schema| &schema.kind);
                let schema =
                    if let Some(SchemaKind::Array(element)) = kind { Some(&**element) } else { None };
                SeqDeserializer::new(elements.iter().map(|value| Column { value, schema }))
                    .deserialize_any(visitor)
            }
            Value::Map(_) | Value::Struct(_) => {
                visitor.visit_map(EntryAccess { rest: self.entries().into_iter(), current: None })
            }
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        // The table stores rows as JSON, which has only one null.
        let is_null_document = self.value.as_text().map(str::trim) == Some("null")
            && self.logical_type() == Some(LogicalType::Json);
        if self.value.is_null() || is_null_document { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _length: usize, visitor: V) -> Result<V::Value, Error> {
        if self.schema.is_none() && matches!(self.value, Value::Map(_)) {
            return Err(Error::custom(
                "columns without a schema have no order; read them as a struct, not a tuple",
            ));
        }
        self.visit_elements(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match (self.document()?, self.value.as_text()) {
            (Some(document), _) => document.deserialize_enum(name, variants, visitor).map_err(Error::custom),
            (None, Some(text)) => visitor.visit_enum(text.into_deserializer()),
            (None, None) => self.deserialize_any(visitor),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    forward_to!(visit_integer: deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128);
    forward_to!(visit_integer: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128);
    forward_to!(visit_float: deserialize_f32 deserialize_f64);
    forward_to!(visit_text: deserialize_str deserialize_string deserialize_bytes deserialize_byte_buf);
    forward_to!(visit_elements: deserialize_seq);
    forward_to_deserialize_any! { bool char unit unit_struct tuple_struct map struct identifier }
}

impl IntoDeserializer<'_> for Column<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// Visits the entries of a struct or map, and adds the name of an entry to its error.
struct EntryAccess<'a> {
    rest: std::vec::IntoIter<Entry<'a>>,
    current: Option<Entry<'a>>,
}

impl<'de> MapAccess<'de> for EntryAccess<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        self.current = self.rest.next();
        self.current
            .as_ref()
            .map(|entry| seed.deserialize(Column { value: &entry.name, schema: None }))
            .transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        let Entry { name, column } =
            self.current.take().ok_or_else(|| Error::custom("a value has no name"))?;
        seed.deserialize(column)
            .map_err(|error| Error::custom(format_args!("{}: {error}", name.as_text().unwrap_or("an entry"))))
    }
}
