//! `TimestampConverter`: converts timestamps between strings, Unix time and Connect's `Date`, `Time` and
//! `Timestamp` types. Null passes through.

use std::sync::Arc;

use tidemill_connect_api::{
    ConfigKey, ConfigProblem, ConfigType, DATE, DataError, Datum, Schema, SchemaKind, Settings, TIME,
    TIMESTAMP, Value,
};
use tidemill_date_format::{DateFormat, Dialect, TimeZone};

use super::kind::{TransformKind, on_part};
use super::part::{PartTransform, RecordFields, SchemaCache};

const KEYS: &[ConfigKey] = &[
    ConfigKey::new("target.type", ConfigType::String, "The representation to convert to.").one_of(&[
        "string",
        "unix",
        "Date",
        "Time",
        "Timestamp",
    ]),
    ConfigKey::new("field", ConfigType::String, "The field to convert; if empty, the whole key or value.")
        .or(""),
    ConfigKey::new("format", ConfigType::String, "The SimpleDateFormat pattern for string input or output.")
        .or(""),
    ConfigKey::new("unix.precision", ConfigType::String, "The unit of Unix time values.")
        .or("milliseconds")
        .one_of(&["seconds", "milliseconds", "microseconds", "nanoseconds"]),
];

pub(super) const KIND: TransformKind =
    TransformKind::of_parts("TimestampConverter", KEYS, |part, settings| {
        let forms = TimestampConversion::new(settings)?;
        let field = settings.text("field").to_owned();
        on_part(part, TimestampConverter { forms, field, schemas: SchemaCache::new() })
    });

const DAY_MS: i64 = 86_400_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum TargetType {
    Text,
    Unix,
    Date,
    Time,
    Timestamp,
}

struct TimestampConverter {
    forms: TimestampConversion,
    field: String,
    schemas: SchemaCache,
}

struct TimestampConversion {
    target: TargetType,
    format: Option<DateFormat>,
    /// The precision of Unix time values.
    units_per_second: i64,
}

impl TimestampConversion {
    fn new(settings: &Settings) -> Result<Self, ConfigProblem> {
        let target = match settings.text("target.type").trim().to_ascii_lowercase().as_str() {
            "string" => TargetType::Text,
            "unix" => TargetType::Unix,
            "date" => TargetType::Date,
            "time" => TargetType::Time,
            _ => TargetType::Timestamp,
        };
        let pattern = settings.text("format");
        if target == TargetType::Text && pattern.trim().is_empty() {
            return Err(ConfigProblem::new("format", "format is required when target.type is string"));
        }
        let format = (!pattern.trim().is_empty())
            .then(|| DateFormat::new(pattern, Dialect::SimpleDateFormat))
            .transpose();
        let format = format.map_err(|error| ConfigProblem::new("format", error.to_string()))?;
        let units_per_second = match settings.text("unix.precision").trim().to_ascii_lowercase().as_str() {
            "seconds" => 1,
            "microseconds" => 1_000_000,
            "nanoseconds" => 1_000_000_000,
            _ => 1_000,
        };
        Ok(Self { target, format, units_per_second })
    }

    fn schema(&self, is_optional: bool) -> Schema {
        let schema = match self.target {
            TargetType::Text => Schema::new(SchemaKind::String),
            TargetType::Unix => Schema::new(SchemaKind::Int64),
            TargetType::Date => Schema::new(SchemaKind::Int32).named(DATE).versioned(1),
            TargetType::Time => Schema::new(SchemaKind::Int32).named(TIME).versioned(1),
            TargetType::Timestamp => Schema::new(SchemaKind::Int64).named(TIMESTAMP).versioned(1),
        };
        Schema { is_optional, ..schema }
    }

    fn convert(&self, schema: Option<&Schema>, value: &Value) -> Result<Value, DataError> {
        let Some(milliseconds) = self.read(schema, value)? else { return Ok(Value::Null) };
        let small = |number: i64| i32::try_from(number).map_err(|_| out_of_range(value));
        Ok(match self.target {
            TargetType::Text => {
                let format = self.format.as_ref().ok_or_else(|| out_of_range(value))?;
                Value::from(format.format(milliseconds, &TimeZone::UTC).ok_or_else(|| out_of_range(value))?)
            }
            TargetType::Unix => {
                let units = i128::from(milliseconds) * i128::from(self.units_per_second);
                Value::Int64(i64::try_from(units.div_euclid(1_000)).map_err(|_| out_of_range(value))?)
            }
            TargetType::Date => Value::Int32(small(milliseconds.div_euclid(DAY_MS))?),
            TargetType::Time => Value::Int32(small(milliseconds.rem_euclid(DAY_MS))?),
            TargetType::Timestamp => Value::Int64(milliseconds),
        })
    }

