//! Precision and scale of decimal results, by the SQL Server rules that ksqlDB follows.

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::{Decimal, Value};

use super::scope::Compiled;
use crate::ast::ArithmeticOperator;

/// Returns the precision and scale of a numeric type in decimal arithmetic.
pub(super) fn digits(kind: &SqlType) -> Option<(u32, u32)> {
    match kind {
        SqlType::Decimal { precision, scale } => Some((*precision, *scale)),
        SqlType::Integer => Some((10, 0)),
        SqlType::Bigint => Some((19, 0)),
        _ => None,
    }
}

/// Returns the type of a decimal literal.
pub(crate) fn decimal_of(value: Decimal) -> SqlType {
    let is_fraction = value.precision() <= value.scale();
    let precision = if is_fraction { value.scale() + 1 } else { value.precision() };
    SqlType::Decimal { precision, scale: value.scale() }
}

/// Returns the smallest decimal type that holds both types.
pub(crate) fn widened(left: (u32, u32), right: (u32, u32)) -> SqlType {
    let scale = left.1.max(right.1);
    SqlType::Decimal { precision: (left.0 - left.1).max(right.0 - right.1) + scale, scale }
}

/// Returns the type that holds all of these values, if they are decimals or a mix of decimals and integers.
pub(super) fn common_decimal<'a>(values: impl Iterator<Item = &'a Compiled>) -> Option<SqlType> {
    let mut common = None;
    let mut has_decimal = false;
    for value in values {
        let Some(kind) = &value.kind else { continue };
        has_decimal |= matches!(kind, SqlType::Decimal { .. });
        // An integer constant needs only its own digits: COALESCE(price, 0) keeps the type of the price.
        let constant = value.constant.as_ref().and_then(Value::as_bigint);
        let own = constant
            .map_or_else(|| digits(kind), |number| Some((Decimal::new(number.into(), 0).precision(), 0)))?;
        common = digits(&widened(common.unwrap_or(own), own));
    }
    common.filter(|_| has_decimal).map(|(precision, scale)| SqlType::Decimal { precision, scale })
}

/// Returns the result type of a decimal operation.
pub(super) fn result(operator: ArithmeticOperator, left: (u32, u32), right: (u32, u32)) -> SqlType {
    let (left_precision, left_scale) = left;
    let (right_precision, right_scale) = right;
    let wholes = (left_precision - left_scale, right_precision - right_scale);
    let (precision, scale) = match operator {
        ArithmeticOperator::Add | ArithmeticOperator::Subtract => {
            let scale = left_scale.max(right_scale);
            (scale + wholes.0.max(wholes.1) + 1, scale)
        }
        ArithmeticOperator::Multiply => (left_precision + right_precision + 1, left_scale + right_scale),
        ArithmeticOperator::Divide => {
            let scale = (left_scale + right_precision + 1).max(6);
            (wholes.0 + right_scale + scale, scale)
        }
        ArithmeticOperator::Modulus => {
            let scale = left_scale.max(right_scale);
            (wholes.0.min(wholes.1) + scale, scale)
        }
    };
    SqlType::Decimal { precision, scale }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_types_hold_all_digits() {
        let kind = |operator| result(operator, (4, 2), (3, 1)).to_string();
        assert_eq!(kind(ArithmeticOperator::Add), "DECIMAL(5, 2)");
        assert_eq!(kind(ArithmeticOperator::Multiply), "DECIMAL(8, 3)");
        assert_eq!(kind(ArithmeticOperator::Divide), "DECIMAL(9, 6)");
        assert_eq!(kind(ArithmeticOperator::Modulus), "DECIMAL(4, 2)");
        assert_eq!(decimal_of("0.05".parse().unwrap()).to_string(), "DECIMAL(3, 2)");
        assert_eq!(decimal_of("12.50".parse().unwrap()).to_string(), "DECIMAL(4, 2)");
    }
}
