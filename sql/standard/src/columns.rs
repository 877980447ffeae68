//! Converts between SQL rows and Arrow arrays.
//!
//! ```text
//! BOOLEAN Boolean   INTEGER Int32   BIGINT Int64   DOUBLE Float64   DECIMAL(p, s) Decimal128(p, s)   STRING Utf8   BYTES Binary
//! DATE Date32   TIME Time32(ms)   TIMESTAMP Timestamp(ms)   ARRAY List   MAP Map   STRUCT Struct
//! ```
//!
//! Results of other Arrow types, such as unsigned integers, are cast to the closest of these.

use std::ops::Range;
use std::sync::Arc;

use datafusion::arrow::array::{
    Array, ArrayRef, AsArray, BinaryArray, BooleanArray, Decimal128Array, ListArray, MapArray,
    PrimitiveArray, RecordBatch, RecordBatchOptions, StringArray, StructArray,
};
use datafusion::arrow::buffer::{NullBuffer, OffsetBuffer};
use datafusion::arrow::compute::{CastOptions, cast_with_options};
use datafusion::arrow::datatypes::{
    ArrowPrimitiveType, DataType, Date32Type, Decimal128Type, Field, FieldRef, Fields, Float64Type,
    Int32Type, Int64Type, SchemaRef, Time32MillisecondType, TimeUnit, TimestampMillisecondType,
};
use datafusion::arrow::error::ArrowError;
use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::{Decimal, Rounding, Row, Value};

/// The maximum precision of a decimal value, whatever its declared type.
const MAX_DIGITS: u8 = 38;

fn digits(precision: u32, scale: u32) -> (u8, i8) {
    let digits = |count: u32| u8::try_from(count).unwrap_or(MAX_DIGITS).min(MAX_DIGITS);
    (digits(precision), digits(scale).cast_signed())
}

fn element(kind: &SqlType) -> FieldRef {
    Arc::new(Field::new("item", arrow_type(kind), true))
}

fn entry(key: &SqlType, value: &SqlType) -> Fields {
    vec![Field::new("key", arrow_type(key), false), Field::new("value", arrow_type(value), true)].into()
}

fn entries(entry: Fields) -> FieldRef {
    Arc::new(Field::new("entries", DataType::Struct(entry), false))
}

fn members(fields: &[StructField]) -> Fields {
    fields.iter().map(|field| Field::new(&*field.name, arrow_type(&field.kind), true)).collect()
}

/// Returns the Arrow type of a SQL type.
pub fn arrow_type(kind: &SqlType) -> DataType {
    match kind {
        SqlType::Boolean => DataType::Boolean,
        SqlType::Integer => DataType::Int32,
        SqlType::Bigint => DataType::Int64,
        SqlType::Double => DataType::Float64,
        SqlType::Decimal { precision, scale } => {
            let (precision, scale) = digits(*precision, *scale);
            DataType::Decimal128(precision, scale)
        }
        SqlType::String => DataType::Utf8,
        SqlType::Bytes => DataType::Binary,
        SqlType::Time => DataType::Time32(TimeUnit::Millisecond),
        SqlType::Date => DataType::Date32,
        SqlType::Timestamp => DataType::Timestamp(TimeUnit::Millisecond, None),
        SqlType::Array(kind) => DataType::List(element(kind)),
        SqlType::Map(key, value) => DataType::Map(entries(entry(key, value)), false),
        SqlType::Struct(fields) => DataType::Struct(members(fields)),
        SqlType::Exact(exact) => arrow_type(&exact.stored()),
    }
}

