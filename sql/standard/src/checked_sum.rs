//! Makes `SUM` fail where DataFusion's would wrap around.
//!
//! Values that can overflow are summed in a wider type, which no realistic number of rows can fill. The result is cast back.

use std::collections::HashMap;
use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, AsArray, BooleanArray};
use datafusion::arrow::compute::{CastOptions, cast, cast_with_options};
use datafusion::arrow::datatypes::{
    DECIMAL128_MAX_PRECISION, DECIMAL256_MAX_PRECISION, DataType, Decimal128Type, FieldRef,
};
use datafusion::common::{Result, ScalarValue, exec_datafusion_err, internal_err};
use datafusion::execution::FunctionRegistry;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, EmitTo, GroupsAccumulator, ReversedUDAF, Signature,
};
use datafusion::prelude::SessionContext;

use crate::columns::sql_type;

/// The sum of a decimal has ten more digits than its values, unless that exceeds the maximum.
const MAX_SAFE_PRECISION: u8 = DECIMAL128_MAX_PRECISION - 10;

pub(super) fn register(context: &SessionContext) -> Result<()> {
    context.register_udaf(AggregateUDF::new_from_impl(CheckedSum { original: context.udaf("sum")? }));
    Ok(())
}

/// The two types of a sum that can overflow.
#[derive(Debug)]
struct Widening {
    wide: DataType,
    result: DataType,
}

impl Widening {
    fn needed_for(arguments: &[FieldRef], result: &FieldRef) -> Option<Self> {
        let wide = match *arguments.first()?.data_type() {
            DataType::Int64 => DataType::Decimal128(DECIMAL128_MAX_PRECISION, 0),
            DataType::Decimal128(precision, scale) if precision > MAX_SAFE_PRECISION => {
                DataType::Decimal256(DECIMAL256_MAX_PRECISION, scale)
            }
            _ => return None,
        };
        Some(Self { wide, result: result.data_type().clone() })
    }

    fn field(&self, result: &FieldRef) -> FieldRef {
        Arc::new(result.as_ref().clone().with_data_type(self.wide.clone()))
    }

    fn widened(&self, values: &[ArrayRef]) -> Result<[ArrayRef; 1]> {
        Ok([cast(&values[0], &self.wide)?])
    }

    fn narrowed(&self, sums: &ArrayRef) -> Result<ArrayRef> {
        let options = CastOptions { safe: false, ..CastOptions::default() };
        cast_with_options(sums, &self.result, &options).map_err(|_| {
            let kind =
                sql_type(&self.result).map_or_else(|| self.result.to_string(), |kind| kind.to_string());
            exec_datafusion_err!("a SUM is out of range for {kind}")
        })
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct CheckedSum {
    original: Arc<AggregateUDF>,
}

/// Creates an accumulator with `create`, for the wider type if the call needs one.
fn checked(
    call: AccumulatorArgs<'_>,
    create: impl FnOnce(AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>>,
) -> Result<Box<dyn Accumulator>> {
    let Some(widening) = Widening::needed_for(call.expr_fields, &call.return_field) else {
        return create(call);
    };
    let sum = create(AccumulatorArgs { return_field: widening.field(&call.return_field), ..call })?;
    Ok(Box::new(WideSum { sum, widening }))
}

impl AggregateUDFImpl for CheckedSum {
    fn name(&self) -> &str {
        self.original.name()
    }

    fn signature(&self) -> &Signature {
        self.original.signature()
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.original.return_type(types)
    }

    fn state_fields(&self, mut call: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        if let Some(widening) = Widening::needed_for(call.input_fields, &call.return_field) {
            call.return_field = widening.field(&call.return_field);
        }
        self.original.state_fields(call)
    }

    fn accumulator(&self, call: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        checked(call, |call| self.original.accumulator(call))
    }

    fn create_sliding_accumulator(&self, call: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        // DataFusion has a sliding sum of distinct values for no wider type.
        if call.is_distinct && *call.return_type() == DataType::Int64 {
            return checked(call, |_| Ok(Box::<SlidingDistinctSum>::default()));
        }
        checked(call, |call| self.original.create_sliding_accumulator(call))
    }

    fn groups_accumulator_supported(&self, call: AccumulatorArgs<'_>) -> bool {
        self.original.groups_accumulator_supported(call)
    }

    fn create_groups_accumulator(&self, call: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        let Some(widening) = Widening::needed_for(call.expr_fields, &call.return_field) else {
            return self.original.create_groups_accumulator(call);
        };
        let call = AccumulatorArgs { return_field: widening.field(&call.return_field), ..call };
        Ok(Box::new(WideGroupSums { sums: self.original.create_groups_accumulator(call)?, widening }))
    }

    fn reverse_expr(&self) -> ReversedUDAF {
        ReversedUDAF::Identical
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        AggregateOrderSensitivity::Insensitive
    }
}

#[derive(Debug)]
struct WideSum {
    sum: Box<dyn Accumulator>,
    widening: Widening,
}

impl Accumulator for WideSum {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.sum.update_batch(&self.widening.widened(values)?)
    }

    fn retract_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.sum.retract_batch(&self.widening.widened(values)?)
    }

    fn supports_retract_batch(&self) -> bool {
        self.sum.supports_retract_batch()
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        ScalarValue::try_from_array(&self.widening.narrowed(&self.sum.evaluate()?.to_array()?)?, 0)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        self.sum.state()
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.sum.merge_batch(states)
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.sum.size()
    }
}

struct WideGroupSums {
    sums: Box<dyn GroupsAccumulator>,
    widening: Widening,
}

impl GroupsAccumulator for WideGroupSums {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        group_count: usize,
    ) -> Result<()> {
        self.sums.update_batch(&self.widening.widened(values)?, groups, filter, group_count)
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        self.widening.narrowed(&self.sums.evaluate(emit_to)?)
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        self.sums.state(emit_to)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], group_count: usize) -> Result<()> {
        self.sums.merge_batch(states, groups, group_count)
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        self.sums.convert_to_state(&self.widening.widened(values)?, filter)
    }

    fn size(&self) -> usize {
        self.sums.size()
    }
}

/// The sum of the distinct widened integers in a window frame.
#[derive(Debug, Default)]
struct SlidingDistinctSum {
    counts: HashMap<i128, usize>,
    sum: i128,
}

impl Accumulator for SlidingDistinctSum {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        for value in values[0].as_primitive::<Decimal128Type>().iter().flatten() {
            let count = self.counts.entry(value).or_default();
            *count += 1;
            if *count == 1 {
                self.sum += value;
            }
        }
        Ok(())
    }

    fn retract_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        for value in values[0].as_primitive::<Decimal128Type>().iter().flatten() {
            match self.counts.remove(&value) {
                Some(count @ 2..) => drop(self.counts.insert(value, count - 1)),
                _ => self.sum -= value,
            }
        }
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Decimal128(
            (!self.counts.is_empty()).then_some(self.sum),
            DECIMAL128_MAX_PRECISION,
            0,
        ))
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        internal_err!("a window frame has no partial sums")
    }

    fn merge_batch(&mut self, _: &[ArrayRef]) -> Result<()> {
        internal_err!("a window frame has no partial sums")
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.counts.capacity() * size_of::<(i128, usize)>()
    }
}
