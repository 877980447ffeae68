//! Serializes columns of exact types in any format, as columns of ksqlDB's types.
//!
//! ```text
//! type                     change events                      other formats
//! smallint, real           int16, float                       INTEGER, DOUBLE
//! numeric                  VariableScaleDecimal               STRING; a number in JSON
//! time, timestamp          MicroTime, MicroTimestamp          STRING in ISO 8601
//! timestamptz, interval    ZonedTimestamp, Interval           STRING in ISO 8601
//! json, jsonb, uuid        Json, Uuid                         STRING
//! others                   string                             STRING
//! ```
//!
//! Every format can read its numbers and times as text, so one reader serves all of them.

use bigdecimal::num_bigint::BigInt;
use tidemill_connect_api::{LogicalType, Moment, Schema, SchemaKind, TimeUnit};

use super::{Format, FormatError, FormatOptions, RowFormat, SchemaError, debezium, json};
use crate::exact::{self, Numeric, TimeZone, ValueError, iso_text, map_exact, timestamp};
use crate::formats::warnings::{FormatWarnings, WarningKind};
use crate::schema::{Column, ExactType, Needed, SqlType, StructField};
use crate::value::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Notation {
    ChangeEvents,
    Json,
    Text,
}

impl Notation {
    fn of(format: &Format) -> Self {
        match format.name {
            name if debezium::is_format(name) => Self::ChangeEvents,
            name if name == json::FORMAT.name => Self::Json,
            _ => Self::Text,
        }
    }
}

struct ExactRows {
    columns: Vec<Column>,
    /// The positions of the columns whose type is or contains an exact type.
    exact_positions: Vec<usize>,
    notation: Notation,
    reader: Box<dyn RowFormat>,
    writer: Box<dyn RowFormat>,
    /// Set by the first value that a change event cannot hold.
    warnings: FormatWarnings,
}

fn text_type(exact: &ExactType) -> SqlType {
    match exact {
        ExactType::Smallint | ExactType::Real => exact.stored(),
        _ => SqlType::String,
    }
}

fn retyped(columns: &[Column], replace: fn(&ExactType) -> SqlType) -> Vec<Column> {
    columns
        .iter()
        .map(|column| Column { kind: column.kind.replacing_exact(&replace), ..column.clone() })
        .collect()
}

/// Returns the columns as the formats other than change events have them.
pub(super) fn as_text(columns: &[Column]) -> Vec<Column> {
    retyped(columns, text_type)
}

/// Creates the codec of a format, for columns of any types.
pub(super) fn make(
    format: &Format,
    columns: &[Column],
    options: &FormatOptions,
) -> Result<Box<dyn RowFormat>, SchemaError> {
    // The length of a `varchar` can grow in the database, so reading does not check it.
    let unchecked =
        |column: &Column| Column { kind: column.kind.replacing_varchar(&SqlType::String), ..column.clone() };
    let columns: &[Column] = &columns.iter().map(unchecked).collect::<Vec<_>>();
    if columns.iter().any(|column| column.kind.has_exact_type()) {
        return Ok(Box::new(ExactRows::new(format, columns, options)?));
    }
    (format.make)(columns, options)
}

fn change_event_type(exact: &ExactType) -> SqlType {
    let field = |name: &str, kind| StructField { name: name.into(), kind };
    match exact {
        ExactType::Numeric => {
            SqlType::Struct(vec![field("SCALE", SqlType::Integer), field("VALUE", SqlType::Bytes)])
        }
        ExactType::Time | ExactType::Timestamp => SqlType::Bigint,
        other => text_type(other),
    }
}

/// Returns the schema of an exact type in change events.
pub(super) fn change_event_schema(exact: &ExactType) -> Schema {
    let named = |kind, logical: LogicalType| Schema::new(kind).named(logical.name()).versioned(1);
    let schema = match exact {
        ExactType::Smallint => Schema::new(SchemaKind::Int16),
        ExactType::Real => Schema::new(SchemaKind::Float32),
        ExactType::Numeric => {
            let fields =
                [("scale", Schema::new(SchemaKind::Int32)), ("value", Schema::new(SchemaKind::Bytes))];
            named(Schema::of_fields(fields).kind, LogicalType::VariableDecimal)
        }
        ExactType::Opaque(name) if **name == *exact::opaque::HSTORE => {
            named(SchemaKind::String, LogicalType::Json)
        }
        ExactType::Char(_) | ExactType::Varchar(_) | ExactType::Enum(_) | ExactType::Opaque(_) => {
            Schema::new(SchemaKind::String)
        }
        ExactType::Uuid => named(SchemaKind::String, LogicalType::Uuid),
        ExactType::Json | ExactType::Jsonb => named(SchemaKind::String, LogicalType::Json),
        ExactType::Interval => named(SchemaKind::String, LogicalType::Interval),
        ExactType::Time => named(SchemaKind::Int64, LogicalType::Time(TimeUnit::Micros)),
        ExactType::Timestamp => named(SchemaKind::Int64, LogicalType::Timestamp(TimeUnit::Micros)),
        ExactType::Timestamptz => named(SchemaKind::String, LogicalType::ZonedTimestamp),
    };
    schema.optional()
}

