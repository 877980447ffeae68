//! `Cast`: casts fields, or the whole key or value, to another type.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_connect_api::{
    ConfigKey, ConfigProblem, ConfigType, DataError, Datum, Schema, SchemaKind, Settings, Value,
};

use super::kind::{TransformKind, on_part};
use super::part::{PartTransform, RecordFields, SchemaCache, put};
use crate::date_format;

const KEYS: &[ConfigKey] = &[ConfigKey::new(
    "spec",
    ConfigType::List,
    "A list of field:type pairs, or a single type to cast the whole value. The types are int8, int16, \
     int32, int64, float32, float64, boolean and string.",
)];

pub(super) const KIND: TransformKind =
    TransformKind::of_parts("Cast", KEYS, |part, settings| on_part(part, Cast::new(settings)?));

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CastType {
    Int8,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    Boolean,
    String,
}

impl CastType {
    fn named(name: &str) -> Result<Self, ConfigProblem> {
        Ok(match name.trim().to_ascii_lowercase().as_str() {
            "int8" => Self::Int8,
            "int16" => Self::Int16,
            "int32" => Self::Int32,
            "int64" => Self::Int64,
            "float32" => Self::Float32,
            "float64" => Self::Float64,
            "boolean" => Self::Boolean,
            "string" => Self::String,
            _ => return Err(ConfigProblem::new("spec", format!("Unknown cast type {name}"))),
        })
    }

    fn kind(self) -> SchemaKind {
        match self {
            Self::Int8 => SchemaKind::Int8,
            Self::Int16 => SchemaKind::Int16,
            Self::Int32 => SchemaKind::Int32,
            Self::Int64 => SchemaKind::Int64,
            Self::Float32 => SchemaKind::Float32,
            Self::Float64 => SchemaKind::Float64,
            Self::Boolean => SchemaKind::Boolean,
            Self::String => SchemaKind::String,
        }
    }
}

struct Cast {
    whole: Option<CastType>,
    fields: BTreeMap<String, CastType>,
    schemas: SchemaCache,
}

impl Cast {
    fn new(settings: &Settings) -> Result<Self, ConfigProblem> {
        let mut whole = None;
        let mut fields = BTreeMap::new();
        for spec in settings.list("spec") {
            match spec.rsplit_once(':') {
                Some((field, name)) => drop(fields.insert(field.trim().to_owned(), CastType::named(name)?)),
                None => whole = Some(CastType::named(spec)?),
            }
        }
        if whole.is_some() != fields.is_empty() {
            let message = "Specify either field:type pairs or a single type for the whole value";
            return Err(ConfigProblem::new("spec", message));
        }
        Ok(Self { whole, fields, schemas: SchemaCache::new() })
    }

    fn new_schema(
        whole: Option<CastType>,
        fields: &BTreeMap<String, CastType>,
        schema: &Schema,
    ) -> Result<Schema, DataError> {
        if let Some(target) = whole {
            return cast_schema(schema, target);
        }
        let mut cast = schema.clone();
        if let SchemaKind::Struct(known) = &mut cast.kind {
            for field in known {
                if let Some(target) = fields.get(&*field.name) {
                    field.schema = Arc::new(cast_schema(&field.schema, *target)?);
                }
            }
        }
        Ok(cast)
    }
}

/// Returns the schema after a cast. The logical type name is dropped, because it does not apply to the new
/// type.
fn cast_schema(schema: &Schema, target: CastType) -> Result<Schema, DataError> {
    let default = schema.default.clone().map(|value| cast(Some(schema), value, target)).transpose()?;
    Ok(Schema { is_optional: schema.is_optional, default, ..Schema::new(target.kind()) })
}

impl PartTransform for Cast {
    fn change(&mut self, datum: Datum) -> Result<Datum, DataError> {
        if datum.value.is_null() {
            return Ok(datum);
        }
        let whole = self.whole;
        let fields = &self.fields;
        let mut new_schema =
            |schema: &Arc<Schema>| self.schemas.get(schema, |schema| Self::new_schema(whole, fields, schema));
        if let Some(target) = whole {
            let schema = datum.schema.as_ref().map(&mut new_schema).transpose()?;
            return Ok(Datum { value: cast(datum.schema.as_deref(), datum.value, target)?, schema });
        }
        match RecordFields::of(datum, "Cast")? {
            RecordFields::Struct(schema, mut values) => {
                for (field, value) in schema.fields().iter().zip(&mut values) {
                    if let Some(target) = fields.get(&*field.name) {
                        *value = cast(Some(&field.schema), std::mem::replace(value, Value::Null), *target)?;
                    }
                }
                Ok(Datum::new(new_schema(&schema)?, Value::Struct(values)))
            }
            RecordFields::Map(mut entries) => {
                for (field, target) in fields {
                    let old = entries.iter().find(|(key, _)| key.as_text() == Some(field));
                    let old = old.map_or(Value::Null, |(_, value)| value.clone());
                    put(&mut entries, field, cast(None, old, *target)?);
                }
                Ok(Datum::schemaless(Value::Map(entries)))
            }
        }
    }
}

