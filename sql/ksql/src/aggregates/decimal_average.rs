//! `AVG` of decimals. The state is a struct of the exact sum and the count.

use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::{Decimal, Rounding, Value};

use super::signature::{Aggregate, MakeAggregate, Undo, UpdateResult};
use crate::functions::{EvaluationError, Outcome};

const MAX_DIGITS: u32 = 38;
/// The scale of the result exceeds that of the column by this much. Further digits are truncated, as in batch
/// queries.
const EXTRA_DIGITS: u32 = 4;

pub(super) const MAKE: MakeAggregate = |columns, _, _| match columns[0] {
    SqlType::Decimal { precision, scale } => Ok(Box::new(DecimalAverage { precision, scale })),
    _ => Err(EvaluationError("expected a decimal".to_owned())),
};

struct DecimalAverage {
    precision: u32,
    scale: u32,
}

fn parts(state: &Value) -> (Option<Decimal>, i64) {
    let field = |index: usize| state.elements().get(index);
    (field(0).and_then(Value::as_decimal), field(1).and_then(Value::as_bigint).unwrap_or(0))
}

/// A sum that overflows 38 digits becomes null permanently.
fn plus(state: &Value, other_sum: Option<Decimal>, other_count: i64) -> Value {
    let (sum, count) = parts(state);
    let sum = sum.zip(other_sum).and_then(|(sum, other)| sum.checked_add(other).ok());
    Value::structure(vec![sum.map_or(Value::Null, Value::Decimal), Value::Bigint(count + other_count)])
}

impl DecimalAverage {
    fn result_scale(&self) -> u32 {
        (self.scale + EXTRA_DIGITS).min(MAX_DIGITS)
    }
}

impl Aggregate for DecimalAverage {
    fn state_type(&self) -> SqlType {
        let sum = StructField {
            name: "SUM".into(),
            kind: SqlType::Decimal { precision: MAX_DIGITS, scale: self.scale },
        };
        SqlType::Struct(vec![sum, StructField { name: "COUNT".into(), kind: SqlType::Bigint }])
    }

    fn result_type(&self) -> SqlType {
        SqlType::Decimal {
            precision: (self.precision + EXTRA_DIGITS).min(MAX_DIGITS),
            scale: self.result_scale(),
        }
    }

    fn initial(&self) -> Value {
        Value::structure(vec![Value::Decimal(Decimal::new(0, self.scale)), Value::Bigint(0)])
    }

    fn add(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        if let Some(number) = columns[0].as_decimal() {
            *state = plus(state, Some(number), 1);
        }
        Ok(())
    }

    fn undo(&self) -> Option<&dyn Undo> {
        Some(self)
    }

    fn merge(&self, left: Value, right: Value) -> Outcome {
        let (sum, count) = parts(&right);
        Ok(plus(&left, sum, count))
    }

    fn result(&self, state: &Value) -> Outcome {
        let (sum, count) = parts(state);
        if count == 0 {
            return Ok(Value::Null);
        }
        let sum = sum.and_then(|sum| sum.with_scale(self.result_scale(), Rounding::Down).ok());
        let sum = sum.ok_or_else(|| {
            EvaluationError("Numeric field overflow: the sum of AVG has more than 38 digits".to_owned())
        })?;
        Ok(Value::Decimal(Decimal::new(sum.unscaled() / i128::from(count), self.result_scale())))
    }
}

impl Undo for DecimalAverage {
    fn undo(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        if let Some(number) = columns[0].as_decimal() {
            *state = plus(state, Some(number.negated()), -1);
        }
        Ok(())
    }
}
