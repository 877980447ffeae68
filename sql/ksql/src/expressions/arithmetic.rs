//! Compiles `+ - * / %` and unary signs. Integers wrap on overflow, and decimal results must fit their type
//! exactly. A NULL operand yields NULL, except in a lambda body: there it is an error, as in ksqlDB, and the
//! enclosing function returns NULL.

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Decimal, DecimalError, Rounding, Value};

use super::decimal_type::{digits, result};
use super::scope::{AnalysisError, Compiled, Frame, Scope};
use crate::ast::ArithmeticOperator;
use crate::functions::{EvaluationError, Outcome};

const OVERFLOW: &str = "the result is out of range for BIGINT";
const INTEGER_OVERFLOW: &str = "the result is out of range for INTEGER";

impl EvaluationError {
    /// Returns whether this is the report that `Scope::with_overflow_reports` asks for.
    pub fn is_overflow(&self) -> bool {
        [OVERFLOW, INTEGER_OVERFLOW].contains(&&*self.0)
    }
}

fn failed(message: &str) -> EvaluationError {
    EvaluationError(message.to_owned())
}

/// Compiles a binary operator. The caller adds the expression text to type errors.
pub(super) fn binary(
    operator: ArithmeticOperator,
    left: Compiled,
    right: Compiled,
    scope: &Scope<'_>,
) -> Result<Compiled, AnalysisError> {
    let (Some(left_type), Some(right_type)) = (&left.kind, &right.kind) else {
        let message =
            format!("Arithmetic on types {} and {} are not supported.", left.kind_text(), right.kind_text());
        return Err(AnalysisError::new(message));
    };
    if operator == ArithmeticOperator::Add && (left_type, right_type) == (&SqlType::String, &SqlType::String)
    {
        return Ok(concatenation(left, right));
    }
    if !left_type.is_number() || !right_type.is_number() {
        let left = left_type.base_name();
        let right = right_type.base_name();
        return Err(AnalysisError::new(format!("Unsupported arithmetic types. {left} {right}")));
    }
    let types = [left_type, right_type];
    let kind = if types.contains(&&SqlType::Double) {
        SqlType::Double
    } else if let [SqlType::Decimal { .. }, _] | [_, SqlType::Decimal { .. }] = types {
        let (left, right) = digits(left_type).zip(digits(right_type)).unwrap_or_default();
        result(operator, left, right)
    } else if types.contains(&&SqlType::Bigint) {
        SqlType::Bigint
    } else {
        SqlType::Integer
    };
    let calculate = calculation(operator, &kind, scope.reports_overflow);
    let is_in_lambda = scope.is_in_lambda();
    Ok(Compiled::new(kind, move |frame: &Frame<'_>| {
        let left = left.look(frame)?;
        let right = right.look(frame)?;
        if !left.is_null() && !right.is_null() {
            return calculate(&left, &right, frame);
        }
        if is_in_lambda { Err(failed("NULL operand in arithmetic inside a lambda")) } else { Ok(Value::Null) }
    }))
}

/// Makes a call of `ABS` report that the smallest integer has wrapped around.
pub(super) fn with_checked_magnitude(call: Compiled) -> Compiled {
    let Some(kind @ (SqlType::Integer | SqlType::Bigint)) = call.kind.clone() else { return call };
    Compiled::new(kind, move |frame: &Frame<'_>| {
        let magnitude = (call.evaluate)(frame)?;
        match magnitude {
            Value::Integer(i32::MIN) => (frame.failures)(&failed(INTEGER_OVERFLOW)),
            Value::Bigint(i64::MIN) => (frame.failures)(&failed(OVERFLOW)),
            _ => {}
        }
        Ok(magnitude)
    })
}

/// Concatenates two strings; NULL if either is NULL.
pub(super) fn concatenation(left: Compiled, right: Compiled) -> Compiled {
    Compiled::new(SqlType::String, move |frame: &Frame<'_>| {
        match (&*left.look(frame)?, &*right.look(frame)?) {
            (Value::String(left), Value::String(right)) => Ok(Value::text([&**left, &**right].concat())),
            _ => Ok(Value::Null),
        }
    })
}