/// Casts as Java does: narrowing drops an integer's high bits, and floating-point numbers are truncated.
fn cast(schema: Option<&Schema>, value: Value, target: CastType) -> Result<Value, DataError> {
    if target == CastType::String {
        return Ok(match value {
            Value::Null | Value::String(_) => value,
            Value::Array(_) | Value::Map(_) | Value::Struct(_) => return Err(unfit(&value)),
            _ => {
                let logical = schema.and_then(|schema| date_format::logical_text(schema, &value));
                Value::from(logical.unwrap_or_else(|| Datum::schemaless(value).to_string()))
            }
        });
    }
    let number = match value {
        Value::Null => return Ok(value),
        Value::Boolean(value) => CastNumber::Integer(value.into()),
        Value::Float32(value) => CastNumber::Decimal(value.into()),
        Value::Float64(value) => CastNumber::Decimal(value),
        Value::String(text) => return parse(&text, target),
        _ => CastNumber::Integer(value.as_integer().ok_or_else(|| unfit(&value))?),
    };
    Ok(number.cast(target))
}

fn unfit(value: &Value) -> DataError {
    let expected = "a number, boolean or string (or bytes, when casting to string)";
    DataError::Unfit { what: "Cast", expected, found: value.kind_name().to_owned() }
}

fn parse(text: &str, target: CastType) -> Result<Value, DataError> {
    let unreadable = || DataError::Unreadable {
        value: text.to_owned(),
        expected: format!("a valid {}", target.kind().name()),
    };
    let parsed = match target {
        CastType::Int8 => text.parse().ok().map(Value::Int8),
        CastType::Int16 => text.parse().ok().map(Value::Int16),
        CastType::Int32 => text.parse().ok().map(Value::Int32),
        CastType::Int64 => text.parse().ok().map(Value::Int64),
        CastType::Float32 => text.trim().parse().ok().map(Value::Float32),
        CastType::Float64 => text.trim().parse().ok().map(Value::Float64),
        CastType::Boolean => Some(Value::Boolean(text.eq_ignore_ascii_case("true"))),
        CastType::String => Some(Value::from(text)),
    };
    parsed.ok_or_else(unreadable)
}

#[derive(Clone, Copy)]
enum CastNumber {
    Integer(i64),
    Decimal(f64),
}

impl CastNumber {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_precision_loss,
        reason = "a cast in Java's sense"
    )]
    fn cast(self, target: CastType) -> Value {
        // Java converts a floating-point number to int before narrowing it further.
        let (int, long) = match self {
            Self::Integer(value) => (value as i32, value),
            Self::Decimal(value) => (value as i32, value as i64),
        };
        let double = match self {
            Self::Integer(value) => value as f64,
            Self::Decimal(value) => value,
        };
        match target {
            CastType::Int8 => Value::Int8(int as i8),
            CastType::Int16 => Value::Int16(int as i16),
            CastType::Int32 => Value::Int32(int),
            CastType::Int64 => Value::Int64(long),
            CastType::Float32 => Value::Float32(double as f32),
            CastType::Float64 => Value::Float64(double),
            CastType::Boolean => Value::Boolean(long != 0),
            CastType::String => Value::from(long.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{build, map, text};
    use super::*;

    #[test]
    fn fields_get_their_new_types_in_value_and_schema() {
        let schema = Schema::of_fields([
            ("id", Schema::new(SchemaKind::Int64)),
            ("price", Schema::new(SchemaKind::String).optional()),
            ("name", Schema::new(SchemaKind::String)),
        ]);
        let values = vec![Value::Int64(300), text("1.5"), text("x")];
        let mut cast = build("Cast$Value", &[("spec", "id:int8,price:float64")]);
        let changed = cast(Datum::new(Arc::new(schema), Value::Struct(values))).unwrap();
        assert_eq!(changed.value, Value::Struct(vec![Value::Int8(44), Value::Float64(1.5), text("x")]));
        assert_eq!(changed.value.check(changed.schema.as_ref().unwrap()), Ok(()));
    }

    #[test]
    fn a_single_type_casts_the_whole_value() {
        let mut to_int = build("Cast$Value", &[("spec", "int32")]);
        assert_eq!(to_int(Datum::schemaless(Value::Float64(-3.9))).unwrap().value, Value::Int32(-3));
        assert_eq!(to_int(Datum::schemaless(Value::Boolean(true))).unwrap().value, Value::Int32(1));
        let error = to_int(Datum::schemaless(text("many"))).unwrap_err();
        assert_eq!(error.to_string(), "many is not a valid int32");
        let mut to_text = build("Cast$Value", &[("spec", "string")]);
        assert_eq!(to_text(Datum::schemaless(Value::Float64(1.0))).unwrap().value, text("1.0"));
    }

    #[test]
    fn a_missing_schemaless_field_becomes_null() {
        let mut cast = build("Cast$Value", &[("spec", "a:string")]);
        let changed = cast(map(&[("b", Value::Int8(1))])).unwrap();
        assert_eq!(changed, map(&[("b", Value::Int8(1)), ("a", Value::Null)]));
    }
}