/// Returns the SQL type of a result column, or `None` if no SQL type can represent it.
pub fn sql_type(data_type: &DataType) -> Option<SqlType> {
    let decimal = |precision: &u8, scale: &i8| SqlType::Decimal {
        precision: u32::from((*precision).min(MAX_DIGITS)),
        scale: u32::try_from(*scale).unwrap_or_default(),
    };
    Some(match data_type {
        DataType::Boolean => SqlType::Boolean,
        DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::UInt8 | DataType::UInt16 => {
            SqlType::Integer
        }
        DataType::Int64 | DataType::UInt32 | DataType::UInt64 => SqlType::Bigint,
        DataType::Float16 | DataType::Float32 | DataType::Float64 => SqlType::Double,
        DataType::Decimal32(precision, scale)
        | DataType::Decimal64(precision, scale)
        | DataType::Decimal128(precision, scale)
        | DataType::Decimal256(precision, scale) => decimal(precision, scale),
        // Intervals and durations have no SQL type and become strings.
        DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View | DataType::Null => SqlType::String,
        DataType::Interval(_) | DataType::Duration(_) => SqlType::String,
        DataType::Binary | DataType::LargeBinary | DataType::BinaryView | DataType::FixedSizeBinary(_) => {
            SqlType::Bytes
        }
        DataType::Time32(_) | DataType::Time64(_) => SqlType::Time,
        DataType::Date32 | DataType::Date64 => SqlType::Date,
        DataType::Timestamp(..) => SqlType::Timestamp,
        DataType::List(item)
        | DataType::LargeList(item)
        | DataType::ListView(item)
        | DataType::LargeListView(item)
        | DataType::FixedSizeList(item, _) => SqlType::Array(Box::new(sql_type(item.data_type())?)),
        DataType::Map(entries, _) => match entries.data_type() {
            DataType::Struct(entry) => match &entry[..] {
                [key, value] => {
                    SqlType::Map(Box::new(sql_type(key.data_type())?), Box::new(sql_type(value.data_type())?))
                }
                _ => return None,
            },
            _ => return None,
        },
        DataType::Struct(fields) => {
            let field = |field: &FieldRef| {
                Some(StructField { name: field.name().as_str().into(), kind: sql_type(field.data_type())? })
            };
            SqlType::Struct(fields.iter().map(field).collect::<Option<_>>()?)
        }
        DataType::Dictionary(_, values) => sql_type(values)?,
        DataType::Union(..) | DataType::RunEndEncoded(..) => return None,
    })
}

/// Builds a record batch from rows. Values beyond the columns of the schema are ignored.
///
/// # Errors
/// [`ArrowError`] if Arrow cannot represent a value, such as a map with a null key.
pub(super) fn batch(schema: &SchemaRef, kinds: &[SqlType], rows: &[Row]) -> Result<RecordBatch, ArrowError> {
    let column = |(index, kind): (usize, &SqlType)| {
        let values: Vec<&Value> = rows.iter().map(|row| &row[index]).collect();
        array(&values, kind)
    };
    let columns = kinds.iter().take(schema.fields().len()).enumerate().map(column);
    let columns = columns.collect::<Result<Vec<ArrayRef>, ArrowError>>()?;
    let options = RecordBatchOptions::new().with_row_count(Some(rows.len()));
    RecordBatch::try_new_with_options(Arc::clone(schema), columns, &options)
}

fn primitive<T: ArrowPrimitiveType>(values: &[&Value], native: fn(&Value) -> Option<T::Native>) -> ArrayRef {
    Arc::new(values.iter().map(|value| native(value)).collect::<PrimitiveArray<T>>())
}

fn map_entries(value: &Value) -> &[(Value, Value)] {
    match value {
        Value::Map(entries) => entries,
        _ => &[],
    }
}

fn rescaled(value: &Value, scale: i8) -> Option<Decimal> {
    value.as_decimal()?.with_scale(scale.unsigned_abs().into(), Rounding::HalfUp).ok()
}

/// Makes a value what an array of type `kind` would hold: numbers are widened, decimals get the scale of their type, and a
/// value of another type is null.
///
/// # Errors
/// [`ArrowError`] if a map has a null key.
#[inline]
pub fn conform(value: &mut Value, kind: &SqlType) -> Result<(), ArrowError> {
    match (kind, &*value) {
        (_, Value::Null)
        | (SqlType::Boolean, Value::Boolean(_))
        | (SqlType::Integer, Value::Integer(_))
        | (SqlType::Bigint, Value::Bigint(_))
        | (SqlType::Double, Value::Double(_))
        | (SqlType::String, Value::String(_))
        | (SqlType::Bytes, Value::Bytes(_))
        | (SqlType::Time, Value::Time(_))
        | (SqlType::Date, Value::Date(_))
        | (SqlType::Timestamp, Value::Timestamp(_)) => {}
        (SqlType::Decimal { scale, .. }, Value::Decimal(number))
            if number.scale() == (*scale).min(MAX_DIGITS.into()) => {}
        _ => *value = converted(value, kind)?,
    }
    Ok(())
}

fn conformed(value: &Value, kind: &SqlType) -> Result<Value, ArrowError> {
    let mut value = value.clone();
    conform(&mut value, kind)?;
    Ok(value)
}

