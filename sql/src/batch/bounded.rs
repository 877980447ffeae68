//! Makes DataFusion's functions whose result can dwarf their arguments reserve their memory first.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use datafusion::arrow::array::{Array, ArrayRef, AsArray};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, FieldRef, Int64Type, IntervalMonthDayNanoType, TimeUnit};
use datafusion::error::Result;
use datafusion::execution::FunctionRegistry;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryPool};
use datafusion::logical_expr::{
    ColumnarValue, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
};
use datafusion::prelude::SessionContext;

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
pub(super) fn register(context: &SessionContext, pool: &Arc<dyn MemoryPool>) {
    for (names, estimate) in ESTIMATES {
        for inner in names.iter().filter_map(|name| context.udf(name).ok()) {
            context.register_udf(ScalarUDF::new_from_impl(Bounded {
                inner,
                estimate,
                pool: Arc::clone(pool),
            }));
        }
    }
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

#[derive(Debug)]
struct Bounded {
    inner: Arc<ScalarUDF>,
    estimate: Estimate,
    pool: Arc<dyn MemoryPool>,
}

impl ScalarUDFImpl for Bounded {
    fn name(&self) -> &str {
        self.inner.name()
    }

    fn aliases(&self) -> &[String] {
        self.inner.aliases()
    }

    fn signature(&self) -> &Signature {
        self.inner.signature()
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        self.inner.coerce_types(types)
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.inner.return_type(types)
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        self.inner.return_field_from_args(arguments)
    }

    fn invoke_with_args(&self, given: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let arrays = given.args.iter().map(|argument| match argument {
            ColumnarValue::Array(array) => Ok(Arc::clone(array)),
            ColumnarValue::Scalar(value) => value.to_array(),
        });
        let arrays = arrays.collect::<Result<Vec<ArrayRef>>>()?;
        let row = |index: usize| {
            arrays.iter().map(|array| array.slice(index.min(array.len() - 1), 1)).collect::<Vec<_>>()
        };
        let total =
            (0..given.number_rows).map(|index| (self.estimate)(&row(index))).fold(0, u64::saturating_add);
        let reservation = MemoryConsumer::new(self.name()).register(&self.pool);
        // The result is copied at least twice on its way to the client.
        reservation.try_grow(total.saturating_mul(3).min(1 << 60) as usize)?;
        self.inner.invoke_with_args(given)
    }
}

impl PartialEq for Bounded {
    fn eq(&self, other: &Self) -> bool {
        self.inner == other.inner
    }
}

impl Eq for Bounded {}

impl Hash for Bounded {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.inner.hash(state);
    }
}
