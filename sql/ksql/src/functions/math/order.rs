//! `GREATEST` and `LEAST`: select the maximum or minimum argument.

use std::cmp::Ordering;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::super::overload::mismatch;
use super::super::signature::{Body, Outcome, Overload, Parameter, ParameterKind, Returned};
use crate::expressions::AnalysisError;

const INTEGERS: &[Parameter] = &of(ParameterKind::Integer);
const BIGINTS: &[Parameter] = &of(ParameterKind::Bigint);
const DOUBLES: &[Parameter] = &of(ParameterKind::Double);
const DECIMALS: &[Parameter] = &of(ParameterKind::Decimal);
const STRINGS: &[Parameter] = &of(ParameterKind::String);
const BYTES: &[Parameter] = &of(ParameterKind::Bytes);
const DATES: &[Parameter] = &of(ParameterKind::Date);
const TIMES: &[Parameter] = &of(ParameterKind::Time);
const TIMESTAMPS: &[Parameter] = &of(ParameterKind::Timestamp);

const fn of(kind: ParameterKind) -> [Parameter; 2] {
    [Parameter { name: "val", kind }, Parameter { name: "vals", kind }]
}

pub(super) const fn overloads(body: fn(&[Value]) -> Outcome) -> [Overload; 9] {
    [
        Overload::plain(INTEGERS, ParameterKind::Integer, body).variadic(),
        Overload::plain(BIGINTS, ParameterKind::Bigint, body).variadic(),
        Overload::plain(DOUBLES, ParameterKind::Double, body).variadic(),
        Overload::new(DECIMALS, Returned::Of(widest), Body::Plain(body)).variadic(),
        Overload::plain(STRINGS, ParameterKind::String, body).variadic(),
        Overload::plain(BYTES, ParameterKind::Bytes, body).variadic(),
        Overload::plain(DATES, ParameterKind::Date, body).variadic(),
        Overload::plain(TIMES, ParameterKind::Time, body).variadic(),
        Overload::plain(TIMESTAMPS, ParameterKind::Timestamp, body).variadic(),
    ]
}

/// Returns the decimal type that all arguments fit into.
fn widest(arguments: &[SqlType]) -> Result<SqlType, AnalysisError> {
    let mut whole = 0;
    let mut scale = 0;
    for argument in arguments {
        if let SqlType::Decimal { precision, scale: digits } = argument {
            whole = whole.max(precision - digits);
            scale = scale.max(*digits);
        }
    }
    Ok(SqlType::Decimal { precision: whole + scale, scale })
}

/// Returns the greatest or least non-null argument, according to `order`.
pub(super) fn extreme(values: &[Value], order: Ordering) -> Outcome {
    let mut extreme = &Value::Null;
    for value in values.iter().filter(|value| !value.is_null()) {
        let Some(found) = (if extreme.is_null() { Some(order) } else { value.compare(extreme) }) else {
            return mismatch(values);
        };
        if found == order {
            extreme = value;
        }
    }
    Ok(extreme.clone())
}