/// The part of [`conform`] for a container, or a value that does not have the type.
fn converted(value: &Value, kind: &SqlType) -> Result<Value, ArrowError> {
    Ok(match kind {
        SqlType::Exact(exact) => conformed(value, &exact.stored())?,
        SqlType::Bigint => value.as_bigint().map_or(Value::Null, Value::Bigint),
        SqlType::Double => value.as_double().map_or(Value::Null, Value::Double),
        SqlType::Decimal { precision, scale } => {
            let (_, scale) = digits(*precision, *scale);
            rescaled(value, scale).map_or(Value::Null, Value::Decimal)
        }
        SqlType::Array(kind) => {
            let elements = value.elements().iter().map(|element| conformed(element, kind));
            Value::array(elements.collect::<Result<_, _>>()?)
        }
        SqlType::Map(key_kind, mapped_kind) => {
            let mut entries = Vec::new();
            for (key, mapped) in map_entries(value) {
                let key = conformed(key, key_kind)?;
                if key.is_null() {
                    return Err(ArrowError::InvalidArgumentError("a map key cannot be null".to_owned()));
                }
                entries.push((key, conformed(mapped, mapped_kind)?));
            }
            Value::map(entries)
        }
        SqlType::Struct(fields) => {
            let members = value.elements().iter().chain(std::iter::repeat(&Value::Null));
            let members = members.zip(fields).map(|(member, field)| conformed(member, &field.kind));
            Value::structure(members.collect::<Result<_, _>>()?)
        }
        _ => Value::Null,
    })
}

/// Builds an array from values that are null or of type `kind`.
///
/// # Errors
/// As `batch`.
pub fn array(values: &[&Value], kind: &SqlType) -> Result<ArrayRef, ArrowError> {
    Ok(match kind {
        SqlType::Boolean => {
            let value = |value: &&Value| if let Value::Boolean(value) = value { Some(*value) } else { None };
            Arc::new(values.iter().map(value).collect::<BooleanArray>())
        }
        SqlType::Integer => primitive::<Int32Type>(values, |value| match value {
            Value::Integer(value) => Some(*value),
            _ => None,
        }),
        SqlType::Bigint => primitive::<Int64Type>(values, Value::as_bigint),
        SqlType::Double => primitive::<Float64Type>(values, Value::as_double),
        SqlType::Decimal { precision, scale } => {
            let (precision, scale) = digits(*precision, *scale);
            let fitted = |value: &&Value| rescaled(value, scale).map(Decimal::unscaled);
            let decimals = values.iter().map(fitted).collect::<Decimal128Array>();
            Arc::new(decimals.with_precision_and_scale(precision, scale)?)
        }
        SqlType::String => {
            let texts =
                values.iter().map(|value| if let Value::String(text) = value { Some(text) } else { None });
            Arc::new(texts.collect::<StringArray>())
        }
        SqlType::Bytes => {
            let bytes =
                |value: &&Value| if let Value::Bytes(bytes) = value { Some(Arc::clone(bytes)) } else { None };
            Arc::new(values.iter().map(bytes).collect::<BinaryArray>())
        }
        SqlType::Time => primitive::<Time32MillisecondType>(values, |value| match value {
            Value::Time(milliseconds) => Some(*milliseconds),
            _ => None,
        }),
        SqlType::Date => primitive::<Date32Type>(values, |value| match value {
            Value::Date(days) => Some(*days),
            _ => None,
        }),
        SqlType::Timestamp => primitive::<TimestampMillisecondType>(values, |value| match value {
            Value::Timestamp(milliseconds) => Some(*milliseconds),
            _ => None,
        }),
        SqlType::Array(_) | SqlType::Map(..) | SqlType::Struct(_) => return container(values, kind),
        SqlType::Exact(exact) => return array(values, &exact.stored()),
    })
}

/// Like [`array`], for arrays, maps and structs.
fn container(values: &[&Value], kind: &SqlType) -> Result<ArrayRef, ArrowError> {
    let nulls = Some(values.iter().map(|value| !value.is_null()).collect::<NullBuffer>());
    Ok(match kind {
        SqlType::Array(kind) => {
            let elements: Vec<&Value> = values.iter().flat_map(|value| value.elements()).collect();
            let offsets = OffsetBuffer::from_lengths(values.iter().map(|value| value.elements().len()));
            Arc::new(ListArray::try_new(element(kind), offsets, array(&elements, kind)?, nulls)?)
        }
        SqlType::Map(key, value) => {
            let all: Vec<&(Value, Value)> = values.iter().flat_map(|value| map_entries(value)).collect();
            let keys: Vec<&Value> = all.iter().map(|entry| &entry.0).collect();
            let mapped: Vec<&Value> = all.iter().map(|entry| &entry.1).collect();
            let offsets = OffsetBuffer::from_lengths(values.iter().map(|value| map_entries(value).len()));
            let entry = entry(key, value);
            let columns = vec![array(&keys, key)?, array(&mapped, value)?];
            let inside = StructArray::try_new(entry.clone(), columns, None)?;
            Arc::new(MapArray::try_new(entries(entry), offsets, inside, nulls, false)?)
        }
        SqlType::Struct(fields) => {
            let member = |(index, field): (usize, &StructField)| {
                let values: Vec<&Value> =
                    values.iter().map(|value| value.elements().get(index).unwrap_or(&Value::Null)).collect();
                array(&values, &field.kind)
            };
            let columns = fields.iter().enumerate().map(member).collect::<Result<Vec<_>, _>>()?;
            Arc::new(StructArray::try_new_with_length(members(fields), columns, nulls, values.len())?)
        }
        _ => return array(values, kind),
    })
}

