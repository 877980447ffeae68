//! The functions to which the planner reduces syntax and aggregates. It gives them their result types, and no query can
//! name them.
//!
//! An aggregate that needs all its values is `array_agg`, followed by one of the functions that finish it.

use std::cmp::Ordering;

use tidemill_sql_core::exact::timestamp::{SECOND, is_finite};
use tidemill_sql_core::exact::{self, Interval, IntervalUnit, ValueError};
use tidemill_sql_core::schema::{ExactType, SqlType};
use tidemill_sql_core::value::Value;

use super::matching;
use crate::call::{Call, integer_value, text_of};
use crate::json_text::{self, json_value, to_json, to_key};
use crate::signature::{Definition, Outcome, nullable, strict};
use crate::sort_key::sort_key;
use crate::{arithmetic, cast};

pub const CAST: &str = "$cast";
/// Applies the precision and scale of `numeric(p, s)`, if no `DECIMAL` has them.
pub const FIT_NUMERIC: &str = "$fit_numeric";
/// Rounds a time, timestamp or interval to some digits of a second.
pub const ROUND_SECONDS: &str = "$round_seconds";
pub const IN_KSQLDB: &str = "$in_ksqldb";
pub const SORT_KEY: &str = "$sort_key";
/// Pairs a value with its key, so that `min` and `max` find it. It is NULL if the value is.
pub const WITH_KEY: &str = "$with_key";
pub const LEAST: &str = "$least";
pub const GREATEST: &str = "$greatest";
pub const ROW: &str = "$row";
/// Takes a row and the index of a field.
pub const FIELD: &str = "$field";
pub const ARRAY: &str = "$array";
pub const SUBSCRIPT: &str = "$subscript";
pub const SLICE: &str = "$slice";
/// Applies the length of `varchar(n)[]`.
pub const CUT_ELEMENTS: &str = "$cut_elements";
/// Takes a text and a length, and fails if more than spaces would be cut off.
pub const CHECK_LENGTH: &str = "$check_length";
/// Takes a message and any value, and fails with the message.
pub const FAIL: &str = "$fail";
/// Takes a JSON object and a key, and returns the member as JSON or text, or as an array of either.
pub const MEMBER: &str = "$member";
/// Numbers the elements of the longest of some arrays.
pub const ORDINALS: &str = "$ordinals";
/// Takes a value, an array, an operator, and whether it is `ALL` rather than `ANY`.
pub const QUANTIFIED: &str = "$quantified";
/// Takes an interval and 0, 1 or 2 for its months, days or microseconds.
pub const INTERVAL_PART: &str = "$interval_part";
pub const INTERVAL_OF_PARTS: &str = "$interval_of_parts";
/// Takes an array, and whether the order is descending, has nulls first, and omits duplicates.
pub const SORTED: &str = "$sorted";
/// Takes a count, a sum, a sum of squares, and whether the values are a sample and the result is a root.
pub const VARIANCE: &str = "$variance";
/// Takes the values and the name of the aggregate, and then the arguments of an ordered-set aggregate.
pub const FINISH: &str = "$finish";

