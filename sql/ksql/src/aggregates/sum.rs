//! `SUM` and `SUM_LIST`. Their state is the sum.

use std::slice;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Decimal, Rounding, Value};

use super::signature::{
    Aggregate, AggregateFunction, BIGINT, DECIMAL, DOUBLE, INTEGER, MakeAggregate, Undo, UpdateResult, each,
};
use crate::functions::{EvaluationError, Outcome, Parameter, ParameterKind};

pub(super) const SUM: AggregateFunction = AggregateFunction {
    name: "SUM",
    description: "Returns the sum of a column. The result has the type of the column",
    overloads: &each([&[INTEGER], &[BIGINT], &[DOUBLE], &[DECIMAL]], 0, SUM_OF),
};

pub(super) const SUM_LIST: AggregateFunction = AggregateFunction {
    name: "SUM_LIST",
    description: "Returns the sum of the elements of all arrays in a column",
    overloads: &each(
        [
            &[Parameter { name: "val1", kind: ParameterKind::Array(&ParameterKind::Integer) }],
            &[Parameter { name: "val1", kind: ParameterKind::Array(&ParameterKind::Bigint) }],
            &[Parameter { name: "val1", kind: ParameterKind::Array(&ParameterKind::Double) }],
        ],
        0,
        SUM_OF,
    ),
};

const SUM_OF: MakeAggregate = |columns, _, _| {
    let kind = match &columns[0] {
        SqlType::Array(element) => SqlType::clone(element),
        number => number.clone(),
    };
    Ok(Box::new(Sum { kind }))
};

struct Sum {
    /// The type of the summed numbers.
    kind: SqlType,
}

impl Sum {
    fn plus(sum: &Value, number: &Value, is_merge: bool) -> Value {
        match (sum, number) {
            (Value::Integer(sum), Value::Integer(number)) => Value::Integer(sum.wrapping_add(*number)),
            (Value::Bigint(sum), Value::Bigint(number)) => Value::Bigint(sum.wrapping_add(*number)),
            (Value::Double(sum), Value::Double(number)) => Value::Double(sum + number),
            // The state is exact even while the sum does not fit the result type. Beyond 38 digits it becomes
            // null permanently.
            (Value::Decimal(sum), Value::Decimal(number)) => {
                sum.checked_add(*number).map_or(Value::Null, Value::Decimal)
            }
            (Value::Decimal(_), Value::Null) if is_merge => Value::Null,
            _ => sum.clone(),
        }
    }

    fn all(state: &mut Value, column: &Value, change: fn(&Value) -> Value) {
        let numbers = match column {
            Value::Array(numbers) => numbers.as_slice(),
            number => slice::from_ref(number),
        };
        *state = numbers.iter().fold(state.clone(), |sum, number| Self::plus(&sum, &change(number), false));
    }
}

impl Aggregate for Sum {
    fn state_type(&self) -> SqlType {
        self.kind.clone()
    }

    fn result_type(&self) -> SqlType {
        self.kind.clone()
    }

    fn initial(&self) -> Value {
        match self.kind {
            SqlType::Integer => Value::Integer(0),
            SqlType::Bigint => Value::Bigint(0),
            SqlType::Decimal { scale, .. } => Value::Decimal(Decimal::new(0, scale)),
            _ => Value::Double(0.0),
        }
    }

    fn add(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        Self::all(state, &columns[0], Value::clone);
        Ok(())
    }

    fn undo(&self) -> Option<&dyn Undo> {
        Some(self)
    }

    fn merge(&self, left: Value, right: Value) -> Outcome {
        Ok(Self::plus(&left, &right, true))
    }

    fn merges_exactly(&self) -> bool {
        // Doubles are rounded at each addition, and a partial sum of decimals may overflow although the total
        // does not.
        matches!(self.kind, SqlType::Integer | SqlType::Bigint)
    }

    fn result(&self, state: &Value) -> Outcome {
        let SqlType::Decimal { precision, scale } = self.kind else { return Ok(state.clone()) };
        let fitted = state.as_decimal().and_then(|sum| sum.fit(precision, scale, Rounding::HalfUp).ok());
        fitted.map(Value::Decimal).ok_or_else(|| {
            let sum = state.as_decimal().map_or_else(|| "more than 38 digits".to_owned(), |sum| sum.to_string());
            EvaluationError(format!(
                "Numeric field overflow: A field with precision {precision} and scale {scale} must round to an absolute value less than \
                 10^{}. Got {sum}. Cast the argument of SUM to a wider DECIMAL",
                precision - scale
            ))
        })
    }
}

impl Undo for Sum {
    fn undo(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        Self::all(state, &columns[0], |number| match number {
            Value::Integer(number) => Value::Integer(number.wrapping_neg()),
            Value::Bigint(number) => Value::Bigint(number.wrapping_neg()),
            Value::Double(number) => Value::Double(-number),
            Value::Decimal(number) => Value::Decimal(number.negated()),
            _ => Value::Null,
        });
        Ok(())
    }
}
