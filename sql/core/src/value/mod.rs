//! Runtime SQL values and rows. `decimal` implements `DECIMAL`, `size` the per-row memory limit, and `text`
//! and `time_text` convert to and from strings.
//! `public` has their form for user-defined functions.

mod decimal;
mod public;
mod size;
mod text;
mod time_text;

use std::cmp::Ordering;
use std::collections::HashMap;
use std::mem;
use std::sync::Arc;

pub use decimal::{Decimal, DecimalError, Rounding};
pub use public::SqlValue;
pub use size::MAX_ROW_BYTES;
pub use text::simple_text;
pub use time_text::{TimeTextError, parse_time_text, time_text};

/// Estimated overhead per allocation, in bytes: reference counts or allocator padding.
const ALLOCATION_BYTES: usize = 16;

/// A SQL value. Its full type comes from its column. Containers are reference-counted, so clones are cheap.
#[derive(Debug, Clone)]
pub enum Value {
    Null,
    Boolean(bool),
    Integer(i32),
    Bigint(i64),
    Double(f64),
    Decimal(Decimal),
    String(Arc<str>),
    Bytes(Arc<[u8]>),
    /// Milliseconds since midnight.
    Time(i32),
    /// Days since 1970-01-01.
    Date(i32),
    /// Milliseconds since the Unix epoch.
    Timestamp(i64),
    Array(Arc<Vec<Value>>),
    /// Keys are unique.
    Map(Arc<Vec<(Value, Value)>>),
    /// The fields in the order of the type.
    Struct(Row),
}

/// The values of a record's columns, in the order of a schema.
pub type Row = Arc<[Value]>;

/// Creates a row or list of NULLs, to be filled in by index.
pub fn nulls<R: FromIterator<Value>>(count: usize) -> R {
    // Constructing a NULL is cheaper than cloning one.
    (0..count).map(|_| Value::Null).collect()
}

/// Estimates the deep size of a row or list in bytes, ignoring sharing.
pub fn memory_bytes(values: &[Value]) -> usize {
    ALLOCATION_BYTES + size_of_val(values) + values.iter().map(Value::owned_bytes).sum::<usize>()
}

impl Value {
    /// Estimates the heap memory that the value owns, in bytes.
    fn owned_bytes(&self) -> usize {
        const LIST_BYTES: usize = ALLOCATION_BYTES + size_of::<Vec<Value>>();
        match self {
            Self::String(text) => ALLOCATION_BYTES + text.len(),
            Self::Bytes(bytes) => ALLOCATION_BYTES + bytes.len(),
            Self::Array(values) => LIST_BYTES + memory_bytes(values),
            Self::Struct(fields) => memory_bytes(fields),
            Self::Map(entries) => {
                let entry = |(key, value): &(Self, Self)| {
                    2 * size_of::<Self>() + key.owned_bytes() + value.owned_bytes()
                };
                LIST_BYTES + entries.iter().map(entry).sum::<usize>()
            }
            _ => 0,
        }
    }

    /// Creates a string.
    pub fn text(text: impl Into<Arc<str>>) -> Self {
        Self::String(text.into())
    }

    /// Creates an array.
    pub fn array(elements: Vec<Self>) -> Self {
        Self::Array(Arc::new(elements))
    }

    /// Creates a struct.
    pub fn structure(fields: Vec<Self>) -> Self {
        Self::Struct(fields.into())
    }

    /// Creates a map. The keys must be distinct.
    pub fn map(entries: Vec<(Self, Self)>) -> Self {
        Self::Map(Arc::new(entries))
    }

    /// Creates a map with string keys. For duplicate keys, the last entry wins.
    pub(crate) fn map_by_text(entries: Vec<(Self, Self)>) -> Self {
        let mut positions = HashMap::with_capacity(entries.len());
        let mut unique: Vec<(Self, Self)> = Vec::with_capacity(entries.len());
        for (key, value) in entries {
            let Self::String(text) = &key else { continue };
            match positions.get(text) {
                Some(position) => unique[*position] = (key, value),
                None => {
                    positions.insert(Arc::clone(text), unique.len());
                    unique.push((key, value));
                }
            }
        }
        Self::map(unique)
    }