type Calculation = Box<dyn Fn(&Value, &Value, &Frame<'_>) -> Outcome + Send + Sync>;

fn calculation(operator: ArithmeticOperator, kind: &SqlType, reports_overflow: bool) -> Calculation {
    match *kind {
        SqlType::Integer => Box::new(move |left, right, _| {
            let (whole, _) = whole(operator, left, right)?;
            // Both operands are 32-bit; overflow wraps, as in Java.
            Ok(Value::Integer(whole as i32))
        }),
        SqlType::Bigint => Box::new(move |left, right, frame| {
            let (whole, has_wrapped) = whole(operator, left, right)?;
            if has_wrapped && reports_overflow {
                (frame.failures)(&failed(OVERFLOW));
            }
            Ok(Value::Bigint(whole))
        }),
        SqlType::Decimal { precision, scale } => Box::new(move |left, right, _| {
            let (left, right) =
                left.as_decimal().zip(right.as_decimal()).ok_or_else(|| failed("expected decimals"))?;
            let exact = decimal(operator, left, right, scale)
                .and_then(|value| value.fit(precision, scale, Rounding::Unnecessary));
            exact.map(Value::Decimal).map_err(|error| EvaluationError(error.to_string()))
        }),
        _ => Box::new(move |left, right, _| {
            let (left, right) =
                left.as_double().zip(right.as_double()).ok_or_else(|| failed("expected numbers"))?;
            Ok(Value::Double(match operator {
                ArithmeticOperator::Add => left + right,
                ArithmeticOperator::Subtract => left - right,
                ArithmeticOperator::Multiply => left * right,
                ArithmeticOperator::Divide => left / right,
                ArithmeticOperator::Modulus => left % right,
            }))
        }),
    }
}

/// Returns the result of integer arithmetic, and whether it has wrapped around.
fn whole(operator: ArithmeticOperator, left: &Value, right: &Value) -> Result<(i64, bool), EvaluationError> {
    let (left, right) = left.as_bigint().zip(right.as_bigint()).ok_or_else(|| failed("expected integers"))?;
    Ok(match operator {
        ArithmeticOperator::Add => left.overflowing_add(right),
        ArithmeticOperator::Subtract => left.overflowing_sub(right),
        ArithmeticOperator::Multiply => left.overflowing_mul(right),
        ArithmeticOperator::Divide | ArithmeticOperator::Modulus if right == 0 => {
            return Err(failed("/ by zero"));
        }
        ArithmeticOperator::Divide => left.overflowing_div(right),
        ArithmeticOperator::Modulus => (left.wrapping_rem(right), false),
    })
}

fn decimal(
    operator: ArithmeticOperator,
    left: Decimal,
    right: Decimal,
    scale: u32,
) -> Result<Decimal, DecimalError> {
    match operator {
        ArithmeticOperator::Add => left.checked_add(right),
        ArithmeticOperator::Subtract => left.checked_sub(right),
        ArithmeticOperator::Multiply => left.checked_mul(right),
        ArithmeticOperator::Divide => left.checked_div(right, scale),
        ArithmeticOperator::Modulus => left.checked_rem(right),
    }
}

/// Compiles `-x` and `+x`.
pub(super) fn signed(is_negative: bool, operand: Compiled) -> Compiled {
    let kind = operand.kind.clone();
    Compiled::new(kind, move |frame: &Frame<'_>| {
        let value = (operand.evaluate)(frame)?;
        Ok(match value {
            Value::Integer(value) if is_negative => Value::Integer(value.wrapping_neg()),
            Value::Bigint(value) if is_negative => Value::Bigint(value.wrapping_neg()),
            Value::Double(value) if is_negative => Value::Double(-value),
            Value::Decimal(value) if is_negative => Value::Decimal(value.negated()),
            value => value,
        })
    })
}
