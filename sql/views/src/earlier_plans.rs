//! Evaluates the plans of versions 1 to 3 as their release did, although some of its results have been corrected since.
//!
//! A retraction must compute exactly the row that was stored, so a running view cannot change to a corrected function.
//! It keeps the earlier result, and warns that only a new view has the corrected one. Where the earlier result cannot be
//! reproduced, the view warns that it may not retract some stored rows.

use std::sync::Arc;

use datafusion::arrow::array::{Array, ArrayRef, AsArray, BooleanArray, Float64Array};
use datafusion::arrow::compute::kernels::zip::zip;
use datafusion::arrow::compute::{DatePart, cast, date_part, is_null, nullif};
use datafusion::arrow::datatypes::{DataType, Float64Type, Int32Type, TimeUnit};
use datafusion::common::Result;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionArgs, ScalarUDF};
use datafusion::prelude::SessionContext;
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::engine::Tally;
use tidemill_sql_standard::WrappedFunction;

use super::plan::Field;
use super::scalar::{Function, Scalar};
use super::{Functions, View};

/// The last plan version with the earlier results.
pub const LAST_VERSION: u32 = 3;

/// Derives the earlier results of a call from its arguments and its current results.
type EarlierResults = fn(&[ArrayRef], &ArrayRef) -> Result<ArrayRef>;

struct CorrectedFunction {
    name: &'static str,
    earlier_results: EarlierResults,
    /// What was wrong with the earlier results.
    fault: &'static str,
}

const CORRECTED: [CorrectedFunction; 3] = [
    CorrectedFunction { name: "date_part", earlier_results: epoch_from_integers, fault: INEXACT_EPOCH },
    CorrectedFunction {
        name: "date_bin",
        earlier_results: null_beyond_nanoseconds,
        fault: "DATE_BIN is NULL before 1677 and after 2262",
    },
    CorrectedFunction { name: "trunc", earlier_results: positive_zero, fault: "trunc of -0.0 is 0.0" },
];
const INEXACT_EPOCH: &str = "the EPOCH of a time difference loses its fraction, or is NULL beyond 68 years";
/// The functions that parse a string as a time.
const TIME_PARSERS: [&str; 4] = ["to_timestamp", "to_date", "to_time", "to_unixtime"];

/// Replaces the corrected functions. Each warns in `tally` when it first returns an earlier result.
pub(super) fn register(context: &SessionContext, tally: &Arc<Tally>) -> Result<()> {
    for CorrectedFunction { name, earlier_results, fault } in CORRECTED {
        let tally = Arc::clone(tally);
        let invoke = move |original: &ScalarUDF, call: ScalarFunctionArgs| {
            let rows = call.number_rows;
            let arguments = call.args.iter().map(|argument| argument.to_array(rows));
            let arguments = arguments.collect::<Result<Vec<_>>>()?;
            let current = original.invoke_with_args(call)?.into_array(rows)?;
            let earlier = earlier_results(&arguments, &current)?;
            if earlier.as_ref() != current.as_ref() {
                warn(&tally, fault);
            }
            Ok(ColumnarValue::Array(earlier))
        };
        WrappedFunction::new(context, name, invoke)?.register(context);
    }
    Ok(())
}

/// Returns an expression whose operators and casts have their earlier results, and warns of each of them.
pub(super) fn adapt(scalar: &Scalar, fields: &[Field], functions: &Functions) -> Result<Scalar> {
    let Scalar::Call(function, arguments) = scalar else { return Ok(scalar.clone()) };
    let arguments = arguments.iter().map(|argument| adapt(argument, fields, functions));
    let mut arguments = arguments.collect::<Result<Vec<_>>>()?;
    let types = arguments.iter().map(|argument| functions.type_of(argument, fields));
    let types = types.collect::<Result<Vec<_>>>()?;
    let tally = functions.tally();
    if let Some(change) = unreproduced_change(function, &arguments, &types) {
        warn(tally, &format!("{change}, so stored rows with such values may not be retracted"));
    }
    match (function, types.as_slice()) {
        (Function::Like { is_similar: true, .. }, _) => {
            warn(tally, "SIMILAR TO matches a regular expression anywhere in the string");
            return Ok(Scalar::Call(Function::Binary("~".to_owned()), arguments));
        }
        (Function::Cast(target) | Function::TryCast(target), [source])
            if target.starts_with("Decimal") && source.is_string() =>
        {
            warn(tally, "a string such as '1e3' is not a valid DECIMAL");
            arguments[0] = with_invalid_exponent(arguments[0].clone())?;
        }
        (Function::Named(name), [_, DataType::Duration(_)])
            if name == "date_part" && text(&arguments[0]).is_some_and(|part| part.contains("epoch")) =>
        {
            warn(tally, INEXACT_EPOCH);
        }
        _ => {}
    }
    Ok(Scalar::Call(function.clone(), arguments))
}

