//! Makes DataFusion's functions whose result can dwarf their arguments reserve their memory first.

use std::sync::Arc;

use datafusion::arrow::array::{Array, ArrayRef, AsArray};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, Int64Type, IntervalMonthDayNanoType, TimeUnit};
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryPool, MemoryReservation};
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionArgs, ScalarUDF};
use datafusion::prelude::SessionContext;

use super::wrapped_function::WrappedFunction;

const DAY_MS: i64 = 86_400_000;

/// Estimates the bytes of the result for one row, given as arrays of length one.
type Estimate = fn(&[ArrayRef]) -> u64;

const ESTIMATES: [(&[&str], Estimate); 5] = [
    (&["repeat", "array_repeat"], |row| bytes(row.first()).saturating_mul(count(row.get(1)))),
    (&["lpad", "rpad", "array_resize"], |row| bytes(row.get(2)).saturating_mul(count(row.get(1)))),
    (&["range", "generate_series"], series_bytes),
    (&["replace", "regexp_replace", "array_to_string", "array_replace_all", "array_replace_n"], |row| {
        // At worst the last long argument is inserted at every position of the first.
        bytes(row.first())
            .saturating_mul(row.iter().skip(1).map(|other| bytes(Some(other)) / 64).max().unwrap_or(0) + 1)
    }),
    (&["concat", "concat_ws", "array_concat", "make_array", "overlay", "string_to_array"], |row| {
        row.iter().map(|part| bytes(Some(part))).sum()
    }),
];

/// Replaces the functions in [`ESTIMATES`] with wrappers that reserve memory.
pub(super) fn register(context: &SessionContext, pool: &Arc<dyn MemoryPool>) -> Result<()> {
    for (names, estimate) in ESTIMATES {
        for name in names {
            let pool = Arc::clone(pool);
            let invoke = move |original: &ScalarUDF, call: ScalarFunctionArgs| {
                let _reservation = reserve(name, &call, estimate, &pool)?;
                original.invoke_with_args(call)
            };
            WrappedFunction::new(context, name, invoke)?.register(context);
        }
    }
    Ok(())
}

fn bytes(value: Option<&ArrayRef>) -> u64 {
    let Some(value) = value else { return 8 };
    let elements = value.as_list_opt::<i32>().map(|list| list.value(0));
    elements.as_ref().unwrap_or(value).to_data().get_slice_memory_size().unwrap_or(8) as u64
}

/// Returns a number, or a time or an interval in milliseconds.
fn number(value: Option<&ArrayRef>) -> Option<i64> {
    let value = value.filter(|value| value.is_valid(0))?;
    if let Some(interval) =
        value.as_primitive_opt::<IntervalMonthDayNanoType>().map(|intervals| intervals.value(0))
    {
        return Some(
            (i64::from(interval.months) * 28 + i64::from(interval.days))
                .saturating_mul(DAY_MS)
                .saturating_add(interval.nanoseconds / 1_000_000),
        );
    }
    let as_time = value
        .data_type()
        .is_temporal()
        .then(|| cast(value, &DataType::Timestamp(TimeUnit::Millisecond, None)).ok())
        .flatten();
    Some(cast(as_time.as_ref().unwrap_or(value), &DataType::Int64).ok()?.as_primitive::<Int64Type>().value(0))
}

fn count(value: Option<&ArrayRef>) -> u64 {
    number(value).and_then(|number| number.try_into().ok()).unwrap_or(0)
}

fn series_bytes(row: &[ArrayRef]) -> u64 {
    let span = number(row.first()).unwrap_or(0).abs_diff(number(row.get(1)).unwrap_or(0));
    match number(row.get(2)).map(i64::unsigned_abs) {
        // A step below a millisecond.
        Some(0) => span.saturating_mul(8_000_000),
        step => (span / step.unwrap_or(1)).saturating_mul(8),
    }
}

/// Reserves the estimated size of a call's result.
fn reserve(
    name: &str,
    call: &ScalarFunctionArgs,
    estimate: Estimate,
    pool: &Arc<dyn MemoryPool>,
) -> Result<MemoryReservation> {
    let arrays = call.args.iter().map(|argument| match argument {
        ColumnarValue::Array(array) => Ok(Arc::clone(array)),
        ColumnarValue::Scalar(value) => value.to_array(),
    });
    let arrays = arrays.collect::<Result<Vec<ArrayRef>>>()?;
    let row = |index: usize| {
        arrays.iter().map(|array| array.slice(index.min(array.len() - 1), 1)).collect::<Vec<_>>()
    };
    let total = (0..call.number_rows).map(|index| estimate(&row(index))).fold(0, u64::saturating_add);
    let reservation = MemoryConsumer::new(name).register(pool);
    // The result is copied at least twice on its way to the client.
    reservation.try_grow(total.saturating_mul(3).min(1 << 60) as usize)?;
    Ok(reservation)
}