    /// Returns a value as milliseconds since the Unix epoch. Its unit comes from its logical type, or else
    /// from its value type.
    fn read(&self, schema: Option<&Schema>, value: &Value) -> Result<Option<i64>, DataError> {
        let is = |name| schema.is_some_and(|schema| schema.is_named(name));
        Ok(Some(match value {
            Value::Null => return Ok(None),
            Value::String(text) => {
                let format = self.format.as_ref().ok_or_else(|| DataError::Unfit {
                    what: "TimestampConverter without a format",
                    expected: "a number, date or time",
                    found: "a string".to_owned(),
                })?;
                let time = format.parse(text).and_then(|time| time.milliseconds(&TimeZone::UTC));
                time.ok_or_else(|| DataError::Unreadable {
                    value: text.to_string(),
                    expected: format!("a timestamp in the format {}", format.pattern()),
                })?
            }
            Value::Int32(days) if is(DATE) => i64::from(*days) * DAY_MS,
            Value::Int32(milliseconds) if is(TIME) => i64::from(*milliseconds),
            Value::Int64(milliseconds) if is(TIMESTAMP) => *milliseconds,
            Value::Int64(units) => {
                let milliseconds = i128::from(*units) * 1_000 / i128::from(self.units_per_second);
                i64::try_from(milliseconds).map_err(|_| out_of_range(value))?
            }
            _ => {
                let expected = "an int64, string, date or time";
                let found = value.kind_name().to_owned();
                return Err(DataError::Unfit { what: "TimestampConverter", expected, found });
            }
        }))
    }
}

fn out_of_range(value: &Value) -> DataError {
    let value = Datum::schemaless(value.clone()).to_string();
    DataError::Unreadable { value, expected: "within the range of the target type".to_owned() }
}

impl PartTransform for TimestampConverter {
    fn change(&mut self, datum: Datum) -> Result<Datum, DataError> {
        let forms = &self.forms;
        if self.field.is_empty() {
            let value = forms.convert(datum.schema.as_deref(), &datum.value)?;
            let schema = datum
                .schema
                .as_ref()
                .map(|schema| self.schemas.get(schema, |schema| Ok(forms.schema(schema.is_optional))));
            return Ok(Datum { schema: schema.transpose()?, value });
        }
        if datum.value.is_null() {
            return Ok(datum);
        }
        match RecordFields::of(datum, "TimestampConverter")? {
            RecordFields::Struct(schema, mut values) => {
                let Some(position) = schema.position(&self.field) else {
                    return Ok(Datum::new(schema, Value::Struct(values)));
                };
                values[position] =
                    forms.convert(Some(&schema.fields()[position].schema), &values[position])?;
                let schema = self.schemas.get(&schema, |schema| {
                    let mut fields = schema.fields().to_vec();
                    let is_optional = fields[position].schema.is_optional;
                    fields[position].schema = Arc::new(forms.schema(is_optional));
                    Ok(Schema { kind: SchemaKind::Struct(fields), default: None, ..schema.clone() })
                })?;
                Ok(Datum::new(schema, Value::Struct(values)))
            }
            RecordFields::Map(mut entries) => {
                for (_, value) in entries.iter_mut().filter(|(key, _)| key.as_text() == Some(&self.field)) {
                    *value = forms.convert(None, value)?;
                }
                Ok(Datum::schemaless(Value::Map(entries)))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{build, map, text, try_build};
    use super::*;

    #[test]
    fn timestamps_convert_between_representations() {
        let convert = |config: &[(&str, &str)], value| {
            build("TimestampConverter$Value", config)(Datum::schemaless(value)).unwrap().value
        };
        let format = ("format", "yyyy-MM-dd HH:mm:ss.SSS");
        let unix = Value::Int64(1_483_228_801_234);
        assert_eq!(
            convert(&[("target.type", "string"), format], unix.clone()),
            text("2017-01-01 00:00:01.234")
        );
        assert_eq!(convert(&[("target.type", "unix"), format], text("2017-01-01 00:00:01.234")), unix);
        assert_eq!(convert(&[("target.type", "Date")], unix.clone()), Value::Int32(17_167));
        assert_eq!(convert(&[("target.type", "Time")], unix), Value::Int32(1_234));
        let seconds = [("target.type", "Timestamp"), ("unix.precision", "seconds")];
        assert_eq!(convert(&seconds, Value::Int64(2)), Value::Int64(2_000));
    }

    #[test]
    fn the_logical_type_of_a_field_determines_its_unit() {
        let date = Schema::new(SchemaKind::Int32).named(DATE).optional();
        let schema = Arc::new(Schema::of_fields([("at", date)]));
        let mut convert = build("TimestampConverter$Value", &[("target.type", "unix"), ("field", "at")]);
        let changed = convert(Datum::new(schema, Value::Struct(vec![Value::Int32(1)]))).unwrap();
        assert_eq!(changed.value, Value::Struct(vec![Value::Int64(DAY_MS)]));
        assert_eq!(changed.value.check(changed.schema.as_ref().unwrap()), Ok(()));
        assert_eq!(convert(map(&[("at", Value::Null)])).unwrap(), map(&[("at", Value::Null)]));
    }

    #[test]
    fn strings_require_a_format() {
        assert!(try_build("TimestampConverter$Value", &[("target.type", "string")]).is_err());
        let mut convert = build("TimestampConverter$Value", &[("target.type", "unix")]);
        assert!(convert(Datum::schemaless(text("2017"))).is_err());
    }
}
