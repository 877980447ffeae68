//! A function with the types of one call, and the arguments that its body receives.

use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_sql_core::exact::{Interval, Numeric, TimeZone, ValueError, timestamp, to_text};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{MAX_ROW_BYTES, Value};

use crate::pattern::Pattern;
use crate::signature::{self, Outcome, Signature};

/// A call as a view's plan stores it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ResolvedCall {
    /// The text of the signature, or the name of an internal function.
    pub function: String,
    pub arguments: Vec<SqlType>,
    /// An array, if the function returns a set.
    pub result: SqlType,
    /// The session's time zone, unless it is UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

/// A call that can be evaluated.
pub struct CompiledCall {
    pub resolved: ResolvedCall,
    signature: &'static Signature,
    zone: TimeZone,
    /// The pattern that was compiled last. It is usually a constant.
    last_pattern: Mutex<Option<Arc<Pattern>>>,
}

impl ResolvedCall {
    /// Returns the name of the function, or the symbol of the operator.
    pub fn name(&self) -> &str {
        self.function.split('(').next().unwrap_or_default()
    }

    /// # Errors
    /// If a later release has stored the call, and this one lacks its function or zone.
    pub fn compile(self) -> Result<CompiledCall, ValueError> {
        let unknown = |what: &str| ValueError::undefined(format!("{what} is unknown to this release"));
        let zone = |name: &String| TimeZone::of_setting(name).ok_or_else(|| unknown(name));
        Ok(CompiledCall {
            signature: signature::find(&self.function).ok_or_else(|| unknown(&self.function))?,
            zone: self.time_zone.as_ref().map_or(Ok(TimeZone::UTC), zone)?,
            last_pattern: Mutex::default(),
            resolved: self,
        })
    }
}

impl CompiledCall {
    /// Computes the result for one row.
    pub fn evaluate(&self, values: &[Value]) -> Outcome {
        if self.signature.is_strict && values.iter().any(Value::is_null) {
            return Ok(Value::Null);
        }
        // A body computes a `numeric` or microseconds, also if the planner has found a narrower type.
        Ok(match ((self.signature.body)(&Call { values, compiled: self })?, &self.resolved.result) {
            (number @ Value::String(_), SqlType::Decimal { scale, .. }) => {
                Value::Decimal(Numeric::of(&number)?.to_decimal(*scale)?)
            }
            (Value::Bigint(micros), SqlType::Timestamp) => Value::Timestamp(timestamp::millis(micros)),
            // Arrow orders a NaN by its sign bit.
            (Value::Double(number), _) if number.is_nan() => Value::Double(f64::NAN),
            (value, _) if value.size_up_to(MAX_ROW_BYTES) > MAX_ROW_BYTES => {
                return Err(ValueError::TooLarge);
            }
            (value, _) => value,
        })
    }

    /// Returns the error that a constant argument causes in every row, such as an invalid pattern.
    pub fn check_constants(&self, constants: &[Option<Value>]) -> Outcome<()> {
        let arguments = constants.iter().zip(&self.resolved.arguments);
        let values: Vec<Value> =
            arguments.map(|(constant, kind)| constant.clone().unwrap_or_else(|| example(kind))).collect();
        match self.evaluate(&values) {
            Err(error @ ValueError::InvalidArgument { position, .. }) if constants[position].is_some() => {
                Err(error)
            }
            _ => Ok(()),
        }
    }
}

/// Returns an ordinary value of a type.
fn example(kind: &SqlType) -> Value {
    let text = match kind {
        SqlType::Date | SqlType::Timestamp | &SqlType::EXACT_TIMESTAMP | &SqlType::TIMESTAMPTZ => "epoch",
        SqlType::Time | &SqlType::EXACT_TIME => "00:00",
        SqlType::Array(_) => "{}",
        _ => "1",
    };
    tidemill_sql_core::exact::parse_text(text, kind, &TimeZone::UTC).unwrap_or(Value::Null)
}

/// The arguments of one row. An accessor returns an empty or zero value for NULL, or for an omitted argument.
pub(crate) struct Call<'a> {
    pub(crate) values: &'a [Value],
    compiled: &'a CompiledCall,
}