/// Converts a record batch to rows with the column types `kinds`.
///
/// # Errors
/// [`ArrowError`] if a value is too large for its type.
pub(super) fn rows(batch: &RecordBatch, kinds: &[SqlType]) -> Result<Vec<Row>, ArrowError> {
    let columns = batch.columns().iter().zip(kinds).map(|(array, kind)| values_as(array, kind));
    let columns = columns.collect::<Result<Vec<_>, _>>()?;
    let row = |index: usize| -> Row { columns.iter().map(|column| column[index].clone()).collect() };
    Ok((0..batch.num_rows()).map(row).collect())
}

/// Converts an array to values of type `kind`.
///
/// # Errors
/// [`ArrowError`] if a value is too large for that type.
pub fn values_as(array: &ArrayRef, kind: &SqlType) -> Result<Vec<Value>, ArrowError> {
    let options = CastOptions { safe: false, ..CastOptions::default() };
    Ok(values(&cast_with_options(array, &arrow_type(kind), &options)?, kind))
}

fn natives<T: ArrowPrimitiveType>(array: &ArrayRef, value: impl Fn(T::Native) -> Value) -> Vec<Value> {
    array.as_primitive::<T>().iter().map(|native| native.map_or(Value::Null, &value)).collect()
}

/// Returns the range of child values that belongs to the list or map at `index`.
fn contents(offsets: &[i32], index: usize) -> Range<usize> {
    let offset = |index: usize| usize::try_from(offsets[index]).unwrap_or_default();
    offset(index)..offset(index + 1)
}

/// Returns the values of an array whose type is [`arrow_type`] of `kind`.
fn values(array: &ArrayRef, kind: &SqlType) -> Vec<Value> {
    let each = |value: &dyn Fn(usize) -> Value| -> Vec<Value> {
        (0..array.len()).map(|index| if array.is_null(index) { Value::Null } else { value(index) }).collect()
    };
    match kind {
        SqlType::Exact(exact) => values(array, &exact.stored()),
        SqlType::Boolean => each(&|index| Value::Boolean(array.as_boolean().value(index))),
        SqlType::Integer => natives::<Int32Type>(array, Value::Integer),
        SqlType::Bigint => natives::<Int64Type>(array, Value::Bigint),
        SqlType::Double => natives::<Float64Type>(array, Value::Double),
        SqlType::Decimal { scale, .. } => {
            let scale = (*scale).min(MAX_DIGITS.into());
            natives::<Decimal128Type>(array, |unscaled| Value::Decimal(Decimal::new(unscaled, scale)))
        }
        SqlType::String => each(&|index| Value::text(array.as_string::<i32>().value(index))),
        SqlType::Bytes => each(&|index| Value::Bytes(array.as_binary::<i32>().value(index).into())),
        SqlType::Time => natives::<Time32MillisecondType>(array, Value::Time),
        SqlType::Date => natives::<Date32Type>(array, Value::Date),
        SqlType::Timestamp => natives::<TimestampMillisecondType>(array, Value::Timestamp),
        SqlType::Array(kind) => {
            let lists = array.as_list::<i32>();
            let elements = values(lists.values(), kind);
            each(&|index| Value::array(elements[contents(lists.value_offsets(), index)].to_vec()))
        }
        SqlType::Map(key, value) => {
            let maps = array.as_map();
            let entries = values(maps.keys(), key).into_iter().zip(values(maps.values(), value));
            let entries: Vec<(Value, Value)> = entries.collect();
            each(&|index| Value::map(entries[contents(maps.value_offsets(), index)].to_vec()))
        }
        SqlType::Struct(fields) => {
            let columns = fields.iter().zip(array.as_struct().columns());
            let columns: Vec<Vec<Value>> =
                columns.map(|(field, column)| values(column, &field.kind)).collect();
            each(&|index| Value::structure(columns.iter().map(|column| column[index].clone()).collect()))
        }
    }
}