pub(crate) const FUNCTIONS: &[Definition] = &[
    strict("$cast(any) any", |call| cast::cast(call.value(0), call.kind(0), call.result(), call.zone())),
    strict("$fit_numeric(numeric, int4, int4) numeric", |call| {
        Ok(call.numeric(0)?.fit(call.integer(1) as u32, call.integer(2) as i32)?.to_value())
    }),
    strict("$round_seconds(any, int4) any", round_seconds),
    strict("$in_ksqldb(any) any", |call| exact::in_ksqldb(call.value(0), call.kind(0))),
    strict("$sort_key(any) bytea", key),
    strict("$with_key(any) any", |call| Ok(Value::structure(vec![key(call)?, call.value(0).clone()]))),
    nullable("$least(any...) any", |call| extreme(call, Ordering::Less)),
    nullable("$greatest(any...) any", |call| extreme(call, Ordering::Greater)),
    nullable("$row(any...) any", |call| Ok(Value::structure(call.values.to_vec()))),
    strict("$field(any, int4) any", |call| {
        Ok(call.elements(0).get(call.integer(1) as usize).cloned().unwrap_or(Value::Null))
    }),
    nullable("$array(any...) any", |call| Ok(Value::array(call.values.to_vec()))),
    strict("$subscript(any, any) any", subscript),
    strict("$slice(anyarray, int4, int4) anyarray", |call| {
        let count = (call.integer(2) - call.integer(1) + 1).max(0);
        Ok(Value::array(
            super::text::slice(call.elements(0).iter().cloned(), call.integer(1), Some(count))?.collect(),
        ))
    }),
    strict("$cut_elements(text[], int4) text[]", |call| {
        let cut = |element: &Value| match element {
            Value::String(text) => {
                Value::text(text.chars().take(call.integer(1) as usize).collect::<String>())
            }
            null => null.clone(),
        };
        Ok(Value::array(call.elements(0).iter().map(cut).collect()))
    }),
    strict("$check_length(text, int4) text", |call| {
        let kind = SqlType::Exact(ExactType::Varchar(call.integer(1).try_into().ok()));
        exact::parse_assigned(call.text(0), &kind, call.zone())
    }),
    nullable("$fail(text, any) bool", |call| Err(ValueError::undefined(call.text(0)))),
    strict("$member(any, text) any", member),
    nullable("$ordinals(any...) int8[]", |call| {
        let longest = call.values.iter().map(|array| array.elements().len()).max().unwrap_or(0);
        Ok(Value::array((1..).take(longest).map(Value::Bigint).collect()))
    }),
    nullable("$quantified(any, any, text, bool) bool", quantified),
    strict("$interval_part(interval, int4) int8", |call| {
        let Interval { months, days, micros } = call.interval(0);
        Ok(Value::Bigint([months.into(), days.into(), micros][call.integer(1) as usize % 3]))
    }),
    strict("$interval_of_parts(int8, int8, int8) interval", |call| {
        Ok(Interval::new(call.integer(0).into(), call.integer(1).into(), call.integer(2).into())?.to_value())
    }),
    strict("$sorted(anyarray, bool, bool, bool) anyarray", sorted),
    strict("$variance(int8, numeric, numeric, bool, bool) numeric", |call| {
        if call.integer(0) <= i64::from(call.is_true(3)) {
            return Ok(Value::Null);
        }
        Ok(arithmetic::variance(
            call.integer(0),
            &call.numeric(1)?,
            &call.numeric(2)?,
            call.is_true(3),
            call.is_true(4),
        )?
        .to_value())
    }),
    strict("$finish(anyarray, text, any...) any", finish),
];

fn key(call: &Call<'_>) -> Outcome {
    Ok(Value::Bytes(sort_key(call.value(0), call.kind(0))?.into()))
}

/// Ignores NULLs, and returns the first of equal values.
fn extreme(call: &Call<'_>, better: Ordering) -> Outcome {
    let mut best: Option<Keyed<'_>> = None;
    for value in call.values.iter().filter(|value| !value.is_null()) {
        let key = sort_key(value, call.result())?;
        if best.as_ref().is_none_or(|(known, _)| key.cmp(known) == better) {
            best = Some((key, value));
        }
    }
    Ok(best.map_or(Value::Null, |(_, value)| value.clone()))
}

/// Rounds away from zero, which for a timestamp is the year 2000.
fn round_seconds(call: &Call<'_>) -> Outcome {
    let unit = SECOND / 10_i64.pow(call.integer(1).clamp(0, 6) as u32);
    let rounded = |micros: i64| micros.saturating_add(micros.signum() * (unit / 2)) / unit * unit;
    let origin = if *call.result() == SqlType::EXACT_TIME {
        0
    } else {
        10_957 * IntervalUnit::Day.length().span() as i64
    };
    Ok(match Interval::of(call.value(0)) {
        Some(interval) => Interval { micros: rounded(interval.micros), ..interval }.to_value(),
        None if is_finite(call.micros(0)?) => Value::Bigint(rounded(call.micros(0)? - origin) + origin),
        None => call.value(0).clone(),
    })
}

fn subscript(call: &Call<'_>) -> Outcome {
    let found = match call.value(0) {
        Value::Map(entries) => {
            entries.iter().find(|(key, _)| key == call.value(1)).map(|(_, value)| value.clone())
        }
        Value::String(json) => {
            json_text::at_path(json, &[Value::text(call.output(1).unwrap_or_default())]).map(Value::text)
        }
        array => {
            usize::try_from(call.integer(1) - 1).ok().and_then(|index| array.elements().get(index)).cloned()
        }
    };
    Ok(found.unwrap_or(Value::Null))
}