impl ExactRows {
    fn new(format: &Format, columns: &[Column], options: &FormatOptions) -> Result<Self, SchemaError> {
        let notation = Notation::of(format);
        let written = if notation == Notation::ChangeEvents {
            retyped(columns, change_event_type)
        } else {
            as_text(columns)
        };
        let described = FormatOptions { exact_columns: Some(columns.to_vec()), ..options.clone() };
        Ok(Self {
            columns: columns.to_vec(),
            exact_positions: (0..columns.len())
                .filter(|position| columns[*position].kind.has_exact_type())
                .collect(),
            notation,
            reader: (format.make)(&as_text(columns), options)?,
            writer: (format.make)(&written, &described)?,
            warnings: FormatWarnings::default(),
        })
    }

    fn read_value(&self, value: &Value, exact: &ExactType) -> Result<Value, ValueError> {
        let text = match (value, exact) {
            (Value::Double(number), ExactType::Real) => return Ok(Value::Double((*number as f32).into())),
            (Value::Integer(number), _) => {
                return i16::try_from(*number)
                    .map(|_| value.clone())
                    .or(Err(ValueError::OutOfRange("smallint")));
            }
            // The label may have been added after the column was declared.
            (Value::String(_), ExactType::Enum(_)) => return Ok(value.clone()),
            (Value::String(text), _) => text,
            _ => return Ok(value.clone()),
        };
        let is_timestamp = matches!(exact, ExactType::Timestamp | ExactType::Timestamptz);
        match (text.parse::<i64>(), Moment::parse(text).filter(|_| is_timestamp)) {
            (Ok(_), _) if self.notation == Notation::ChangeEvents && exact.stored() != SqlType::String => {
                Err(ValueError::undefined(
                    "a number has no unit without its schema; enable schemas in the converter",
                ))
            }
            // A number counts milliseconds, as in ksqlDB's types.
            (Ok(millis), _) if exact.stored() == SqlType::Bigint => {
                timestamp::micros_of(&Value::Timestamp(millis)).map(Value::Bigint)
            }
            (_, Some(Moment::Finite(nanos))) => {
                timestamp::checked(nanos.div_euclid(1_000)).map(Value::Bigint)
            }
            _ => exact::parse_assigned(text, &SqlType::Exact(exact.clone()), &TimeZone::UTC),
        }
    }

    fn written_value(&self, value: &Value, exact: &ExactType) -> Result<Value, ValueError> {
        Ok(match (exact, self.notation, value) {
            (ExactType::Real, ..) => exact::shortest_double(value),
            (ExactType::Numeric, Notation::ChangeEvents, _) => self.variable_decimal(&Numeric::of(value)?),
            (ExactType::Numeric, Notation::Json, Value::String(text)) => {
                text.parse().map_or_else(|_| value.clone(), Value::Decimal)
            }
            (ExactType::Time | ExactType::Timestamp, Notation::ChangeEvents, _) => value.clone(),
            _ => iso_text(value, exact).map_or_else(|| value.clone(), Value::text),
        })
    }

    fn variable_decimal(&self, number: &Numeric) -> Value {
        let Some(finite) = number.finite() else {
            self.warnings.add(WarningKind::NonFiniteNumeric, || {
                format!("a change event cannot hold the numeric {number}, so the topic has NULL in its place")
            });
            return Value::Null;
        };
        let (unscaled, scale): (BigInt, i64) = finite.as_bigint_and_exponent();
        Value::structure(vec![
            Value::Integer(scale as i32),
            Value::Bytes(unscaled.to_signed_bytes_be().into()),
        ])
    }

    /// Converts the columns that have exact types.
    fn converted(
        &self,
        mut values: Vec<Value>,
        convert: fn(&Self, &Value, &ExactType) -> Result<Value, ValueError>,
    ) -> Result<Vec<Value>, FormatError> {
        for &position in &self.exact_positions {
            let column = &self.columns[position];
            let Some(value) = values.get_mut(position) else { break };
            let converted = map_exact(value, &column.kind, &|value, exact| convert(self, value, exact));
            *value = converted.map_err(|error| FormatError::Column {
                name: column.name.to_string(),
                reason: Box::new(FormatError::Data(error.to_string())),
            })?;
        }
        values.truncate(self.columns.len());
        Ok(values)
    }
}

impl RowFormat for ExactRows {
    fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError> {
        self.reader.read(bytes)?.map(|values| self.converted(values, Self::read_value)).transpose()
    }

    fn need_only(&mut self, needed: &Needed) {
        self.reader.need_only(needed);
    }

    fn validates_unneeded_columns(&self) -> bool {
        false
    }

    fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError> {
        self.writer.write(&self.converted(values.to_vec(), Self::written_value)?, output)
    }

    fn for_each_warning(&self, visit: &mut dyn FnMut(&str)) {
        self.reader.for_each_warning(visit);
        self.writer.for_each_warning(visit);
        self.warnings.for_each(visit);
    }

    fn has_schema_id(&self) -> bool {
        self.reader.has_schema_id()
    }
}
