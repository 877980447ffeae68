//! `sum(numeric)` as an aggregate function of DataFusion.

use std::sync::Arc;

use datafusion::arrow::array::ArrayRef;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::{Result, ScalarValue, exec_datafusion_err};
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{Accumulator, AggregateUDF, AggregateUDFImpl, Signature, Volatility};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;
use tidemill_sql_postgres::NumericSum;

use crate::columns::{array, values_as};

/// No query can name the function, because names are looked up in lower case.
pub const NUMERIC_SUM: &str = "SUM";

pub(crate) fn numeric_sum() -> AggregateUDF {
    AggregateUDF::new_from_impl(NumericSumFunction(Signature::any(1, Volatility::Immutable)))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct NumericSumFunction(Signature);

impl AggregateUDFImpl for NumericSumFunction {
    fn name(&self) -> &str {
        NUMERIC_SUM
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Utf8)
    }

    fn state_fields(&self, call: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        Ok(vec![Arc::new(Field::new(format!("{}[sum]", call.name), DataType::Utf8, true))])
    }

    fn accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        Ok(Box::<SumAccumulator>::default())
    }
}

#[derive(Debug, Default)]
struct SumAccumulator(NumericSum);

fn scalar(value: &Value) -> Result<ScalarValue> {
    ScalarValue::try_from_array(&array(&[value], &SqlType::String)?, 0)
}

impl SumAccumulator {
    fn add(&mut self, numbers: &ArrayRef, weight: i64) -> Result<()> {
        values_as(numbers, &SqlType::String)?.iter().for_each(|number| self.0.add(number, weight));
        Ok(())
    }
}

impl Accumulator for SumAccumulator {
    fn update_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        self.add(&arguments[0], 1)
    }

    fn retract_batch(&mut self, arguments: &[ArrayRef]) -> Result<()> {
        self.add(&arguments[0], -1)
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        values_as(&states[0], &SqlType::String)?.iter().for_each(|state| self.0.merge(NumericSum::of(state)));
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![scalar(&self.0.to_state())?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        scalar(&self.0.result().map_err(|error| exec_datafusion_err!("{error}"))?)
    }

    fn size(&self) -> usize {
        /// The first node of the map of scales, and the digits of an ordinary sum.
        const HEAP_BYTES: usize = 256;
        size_of_val(self) + HEAP_BYTES
    }
}