fn member(call: &Call<'_>) -> Outcome {
    let json = call.text(0).trim_ascii();
    if !json.starts_with('{') {
        return Err(ValueError::undefined("only a JSON object can be converted to a record"));
    }
    let converted = |json: &str, kind: &SqlType| match json {
        "null" => Value::Null,
        _ if *kind == SqlType::JSON => Value::text(json),
        _ => json_text::as_text(json),
    };
    match (json_text::member(json, call.text(1)).unwrap_or("null"), call.result()) {
        ("null", _) => Ok(Value::Null),
        (json, SqlType::Array(kind)) => match json_text::elements(json) {
            Some(elements) => {
                Ok(Value::array(elements.into_iter().map(|json| converted(json, kind)).collect()))
            }
            None => {
                Err(ValueError::undefined(format!("the member \"{}\" is not a JSON array", call.text(1))))
            }
        },
        (json, kind) => Ok(converted(json, kind)),
    }
}

/// One comparison that is true decides `ANY`, and one that is false decides `ALL`. Otherwise a NULL makes the result NULL.
fn quantified(call: &Call<'_>) -> Outcome {
    let is_all = call.is_true(3);
    let own = sort_key(call.value(0), call.kind(0))?;
    let mut has_null = !call.has(1);
    for element in call.elements(1) {
        if element.is_null() || !call.has(0) {
            has_null = true;
            continue;
        }
        let order = own.cmp(&sort_key(element, call.element_kind(1))?);
        let holds = match call.text(2) {
            "=" => order.is_eq(),
            "<>" => order.is_ne(),
            "<" => order.is_lt(),
            "<=" => order.is_le(),
            ">" => order.is_gt(),
            ">=" => order.is_ge(),
            operator => matching::matches(call, operator, call.text(0), text_of(element))?,
        };
        if holds != is_all {
            return Ok(Value::Boolean(holds));
        }
    }
    Ok(if has_null { Value::Null } else { Value::Boolean(is_all) })
}

/// A value with its sort key.
type Keyed<'a> = (Vec<u8>, &'a Value);

fn keyed<'a>(call: &Call<'a>) -> Outcome<Vec<Keyed<'a>>> {
    call.elements(0).iter().map(|value| Ok((sort_key(value, call.element_kind(0))?, value))).collect()
}

fn sorted(call: &Call<'_>) -> Outcome {
    let directed = |order: Ordering, is_reversed: bool| if is_reversed { order.reverse() } else { order };
    let mut values = keyed(call)?;
    values.sort_by(|one, other| {
        directed(one.1.is_null().cmp(&other.1.is_null()), call.is_true(2))
            .then(directed(one.0.cmp(&other.0), call.is_true(1)))
    });
    if call.is_true(3) {
        values.dedup_by(|one, other| one.0 == other.0);
    }
    Ok(Value::array(values.into_iter().map(|(_, value)| value.clone()).collect()))
}

fn finish(call: &Call<'_>) -> Outcome {
    let values: Vec<&Value> = call.elements(0).iter().filter(|value| !value.is_null()).collect();
    let floats = || values.iter().filter_map(|value| value.as_double());
    let bits = |operation: fn(i64, i64) -> i64| {
        let result = values.iter().filter_map(|value| value.as_bigint()).reduce(operation);
        result.map_or(Ok(Value::Null), |result| integer_value(result.into(), call.result()))
    };
    match call.text(1) {
        "bit_and" => bits(|one, other| one & other),
        "bit_or" => bits(|one, other| one | other),
        "bit_xor" => bits(|one, other| one ^ other),
        "string_agg" => Ok(string_agg(&values)),
        "json_agg" | "jsonb_agg" => json_agg(call),
        "json_object_agg" | "jsonb_object_agg" => json_object_agg(call),
        "sum" => {
            let mut sum = crate::NumericSum::default();
            values.iter().for_each(|value| sum.add(value, 1));
            sum.result()
        }
        "float_sum" => Ok(floats().reduce(|sum, value| sum + value).map_or(Value::Null, Value::Double)),
        name if name.starts_with("var") || name.starts_with("stddev") => {
            Ok(float_spread(name, &Vec::from_iter(floats())))
        }
        "count" => Ok(Value::Bigint(values.len() as i64)),
        "mode" => {
            let keyed = keyed(call)?;
            let runs = keyed.chunk_by(|one, other| one.0 == other.0).filter(|run| !run[0].1.is_null());
            Ok(runs.rev().max_by_key(|run| run.len()).map_or(Value::Null, |run| run[0].1.clone()))
        }
        _ => match call.value(2) {
            Value::Array(_) if values.is_empty() => Ok(Value::Null),
            Value::Array(fractions) => fractions
                .iter()
                .map(|fraction| percentile(call, &values, fraction))
                .collect::<Outcome<_>>()
                .map(Value::array),
            fraction => percentile(call, &values, fraction),
        },
    }
}