    /// Returns the elements of an array or the fields of a struct; empty for other values.
    pub fn elements(&self) -> &[Self] {
        match self {
            Self::Array(elements) => elements,
            Self::Struct(fields) => fields,
            _ => &[],
        }
    }

    /// Returns the elements of an array for mutation, cloning them if they are shared.
    ///
    /// # Panics
    /// Panics if the value is not an array.
    pub fn elements_mut(&mut self) -> &mut Vec<Self> {
        match self {
            Self::Array(elements) => Arc::make_mut(elements),
            _ => panic!("only arrays have elements"),
        }
    }

    /// Returns the fields of a struct for mutation, cloning them if they are shared.
    ///
    /// # Panics
    /// Panics if the value is not a struct.
    pub fn fields_mut(&mut self) -> &mut [Self] {
        match self {
            Self::Struct(fields) => Arc::make_mut(fields),
            _ => panic!("only structs have fields"),
        }
    }

    /// Returns whether the value is NULL.
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Compares two values of the same type, or any two numbers. Returns `None` for unordered values such as
    /// NULLs and maps.
    pub fn compare(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Boolean(left), Self::Boolean(right)) => Some(left.cmp(right)),
            (Self::String(left), Self::String(right)) => Some(left.cmp(right)),
            (Self::Bytes(left), Self::Bytes(right)) => Some(left.cmp(right)),
            (Self::Time(left), Self::Time(right)) | (Self::Date(left), Self::Date(right)) => {
                Some(left.cmp(right))
            }
            (Self::Timestamp(left), Self::Timestamp(right)) => Some(left.cmp(right)),
            (Self::Array(left), Self::Array(right)) => compare_all(left, right),
            _ => self.compare_numbers(other),
        }
    }

    fn compare_numbers(&self, other: &Self) -> Option<Ordering> {
        match (self.as_bigint(), other.as_bigint()) {
            (Some(left), Some(right)) => Some(left.cmp(&right)),
            _ => match (self.as_decimal(), other.as_decimal()) {
                (Some(left), Some(right)) => Some(left.cmp(&right)),
                _ => self.as_double()?.partial_cmp(&other.as_double()?),
            },
        }
    }

    /// Returns an `INTEGER` or `BIGINT` as `i64`.
    pub fn as_bigint(&self) -> Option<i64> {
        match self {
            Self::Integer(value) => Some(i64::from(*value)),
            Self::Bigint(value) => Some(*value),
            _ => None,
        }
    }

    /// Returns an integer or decimal as a decimal.
    #[inline]
    pub fn as_decimal(&self) -> Option<Decimal> {
        match self {
            Self::Decimal(value) => Some(*value),
            _ => self.as_bigint().map(Decimal::from),
        }
    }

    /// Returns any number as a double.
    pub fn as_double(&self) -> Option<f64> {
        match self {
            Self::Double(value) => Some(*value),
            Self::Decimal(value) => Some(value.to_f64()),
            _ => self.as_bigint().map(|value| value as f64),
        }
    }
}

/// Values are equal if they have the same type and contents, ignoring map order. Two NULLs are equal.
impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Null, Self::Null) => true,
            (Self::Array(left), Self::Array(right)) => left == right,
            (Self::Struct(left), Self::Struct(right)) => left == right,
            (Self::Map(left), Self::Map(right)) => {
                left.len() == right.len() && left.iter().all(|entry| right.contains(entry))
            }
            _ => {
                mem::discriminant(self) == mem::discriminant(other)
                    && self.compare(other) == Some(Ordering::Equal)
            }
        }
    }
}

fn compare_all(left: &[Value], right: &[Value]) -> Option<Ordering> {
    for (left, right) in left.iter().zip(right) {
        match left.compare(right)? {
            Ordering::Equal => {}
            order => return Some(order),
        }
    }
    Some(left.len().cmp(&right.len()))
}
