//! The functions that assign rows to time windows. `window_syntax` turns `TUMBLE`, `HOP` and `SESSION` into calls of them.
//!
//! A time is a `TIMESTAMP`, or a `BIGINT` of epoch milliseconds. Windows are aligned to the epoch.

use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, AsArray as _, ListArray, TimestampMillisecondArray};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, TimeUnit, TimestampMillisecondType};
use datafusion::common::{Result, ScalarValue, plan_datafusion_err, plan_err};
use datafusion::logical_expr::function::{PartitionEvaluatorArgs, WindowUDFFieldArgs};
use datafusion::logical_expr::{
    ColumnarValue, PartitionEvaluator, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl,
    Signature, Volatility, WindowUDF, WindowUDFImpl,
};
use datafusion::prelude::SessionContext;

/// Takes a time and a size.
pub const WINDOW_START: &str = "tumble_start";
/// Takes a time, a slide and a size, and returns an array.
pub const WINDOW_STARTS: &str = "hop_starts";
/// Window functions over rows in time order. They take the time and the gap.
pub const SESSION_START: &str = "session_start";
pub const SESSION_END: &str = "session_end";

const TIME: DataType = DataType::Timestamp(TimeUnit::Millisecond, None);
const MAX_WINDOWS_PER_ROW: i64 = 1_000;

pub(super) fn register(context: &SessionContext) {
    let signature = |arguments| Signature::any(arguments, Volatility::Immutable);
    context
        .register_udf(ScalarUDF::new_from_impl(WindowStarts { is_hopping: false, signature: signature(2) }));
    context
        .register_udf(ScalarUDF::new_from_impl(WindowStarts { is_hopping: true, signature: signature(3) }));
    for is_end in [false, true] {
        context.register_udwf(WindowUDF::new_from_impl(SessionBound { is_end, signature: signature(2) }));
    }
}

/// Returns an interval that has no months, in whole milliseconds.
pub fn interval_ms(value: &ScalarValue) -> Option<i64> {
    let ScalarValue::IntervalMonthDayNano(Some(interval)) = value else { return None };
    (interval.months == 0 && interval.nanoseconds % 1_000_000 == 0)
        .then(|| i64::from(interval.days) * 86_400_000 + interval.nanoseconds / 1_000_000)
}

fn length_ms(value: Option<&ScalarValue>) -> Result<i64> {
    let length = value.and_then(interval_ms).filter(|length| *length > 0);
    length.ok_or_else(|| {
        plan_datafusion_err!(
            "a window size, slide or gap must be a positive INTERVAL of milliseconds to days"
        )
    })
}

fn check_time(kind: &DataType) -> Result<()> {
    match kind {
        DataType::Timestamp(..) | DataType::Int64 => Ok(()),
        other => plan_err!(
            "the time of a window must be a TIMESTAMP, or a BIGINT of epoch milliseconds, not {other}"
        ),
    }
}

fn times(array: &ArrayRef) -> Result<TimestampMillisecondArray> {
    Ok(cast(array, &TIME)?.as_primitive().clone())
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct WindowStarts {
    is_hopping: bool,
    signature: Signature,
}

/// Returns the slide and the size, which are the arguments after the time.
fn slide_and_size(constants: &[Option<&ScalarValue>]) -> Result<(i64, i64)> {
    let slide_ms = length_ms(constants[1])?;
    let size_ms = length_ms(constants[constants.len() - 1])?;
    if size_ms / slide_ms > MAX_WINDOWS_PER_ROW {
        return plan_err!("a row would be in more than {MAX_WINDOWS_PER_ROW} windows; increase the slide");
    }
    Ok((slide_ms, size_ms))
}

impl ScalarUDFImpl for WindowStarts {
    fn name(&self) -> &str {
        if self.is_hopping { WINDOW_STARTS } else { WINDOW_START }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(if self.is_hopping { DataType::new_list(TIME, true) } else { TIME })
    }

    fn return_field_from_args(&self, given: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        check_time(given.arg_fields[0].data_type())?;
        slide_and_size(given.scalar_arguments)?;
        Ok(Arc::new(Field::new(self.name(), self.return_type(&[])?, true)))
    }

    fn invoke_with_args(&self, given: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let constants = given
            .args
            .iter()
            .map(|argument| if let ColumnarValue::Scalar(value) = argument { Some(value) } else { None });
        let (slide_ms, size_ms) = slide_and_size(&constants.collect::<Vec<_>>())?;
        let times = times(&given.args[0].to_array(given.number_rows)?)?;
        let latest = |time: i64| time.saturating_sub(time.rem_euclid(slide_ms));
        if !self.is_hopping {
            return Ok(ColumnarValue::Array(Arc::new(times.unary::<_, TimestampMillisecondType>(latest))));
        }
        let starts = |time: i64| {
            let starts = std::iter::successors(Some(latest(time)), move |start| start.checked_sub(slide_ms));
            starts.take_while(move |start| time - start < size_ms).map(Some).collect::<Vec<_>>()
        };
        Ok(ColumnarValue::Array(Arc::new(ListArray::from_iter_primitive::<TimestampMillisecondType, _, _>(
            times.iter().map(|time| time.map(starts)),
        ))))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct SessionBound {
    is_end: bool,
    signature: Signature,
}

impl WindowUDFImpl for SessionBound {
    fn name(&self) -> &str {
        if self.is_end { SESSION_END } else { SESSION_START }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn partition_evaluator(&self, _: PartitionEvaluatorArgs<'_>) -> Result<Box<dyn PartitionEvaluator>> {
        Ok(Box::new(self.clone()))
    }

    fn field(&self, given: WindowUDFFieldArgs<'_>) -> Result<FieldRef> {
        given.input_fields().iter().take(1).try_for_each(|time| check_time(time.data_type()))?;
        Ok(Arc::new(Field::new(given.name(), TIME, true)))
    }
}

impl PartitionEvaluator for SessionBound {
    /// As in Flink, a row exactly one gap after another is in its session.
    fn evaluate_all(&mut self, values: &[ArrayRef], _: usize) -> Result<ArrayRef> {
        let gap_ms = length_ms(Some(&ScalarValue::try_from_array(&values[1], 0)?))?;
        let times: Vec<Option<i64>> = times(&values[0])?.iter().collect();
        let sessions = times.chunk_by(|one, next| {
            one.zip(*next).is_some_and(|(one, next)| one.abs_diff(next) <= gap_ms.unsigned_abs())
        });
        let bound = |session: &[Option<i64>]| {
            if self.is_end { session.last()?.map(|last| last.saturating_add(gap_ms)) } else { session[0] }
        };
        Ok(Arc::new(
            sessions
                .flat_map(|session| std::iter::repeat_n(bound(session), session.len()))
                .collect::<TimestampMillisecondArray>(),
        ))
    }
}
