//! Keeps the released results of functions that DataFusion has changed although they were not wrong.
//! `earlier_plans` in `tidemill-sql-views` has the functions whose results it has corrected.

use std::sync::Arc;

use datafusion::arrow::array::{AsArray, ListArray, UInt32Array};
use datafusion::arrow::buffer::OffsetBuffer;
use datafusion::arrow::compute::take;
use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result;
use datafusion::execution::FunctionRegistry;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, ColumnarValue, ScalarFunctionArgs, ScalarUDF, Signature,
    Volatility,
};
use datafusion::prelude::SessionContext;

use super::wrapped_function::WrappedFunction;

pub(super) fn register(context: &SessionContext) -> Result<()> {
    for name in ["ceil", "floor"] {
        WrappedFunction::new(context, name, keep_decimal_type)?
            .with_result_type(decimal_type)
            .register(context);
    }
    WrappedFunction::new(context, "map_extract", pad_with_null)?.register(context);
    let original = context.udaf("percentile_cont")?;
    let signature = Signature::exact(vec![DataType::Float64, DataType::Float64], Volatility::Immutable);
    context.register_udaf(AggregateUDF::new_from_impl(DoublePercentile { original, signature }));
    Ok(())
}

fn decimal_type(arguments: &[FieldRef]) -> Option<DataType> {
    arguments.first().map(|field| field.data_type().clone()).filter(DataType::is_decimal)
}

/// The result for a decimal has the type of the argument, not a scale of zero.
fn keep_decimal_type(original: &ScalarUDF, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
    let result_type = arguments.return_type().clone();
    // The original's result has a type other than the declared one, which only its implementation does not check.
    original.inner().invoke_with_args(arguments)?.cast_to(&result_type, None)
}

/// The result is an array of exactly one element, which is NULL for a missing key and for a NULL map.
fn pad_with_null(original: &ScalarUDF, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
    let rows = arguments.number_rows;
    let found = original.invoke_with_args(arguments)?.into_array(rows)?;
    let DataType::List(element) = found.data_type() else {
        return Ok(ColumnarValue::Array(found));
    };
    let lists = found.as_list::<i32>();
    let first_index = |bounds: &[i32]| (bounds[0] < bounds[1]).then(|| bounds[0].cast_unsigned());
    let indices: UInt32Array = lists.offsets().windows(2).map(first_index).collect();
    let offsets = OffsetBuffer::from_repeated_length(1, indices.len());
    let padded =
        ListArray::try_new(Arc::clone(element), offsets, take(lists.values(), &indices, None)?, None)?;
    Ok(ColumnarValue::Array(Arc::new(padded)))
}

/// `percentile_cont` interpolates in double precision, as in Postgres. The original truncates a decimal to its scale.
#[derive(Debug, PartialEq, Eq, Hash)]
struct DoublePercentile {
    original: Arc<AggregateUDF>,
    signature: Signature,
}

impl AggregateUDFImpl for DoublePercentile {
    fn name(&self) -> &str {
        self.original.name()
    }

    fn aliases(&self) -> &[String] {
        self.original.aliases()
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Float64)
    }

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        self.original.state_fields(arguments)
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        self.original.accumulator(arguments)
    }

    fn supports_within_group_clause(&self) -> bool {
        true
    }
}