/// Describes the earlier behaviour of a call whose earlier results are not reproduced.
fn unreproduced_change(function: &Function, arguments: &[Scalar], types: &[DataType]) -> Option<String> {
    const STRICT_TIMES: &str = "a string such as '2024-01-01 10:00' was not a valid time";
    let first_type = types.first()?;
    let name = match function {
        Function::Cast(target) | Function::TryCast(target) => {
            let target: DataType = target.parse().ok()?;
            return match (first_type, &target) {
                (DataType::Timestamp(_, None), DataType::Timestamp(_, Some(zone))) if &**zone != "UTC" => {
                    Some(format!("a local time at a daylight-saving transition of {zone} was NULL"))
                }
                _ => (first_type.is_string() && target.is_temporal()).then(|| STRICT_TIMES.to_owned()),
            };
        }
        Function::Named(name) | Function::Binary(name) => name.as_str(),
        _ => return None,
    };
    let may_be_empty = |flags: &Scalar| text(flags).is_none_or(|flags| flags.is_empty());
    let is_subsecond = |part: &Scalar| {
        text(part).is_none_or(|part| ["milli", "micro", "nano"].iter().any(|unit| part.contains(unit)))
    };
    Some(match (name, arguments) {
        ("array_normalize" | "array_distance" | "cosine_distance", _) => {
            format!("{name} rounded differently, and overflowed for huge and tiny elements")
        }
        ("array_has_all" | "array_has_any" | "@>" | "<@", _) => {
            format!("{name} of a NULL array was not always NULL")
        }
        ("regexp_instr", [_, _, _, _, _, _, ..]) => {
            "regexp_instr ignored the occurrence of a group".to_owned()
        }
        ("regexp_like" | "regexp_match", [_, _, flags]) | ("regexp_replace", [_, _, _, flags])
            if may_be_empty(flags) =>
        {
            format!("{name} with empty flags was NULL")
        }
        ("date_part", [part, _]) if matches!(types[1], DataType::Duration(_)) && is_subsecond(part) => {
            "the milliseconds, microseconds and nanoseconds of a time difference were wrong".to_owned()
        }
        (_, [_]) if first_type.is_string() && TIME_PARSERS.iter().any(|parser| name.starts_with(parser)) => {
            STRICT_TIMES.to_owned()
        }
        _ => return None,
    })
}

/// Returns a string constant in lower case.
fn text(scalar: &Scalar) -> Option<String> {
    Some(scalar.as_constant()?.try_as_str()??.to_lowercase())
}

/// Replaces the letter of an exponent, so that the string is not a number.
fn with_invalid_exponent(string: Scalar) -> Result<Scalar> {
    let arguments = vec![string, Scalar::literal("eE")?, Scalar::literal("??")?];
    Ok(Scalar::Call(Function::Named("translate".to_owned()), arguments))
}

impl View {
    /// Returns whether the view has the latest row of a key that is in several partitions. For that it must store tombstones.
    pub fn merges_partitions(&self) -> bool {
        self.plan.version > LAST_VERSION
    }

    /// Returns the warning about a key that may be in several partitions, if the view needs one.
    pub(crate) fn spread_warning(&self) -> Option<String> {
        (!self.merges_partitions())
            .then(|| warning("a deleted row can return if its key is in several partitions"))
    }