/// Computes a variance or standard deviation from the distances to the mean, which loses no digits to a large mean.
fn float_spread(name: &str, values: &[f64]) -> Value {
    let degrees = values.len().saturating_sub(usize::from(!name.ends_with("_pop")));
    let Some(first) = values.first().filter(|_| degrees > 0) else { return Value::Null };
    let mean = values.iter().map(|value| value - first).sum::<f64>() / values.len() as f64;
    let variance = values.iter().map(|value| (value - first - mean).powi(2)).sum::<f64>() / degrees as f64;
    Value::Double(if name.starts_with("stddev") { variance.sqrt() } else { variance })
}

/// Each row is a value and the delimiter that precedes it.
fn string_agg(rows: &[&Value]) -> Value {
    let mut rows = rows.iter().map(|row| row.elements()).filter(|row| !row[0].is_null());
    let Some(first) = rows.next() else { return Value::Null };
    let parts = [&first[0]].into_iter().chain(rows.flat_map(|row| [&row[1], &row[0]]));
    Value::text(parts.map(text_of).collect::<String>())
}

/// In `json`, an array or row that is not the first starts a line.
fn json_agg(call: &Call<'_>) -> Outcome {
    let kind = call.element_kind(0);
    let mut json = String::from("[");
    for (index, value) in call.elements(0).iter().enumerate() {
        let starts_line = !value.is_null() && matches!(kind, SqlType::Array(_) | SqlType::Struct(_));
        if index > 0 {
            json += if starts_line { ", \n " } else { ", " };
        }
        json += &to_json(value, kind, call.zone())?;
    }
    json_value(json + "]", call.result())
}

fn json_object_agg(call: &Call<'_>) -> Outcome {
    let SqlType::Struct(fields) = call.element_kind(0) else { return Ok(Value::Null) };
    let member = |row: &Value| {
        let key = to_key(&row.elements()[0], &fields[0].kind, call.zone())?;
        Ok(format!("{key} : {}", to_json(&row.elements()[1], &fields[1].kind, call.zone())?))
    };
    let members = call.elements(0).iter().map(member).collect::<Outcome<Vec<_>>>()?;
    json_value(format!("{{ {} }}", members.join(", ")), call.result())
}

/// Returns a percentile of sorted values.
fn percentile(call: &Call<'_>, values: &[&Value], fraction: &Value) -> Outcome {
    let Some(fraction) = fraction.as_double() else { return Ok(Value::Null) };
    if !(0.0..=1.0).contains(&fraction) {
        return Err(ValueError::argument(2, format!("percentile value {fraction} is not between 0 and 1")));
    }
    let Some(last) = values.len().checked_sub(1) else { return Ok(Value::Null) };
    if call.text(1) == "percentile_disc" {
        return Ok(values[((fraction * values.len() as f64).ceil() as usize).saturating_sub(1)].clone());
    }
    let position = fraction * last as f64;
    let [low, high] = [position.floor(), position.ceil()].map(|index| values[index as usize]);
    Ok(match (low, high, Interval::of(low).zip(Interval::of(high))) {
        _ if position.fract() == 0.0 => low.clone(),
        (Value::Double(low), Value::Double(high), _) => Value::Double(low + position.fract() * (high - low)),
        (.., Some((low, high))) => {
            low.plus(high.plus(low, -1)?.scaled(|part| part * position.fract())?, 1)?.to_value()
        }
        _ => Value::Null,
    })
}