impl<'a> Call<'a> {
    pub(crate) fn value(&self, position: usize) -> &'a Value {
        self.values.get(position).unwrap_or(&Value::Null)
    }

    pub(crate) fn has(&self, position: usize) -> bool {
        !self.value(position).is_null()
    }

    pub(crate) fn name(&self) -> &'a str {
        self.compiled.resolved.name()
    }

    pub(crate) fn kind(&self, position: usize) -> &'a SqlType {
        &self.compiled.resolved.arguments[position]
    }

    /// Returns the type of the elements of an array argument.
    pub(crate) fn element_kind(&self, position: usize) -> &'a SqlType {
        match self.kind(position) {
            SqlType::Array(element) => element,
            other => other,
        }
    }

    pub(crate) fn result(&self) -> &'a SqlType {
        &self.compiled.resolved.result
    }

    /// Returns the type of a row of a function that returns a set.
    pub(crate) fn element_result(&self) -> &'a SqlType {
        match self.result() {
            SqlType::Array(element) => element,
            other => other,
        }
    }

    pub(crate) fn zone(&self) -> &'a TimeZone {
        &self.compiled.zone
    }

    pub(crate) fn is_true(&self, position: usize) -> bool {
        *self.value(position) == Value::Boolean(true)
    }

    pub(crate) fn integer(&self, position: usize) -> i64 {
        self.value(position).as_bigint().unwrap_or(0)
    }

    /// Returns an integer argument, or `default` if it is omitted.
    pub(crate) fn integer_or(&self, position: usize, default: i64) -> i64 {
        self.value(position).as_bigint().unwrap_or(default)
    }

    pub(crate) fn float(&self, position: usize) -> f64 {
        self.value(position).as_double().unwrap_or(0.0)
    }

    pub(crate) fn numeric(&self, position: usize) -> Outcome<Numeric> {
        Numeric::of(self.value(position))
    }

    pub(crate) fn text(&self, position: usize) -> &'a str {
        text_of(self.value(position))
    }

    /// Returns a text argument, or `default` if it is omitted.
    pub(crate) fn text_or(&self, position: usize, default: &'a str) -> &'a str {
        if self.has(position) { self.text(position) } else { default }
    }

    /// Returns the bytes of a `bytea` or of text.
    pub(crate) fn bytes(&self, position: usize) -> &'a [u8] {
        if let Value::Bytes(bytes) = self.value(position) { bytes } else { self.text(position).as_bytes() }
    }

    pub(crate) fn elements(&self, position: usize) -> &'a [Value] {
        self.value(position).elements()
    }

    pub(crate) fn days(&self, position: usize) -> i32 {
        if let Value::Date(days) = self.value(position) { *days } else { 0 }
    }

    /// Returns the microseconds of a date, time or timestamp.
    pub(crate) fn micros(&self, position: usize) -> Outcome<i64> {
        timestamp::micros_of(self.value(position))
    }

    pub(crate) fn interval(&self, position: usize) -> Interval {
        Interval::of(self.value(position)).unwrap_or_default()
    }

    /// Returns the output of an argument of any type.
    pub(crate) fn output(&self, position: usize) -> Option<String> {
        to_text(self.value(position), self.kind(position), self.zone())
    }

    /// Compiles the regular expression `source`, which comes from the argument at `position`.
    pub(crate) fn pattern(&self, position: usize, source: &str, flags: &str) -> Outcome<Arc<Pattern>> {
        let mut last = self.compiled.last_pattern.lock();
        if let Some(pattern) = last.as_ref().filter(|pattern| pattern.is_of(source, flags)) {
            return Ok(Arc::clone(pattern));
        }
        let invalid =
            |reason| ValueError::argument(position, format!("invalid regular expression: {reason}"));
        Ok(Arc::clone(last.insert(Arc::new(Pattern::compile(source, flags).map_err(invalid)?))))
    }
}

/// Returns the text of a string, or nothing for NULL.
pub(crate) fn text_of(value: &Value) -> &str {
    if let Value::String(text) = value { text } else { "" }
}

/// Checks that a number fits an integer type.
pub(crate) fn integer_value(number: i128, kind: &SqlType) -> Outcome {
    match kind {
        &SqlType::SMALLINT => i16::try_from(number)
            .map(|number| Value::Integer(number.into()))
            .or(Err(ValueError::OutOfRange("smallint"))),
        SqlType::Integer => number.try_into().map(Value::Integer).or(Err(ValueError::OutOfRange("integer"))),
        _ => number.try_into().map(Value::Bigint).or(Err(ValueError::OutOfRange("bigint"))),
    }
}

/// Returns a length or position as an `int4`.
pub(crate) fn count_value(count: usize) -> Outcome {
    integer_value(count as i128, &SqlType::Integer)
}

/// Fails before a result of this size is built.
pub(crate) fn check_size(count: usize, item_bytes: usize) -> Outcome<()> {
    if count.saturating_mul(item_bytes) > MAX_ROW_BYTES { Err(ValueError::TooLarge) } else { Ok(()) }
}