#[cfg(test)]
mod tests {
    use datafusion::arrow::array::UInt64Array;
    use datafusion::arrow::datatypes::Schema;

    use super::*;

    fn examples() -> Vec<(SqlType, Value)> {
        let field = |name: &str, kind| StructField { name: name.into(), kind };
        let decimal = |text: &str| Value::Decimal(text.parse().unwrap());
        let list = |values: &[i32]| Value::array(values.iter().copied().map(Value::Integer).collect());
        vec![
            (SqlType::Boolean, Value::Boolean(true)),
            (SqlType::Integer, Value::Integer(-1)),
            (SqlType::Bigint, Value::Bigint(i64::MAX)),
            (SqlType::Double, Value::Double(0.1)),
            (SqlType::Decimal { precision: 6, scale: 2 }, decimal("-1234.50")),
            (SqlType::String, Value::text("é")),
            (SqlType::Bytes, Value::Bytes([0, 255].into())),
            (SqlType::Time, Value::Time(86_399_999)),
            (SqlType::Date, Value::Date(-1)),
            (SqlType::Timestamp, Value::Timestamp(1_600_000_000_123)),
            (SqlType::Array(Box::new(SqlType::Integer)), list(&[1, 2])),
            (SqlType::Array(Box::new(SqlType::Integer)), list(&[])),
            (
                SqlType::Map(Box::new(SqlType::String), Box::new(SqlType::Array(Box::new(SqlType::Integer)))),
                Value::map(vec![(Value::text("a"), list(&[3])), (Value::text("b"), Value::Null)]),
            ),
            (
                SqlType::Struct(vec![field("A", SqlType::Integer), field("b", SqlType::String)]),
                Value::structure(vec![Value::Null, Value::text("x")]),
            ),
        ]
    }

    #[test]
    fn conforming_a_value_equals_a_round_trip_through_arrow() {
        let mut kinds: Vec<SqlType> = examples().into_iter().map(|(kind, _)| kind).collect();
        kinds.extend([0, 38, 50].map(|scale| SqlType::Decimal { precision: 60, scale }));
        kinds.push(SqlType::Array(Box::new(SqlType::Decimal { precision: 4, scale: 1 })));
        kinds.push(SqlType::Map(Box::new(SqlType::Integer), Box::new(SqlType::Integer)));
        for kind in &kinds {
            for value in examples().into_iter().map(|(_, value)| value).chain([Value::Null]) {
                let expected = array(&[&value], kind).map(|array| values(&array, kind).remove(0));
                let conformed = conformed(&value, kind);
                assert_eq!(
                    format!("{:?}", conformed.ok()),
                    format!("{:?}", expected.ok()),
                    "{value:?} as {kind}"
                );
            }
        }
    }

    #[test]
    fn values_of_all_types_round_trip() {
        let cases = examples();
        let kinds: Vec<SqlType> = cases.iter().map(|(kind, _)| kind.clone()).collect();
        let full: Row = cases.iter().map(|(_, value)| value.clone()).collect();
        let empty: Row = cases.iter().map(|_| Value::Null).collect();
        let fields = kinds
            .iter()
            .enumerate()
            .map(|(index, kind)| Field::new(index.to_string(), arrow_type(kind), true));
        let schema = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
        let batch =
            batch(&schema, &kinds, &[Arc::clone(&full), Arc::clone(&empty), Arc::clone(&full)]).unwrap();
        assert_eq!(rows(&batch, &kinds).unwrap(), [Arc::clone(&full), empty, full]);
        let types = schema.fields().iter().map(|field| sql_type(field.data_type()).unwrap());
        assert_eq!(types.collect::<Vec<_>>(), kinds);
    }

    #[test]
    fn other_arrow_types_are_cast_to_the_closest_sql_type() {
        let small = UInt64Array::from(vec![7]);
        let large = UInt64Array::from(vec![u64::MAX]);
        let kinds = [sql_type(&DataType::UInt64).unwrap()];
        let found = |array: UInt64Array| {
            let schema = Arc::new(Schema::new(vec![Field::new("N", DataType::UInt64, true)]));
            rows(&RecordBatch::try_new(schema, vec![Arc::new(array)]).unwrap(), &kinds)
        };
        assert_eq!(found(small).unwrap()[0][0], Value::Bigint(7));
        assert!(found(large).is_err());
    }

    #[test]
    fn rows_without_columns_are_counted() {
        let schema = Arc::new(Schema::empty());
        let rows: [Row; 2] = [[Value::Integer(1)].into(), [Value::Integer(2)].into()];
        assert_eq!(batch(&schema, &[SqlType::Integer], &rows).unwrap().num_rows(), 2);
    }
}