    /// Warns of the tables whose tombstones an earlier release has skipped, because they lack the `TIMESTAMP` column.
    pub fn warn_of_skipped_tombstones(&self, tally: &Tally) {
        if self.plan.version > LAST_VERSION {
            return;
        }
        for table in self.sources.values().filter(|source| source.kind == SourceKind::Table) {
            let Some(timestamp) = &table.timestamp else { continue };
            if table.schema.key().all(|column| column.name != timestamp.name) {
                warn(
                    tally,
                    &format!("the rows of {}, which has a TIMESTAMP column, were never deleted", table.name),
                );
            }
        }
    }
}

pub(super) fn warn(tally: &Tally, fault: &str) {
    tally.note(&warning(fault));
}

pub(super) fn warning(fault: &str) -> String {
    format!(
        "the view was created by an earlier release, in which {fault}; REFRESH MATERIALIZED VIEW corrects that"
    )
}

/// The `epoch` of a duration, the only part that is a double, was computed from its seconds and its nanoseconds, each as a
/// 32-bit integer. If the nanoseconds overflowed it had no fraction, and if the seconds overflowed it was NULL.
fn epoch_from_integers(arguments: &[ArrayRef], current: &ArrayRef) -> Result<ArrayRef> {
    const NANOSECONDS_PER_SECOND: i32 = 1_000_000_000;
    let durations = arguments.iter().find(|argument| matches!(argument.data_type(), DataType::Duration(_)));
    let Some(durations) = durations.filter(|_| *current.data_type() == DataType::Float64) else {
        return Ok(Arc::clone(current));
    };
    let seconds = date_part(durations, DatePart::Second)?;
    let nanoseconds = date_part(durations, DatePart::Nanosecond)?;
    let parts = seconds.as_primitive::<Int32Type>().iter().zip(nanoseconds.as_primitive::<Int32Type>());
    let epochs = parts.map(|(seconds, nanoseconds)| {
        let fraction = f64::from(nanoseconds.unwrap_or(0) % NANOSECONDS_PER_SECOND);
        Some(f64::from(seconds?) + fraction / f64::from(NANOSECONDS_PER_SECOND))
    });
    Ok(Arc::new(epochs.collect::<Float64Array>()))
}

fn null_beyond_nanoseconds(arguments: &[ArrayRef], current: &ArrayRef) -> Result<ArrayRef> {
    let Some(times) = arguments.get(1).filter(|times| matches!(times.data_type(), DataType::Timestamp(..)))
    else {
        return Ok(Arc::clone(current));
    };
    let nanoseconds = cast(times, &DataType::Timestamp(TimeUnit::Nanosecond, None))?;
    Ok(nullif(current, &is_null(&nanoseconds)?)?)
}

/// The sign was lost only in the form with one argument.
fn positive_zero(arguments: &[ArrayRef], current: &ArrayRef) -> Result<ArrayRef> {
    let [numbers] = arguments else { return Ok(Arc::clone(current)) };
    let Some(numbers) = numbers.as_primitive_opt::<Float64Type>() else { return Ok(Arc::clone(current)) };
    let is_zero = BooleanArray::from_unary(numbers, |number| number == 0.0);
    Ok(zip(&is_zero, &Float64Array::new_scalar(0.0), current)?)
}

#[cfg(test)]
mod tests {
    use datafusion::arrow::array::Int64Array;

    use super::*;

    #[test]
    fn trunc_loses_the_sign_of_zero_only_without_digits() {
        let zero: ArrayRef = Arc::new(Float64Array::from(vec![-0.0]));
        let digits: ArrayRef = Arc::new(Int64Array::from(vec![0]));
        let is_negative = |arguments: &[ArrayRef]| {
            positive_zero(arguments, &zero).unwrap().as_primitive::<Float64Type>().value(0).is_sign_negative()
        };
        assert!(!is_negative(&[Arc::clone(&zero)]));
        assert!(is_negative(&[Arc::clone(&zero), digits]));
    }
}
